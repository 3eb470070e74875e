"""State a theorem that the checker has accepted: in words, as JSON and on a page."""
