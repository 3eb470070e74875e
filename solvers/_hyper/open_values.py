"""Which of a method's real hyper-parameters are left to the tuning, and what they are called."""

from collections.abc import Collection, Iterable, Mapping

from verify_rates.solvers._tracing.graph import Hyper, Untraceable
from verify_rates.solvers._tunable import Tunable
from verify_rates.solvers._word_traits import draws
from verify_rates.solvers.method import Method


def title_of(method: Method, name: str) -> str:
    """Return a hyper-parameter's name in words, or else its own name."""
    if name in method.tuned:
        return method.tuned[name].title
    return "learning rate" if name == "gamma" else name


def open_values(method: Method, hyper: Hyper, given: Collection[str]) -> dict[str, Tunable]:
    """Return the declared values that are to be tuned, at the switches of ``hyper``."""
    names = [name for name in method.tuned if name not in given]
    return {name: method.tuned[name] for name in _worth_tuning(method, hyper, names)}


def undeclared_values(method: Method, hyper: Hyper, given: Collection[str]) -> list[str]:
    """Return the real values that stay at their defaults only because the method says nothing about them."""
    known = {"gamma", *method.tuned, *method.fixed, *given}
    return _worth_tuning(method, hyper, [name for name in method._real_names if name not in known])


def declaring_line(method: Method, names: Iterable[str]) -> str:
    """Return the argument of ``vr.method`` that has these values tuned, with ranges around their defaults."""
    entries = []
    for name in names:
        default = method.hyper._field_defaults.get(name, 1)
        if default == 0 or 0.5 <= default < 1:
            low, high = 0.0, max(0.99, default)
        else:
            low, high = default / 100, 10 * default if default >= 1 else min(1, 10 * default)
        entries.append(f'"{name}": vr.Tunable("{name}", {low:g}, {high:g})')
    return f"tuned={{{', '.join(entries)}}}"


def first_value(method: Method, name: str) -> float | str:
    """Return the suggested value of a tuned hyper-parameter, or else the usual one.  ``tied_value`` reads a text."""
    tunable = method.tuned[name]
    if tunable.suggested is not None:
        return tunable.suggested
    return {**method.hyper._field_defaults, **method.usual}.get(name, (tunable.low + tunable.high) / 2)


def values_without_default(method: Method) -> dict[str, float | str]:
    """Return the usual or first values of those that a run would otherwise ask for."""
    values = {name: first_value(method, name) for name in method.tuned} | dict(method.usual)
    return {name: value for name, value in values.items() if name not in {"gamma", *method.hyper._field_defaults}}


def tied_value(value: float | str, constants: Mapping[str, float], sampled_share: float = 1.0) -> float:
    """Return a usual or suggested value as a number.  The ``constants`` are the compressor's, if there is one.

    >>> tied_value("delta", {"omega": 3})
    0.25
    """
    if not isinstance(value, str):
        return value
    if value != "delta":
        return sampled_share
    return 1 / (1 + constants["omega"]) if "omega" in constants else constants.get("delta", 1.0)


def _worth_tuning(method: Method, hyper: Hyper, names: list[str]) -> list[str]:
    """Keep those that the step reads.  A probability changes how often messages are sent, and so the time per step."""
    try:
        graphs = method.program.every(hyper, ()) if names else ()
    except Untraceable:  # its paths cannot be listed
        return names
    read: set[str] = set()
    probabilities: set[str] = set()
    for graph in graphs:
        for node, sources in zip(graph.nodes, graph.reads, strict=True):
            if node.op != "h":  # a graph lists all hyper-parameters
                read |= sources
            if draws(node.op):
                probabilities.update(*(graph.reads[arg] for arg in node.args if not graph.is_vector(arg)))
    return [name for name in names if name in read - probabilities]


def follows_sample(method: Method, name: str) -> bool:
    """Whether it is a chance to take part, as FedAvg's p is.  At its default, ``sampled`` alone decides that."""
    return method.usual.get(name) == "sampled/n"
