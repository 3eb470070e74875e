"""The statement of the certificate of a worst case: the step function runs on exact vectors.

``trace`` runs the method on numbered unknowns with fractions as coefficients, for every outcome of its shared coins.
It returns plain data: the assumptions, all points and messages, the initial conditions and the measure.  The rate and
its multipliers are added elsewhere.  The *world* that answers the step's operations is ``Tracing`` without draws,
``Expecting`` for one random step, and ``Averaging`` for many.  A run is *centred* if x* is among its points.

``arguments`` and ``conditions`` read the question back from a certificate, so that it can be traced again and compared.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from fractions import Fraction
from functools import partial
from typing import Any

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._writers.coordinates import Tracing, Workers, form, is_named, kinds_of, several
from verify_rates.proofs_check._writers.lyapunov import Stated
from verify_rates.proofs_check._writers.random_run import Averaging
from verify_rates.proofs_check._writers.random_step import Expecting
from verify_rates.proofs_check.checker import CLASSES
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.assumptions.statement import Draw, Statement
from verify_rates.theory._symbolic.interpreters.initial_conditions import Fall, initial_values
from verify_rates.theory._symbolic.interpreters.mean_square import one_function
from verify_rates.theory._symbolic.interpreters.steps import at_exact, branches, field_units, taken
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.reachable.invariants import first_state
from verify_rates.theory._symbolic.vectors.algebra import Form, exact, typed
from verify_rates.theory._worst_case.question import WorstCaseQuestion, question_of
from verify_rates.theory._worst_case.symbols import symbols_of

FALL, MINUS = "fall of ", "minus "


def trace(
    method: str | Method, hyper: dict[str, Any], plain: bool = False, **problem: Any
) -> tuple[dict[str, Any], tuple[list[float], list[float], list[float]]]:
    """The statement of a certificate without its rate, and the sizes of its unknowns; arguments as for ``worst_case``.

    Errors: UsageError and Unsupported as there; Unsupported for classes and words that certificates do not cover.
    """
    q = question_of(method, hyper, **typed(problem))
    if q.setting.downlink:
        raise Unsupported("a certificate of a worst case with a compressor for each link; that of rate takes two")
    try:
        return _traced(q, plain)
    except Unsupported:
        if q.setting.groups or q.setting.apart or not (q.setting.random or Draw.COINS in Statement(q.statement).draws):
            raise
    alike = one_function(q.setting) and q.setting.minimiser  # then they share a minimiser too
    return _traced(
        replace(
            q, setting=replace(q.setting, mean_square=True, zeta2_star=Fraction(0) if alike else q.setting.zeta2_star)
        ),
        plain,
    )


def _traced(q: WorstCaseQuestion, plain: bool) -> tuple[dict[str, Any], tuple[list[float], list[float], list[float]]]:
    method, setting, steps, values = q.method, q.setting, q.steps, in_fractions(q.hyper, q.steps)
    initial, initial_value, measure, take, start = q.initial, q.initial_value, q.measure, q.take, q.start
    if not setting.mean_square and (setting.G2 is not None or setting.zeta2_sup is not None):
        raise Unsupported(
            "a certificate with G2 or zeta2_sup: its format has no place for these assumptions where nothing is drawn"
        )
    chance = setting.omega is not None or setting.sigma2 or setting.sampled
    if setting.omega is not None and not (setting.delta is None and setting.Delta2 is None):
        raise Unsupported("a certificate of a compressor that is unbiased and more: give omega alone")
    for kind in kinds_of(setting):
        if _plain_class(kind) not in CLASSES:
            raise Unsupported(f"a certificate of {kind.functions.name!r}: the checker does not know this class")
        if kind.functions.bends and kind.mu == kind.L:
            raise Unsupported(
                f"a certificate of {kind.functions.name!r}: it needs mu < L; a slightly smaller mu proves more"
            )
    for centred in (
        (True, False) if setting.minimiser and setting.functions.at_minimiser is None else (setting.minimiser,)
    ):
        world = (Averaging if setting.mean_square else Expecting if chance else Tracing)(setting, centred)
        world.plain = plain
        units = {} if start == "standard" else field_units(method, values, setting, 1, partial(world_of, whole=True))
        first = first_state(start, world, method, values, setting, units, plain)
        total, states = Form(), list[Any]()
        for weight, states in branches(method, values, world, first, steps, many=not chance):
            total = total + weight * taken(take, get_measure(measure), states, world, values, world.smallest)
        conditions = initial_values(initial, initial_value, states, world, values)
        equalities = [] if plain else _equalities(initial)
        for equal, value in equalities:  # at most and at least
            found = get_measure(equal)(states[0], world, at_exact(values, 0))
            conditions += [(found, value), (-1 * found, -value)]
        if world.asked_for_minimiser or (several(world.kinds) and setting.zeta2_star is not None):
            break  # otherwise nothing uses x*
    if setting.minimiser and not world.centred and world.asked_for_minimiser:
        raise Unsupported("a certificate of a measure that uses x* only sometimes")
    if world.restricted or (any(kind.functions.indicator for kind in world.kinds) and not isinstance(measure, Stated)):
        symbols_of(q)  # refuses conditions without a meaning, and a gap that may be infinite
    unbounded = any(world.infimum in f.f for f in (total, *(f for f, _ in conditions)))
    if unbounded and several(world.kinds) and not setting.mean_square:
        raise Unsupported("a certificate of a gap to the infimum of nonconvex functions: it is read for one worker")
    if isinstance(world, Averaging):
        world.finish()
    if _is_pair(initial) and len(conditions) == 1 and not plain:
        initial_value = conditions[0][1]
    about = {
        "method": method.name,
        "hyper": {k: _text(v) for k, v in values._asdict().items()},
        "steps": str(steps),
        "measure": _name(measure),
        "initial": ", ".join(
            filter(None, [_name(initial), *(sign + _name(m) for m, _ in equalities for sign in ("", MINUS))])
        ),
        "initial_value": str(exact(initial_value)),
        "take": take,
        "start": start,
        "V": measure.told if isinstance(measure, Stated) else None,
        **({"coins": True} if Draw.COINS in Statement(q.statement).draws else {}),
    }
    made = {
        "about": about,
        **problems(setting),
        **world.collected(),
        "infimum": world.infimum if unbounded else None,
        "initial": [[form(f), str(exact(limit))] for f, limit in conditions],
        "measure": form(total),
    }
    return made, world.units


def in_fractions(values: Any, steps: int) -> Any:
    """Hyper-parameters as fractions, and schedules as lists.

    Tracing a certificate again then gives the same numbers.
    """

    def made(value: Any) -> Any:
        value = [value(t) for t in range(steps)] if callable(value) else value
        return typed(value)

    return type(values)(*map(made, values))


def problems(setting: Setting) -> dict[str, Any]:
    """The assumptions of a certificate, in plain data."""
    kinds = kinds_of(setting)
    return {
        "workers": [_kind(kind) for kind in kinds],
        "objective": list(setting.objective) if is_named(setting) else None,
        "W": setting.W and [[*map(str, row)] for row in setting.W],
        "mixing": None if setting.mixing is None or setting.W else [*map(str, setting.mixing)],
        "omega": None if setting.omega is None else str(setting.omega),
        "sigma2": str(setting.sigma2),
        "sampled": None if setting.sampled is None else str(setting.sampled),
        "zeta2_star": None if setting.zeta2_star is None or not several(kinds) else str(setting.zeta2_star),
    }


def _plain_class(kind: Workers) -> str:
    """A refined class has the same functions as its plain one.  The checker knows the plain inequalities only."""
    return kind.functions.name.removesuffix("_refined").removesuffix("_cut")


def _kind(kind: Workers) -> dict[str, Any]:
    constants = {
        "L": str(kind.L if kind.functions.takes_L else 1),
        "mu": str(kind.mu),
        "name": kind.name,
        "functions": _plain_class(kind),
    }
    return (
        constants
        | {k: None if (v := getattr(kind, k)) is None else str(v) for k in ("delta", "Delta2")}
        | {"n": str(kind.n or "any")}
    )


def arguments(made: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of :func:`trace` that give the assumptions of a certificate."""
    names = (None, "any", *(kind[k] for kind in made["workers"] for k in ("name", "functions")))
    first, *others = kinds = [
        {k: v if v in names else read_number(v) for k, v in kind.items()} for kind in made["workers"]
    ]
    given = {k: None if made[k] is None else read_number(made[k]) for k in ("mixing", "zeta2_star")} | {
        "functions": first["functions"]
    }
    if made["objective"] is not None:
        several = {kind["name"]: (kind["functions"], kind["L"], kind["mu"]) for kind in kinds}
        given |= {"functions": several, "objective": made["objective"]}
        first, *others = kinds = [kind for kind in kinds if kind["name"] == first["name"]]
    given |= {k: read_number(made[k]) for k in ("sigma2", "sampled") if made[k] not in (None, "0")}
    given |= {
        k: read_number(v) for k, v in made.get("expectation", {}).items() if k in ("G2", "zeta2_sup") and v is not None
    }
    if others and (first["n"] != 1 or any(kind != first for kind in others)):
        return given | {"groups": [{k: kind[k] for k in ("n", "L", "mu", "delta")} for kind in kinds]}
    given |= (
        {"n": len(kinds), "apart": True, "mixing": made["W"] and read_number(made["W"])}
        if others
        else {"n": first["n"]}
    )
    compressor = {k: first[k] for k in ("delta", "Delta2") if first[k] is not None}
    compressor |= {} if made["omega"] is None else {"omega": read_number(made["omega"])}
    return given | {"L": first["L"], "mu": first["mu"], "compressor": compressor or None}


