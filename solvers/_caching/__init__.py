"""Finished work on disk, under a hash of the code that made it; and the copies of results."""
