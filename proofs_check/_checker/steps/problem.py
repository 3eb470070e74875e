"""What a certificate assumes: one table of constants, and one class that reads, tests and words them.

There are n workers with the functions f_i, and f is their mean.  Each further assumption is a number, or a formula in
the parameters.  Null or a missing field assumes nothing.  For example

    {"functions": "smooth", "L": "L", "mu": "0", "n": "n", "sigma2": "sigma2", "pl": "mu", "delta": null, ...}

says that the f_i are L-smooth, that their gradients have noise of any variance sigma2, and that
|grad f|^2 >= 2 mu (f - inf f).  A bound is linear in the ERRORS.  So with parameters each of these is its own name or
0, and the checker compares its multiples.

A new assumption is one row of ASSUMPTIONS, and one inequality in ``conditions.py``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.formulas import NAME, Values, value_of
from verify_rates.proofs_check._checker.algebra.vectors import OWN
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.stated import CLAUSE
from verify_rates.proofs_check.checker import _index, _keys, _list, _need, fraction


class Assumption(NamedTuple):
    """A constant of the problem.

    Attributes
    ----------
    unit : it grows like this power of L.
    clause : what it says.  {value} is its formula, {equation} is "name = formula", and {problem} is the whole.
    holds, refusal : the test of its range, and what is said if that fails.
    is_error : its conditions charge a multiple of it to the bound.
    """

    unit: int
    clause: str
    holds: Callable[[Fraction, Problem], object] = lambda c, _: c >= 0
    refusal: str = "a constant is negative"
    is_error: bool = False


def _is_count(c: Fraction) -> bool:
    """A formula stands for its whole values."""
    return c >= 1 and (not isinstance(c, Fraction) or c.denominator == 1)


ASSUMPTIONS = {
    "delta": Assumption(
        0, "compressors are contractive with {equation}", lambda c, _: 0 <= c <= 1, "delta is at most 1, and at least 0"
    ),
    "omega": Assumption(0, "compressors are unbiased with {equation}"),
    "Delta2": Assumption(
        0, "a compressor's squared error is at most {value}", is_error=True
    ),  # the step decides its unit
    "sigma2": Assumption(2, "the noise of a gradient has the mean 0 and a variance of at most {value}", is_error=True),
    "zeta2_star": Assumption(
        2,
        "mean_i |grad f_i(x*)|^2 <= {value}",
        lambda c, problem: c >= 0 and problem.convex,
        "zeta2_star is not negative, and nonconvex functions have no x*",
        is_error=True,
    ),
    "zeta2_sup": Assumption(
        2,
        "mean_i |grad f_i - grad f|^2 <= {value} everywhere",
        lambda c, problem: c >= 0 and not any(problem.of_each_worker[1:]),
        "zeta2_sup is not negative, and takes shared terms only",
        is_error=True,
    ),
    "G2": Assumption(2, "mean_i |grad f_i|^2 <= {value} where steps ask", is_error=True),
    "sampled": Assumption(
        0,
        "a sample has exactly {value} workers, drawn uniformly and independently of the past",
        lambda c, problem: _is_count(c) and c <= (problem.n or 0),
        "1 to n workers are sampled",
    ),
    "mask": Assumption(
        0,
        "the workers share each mask, which given the past keeps every entry with a probability of at least {value}",
        lambda c, _: 0 < c <= 1,
        "mask is a probability above 0",
    ),
    "L_sample": Assumption(
        1,
        "a draw that is asked at two points is {value}-smooth {problem.kind_of_draws}",
        lambda c, problem: c >= problem.L,
        "L_sample is at least L",
    ),
    "tau": Assumption(0, "an item is {problem.lateness}", lambda c, _: _is_count(c), "tau is whole, from 1 on"),
    "pl": Assumption(
        1,
        "|grad f|^2 >= 2 {value} (f - inf f) everywhere",
        lambda c, problem: c > 0 and not problem.convex,
        "pl is positive, and needs nonconvex functions",
    ),
}
CONSTANTS = ("delta", "omega", "Delta2", "sigma2", "zeta2_star", "zeta2_sup", "G2")  # always written, if only as null
ERRORS = tuple(name for name, assumption in ASSUMPTIONS.items() if assumption.is_error)
COMPRESSORS = {"delta": "contractive", "omega": "unbiased"}
NAMING_FIELDS = ("name", "others", "objective")  # optional; the names serve to trace the method again
OPTIONAL = (*NAMING_FIELDS, *operators.FIELDS, "downlink", "consensus", "picked")
SMOOTH = ("smooth_strongly_convex", "smooth")


def _present(value: object, optional: Sequence[str]) -> list[str]:
    """The optional fields that a part of the certificate has."""
    return [name for name in optional if isinstance(value, dict) and name in value]


def bracketed(formula: object) -> str:
    """As a factor."""
    return str(formula) if re.fullmatch(rf"{NAME}|[0-9]+", str(formula)) else f"({formula})"


def equation(name: str, formula: object) -> str:
    """A name with its value, unless that is the name itself."""
    return name if name == formula else f"{name} = {formula}"


class Problem:
    """The assumptions.  With ``values`` of the parameters they are formulas, and else fractions.

    Attributes
    ----------
    constants : the value of each row of ASSUMPTIONS that is assumed.  An error that may have any value has 1.
    formulas : the name, the text and the unit of all that was read.
    curvatures : of each function, mu and L of the condition "pair".  With parameters, mu is left to "strong".
    """

    convex: bool  # there is an x*
    L: Fraction
    n: Fraction | None  # None for any number of workers
    of_each_worker: list[bool]  # for each function: every worker has its own

    def __init__(self, data: dict, values: Values | None = None) -> None:
        optional = _present(data, (*OPTIONAL, *ASSUMPTIONS))
        self.written = _keys(data, {"functions", "L", "mu", "n", "mixing", *CONSTANTS, *optional}, "the problem")
        self.values = values
        self.in_letters = values is not None
        self.formulas: list[tuple[str, object, int]] = []
        self._read_functions(data)
        self.n = None if data["n"] == "any" else self._number("n", data["n"], 0)
        _need(self.n is None or _is_count(self.n), "n must be a whole number or any")
        self.constants = {name: self._assumed(name, data[name]) for name in ASSUMPTIONS if data.get(name) is not None}
        self.sampled, self.tau = self.constants.get("sampled"), self.constants.get("tau")
        self.alike = self.constants.get("zeta2_sup") == 0
        self.shares_gradients = self.alike or self.constants.get("zeta2_star") == 0  # of the objective, at x*
        self._read_links(data)
        self.operators = operators.Operators(data, self.in_letters)
        picked = _list(data.get("picked", []), "picked")
        _need(all(one in ("delays", "coins") for one in picked), "an adversary picks delays or coins")
        self.any_delays = "delays" in picked
        # What the steps add:
        self.one_matrix = False
        self.draws_samples = False
        self.states_conditions = False
        self.clips = False
        self.takes_subgradients = False  # the workers' functions have one at every point

    def _number(self, name: str, text: object, unit: int) -> Fraction:
        self.formulas.append((name, text, unit))
        return fraction(text if self.values is None else value_of(text, self.values), name)

    def _read_functions(self, data: dict) -> None:
        self.convex = data["functions"] != "smooth"
        self.L = self._number("L", data["L"], 1)
        mu = self._number("mu", data["mu"], 1)
        if self.in_letters:
            _need(data["functions"] in SMOOTH and data["L"] == "L", "a theorem is about L-smooth functions")
            _need(not _present(data, NAMING_FIELDS), "a theorem has no sums")
            _need(mu >= 0 and (self.convex or not mu), "it needs mu >= 0, and convex functions for a mu")
            own = FunctionClass(data["functions"], Fraction(1), Fraction(0))
        else:
            own = FunctionClass(data["functions"], self.L, mu)
        others = _list(data.get("others", []), "others")
        self.classes = [own, *map(_further_function, others)]
        self.of_each_worker = [True, *(str(cast(dict, other)["name"]).endswith("_i") for other in others)]
        self.objective = _objective(data, len(self.classes))
        are_convex = all(self.classes[k].name != "smooth" for k in (OWN, *self.objective))
        _need(are_convex or not others, "a sum needs convex functions")
        self.curvatures = [one.curvatures for one in self.classes]
        self.mu = mu if self.in_letters else own.curvatures[0]

    def _assumed(self, name: str, text: object) -> Fraction:
        unit, _, holds, refusal, is_error = ASSUMPTIONS[name]
        if not is_error:
            value = self._number(name, text, unit)
        elif self.in_letters:
            _need(text in (name, "0"), f"with parameters, {name} is '{name}', '0' or null")
            value = Fraction(text == name)
        else:
            value = fraction(text, name)
        _need(holds(value, self), refusal)
        return value

    def _read_links(self, data: dict) -> None:
        """The server's compressor, and the matrices of gossip."""
        self.downlink = None
        if "downlink" in data:
            entry = data["downlink"]
            is_compressor = isinstance(entry, dict) and entry and entry.keys() <= COMPRESSORS.keys()
            _need(is_compressor, "a downlink has delta or omega")
            self.downlink = {name: self._number(name, text, 0) for name, text in entry.items()}
            in_range = (ASSUMPTIONS[name].holds(c, self) for name, c in self.downlink.items())
            _need(all(in_range), "the downlink has no such constants")
        have_both = (COMPRESSORS.keys() <= link.keys() for link in (self.constants, self.downlink or {}))
        _need(not (self.in_letters and any(have_both)), "with parameters, a compressor has delta or omega")
        self.mixing = None
        if data["mixing"] is not None:
            self.mixing = [self._number("mixing", end, 0) for end in _list(data["mixing"], "mixing", 2)]
            _need(self.mixing[0] <= self.mixing[1], "mixing must be the ends of a spectrum")
        self.consensus = None
        if "consensus" in data:  # it is that of a whole round; the second entry only serves to trace the method again
            self.consensus = self._number("consensus", _list(data["consensus"], "consensus", 2)[0], 0)
            _need(0 < self.consensus <= 1, "consensus lies in (0, 1]")

    def of_compressor(self, shared: bool) -> dict[str, Fraction]:
        """The constants that hold for the compression of such a vector."""
        return self.downlink if shared and self.downlink else self.constants

    def constant(self, name: str) -> Fraction:
        """The value of a constant that the certificate must state."""
        _need(name in self.constants, f"the certificate has no {name}")
        return self.constants[name]

    def is_common(self, function: int) -> bool:
        """Whether all workers have this one function."""
        return self.alike or not self.of_each_worker[function]

    # --- in words ----------------------------------------------------------------------------------------------------

    @property
    def kind_of_draws(self) -> str:
        """Beside their smoothness."""
        return "and convex" if self.convex else "in the mean square"

    @property
    def lateness(self) -> str:
        """Of an item in a queue."""
        tau = bracketed(self.written["tau"])
        if self.any_delays:
            return f"0 to {tau} rounds late, alike for all workers and as picked before its round draws"
        return f"{tau} rounds late"

    @property
    def clauses(self) -> list[str]:
        """The workers with their functions, and then each further assumption."""
        further = [*self._of_functions(), *self._of_mixing(), *self._of_constants(), *self._of_draws()]
        return [self._workers(), *further, *self.operators.clauses, *[CLAUSE] * self.states_conditions]

    def __str__(self) -> str:
        return in_one_phrase(self.clauses)

    def _workers(self) -> str:
        n, mu = self.written["n"], self.written["mu"]
        workers = {"1": "one worker", "any": "any number of workers"}.get(str(n), f"{bracketed(n)} workers")
        own, *others = map(str, self.classes)
        if self.in_letters:
            convexity = "convex" if mu == "0" else f"{bracketed(mu)}-strongly convex"
            own = f"L-smooth {convexity if self.convex else 'nonconvex'}"
        text = f"{workers} with {own} functions" + " that have a subgradient everywhere" * self.takes_subgradients
        for other, is_own in zip(others, self.of_each_worker[1:], strict=True):
            text += f", plus {'each worker its own' if is_own else 'a shared'} {other} function"
        return text

    def _of_functions(self) -> Iterator[str]:
        if len(self.objective) < len(self.classes):
            yield f"x* solves the sum of only function {' and '.join(str(k + 1) for k in self.objective)}"
        if self.classes[OWN].of_minimiser and self.n != 1 and not self.shares_gradients:
            yield "the class speaks of each worker's own minimiser"

    def _of_mixing(self) -> Iterator[str]:
        if self.consensus:
            kind = "matrices" if self.mixing else "doubly stochastic matrices"
            left = f"at most 1 - {bracketed(cast(list, self.written['consensus'])[0])} of squared deviations"
            yield f"a round's {kind} leave {left} in expectation given the earlier rounds"
            yield "no matrix depends on a draw of its own round"
        if self.mixing:
            matrices = "all steps mix by one symmetric matrix" if self.one_matrix else "mixing is symmetric"
            yield f"{matrices} with eigenvalues in [{', '.join(cast(list, self.written['mixing']))}] on deviations"
            yield "mixing keeps the mean"
            if not (self.consensus or self.one_matrix):
                yield "no matrix depends on a draw"

    def _of_constants(self) -> Iterator[str]:
        for name in self.constants:
            text = self.written[name]
            value = text if name in ERRORS else bracketed(text)
            yield ASSUMPTIONS[name].clause.format(value=value, equation=equation(name, text), problem=self)
        if len(self.constants.keys() & {*COMPRESSORS, "Delta2"}) > 1:
            yield "one compressor has all its constants at once"
        for name, text in cast(dict, self.written.get("downlink", {})).items():
            kind = f"{COMPRESSORS[name]} with {equation(f'{name}_down', text)}"
            yield f"shared vectors have a compressor of their own, which is {kind}"
        counts = {name: str(self.written.get(name) or 0) for name in ("n", "sampled", "tau")}
        for name, text in counts.items():
            if not (text.isdecimal() or (name == "n" and text in ("n", "any"))):
                yield f"{bracketed(text)} is a whole number"

    def _of_draws(self) -> Iterator[str]:
        if self.draws_samples and not self.sampled:
            yield "each worker joins a sample independently of the others and of the past"
        if self.clips and self.constants.get("sigma2"):  # the bias of clipping is not linear in the variance
            yield "the bound on the variance holds given the past"
        if self.constants.get("sigma2") or "omega" in self.constants or "omega" in (self.downlink or ()):
            yield "workers draw independently, from distributions that depend only on their own points and draws"


def in_one_phrase(clauses: Sequence[str]) -> str:
    """The clauses of a problem."""
    workers, *further = clauses
    return f"{workers}, where {', '.join(further)}" if further else workers


def _further_function(entry: object) -> FunctionClass:
    data = _keys(entry, ("name", "mu", "L", *_present(entry, ("class",))), "a further function")
    name = data.get("class", "strongly_convex" if data["L"] is None else "smooth_strongly_convex")
    L = Fraction(1) if data["L"] is None else fraction(data["L"], "L")
    return FunctionClass(name, L, fraction(data["mu"], "mu"))


def _objective(problem: Mapping[str, object], count: int) -> list[int]:
    """The numbers of the functions whose sum x* minimises."""
    numbers = [_index(k, count, "a function") for k in _list(problem.get("objective", [*range(count)]), "objective")]
    _need(numbers and numbers == sorted(set(numbers)), "the objective lists functions in their order")
    return numbers
