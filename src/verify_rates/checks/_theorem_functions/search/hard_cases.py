"""Find and tune cases in which one term rules a bound, and which need a large constant.  Ladders consist of them."""

import math
from dataclasses import dataclass

from verify_rates.checks._theorem_functions.execution.cases import CAPPED_COUNT, FAR, NONNEGATIVE, Case, Choices
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.local_search import TINY, LocalSearch, Scored, note

OTHERS = 8  # the weight of the other terms, which a search thus switches off
GAIN = 0.06  # of a logarithm, for which a choice is moved; less may be the samples' error
PRICE_OF_WORK = 0.17  # a longer run must raise the constant by more than this power of its work
EXPLODED = 1e8  # a constant beyond it comes from divergence
LANES = 256
SOURCES = ("start", "unequal", "noise", "all", "quiet")  # of the error
SHAPES: tuple[Case, ...] = (
    {("bends", ()): 1, ("lopsided", ()): 1, ("bend0", ()): 0.25, ("width0", ()): 256},  # noise then causes a bias
    {("bends", ()): 1, ("tail", ()): 1 / 256},  # a Huber function
    {("tail", ("odd",)): 0.25},  # unequal curvatures
    {("bends", ("odd",)): 1, ("bend0", ()): 0.25},  # the same with bounded heterogeneity
)

Step = dict[str, float]  # doublings of each choice


def take_step(case: Case, step: Step, choices: Choices, times: float = 1) -> Case:
    defaults: Case = {(name, ()): choices[name].range.round_values[0] for name in step}
    case = defaults | case
    for key, value in case.items():
        if key[0] in step:
            values, factor = choices[key[0]].range, 2 ** (step[key[0]] * times)
            case[key] = values.clip(value * factor) if values.high == 1 else values.scale(value, factor)
    return case


def _shape_functions(shape: Case, choices: Choices) -> Case:
    stems = [name.removesuffix("tail") for name in choices if name.endswith(".tail")]
    return {(stem + part, index): v for stem in stems for (part, index), v in shape.items() if stem + part in choices}


