"""A worst case as data, and its replay."""
