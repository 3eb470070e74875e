"""What keeps programs working that were written against a release."""
