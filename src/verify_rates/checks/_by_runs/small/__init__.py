"""Runs of any step on the small problems of ``_base/pieces``.

run        the left side of a claim after a run
rounding   what rounding may add to a measure of several numbers
premises   whether a problem meets what a claim assumes
check      one run, or a sample, beside the claim's bound
"""
