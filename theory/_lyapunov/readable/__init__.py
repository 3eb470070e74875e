"""The proof of a rate for its page.

``_lyapunov`` writes V, ``_weights`` its weights, ``_lemmas`` the lemmas for every H and every tau, and ``_numbers`` the
constants of a proof at numbers.
"""
