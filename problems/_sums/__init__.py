"""Sums of functions or operators as the problems of runs."""
