"""Reads data sets and texts, and deals their samples to the workers."""