def read_number(value: Any) -> Any:
    """Lists of fractions from text; whole ones as int."""
    if isinstance(value, list):
        return [read_number(v) for v in value]
    number = Fraction(value)
    return int(number) if number.denominator == 1 else number


def _name(measure: Any) -> str:
    if isinstance(measure, Fall):
        return FALL + _name(measure.measure)
    if isinstance(measure, (list, tuple)):  # the inequalities among the conditions
        return ", ".join(_name(m[0] if _is_pair(m) else m) for m in measure if not (_is_pair(m) and len(m) > 2))
    return measure if isinstance(measure, str) else getattr(measure, "__name__", "a measure")


def _equalities(initial: Any) -> list[tuple[Any, Fraction]]:
    return [(m[0], exact(m[2])) for m in initial if _is_pair(m) and len(m) > 2] if _is_pair(initial) else []


def _is_pair(condition: Any) -> bool:
    return isinstance(condition, (list, tuple)) and not isinstance(condition, Fall)


def conditions(made: Mapping[str, Any], find: Callable[[str], Any] = str) -> Any:
    """The initial conditions of a certificate, to be traced again.  ``find`` gives the measure of a name."""

    def measure(name: str) -> Any:
        return Fall(find(name.removeprefix(FALL))) if name.startswith(FALL) else find(name)

    names, found = made["about"]["initial"].split(", "), list[Any]()
    if len(names) == 1:
        return measure(names[0])
    for name, (_, limit) in zip(names, made["initial"], strict=True):
        found.append(
            (found.pop()[0], "==", -Fraction(limit)) if name.startswith(MINUS) else (measure(name), Fraction(limit))
        )
    return found


def _text(value: Any) -> Any:
    return [_text(v) for v in value] if isinstance(value, (list, tuple)) else str(exact(value))
