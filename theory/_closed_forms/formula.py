"""The closed form of a rate or of a worst case: proved in a region, conjectured, or not found.

An answer at given numbers has verified lower and upper bounds, its ``Ends``.  ``formula_of`` makes the parameters
symbols (*letters*), and then learns more in three steps, until its budget of work is used up:

    1. It lists *modes*: simple instances, mostly quadratics, whose factor per round has a closed form.  The slowest one
       at the given numbers proposes the formula, which must lie between the ends.
    2. It draws points at which the same mode is the slowest.  If a numerical Lyapunov function has the mode's factor at
       five points, the given one among them, the formula is conjectured.
    3. It seeks a Lyapunov function and multipliers as rational functions (``slackness.py``).  If the exact check
       accepts them, the formula is proved in a region.

For gradient descent with a short step, the slowest mode has the curvature mu and the factor ``(1 - gamma mu)^2``.
"""

import enum
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np
import sympy as sp

from verify_rates.errors import Unsupported, UsageError, real
from verify_rates.solvers._caching.packed_result import Packed
from verify_rates.theory._closed_forms.field import OutOfTime, Point, Quotient, near, time_limit
from verify_rates.theory._closed_forms.formula_text import Notation, as_text, blocks_of
from verify_rates.theory._closed_forms.instances import Mode, modes_of
from verify_rates.theory._closed_forms.question import LetterQuestion, letter_question
from verify_rates.theory._closed_forms.search import PointProgram, values_cancel
from verify_rates.theory._closed_forms.slackness import theorem_for
from verify_rates.theory._closed_forms.symbolic_round import LetterRound
from verify_rates.theory._closed_forms.theorem import Theorem
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._typeset.columns import at_width
from verify_rates.theory._typeset.text import Latex

MAX_SECONDS = 30.0  # of counted work
POINTS = 24  # random ones, at which the same instance is the slowest
MAX_DRAWS = 1500
LEAST_POINTS = 5  # of a conjecture
TOLERANCE = 1e-6  # of the factor at a point
AGREEMENT = 1e-5  # relative, with the ends that were verified
TIE = 1e-10  # instances whose factors differ by less are both the slowest
LARGEST_FACTOR = 0.9999  # at a random point
INWARDS = 0.999  # the step size is shortened by this factor if the point lies on the border of a region


class Standing(enum.StrEnum):
    """What is known of a formula."""

    PROVED = "proved"
    CONJECTURED = "conjectured"
    NONE = "no formula"


class Ends(NamedTuple):
    """What was verified at the numbers of the question, by other programs."""

    lower: float
    upper: float
    is_worst_case: bool = False

    def admit(self, value: float) -> bool:
        """Whether a value lies between them."""
        return self.lower * (1 - AGREEMENT) <= value <= self.upper * (1 + AGREEMENT)


@dataclass(frozen=True)
class Formula(Packed):
    """A factor per round, or a worst case, in letters.

    Attributes
    ----------
    standing : "proved" in the region, "conjectured", or "no formula".
    why : what that rests on.
    value : the formula at the numbers of the question.
    checked, tried : a Lyapunov function had this factor, to 1e-6, at so many of so many points.
    """

    standing: Standing
    why: str
    statement: Statement = field(repr=False)
    question: LetterQuestion = field(repr=False)
    mode: Mode | None = field(default=None, repr=False)
    theorem: Theorem | None = field(default=None, repr=False)
    value: float | None = None
    checked: int = 0
    tried: int = 0
    _lacked_time: bool = field(default=False, kw_only=True, repr=False)

    @property
    def ok(self) -> bool:
        """Whether there is a formula, proved or not."""
        return self.mode is not None

    @property
    def _notation(self) -> Notation:
        if self.mode is None:
            raise UsageError(f"there is no formula: {self.why}.")
        return Notation(self.question, self.mode, self.theorem)

    @property
    def expression(self) -> sp.Expr:
        """The formula in SymPy.  If it has the symbol r or rho, that is a root of :attr:`relation`."""
        return self._notation.factor

    @property
    def relation(self) -> sp.Expr | None:
        """The polynomial whose root the formula needs, if it needs one."""
        return self._notation.relation

    @property
    def region(self) -> list[str]:
        """The conditions under which it is proved."""
        return self._notation.region(as_text) if self.theorem else []

    def __str__(self) -> str:
        if not self.ok:
            return f"{self.standing}: {self.why}"
        notation = self._notation
        subject = f"factor {self.statement.period}"
        if self.question.problem.is_worst_case:
            subject = "worst gap over L ||x_0 - x*||^2"
        lines = [f"{subject} = {as_text(self.expression)} ({self.standing})"]
        if self.relation is not None:
            lines.append(f"{notation.mode.letter} is the largest root of {as_text(self.relation)}")
        if "epsilon" in self.question.box:
            lines.append("epsilon = sqrt(1 - delta)")
        if "s" in self.question.box:
            lines.append("s bounds the size of the mixing matrix's eigenvalues on deviations")
        lines.append(f"L = {float(self.question.problem.L):g}")
        lines += self._fixed()
        lines += [f"if {condition}" for condition in self.region]
        return "\n  ".join([*lines, f"it is {self.value:.8g} for these parameter values", self.why])

    def _fixed(self) -> Iterator[str]:
        """What the formula assumes besides its region."""
        problem = self.question.problem
        for name, value in self.statement.data["hyper"].items():
            if name not in problem.letters:
                yield f"the method's {name} is fixed at {value:.10g}"
        yield "one worker" if problem.one_worker else "all workers share a minimiser"

    def to_dict(self) -> dict[str, object]:
        """Plain data."""
        data: dict[str, object] = {"standing": str(self.standing), "why": self.why, "value": self.value}
        if self.ok:
            relation = None if self.relation is None else str(self.relation)
            data |= {"expression": str(self.expression), "relation": relation, "region": self.region}
        return data | {"checked": self.checked, "tried": self.tried}

    def latex(self, proof: bool = False, width: str = "page") -> Latex:
        """The theorem or the conjecture, and on request the proof of a theorem.  ``width`` may be "column"."""
        return at_width(blocks_of(self.statement, self._notation, self.why, proof), width)

    def _repr_markdown_(self) -> str | None:
        return self.latex().markdown if self.ok else None


