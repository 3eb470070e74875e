"""Searches for a Lyapunov function that are verified in doubles."""
