"""Figures of runs along a bandwidth trace."""
