"""The one door of the search: which theorems are tried, in which order, and with how much of the time."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.theory.lyapunov._find_theorem.every_h import for_every_H
from verify_rates.theory.lyapunov._find_theorem.fixed_integers import at_several, integer_of, within_reach
from verify_rates.theory.lyapunov._find_theorem.parameters import shared_names
from verify_rates.theory.lyapunov._find_theorem.search import Clock, Finding, best_finding
from verify_rates.theory.lyapunov._find_theorem.sharper import sharper
from verify_rates.theory.lyapunov._find_theorem.sketch import Sketch
from verify_rates.theory.lyapunov._prove_theorem.barrier import load_solver
from verify_rates.theory.lyapunov._prove_theorem.statement import NoProof
from verify_rates.theory.lyapunov.proof.rate_program import Take
from verify_rates.theory.symbolic.assumptions._table import CONSTANTS
from verify_rates.theory.worst_case.question import Question
from verify_rates.theory.worst_case.solution import one_thread


class Found(NamedTuple):
    """A theorem or a conjecture.  If H or tau stays a number, ``several`` has the theorems by its value."""

    finding: Finding
    several: Mapping[int, Finding]


def _unit_question(question: Question) -> Question:
    """With L = 1.  Of a compressor that is unbiased and contractive, the first property is kept."""
    setting = question.setting
    delta = None if setting.omega is not None else setting.delta
    gamma = question.hyper._asdict()["gamma"] * setting.L
    question = replace(question, hyper=question.hyper._replace(gamma=gamma))
    if setting.downlink and setting.downlink.omega is not None:
        question = question.assuming(downlink=setting.downlink._replace(delta=None))
    scaled = {name: c / setting.L**row.unit for name, row in CONSTANTS.items() if row.unit and (c := row.of(setting))}
    return question.assuming(**scaled, delta=delta)


def first_sketch(question: Question, take: Take, one_matrix: bool) -> Sketch:
    """Without further parameters.  Unsupported for a step that cannot be read in letters."""
    unit = _unit_question(within_reach(question))
    sketch = Sketch(unit, take, one_matrix=one_matrix, scales_mu=bool(question.setting.pl))
    for shared in shared_names(sketch):
        raise Unsupported(f"a formula uses {shared} for the problem; give the method's {shared} another name")
    sketch.require_readable()
    return sketch


def search(question: Question, take: Take, one_matrix: bool, seconds: float) -> Found:
    """Within so many seconds of CPU time.  NoProof if there is not even a conjecture."""
    sketch = first_sketch(question, take, one_matrix)
    load_solver()
    with one_thread():
        return _best(sketch, Clock(seconds))


def _best(sketch: Sketch, clock: Clock) -> Found:
    name = integer_of(sketch.question)
    if name == "H":
        with suppress(NoProof, Unsupported):
            if (finding := for_every_H(sketch, clock)).certificate:
                return Found(sharper(finding, clock), {})
    finding = best_finding(sketch, clock)
    if not finding.certificate:
        return Found(finding, {})
    several = dict(at_several(finding, name, clock)) if name and name not in finding.sketch.values else {}
    return Found(sharper(finding, clock), dict(sorted(several.items())))
