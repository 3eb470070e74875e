"""Runs in which only some workers take part in a round; ``runs.py`` is the way in."""
