"""A run under its guarantee: the class that the run lies in, the rate of that class, and a claim at its constants."""

_ASSUMPTIONS = {"History": "_measured.measured_assumptions"}  # support/views.py reads it
