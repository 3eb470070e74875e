"""The class of one function of a rate, from the tables of the checker of single certificates.

A class is known by inequalities between two points, with dx = x_i - x_j and dg = g_i - g_j.  For example, a cocoercive
operator has  -<dg, dx> + |dg|^2/L <= 0.  These also say whether a point has one gradient, and one proximal point.
"""

from fractions import Fraction

from verify_rates.proofs_check.checker import CURVATURES, LINEAR, NO_MU, OF_MINIMISER, RELATIONS, Number, _need

BOUNDED = ("indicator", "bounded_indicator", "convex_lipschitz")  # a rate states them as "convex"
NAMES = sorted({*CURVATURES, *RELATIONS, *LINEAR} - {*BOUNDED, "weakly_convex"})
IN_WORDS = ("smooth_strongly_convex", "smooth", "strongly_convex", "convex")


class FunctionClass:
    """Its inequalities, and what follows from them.

    Attributes
    ----------
    curvatures : mu and L of the inequality "pair"; L is None for a function with corners.
    relations : v, a, b and c of ``v (f_j - f_i) + a |dx|^2 + b <dg, dx> + c |dg|^2 <= 0``.
    ends : of a linear map M, which has ``|M v|^2 - (low + high) <M v, v> + low high |v|^2 <= 0``.
    symmetry : the c of ``M' = c M``, or 0.
    """

    def __init__(self, name: object, L: Fraction, mu: Fraction) -> None:
        _need(name in NAMES, f"the class must be one of {', '.join(NAMES)}")
        _need(L > 0 and mu >= 0, "it needs 0 <= mu < L")
        _need(not mu or name not in NO_MU, f"the class {name} has no mu")
        self.name = str(name)
        self.L = L
        self.mu = mu

        self.has_pairs = name in CURVATURES and name not in LINEAR
        least, inverse_of_most = CURVATURES[self.name](L, mu) if self.has_pairs else (0, 0)
        _need(least * inverse_of_most < 1, "it needs 0 <= mu < L")
        self.curvatures = (Fraction(least), 1 / Fraction(inverse_of_most) if inverse_of_most else None)

        self.relations = [relation[:4] for relation in RELATIONS[self.name](L, mu)] if name in RELATIONS else []
        self.of_minimiser = name in OF_MINIMISER  # its relations hold only where point i is the function's minimiser
        self.bounds_all_values = name == "smooth_lojasiewicz"  # or any point, since none has a lower value

        self.ends = None
        self.symmetry = LINEAR.get(self.name, 0)
        if name in LINEAR:
            _need(mu <= L, "it needs 0 <= mu < L")
            self.ends = (mu if name == "quadratic" else -L, L)

    @property
    def has_values(self) -> bool:
        """Whether it is a class of functions, and not one of operators."""
        return self.name in CURVATURES

    def _on_differences(self) -> list[tuple[Number, Number, Number]]:
        """a, b and c with ``a |dx|^2 + b <dg, dx> + c |dg|^2 <= 0`` at any two points."""
        forms: list[tuple[Number, Number, Number]] = []
        if not self.of_minimiser:
            forms += [(a, b, c) for _, a, b, c in self.relations]
        mu, L = self.curvatures
        if self.has_pairs:
            forms.append((mu, -1, 0) if L is None else (mu * L, -mu - L, 1))
        if self.ends:
            low, high = self.ends
            forms.append((low * high, -low - high, 1))
        return [*forms, (0, -1, 0)] if self.symmetry < 0 else forms

    @property
    def has_corners(self) -> bool:
        """Whether a point may have several gradients.  With c > 0 it has one, since dx = 0 gives dg = 0."""
        return not any(c > 0 for _, _, c in self._on_differences())

    def has_one_proximal_point(self, step_size: Number) -> bool:
        """Whether the proximal point is unique.  Two would have ``dx = -step_size dg``, which an inequality forbids."""
        return any(a * step_size * step_size - b * step_size + c > 0 for a, b, c in self._on_differences())

    def __str__(self) -> str:
        """The class with its constants, for the sentence."""
        if self.name not in IN_WORDS:
            return f"{self.name} (L = {self.L}, mu = {self.mu})"
        mu, L = self.curvatures
        smoothness = "" if L is None else f"{L}-smooth "
        if mu > 0:
            return f"{smoothness}{mu}-strongly convex"
        return smoothness + ("nonconvex" if mu else "convex")
