"""Nonlinear words in certificates of rates.  ``known`` and ``checker`` belong to the independent checker."""
