"""One round of a method, as a straight-line program on unknown vectors."""
