"""The answer for several settings: who wins, its text, its rows, and the caption of its figure."""
