"""The region of a theorem, and the boxes that cover it.

The *region* is the set of parameters for which a theorem holds, such as 0 < gamma <= 1/L.  Signs of polynomials are
tested on a *box*, where each variable lies between 0 and 1.  So the region is cut into *pieces*, each the image of a
box, and each with its own proof.  Here gamma = v/L gives a single piece.

A piece of the proof is reached by steps.  The first four give a parameter p a variable v between 0 and 1:

    from below p v top    p = low + v (top - low); the formula top must be at least one of p's upper limits
    from above p v top    p = top - v (top - low)
    reciprocal p v        p = low - 1 + 1/v
    from limit p v q k    v = q/limit, for the upper limit number k of an earlier q; that limit is c p or c/p

The others replace a variable.  Of those in one line each covers a part, so the other one must occur too:

    square v            v^2
    flip v              1 - v
    below v c, above v c        c v, and c + (1 - c) v
    smaller v w, smaller w v    v becomes v w, and w becomes w v

So 0 < gamma <= min(delta, 1/tau) has two pieces, one for each smaller limit.  With delta = v and tau = 1/w, they are
reached by "smaller v w" and "smaller w v".  And gamma <= p^2/mu allows "from limit", with mu = v p^2/gamma.

``parameters_of`` and ``steps_of`` read the certificate.  ``covers`` sees that no part is left out, and ``piece_of``
writes the parameters as functions on the box of one piece.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.formulas import NAME, names_in, value_of
from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, Scalar, is_shown
from verify_rates.proofs_check.checker import Refused, _keys, _list, _need, fraction

RELATIONS = ("<", "<=")
LENGTHS = {"from below": 4, "from above": 4, "reciprocal": 3, "square": 2, "flip": 2}
LENGTHS |= {"below": 3, "above": 3, "smaller": 3, "from limit": 5}
BINDINGS = ("from below", "from above", "reciprocal", "from limit")
RESERVED = ("L", "k", "D", "F0")  # the statement uses these names
MAX_STEPS = 40  # of a piece
MAX_UNIT = 4

Step = tuple[str, ...]


class Limit(NamedTuple):
    """A formula in earlier parameters, and whether the parameter may reach it."""

    formula: str
    is_included: bool

    @property
    def relation(self) -> str:
        return RELATIONS[self.is_included]


POSITIVE = (Limit("0", False), Limit("1", True), Limit("1", False))  # as lower limits


class Parameter(NamedTuple):
    """A parameter lies above one limit, and below all others.  It grows like this power of L."""

    name: str
    unit: int
    low: Limit
    highs: list[Limit]

    def __str__(self) -> str:
        first, *others = [f"{self.name} {high.relation} {high.formula}" for high in self.highs] or [self.name]
        return ", ".join([f"{self.low.formula} {self.low.relation} {first}", *others])


def parameters_of(entries: object) -> dict[str, Parameter]:
    """The parameters of a certificate by their names, in their order."""
    parameters: dict[str, Parameter] = {}
    for entry in _list(entries, "parameters"):
        data = _keys(entry, ("name", "unit", "low", "highs"), "a parameter")
        name, unit = _name(data["name"], list(parameters)), data["unit"]
        if type(unit) is not int or abs(unit) > MAX_UNIT:
            raise Refused(f"the unit of {name} is a whole power of L, up to {MAX_UNIT}")
        highs = [_limit(high) for high in _list(data["highs"], "highs")]
        parameters[name] = Parameter(name, unit, _limit(data["low"]), highs)
    return parameters


def scale_of(certificate: dict) -> dict[str, dict[str, int]]:
    """Its second scale, if it has one, with the degree of each parameter."""
    if "scale" not in certificate:
        return {}
    data = _keys(certificate["scale"], ("name", "degrees"), "the scale")
    names = list(parameters_of(certificate["parameters"]))
    degrees = _keys(dict.fromkeys(names, 0) | cast(dict, data["degrees"]), names, "the degrees")
    _need(all(type(e) is int and abs(e) <= MAX_UNIT for e in degrees.values()), f"a degree is whole, up to {MAX_UNIT}")
    return {_name(data["name"], names): cast("dict[str, int]", degrees)}


def _name(name: object, taken: Sequence[str]) -> str:
    if not isinstance(name, str) or not re.fullmatch(NAME, name) or name in (*RESERVED, *taken):
        raise Refused(f"a parameter or a variable needs a name of its own, not {str(name)[:40]!r}")
    return name


def _limit(entry: object) -> Limit:
    relation, formula = _list(entry, "a limit", 2)
    _need(relation in RELATIONS and isinstance(formula, str), "a limit is < or <=, and a formula")
    return Limit(str(formula), relation == "<=")


def steps_of(entries: object) -> list[Step]:
    """The steps that lead to one piece."""
    steps = [tuple(_list(entry, "a step")) for entry in _list(entries, "the steps of a piece")]
    _need(len(steps) <= MAX_STEPS, f"a piece has at most {MAX_STEPS} steps")
    for step in steps:
        _need(step and len(step) == LENGTHS.get(str(step[0])), f"a step of a piece is one of {', '.join(LENGTHS)}")
        _need(all(isinstance(part, str) for part in step), "a step of a piece holds texts")
    return cast(list[Step], steps)


def covers(pieces: Sequence[Sequence[Step]]) -> bool:
    """Whether every point of the region lies in the box of a piece."""
    has_uncut_piece = any(not steps for steps in pieces)
    if has_uncut_piece:  # it is the whole box
        return True
    rests: dict[Step, list[Sequence[Step]]] = defaultdict(list)
    for first, *rest in pieces:
        rests[first].append(rest)
    covered = {step for step, own in rests.items() if covers(own)}
    return any(_twin(step) in covered for step in covered)


def _twin(step: Step) -> Step:
    """The step that covers what this one leaves out.  One that leaves out nothing is its own twin."""
    kind, *details = step
    if kind == "smaller":
        return kind, *reversed(details)
    return {"below": "above", "above": "below"}.get(kind, kind), *details


class Piece(NamedTuple):
    """A box, its variables by name, and the parameters as functions on it.  L is 1."""

    box: Box
    variables: dict[str, Scalar]
    values: dict[str, Scalar]


def piece_of(parameters: dict[str, Parameter], steps: Sequence[Step], scales: Sequence[str] = ()) -> Piece:
    """The box that these steps lead to, with the parameters as functions on it.  The ``scales`` are 1, as L is."""
    bindings = [step for step in steps if step[0] in BINDINGS]
    _need(sorted(step[1] for step in bindings) == sorted(parameters), "a piece gives every parameter one variable")
    ends = _ends(parameters, steps)
    box = Box(list(ends.values()))
    variables: dict[str, Scalar] = dict(zip(ends, box.variables, strict=True))
    history = [variables]  # the variables after each step, as functions of the last ones
    for step in reversed(steps[1:]):
        later = history[0]
        if step[0] in BINDINGS:
            history.insert(0, {name: v for name, v in later.items() if name != step[2]})
        else:
            history.insert(0, later | {step[1]: _replaced(step, later)})
    values: dict[str, Scalar] = dict.fromkeys(("L", *scales), Fraction(1))
    for step, current in zip(steps, history, strict=False):
        if step[0] == "from limit":
            values[step[1]] = _from_limit(parameters, step, current, values)
        elif step[0] in BINDINGS:
            values[step[1]] = _bound(parameters[step[1]], step, current, values)
    return Piece(box, variables, values)


def _bound(parameter: Parameter, step: Step, variables: dict[str, Scalar], values: dict[str, Scalar]) -> Scalar:
    """A parameter as a function of its variable and of the earlier ones."""
    kind, _, name, *details = step
    v = variables[name]
    low = value_of(parameter.low.formula, values)
    if kind == "reciprocal":
        return low - 1 + 1 / v
    top = value_of(details[0], values | {other: w for other, w in variables.items() if other != name})
    highs = (value_of(high.formula, values) for high in parameter.highs if names_in(high.formula) <= values.keys())
    _need(any(is_shown(top - high) for high in highs), f"a piece does not reach the upper limit of {parameter.name}")
    return low + v * (top - low) if kind == "from below" else top - v * (top - low)


def _from_limit(
    parameters: dict[str, Parameter], step: Step, variables: dict[str, Scalar], values: dict[str, Scalar]
) -> Scalar:
    """In the region 0 < q <= limit, so v lies in (0, 1].  With p > 0, the equation v = q/limit has one solution p."""
    _, name, variable, other, number = step
    _need(other in parameters and other in values, "a limit is that of a parameter that has its variable")
    limits = {str(k): high.formula for k, high in enumerate(parameters[other].highs)}
    _need(number in limits and names_in(limits[number]) <= {name, *values}, f"{other} has no such limit")
    lows = parameters[name].low, parameters[other].low
    _need(all(low in POSITIVE for low in lows), "only a positive parameter is read from the limit of a positive one")
    v = variables[variable]  # no earlier parameter depends on it, so it stands for any p
    c, limit = (value_of(limits[number], values | {name: p}) for p in (Fraction(1), v))
    _need(c and limit in (c * v, c / v), f"that limit of {other} is no multiple of {name} or of 1/{name}")
    return values[other] / (c * v) if limit == c * v else c * v / values[other]


def _ends(parameters: dict[str, Parameter], steps: Sequence[Step]) -> dict[str, Ends]:
    """The ends that each variable must reach, so that no point is lost."""
    ends: dict[str, Ends] = {}
    for kind, name, *details in steps:
        if kind == "from limit":
            ends[_name(details[0], [*parameters, *ends])] = Ends(False, True)
            continue
        if kind in BINDINGS:
            low = parameters[name].low.is_included
            high = kind != "reciprocal" and any(limit.is_included for limit in parameters[name].highs)
            ends[_name(details[0], [*parameters, *ends])] = Ends(low, high) if kind == "from below" else Ends(high, low)
            continue
        _need(name in ends, "a step needs a variable that an earlier step has named")
        zero, one = ends[name]
        if kind == "smaller":
            _need(details[0] in ends and details[0] != name, "a diagonal needs two variables")
        changed = {"flip": Ends(one, zero), "above": Ends(True, one), "square": Ends(zero, one)}
        ends[name] = changed.get(kind, Ends(zero, True))
    return ends


def _replaced(step: Step, variables: dict[str, Scalar]) -> Scalar:
    """The variable that a step replaces, as a function of the variables after that step."""
    kind, name, *details = step
    v = variables[name]
    if kind in ("square", "smaller"):
        return v * variables[step[-1]]
    if kind == "flip":
        return 1 - v
    cut = fraction(details[0], "a cut")
    _need(0 < cut < 1, "a cut lies between 0 and 1")
    return cut * v if kind == "below" else cut + (1 - cut) * v
