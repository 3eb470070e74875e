"""Letters of a claim that have two meanings, or none."""

import re
from collections.abc import Iterable

from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.verdicts import Check
from verify_rates.solvers.method import get_method
from verify_rates.theory.claims import COMPRESSORS, CONTRACTION, Claim, Point, claims, letters_in

with later():
    from verify_rates.solvers._operators.measures import size_of
    from verify_rates.solvers._step_inspection import check_kinds, may_need_dimension
    from verify_rates.solvers._unused_arguments import unused_in_words, unused_parts

ALWAYS_READ = {"N", "n", "sampled", "zeta2_star", "problem", "compressor", "topology", "seeds", "x0", "groups"}
OF_EVERY_RUN = {"L", "mu", "d", "L_max", "mu_min", "sigma2", "sigma2_star", "sigma2_sup", "zeta2_sup", "F0", "R2", "G0"}


def _of_the_problem(claim: Claim, point: Point, hyper: Point | None) -> set[str]:
    """The letters that describe the problem at a point of the grid or of a run."""
    setting = claim.setting
    letters = {"n", "zeta2_star"} | ({"L", "mu"} if setting.functions.isidentifier() else setting.letters)
    if setting.compressor:
        letters.add(COMPRESSORS[setting.compressor])
    if setting.noise:
        letters.add("sigma2")
    if "problem" in point:
        letters |= OF_EVERY_RUN
    if point.get("compressor"):
        letters.update(COMPRESSORS.values())
    if hyper is not None and reads_dimension(claim, point, hyper):
        letters.add("d")
    sets_rho = "rho" in point or "rho" in claim.lets
    if point.get("topology") is not None or (sets_rho and _may_gossip(claim, point, hyper)):
        letters.add("rho")
    return letters


def _may_gossip(claim: Claim, point: Point, hyper: Point | None) -> bool:
    method = get_method(claim.method)
    return hyper is None or "gossip" in check_kinds(method, method.hypers(**hyper), int(point.get("N", 1)))


def reads_dimension(claim: Claim, point: Point, hyper: Point) -> bool:
    """Whether the point has a dimension, and a worst case may depend on it."""
    if point.get("d") is None:
        return False
    method = get_method(claim.method)
    return bool(size_of(claim.measure)) or may_need_dimension(method, method.hypers(**hyper), int(point.get("N", 1)))


def keep_defaults(claim: Claim, point: Point, hyper: Point) -> None:
    """Raise Broken if a constant of the problem replaces the default of a hyper-parameter, which may differ."""
    defaults = get_method(claim.method).hyper._field_defaults
    for name in sorted(defaults.keys() & hyper.keys() & _of_the_problem(claim, point, hyper)):
        if hyper[name] != defaults[name]:
            raise Broken(
                f"{name} is a constant of the problem, and also a parameter of {claim.method} with the default "
                f"{defaults[name]}; rename the parameter, or remove its default if it means that constant"
            )


def shared(claim: Claim, checks: Iterable[Check]) -> str:
    """A note on the hyper-parameters that are also constants of the problem; empty if there are none."""
    names: set[str] = set()
    for check in () if claim.check else checks:
        if (hyper := check.parameters.get("hyper")) is not None:
            names |= _of_the_problem(claim, check.parameters, hyper) & hyper.keys()
    return f"the method and the problem share {' and '.join(sorted(names))}" if names else ""


def without_start(claim: Claim) -> str:
    """A note if nothing in a claim names the size of the start, which its worst cases and runs then limit."""
    if claim.check or not claim.grid or claim.measure == CONTRACTION or claim.initial == "none":
        return ""
    if _names(claim.bound, *claim.when, *claim.lets.values()) & {"V0", "R2", "F0", "G0"}:
        return ""
    return "the bound has no V0, so the claim is about starts with V0 <= 1 (initial='none' covers every start)"


def unused(claim: Claim, checks: Iterable[Check]) -> str:
    """A warning about what the claim sets or assumes, and nothing reads; empty if there is no such thing."""
    if claim.check or claim.not_checkable:
        return ""
    checks = list(checks)
    return "; ".join(filter(None, (_unused_letters(claim, checks), _unused_parts(claim, checks))))


def _unused_parts(claim: Claim, checks: list[Check]) -> str:
    """A claim with listed points is about the hyper-parameters there."""
    has_graph = claim.setting.one_matrix or any(point.get("topology") for point in (*claim.grid, *claim.runs))
    is_given = {"compressor": claim.setting.compressor, "graph": has_graph, "noise": claim.setting.noise}
    parts = list(filter(is_given.get, is_given))
    if not parts or _is_built_in(claim):
        return ""
    method = get_method(claim.method)
    listed = [check.parameters["hyper"] for check in checks if "hyper" in check.parameters]
    if claim.chooses_points or not listed:
        return unused_in_words(unused_parts(parts, method))
    for hyper in listed:
        parts = parts and unused_parts(parts, method, method.hypers(**hyper))
    return unused_in_words(parts)


def _is_built_in(claim: Claim) -> bool:
    """Such a claim's stored result is shown without tracing its step."""
    return claims().get(claim.id) == claim


def _assumed_by_value(claim: Claim) -> set[str]:
    """A number for kappa restricts the problems, even if no formula reads it."""
    return {"kappa"} if "kappa" in claim.lets and not _names(claim.lets["kappa"]) else set()


def _unused_letters(claim: Claim, checks: list[Check]) -> str:
    read = ALWAYS_READ | _names(claim.bound, *claim.when) | _assumed_by_value(claim) | {*claim.setting._growths}
    read.update(get_method(claim.method).hyper._fields, letters_in(claim.measure), letters_in(claim.initial))
    for check in checks:
        read |= _of_the_problem(claim, check.parameters, check.parameters.get("hyper"))
    for name, text in reversed(list(claim.lets.items())):
        if name in read:
            read |= _names(text)
    names = sorted({name for point in (*claim.grid, *claim.runs, claim.lets) for name in point} - read)
    if not names:
        return ""
    return f"nothing uses {' or '.join(names)}, so the verdict says nothing about {'them' if names[1:] else 'it'}"


def _names(*texts: str) -> set[str]:
    """The parser would load SymPy, even for a stored result."""
    return {name for text in texts for name in re.findall(r"\b[A-Za-z]\w*", text)}
