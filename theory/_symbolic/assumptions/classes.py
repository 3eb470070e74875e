"""Function classes: each is an interpolation inequality between two evaluated points, with its source.

A new class is one entry of ``_CLASSES``.  Worst cases, replays, contractions, claims and the command line then know it.
Certificates need one more line, in the tables of ``proofs_check/checker.py``:
the checker shares no code with the rest, on purpose.
"""

import enum
from dataclasses import dataclass, field, replace
from functools import cached_property

from verify_rates._support.lazy_imports import later
from verify_rates.errors import nearest
from verify_rates.theory._symbolic.assumptions import interpolation as rules
from verify_rates.theory._symbolic.assumptions.interpolation import Rule

with later():  # listing the classes must load no library
    import numpy as np


class Linear(enum.StrEnum):
    """Which linear map takes differences of points to differences of gradients."""

    NO = ""
    SYMMETRIC = "symmetric"  # with its spectrum in [mu, L]
    SKEW = "skew"  # with a norm of at most L
    ANY = "any"  # likewise


class Further(enum.StrEnum):
    """Conditions beyond those on pairs of points; see :mod:`~verify_rates.theory._symbolic.interpreters.conditions`."""

    NONE = ""
    BLOCKS = "blocks"
    END_OF_CUBICS = "end of cubics"
    CUBICS = "cubics"
    TRIPLES = "triples"


@dataclass(frozen=True)
class FunctionClass:
    """A class of functions, or of operators, known through inequalities on pairs of points.

    Attributes
    ----------
    name : as in ``worst_case(functions=name)``.
    source : theorem that makes the inequalities necessary and sufficient, or what they are.
    pairs : the inequalities between two points; see :mod:`~verify_rates.theory._symbolic.assumptions.interpolation`.
    at_minimiser : further inequalities of the minimiser i and every point j.
    at_any_point : whether they also hold with any other point in place of the minimiser.
    at_own_minimiser : takes their place where the workers' minimisers may differ; see :attr:`with_own_minimisers`.
    minimiser : whether every function of the class is taken to have a minimiser ``x*`` (an operator: a zero).
    takes_L, takes_mu : whether they are parameters.
    symmetric : whether the inequality of j and i is that of i and j.
    values : whether there are function values.
    shifts : whether taking ``mu/2 ||x||^2`` out leaves the class with L - mu.
    lipschitz : whether L bounds the gradients themselves.
    linear : the kind of linear map that gives the gradients.  One semidefinite constraint describes it.
    smooth : whether gradients are L-Lipschitz (asked where a nonconvex function has an infimum).
    indicator : whether it is the indicator function of a set: all values are 0.
    bounded : whether points are at most L apart.
    bends : whether values lie below ``f(x) + <g, y - x> + L/2 ||y - x||^2``,
        and some function reaches this bound along new directions.
    convex : whether values lie above tangents.  For a symmetric operator it says that the least eigenvalue is mu,
        not -L.
    scales : whether gradients may have any unit; a residual ``x - A x`` has the unit of positions.
    necessary : whether the inequalities are necessary only, so that worst cases are upper bounds.
    contains : classes inside it, with the same L and mu.
        If its inequalities are necessary only, these give the lower ends.
    exact_points : up to so many points, such inequalities are also sufficient.
    further : more conditions, which only worst cases use.
    inside : a class without further conditions that holds this one.  Rates are proved for it.
    meaning : the definition in one line; dx and dg are differences between two points.
    """

    name: str
    source: str
    # The repr is part of a kept theorem's key, and that of a rule holds an address, which differs in every process.
    pairs: Rule = field(repr=False)
    at_minimiser: Rule | None = field(default=None, repr=False)
    minimiser: bool = True
    takes_L: bool = True
    takes_mu: bool = False
    symmetric: bool = False
    values: bool = True
    shifts: bool = False
    lipschitz: bool = False
    necessary: bool = False
    linear: Linear = Linear.NO
    smooth: bool = True
    indicator: bool = False
    bounded: bool = False
    bends: bool = False
    convex: bool = True
    scales: bool = True
    contains: tuple[str, ...] = ()
    exact_points: int = 0
    further: Further = Further.NONE
    meaning: str = ""
    at_any_point: bool = False
    at_own_minimiser: Rule | None = field(default=None, repr=False)
    inside: str = ""

    @cached_property
    def with_own_minimisers(self) -> FunctionClass:
        """The class for workers that need not share a minimiser.

        x* then minimises their average only, so each worker's inequalities speak of a point of its own.  That x* is a
        global minimiser is not stated, so the program is wider than the question.
        """
        if self.at_minimiser is None or self.at_any_point:
            return self
        return replace(self, at_minimiser=rules.none, at_own_minimiser=self.at_minimiser, necessary=True)

    @cached_property
    def averages(self) -> bool:
        """Whether the inequalities are convex in the gradients, so that an average of members is a member."""
        if self.at_own_minimiser:  # the average of functions around different points need not lie around any
            return False
        same_point = np.zeros((2, 1))
        two_gradients = np.array([[0.0], [1.0]])
        for rule in filter(None, (self.pairs, self.at_minimiser)):
            for _, products in rule(same_point, two_gradients, 0, 0.5):
                if sum(u[1] @ v[1] for u, v in products) < 0:
                    return False
        return True


