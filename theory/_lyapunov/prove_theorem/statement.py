"""A rate for all values of the parameters, as it is stated: the method, the region and the bound.  Here L = 1.

For ``0 < gamma <= min(limits)``, the expected measure (such as ``|grad f|^2``) is at most

    factor^k * start + floor   after k rounds,    or    start/k + floor   in the mean over k rounds.

The start and the floor are linear in the *letters*: the initial error D, and constants such as the variance sigma2.

For example, SGD on nonconvex functions has the parameter n, the limits ``(1,)``, the start ``{D: C0/gamma}`` and the
floor ``{sigma2: C1 gamma/n}``.  That says: for gamma <= 1, the mean is at most ``C0 D/(gamma k) + C1 gamma sigma2/n``.

A ``Parameter`` is a function of its *share* u in (0, 1], as in ``delta = u`` or ``n = 1/u``.  A ``RateStatement`` may
have unknown constants, such as C0 and C1.  The prover finds them, and ``with_constants`` puts them in.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple, TypeVar, cast

import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._symbolic.assumptions.letters import Range as Range
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._worst_case.question import Question

STEP_SIZE = "gamma"
OF_THE_DOWNLINK = {"delta_down": "delta", "omega_down": "omega"}  # the names of the server's constants in a statement
Value = TypeVar("Value")


class NoProof(Exception):
    """The search found none, for this reason.  That refutes nothing."""


class NoProofAtPoint(NoProof):
    """Already at one point of the region there is none."""


class Parameter(NamedTuple):
    """A name and its range.  With ``root`` the variable is the square root of u, so that a bound may hold that root."""

    name: str
    range: Range = Range.SHARE
    root: bool = False

    def value(self, variable: Value) -> Value:
        """The parameter, where its variable has this value."""
        u: sp.Expr = variable
        u = u**2 if self.root else u
        return {Range.SHARE: u, Range.COMPLEMENT: 1 - u, Range.ODDS: 1 / u - 1, Range.RECIPROCAL: 1 / u}[self.range]

    @property
    def symbol(self) -> sp.Symbol:
        """The parameter in an expression."""
        return symbol(self.name)

    @property
    def share(self) -> sp.Expr:
        """u in terms of the parameter."""
        p = self.symbol
        return {Range.SHARE: p, Range.COMPLEMENT: 1 - p, Range.ODDS: 1 / (1 + p), Range.RECIPROCAL: 1 / p}[self.range]

    @property
    def variable(self) -> sp.Expr:
        """The variable in terms of the parameter."""
        return sp.sqrt(self.share) if self.root else self.share


def symbol(name: str) -> sp.Symbol:
    """A symbol of a statement.  Only its name counts."""
    return sp.Symbol(name, positive=True)


@dataclass(frozen=True)
class RateStatement:
    """For all parameters in their ranges, and ``0 < gamma <= min(limits)``, the measure is at most

    ``factor^(k - lag) * start + floor`` after k rounds, or ``start/k + floor`` in the mean over k rounds.

    Attributes
    ----------
    question : the same at some numbers, with L = 1.  What ``values`` does not replace stays as it is there.
    values : of hyper-parameters, and of fields of the setting such as mu, n, delta, omega or the pair mixing.
        The downlink has delta_down or omega_down.
    limits : without any, the step size is that of ``values`` or of the question.
    start, floor : the multiple of D, and of each constant of noise and heterogeneity.
    constants : unknown ones, with a guess at each.  The start and the floor are affine in them.
    one_matrix : all rounds have the same mixing matrix.
    ahead : as for :func:`verify_rates.rate`.  It concerns the proof alone.
    scale : a second scale, which is 1 as L is: the name of the method's threshold, or of a free weight.
    counts_absent_workers : the proof bounds the variance of a sample by a multiple of 1 - m/n (``sample.py``).
    """

    question: Question
    take: Take
    parameters: tuple[Parameter, ...]
    values: Mapping[str, sp.Expr | tuple[sp.Expr, sp.Expr]]
    limits: tuple[sp.Expr, ...]
    factor: sp.Expr
    start: Mapping[Letter, sp.Expr]
    floor: Mapping[Letter, sp.Expr]
    constants: Mapping[str, float] = field(default_factory=dict)
    lag: int = 0
    one_matrix: bool = False
    ahead: int = 0
    scale: str | None = None
    counts_absent_workers: bool = False

    def with_constants(self, numbers: Mapping[str, Fraction]) -> RateStatement:
        """The statement in which the unknown constants are these."""

        def filled(terms: Mapping[Letter, sp.Expr]) -> dict[Letter, sp.Expr]:
            filled_terms = {letter: substituted(term, numbers) for letter, term in terms.items()}
            return {letter: term for letter, term in filled_terms.items() if term != 0}

        return replace(self, start=filled(self.start), floor=filled(self.floor), constants={})

    def shortened(self, divisor: int) -> RateStatement:
        """The same bound for shorter steps only."""
        return replace(self, limits=tuple(limit / divisor for limit in self.limits))


def with_values(question: Question, values: Mapping[str, object]) -> Question:
    """The question with these values of hyper-parameters and of the problem's constants."""
    hyper = {name: value for name, value in values.items() if name in question.hyper._fields}
    assumed = {name: value for name, value in values.items() if name not in (*hyper, STEP_SIZE)}
    if downlink := question.setting.downlink:
        of_server = {field: assumed.pop(name) for name, field in OF_THE_DOWNLINK.items() if name in assumed}
        assumed["downlink"] = downlink._replace(**cast("dict[str, Fraction]", of_server))
    return replace(question, hyper=question.hyper._replace(**hyper)).assuming(**assumed)


def substituted(expression: sp.Expr, values: Mapping[str, sp.Expr | Fraction | int]) -> sp.Expr:
    """With these values for the symbols of their names."""
    expression = sp.S.One * expression
    return expression.xreplace({s: sp.S.One * values[s.name] for s in expression.free_symbols if s.name in values})
