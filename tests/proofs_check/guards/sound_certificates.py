"""Small certificates that the checker accepts, and the words in which a row of the tables damages them.

A row is ``(a part of the refusal, changes)``.  The change ``{"problem.n": "1/2"}`` sets that field, and the certificate
is sealed again.  In a script, register 0 is x*, 1 is the model, 2 is a spare place, and the calls' results follow.
"""

import json
from collections.abc import Callable
from typing import NamedTuple

from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check._checker.formats import FORMAT
from verify_rates.proofs_check._checker.steps.problem import CONSTANTS
from verify_rates.proofs_check.checker import seal


def changed(fields, changes):
    fields = json.loads(json.dumps(fields))
    for path, value in changes.items():
        *outer, last = (int(key) if key.isdecimal() else key for key in path.split("."))
        part = fields
        for key in outer:
            part = part[key]
        part[last] = json.loads(json.dumps(value))
    return fields


class Table(NamedTuple):
    sound: dict
    rows: list[tuple[str, dict]]
    checker: Callable = accepted

    def check(self, changes):
        fields = changed(self.sound, changes)
        return self.checker({"sha256": seal(fields)} | fields)


def shared(form):
    """A combination of the registers' means over the workers."""
    return [[[k, c] for k, c in form.items()], []]


def deviation(form):
    return shared(form)[::-1]


def own(form):
    """A combination of each worker's own registers."""
    return [shared(form)[0]] * 2


def script(calls=(), vectors=(), forms=()):
    return {"calls": list(calls), "vectors": list(vectors), "forms": list(forms)}


def square_of(v, calls=()):
    return script(calls, forms=[{"values": [], "squares": [["1", v]]}])


def calls(*rows):
    """The change that gives the first step these calls."""
    return {"steps.0.calls": list(rows)}


def operate(*spec, at=None, more=(), is_shared=False):
    return ["operate", at or X, list(spec), list(more), is_shared]


def parameter(name, *highs, unit=0, low=("<", "0")):
    return {"name": name, "unit": unit, "low": list(low), "highs": [["<=", high] for high in highs]}


ZERO, X, SPARE, OFFSET = shared({}), shared({1: "1"}), own({2: "1"}), shared({0: "-1", 1: "1"})
GRAD, FULL_GRAD = ["grad", X], ["full_grad", X]
DISTANCE = square_of(OFFSET)
NONCONVEX = {"problem.functions": "smooth", "problem.mu": "0"}

# The method goes half of the way to x*.  Its proof needs no gradient, so it survives any call that a row adds.
HALFWAY = shared({0: "1/2", 1: "1/2"})
STEP = script(vectors=[HALFWAY, SPARE])
STATEMENT = {
    "format": FORMAT,
    "about": {"method": "by_hand", "hyper": {}, "measure": "distance"},
    "problem": dict.fromkeys((*CONSTANTS, "mixing"))
    | {"functions": "smooth_strongly_convex", "L": "1", "mu": "0", "n": "2", "sigma2": "1"},
    "start": [1, 0],
    "steps": [STEP],
    "measure": DISTANCE,
    "take": "last",
    "lag": 0,
}
V = {"factor": "9/10", "products": [[0, 0, "1"]], "values": []}
PROOF = {
    "spans": [[[[1, "1"]]], [[[1, "1"]]]],
    "features": script(vectors=[OFFSET]),
    "functions": [V],
    "multipliers": {"above": [], "start": [[["initial", "1"]]], "descent": [[]]},
}
RATE = STATEMENT | PROOF | {"bound": {"factor": "9/10", "constant": "1", "offset": "0", "floor": "0"}}

GAMMA, GAMMA_IN_BOX = parameter("gamma", "1/(4*L)", unit=-1), ["from below", "gamma", "v", "1/4"]
THEOREM = changed(
    STATEMENT,
    {
        "problem.L": "L",
        "problem.sigma2": "sigma2",
        "parameters": [GAMMA],
        "bound": {"factor": "1 - gamma*L", "start": {"D": "1"}, "floor": {}},
        "pieces": [PROOF | {"steps": [GAMMA_IN_BOX], "bases": [], "functions": [V | {"factor": "1 - gamma"}]}],
    },
)

LOCAL_GRAD = ["grad", SPARE]


def local_steps(row, at=SPARE):
    """The change to a local step that gives the spare place this row, and a last step that also moves the model."""
    return {"steps": [script([["grad", at]], [model, own(row)]) for model in (X, HALFWAY)]}


def pulled_to_the_model(fade, step="-gamma", end=HALFWAY):
    """The change to a summed round whose local steps pull the spare place to the model.  Both end at one point."""
    row = {2: fade, 3: step}
    pulled = [shared({1: f"1 - {fade}"} | row)[0], deviation(row)[1]]
    steps = [script([LOCAL_GRAD], [X, pulled]), script([LOCAL_GRAD], [end, end])]
    return {"start": [1, 1], "steps": steps, "summed": ["H", "1"]}
