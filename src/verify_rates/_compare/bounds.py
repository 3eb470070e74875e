"""The bound of a method: a theorem or a claim in letters, or else ``rate`` at numbers."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import partial

import sympy as sp

from verify_rates._compare.question import Entry
from verify_rates._compare.result import Statement
from verify_rates._compare.runner import MEASURES, Promise, Runner, Settings, error_in_words, hyper_of
from verify_rates._compare.testbeds import Testbed
from verify_rates.errors import Unsupported, UsageError
from verify_rates.guaranteed._laws import law_for
from verify_rates.guaranteed.assumptions import Unmet, class_of
from verify_rates.solvers.engine.history import Setup
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._seconds.answer import InSeconds
from verify_rates.theory._seconds.law import Law
from verify_rates.theory._seconds.network import Network
from verify_rates.theory.lyapunov._prove_theorem.statement import symbol
from verify_rates.theory.lyapunov.rate import rate

LATEX = {"sigma2": r"{\sigma^2}", "zeta2_star": r"{\zeta_\star^2}", "zeta2_sup": r"{\zeta^2}"}
BEYOND_LETTERS = {"topology": "a graph", "sampled": "sampled workers"}  # arguments of runs
SHARPER = 5  # a rate at numbers needs about so many times fewer rounds than a theorem in letters


def law_of(entry: Entry, bed: Testbed, runs: Mapping[str, object], seconds: float | None) -> Law:
    """The claim about the method, or its own theorem.  Unsupported says why there is none in letters."""
    for name in BEYOND_LETTERS.keys() & runs.keys():
        raise Unsupported(f"a bound in letters is not compared for {BEYOND_LETTERS[name]}")
    if "L" not in bed.values or "sigma2" not in bed.values:
        raise Unsupported(f"{bed.problem.name} has no finite L or no bound on its noise")
    kind = "strong" if bed.convex else "nonconvex"
    law = law_for(entry.method, kind, dict(entry.hyper), claim=entry.claim_on(bed), seconds=seconds)
    measure = getattr(law.measure, "__name__", law.measure)
    if measure not in MEASURES or MEASURES[measure].first not in bed.values:
        raise Unsupported(f"its bound is on {measure}, and compare measures a distance, a gap or a gradient")
    known = {*bed.values, *entry.settings, *entry.method.hyper._fields}
    for letter in sorted(set(law.letters) - known):
        raise Unsupported(f"its bound needs {letter}, which has no finite value on {bed.problem.name}")
    return law


def statement_of(law: Law, network: Network) -> Statement:
    """The law and its order in seconds, as text and as LaTeX."""
    in_seconds = InSeconds(law, network)
    try:
        order = in_seconds.formula_in_latex
        letters = [f"{name} = {value}" for name, value in in_seconds.abbreviations_in_latex.items() if name != "N"]
    except Unsupported:
        order, letters = "", []
    (bound, limit), (bound_latex, limit_latex) = (_written(law, latex) for latex in (False, True))
    quantity = error_in_words(law.measure, law.take)
    conditions = [str(condition) for condition in law.conditions]
    conditions += [f"{name} = {value}" for name, value in law.hyper.items()]
    return Statement(quantity, bound, limit, conditions, str(in_seconds), bound_latex, limit_latex, order, letters)


def _written(law: Law, latex: bool) -> tuple[str, str]:
    """The bound, and the limit of the step size."""
    if law.theorem:
        return " + ".join(law.theorem.bound.terms(latex)), law.theorem.bound.limit(latex)
    names = {symbol(name): text for name, text in LATEX.items()}
    write = partial(sp.latex, symbol_names=names) if latex else str
    terms = sorted(sp.Add.make_args(law.bound), key=lambda term: (not term.has(symbol("k")), str(term)))
    bound = " + ".join(map(write, terms))
    if not law.has_constants:
        bound = rf"O\Bigl({bound}\Bigr)" if latex else f"O({bound})"
    return bound, write(law.limit)


def promise_of_rate(runner: Runner, bed: Testbed, settings: Settings, eps: float, at: Promise | None) -> Promise:
    """What ``rate`` proves at the testbed's numbers: at the step size of ``at``, or else at its best one."""

    def proved() -> list[float]:
        hyper = hyper_of(settings) | ({"gamma": at.gamma} if at else {})
        topology = runner.options.get("topology")
        setup = Setup(
            runner.method,
            {"gamma": 0.1, **hyper},
            bed.problem,
            runner.compressor(bed, settings),
            None if topology is None else get_topology(topology, bed.problem.n),
            bed.start,
            dict(runner.options),
            frozenset(),
        )
        of_run = class_of(setup)
        goal = {"rounds": max(1, round(at.steps / settings.get("H", 1) / SHARPER))} if at else {"target": eps}
        take = "last" if runner.take == "best" else runner.take
        found = rate(
            runner.method,
            hyper,
            measure=runner.measure,
            take=take,
            initial_value=of_run.start,
            **goal,
            **of_run.arguments,
        )
        if not found.ok or "D" in found.statement:
            return [math.nan, math.inf]
        return [float(found.hyper["gamma"]), found.rounds_to(eps, of_run.start) * found.steps_per_round]

    try:
        return Promise(*runner.kept.get(runner.key("rate", bed, settings, eps, at), proved))
    except (Unmet, UsageError) as why:
        raise Unsupported(str(why)) from None
