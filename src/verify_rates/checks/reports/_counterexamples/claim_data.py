"""A claim as plain data, so that its witness replays where no file has the claim.

A user's method goes with it as its graphs.  Reading them calls words and arithmetic, and runs no text.
"""

from collections.abc import Sequence
from dataclasses import asdict, replace
from functools import partial
from typing import NamedTuple, get_type_hints

from verify_rates._support.plain_data import plain
from verify_rates.checks._base.records import Json
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers import words
from verify_rates.solvers._tracing.declarations import WORDS
from verify_rates.solvers._tracing.graph import DECISIONS, FUNCTIONS, Hyper, State, Untraceable
from verify_rates.solvers.method import Method, _BuiltIn, _catalogue, _is_built_in, _NameOf, get_method, method
from verify_rates.theory.claims import UNKNOWN_CONSTANTS, Claim, Setting

TEXTS = ("statement", "measure", "take", "relation", "bound", "initial", "source")
ANNOTATIONS = {
    words.Kind.SHARED: words.Shared,
    words.Kind.PER_WORKER: words.PerWorker,
    words.Kind.SHARED_QUEUE: words.SharedQueue,
    words.Kind.PER_WORKER_QUEUE: words.PerWorkerQueue,
}
OPERATIONS = {*WORDS, *FUNCTIONS, *DECISIONS, "field", "h", "t", "const", "dict"}


def stated(claim: Claim, point: Json) -> Json | None:
    """The claim as data; None if it has a function of its own besides the step, or a step that cannot be listed."""
    if claim.check or claim.assume or not all(isinstance(getattr(claim, name), str) for name in TEXTS):
        return None
    data = {name: getattr(claim, name) for name in (*TEXTS, "lets", "when", "free")}
    data["setting"] = asdict(claim.setting)
    known = set(UNKNOWN_CONSTANTS).difference(claim.unknown_constants)
    data["domain"] = {name: [value] for name, value in point.items() if name in known}  # so that they stay known
    try:
        data["method"] = _method_data(get_method(claim.method), point)
    except Untraceable, Unsupported, UsageError:
        return None
    return plain(data)


def _method_data(own: Method, point: Json) -> Json | str:
    if _is_built_in(own):
        return own.name
    is_whole = {name: hint is int for name, hint in get_type_hints(own.hyper).items()}
    usual = {name: point.get(name, own.hyper._field_defaults.get(name, 1)) for name in own.hyper._fields}
    graphs = own.program.every(own.hypers(**usual))
    if any(node.op not in OPERATIONS for graph in graphs for node in graph.nodes):
        raise Unsupported("a step with a function of NumPy as data")
    return {
        "name": own.name,
        "fields": {name: kind.value for name, kind in own.kinds.items()},
        "start": own.start,
        "whole": is_whole,
        "defaults": own.hyper._field_defaults,
        "paths": [
            {"nodes": [[node.op, node.args, node.value] for node in graph.nodes], "results": graph.results}
            for graph in graphs
        ],
    }


def claim_of(claim_id: str, data: Json) -> Claim:
    """The claim that :func:`stated` has written.  Raises KeyError, TypeError or ValueError if the data are damaged."""
    own = data["method"]
    texts = {name: str(data[name]) for name in TEXTS}
    return Claim(
        claim_id,
        texts["statement"],
        method=get_method(_BuiltIn(own)) if isinstance(own, str) else _method_of(own),
        measure=texts["measure"],
        take=texts["take"],
        relation=texts["relation"],
        bound=texts["bound"],
        initial=texts["initial"],
        source=texts["source"],
        lets=dict(data["lets"]),
        when=tuple(data["when"]),
        free=data["free"],
        setting=Setting(**data["setting"]),
        domain=dict(data["domain"]),
    )


def _method_of(data: Json) -> Method | str:
    paths = data["paths"]
    if unknown := {op for path in paths for op, _, _ in path["nodes"]} - OPERATIONS:
        raise ValueError(f"its step has the unknown operation {min(unknown)!r}")
    fields = [(name, ANNOTATIONS[words.Kind(kind)]) for name, kind in data["fields"].items()]
    numbers = [(name, int if is_whole else float) for name, is_whole in data["whole"].items()]
    state = NamedTuple("state", fields)  # type: ignore[misc]  # its fields are data
    hyper = NamedTuple("hyper", numbers)  # type: ignore[misc]
    hyper._field_defaults.update(data["defaults"])
    hyper.__new__.__defaults__ = tuple(data["defaults"].values())

    def step(s: State, w: object, h: Hyper, t: int) -> State:
        return state(*_followed(paths, s, w, h, t))

    step.__module__ = "__main__"  # it is the user's step, and is traced as such
    name = str(data["name"])
    register = partial(method, state=state, hyper=hyper, start=tuple(data["start"]))
    if name in _catalogue():  # opening a file must not change what that name means
        return _NameOf(replace(register(name=f"{name}_of_a_witness")(step), name=name))
    return register(name=name)(step)


def _followed(paths: Sequence[Json], s: State, w: object, h: Hyper, t: int) -> list[object]:
    """The results of the path that the decisions choose."""
    leaves = {"field": s._asdict(), "h": h._asdict()}
    values: list[object] = []
    while (i := len(values)) < len(paths[0]["nodes"]):
        op, arguments, attribute = paths[0]["nodes"][i]
        operands = [values[argument] for argument in arguments]
        if op in leaves:
            values.append(leaves[op][attribute])
        elif op in ("t", "const"):
            values.append(t if op == "t" else attribute)
        elif op == "dict":
            values.append(dict(zip(attribute, operands, strict=True)))
        elif op in FUNCTIONS:
            values.append(FUNCTIONS[op](*operands))
        elif op in ("test", "pin"):
            values.append(bool(operands[0]) if op == "test" else operands[0])
        else:
            values.append(getattr(w, op)(*operands))
        if op in DECISIONS:
            paths = [path for path in paths if path["nodes"][i][2] == values[-1]]
    return [values[i] for i in paths[0]["results"]]
