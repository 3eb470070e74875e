"""The tasks of a step, and their simulation."""
