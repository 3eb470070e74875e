"""The entry of the search for a theorem: which stages run, in which order, and with how much of the time.

The ``WorstCaseQuestion`` is a method with the user's numbers and a class of problems.  The result says that for
``gamma <= limit``, the error is at most a term that falls with k, plus a *floor* that does not.

1. A theorem for every number H of local steps, if the method has any.  Otherwise, or if none is found, at the given H.
2. In either, as many numbers as possible become parameters (``most_parameters.py``).  So the given delta = 0.1 becomes
   any delta in (0, 1].  The delay tau is one of these numbers.
3. Only then the floor gets a lower order (``lower_floor.py``), and the step gets longer (``longer_steps.py``).
4. If H or tau has kept its value, the same theorem is proved at other values of it.
5. A step size of the server becomes a parameter (``server_step.py``).
6. The constants are improved (``constants.py``).
7. Last, terms get factors such as 1 - delta, so that they vanish with their cause (``vanishing_terms.py``).

Each stage after the second returns the theorem that it was given, unless it has proved a better one.  To *widen* a
theorem is to give it more parameters, and to *sharpen* it is stage 3.  A ``Template`` is a choice of the parameters.  A
``Finding`` is a theorem if it has a certificate, and else a conjecture.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from functools import partial
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._unused_arguments import unused_parts
from verify_rates.theory._lyapunov.find_theorem.constants import improve_constants
from verify_rates.theory._lyapunov.find_theorem.every_h import add_drift_factor, sum_local_steps
from verify_rates.theory._lyapunov.find_theorem.fixed_integers import (
    prove_at_several_values,
    shrink_large_integers,
    varied_integer,
)
from verify_rates.theory._lyapunov.find_theorem.longer_steps import lengthen_steps
from verify_rates.theory._lyapunov.find_theorem.lower_floor import lower_floor
from verify_rates.theory._lyapunov.find_theorem.most_parameters import ParameterSearch
from verify_rates.theory._lyapunov.find_theorem.parameters import clashing_names
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.find_theorem.second_scale import set_scales
from verify_rates.theory._lyapunov.find_theorem.server_step import add_server_step
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.find_theorem.vanishing_terms import add_vanishing_factors
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.barrier import load_solver
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._symbolic.assumptions.table import CONSTANTS
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.solution import one_thread

TIME_FOR_EVERY_H = 0.7  # of the total time; the rest is for the theorem at one H


class SearchResult(NamedTuple):
    """The best theorem that was found, or else a conjecture.

    Attributes
    ----------
    several : if H or tau keeps its value, the theorems at several values of it.
    fixed : for each number that has not become a parameter, the reason.
    conjecture : one with more parameters than the theorem.
    """

    finding: Finding
    several: Mapping[int, Finding]
    fixed: Mapping[str, str] = {}
    conjecture: Finding | None = None


def search(template: Template, clock: Clock) -> SearchResult:
    """Run all stages, or only 1, 2 and 5 beside a theorem of lemmas.  Raise NoProof without even a conjecture."""
    load_solver()
    with one_thread():
        clock.start()  # only now, since loading the solver may have to compile it
        result = _add_server_step(_find_for_every_h_or_one(template, clock), clock)
        if template.for_lemmas:
            return result
        return result._replace(finding=add_vanishing_factors(improve_constants(result.finding, clock), clock))


def first_template(question: WorstCaseQuestion, take: Take, one_matrix: bool) -> Template:
    """Return the template with L = 1 and no extra parameters.  Raise Unsupported if the step can have no theorem.

    ``take`` says whether the last state or a mean is bounded, and ``one_matrix`` that all rounds have the same matrix.
    """
    scaled = _scale_to_unit_smoothness(shrink_large_integers(question))
    if scaled.setting.sigma2 and unused_parts(["noise"], scaled.method):  # the printed theorem will not assume it
        scaled = scaled.assuming(sigma2=Fraction(0))
    # Under the PL condition, mu is a parameter like any other, and may occur with any power.
    template = Template(scaled, take, one_matrix=one_matrix, scales_mu=bool(question.setting.pl))
    if clashes := clashing_names(template):
        name = clashes[0]
        raise Unsupported(f"a formula uses {name} for the problem; give the method's {name} another name")
    return set_scales(template, question)  # a step that clips or normalises has a second scale beside L


def _scale_to_unit_smoothness(question: WorstCaseQuestion) -> WorstCaseQuestion:
    """Return the question for f/L.  A compressor that is both unbiased and contractive only counts as unbiased."""
    setting = question.setting
    if gamma := question.hyper._asdict().get("gamma"):
        question = replace(question, hyper=question.hyper._replace(gamma=gamma * setting.L))
    if setting.downlink and setting.downlink.omega is not None:
        question = question.assuming(downlink=setting.downlink._replace(delta=None))
    constants = {}
    for name, constant in CONSTANTS.items():
        if constant.unit and (value := constant.of(setting)):
            constants[name] = value / setting.L**constant.unit
    return question.assuming(**constants, delta=setting.delta if setting.omega is None else None)


def _find_for_every_h_or_one(template: Template, clock: Clock) -> SearchResult:
    """Run stage 1, which has the stages 2 to 4 inside."""
    if varied_integer(template.question) != "H":
        return _widen_and_sharpen(ParameterSearch(template), clock)
    try:
        for_every_h = ParameterSearch(sum_local_steps(template))
    except Unsupported as refusal:
        why = str(refusal).removesuffix(RateKind.EVERY_H.instead).strip()  # its advice is what happens next
    else:
        with suppress(NoProof):
            result = _widen_and_sharpen(for_every_h, clock.during(Stage.EVERY_H), TIME_FOR_EVERY_H)
            if result.finding.certificate:
                # One local step has no drift, so try to put the factor 1 - 1/H before the terms that it causes.
                return result._replace(finding=add_drift_factor(result.finding, clock))
        why = for_every_h.last_failure
    result = _widen_and_sharpen(ParameterSearch(template), clock)
    return result._replace(fixed={"H": why, **result.fixed})


def _widen_and_sharpen(search: ParameterSearch, clock: Clock, time_fraction: float = 1.0) -> SearchResult:
    """Run the stages 2 to 4.  A first theorem must be found within this fraction of the time."""
    until_first_theorem = clock.fraction_of_total(time_fraction)
    first = search.find_first(until_first_theorem, clock)
    widen = partial(search.widen, first, clock if first.certificate else until_first_theorem)
    widest = clock.refund_if_none(widen) or first  # a failed attempt does not count against the time limit
    if not widest.certificate or search.template.for_lemmas:
        return SearchResult(widest, {}, search.fixed_numbers(widest))

    sharpening = clock.for_sharpening()
    best = lengthen_steps(lower_floor(widest, sharpening), sharpening)

    several = {}
    question = search.template.question
    name = varied_integer(question)
    if name and name not in widest.template.values and question.setting.summed is None:  # H or tau is no parameter
        several = dict(sorted(prove_at_several_values(widest, name, clock)))
    return SearchResult(best, several, search.fixed_numbers(best), search.wider_conjecture(best))


def _add_server_step(result: SearchResult, clock: Clock) -> SearchResult:
    """Run stage 5, for the theorem and for those at other values of H or tau together."""
    if not result.finding.certificate:
        return result
    (finding, *others), fixed = add_server_step([result.finding, *result.several.values()], clock)
    several = dict(zip(result.several, others, strict=True))
    return SearchResult(finding, several, {**result.fixed, **fixed}, result.conjecture)
