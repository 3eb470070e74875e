"""Rates for all values of the parameters: the program of a rate on rational functions, and the search around it."""
