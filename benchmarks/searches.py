"""How often the searches succeed: python benchmarks/searches.py PART [--first 5]

A miss only lowers the score.  The exit code is 1 for a wrong verdict, or if a released theorem is no longer found.
"""

import argparse
import enum
import itertools
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

TESTS = Path(__file__).parents[1] / "tests"
sys.path += [
    str(TESTS / name) for name in ("support", "checks", "theory/lyapunov/find_theorem", "theory/lyapunov/lemmas")
]
os.environ["VERIFY_RATES_KEEP_THEOREMS"] = "0"  # or a second run would not search
os.environ["VERIFY_RATES_PROOF_SECONDS"] = "0"  # or a proof would stand in for the search for a counterexample


class Outcome(enum.Enum):
    FOUND = "found"
    MISSED = "missed"
    WRONG = "WRONG"


Scores = Iterator[tuple[str, Outcome]]


def score(is_found: bool, is_wrong: bool = False) -> Outcome:
    if is_wrong:
        return Outcome.WRONG
    return Outcome.FOUND if is_found else Outcome.MISSED


def refute_planted_faults() -> Scores:
    """Exact claims, each with a dropped condition or a changed constant."""
    from test_planted_faults import EXACT, caught, planted

    names = (TESTS / "data" / "exact_claims.txt").read_text().split()  # a new claim must not change the draw
    for mutant, _ in planted([claim for claim in EXACT if claim.id in names], count=60, seed=7321):
        yield mutant.id, score(caught(mutant))


def tell_pairs_apart() -> Scores:
    """True theorems and their damaged copies."""
    from held_out_pairs import HELD_OUT
    from test_held_out_pairs import checked

    for name, pair in HELD_OUT.items():
        true, false = (checked(claim).verdict.value for claim in pair)
        is_wrong = true == "refuted" or false not in ("refuted", "inconclusive")
        yield name, score((true, false) == ("consistent", "refuted"), is_wrong)


def refute_slow_growth() -> Scores:
    """A count that is false for a = 1, although its constant stays below 100 for millions of steps."""
    from test_published_theorems import diminishing_steps

    verdict = diminishing_steps(lets={"gamma": "1/(t + 1)**a"}, when=("0 < a <= 1",)).verdict.value
    yield "diminishing steps", score(verdict == "refuted", is_wrong=verdict not in ("refuted", "inconclusive"))


def find_released_theorems() -> Scores:
    """Theorems for every H and tau.  A worse order is a loss, unless the search says that it was cut short."""
    from test_every_h_and_tau import LIMITS, found, has_worse_order, stored

    for row in LIMITS:
        formula, released = found(row), stored(row)
        if formula.standing != "proved" or released.parameters.keys() - formula.stated.parameters.keys():
            yield row, Outcome.WRONG
        else:
            printed = filter(None, (formula.stated, formula.alternative))  # an answer can have two theorems
            is_worse = all(has_worse_order(theorem.bound, released.bound) for theorem in printed)
            yield row, score(not is_worse, is_wrong=is_worse and not formula.cut_short)


def find_readable_proofs() -> Scores:
    """Held-out methods.  A proof counts if it is in lemmas, has the search's orders and fits four pages."""
    import held_out
    from with_tex import compiled

    import verify_rates as vr

    for name, (hyper, assumed) in held_out.QUESTIONS.items():
        formula = vr.rate(getattr(held_out, name), hyper, **assumed).formula(seconds=30)
        if formula.standing != "proved":
            yield name, Outcome.WRONG
            continue
        page = formula.latex()
        with tempfile.TemporaryDirectory() as folder:
            log = compiled(page.document, Path(folder))
        fits = int(re.findall(r"\((\d+) pages?", log)[0]) <= 4 and "Overfull" not in log
        yield name, score(fits and "Lemma 1." in page and "has worse orders" not in page)


PARTS = {
    "faults": refute_planted_faults,
    "pairs": tell_pairs_apart,
    "slow-growth": refute_slow_growth,
    "theorems": find_released_theorems,
    "proofs": find_readable_proofs,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=PARTS)
    parser.add_argument("--first", type=int, help="stop after so many cases")
    options = parser.parse_args()
    outcomes = []
    for name, outcome in itertools.islice(PARTS[options.part](), options.first):
        print(f"{name}: {outcome.value}", flush=True)
        outcomes.append(outcome)
    print(f"{outcomes.count(Outcome.FOUND)} of {len(outcomes)} found, {outcomes.count(Outcome.WRONG)} wrong")
    return 1 if Outcome.WRONG in outcomes else 0


if __name__ == "__main__":
    sys.exit(main())
