"""How many false variants of the catalogue's noisy theorems an attack refutes.

    python benchmarks/missing_terms.py [tuning|held-out|true] [--sample 40] [--skip 40] [--seconds 5] [--only PATTERN]

A variant drops one term of a bound, or improves one power in one term.  If the other terms dominate the changed one,
the variant is true up to a constant.  Such variants are left out before a sample is drawn.  Others may be true as
well, where a theorem is not sharp; they count as missed.
The theorems are split by a checksum of their papers' names.  The search was developed on the first part, and mended
after the first 40 draws of the second.
"""

import argparse
import fnmatch
import random
import statistics
import time
import zlib
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cache
from typing import NamedTuple
from unittest import mock

from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._attacks.faces.climb import Climb
from verify_rates.checks._attacks.faces.face import FAILURES
from verify_rates.checks._attacks.faces.terms import testable_faces
from verify_rates.checks._attacks.points.domain import START
from verify_rates.checks._attacks.points.summands import terms_of
from verify_rates.checks._base.arithmetic import formula, names_in
from verify_rates.checks.reports.witness import replay, stored
from verify_rates.theory.claims import Claim, claims

# A letter of a term, and the factor that improves its power.
BETTER = {
    "H": "1/H",
    "tau": "1/Max(1, tau)",
    "delta": "delta",
    "beta": "(1 - beta)",
    "rho": "(1 - rho)",
    "gamma": "gamma*L",
    "N": "1/N",
}
DOMINATED = 10.0  # a variant whose bound is never so many times smaller than the theorem's is left out
POINTS_OF_A_FACE = 60  # at which the two bounds are compared


class Variant(NamedTuple):
    theorem: Claim
    change: str
    bound: str

    @property
    def claim(self) -> Claim:
        return replace(self.theorem, bound=self.bound)


def theorems() -> list[Claim]:
    """The true upper bounds with noise that are sums."""
    true = [claim for claim in claims().values() if claim.bound and claim.expect == "holds" and not claim.not_checkable]
    return [claim for claim in true if claim.setting.noise and not claim.unknown_constants and len(terms_of(claim)) > 1]


def is_held_out(claim: Claim) -> bool:
    return zlib.crc32(claim.id.partition(".")[0].encode()) % 2 == 1


def variants(claim: Claim) -> Iterator[Variant]:
    terms = terms_of(claim)
    for place, term in enumerate(terms):
        others = terms[:place] + terms[place + 1 :]
        yield Variant(claim, f"without {term}", " + ".join(others))
        letters = names_in(term)
        if not letters.isdisjoint(START):
            continue
        factors = [factor for letter, factor in BETTER.items() if letter in letters]
        if claim.setting.n == "any":
            factors.append("1/n")
        for factor in factors:
            yield Variant(claim, f"{term} times {factor}", " + ".join([*others, f"({term})*{factor}"]))


@cache
def points_of(claim_id: str) -> list[dict[str, float]]:
    """Values of the letters, far and wide in the theorem's domain."""
    climbs = [Climb(face, claim_id) for face in testable_faces(claims()[claim_id])]
    cases = [climb.face.case(climb.scattered()) for climb in climbs for _ in range(POINTS_OF_A_FACE)]
    return [{"V0": case.values["R2"]} | case.values for case in cases if case]


def is_dominated(variant: Variant) -> bool:
    """Whether the theorem implies the variant up to a small constant, at all of some points."""
    points = points_of(variant.theorem.id)
    for values in points:
        with suppress(*FAILURES):
            if formula(variant.theorem.bound)(values) > DOMINATED * formula(variant.bound)(values):
                return False
    return bool(points)


def seconds_to_refute(variant: Variant, seconds: float) -> float | None:
    """Attack a variant and print the outcome.  A refutation counts only if its witness replays."""
    claim = variant.claim
    began = time.process_time()
    with mock.patch("time.perf_counter", time.process_time):  # the budget counts CPU time
        result = attack(claim, seconds, explain=False)
    took = time.process_time() - began
    refuted = result.check and replay(stored(claim.id, result.check.witness), claim).reproduced
    outcome = f"refuted by {result.check.kind}" if refuted else f"missed, largest ratio {result.ratio:.2g}"
    doubts = sum(front.undecided for front in result.fronts)
    print(f"{claim.id}: {variant.change}: {outcome}, {doubts} undecided, {took:.1f} s", flush=True)
    return took if refuted else None


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("part", choices=["tuning", "held-out", "true"], nargs="?", default="held-out")
    parser.add_argument("--sample", type=int)
    parser.add_argument("--skip", type=int, default=0, help="leave out so many of the first draws")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--seconds", type=float, default=5.0)
    parser.add_argument("--only", default="*")
    options = parser.parse_args()

    chosen = [claim for claim in theorems() if fnmatch.fnmatch(claim.id, options.only)]
    if options.part == "true":
        cases = [Variant(claim, "as it is", claim.bound) for claim in chosen]
    else:
        part = [claim for claim in chosen if is_held_out(claim) == (options.part == "held-out")]
        every = [variant for claim in part for variant in variants(claim)]
        cases = [variant for variant in every if not is_dominated(variant)]
        print(f"{len(every)} variants, of which {len(every) - len(cases)} are dominated")
    if options.sample:
        cases = random.Random(options.seed).sample(cases, min(options.skip + options.sample, len(cases)))[
            options.skip :
        ]
    times = [took for case in cases if (took := seconds_to_refute(case, options.seconds)) is not None]
    in_time = sum(took <= options.seconds for took in times)
    median = statistics.median(times or [0])
    print(f"{len(times)} of {len(cases)} refuted, {in_time} within {options.seconds:g} CPU s; median {median:.1f} s")


if __name__ == "__main__":
    main()
