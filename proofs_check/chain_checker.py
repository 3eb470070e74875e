"""An independent checker of chained potentials: standard library and the checker of single certificates, no solver.

A chain states that ``measure <= rate`` after N steps (or of its mean over the steps) whenever
``initial <= initial_value`` at the start, by N links that speak of one step each.  ``V_1, ..., V_{N-1}`` are quadratic
forms of the features of a state plus multiples of its function gaps, ``V_0 = rate/initial_value*initial``, and
``V_N = 0``.  A link says, of an arbitrary state and the one after a step,

    V_k(before) - V_{k+1}(after) - gain >= 0,        gain = what the step adds to the measure,

and gives nonnegative multipliers of inequalities that hold in the class, each rebuilt here.  It is accepted if ``V_k -
V_{k+1} - gain + sum multiplier*(smaller side - larger side)`` has no function value left, no negative constant and
positive semidefinite Gram forms.  Summed up, all gains are at most ``V_0``.  ``confirm`` also checks that the
coordinates belong to the named method.

The *features* are vectors of the state, such as x - x*.  For example, V_k = |x_k - x*|^2 shows that N steps of size 1/L
on a convex function lead no further from x*.  Only the last link has a gain, which is the last squared distance.

``check_chain`` reads the steps and the potentials.  ``check_link`` makes the sum of one link, and tests it with
``settle`` of ``checker.py``.

Use: ``python -m verify_rates.proofs_check.chain_checker FILE [key=value ...]``;
one sentence, exit code 0 (accepted) or 1 (refused).
"""

import sys
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check.checker import (
    COLLECTED,
    PROBLEMS,
    Expected,
    Fields,
    Form,
    Matrix,
    Number,
    Refused,
    Statement,
    Sum,
    Vector,
    _given,
    _index,
    _keys,
    _list,
    _need,
    _reading,
    _sealed,
    _stated,
    agree,
    fraction,
    main,
    settle,
    told,
    vector,
)

FORMAT = "verify-rates chain 4"
FIELDS = ["format", "about", *PROBLEMS, "features", "statements", "potentials", "links", "rate", "sha256"]
ABOUT = ["method", "hyper", "steps", "measure", "initial", "initial_value", "take"]
STEP = [*COLLECTED, "before", "after", "initial", "gain"]
MAX_STEPS = 2000


class Features(NamedTuple):
    """What a potential reads of a state."""

    means: list[Vector]
    deviations: list[Vector]
    gaps: list[Form]


class Potential(NamedTuple):
    """Lower triangles of the matrices of means and of deviations, and weights of the gaps."""

    means: Matrix
    deviations: Matrix
    gaps: list[Fraction]


class Step(Statement):
    """One step: its unknowns, points and messages, and the features of the state before and after."""

    def __init__(self, made: Fields, given: object) -> None:
        step = _keys(given, STEP, "a step")
        fields = {name: made[name] for name in PROBLEMS} | {name: step[name] for name in COLLECTED}
        super().__init__({**fields, "infimum": None, "initial": [], "measure": step["gain"]})
        self.gain = self.measure
        self.start = _given(step["initial"], self._form)
        self.before = _given(step["before"], self._features)
        self.after = _given(step["after"], self._features)

    def _features(self, given: object) -> Features:
        means, deviations, gaps = _list(given, "features", 3)
        return Features(
            [vector(v, self.sizes, "a feature") for v in _list(means, "features")],
            [vector(v, self.sizes, "a feature") for v in _list(deviations, "features")],
            [self._form(form) for form in _list(gaps, "features")],
        )

    def potential(self, total: Sum, w: Number, potential: Potential, features: Features | None) -> None:
        """Add w times a potential of the features."""
        means, deviations, gaps = _stated(features, "features")
        of_means, of_deviations, of_gaps = potential
        _add_quadratic(total, w, of_means, means)
        _add_quadratic(total, w, of_deviations, deviations)
        _need(len(of_gaps) == len(gaps), "a potential does not fit the function gaps")
        for c, gap in zip(of_gaps, gaps, strict=True):
            total.form(w * c, gap)


def _add_quadratic(total: Sum, w: Number, triangle: Matrix, vectors: Sequence[Vector]) -> None:
    _need(len(triangle) == len(vectors), "a potential does not fit the features")
    for i, row in enumerate(triangle):
        for j, c in enumerate(row):
            total.product((1 if i == j else 2) * w * c, vectors[i], vectors[j])


def _triangle(given: object) -> Matrix:
    rows = [_list(row, "a row of a potential", i + 1) for i, row in enumerate(_list(given, "a potential"))]
    return [[fraction(c) for c in row] for row in rows]


def _potential(given: object) -> Potential:
    means, deviations, gaps = _list(given, "a potential", 3)
    return Potential(_triangle(means), _triangle(deviations), [fraction(c) for c in _list(gaps, "gaps")])


def check_link(
    step: Step, multipliers: object, before: Potential | None, after: Potential | None, start: Number
) -> None:
    """Check that V before the step is at least V after it plus the gain.  V_0 is ``start`` times the initial form."""
    total = Sum(step.sizes, step.values)
    if before is None:
        total.form(start, _stated(step.start, "initial form"))
    else:
        step.potential(total, 1, before, step.before)
    if after is not None:
        step.potential(total, -1, after, step.after)
    total.form(-1, step.gain)
    settle(step, total, multipliers)


def check_chain(made: object, expected: Expected = None) -> str:
    """The proved sentence; Refused if the chain does not prove it, or states something else than expected."""
    fields = _sealed(made, FIELDS, FORMAT, "a chain")
    about = _keys(fields["about"], ABOUT, "about")
    rate = fraction(fields["rate"], "the rate")
    initial_value = fraction(about["initial_value"], "initial_value")
    _need(initial_value > 0 and rate >= 0, "the rate and the value at the start must be positive")
    with _reading("the chain"):
        steps = [Step(fields, step) for step in _list(fields["statements"], "statements")]
        potentials = [_potential(potential) for potential in _list(fields["potentials"], "potentials")]
    links = _list(fields["links"], "links")
    N = len(links)
    _need(2 <= N <= MAX_STEPS and len(potentials) == N - 1, "a chain of N links has N - 1 potentials, N from 2 on")
    _need(about["steps"] == str(N), f"it states {about['steps']} steps, but has {N} links")
    _need(about["take"] in ("last", "mean"), "what it bounds is the last or the mean")
    agree(fields, expected)
    for step in steps:
        step._require_stated_differences()
    V = [None, *potentials, None]
    for k, link in enumerate(links):
        number, multipliers = _list(link, "a link", 2)
        step = steps[_index(number, len(steps), "a step")]
        is_first = k == 0
        is_last = k == N - 1
        begins_well = (step.before is None) == is_first and (step.start is not None) == is_first
        _need(begins_well, f"link {k} does not begin as it should")
        _need((step.after is None) == is_last, f"link {k} does not end as it should")
        try:
            check_link(step, _list(multipliers, "multipliers"), V[k], V[k + 1], rate / initial_value)
        except Refused as reason:
            raise Refused(f"link {k}: {reason}") from None
    steps[0]._uses.update(*(step._uses for step in steps[1:]))  # the first step words the sentence for all
    return told(about, rate, [initial_value], steps[0].family())


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], check_chain))
