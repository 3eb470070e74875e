"""Search for the cases that break a statement, and confirm them."""
