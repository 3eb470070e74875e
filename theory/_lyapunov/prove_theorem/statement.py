"""The statement of a rate for all values of the parameters: the method, the region and the bound.  Here L = 1.

For ``0 < gamma <= min(limits)``, the expected measure (such as ``|grad f|^2``) is at most

    factor^k * start + floor   after k rounds,    or    start/k + floor   in the mean over k rounds.

The start and the floor are linear in the sources of error: the initial error D, the variance sigma2, and the like.
The enum ``Letter`` lists these sources.

For example, SGD on nonconvex functions has the parameter n, the limits ``(1,)``, the start ``{D: C0/gamma}`` and the
floor ``{sigma2: C1 gamma/n}``.  That says: for gamma <= 1, the mean is at most ``C0 D/(gamma k) + C1 gamma sigma2/n``.
C0 and C1 are unknown constants.  The prover finds them, and ``with_constants`` puts them in.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple, cast

import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._symbolic.assumptions.letters import Range as Range
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._worst_case.question import WorstCaseQuestion

STEP_SIZE = "gamma"
# The constants of the server's compressor: their names in a statement, and their fields in ``Setting.downlink``.
DOWNLINK_CONSTANTS = {"delta_down": "delta", "omega_down": "omega"}


class NoProof(Exception):
    """The search found no proof, for the reason in the message.  That refutes nothing."""


class NoProofAtPoint(NoProof):
    """The search found no proof even for one fixed choice of the parameters."""


class Parameter(NamedTuple):
    """A parameter of a theorem, written as a function of a normalised value u in (0, 1].

    The range chooses the function so that u near 0 is the hard case:

        delta = u,     beta = 1 - u,     omega = 1/u - 1,     n = 1/u.

    The prover's variable is u.  With ``root`` it is sqrt(u), so that a bound with that root is still rational.
    """

    name: str
    range: Range = Range.SHARE
    root: bool = False

    def value[Value](self, variable: Value) -> Value:
        """Return the value of the parameter, given that of the prover's variable."""
        u: sp.Expr = variable
        u = u**2 if self.root else u
        return {Range.SHARE: u, Range.COMPLEMENT: 1 - u, Range.ODDS: 1 / u - 1, Range.RECIPROCAL: 1 / u}[self.range]

    @property
    def symbol(self) -> sp.Symbol:
        """The parameter as a SymPy symbol."""
        return symbol(self.name)

    @property
    def normalised(self) -> sp.Expr:
        """u in terms of the parameter, such as ``1 - beta`` for a momentum."""
        p = self.symbol
        return {Range.SHARE: p, Range.COMPLEMENT: 1 - p, Range.ODDS: 1 / (1 + p), Range.RECIPROCAL: 1 / p}[self.range]

    @property
    def variable(self) -> sp.Expr:
        """The prover's variable in terms of the parameter."""
        return sp.sqrt(self.normalised) if self.root else self.normalised


def symbol(name: str) -> sp.Symbol:
    """Return the symbol of this name, as all statements spell it."""
    return sp.Symbol(name, positive=True)


@dataclass(frozen=True)
class RateStatement:
    """A convergence bound for all parameters in their ranges, and all ``0 < gamma <= min(limits)``.

    The measure is at most ``factor^(k - lag) * start + floor`` after k rounds, or ``start/k + floor`` in the mean.

    Attributes
    ----------
    question : the method and its problem class at fixed values, with L = 1.
    take : whether the bound is on the last state or on a mean.
    values : the expressions that replace fixed values of the question.  The keys are hyper-parameters, and fields of
        the setting such as mu, n, delta, omega or the pair mixing.  The downlink has delta_down or omega_down.
    limits : upper bounds on the step size.  Without any, the step size is that of ``values`` or of the question.
    start, floor : the coefficient of D, and of each constant of noise and heterogeneity.
    constants : the unknown constants, with a guess at each.  The start and the floor are affine in them.
    one_matrix : all rounds have the same mixing matrix.
    lag : a linear rate holds from this round on, as with a delay.  A mean with the lag 1 is taken after the steps.
    ahead : the Lyapunov function may use gradients so many steps ahead.  It concerns the proof alone.
    scale : the name of a clipping threshold or of a free weight, which is set to 1 as L is.
    counts_absent_workers : the proof bounds the variance of a sample by a multiple of 1 - m/n (``sample.py``).
    """

    question: WorstCaseQuestion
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
        """Return the statement with these numbers for its unknown constants.  Terms that become 0 are dropped."""

        def fill_in(terms: Mapping[Letter, sp.Expr]) -> dict[Letter, sp.Expr]:
            filled = {source: substituted(term, numbers) for source, term in terms.items()}
            return {source: term for source, term in filled.items() if term != 0}

        return replace(self, start=fill_in(self.start), floor=fill_in(self.floor), constants={})

    def with_limits_divided_by(self, divisor: int) -> RateStatement:
        """Return the same bound for shorter steps only."""
        return replace(self, limits=tuple(limit / divisor for limit in self.limits))


def with_values(question: WorstCaseQuestion, values: Mapping[str, object]) -> WorstCaseQuestion:
    """Return the question with these values of hyper-parameters and of the problem's constants."""
    hyper = {name: value for name, value in values.items() if name in question.hyper._fields}
    assumed = {name: value for name, value in values.items() if name not in (*hyper, STEP_SIZE)}
    if downlink := question.setting.downlink:
        of_server = {field: assumed.pop(name) for name, field in DOWNLINK_CONSTANTS.items() if name in assumed}
        assumed["downlink"] = downlink._replace(**cast("dict[str, Fraction]", of_server))
    return replace(question, hyper=question.hyper._replace(**hyper)).assuming(**assumed)


def substituted(expression: sp.Expr, values: Mapping[str, sp.Expr | Fraction | int]) -> sp.Expr:
    """Return the expression with each symbol replaced by the value of its name, if there is one."""
    expression = sp.S.One * expression  # the product turns a Python number into one of SymPy
    return expression.xreplace({s: sp.S.One * values[s.name] for s in expression.free_symbols if s.name in values})
