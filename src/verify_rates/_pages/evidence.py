"""Evidence in words: what a claim assumes, what its verdict rests on, and what its witness is."""

import importlib
import inspect
import re
from collections import Counter
from collections.abc import Mapping
from functools import cache
from typing import Any

from verify_rates._pages.claim_markdown import number, prose, sentence
from verify_rates.checks._base.verdicts import Check, State, Verdict
from verify_rates.checks.reports.result import Result
from verify_rates.theory._notation.table import LETTERS
from verify_rates.theory.claims import Setting
from verify_rates.theory.protocols.evidence import IDENTITY_RTOL

OWN_CHECKS = ("identity", "formula", "property", "table")  # the kinds of claims that bring their own check
TOLERANCE = 1e-4  # such a check uses so small a bound to allow for rounding or for a solver
FAR_BELOW = 0.1  # of such a tolerance

_CONVEX = Setting("smooth_convex").functions
_FUNCTIONS = {
    "smooth_strongly_convex": "every worker's function is L-smooth and μ-strongly convex (μ = 0: convex)",
    _CONVEX: "the functions are L-smooth and convex",
    "smooth": "the functions are L-smooth and bounded below, not necessarily convex",
}
_COMPRESSORS = {
    "contractive": "the compressor is contractive: E‖C(v) - v‖² ≤ (1-δ)·‖v‖²",
    "absolute": "the compressor has an absolute error: E‖C(v) - v‖² ≤ Δ²",
    "unbiased": "the compressor is unbiased: E C(v) = v and E‖C(v) - v‖² ≤ ω·‖v‖²",
}


def assumptions(setting: Setting) -> str:
    """What a bound assumes, in words.

    >>> assumptions(Setting(functions="smooth", n=10))
    'the functions are L-smooth and bounded below, not necessarily convex; 10 workers; exact gradients'
    """
    subject = "the function is of the class" if len(setting.terms) == 1 else "the problem is the sum"
    constants = "L is that" if setting.functions in (_CONVEX, "smooth") else "L and μ are those"
    variance = "σ² + noise_growth·‖∇fᵢ‖²" if setting.noise_growth else "σ²"
    told = [
        _FUNCTIONS.get(setting.functions, f"{subject} {setting.functions.replace('_', ' ')}"),
        f"{constants} of every worker's function, not of the average" if setting.per_worker else "",
        "any number of workers" if setting.n == "any" else f"{setting.n} worker{'' if setting.n == 1 else 's'}",
        "with any positive weights, in the objective and in every mean" if setting.weights else "",
        _COMPRESSORS.get(setting.compressor, ""),
        "all workers' functions have a common minimiser" if setting.shared_minimiser else "",
        "heterogeneity of at most ζ² + dissimilarity·‖∇f‖² at every x" if setting.dissimilarity else "",
        f"gradient noise of variance at most {variance} per worker, independent between workers given the past"
        if setting.noise
        else "exact gradients",
    ]
    return "; ".join(t for t in told if t)


_BASIS = {
    "worst case": ("exact worst case", "at {} parameter points"),
    "part of the worst case": ("exact worst case of a part of the class", "at {} parameter points"),
    "moments": ("exact expectation", "of {} runs"),
    "runs": ("runs", "at {} parameter points"),
    "search": ("search for a violation", "in {} families of instances"),
}


def _counted(text: str, count: int) -> str:
    text = text.format(count)
    return re.sub(
        r"^(\w+ 1 (?:\w+ )?)(points|runs|families)", lambda m: m[1] + {"families": "family"}.get(m[2], m[2][:-1]), text
    )


def basis(result: Result) -> str:
    """What the verdict rests on, in words; the kinds of evidence with their numbers."""
    used = [c for c in result.checks if c.state is State.OK]
    told = []
    for kind, count in Counter(c.kind for c in used).items():
        if kind in _BASIS:
            what, where = _BASIS[kind]
        else:
            proves = all(c.proves for c in used if c.kind == kind)
            what, where = ("exact value" if proves else "computed"), "at {} parameter points"
        told.append(f"{what} {_counted(where, count)}")
    if any(c.certified for c in used):
        told.append("rational certificates")
    if result.scope:
        told.append(f"proved {result.scope}")
    return ", ".join(told)


