"""What all searches for one statement share: hill climbing, the records of a pass, and shrinking a violation."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from random import Random

from verify_rates.checks._theorem_functions.execution.cases import Case
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.trial import Sides
from verify_rates.checks._theorem_functions.execution.values import read_choices
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.confirmation import SUSPICIOUS_RATIO, confirm, draw_seeds
from verify_rates.checks._theorem_functions.search.findings import (
    LARGE_CONSTANT,
    MOST_ROUNDING,
    SAMPLED_EXCESS,
    WHOLE,
    Finding,
    Suspicion,
)
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK, UNFINISHED, NeedsDoubles, Runner

CLEAR_RATIO = 2  # a counterexample need not exceed the bound by more
MIN_GAIN = 0.02  # of a logarithm, to count as progress
TINY = 1e-12  # sides below it are no guide for a climb
HOPELESS = -25  # a score at which the left side is little more than rounding
SHRINK_SECONDS = 1.0

Scored = tuple[float, Evaluation | None]
Score = Callable[[Case], Scored]
DROPPED: Scored = (-math.inf, None)


def note(findings: dict[str, Finding], run: Evaluation) -> None:
    """Count a case for each statement that it has reached, and keep it as a lead where it breaks one."""
    for name, statement in run.trial.statements.items():
        finding = findings.get(name) or findings.setdefault(name, Finding(statement))
        if not (instances := run.sides(name)):
            continue
        finding.cases += 1
        finding.terms = max(finding.terms, len(instances[-1].terms))
        finding.has_positive_bound |= instances[-1].right > TINY
        for size, value in run.trial.sizes.items():
            finding.largest[size] = max(value, finding.largest.get(size, value))
        wants_lead = run.is_exact and statement.over is None and finding.lead is None and not finding.violation
        if wants_lead and any(sides.excess > MOST_ROUNDING and sides.is_broken for sides in instances):
            finding.lead = run.trial.case


@dataclass
class LocalSearch:
    """A search that aims at one statement for some counted seconds."""

    runner: Runner
    findings: dict[str, Finding]
    name: str
    rng: Random
    seconds: float
    floors: Case = field(default_factory=dict)  # lower limits for coordinates

    @property
    def aim(self) -> Finding:
        return self.findings[self.name]

    @property
    def is_overdue(self) -> bool:
        """A climb may outlast the search's seconds, but not by much."""
        return self.runner.spent > 1.5 * self.seconds

    def attempt(self, case: Case, limit: float, seeds: Sequence[int] = ()) -> Evaluation | None:
        raised = {key: max(least, case.get(key, 0)) for key, least in self.floors.items()}
        run = self.runner.attempt(case | raised, limit, seeds)
        if run:
            note(self.findings, run)
        return run

    def breaks(self, sides: Sides) -> bool:
        return sides.is_broken and sides.excess > self.aim.rounding

    def list_violations(self) -> list[Case]:
        """What breaks a lemma often breaks the theorem, with other numbers."""
        violations = [v for finding in self.findings.values() for v in (finding.violation, finding.larger_violation)]
        return [violation.case for violation in violations if violation]

    def draw_resting(self, chance: float) -> list[str]:
        """Return the vectors to keep at 0: all or none.  Without the term of the start, the other terms show."""
        return moves.list_vectors(self.runner.choices) if self.rng.random() < chance else []

    def hill_climb(self, starts: Iterable[Case], score: Score, enough: float = math.inf, patience: int = 60) -> Scored:
        """Keep every change that does no harm.  Double a move that helps, and reverse one that hurts."""
        top, best = DROPPED
        for start in starts:
            top, best = max((top, best), score(start), key=lambda scored: scored[0])
            if self.is_overdue:
                break
        idle, mark, spent_at_mark = 0, top, self.runner.spent
        began = self.runner.spent
        move, trend = moves.Move(), moves.Move()
        while best and best.trial.choices and idle < patience and top < enough and not self.is_overdue:
            if not move and len(trend) > 1 and self.rng.random() < 0.1:  # follow a narrow ridge
                move = trend
            is_new = not move
            if is_new:
                case, move = moves.mutate(best.trial.case, best.trial.choices, self.rng)
            else:
                case = moves.apply_move(best.trial.case, move, self.runner.choices)
            value, run = score(case) if case != best.trial.case else (top, best)

            idle += 1
            if value > mark + MIN_GAIN:
                idle, mark, spent_at_mark = 0, value, self.runner.spent
            elif idle > 10 and self.runner.spent > spent_at_mark + 0.15:  # long runs get less patience
                patience = 0
            if top < HOPELESS and self.runner.spent > began + 0.05:
                patience = 0
            gain = round(value - top, 6)
            if gain > 0:
                trend = {key: 0.8 * trend.get(key, 0) + move.get(key, 0) / 2 for key in trend | move}
                move = {key: 2 * step for key, step in move.items()} if gain > 1e-3 else {}
            else:
                move = {key: -step for key, step in move.items()} if is_new and gain < 0 else {}
            if gain >= 0:
                top, best = value, run
        return top, best

    def leap(self, top: float, best: Evaluation, score: Score, enough: float) -> Evaluation:
        """Try each number far away.  That switches a term off, which small moves may not notice."""
        for key, factor in moves.list_leaps(best.trial.choices):
            if top >= enough or self.is_overdue:
                break
            case, values = best.trial.case, self.runner.choices[key[0]].range
            value = case.get(key, case.get((key[0], ()), values.round_values[0]))
            rest = {other: v for other, v in case.items() if other[0] != key[0] or not (key[1] and other[1])}
            reached, run = score(rest | {key: values.scale(value, factor)})
            if run and reached > top + MIN_GAIN:
                top, best = reached, run
        return best

    def record(self, run: Evaluation) -> None:
        """Keep how much of the bound a case needs.  A climb exploits rounding and luck, so it is measured again."""
        known = self.aim.needed if run.is_exact else self.aim.estimated
        margin = 1.03 if run.is_exact and self.aim.statement.over is None else 2
        to_beat = {term: known.get(term, 0) if run.is_exact else self.aim.reach(term) for term in self._measure(run)}
        if all(share <= margin * to_beat[term] for term, share in self._measure(run).items()):
            return
        try:
            if run.is_exact:
                repeats = [run, self.runner.repeat_precisely(run, hasty=True)]
            else:
                few, many = (
                    self.runner.run(run.trial.case, MOST_WORK, 0, draw_seeds(self.rng, count), hasty=True)
                    for count in (2, 16)
                )
                repeats = [run, many, self.runner.repeat_precisely(few)]
        except NeedsDoubles:
            known, repeats = self.aim.estimated, [run]
        except Skip as skip:
            if self.aim.statement.over and str(skip) in UNFINISHED and run.worst(self.name).ratio > LARGE_CONSTANT:
                self.suspect(run, f"one case needs a very large constant, but could not be repeated, since {skip}")
            return
        shares = [self._measure(repeat) for repeat in repeats]
        constant = min(share[WHOLE] for share in shares)
        exceeds_in_samples = not run.is_exact and self.aim.statement.over is None and constant > SAMPLED_EXCESS
        if exceeds_in_samples and (exact := self.attempt(run.trial.case, MOST_WORK)):
            self.record(exact)  # a climb also exploits outcomes that are too rare for any of its samples
            return
        for term in shares[0]:
            known[term] = max(known.get(term, 0), min(share.get(term, 0) for share in shares))
        is_hardest = self.aim.statement.over is not None and constant > max(LARGE_CONSTANT, self.aim.hardest[0])
        if is_hardest and (shown := self.runner.attempt(run.trial.case, MOST_WORK, (1,), outcomes=0, shows=True)):
            self.aim.hardest = constant, read_choices(shown.trial)
        if self.aim.statement.over is None and constant > (1 + MOST_ROUNDING if run.is_exact else SUSPICIOUS_RATIO):
            self.suspect(run, "some runs exceeded the bound, but could not be confirmed")

    def suspect(self, run: Evaluation, reason: str) -> None:
        """Rule out a pass, and keep the case for the answer."""
        if not (self.aim.suspicion or self.aim.is_flagged):
            aside = Runner(self.runner.theorem, self.runner.price)  # showing a case takes no work from the search
            aside.attempt(run.trial.case, run.trial.longest, (1,), outcomes=0, shows=True)
            self.aim.suspicion = Suspicion(reason, read_choices(aside.last_trial))

    def _measure(self, run: Evaluation) -> dict[int, float]:
        if self.aim.statement.over is not None:
            return {WHOLE: run.worst(self.name).ratio}
        clear = [s for s in run.sides(self.name) if not s.is_broken or min(s.excess, s.right) > MOST_ROUNDING]
        shares = {term: min(1, max((s.need(term) for s in clear), default=0)) for term in range(self.aim.terms)}
        return {WHOLE: max((sides.ratio for sides in clear), default=0), **shares}

    def accuse(self, run: Evaluation) -> bool:
        """Confirm a violation, shrink it, and keep it.  Return whether it stands."""
        first, second = draw_seeds(self.rng, 2)
        if run.is_exact:
            found = confirm(self.runner, run.trial.case, self.name, first)
            if found is None:
                excess = run.worst(self.name).excess
                self.aim.rounding = max(self.aim.rounding, min(10 * excess, MOST_ROUNDING))
            elif not (found.doubt and self.aim.violation):
                small = confirm(self.runner, self._shrink(run, ()), self.name, second)
                found = small if small and (found.doubt or not small.doubt) else found
        else:  # it shrinks first, since that often makes it exact
            seeds = draw_seeds(self.rng, 16)
            seeds = seeds[: max(2, MOST_WORK // run.trial.longest - 4)]  # some paths run twice, to learn the means
            again = self.attempt(run.trial.case, min(MOST_WORK, 100 * run.trial.longest), seeds)
            if not again and self.runner.last_drop in UNFINISHED and run.worst(self.name).ratio > CLEAR_RATIO:
                self.suspect(run, f"samples exceeded the bound, but were not repeated, since {self.runner.last_drop}")
            if not again or again.worst(self.name).ratio < SAMPLED_EXCESS:
                return False
            case = self._shrink(again, seeds)
            found = confirm(self.runner, case, self.name, first)
            if found and not found.is_clear and case != again.trial.case:  # shrinking has used up the margin
                found = confirm(self.runner, again.trial.case, self.name, second) or found
        if found and not self.floors:
            self.aim.keep(found)
        elif found and not found.doubt:
            self.aim.larger_violation = found
        return found is not None and found.is_clear

    def _shrink(self, run: Evaluation, seeds: Sequence[int]) -> Case:
        """Drop coordinates and round the rest, while the violation stays clear."""
        worst, choices = run.worst(self.name), self.runner.choices
        min_ratio = min(worst.ratio, 3 * CLEAR_RATIO) ** 0.8 if seeds else min(worst.ratio, CLEAR_RATIO) ** 0.5
        min_excess = min(worst.excess / 100, MOST_ROUNDING)  # or it would shrink to a rounding error
        limit = max(5000, 2 * run.trial.work)
        until = self.runner.spent + (SHRINK_SECONDS / 5 if self.aim.violation else SHRINK_SECONDS)
        case, before = {key: value for key, value in run.trial.case.items() if key[0] in run.trial.choices}, None
        quiet = self.attempt(moves.switch_noise(case, choices, on=False), limit)
        if quiet and self.breaks(sides := quiet.worst(self.name)) and sides.ratio >= min_ratio:
            case, seeds = quiet.trial.case, ()  # all further attempts are then cheap
        while case != before:
            before = case
            for key in sorted(case, key=lambda key: (key[0] not in run.trial.sizes, -len(key[1]))):
                rest = {other: value for other, value in case.items() if other != key}
                simpler = [rest | {key: value} for value in moves.list_simpler(case[key], choices[key[0]].range)]
                for candidate in (rest, *simpler):
                    if self.runner.spent > until:
                        return case
                    if not (tried := self.attempt(candidate, limit, seeds)):
                        continue
                    sides = tried.worst(self.name)
                    if sides.is_broken and sides.ratio >= min_ratio and sides.excess >= min_excess:
                        case, seeds = tried.trial.case, () if tried.is_exact else seeds
                        break
        return case
