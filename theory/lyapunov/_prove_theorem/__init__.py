"""Prove a theorem for all values of its parameters: the program of a rate on rational functions, and its search."""
