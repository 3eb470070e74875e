"""Find the theorem behind a rate at numbers: its parameters, its step limit and its floor."""