_INDICATOR = "Taylor, Hendrickx, Glineur 2017 (composite convex optimization), Theorem 3.6"
_LINEAR = "Bousselmi, Hendrickx, Glineur 2023, Theorem 3.1"
_QUADRATIC_GROWTH = "Goujaud, Taylor, Dieuleveut 2022, Theorem 2.6"
_CLASSES = {
    c.name: c
    for c in (
        FunctionClass(
            "smooth_strongly_convex",
            "Taylor, Hendrickx, Glineur 2017, Theorem 4",
            meaning="curvature between mu and L",
            pairs=rules.smooth_strongly_convex,
            takes_mu=True,
            shifts=True,
            bends=True,
        ),
        FunctionClass(
            "quadratic",
            "Bousselmi, Hendrickx, Glineur 2023, Theorem 3.3",
            meaning="a quadratic with eigenvalues between mu and L",
            pairs=rules.none,
            takes_mu=True,
            linear=Linear.SYMMETRIC,
            bends=True,
        ),
        FunctionClass(
            "smooth",
            "Taylor, Hendrickx, Glineur 2017 (composite convex optimization), Theorem 3.10; with a lower bound: "
            "Drori, Shamir 2020",
            meaning="curvature between -L and L",
            pairs=rules.smooth,
            minimiser=False,
            bends=True,
            convex=False,
        ),
        FunctionClass(
            "smooth_lojasiewicz",
            "Abbaszadehpeivasti, de Klerk, Zamani 2023, Section 3",
            meaning="L-smooth, and f - f* <= ||g||^2/(2 mu)",
            pairs=rules.smooth,
            at_minimiser=rules.lojasiewicz,
            at_any_point=True,  # no value lies below the worker's own minimum
            contains=("smooth_strongly_convex",),
            takes_mu=True,
            necessary=True,
            bends=True,
            convex=False,
        ),
        FunctionClass(
            "convex",
            "the subgradient inequality (Taylor, Hendrickx, Glineur 2017, Theorem 1)",
            meaning="convex, possibly nonsmooth",
            pairs=rules.subgradient,
            takes_L=False,
        ),
        FunctionClass(
            "strongly_convex",
            "Taylor, Hendrickx, Glineur 2017, Theorem 4 with L infinite",
            meaning="curvature at least mu",
            pairs=rules.subgradient,
            takes_L=False,
            takes_mu=True,
        ),
        FunctionClass(
            "convex_lipschitz",
            "Taylor, Hendrickx, Glineur 2017 (composite convex optimization), Theorem 3.5",
            meaning="convex, and ||g|| <= L",
            pairs=rules.subgradient,
            lipschitz=True,
        ),
        FunctionClass(
            "convex_quadratic_growth",
            _QUADRATIC_GROWTH,
            meaning="convex, and f - f* <= L/2 ||x - x*||^2",
            pairs=rules.subgradient,
            at_minimiser=rules.quadratic_growth,
            contains=("smooth_strongly_convex",),
        ),
        FunctionClass(
            "secant_error_bound",
            "Guille-Escuret, Ibrahim, Goujaud, Mitliagkas 2022 (RSI and EB speak of the minimiser alone)",
            meaning="<g, x - x*> >= mu ||x - x*||^2 and ||g|| <= L ||x - x*||",
            pairs=rules.none,
            at_minimiser=rules.secant_and_error_bound,
            contains=("smooth_strongly_convex",),
            takes_mu=True,
            values=False,
        ),
        FunctionClass(
            "monotone",
            "Ryu, Taylor, Bergeling, Giselsson 2020, Fact 1 and Proposition 1",
            meaning="<dg, dx> >= mu ||dx||^2",
            pairs=rules.monotone,
            takes_L=False,
            takes_mu=True,
            symmetric=True,
            values=False,
        ),
        FunctionClass(
            "cocoercive",
            "Ryu, Taylor, Bergeling, Giselsson 2020, Proposition 2",
            meaning="<dg, dx> >= ||dg||^2/L",
            pairs=rules.cocoercive,
            symmetric=True,
            values=False,
        ),
        FunctionClass(
            "nonexpansive_residual",
            "Kirszbraun's theorem (Ryu, Taylor, Bergeling, Giselsson 2020, Proposition 3)",
            meaning="g = x - T x, where T is (1 - mu)-Lipschitz",
            pairs=rules.nonexpansive_residual,
            scales=False,
            takes_L=False,
            takes_mu=True,
            symmetric=True,
            values=False,
        ),
        FunctionClass(
            "weakly_convex",
            "the subgradient inequality of f + L/2 ||x||^2 (Taylor, Hendrickx, Glineur 2017, Theorem 1)",
            meaning="f + L/2 ||x||^2 is convex",
            pairs=rules.weakly_convex,
            minimiser=False,
            smooth=False,
        ),
        FunctionClass(
            "indicator",
            _INDICATOR,
            meaning="a convex set",
            pairs=rules.normal_cone,
            takes_L=False,
            values=False,
            indicator=True,
        ),
        FunctionClass(
            "bounded_indicator",
            _INDICATOR,
            meaning="a convex set of diameter at most L",
            pairs=rules.normal_cone,
            values=False,
            indicator=True,
            bounded=True,
        ),
        FunctionClass(
            "lipschitz_operator",
            "Kirszbraun's theorem (Ryu, Taylor, Bergeling, Giselsson 2020, Proposition 3)",
            meaning="||dg|| <= L ||dx||",
            pairs=rules.lipschitz,
            symmetric=True,
            values=False,
        ),
        FunctionClass(
            "lipschitz_monotone",
            "Ryu, Taylor, Bergeling, Giselsson 2020, Propositions 1 and 3 together (their Section 3: not sufficient)",
            meaning="||dg|| <= L ||dx|| and <dg, dx> >= mu ||dx||^2",
            pairs=rules.lipschitz_and_monotone,
            exact_points=2,  # a scaled rotation passes through them
            contains=("skew_operator", "cocoercive", "smooth_strongly_convex"),
            takes_mu=True,
            symmetric=True,
            values=False,
            necessary=True,
        ),
        FunctionClass(
            "cocoercive_monotone",
            "Ryu, Taylor, Bergeling, Giselsson 2020, Propositions 1 and 2 together (their Section 3: not sufficient)",
            meaning="<dg, dx> >= ||dg||^2/L and <dg, dx> >= mu ||dx||^2",
            pairs=rules.cocoercive_and_monotone,
            exact_points=2,
            contains=("cocoercive", "smooth_strongly_convex"),
            takes_mu=True,
            symmetric=True,
            values=False,
            necessary=True,
        ),
        FunctionClass(
            "negatively_comonotone",
            "the inverse plus 1/L is monotone (Bauschke, Moursi, Wang 2021); monotone operators: Ryu et al. "
            "2020, Fact 1",
            meaning="<dg, dx> >= -||dg||^2/L",
            pairs=rules.comonotone,
            symmetric=True,
            values=False,
        ),
        FunctionClass(
            "smooth_quasi_strongly_convex",
            "Necoara, Nesterov, Glineur 2019, Definition 1, with the inequality of smooth functions",
            meaning="L-smooth, and f* >= f + <g, x* - x> + mu/2 ||x - x*||^2",
            pairs=rules.smooth,
            at_minimiser=rules.quasi_strongly_convex,
            contains=("smooth_strongly_convex",),
            takes_mu=True,
            necessary=True,
            bends=True,
            convex=False,
        ),
        FunctionClass(
            "symmetric_operator",
            f"{_LINEAR}, with spectrum in [-L, L]",
            meaning="a symmetric matrix of norm at most L",
            pairs=rules.none,
            values=False,
            linear=Linear.SYMMETRIC,
            convex=False,
        ),
        FunctionClass(
            "linear_operator",
            _LINEAR,
            meaning="a matrix of norm at most L",
            pairs=rules.none,
            values=False,
            linear=Linear.ANY,
        ),
        FunctionClass(
            "skew_operator",
            f"{_LINEAR} and Corollary 3.2",
            meaning="a skew-symmetric matrix of norm at most L",
            pairs=rules.none,
            values=False,
            linear=Linear.SKEW,
        ),
        FunctionClass(
            "block_smooth",
            "Shi, Liu 2017 (block coordinate descent)",
            meaning="convex, and L[k]-smooth along block k of the coordinates",
            pairs=rules.none,
            further=Further.BLOCKS,
            inside="smooth_strongly_convex",  # whose L is the sum of those of the blocks (Nesterov 2012, Lemma 2)
            contains=("smooth_strongly_convex",),
            necessary=True,
        ),
    )
}
# The same functions with more inequalities: a larger program gives a smaller upper end.
_STRONGER = "Rubbens, Hendrickx, Taylor 2025"
_LOJASIEWICZ = replace(
    _CLASSES["smooth_lojasiewicz"],
    at_minimiser=rules.lojasiewicz_and_descent,
    at_any_point=False,
    inside="smooth_lojasiewicz",
    source=f"{_STRONGER}, Proposition 3.4",
)
_CLASSES |= {
    c.name: c
    for c in (
        replace(
            _LOJASIEWICZ,
            name="smooth_lojasiewicz_cut",
            further=Further.END_OF_CUBICS,
            meaning="smooth_lojasiewicz, with one more inequality for each pair",
        ),
        replace(
            _LOJASIEWICZ,
            name="smooth_lojasiewicz_refined",
            further=Further.CUBICS,
            meaning="smooth_lojasiewicz, with two matrix inequalities for each pair",
        ),
        replace(
            _CLASSES["lipschitz_monotone"],
            name="lipschitz_monotone_refined",
            further=Further.TRIPLES,
            inside="lipschitz_monotone",
            meaning="lipschitz_monotone, with inequalities for each three points",
            source=f"the idea of {_STRONGER}",
        ),
    )
}


def get_class(name: str) -> FunctionClass:
    """The class of that name; UsageError with the nearest match when there is none."""
    if name not in _CLASSES:
        raise nearest(str(name), _CLASSES, "function class")
    return _CLASSES[name]


def class_names() -> tuple[str, ...]:
    """All names."""
    return tuple(_CLASSES)
