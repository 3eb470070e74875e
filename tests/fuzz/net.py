"""Ask ``rate`` about every pair of features, and try to beat each bound as it is printed.

python tests/fuzz/net.py                     # all pairs; exits with 1 on a fault
python tests/fuzz/net.py --seed 3            # the same with other spellings
python tests/fuzz/net.py --show '0.1 | 0 | Adam, noise, nonconvex'   # the method and the answer of one question
"""

import argparse
import enum
import random
import runpy
import signal
import tempfile
import time
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from net_questions import CLASSES, NOISES, NONLINEAR, OF_STEPS, PAIRS, SETTINGS, Question, pairs_in
from net_referee import Attack, attack

import verify_rates as vr

CPU_SECONDS = 6.0  # of one question in the search for a cover
STEP_SIZES = (0.1, 0.01)  # the second one is tried for a pair that has no bound by itself
COSTLY = (*NONLINEAR, "tuned", "long round", "unlike", "any coins", "twice")  # they join no other pair's question
FOR_NONCONVEX = (*NONLINEAR, "G2", "tuned", "unlike")  # these pairs are asked for nonconvex functions
DOUBT = 1.5  # a pair that has failed before weighs so much against one that is new
UNREAD = ("fixed point", "residual")  # the referee cannot compute these


class Outcome(enum.StrEnum):
    HELD = "held"
    NOT_READ = "not read"
    NO_BOUND = "no bound"
    REFUSED = "refused"
    SLOW = "out of time"
    UNCHECKED = "UNCHECKED"
    BEATEN = "BEATEN"


FAULTS = (Outcome.UNCHECKED, Outcome.BEATEN)


class Result(NamedTuple):
    question: Question
    outcome: Outcome
    text: str = ""
    attack: Attack | None = None

    def __str__(self):
        reached = f"{self.attack.from_far:.2f} {self.attack.from_minimiser:.2f}" if self.attack else ""
        return f"{self.outcome:11} {reached:9} {self.question}"


def answer_to(question):
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "netted.py")
        file.write_text(question.module)
        return vr.rate(runpy.run_path(str(file))["method"], question.hyper, **question.problem)


def result_of(question):
    """Ask, and attack the answer."""
    try:
        answer = answer_to(question)
    except (vr.Unsupported, vr.UsageError) as why:
        return Result(question, Outcome.REFUSED, str(why))
    text = str(answer)
    if not answer.ok:
        return Result(question, Outcome.UNCHECKED if "checker" in text else Outcome.NO_BOUND, text)
    if not answer.checked:
        return Result(question, Outcome.UNCHECKED, text)
    if any(phrase in text for phrase in UNREAD):
        return Result(question, Outcome.NOT_READ, text)
    attacked = attack(question.step, text)
    return Result(question, Outcome.BEATEN if attacked.is_beaten else Outcome.HELD, text, attacked)


class TooSlow(BaseException):
    """No ``except Exception`` of the package catches it."""


@contextmanager
def cpu_limit(seconds):
    def stop(*_):
        raise TooSlow

    earlier = signal.signal(signal.SIGPROF, stop)
    signal.setitimer(signal.ITIMER_PROF, seconds, 1.0)  # it repeats, since garbage collection can drop an exception
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, earlier)


class Cover:
    """Questions until every pair was attacked, or has no bound by itself.

    A question joins an open pair with further features.  If that has no bound, the pair is asked alone.
    """

    def __init__(self, seed, seconds=CPU_SECONDS):
        self.seed, self.seconds = seed, seconds
        self.asked = set()  # pairs
        self.attacked = set()
        self.hopeless = set()

    def __iter__(self):
        for pair in random.Random(self.seed).sample(sorted(PAIRS), len(PAIRS)):
            if pair not in self.attacked:
                yield from self._results(pair)
            if pair not in self.attacked:
                self.hopeless.add(pair)

    def _results(self, pair):
        alone, joined = self._alone(pair), self._joined(pair)
        if joined != alone:
            yield self._result(joined, STEP_SIZES[0])
        for gamma in STEP_SIZES if pair not in self.attacked else ():
            result = self._result(alone, gamma)
            yield result
            if result.outcome is not Outcome.NO_BOUND or "tuned" in pair:
                return

    def _result(self, features, gamma):
        question = Question(frozenset(features), gamma, self.seed)
        try:
            with cpu_limit(self.seconds):
                result = result_of(question)
        except TooSlow:
            result = Result(question, Outcome.SLOW)
        self.asked |= pairs_in(features)
        if result.attack:
            self.attacked |= pairs_in(features)
        return result

    @staticmethod
    def _alone(pair):
        """The pair, with a class and with noise unless it says otherwise."""
        features = set(pair)
        if features.isdisjoint(CLASSES):
            features.add("strongly convex" if features.isdisjoint(FOR_NONCONVEX) else "nonconvex")
        if features.isdisjoint(NOISES):
            features.add("noise")
        return features

    def _joined(self, pair):
        """The pair, with the feature of each group that opens the most new pairs."""
        features = set(pair) if set(pair).isdisjoint(FOR_NONCONVEX) else self._alone(pair)
        possible, failed = PAIRS - self.hopeless, self.asked - self.attacked
        for group in (OF_STEPS, *SETTINGS):
            gains = {}
            for feature in (one for one in group if one not in COSTLY):
                new = pairs_in({*features, feature}) - pairs_in(features)
                if new and new <= possible:
                    gains[feature] = len(new - self.attacked) - DOUBT * len(new & failed)
            if gains and (max(gains.values()) > 0 or group in (CLASSES, NOISES)):
                features.add(max(gains, key=gains.get))
        return features


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--seconds", type=float, default=CPU_SECONDS, help="the CPU time of one question")
    parser.add_argument("--show", type=Question.read, metavar="QUESTION")
    options = parser.parse_args()
    if options.show:
        result = result_of(options.show)
        print(options.show.module, options.show.hyper, options.show.problem, result.text, result, sep="\n")
        return result.outcome in FAULTS
    cover, outcomes = Cover(options.seed, options.seconds), Counter()
    for result in cover:
        print(f"{time.process_time():6.1f} s  {result}", flush=True)
        outcomes[result.outcome] += 1
    print(", ".join(f"{count} {outcome}" for outcome, count in outcomes.items()))
    print(f"{len(cover.attacked & PAIRS)} of {len(PAIRS)} pairs were attacked")
    return any(outcomes[fault] for fault in FAULTS)


if __name__ == "__main__":
    raise SystemExit(main())