def is_residual(check: Check) -> bool:
    """Whether a check stays far below a tolerance.  Its digits then depend on the processor, so no page has them."""
    if check.kind not in OWN_CHECKS or check.relation != "<=" or check.bound == IDENTITY_RTOL:
        return False
    bound = check.bound or 0.0
    return bound <= TOLERANCE and abs(check.lower) < FAR_BELOW * bound


def closeness(result: Result) -> str:
    """The largest ratio of observed value to bound.  For an identity, whether both sides are equal."""
    used = [c for c in result.checks if c.state is State.OK and c.bound]
    if not used or result.verdict is Verdict.NOT_CHECKABLE:
        return ""
    if result.claim.kind != "identity":
        if all(map(is_residual, used)):
            return f"below {FAR_BELOW} (the bound is a tolerance)"
        return f"{number(result.tightness)}{' (said to be exact)' if result.claim.tight else ''}"
    if result.verdict is Verdict.REFUTED:
        return "not equal"
    return "equal to rounding" if any(c.bound == IDENTITY_RTOL for c in used) else "equal"


@cache
def method_of_check(path: str) -> str:
    """The first sentence of the docstring of a claim's check."""
    module, _, name = path.partition(":")
    return (inspect.getdoc(getattr(importlib.import_module(module), name)) or "").split("\n\n")[0].replace("\n", " ")


# --- witnesses --------------------------------------------------------------------------------------------------------


def refuting(result: Result) -> Check | None:
    """The worst check that refutes a claim, if it has a witness."""
    return result.refutation if result.witness else None


def point(parameters: Mapping[str, Any], told: str = "") -> str:
    """The numeric letters of a witness as text, without those that ``told`` already names."""
    found = {
        k: v for k, v in parameters.items() if isinstance(v, (int, float)) and not isinstance(v, bool) and _is_letter(k)
    }
    said = {f"{prose(k)} = {number(float(v))}": f"{prose(k)} {number(float(v))}" for k, v in found.items()}
    return ", ".join(a for a, b in said.items() if a not in told and b not in told)


def _is_letter(name: str) -> bool:
    return name in LETTERS or len(name) == 1 or ("_" in name and len(name) <= 4) or bool(re.fullmatch(r"xi\d", name))


def _value(v: Any) -> str:
    if isinstance(v, (list, tuple)):
        return f"({', '.join(map(_value, v))})"
    return number(float(v)) if isinstance(v, (int, float)) else prose(str(v))


def witness(result: Result) -> str:
    """Describe the witness, its value and the bound in one or two sentences."""
    check = refuting(result)
    assert check is not None and check.bound is not None
    if check.kind in ("runs", "search"):
        return _run(check)
    if check.kind == "worst case":
        where = point((check.witness or {}).get("point", {}))
        return (
            f"At {where} the exact worst case is {number(check.lower)}; the claim says at most {number(check.bound)}."
        )
    told = sentence(check.message).rstrip(".")
    where = point(check.parameters, told)
    return (f"{told} (at {where})." if where else f"{told}.") + _numbers(check, told)


_SAYS = {"<=": "at most ", ">=": "at least ", "==": ""}


def _numbers(check: Check, told: str) -> str:
    """The observed value and the bound, where the sentence does not have them already."""
    said = number(check.bound)
    if check.bound in (0.0, IDENTITY_RTOL) or said in re.findall(r"[\d.e+-]*\d", told):
        return ""
    value = check.upper if check.relation == ">=" else check.lower
    return f" The value is {number(value)}; the claim says {_SAYS[check.relation]}{said}."


def _run(check: Check) -> str:
    p = check.parameters
    problem = dict(p["problem"])
    name = str(problem.pop("name")).replace("_", " ")
    options = ", ".join(f"{prose(k)} = {_value(v)}" for k, v in {**problem, **p["hyper"]}.items() if v is not None)
    sent = f", compressed by `{p['compressor']}`" if p.get("compressor") else ""
    runs = f"the mean of {p['trials']} runs" if p["trials"] > 1 else "one run"
    reached = f"{runs} reaches {number(check.lower)}, the claim says at most {number(check.bound)}."
    return f"`{p['method']}` on {name} with {options}{sent}, {p['steps']} steps: {reached}"
