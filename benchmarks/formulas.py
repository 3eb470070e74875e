"""How often ``rate --formula`` proves a theorem for a published method.

    python benchmarks/formulas.py [NAME ...] [--seconds 60] [--debug]

Without a name, it asks about the first twenty methods of tests/support/published.py.  That takes ten CPU minutes.
"""

import argparse
import logging
import sys
import time
from pathlib import Path

import verify_rates as vr

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "support"))
from published import ASKED, TWENTY, Asked


def answer(asked: Asked, seconds: float) -> tuple[str, str]:
    """The standing, and the text that a user gets."""
    try:
        rate = asked.rate()
        if not rate.ok:
            return "no rate", str(rate)
        formula = rate.formula(seconds)
    except (vr.Unsupported, vr.UsageError) as why:
        return "refused", str(why)
    return str(formula.standing), str(formula)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(ASKED))
    parser.add_argument("--seconds", type=float, default=60, help="the CPU time of one search")
    parser.add_argument("--debug", action="store_true", help="show what the search tries")
    given = parser.parse_args()
    if unknown := [name for name in given.names if name not in ASKED]:
        parser.error(f"{unknown[0]} is none of {', '.join(ASKED)}")
    if given.debug:
        logging.basicConfig(format="%(relativeCreated)7d ms  %(message)s")
        logging.getLogger("verify_rates.theory._lyapunov").setLevel(logging.DEBUG)
    names = given.names or list(TWENTY)
    proved = []
    for name in names:
        asked, began = ASKED[name], time.process_time()
        standing, text = answer(asked, given.seconds)
        remark = f" (a stand-in: {asked.differs})" if asked.differs else ""
        print(f"## {name}{remark}: {standing}, {time.process_time() - began:.0f} CPU s\n{text}\n", flush=True)
        proved += [asked] * (standing == "proved")
    stand_ins = sum(bool(asked.differs) for asked in proved)
    print(f"proved: {len(proved) - stand_ins} of {len(names)}, and {stand_ins} stand-ins")


if __name__ == "__main__":
    main()
