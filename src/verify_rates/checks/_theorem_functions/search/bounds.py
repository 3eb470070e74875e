"""Climb towards a violation of a statement with explicit constants."""

import math
from dataclasses import dataclass, replace
from functools import partial

from verify_rates.checks._theorem_functions.execution.cases import FAR, Case
from verify_rates.checks._theorem_functions.execution.trial import Sides
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.confirmation import draw_seeds
from verify_rates.checks._theorem_functions.search.findings import WHOLE
from verify_rates.checks._theorem_functions.search.local_search import (
    CLEAR_RATIO,
    DROPPED,
    TINY,
    LocalSearch,
    Score,
    Scored,
)
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK

# Scores come in tiers, and a logarithm ranks the cases within each.
BROKEN, TERM_IS_NEEDED, LEFT_IS_ZERO, NOT_REACHED = 200, 100, -300, -1000
TERM_IS_EXCEEDED = 60
TIGHT = 0.96
TIE = 1e-4  # a ratio this close to 1 is mostly an identity, or a very short step


@dataclass
class _Style:
    """What one climb aims at and holds still.  It is drawn, since no style suits all faults."""

    term: int
    seeds: list[int]  # none for exact expectations
    noise: bool | None
    resting: list[str]
    held: Case
    reach: float
    reward_of_length: float
    shuns_ties: bool
    is_staged: bool = False  # see _score_in_stages


def _draw_style(search: LocalSearch, limit: int) -> _Style:
    rng, aim, choices = search.rng, search.aim, search.runner.choices
    term = rng.randrange(WHOLE, aim.terms) if aim.terms > 1 else WHOLE
    samples = limit >= 1500 and rng.random() < (0.3 if aim.needed.get(WHOLE) else 0.7)
    noise = rng.choice((True, True, None) if samples else (False, False, True, None))
    style = _Style(
        term=term,
        seeds=draw_seeds(rng, 6 if samples else 0),
        noise=noise,
        resting=search.draw_resting(0.6 if term > 0 or noise else 0.15),
        held=moves.draw_dimensions(choices, rng),
        reach=rng.choice((100, 1e4, FAR)),
        reward_of_length=rng.choice((-0.05, -0.02, -0.01, -0.002, 0.1, 0.3)),
        shuns_ties=aim.reach(WHOLE) > TIGHT and rng.random() < 0.7,
    )
    if aim.terms > 1 and not samples and rng.random() < 0.3:  # mostly for the first term, which is that of the start
        style = replace(
            style, is_staged=True, term=rng.choice((0, 0, max(term, 0))), noise=False, resting=[], reach=FAR
        )
    if rng.random() < 0.35:  # free sizes drift to n = T = 1, where many bounds are tight and true
        sizes = (0, 1, 1, 2) if style.noise and not samples else (0, 1, 1, 2, 5)
        style.held |= {(name, ()): rng.choice(sizes) for name in moves.list_sizes(choices)}
    return style


def _score_case(search: LocalSearch, style: _Style, limit: int, case: Case) -> Scored:
    choices = search.runner.choices
    case = {k: moves.confine(v, choices[k[0]].range, style.reach) for k, v in case.items() if k[0] not in style.resting}
    run = search.attempt(moves.switch_noise(case | style.held, choices, style.noise), limit, style.seeds)
    if not run:
        return DROPPED
    value = _score_instances(search, run.sides(search.name), style.term, style.shuns_ties)
    if value >= BROKEN:
        return value, run
    if style.is_staged and value > LEFT_IS_ZERO:
        value = _score_in_stages(run.sides(search.name)[-1], style.term)
    return value + style.reward_of_length * math.log(run.trial.longest / limit), run


def climb_bound(search: LocalSearch, limit: int) -> None:
    """Make one climb, with at most ``limit`` work in a case."""
    style = _draw_style(search, limit)
    score = partial(_score_case, search, style, limit)
    kind = (style.term, 0 if style.is_staged else limit)
    record, _ = search.aim.starts.get(kind, DROPPED)

    longest = int(limit**0.5) if style.reward_of_length > 0 and not style.seeds else 0
    top, best = search.hill_climb(_draw_starts(search, longest), score, enough=BROKEN, patience=40)
    if best and top >= (TERM_IS_EXCEEDED / 2 if style.is_staged else record):
        best = search.leap(top, best, score, enough=BROKEN)
        top, best = search.hill_climb([best.trial.case], score, enough=BROKEN, patience=40)
    if not best or (top >= BROKEN and _sharpen_and_accuse(search, best.trial.case, score)):
        return
    search.record(best)
    if record <= top < BROKEN:
        search.aim.starts[kind] = top, best.trial.case


