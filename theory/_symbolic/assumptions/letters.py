"""Constants that a theorem leaves open: their ranges, and the letters that stand for them in a setting."""

import enum


class Range(enum.Enum):
    """The values of a parameter at L = 1.  It is a function of u in (0, 1], and u near 0 is the hard case."""

    SHARE = "(0, 1]"  # u, as delta and mu
    COMPLEMENT = "[0, 1)"  # 1 - u, as a momentum
    ODDS = "[0, inf)"  # 1/u - 1, as omega
    RECIPROCAL = "[1, inf)"  # 1/u, as n


class Letters(str):
    """A formula in place of a number.  Plain data keep its text."""

    latex: str

    @classmethod
    def of(cls, text: str, latex: str) -> Letters:
        """Both are written so that they can be a factor."""
        letters = cls(text)
        letters.latex = latex
        return letters
