"""Two released ways to run the checker of rates."""
