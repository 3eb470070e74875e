"""What the theorems of the field share, and the rows of their table."""
