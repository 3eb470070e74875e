"""The sentences with which ``conforms`` says whether code takes the steps of a method.

The ``Bench`` holds the code and the method.  Each comparison is a run of both on the same gradients.
``difference_told`` describes the first point that differs, and a "repair": hyper-parameters with which the two agree.
``agreement_told`` says what was run and how closely it agreed.  Its answer is "inconclusive" if the runs were "blind"
to a hyper-parameter, so that a small change of it would not have shown.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from verify_rates._support.lists import join_with_and
from verify_rates.solvers._conformance.adapters import has_model
from verify_rates.solvers._conformance.comparison.bench import SAMPLING, Bench
from verify_rates.solvers._conformance.comparison.comparison import DOUBLE, SINGLE, Comparison
from verify_rates.solvers._conformance.comparison.coverage import Coverage
from verify_rates.solvers._conformance.comparison.precision import format_of, hidden_format
from verify_rates.solvers._conformance.comparison.repairs import Repair
from verify_rates.solvers._conformance.loops import Word
from verify_rates.solvers._conformance.model import Layout

_BLUNT = 1e4  # times the least tolerance
_MEANINGS = {"wd": "the weight decay wd"}


def difference_told(bench: Bench, comparisons: Sequence[Comparison], repair: Repair) -> Iterator[str]:
    """The first difference, the run in which it shows, and what removes it."""
    own = next(comparison for comparison in comparisons if comparison.wrong)
    first = own.wrong[0]
    what = f"worker {first.worker}'s {'model' if first.word is Word.MODEL else 'next point'}"
    gradients = "1 gradient" if first.step == 1 else f"{first.step} gradients"
    yield f"differs from {bench.method.name} after {gradients}: {what} is off by {own.errors[first]:.1e}."
    yield from _run_told(own, comparisons[0])
    if has_model(bench.code):
        yield from _tensors_told(own)
    yield from own.trial.explained(own.seen, bench.h, first, own.tolerance)
    if all(key.word is Word.MODEL for key in own.wrong):
        yield "All gradients are taken at the same points."
    yield from own.record.remarks
    if repair:
        values = (f"{name}={value:.15g}" for name, value in repair.items())
        yield f"It conforms with {' '.join(values)}."
    elif name := hidden_format(bench, own):
        yield f"The code rounds as {name} does; give dtype='{name}'."


def _run_told(own: Comparison, usual: Comparison) -> Iterator[str]:
    script, first = own.trial.script, usual.trial.script
    if (size := _size(own)) != 1:
        yield f"The gradients have the size {size:g}."
    elif script.in_place:
        yield "It differs if gradients are written in place, as after zero_grad(set_to_none=False)."
    if (n := script.gradients.shape[1]) != first.gradients.shape[1]:
        yield f"It differs with {n} workers, and not with {first.gradients.shape[1]}."
    if script.examples:
        yield "The clients have unequal numbers of examples, and it takes neither their weighted nor their plain mean."


def _tensors_told(own: Comparison) -> Iterator[str]:
    model, key = own.record.model, own.wrong[0]
    wanted = own.wanted[key]
    differs = model.tensors(~(np.abs(own.seen[key] - wanted) <= own.tolerance * np.abs(wanted).max()))
    names = [name for name, entries in differs.items() if entries.any()]
    if len(names) < len(differs):
        are_matrices = names == [name for name, entries in differs.items() if entries.ndim > 1]
        yield f"It differs only in {'the matrices ' if are_matrices else ''}{join_with_and(names)}."


def agreement_told(bench: Bench, coverage: Coverage, coarse: Sequence[Comparison]) -> Iterator[str]:
    """What was run, and what it would have seen.  ``coarse`` are the comparisons in the code's own format."""
    comparisons = coverage.comparisons
    runs: dict[int, int] = {}
    for comparison in telling(comparisons) or comparisons:
        steps, n, _ = comparison.trial.script.gradients.shape
        runs[n] = max(steps, runs.get(n, 0))
    (n, steps), *others = runs.items()
    ran = f"{bench.method.name} for {steps} step{'s' * (steps != 1)} of {n} worker{'s' * (n != 1)}"
    if coverage.blind:
        names = join_with_and(_MEANINGS.get(name, name) for name in coverage.blind)
        yield f"inconclusive: it agrees with {ran}, but a small change of {names} would not show."
        yield from dict.fromkeys(advice or _hidden_by(comparisons[0]) for advice in coverage.blind.values())
    else:
        yield f"conforms to {ran}."
    yield f"The largest difference is {_within(comparisons)}."
    if blunt := [own for own in comparisons if own.tolerance > _sharp(comparisons) and _size(own) != 1]:
        sizes = join_with_and(dict.fromkeys(f"{_size(own):g}" for own in blunt))
        yield f"Gradients of size {sizes} say little, since the method magnifies rounding or guards a division there."
    if coarse:
        name = format_of(coarse[0].roundoff)
        there = f"it is {_within(coarse)}" if telling(coarse) else "rounding would hide every difference"
        yield f"That is with float64 in place of {name}. In {name} {there}."
        if name == "bfloat16" and name not in coarse[0].record.casts and coarse[0].record.roundoff <= SINGLE:
            yield "The code got float32, since NumPy has no bfloat16, and no cast to it was seen."
    if others:
        yield f"It also agrees with {join_with_and(n for n, _ in others)} workers."
    if coverage.idle:
        yield f"A change of {join_with_and(coverage.idle)} has no effect here."
    yield from _conditions(bench, comparisons)