def _is_attained(letter_round: LetterRound, point: Point, value: float) -> bool:
    """Whether a Lyapunov function has this factor at the point."""
    factor = Quotient.of(near(value + TOLERANCE))
    remainders = letter_round.remainders(factor)
    return PointProgram(letter_round, point, factor).solve(list(remainders), values_cancel(remainders)) is not None


def _slowest_at(question: LetterQuestion, mode: Mode, modes: Sequence[Mode]) -> Iterator[Point]:
    """Random points at which this mode is the slowest, and converges."""
    generator = np.random.default_rng(0)
    for _ in range(MAX_DRAWS):
        shares = {letter: round(generator.uniform(0.001, 0.999), 3) for letter in question.box}
        point = {letter: near(share * question.box[letter][1].at({})) for letter, share in shares.items()}
        value = mode.value(point)
        if 0 < value < LARGEST_FACTOR and all(other.value(point) < value + TIE for other in modes):
            yield point


def _improving(nothing: Formula, ends: Ends) -> Iterator[Formula]:
    """What is known, as it grows."""
    question = nothing.question
    letter_round = LetterRound(question.problem)
    if not letter_round.rests_anywhere:
        raise Unsupported("a formula for a method for which x* is not always a fixed point")
    modes = modes_of(letter_round)
    factors = [mode.value(question.point) for mode in modes]
    mode = next((mode for mode, factor in zip(modes, factors, strict=True) if factor > max(factors) - TIE), None)
    value = max(factors, default=0.0)
    if mode is None or not 0 < value < 1 or not _is_attained(letter_round, question.point, value):
        yield replace(nothing, why="here no quadratic or Huber function both converges and is the worst instance")
        return
    if not ends.admit(
        value * (float(question.problem.L) * nothing.statement.data["initial_value"] if ends.is_worst_case else 1)
    ):
        yield replace(nothing, why=f"the slowest instance has {value:.8g}, which does not fit the verified answer")
        return
    tried = [question.point, *itertools.islice(_slowest_at(question, mode, modes), POINTS)]
    points = [point for point in tried if _is_attained(letter_round, point, mode.value(point))]
    evidence = f"checked at {len(points)} points, of {len(tried)} at which its instance is the slowest"
    formula = replace(nothing, mode=mode, value=value, checked=len(points), tried=len(tried))
    if len(points) >= LEAST_POINTS:
        yield replace(formula, standing=Standing.CONJECTURED, why=f"{evidence}; no proof was found")
    inner = {letter: c * near(INWARDS) if letter == "gamma" else c for letter, c in question.point.items()}
    on_top = any(float(question.point[letter]) >= high.at({}) for letter, (_, high) in question.box.items())
    firsts = [(question.point, ""), (inner, "; it was found for a step size 0.1 percent below yours")]
    for first, where in firsts[on_top:]:
        theorem = theorem_for(question.problem, question.box, mode, modes, [first, *points[1:]])
        if theorem and theorem.holds:
            why = f"the identity and the signs of its weights were checked exactly, in the whole region{where}"
            yield replace(formula, standing=Standing.PROVED, why=why, theorem=theorem)
            return


def formula_of(statement: Statement, ends: Ends, seconds: float | None = None) -> Formula:
    """The formula that holds around the numbers of a statement.  The search ends after so many seconds of work."""
    seconds = MAX_SECONDS if seconds is None else real(seconds)
    if not seconds > 0:
        raise UsageError(f"the time for a formula must be a positive number of seconds, not {seconds:g}.")
    question = letter_question(statement, ends.is_worst_case)
    history = [Formula(Standing.NONE, "too few points confirm a formula, and no proof was found", statement, question)]
    try:
        with time_limit(seconds):
            history.extend(_improving(history[0], ends))
    except OutOfTime:
        why = f"{history[-1].why} in {seconds:g} s" if history[-1].ok else f"the search gave up after {seconds:g} s"
        return replace(history[-1], why=why, _lacked_time=True)
    return history[-1]
