"""A counterexample for the authors of a claim: in words, as a script of plain NumPy, and as data."""