@dataclass
class Term:
    """One term of the bound at which a search aims."""

    search: LocalSearch
    index: int

    def run(self, case: Case, limit: float, lanes: int = LANES, paths: int = 2) -> Evaluation | None:
        if not (run := self.search.runner.estimate(case, limit, lanes, paths)):
            return None
        note(self.search.findings, run)
        sides = run.worst(self.search.name)
        return run if sides.left > TINY and 0 < sides.ratio < math.inf else None

    def constant(self, run: Evaluation) -> float:
        return run.worst(self.search.name).ratio

    def share(self, run: Evaluation) -> float:
        sides = run.worst(self.search.name)
        return min(1, sum(sides.terms[self.index : self.index + 1]) / sides.right)

    def weigh(self, run: Evaluation | None) -> float:
        """Return the logarithm of the constant, less penalties for the other terms and for the work."""
        if not run:
            return -math.inf
        share = self.share(run)
        weight = min(1, max(1e-9, 2 * share)) ** 2 / (OTHERS - (OTHERS - 1) * share)
        cost = (run.trial.longest + 30) * (1 if run.is_exact else 3)
        return math.log(min(self.constant(run), EXPLODED)) + math.log(weight) - PRICE_OF_WORK * math.log(cost)

    def _prefer(self, best: Evaluation, case: Case, limit: float, gain: float = GAIN) -> Evaluation:
        run = None if self.search.is_overdue else self.run(case, limit)
        return run if run and self.weigh(run) > self.weigh(best) + gain else best

    def find_base(self, source: str, far: Step, limit: float) -> Evaluation | None:
        """Return a small hard case with this source of error.  The parameter in ``far`` is held two steps out."""
        choices, statement = self.search.runner.choices, self.search.aim.statement
        held = {key: v or min(16, choices[key[0]].range.high / 16) for key, v in take_step({}, far, choices, 2).items()}
        resting = [name for name in choices if name in (*moves.DIMENSIONS, *far) or name.endswith(".skew")]
        resting += moves.list_vectors(choices) if source in ("noise", "unequal") else []

        def score(case: Case) -> Scored:
            case = moves.moderate({key: v for key, v in case.items() if key[0] not in resting}, choices, statement, 256)
            run = self.run(moves.switch_noise(case | held, choices, on=source in ("noise", "all")), limit)
            return self.weigh(run), run

        top, best = self.search.hill_climb([self._draw(source, density=k / 25) for k in range(12)], score, patience=0)
        if not best or not self.share(best):
            return None
        best = self.search.hill_climb([best.trial.case], score, enough=top + 6, patience=15)[1] or best
        for key in list(best.trial.case):  # a plain case has plain powers
            is_delay = choices[key[0]].range == CAPPED_COUNT and key[0] not in best.trial.sizes
            if key not in held and not is_delay:
                best = self._prefer(best, {k: v for k, v in best.trial.case.items() if k != key}, limit, -GAIN / 3)
        return self.tune(best, {}, "".join(far), limit)

    def _draw(self, source: str, density: float) -> Case:
        rng, choices = self.search.rng, self.search.runner.choices
        vectors = moves.list_vectors(choices)
        case: Case = {(name, ()): 1 for name in vectors if name == vectors[0] or rng.random() < 0.5}
        for name, choice in choices.items():
            if choice.range == NONNEGATIVE and "." not in name and (source in ("noise", "all") or rng.random() < 0.3):
                case[name, ()] = 1
            elif name.endswith(".centre"):
                case[name, ("odd",)] = int(source != "start" and (source != "noise" or rng.random() < 0.5))
            elif choice.range == CAPPED_COUNT and rng.random() < 0.6:
                case[name, ()] = FAR
            elif rng.random() < density:
                index = ("odd",) if () not in choice.values and rng.random() < 0.4 else ()
                case[name, index] = rng.choice(choice.range.round_values)
        if source == "unequal" or rng.random() < 0.4:
            case |= _shape_functions(rng.choice(SHAPES), choices)
        return case | {(name, ()): rng.choice((1, 1, 3, 7)) for name in moves.list_sizes(choices)}

    def vary_forms(self, best: Evaluation, limit: float) -> Evaluation:
        """Try every compressor and graph, since the worst one may change along a ladder."""
        for part, choice in best.trial.choices.items():
            for form in choice.range.round_values if part.endswith((".form", ".shape")) else ():
                rest = {key: value for key, value in best.trial.case.items() if key[0] != part}
                best = self._prefer(best, rest | {(part, ()): form}, limit)
        return best

    def tune(self, best: Evaluation, step: Step, held: str, limit: float) -> Evaluation:
        """Double or halve each choice while that helps, and add the moves to ``step``."""
        choices, statement = self.search.runner.choices, self.search.aim.statement
        if step and not best.is_exact and statement.ranges_over("*"):
            best = self._prefer(best, best.trial.case | _shape_functions(SHAPES[0], choices), limit)
        ranges = {name: one.range for name, one in best.trial.choices.items() if statement.ranges_over(name)}
        names = [name for name, values in ranges.items() if values.high == FAR or not values.is_whole]
        names = [name for name in names if name != held and not name.endswith(".skew")]
        names.sort(key=lambda name: (ranges[name].is_whole, name not in step))
        for _ in range(2):
            start = self.weigh(best)
            for name in names:
                best = self._tune_choice(best, name, step, limit)
            if self.weigh(best) < start + 5 * GAIN:
                break
        return best

    def _tune_choice(self, start: Evaluation, name: str, step: Step, limit: float) -> Evaluation:
        choices, best = self.search.runner.choices, start
        least_gain = 2 * GAIN if choices[name].range.is_whole and not best.is_exact else GAIN  # it changes the draws
        for way in (-1, 1):
            for _ in range(3):
                case = take_step(best.trial.case, {name: way}, choices)
                if case == take_step(best.trial.case, {name: 0}, choices) or self.search.is_overdue:
                    break
                run = self.run(case, limit)
                if math.isclose(self.weigh(run), self.weigh(best), abs_tol=1e-6):  # this choice has no effect
                    return best
                if not run or self.weigh(run) < self.weigh(best) + least_gain:
                    break
                best = run
                step[name] = step.get(name, 0) + way
            if best is not start:
                break
        return best
