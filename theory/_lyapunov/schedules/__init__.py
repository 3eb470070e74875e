"""Rates of steps that change with t, as a decreasing step size does.  The number of the round is a letter."""
