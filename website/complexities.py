"""The table of iteration complexities in the manual, from the theorems that the package stores.

python website/complexities.py               check the stored certificates, and write the page
python website/complexities.py NAME ...      first search for these theorems again, and store them
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import verify_rates as vr
from verify_rates.theory.lyapunov._state_theorem.monomials import in_latex
from verify_rates.theory.lyapunov._state_theorem.theorem import Theorem
from verify_rates.theory.lyapunov._stored import CLASSES, FOLDER, stored_names, stored_theorem

PAGE = Path(__file__).parent.parent / "docs" / "complexities.md"
CERTIFICATES = "../theory/lyapunov/_stored"
OF_ADAM = ("beta_1", "beta_2", "eps", "wd")  # they have no effect with adam = 0


class Row(NamedTuple):
    """A method, and numbers at which it has a rate."""

    title: str
    hyper: dict[str, float]
    problem: dict[str, object]


CONTRACTIVE, UNBIASED, NETWORK = {"delta": 0.5}, {"omega": 1}, {"mixing": 0.5}
OUTER = {"H": 2, "alpha": 1, "beta": 0.5}
ROWS = {
    "gd": Row("SGD", {}, {}),
    "sgd_momentum": Row("SGD with momentum", {}, {}),
    "delayed_sgd": Row("Delayed SGD", {"tau": 2}, {}),
    "local_sgd": Row("Local SGD", {"H": 4}, {}),
    "fedavg": Row("FedAvg, sampled", {"H": 2, "p": 0.5}, {"sampled": 2}),
    "scaffold": Row("SCAFFOLD", {"H": 2}, {}),
    "scaffnew": Row("Scaffnew", {}, {}),
    "slowmo": Row("SlowMo", OUTER, {}),
    "co2": Row("CO2", OUTER | {"tau": 2}, {}),
    "diloco": Row("DiLoCo with SGD inside", OUTER | {"adam": 0}, {}),
    "diloco.late_compressed": Row(
        "The same, late and with error feedback", OUTER | {"adam": 0, "tau": 2, "compressed": 2}, CONTRACTIVE
    ),
    "gossip_sgd": Row("Gossip SGD", {}, NETWORK),
    "gradient_tracking": Row("Gradient tracking", {}, NETWORK),
    "cgd": Row("Compressed SGD", {}, UNBIASED),
    "diana": Row("DIANA", {}, UNBIASED),
    "marina": Row("MARINA", {}, UNBIASED),
    "marina.warm": Row("The same from the whole gradient, without noise", {"warm": 1}, UNBIASED | {"sigma2": 0}),
    "ef_sgd": Row("Error feedback", {}, CONTRACTIVE),
    "saef": Row("Error feedback on both links", {}, CONTRACTIVE),
    "dd_ef_sgd": Row("Delayed error feedback", {"tau": 2}, CONTRACTIVE),
    "dd_ef_sgd.varying": Row("The same with delays that vary", {"tau": 2}, CONTRACTIVE | {"delays": "any"}),
    "ef21": Row("EF21", {}, CONTRACTIVE),
}
SECONDS = {"diloco.late_compressed.strong": 240}  # of a search that needs more than the usual ones
INTRODUCTION = r"""# Iteration complexities

Each entry is a theorem for all values of its parameters, which [`rate --formula`](letters.md) found from the step.
It counts the rounds to the accuracy $\epsilon$ with the best step size. A paper may have a better upper bound.
`verify-rates check-certificate FILE` checks an entry's certificate, and prints the bound with its constants.
`make complexities` writes this page.

There are $n$ workers with $L$-smooth functions. They start at one point and draw independently, and gradients have the
variance $\sigma^2$. A compressor is contractive ($\delta$) or unbiased ($\omega$).
All steps mix by one symmetric matrix, whose other eigenvalues lie in $[-s, s]$.
$\beta$ is a momentum, and $p$ the method's probability of a sample or a coin.
A round has $H$ local steps, and an average is $\tau \ge 1$ rounds late.
A sample has $m < n$ workers, and $\alpha \ge 1$ is a server's step size.
The package holds these certificates, and checks each one before it uses it.
"""
HEADINGS = {
    "nonconvex": r"""## Nonconvex functions

