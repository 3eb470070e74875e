"""The inequalities that the certificate of a worst case may use.

A certificate adds inequalities, each times a multiplier, so that a semidefinite quadratic form is left over.  Each is a
``Sum`` of the checker: coefficients on inner products and on function values.  Its name is a tuple, such as ("pair", i,
j) for the interpolation inequality of two points.  ``_inequalities`` lists those of a statement, and ``between_runs``
those between two outcomes of a random run.

Multipliers are found numerically and rounded, so the form needs room in every direction.  An *idle* unknown, which
neither the goal nor another inequality uses, leaves none.  ``_without_idle_answers`` and ``_without_idle_positions``
drop the inequalities of such unknowns.  ``neighbours`` picks the few pairs that most proofs need.
"""

import contextlib
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Any

from verify_rates.errors import UsageError, is_truth
from verify_rates.proofs_check._writers.flat_directions import Name
from verify_rates.proofs_check.checker import CURVATURES, Refused, Statement, Sum
from verify_rates.proofs_check.random_checker import Blocks, Expectation
from verify_rates.theory._symbolic.vectors.algebra import typed

INFLATION = Fraction(1, 10**6)  # an optimal rate has no room for rounding: prove this much more, relatively

MANY = 60  # inequalities; to leave out fewer saves no time

POSITIONS = (0, 1)  # the numbers of the unknowns x* and x_0 - x* (see trace)

OF_POINTS = ("pair", "relation", "infimum", "slope", "gradient", "spread")
OF_PAIRS = ("pair", "across")


def _inequalities(statement: Statement) -> dict[Name, Sum]:
    """Every inequality that the checker knows for this statement."""
    points, mixed, kinds = statement.points, range(len(statement.mixed)), statement.workers
    alike = [(i, j) for i, p in enumerate(points) for j, q in enumerate(points) if i != j and p[0] == q[0]]
    names: list[Name] = [("pair", i, j) for i, j in alike if kinds[points[i][0]].known in {*CURVATURES} - {"quadratic"}]
    names += [("relation", i, j, r) for i, j in alike if i < j for r in range(len(kinds[points[i][0]].relations))]
    names += [("slope", k) for k, (of, *_) in enumerate(points) if kinds[of].known == "convex_lipschitz"]
    names += [("contraction", k) for k, (of, *_) in enumerate(statement.messages) if kinds[of].delta is not None]
    names += [("error", k) for k, (of, *_) in enumerate(statement.messages) if kinds[of].Delta2 is not None]
    names += [("initial", k) for k in range(len(statement.initial))]
    names += [("heterogeneity",)] if statement.zeta2 and statement.star is not None else []
    names += [("infimum", k) for k in range(len(points))] if statement.infimum is not None else []
    names += [("spectrum", i, j) for i in mixed for j in range(i + 1)]
    names += [("symmetry", i, j) for i in mixed for j in range(i + 1)]
    names += [(kind, k) for kind in ("bounded", "zero") for k in range(len(getattr(statement, kind)))]
    names += [("draw", k) for k in range(len(statement.draws))]
    names += [(side, k) for k in range(len(statement.risen)) for side in ("above", "below")]
    if isinstance(statement, Expectation):
        names += [("variance", k) for k in range(len(statement.drawn))]
        names += [(kind, k) for kind in ("gradient", "spread") for k in range(len(points))]
        names += [
            ("across", i, j, len(statement.drawn))
            for i, j in _of_one_function(statement)
            if points[i][1][1] and points[j][1][1]
        ]
    return _built(statement, names)


def _of_one_function(statement: Statement) -> list[tuple[int, int]]:
    points = list(enumerate(statement.points))
    return [(i, j) for i, p in points for j, q in points if p[0] == q[0]]


def between_runs(statement: Expectation) -> dict[Name, Sum]:
    """The inequalities between two runs that part before both points have all their draws."""
    depths = [statement.past(x, g)[0] for _, x, g, _ in statement.points]
    local = [bool(x[1]) for _, x, *_ in statement.points]
    pairs = [(i, j, r) for i, j in _of_one_function(statement) for r in range(min(depths[i], depths[j]))]
    return _built(
        statement, [(kind, i, j, r) for i, j, r in pairs for kind in ("runs", "across")[: 1 + (local[i] and local[j])]]
    )


