"""The time line of workers that do not wait for each other."""
