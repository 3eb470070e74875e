"""The proof of a rate for its page: ``_lyapunov`` writes V, and ``_numbers`` the constants of a proof at numbers."""