def scan_medium_cases(search: LocalSearch) -> None:
    """Try unrelated cases.  On a tight bound, a climb ends at the ratio 1, where it learns nothing more."""
    choices = search.runner.choices
    while search.runner.spent < search.seconds and not search.aim.is_refuted:
        case = moves.draw_medium_case(choices, search.rng) | moves.draw_dimensions(choices, search.rng)
        run = search.attempt(moves.switch_noise(case, choices, on=False), limit=2000)
        if run and search.breaks(run.worst(search.name)):
            follow_lead(search, run.trial.case)


def scan_irregular_cases(search: LocalSearch) -> None:
    """Draw every entry on its own, in two dimensions.  Some faults need a tilted matrix, or no symmetry at all."""
    rng, choices = search.rng, search.runner.choices
    while search.runner.spent < search.seconds:
        case: Case = {(name, ()): rng.choice((0, 1, 2)) for name in moves.list_sizes(choices)}
        case |= {(name, ()): 1 for name in moves.DIMENSIONS if name in choices}
        for name, choice in choices.items():  # each run leaves its indices here
            for index in choice.values:
                case.setdefault((name, index), rng.choice(choice.range.round_values))
        search.attempt(moves.switch_noise(case, choices, on=False), limit=2000)  # a violation becomes a lead


def follow_lead(search: LocalSearch, lead: Case) -> None:
    """Accuse a case that broke the statement while the search aimed at another."""

    def score(case: Case) -> Scored:
        run = search.attempt(case, limit)
        return (_score_instances(search, run.sides(search.name), WHOLE, shuns_ties=False), run) if run else DROPPED

    if first := search.attempt(lead, MOST_WORK):
        limit = max(1000, 2 * first.trial.work, 30 * len(first.paths))
        _sharpen_and_accuse(search, lead, score)


def _sharpen_and_accuse(search: LocalSearch, case: Case, score: Score) -> bool:
    top, first = score(case)
    if not first or top < BROKEN:
        return False
    wanted = CLEAR_RATIO if first.is_exact else 5 * CLEAR_RATIO
    search.seconds = max(search.seconds, search.runner.spent)  # a late find deserves this climb too
    _, clearer = search.hill_climb([case], score, enough=BROKEN + math.log(wanted))
    if clearer and clearer.trial.case != first.trial.case:
        # The climb may have left a true violation for a rounding error.
        return search.accuse(clearer) or (first.is_exact and search.accuse(first))
    return search.accuse(first)


def _score_instances(search: LocalSearch, instances: list[Sides], term: int, shuns_ties: bool) -> float:
    def score(sides: Sides) -> float:
        ratio = sides.ratio
        if sides.is_broken:
            return BROKEN + math.log(min(ratio, 1e30)) if search.breaks(sides) else NOT_REACHED
        has_term = 0 <= term < len(sides.terms)
        needed = sides.need(term) if has_term else ratio
        if ratio <= 0 or (shuns_ties and needed > 1 - TIE):
            return LEFT_IS_ZERO + sides.excess / sides.scale
        if not has_term:
            return math.log(ratio)
        if needed > 0:
            return TERM_IS_NEEDED + math.log(needed)
        return math.log(ratio * (abs(sides.terms[term]) / sides.scale) ** 0.5 + 1e-99)

    return max((score(sides) for sides in instances if sides.scale > TINY), default=NOT_REACHED)


def _score_in_stages(sides: Sides, term: int) -> float:
    """First let the left side clearly exceed one term alone.  Then shrink the other terms, and keep that excess."""
    if sides.left <= TINY or term >= len(sides.terms):
        return LEFT_IS_ZERO
    if sides.left < CLEAR_RATIO * sides.terms[term]:
        return math.log(sides.left / sides.terms[term])
    return TERM_IS_EXCEEDED + math.log(max(sides.ratio, 1e-25))


def _draw_starts(search: LocalSearch, longest: int) -> list[Case]:
    rng, choices = search.rng, search.runner.choices
    own = [case for _, case in search.aim.starts.values()]
    others = [case for finding in search.findings.values() for _, case in finding.starts.values()]
    violations = search.list_violations()
    if violations and rng.random() < 0.3:
        return [moves.exaggerate(rng.choice(violations), choices, rng) for _ in range(12)]
    if known := rng.choice((own, own, others, [], [], [])):
        return [rng.choice(known)]
    starts = [moves.draw_case(choices, rng) for _ in range(rng.choice((4, 12)))]
    if longest and (sizes := moves.list_sizes(choices)):
        return [start | {(rng.choice(sizes), ()): rng.randrange(longest)} for start in starts]
    return starts
