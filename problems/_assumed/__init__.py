"""Hold the constants that a bound assumes against the problem.  ``faults.py`` is the way in.

These are tests, and no proofs: a wrong constant is refuted only where the problem nearly attains the true one.
They share no code with what computes the constants.
"""