def telling(comparisons: Sequence[Comparison]) -> list[Comparison]:
    """The comparisons in which rounding does not hide everything."""
    return [comparison for comparison in comparisons if np.isfinite(comparison.tolerance)]


def _size(comparison: Comparison) -> float:
    return float(10.0 ** np.round(np.log10(np.sqrt(np.mean(comparison.trial.script.gradients**2)))))


def _sharp(comparisons: Sequence[Comparison]) -> float:
    return _BLUNT * min(comparison.tolerance for comparison in comparisons)


def worst_of(comparisons: Sequence[Comparison]) -> Comparison:
    """That with the largest difference, among those whose tolerance is not far above the others'."""
    return max((own for own in comparisons if own.tolerance <= _sharp(comparisons)), key=lambda own: own.error)


def _within(comparisons: Sequence[Comparison]) -> str:
    worst = worst_of(comparisons)
    return f"{worst.error:.1e}, and the tolerance is {worst.tolerance:.1e}"


def _hidden_by(comparison: Comparison) -> str:
    if comparison.given:
        return "Its effect is below the tolerance."
    if comparison.roundoff > DOUBLE:
        return f"Rounding in {format_of(comparison.roundoff)} hides it; let the code follow the format of its start."
    return "Its effect is too small in these runs; compare at larger learning rates, or with more steps or workers."


def _conditions(bench: Bench, comparisons: Sequence[Comparison]) -> Iterator[str]:
    first = comparisons[0]
    steps, _, d = first.trial.script.gradients.shape
    if has_model(bench.code) and first.record.model.layout in (Layout.MATRIX, Layout.MATRIX_AND_SPARE):
        [(rows, columns)] = first.record.model.shapes(d).values()
        yield f"The model is one matrix of {rows} by {columns}, as in the method."
    for comparison in comparisons:
        if comparison.trial.script.examples:
            weighted = "weighs the clients by" if comparison.trial.weighted else "ignores the clients'"
            yield f"Its mean {weighted} numbers of examples."
    yield from dict.fromkeys(remark for comparison in comparisons for remark in comparison.record.remarks)
    if SAMPLING & bench.words(bench.h, steps):
        yield "The method was given the strategy's samples; how they are drawn is not compared."
