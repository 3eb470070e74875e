"""The states that a method reaches, and its fixed points."""
