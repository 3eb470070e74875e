"""Claims which say that a value exists, or that N need only be large enough.

Such a claim passes if it does for one choice of its values, as formulas in the constants and N.  It is refuted only
at constants where every value that was tried has a bad problem, also as N grows.

    choices    formulas for the values, and the claim with them
    allowed    whether a choice meets its conditions wherever the claim applies
    adversary  the worst problem at given values of all symbols
    sweep      the best of all allowed values against that adversary
    rays       whether a counterexample survives every choice, and every limit
    check      choices and counterexamples take turns
"""
