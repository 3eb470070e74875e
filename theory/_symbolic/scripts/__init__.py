"""A step as a script, and scripts on unknown random vectors.  Rates and formulas read a round through them."""