def block_units(statement: Statement, units: Sequence[list[float]]) -> list[list[float]]:
    """The sizes of the columns of all Gram forms, and then those of the values."""
    of_draws = []
    for order, sides in statement.blocks[2:] if isinstance(statement, Expectation) else []:
        sizes = {column: units[side][k] for side, (_, columns) in enumerate(sides) for k, column in columns.items()}
        of_draws.append([sizes[column] for column in range(order)])
    return [units[0], units[1], *of_draws, units[2]]


def empty_sum(statement: Statement) -> Sum:
    """A sum of no inequalities, with the Gram forms of the statement."""
    return (
        Blocks(statement.blocks, statement.values)
        if isinstance(statement, Expectation)
        else Sum(statement.sizes, statement.values)
    )


def _built(statement: Statement, names: Sequence[Name]) -> dict[Name, Sum]:
    made = {}
    for name in names:
        made[name] = empty_sum(statement)
        with contextlib.suppress(Refused):  # it holds for x* only, or for one linear map only
            statement.inequality(made[name], Fraction(1), *name)
    return {name: total for name, total in made.items() if _touched(total)}


def _without_idle_answers(statement: Statement, goal: Sum, rows: dict[Name, Sum]) -> dict[Name, Sum]:
    """Drop points, messages and mixed vectors that nothing else uses.

    Their inequalities say nothing and have no margin.
    """
    touched, aim = {name: _touched(total) for name, total in rows.items()}, _touched(goal)
    known = len(statement.star or ())  # the first points are x*
    answers: list[tuple[tuple[str, ...], int, list[Any]]] = []
    answers += [
        ((*OF_POINTS, "across"), k, [*g, f[1]]) for k, (_, _, g, f) in enumerate(statement.points) if k >= known
    ]
    answers += [(("contraction", "error"), k, m) for k, (_, _, m) in enumerate(statement.messages)]
    answers += [(("spectrum", "symmetry"), k, m) for k, (_, m, _) in enumerate(statement.mixed)]
    while True:
        for kinds, k, answer in answers:
            own = {name for name in rows if name[0] in kinds and k in name[1:3]}
            unknown = {(part, i) for part, c in enumerate(answer) for i in c}
            if own and not unknown & aim.union(*(touched[name] for name in rows.keys() - own)):
                rows = {name: total for name, total in rows.items() if name not in own}
                break
        else:
            return rows


def _without_idle_positions(
    stated: Mapping[str, Any], statement: Statement, goal: Sum, rows: Mapping[Name, Sum]
) -> dict[Name, Sum]:
    """Drop the pairs that use ``x*`` or ``x_0 - x*`` as a vector, if neither the measure nor the start uses it.

    Pairs that are then no longer connected to the statement are dropped too.
    The result is empty if nothing was dropped.
    """
    if stated["about"]["start"] != "standard" or statement.star is None:
        return {}
    others = [goal, *(total for name, total in rows.items() if name[0] not in OF_PAIRS)]
    idle = [k for k in POSITIONS if not any(any(total.grams[0][k]) for total in others)]
    kept = {name: total for name, total in rows.items() if not any(any(total.grams[0][k]) for k in idle)}
    if len(kept) == len(rows):
        return {}
    touched = {name: _touched(total) for name, total in kept.items()}
    reached = set().union(*map(_touched, others))
    while more := {u for unknowns in touched.values() if unknowns & reached for u in unknowns} - reached:
        reached |= more
    return {name: total for name, total in kept.items() if touched[name] & reached}


def _touched(total: Sum) -> set[tuple[int, int]]:
    """The unknowns that occur: (part, number) of means, deviations and values, and then of the columns of draws."""
    found = {(part + (part > 1), k) for part, gram in enumerate(total.grams) for k, row in enumerate(gram) if any(row)}
    return found | {(2, k) for k, v in enumerate(total.values) if v}


def neighbours(rows: Mapping[Name, Sum]) -> dict[Name, Sum]:
    """Of many inequalities, the pairs that most proofs use: neighbours, and pairs with x*.

    Empty where there are few anyway.
    """
    few = {
        name: total
        for name, total in rows.items()
        if name[0] not in OF_PAIRS or 0 in name[1:3] or abs(name[1] - name[2]) <= 1
    }
    return few if len(rows) - len(few) > MANY else {}


def _fraction(name: str, value: Any) -> Fraction:
    if is_truth(value):
        raise UsageError(f"{name} must be a fraction, not {value!r}.")
    try:
        return Fraction(int(value.p), int(value.q)) if hasattr(value, "is_Rational") else Fraction(typed(value))
    except TypeError, ValueError, ZeroDivisionError, OverflowError, AttributeError:
        raise UsageError(f"{name} must be a fraction, not {value!r}.") from None
