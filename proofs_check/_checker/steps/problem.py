"""The problem that a certificate of a rate assumes."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.vectors import (
    OWN,
)
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.stated import CLAUSE
from verify_rates.proofs_check.checker import (
    _index,
    _keys,
    _list,
    _need,
    fraction,
)

CHANGES = ("sampled", "consensus", "picked", "L_sample", "tau")  # of the problem, and optional
NAMING_FIELDS = ("name", "others", "objective")  # of the problem, and optional; names serve to trace the method again
CONSTANTS = ("delta", "omega", "Delta2", "sigma2", "zeta2_star", "zeta2_sup", "G2")
DELAYS = (
    "an item is {} rounds late",
    "an item is 0 to {} rounds late, alike for all workers and as picked before its round draws",
)
SMOOTH = ("smooth_strongly_convex", "smooth")


def _present(value: object, optional: Sequence[str]) -> list[str]:
    """The optional fields that a part of the certificate has."""
    return [name for name in optional if isinstance(value, dict) and name in value]


def _objective(problem: dict) -> list[int]:
    """The numbers of the functions whose sum x* minimises."""
    count = 1 + len(problem.get("others", ()))
    numbers = [_index(k, count, "a function") for k in _list(problem.get("objective", [*range(count)]), "objective")]
    _need(numbers and numbers == sorted(set(numbers)), "the objective lists functions in their order")
    return numbers


class Problem:
    """The assumptions."""

    def __init__(self, data: dict) -> None:
        optional = _present(data, (*NAMING_FIELDS, *CHANGES, "downlink", "pl", *operators.FIELDS))
        _keys(data, ("functions", "L", "mu", "n", "mixing", *CONSTANTS, *optional), "the problem")
        self.convex = data["functions"] != "smooth"  # there is an x*
        self.L = fraction(data["L"], "L")
        own = FunctionClass(data["functions"], self.L, fraction(data["mu"], "mu"))
        others = _list(data.get("others", []), "others")
        self.classes = [own, *map(self._other, others)]
        self.of_each_worker = [True, *(str(cast(dict, other)["name"]).endswith("_i") for other in others)]
        self.objective = _objective(data)
        are_convex = all(self.classes[k].name != "smooth" for k in (OWN, *self.objective))
        _need(are_convex or not others, "a sum needs convex functions")
        self.curvatures = [one.curvatures for one in self.classes]
        self.mu = self.curvatures[OWN][0]
        self.takes_subgradients = False  # the workers' functions have one at every point
        self.n = None if data["n"] == "any" else fraction(data["n"], "n")
        _need(self.n is None or (self.n >= 1 and self.n.denominator == 1), "n must be a whole number or any")
        self.constants = {name: fraction(data[name], name) for name in CONSTANTS if data[name] is not None}
        _need(all(c >= 0 for c in self.constants.values()), "a constant is negative")
        _need(self.constants.get("delta", 1) <= 1, "delta is at most 1")
        _need(self.convex or "zeta2_star" not in self.constants, "nonconvex functions have no x*")
        self.downlink = self._downlink(data["downlink"]) if "downlink" in data else None
        self.alike = self.constants.get("zeta2_sup") == 0
        self.shares_gradients = self.alike or self.constants.get("zeta2_star") == 0  # of the objective, at x*
        _need(
            "zeta2_sup" not in self.constants or not any(self.of_each_worker[1:]), "zeta2_sup takes shared terms only"
        )
        self.mixing = None
        if data["mixing"] is not None:
            self.mixing = [fraction(end, "mixing") for end in _list(data["mixing"], "mixing", 2)]
            _need(self.mixing[0] <= self.mixing[1], "mixing must be the ends of a spectrum")
        self.operators = operators.Operators(data)
        self.pl = fraction(data["pl"], "pl") if "pl" in data else None
        _need(self.pl is None or (self.pl > 0 and not self.convex), "pl is positive, and needs nonconvex functions")
        self.one_matrix = False
        self.states_conditions = False
        self.sampled = fraction(data["sampled"], "sampled") if "sampled" in data else None
        if self.sampled is not None:
            _need(self.sampled.denominator == 1 and 1 <= self.sampled <= (self.n or 0), "1 to n workers are sampled")
        self.L_sample = fraction(data["L_sample"], "L_sample") if "L_sample" in data else None
        _need(self.L_sample is None or self.L_sample >= self.L, "L_sample is at least L")
        self.tau = fraction(data["tau"], "tau") if "tau" in data else None  # of the calls of delay
        _need(
            self.tau is None or (self.tau >= 1 and getattr(self.tau, "denominator", 1) == 1), "tau is whole, from 1 on"
        )
        self.any_delays = "delays" in data.get("picked", ())
        self.consensus = None
        if "consensus" in data:
            self.consensus = fraction(_list(data["consensus"], "consensus", 2)[0], "consensus")
            _need(0 < self.consensus <= 1, "consensus lies in (0, 1]")

    @staticmethod
    def _other(entry: object) -> FunctionClass:
        data = _keys(entry, ("name", "mu", "L", *_present(entry, ("class",))), "a further function")
        name = data.get("class", "strongly_convex" if data["L"] is None else "smooth_strongly_convex")
        L = Fraction(1) if data["L"] is None else fraction(data["L"], "L")
        return FunctionClass(name, L, fraction(data["mu"], "mu"))

    @staticmethod
    def _downlink(entry: object) -> dict[str, Fraction]:
        _need(isinstance(entry, dict) and entry and entry.keys() <= {"delta", "omega"}, "a downlink has delta or omega")
        constants = {name: fraction(value, name) for name, value in cast(dict, entry).items()}
        _need(min(constants.values()) >= 0 and constants.get("delta", 1) <= 1, "the downlink has no such constants")
        return constants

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

    def __str__(self) -> str:
        workers = "one worker" if self.n == 1 else f"{self.n or 'any number of'} workers"
        own, *others = self.classes
        text = f"{workers} with {own} functions" + " that have a subgradient everywhere" * self.takes_subgradients
        for other, is_own in zip(others, self.of_each_worker[1:], strict=True):
            text += f", plus {'each worker its own' if is_own else 'a shared'} {other} function"
        limits = [f"{name} = {c}" for name, c in self.constants.items()]
        if len(self.objective) < len(self.classes):
            limits.append(f"x* solves the sum of only function {' and '.join(str(k + 1) for k in self.objective)}")
        if own.of_minimiser and self.n != 1 and not self.shares_gradients:
            limits.append("the class speaks of each worker's own minimiser")
        if len(self.constants.keys() & {"delta", "omega", "Delta2"}) > 1:
            limits.append("one compressor has all its constants at once")
        if self.constants.get("sigma2") or "omega" in self.constants or "omega" in (self.downlink or ()):
            limits.append("workers draw independently by laws that read only their own points and draws")
        if self.downlink:
            server = " and ".join(f"{name} = {c}" for name, c in self.downlink.items())
            limits.append(f"shared vectors have a compressor of their own with {server}")
        if self.mixing:
            low, high = self.mixing
            kind = "one symmetric matrix for all steps" if self.one_matrix else "symmetric mixing"
            limits.append(f"{kind} with eigenvalues in [{low}, {high}] on deviations")
        if self.sampled:
            limits.append(f"a sample has exactly {self.sampled} workers, drawn uniformly and independently of the past")
        if self.L_sample:
            kind = (
                "a convex function that is {}-smooth"
                if self.convex
                else "a function that is {}-smooth in the mean square"
            )
            limits.append(f"a draw that is asked at two points is {kind.format(self.L_sample)}")
        if self.consensus:
            kind = "matrices" if self.mixing else "doubly stochastic matrices"
            left = f"1 - {self.consensus} of squared deviations in expectation given the earlier rounds"
            limits.append(f"a round's {kind} leave {left}")
        if self.consensus or (self.mixing and not self.one_matrix):
            limits.append(f"no matrix depends on a draw{' of its own round' if self.consensus else ''}")
        if self.tau:
            limits.append(DELAYS[self.any_delays].format(self.tau))
        if self.pl:
            limits.append(f"their mean has |grad f|^2 >= 2 * {self.pl} * (f - inf f)")
        limits += self.operators.clauses + [CLAUSE] * self.states_conditions
        return f"{text}, where {', '.join(limits)}" if limits else text
