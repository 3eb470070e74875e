"""The theorem of a certificate, in one sentence.  Its formulas are the texts that the checker has read."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from verify_rates.proofs_check._checker.algebra.formulas import NAME
from verify_rates.proofs_check._checker.algebra.region import Parameter
from verify_rates.proofs_check._checker.rates import _measure_in_words
from verify_rates.proofs_check._checker.steps.problem import DELAYS
from verify_rates.proofs_check.checker import _need

ASSUMPTIONS = {
    "sigma2": "the noise of a gradient has the mean 0 and a variance of at most {}",
    "zeta2_star": "mean_i |grad f_i(x*)|^2 <= {}",
    "zeta2_sup": "mean_i |grad f_i - grad f|^2 <= {} everywhere",
    "G2": "mean_i |grad f_i|^2 <= {} where steps ask",
    "Delta2": "a compressor's squared error is at most {}",
}
COMPRESSORS = {"delta": "contractive", "omega": "unbiased"}
LABEL = r"[\w.<>-]{1,100}"


def told(certificate: dict, parameters: Sequence[Parameter], is_weighted: bool = False) -> str:
    """The sentence that is proved."""
    about, problem = certificate["about"], certificate["problem"]
    labels = (about["method"], about["measure"], *about["hyper"])
    _need(all(re.fullmatch(LABEL, label) for label in labels), "a method, a measure and a parameter have plain names")
    shown = {name: formula for name, formula in about["hyper"].items() if name != "H" or "summed" not in certificate}
    hyper = ", ".join(_equation(name, formula) for name, formula in shown.items() if name != formula)
    method = f"the method written in it, called {about['method']}" + (hyper and f", with {hyper}")
    if "choices" in certificate:
        method += f", whichever of its {certificate['choices']} choices each round takes before it draws"
    D = "f(x_0) - inf f" if problem["functions"] == "smooth" else "|x_0 - x*|^2"
    region = ", ".join(["L > 0", *map(str, parameters)])
    assumed = _problem(problem, "one matrix" in certificate)
    if "summed" in certificate:
        count = "W" if is_weighted else "H"
        assumed += f"; for every whole H >= 1 with 1 - 1/H <= {certificate['summed']}, if the method's step size is "
        assumed += f"gamma/{count} and the variance of its noise is {count} sigma2"
        assumed += "; W = 1 + r + ... + r^(H-1), where a local step keeps the share r of x" * is_weighted
    return f"for all {region}: {_inequality(certificate)}, of {method}; D = {D}; for {assumed}"


def _equation(name: str, formula: str) -> str:
    return name if name == formula else f"{name} = {formula}"


def _bracketed(formula: str) -> str:
    return formula if re.fullmatch(rf"{NAME}|[0-9]+", formula) else f"({formula})"


def _terms(multiples: Mapping[str, str]) -> list[str]:
    return [name if formula == "1" else f"{_bracketed(formula)} {name}" for name, formula in multiples.items()]


def _inequality(certificate: dict) -> str:
    bound, take, lag = certificate["bound"], certificate["take"], certificate["lag"]
    measure = f"E {_measure_in_words(certificate)}"
    steps = 1 if "coins" in certificate else len(certificate["steps"]) // certificate.get("choices", 1)
    steps = "H" if "summed" in certificate else steps
    rounds = "k steps" if steps == 1 else f"k rounds of {steps} steps"
    start = f"({' + '.join(_terms(bound['start'])) or 0})"
    floor = "".join(f" + {term}" for term in _terms(bound["floor"]))
    if take == "last":
        first = _bracketed(lag) if isinstance(lag, str) else lag + bool(certificate.get("first"))
        power = f"{_bracketed(bound['factor'])}^{f'(k - {first})' if first else 'k'}"
        return f"{measure} <= {power} {start}{floor} after {rounds}, for every k >= {first}"
    if steps != 1 and take == "mean_of_steps":
        rounds = f"all steps in {rounds}"
    return (
        f"the mean of {measure} at the {'ends' if lag else 'starts'} of {rounds} is at most {start}/k{floor}, "
        "for every k >= 1"
    )


def _problem(problem: dict, has_one_matrix: bool) -> str:
    kind = "convex" if problem["mu"] == "0" else f"{_bracketed(problem['mu'])}-strongly convex"
    functions = f"L-smooth {'nonconvex' if problem['functions'] == 'smooth' else kind} functions"
    workers = "one worker" if problem["n"] == "1" else f"{_bracketed(problem['n'])} workers"
    limits = [
        f"compressors are {kind} with {_equation(name, problem[name])}"
        for name, kind in COMPRESSORS.items()
        if problem[name] is not None
    ]
    limits += [
        f"shared vectors have a compressor of their own, which is {kind} with {_equation(f'{name}_down', formula)}"
        for name, kind in COMPRESSORS.items()
        if (formula := problem.get(f"{name}_down")) is not None
    ]
    if problem.get("sampled") is not None:
        size = _bracketed(problem["sampled"])
        limits.append(f"a sample has exactly {size} workers, drawn uniformly and independently of the past")
        limits.append("both numbers of workers are whole")
    if problem.get("consensus") is not None:
        kind = "matrices" if problem["mixing"] else "doubly stochastic matrices"
        left = f"at most 1 - {_bracketed(problem['consensus'])} of squared deviations"
        limits.append(f"a round's {kind} leave {left} in expectation given the earlier rounds")
        limits.append("no matrix depends on a draw of its own round")
    if problem.get("L_sample") is not None:
        kind = "in the mean square" if problem["functions"] == "smooth" else "and convex"
        limits.append(f"a draw that is asked at two points is {_bracketed(problem['L_sample'])}-smooth {kind}")
    if problem.get("tau") is not None:
        tau = _bracketed(problem["tau"])
        limits += [f"{tau} is a whole number", DELAYS["picked" in problem].format(tau)]
    if problem.get("pl") is not None:
        limits.append(f"|grad f|^2 >= 2 {_bracketed(problem['pl'])} (f - inf f) everywhere")
    if problem["mixing"] is not None:
        matrices = "all steps mix by one symmetric matrix" if has_one_matrix else "mixing is symmetric"
        limits.append(f"{matrices} with eigenvalues in [{', '.join(problem['mixing'])}] on deviations")
        limits.append("mixing keeps the mean")
        if problem.get("consensus") is None and not has_one_matrix:
            limits.append("no matrix depends on a draw")
    for name, assumption in ASSUMPTIONS.items():
        if problem[name] is not None:
            limits.append(assumption.format(name if problem[name] == "any" else 0))
    if problem["sigma2"] == "any" or problem["omega"] is not None or problem.get("omega_down") is not None:
        limits.append("workers draw independently by laws that read only their own points and draws")
    return f"{workers} with {functions}" + (f", where {', '.join(limits)}" if limits else "")
