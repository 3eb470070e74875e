"""Compiled gradients and values.  Only ``compiled()`` imports them, because Numba takes a second to load."""
