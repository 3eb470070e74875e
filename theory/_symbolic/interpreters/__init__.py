"""The words of a step on unknown vectors."""
