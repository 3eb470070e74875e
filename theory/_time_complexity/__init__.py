"""A theorem in seconds: its rounds times the seconds of a round, at the best step size, H, tau and compression."""
