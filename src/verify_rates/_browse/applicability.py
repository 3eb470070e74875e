"""Try every analysis on a method, for ``show``."""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Nonlinear, Unsupported
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers._sums import usual_sum
from verify_rates.solvers._tracing.declarations import COMPRESSING, WORDS_OF_SUMS
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.vectors.hints import Hint

with later():
    from verify_rates.solvers._engine import arrays, run
    from verify_rates.theory._lyapunov.contraction import contraction
    from verify_rates.theory._quadratic.transfer import quadratic
    from verify_rates.theory._symbolic.interpreters import world
    from verify_rates.theory._timeline.line import timeline
    from verify_rates.theory._timeline.traffic import traffic
    from verify_rates.theory._worst_case import solve

SAMPLE_DIMENSION = 4  # signs and matrices need one
TIMES = (
    "T_comp is the time of a gradient, T_tx is bytes/bandwidth of what a worker sends at once, and lat is the latency."
)


@dataclass(frozen=True)
class Applicability:
    """Whether an analysis applies to a method, with its result at sample hyper-parameters or the reason against it."""

    applies: bool
    says: str
    notes: tuple[str, ...] = ()  # its letters and assumptions


def sample_hyper(hyper: Any) -> Any:
    """Hyper-parameters with which a step can be read: 1 for each that has no default."""
    return hyper(**{f: 1 for f in hyper._fields if f not in hyper._field_defaults})


def readings(method: Method) -> dict[str, Applicability]:
    """Try every analysis on a method.

    >>> from verify_rates.solvers.method import get_method
    >>> readings(get_method("gd"))["quadratic"].says
    'characteristic polynomial gamma*lam + z - 1'
    """
    return {name: reading_of(read, method) for name, read in _READINGS.items()}


def reading_of(read: Callable[[Method], str | Applicability], method: Method) -> Applicability:
    try:
        found = read(method)
        return found if isinstance(found, Applicability) else Applicability(True, found)
    except Unsupported as e:
        is_entrywise = isinstance(e, Nonlinear) and e._operation in ("times", "divide", "sqrt")
        return Applicability(False, "it cannot cover products of entries, such as Adam's" if is_entrywise else str(e))


def require_words(world: type[World], method: Method) -> None:
    """Raise the world's own error if it does not define a word of the method."""
    for word in _words(method, is_exact=hasattr(world, "literal")):
        if getattr(world, word) is getattr(World, word):
            values = len(inspect.signature(getattr(World, word)).parameters) - 1
            getattr(object.__new__(world), word)(*[None] * values)


def _words(method: Method, *, is_exact: bool = False) -> tuple[str, ...]:
    hyper = method.hypers(**sample_hyper(method.hyper)._asdict())
    words = check_kinds(method, hyper)
    return check_kinds(method, hyper, symbols=True) if is_exact and "where" in words else words  # it may be a threshold


def how_it_runs(method: Method) -> str:
    if not WORDS_OF_SUMS.isdisjoint(_words(method)):
        require_words(arrays.SumWorld, method)
        return "engine numpy"
    require_words(arrays.ArrayWorld, method)
    return f"engines {', '.join(run.ENGINES)}"


def _worst_case(method: Method) -> str:
    sample, problem = _small(method)
    if not {"each", "sample"}.isdisjoint(_words(method)):
        of_four: dict = problem | {"n": 4}
        solve.worst_case(method, sample, steps=1, **of_four)
        return (
            "all operations of the step are supported, for a given number of workers; "
            "it is an upper bound in expectation"
        )
    require_words(world.PepWorld, method)
    missing = solve.worst_case(method, sample, steps=1, d=SAMPLE_DIMENSION, **problem).no_instance
    return "all operations of the step are supported" + (f"; {missing}" if missing else "")


def _small(method: Method) -> tuple[dict[str, Any], dict[str, Any]]:
    """Hyper-parameters and a setting in which a method is tried."""
    used, sample = _words(method), sample_hyper(method.hyper)._asdict()
    sample |= {
        name: value
        for name, value in (("gamma", 0.1), ("beta", 0.5))
        if name in sample.keys() - method.hyper._field_defaults
    }
    compressor, mixing = {"delta": 0.5} if "compress" in used else None, 0.5 if "gossip" in used else None
    named = {"functions": usual_sum(method), "n": "any" if mixing else 1} if len(usual_sum(method)) > 1 else {}
    return sample, {"L": 1.0, "mu": 0.1, "compressor": compressor, "mixing": mixing, **named}


def _pairs(values: Mapping[str, Any]) -> str:
    return ", ".join(f"{k} = {v}" for k, v in values.items())


def _contraction(method: Method) -> str:
    sample, problem = _small(method)
    found = contraction(method, sample, **problem)
    where = f"at {_pairs(sample | {'L': 1, 'mu': 0.1})}" + (", delta = 0.5" if problem["compressor"] else "")
    where += ", gossip eigenvalues up to 0.5" if problem["mixing"] else ""
    where += (
        "" if problem.get("n") == 1 else f", if all workers share a minimiser ({Hint.TEST_ANY_MINIMISERS} without it)"
    )
    if not found.ok:
        return f"none found {where}"
    return f"{'factor' if found.upper < 1 else 'no decrease: factor'} {found.upper:.6g} a round {where}"


def _quadratic(method: Method) -> Applicability:
    sample = {k: v for k, v in sample_hyper(method.hyper)._asdict().items() if k != "gamma"}
    if "beta" in sample and "beta" not in method.hyper._field_defaults:
        sample["beta"] = 0.5  # a momentum of 1 never decays
    found, used = quadratic(method, sample), set(_words(method))
    notes = [
        f"It describes the workers' mean on f(x) = lam*x^2/2{f', at {_pairs(sample)}' if sample else ''}.",
        "Each root z multiplies a part of the error in a round, so |z| < 1 means decay.",
    ]
    if used & COMPRESSING:
        notes.append("It ignores compression: C(v) = v.")
    if "gossip" in used:
        notes.append("Gossip keeps the mean, so the graph does not appear. The workers may still drift apart.")
    if (stays := found.error_stays()) is not None:
        harmless = (
            "is harmless here: it belongs to a conserved quantity that leaves no error in x, given the method's start"
        )
        notes.append(f"The root z = 1 {'is harmful: a part of the starting error stays in x' if stays else harmless}.")
    polynomial = found.characteristic().replace(
        lambda v: v.is_Float and float(v).is_integer(), round
    )  # 1.0*z becomes z
    return Applicability(True, f"characteristic polynomial {polynomial}", tuple(notes))


def _time_line(method: Method) -> Applicability:
    found = timeline(method, sample_hyper(method.hyper), compute=1.0, latency=1.0, bandwidth=8.0, size=1.0)
    return Applicability(
        True, f"seconds per step {found.formula if found.formula is not None else found.formula_reason}", (TIMES,)
    )


def _traffic(method: Method) -> str:
    used = _words(method)
    compressor, topology = "topk:10" if "compress" in used else None, "ring" if "gossip" in used else None
    found = traffic(method, sample_hyper(method.hyper), d=1000, n=10, compressor=compressor, topology=topology)
    example = ", ".join(filter(None, ("d = 1000, n = 10", compressor, topology)))
    return f"{found.up_per_round:g} bits up and {found.down_per_round:g} down a round at {example}, for each worker"


_READINGS: dict[str, Callable[[Method], str | Applicability]] = {
    "run": how_it_runs,
    "worst case": _worst_case,
    "contraction": _contraction,
    "quadratic": _quadratic,
    "time line": _time_line,
    "traffic": _traffic,
}
