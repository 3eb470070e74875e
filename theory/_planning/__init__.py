"""Step sizes and plans."""
