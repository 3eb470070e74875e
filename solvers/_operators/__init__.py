"""Nonlinear words.  Each is declared once: its array form, its inequalities, its cost in bits and its LaTeX."""
