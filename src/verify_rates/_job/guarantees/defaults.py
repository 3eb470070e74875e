"""Tell a user if the defaults switch a method's idea off, as H = 1 and beta = 0 turn SlowMo into plain SGD."""

from dataclasses import replace

import numpy as np

from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.times import steps_per_round
from verify_rates._runs import repeated
from verify_rates._support.lists import join_with_and
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers.method import _BuiltIn, get_method

USUAL = {"H": 8, "tau": 2}  # unless the method names its own
PROBE_STEPS, ROUNDING = 6, 1e-9


def remark_on_defaults(asked: Experiment, setup: Setup) -> list[str]:
    """``asked`` tells which values the user has given."""
    given = asked.question.own_values
    method, off = setup.method, {"H": 1}
    usual = {name: value for name, value in (USUAL | dict(method.usual)).items() if not isinstance(value, str)}
    idle = [name for name in usual if name not in given and setup.hyper.get(name) == off.get(name, 0)]
    if "H" in method.hyper._fields and "tau" in idle:  # with local steps, a delay is an option and no usual value
        idle.remove("tau")
    if not idle or not method.program.ours or steps_per_round(setup) > 1:
        return []
    if _is_plain_sgd(setup):
        effect = "is plain SGD"
    elif "H" in idle:
        effect = "takes no local steps"
    else:
        return []
    defaults = join_with_and(f"{name} = {setup.hyper[name]:g}" for name in idle)
    values = " ".join(f"{name}={usual[name]:g}" for name in idle)
    return [f"with the default {defaults}, {method.title or method.name} {effect}; a usual choice is {values}"]


def _is_plain_sgd(setup: Setup) -> bool:
    """Compare the first steps with those of SGD on the same samples."""
    has_links = setup.compressor or setup.topology or any(map(setup.options.get, ("sampled", "delays")))
    if has_links or has_terms(setup.problem) or "x" not in setup.method.kinds or "gamma" not in setup.hyper:
        return False
    if any(isinstance(value, list) for value in setup.hyper.values()):
        return False
    sgd = replace(setup, method=get_method(_BuiltIn("gd")), hyper={"gamma": setup.hyper["gamma"]})
    options = {"seeds": 1, "engine": "numpy"}
    own, plain = (
        repeated(one, steps=PROBE_STEPS, measure="loss", every=PROBE_STEPS, **options).final["x"][0] - setup.x0
        for one in (setup, sgd)
    )
    return bool(np.abs(own - plain).max() < ROUNDING * np.abs(plain).max())
