"""A step on unknown vectors becomes a semidefinite program."""
