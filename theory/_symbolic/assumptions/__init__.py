"""What a question assumes, and how that is printed."""
