"""The run in a certificate of a worst case or in a chain.  It holds no rule for a step, only the points of one run."""

import itertools
from collections.abc import Iterator

from verify_rates.proofs_check._listing.sums import Vector, indented, written_sum

LEGEND = (
    "Each u is an unknown vector, each d an unknown deviation of the workers from their mean, and each f an unknown "
    "number. sqnorm averages the squared norm over the workers.",
    "The bound covers only the problems whose run can be written so. That these are all of the class was not checked.",
)
OF_DRAWS = ("draws", "risen", "expectation")


def run_lines(certificate: dict) -> list[str]:
    """What an accepted certificate of a worst case is about."""
    starts = [f"at the start, {_form(form)} <= {limit}" for form, limit in certificate["initial"]]
    lines = [*_calls(certificate, certificate), *starts, f"the measure is {_form(certificate['measure'])}"]
    if certificate["infimum"] is not None:
        lines.append(f"f{certificate['infimum']} is the infimum")
    return ["The run is:", *indented(lines), *LEGEND]


def chain_lines(chain: dict) -> list[str]:
    """The same for a chain.  Each of its steps has unknowns of its own."""
    lines = []
    for number, links in itertools.groupby(number for number, _ in chain["links"]):
        count = len(list(links))
        lines += [
            "One step:" if count == 1 else f"{count} steps:",
            *indented(_link(chain["statements"][number], chain)),
        ]
    return [*lines, *LEGEND]


def _link(step: dict, chain: dict) -> Iterator[str]:
    if step["initial"]:
        yield f"at the start, {_form(step['initial'])} <= {chain['about']['initial_value']}"
    if step["before"]:
        yield f"it takes over {_features(*step['before'])}"
    yield from _calls(step, chain)
    if step["after"]:
        yield f"it hands on {_features(*step['after'])}"
    yield f"it adds {_form(step['gain'])} to the measure"


def _features(means: list[Vector], deviations: list[Vector], gaps: list[dict]) -> str:
    return f"({', '.join([*map(_vector, (*means, *deviations)), *map(_form, gaps)])})"


def _calls(run: dict, certificate: dict) -> Iterator[str]:
    has_several = len(certificate["workers"]) > 1
    for number, point in enumerate(run["points"]):
        function = f"function {point['of'] + 1}" if has_several else "the function"
        minimiser = "x* = " if number in (run["minimiser"] or ()) else ""
        answer = f"the gradient {_vector(point['g'])} and the value {_form(point['f'])}"
        yield f"at {minimiser}{_vector(point['x'])}, {function} has {answer}"
    for message in run["messages"]:
        yield f"compress({_vector(message['v'])}) = {_vector(message['m'])}"
    for pair in run["mixed"]:
        matrix = "the matrix" if pair.get("of") is None else f"the matrix of function {pair['of'] + 1}"
        yield f"{'the adjoint of ' * ('adjoint' in pair)}{matrix} maps {_vector(pair['v'])} to {_vector(pair['m'])}"
    yield from (f"it is assumed that {_form(form)} <= 0" for form in run["bounded"])
    yield from (f"it is assumed that {_form(form)} = 0" for form in run["zero"])
    yield from (f"the field {name!r} describes its random draws" for name in OF_DRAWS if run.get(name))


def _vector(vector: Vector) -> str:
    return written_sum((c, f"{letter}{k}") for letter, side in zip("ud", vector, strict=True) for k, c in side)


def _form(form: dict) -> str:
    values = [(c, f"f{k}") for k, c in form["values"]]
    squares = [(c, f"sqnorm({_vector(vector)})") for c, vector in form["squares"]]
    text = written_sum([*values, *squares])
    return text if form["const"] == "0" else f"{text} + {form['const']}"
