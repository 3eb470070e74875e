"""Searches of a claim's domain for a counterexample."""
