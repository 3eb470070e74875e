"""Evidence from worst cases and rates."""
