"""The table of iteration complexities in the manual, from theorems that ``formula()`` finds and proves.

python website/complexities.py [NAME ...]    find all theorems, or these, and write the page
python website/complexities.py --check       check the stored certificates, and compare the page
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import verify_rates as vr
from verify_rates.proofs_check.certificates import confirm
from verify_rates.theory.lyapunov._state_theorem.answer import RateFormula

DOCS = Path(__file__).parent.parent / "docs"
FOLDER = DOCS / "complexities"
PAGE = DOCS / "complexities.md"
ENTRIES = FOLDER / "entries.json"
Entry = dict[str, str]


class Row(NamedTuple):
    """A method, and numbers at which it has a rate."""

    title: str
    hyper: dict[str, float]
    problem: dict[str, float]


CONTRACTIVE, UNBIASED, NETWORK = {"delta": 0.5}, {"omega": 1}, {"mixing": 0.5}
ROWS = {
    "gd": Row("SGD", {}, {}),
    "sgd_momentum": Row("SGD with momentum", {}, {}),
    "local_sgd": Row("Local SGD", {"H": 4}, {}),
    "fedavg": Row("FedAvg, sampled", {"H": 2, "p": 0.5}, {}),
    "scaffold": Row("SCAFFOLD", {"H": 2}, {}),
    "scaffnew": Row("Scaffnew", {}, {}),
    "gossip_sgd": Row("Gossip SGD", {}, NETWORK),
    "gradient_tracking": Row("Gradient tracking", {}, NETWORK),
    "cgd": Row("Compressed SGD", {}, UNBIASED),
    "diana": Row("DIANA", {}, UNBIASED),
    "marina": Row("MARINA", {}, UNBIASED),
    "ef_sgd": Row("Error feedback", {}, CONTRACTIVE),
    "saef": Row("Error feedback on both links", {}, CONTRACTIVE),
    "dd_ef_sgd": Row("Delayed error feedback", {"tau": 1}, CONTRACTIVE),
    "ef21": Row("EF21", {}, CONTRACTIVE),
}
CLASSES = {
    "nonconvex": {"functions": "smooth", "zeta2_sup": 1},
    "strong": {"mu": 0.1, "zeta2_star": 1},
}
INTRODUCTION = r"""# Iteration complexities

Each entry is a theorem for all values of its parameters, which [`rate --formula`](letters.md) found from the step.
It counts the rounds to the accuracy $\epsilon$ with the best step size. A paper may have a better upper bound.
`verify-rates check-certificate FILE` checks an entry's certificate, and prints the bound with its constants.
`make complexities` writes this page.

There are $n$ workers with $L$-smooth functions, and gradients have the variance $\sigma^2$. A compressor is contractive
($\delta$) or unbiased ($\omega$). The mixing matrix has its other eigenvalues in $[-s, s]$. $\beta$ is a momentum, and
$p$ the method's probability of a sample or a coin. A proof holds for one number $H$ of local steps or one delay $\tau$,
which its constants hide. The laws in these two are conjectures.
"""
HEADINGS = {
    "nonconvex": r"""## Nonconvex functions

The mean of $\mathbb E\|\nabla f\|^2$ over the rounds is at most $\epsilon$.
$F_0$ is the first gap, and $\zeta^2$ bounds the heterogeneity everywhere.
""",
    "strong": r"""## Strongly convex functions

$\mathbb E\|x - x^\star\|^2$ is at most $\epsilon$.
$D$ is its first value, and $\zeta_\star^2$ bounds the heterogeneity at $x^\star$.
""",
}
LEFT_OUT = ("marina.strong", "fedavg.strong")
NAMES = [f"{method}.{kind}" for kind in CLASSES for method in ROWS if f"{method}.{kind}" not in LEFT_OUT]


def formula_of(name: str, **hyper: float) -> RateFormula:
    """The theorem of an entry."""
    method, kind = name.split(".")
    row = ROWS[method]
    return vr.rate(
        method, {"gamma": 0.005} | row.hyper | hyper, n=4, sigma2=1, **CLASSES[kind], **row.problem
    ).formula()


def store(name: str, formula: RateFormula) -> None:
    """Its certificate and its entry.  Without a proof, there is neither."""
    entries = json.loads(ENTRIES.read_text()) if ENTRIES.exists() else {}
    entries.pop(name, None)
    path = FOLDER / f"{name}.json"
    path.unlink(missing_ok=True)
    if formula.certificate:
        path.write_text(json.dumps(formula.certificate, separators=(",", ":")) + "\n")
        entries[name] = _entry(formula) | {"sha256": formula.certificate["sha256"]}
    ENTRIES.write_text(json.dumps(entries, indent=1, sort_keys=True) + "\n")


def _entry(formula: RateFormula) -> Entry:
    wording = formula.stated
    bound = wording.bound
    remarks = [wording.given_hypers]
    remarks += ["bounds the gap"] * (wording.statement.data["measure"] == "function_gap")
    remarks += [rf"for $\epsilon \ge {bound.least_accuracy(latex=True)}$"] * bool(bound.lasting)
    law = formula._law[1].complexity(latex=True) if formula._law else ""
    cells = {"limit": bound.limit(latex=True), "rounds": bound.complexity(latex=True), "law": law}
    return cells | {"remarks": "; ".join(filter(None, remarks))}


def _table(kind: str, entries: dict[str, Entry]) -> Iterator[str]:
    yield "| method | step size at most | rounds | remarks | proof |"
    yield "| --- | --- | --- | --- | --- |"
    for method, row in ROWS.items():
        name = f"{method}.{kind}"
        if name in NAMES and name not in entries:
            yield f"| {row.title}, `{method}` | | | no theorem was proved in the time | |"
        if name not in entries:
            continue
        entry = entries[name]
        link = f"[certificate](complexities/{name}.json)"
        yield f"| {row.title}, `{method}` | ${entry['limit']}$ | ${entry['rounds']}$ | {entry['remarks']} | {link} |"
        if entry["law"]:
            yield f"| | | ${entry['law']}$ | conjecture | |"


def page() -> str:
    """From the stored entries."""
    entries = json.loads(ENTRIES.read_text())
    tables = [heading + "\n" + "\n".join(_table(kind, entries)) + "\n" for kind, heading in HEADINGS.items()]
    return "\n".join([INTRODUCTION, *tables])


def faults() -> Iterator[str]:
    """Of the stored files.  Refused if a certificate does not prove its theorem for the method that it names."""
    for name, entry in json.loads(ENTRIES.read_text()).items():
        certificate = json.loads((FOLDER / f"{name}.json").read_text())
        confirm(certificate)
        if certificate["sha256"] != entry["sha256"]:
            yield f"the entry {name} belongs to another certificate"
    if PAGE.read_text() != page():
        yield f"{PAGE.name} is not the page of the entries"


def main(arguments: list[str]) -> int:
    if arguments == ["--check"]:
        messages = list(faults())
        print("\n".join(messages) or "The table and its certificates agree.")
        return int(bool(messages))
    if unknown := [name for name in arguments if name not in NAMES]:
        print(f"{unknown[0]} is no entry; the entries are {', '.join(NAMES)}.", file=sys.stderr)
        return 2
    for name in arguments or NAMES:
        formula = formula_of(name)
        print(f"{name}: {formula.standing}")
        store(name, formula)
    PAGE.write_text(page())
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