The mean of $\mathbb E\|\nabla f\|^2$ over the rounds is at most $\epsilon$.
$F_0$ is the first gap, and $\zeta^2$ bounds the heterogeneity everywhere.
""",
    "strong": r"""## Strongly convex functions

Every worker's function is $\mu$-strongly convex, and $\mathbb E\|x - x^\star\|^2$ is at most $\epsilon$.
$D$ is its first value, and $\zeta_\star^2$ bounds the heterogeneity at $x^\star$.
""",
}
NAMES = [f"{row}.{kind}" for kind in CLASSES for row in ROWS]


def search(name: str) -> bool:
    """Store the theorem of an entry, if one is proved."""
    row, _, kind = name.rpartition(".")
    _, hyper, problem = ROWS[row]
    problem = {"n": 4, "sigma2": 1} | CLASSES[kind] | problem
    rate = vr.rate(row.partition(".")[0], {"gamma": 0.005} | hyper, **problem)
    certificate = rate.formula(SECONDS.get(name)).certificate
    if certificate:
        (FOLDER / f"{name}.json").write_text(json.dumps(certificate, separators=(",", ":")) + "\n")
    return bool(certificate)


def _remarks(name: str, theorem: Theorem) -> str:
    idle = OF_ADAM if theorem.hyper.get("adam") == 0 else ()
    fixed = {key: value for key, value in theorem.hyper.items() if str(value) != key and key not in idle}
    remarks = [", ".join(f"{key} = {theorem.written(value)}" for key, value in fixed.items())]
    remarks += [f"found with `--formula-seconds {SECONDS[name]}`"] if name in SECONDS else []
    remarks += ["bounds the gap"] * (theorem.measure == "function_gap")
    remarks += [rf"for $\epsilon \ge {theorem.bound.least_accuracy(latex=True)}$"] * bool(theorem.bound.lasting)
    if condition := theorem.bound.large_enough(theorem.server_step, latex=True):
        of_start = theorem.bound.start_over_eps
        is_in_logarithm = theorem.bound.progress and any(term.power(theorem.server_step) for term in of_start)
        terms = f"the terms in ${in_latex(theorem.server_step)}$" + " before the logarithm" * bool(is_in_logarithm)
        remarks.append(f"{terms} drop out for ${condition}$")
    return "; ".join(filter(None, remarks))


def _table(kind: str) -> Iterator[str]:
    yield "| method | step size at most | rounds | remarks | proof |"
    yield "| --- | --- | --- | --- | --- |"
    for row, (title, _, _) in ROWS.items():
        if (name := f"{row}.{kind}") in stored_names():
            theorem = stored_theorem(name)
            cells = [f"{title}, `{theorem.method.name}`", f"${theorem.bound.limit(latex=True)}$"]
            cells += [f"${theorem.bound.complexity(latex=True)}$", _remarks(name, theorem)]
            yield f"| {' | '.join(cells)} | [certificate]({CERTIFICATES}/{name}.json) |"


def page() -> str:
    """Refused if a certificate does not prove its theorem for the method that it names."""
    tables = [heading + "\n" + "\n".join(_table(kind)) + "\n" for kind, heading in HEADINGS.items()]
    return "\n".join([INTRODUCTION, *tables])


def main(arguments: list[str]) -> int:
    if unknown := [name for name in arguments if name not in NAMES]:
        print(f"{unknown[0]} is no entry; the entries are {', '.join(NAMES)}.", file=sys.stderr)
        return 2
    for name in arguments:
        print(f"{name}: {'stored' if search(name) else 'no theorem was proved'}")
    PAGE.write_text(page())
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
