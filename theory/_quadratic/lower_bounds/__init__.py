"""The lower edge of the worst case: the steps that an explicit function of the class forces.

The function has three blocks of coordinates, side by side.  One has the distance at the start, one the noise, and one
the heterogeneity.  Their errors add up, and so do their constants.  Each block is the worst of a few shapes.

    family.py     the class, and the shapes
    question.py   a method on that family
    deterministic_errors.py     exact errors of a step without coins, from its matrix
    coins.py      exact errors of a step with coins, from the map of its second moments
    search.py     the best step size, and its steps
"""

from verify_rates.theory._quadratic.lower_bounds.search import MOST_H, MOST_TAU, Forced

__all__ = ["MOST_H", "MOST_TAU", "Forced"]
