"""Score `check` on a folder of theorems that are written as functions.

    python benchmarks/theorem_functions/score.py benchmarks/theorem_functions/trial

A file holds one paper.  Its public functions of `let` are the originals, and those whose names begin with `_damaged`
are copies with a planted fault.  `KNOWN_FALSE = {"function": ["Lemma 2"]}` lists the statements that were shown to be
false without this tool.  Any other alarm on an original is listed, so that a reader can judge it.
A statement is flagged if it is refuted, has a violation without a proof, or needs a growing constant.
A search that is merely too weak for a pass flags nothing.
"""

import argparse
from collections import Counter
from pathlib import Path

import verify_rates as vr
from verify_rates._arguments.userfile import load
from verify_rates.checks._theorem_functions.theorem import collect_theorems


def check_function(file: Path, name: str, options: argparse.Namespace) -> dict[str, str]:
    """Print the verdicts, and return "flagged", "weak" or "passed" for each statement."""
    try:
        report = vr.check([name], files=[file], seed=options.seed, jobs=options.jobs, attack=options.seconds)
    except vr.UsageError as mistake:
        print(f"{file.stem} {name}: ERROR {mistake}", flush=True)
        return {}
    print(f"{file.stem} {name}: {sum(result.seconds for result in report):.0f} CPU s")
    for failure in (*report.mistakes, *report.errors):
        print(f"  ERROR {failure.get('traceback') or failure['message']}")
    states = {}
    for result in report:
        statement = result.claim.id.partition(".")[2]
        unflagged = "passed" if result.verdict.value == "consistent" else "weak"
        states[statement] = "flagged" if result.looks_false else unflagged
        print(f"  {result.verdict.value:13}{statement}: {result.message}", flush=True)
    return states


def score(files: list[Path], options: argparse.Namespace) -> None:
    known_false: Counter[str] = Counter()
    damaged: Counter[str] = Counter()
    alarms = []
    for file in files:
        module = load(file)
        listed = getattr(module, "KNOWN_FALSE", {})
        copies = [name for name in collect_theorems([module], every=True) if name.startswith("_damaged")]
        originals = [name for name in {**collect_theorems([module]), **listed} if name not in copies]
        in_originals = set()
        for name in (*originals, *copies):
            if options.known_false and name not in listed:
                continue
            states = check_function(file, name, options)
            flagged = [statement for statement, state in states.items() if state == "flagged"]
            known_false.update(states.get(statement, "no result") for statement in listed.get(name, ()))
            if name in originals:
                in_originals.update(flagged)
                alarms += [f"{file.stem} {name}.{one}" for one in flagged if one not in listed.get(name, ())]
            elif flagged:
                damaged["flagged only where the original is too" if set(flagged) <= in_originals else "flagged"] += 1
            else:
                damaged["missed"] += 1
    for title, counts in (("Known false statements", known_false), ("Damaged copies", damaged)):
        print(f"{title}: {counts.total()}", *(f"{count} {state}" for state, count in counts.most_common()), sep="; ")
    print(f"Other alarms on originals: {len(alarms)}", *alarms, sep="\n  ")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="+", type=Path, help="folders or files")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--jobs", type=int, help="processes; the score does not depend on them")
    parser.add_argument("--seconds", type=float, help="counted work for each function, in place of the default")
    parser.add_argument("--known-false", action="store_true", help="run only the functions in KNOWN_FALSE")
    given = parser.parse_args()
    score([file for path in given.paths for file in (sorted(path.glob("*.py")) if path.is_dir() else [path])], given)
