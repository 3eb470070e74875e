"""Finished work on disk, under a hash of the code that made it."""
