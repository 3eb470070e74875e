"""Rates of rounds with very many local steps."""
