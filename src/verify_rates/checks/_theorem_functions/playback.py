"""Answer the calls of ``let`` from a record.  This is copied into the script of a counterexample."""

import copy
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence

import numpy as np

Answers = Sequence[tuple[str, object]]  # each call with what it returned
Outcome = tuple[float, list[int], Answers]  # its probability, its draws, and its answers


class Playback:
    """The ``let`` of one outcome.  Expectations and both sides are computed here, and not recorded."""

    def __init__(self, answers: Answers, draws: list[int], means: dict[object, float]) -> None:
        self.answers, self.draws, self.means = iter(copy.deepcopy(answers)), draws, means
        self.calls: Counter[object] = Counter()
        self.averaged: dict[object, float] = {}
        self.sides: dict[str, list[tuple[float, float]]] = defaultdict(list)
        self.meets_assumptions = True

    def __getattr__(self, word: str) -> Callable[..., object]:
        return lambda *arguments, **limits: next(self.answers)[1]

    def E(self, value: float, given: int = 0) -> float:
        caller = sys._getframe(1)
        place = (caller.f_code, caller.f_lasti, *self.draws[:given])
        self.calls[place] += 1
        key = (place, self.calls[place])
        self.averaged[key] = np.multiply(value, 1.0)
        return self.means.get(key, self.averaged[key]) * 1

    def assume(self, condition: bool) -> None:
        self.meets_assumptions &= bool(np.all(condition))

    def claim(self, name: str, left: float, right: float, over: str = "") -> None:
        terms = right if isinstance(right, (list, tuple)) else [right]
        self.sides[name].append((float(np.sum(left)), float(np.sum(sum(terms)))))

    order = claim

    def equal(self, name: str, left: float, right: float) -> None:
        self.claim(name, float(np.linalg.norm(np.subtract(left, right))), 0)


def play(theorem: Callable[[Playback], object], name: str, shared: Answers, outcomes: Sequence[Outcome]) -> bool:
    """Run every outcome, print the statement's worst instance, and return whether it fails."""
    means: dict[object, float] = {}
    for _ in range(6):  # each pass settles one more level of nested expectations
        runs = [Playback([*shared, *own], draws, means) for _, draws, own in outcomes]
        weighted = defaultdict(list)
        for let, (probability, _, _) in zip(runs, outcomes, strict=True):
            theorem(let)
            for key, value in let.averaged.items():
                weighted[key].append((probability, value))
        means = {key: sum(p * v for p, v in pairs) / sum(p for p, _ in pairs) for key, pairs in weighted.items()}
        if len(outcomes) == 1 or not means:
            break

    instances = [sides for let in runs for sides in let.sides[name]]
    broken = [(a, b) for a, b in instances if a - b > 1e-8 * (abs(a) + abs(b)) + 1e-20]
    left, right = max(broken or instances, key=lambda s: ((s[0] - s[1]) / (abs(s[0]) + abs(s[1]) or 1), s[0] - s[1]))
    fails = bool(broken) and all(let.meets_assumptions for let in runs)
    verdict = f"{name} {'fails' if fails else 'is not refuted'}: the left side is {left:.9g}, the bound {right:.9g}."
    encoding = sys.stdout.encoding or "utf-8"  # on Windows, it may lack Greek letters
    print(verdict.encode(encoding, "backslashreplace").decode(encoding))
    return fails
