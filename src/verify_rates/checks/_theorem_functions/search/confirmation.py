"""The only code that may call a statement refuted."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random

import numpy as np

from verify_rates.checks._theorem_functions.execution.cases import Case
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.trial import RTOL, Sides
from verify_rates.checks._theorem_functions.execution.values import read_choices
from verify_rates.checks._theorem_functions.search.arithmetic import blame_arithmetic
from verify_rates.checks._theorem_functions.search.runner import (
    MOST_OUTCOMES,
    MOST_WORK,
    UNFINISHED,
    NeedsDoubles,
    Runner,
)
from verify_rates.checks._theorem_functions.search.samples import is_refuted_by

AGREEMENT = 0.01  # of the excess, between doubles and 80 digits
BATCHES, BATCH = 16, 4  # of the first look at samples
STANDARD_ERRORS = 6  # make a violation worth reporting without a proof
CLEAR_EXCESS = 1e-3  # both absolute and relative; rounding seldom causes so much
FEWEST_SAMPLES = 8  # of a long run; they refute a bound that each of them exceeds some twenty times
SUSPICIOUS_RATIO = 1.5  # the mean of a few samples seldom errs by so much twice
UNSEEN_OUTCOMES = (
    "it was seen in samples only, and a rare outcome could undo it "
    "(samples refute only an E of a norm, a gap or abs(...), against a bound without E)"
)


@dataclass(frozen=True)
class Violation:
    """A case that breaks a statement.  It refutes it only if ``doubt`` is empty."""

    case: Case
    sides: Sides
    values: dict[str, object]  # all choices, as plain data
    sizes: dict[str, int]
    seed: int  # with which `confirm` repeats it
    samples: Sequence[int]  # their seeds; none if all outcomes were summed
    evidence: str
    doubt: str = ""
    is_clear: bool = True  # otherwise it may be luck or rounding, and only rules out a pass


def draw_seeds(rng: Random, count: int) -> list[int]:
    return [rng.getrandbits(48) for _ in range(count)]


def confirm(runner: Runner, case: Case, name: str, seed: int) -> Violation | None:
    """Return None if the violation goes away with more digits or fresh samples."""
    rng = Random(seed)
    seen = None
    try:
        plain = runner.run(case, MOST_WORK, MOST_OUTCOMES, draw_seeds(rng, 2), shows=True)
        values = read_choices(plain.trial)
        seen = Violation(case, plain.worst(name), values, plain.trial.sizes, seed, (), _describe_sum(plain, name))
        found = seen if plain.is_exact else _test_samples(runner, plain, name, seen, rng)
        if found is None or not found.sides.is_broken:
            return None
        try:
            precise = runner.repeat_precisely(plain)
        except NeedsDoubles as reason:
            return _check_arithmetic(runner, plain, name, replace(found, doubt=str(reason)))
    except Skip as skip:
        if seen and seen.sides.is_broken and str(skip) in UNFINISHED:
            is_clear = plain.is_exact and seen.sides.excess > CLEAR_EXCESS * (1 + seen.sides.scale)
            return replace(seen, doubt=f"it could not be confirmed, since {skip}", is_clear=is_clear)
        return None

    pairs = list(zip(plain.sides(name), precise.sides(name), strict=False))
    found = replace(found, doubt=precise.trial.premise or found.doubt)
    if name in plain.trial.tuned | precise.trial.tuned:
        found = replace(found, doubt=f"only some values of {plain.trial.existing} were tried, and another may work")
    if not plain.is_exact:
        agree = all(abs(a.excess - b.excess) <= AGREEMENT * max(abs(a.excess), found.sides.excess) for a, b in pairs)
        is_seen = any(abs(b.excess) > RTOL * found.sides.excess for _, b in pairs)
        return _check_arithmetic(runner, plain, name, found) if agree and is_seen else None
    kept = [a for a, b in pairs if a.is_broken and b.is_broken and abs(a.excess - b.excess) <= AGREEMENT * a.excess]
    worst = max(kept, key=lambda sides: (sides.ratio, sides.excess), default=None)
    return _check_arithmetic(runner, plain, name, replace(found, sides=worst)) if worst else None


def _check_arithmetic(runner: Runner, plain: Evaluation, name: str, violation: Violation) -> Violation:
    cause = blame_arithmetic(runner, plain, name)
    return replace(violation, doubt=cause, is_clear=False) if cause else violation


def _describe_sum(plain: Evaluation, name: str) -> str:
    if len(plain.paths) == 1:
        return "nothing is random"
    failing = [path for path in plain.paths if any(sides.is_broken for sides in path.sides.get(name, ()))]
    if len(failing) == len(plain.paths):
        return f"exact over all {len(plain.paths)} outcomes"
    return f"this has the probability {sum(path.probability for path in failing):.3g}, so look for a missing E"


def _test_samples(runner: Runner, plain: Evaluation, name: str, seen: Violation, rng: Random) -> Violation | None:
    def sample(seeds: Sequence[int]) -> Evaluation:
        return runner.run(seen.case, 2 * MOST_WORK, 0, seeds, hasty=True)

    affordable = MOST_WORK // plain.trial.longest
    if affordable < BATCHES * BATCH:
        seeds = draw_seeds(rng, max(affordable, FEWEST_SAMPLES))
        return _judge_few_samples(runner, sample(seeds), name, replace(seen, samples=seeds))
    excesses = []
    for count in range(1, BATCHES + 1):
        excesses.append(sample(draw_seeds(rng, BATCH)).worst(name).excess)
        if count >= 3 and np.mean(excesses) <= 0:
            return None

    for count in sorted({min(affordable, 96), min(affordable, 768)}):
        seeds = draw_seeds(rng, count)
        samples = sample(seeds)
        worst = samples.worst(name)
        if worst.excess < np.mean(excesses) / 2:  # small batches are biased, as in a maximum of means
            return None
        found = replace(seen, sides=worst, samples=seeds, evidence=f"{count} fresh samples")
        if is_refuted_by(samples, runner, name):
            return replace(found, evidence=f"{found.evidence}, with an error probability below 1e-6")
    is_clear = worst.excess > STANDARD_ERRORS * np.std(excesses) * (BATCH / len(seeds)) ** 0.5
    has_rare_draw = min(path.rarest for path in samples.paths) * len(seeds) < 5
    if is_clear and not has_rare_draw:
        return replace(found, doubt=UNSEEN_OUTCOMES)
    if worst.ratio > SUSPICIOUS_RATIO:
        return replace(found, doubt="the samples vary too much to confirm it", is_clear=False)
    return None


def _judge_few_samples(runner: Runner, samples: Evaluation, name: str, seen: Violation) -> Violation | None:
    """Refute from the few samples that a long run allows, or else keep the case in doubt."""
    violation = replace(seen, sides=samples.worst(name), evidence=f"{len(seen.samples)} fresh samples")
    if is_refuted_by(samples, runner, name):
        return replace(violation, evidence=f"{violation.evidence}, with an error probability below 1e-6")
    is_repeated = abs(violation.sides.excess - seen.sides.excess) < seen.sides.excess / 10
    if violation.sides.ratio < SUSPICIOUS_RATIO and not is_repeated:  # samples exceed a tight bound half of the time
        return None
    return replace(violation, doubt=f"the run is too long for more than {violation.evidence}", is_clear=False)
