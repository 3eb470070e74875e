"""The proof of a rate in LaTeX, for a reader.

``lyapunov`` writes the Lyapunov function V, ``weights`` its weights where they are polynomials, ``lemmas`` the lemmas
that the proof cites, and ``numbers`` the proof for fixed parameter values.
"""
