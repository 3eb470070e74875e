"""Exact arithmetic: vectors, formulas in parameters, their regions, and semidefinite matrices."""
