"""The standard letters, units, and the base class of results."""
