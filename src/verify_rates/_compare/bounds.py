"""The bound of a method: a theorem or a claim in letters, or else ``rate`` at numbers."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import partial

import sympy as sp

from verify_rates._compare.kept import Kept
from verify_rates._compare.question import Entry
from verify_rates._compare.result import Statement
from verify_rates._compare.runner import MEASURES, TAKES, Promise, Runner, Settings, error_in_words, hyper_of, lag_of
from verify_rates._compare.testbeds import Testbed
from verify_rates._compare.words import condition_in_words
from verify_rates.errors import Unsupported, UsageError
from verify_rates.guaranteed._laws import law_for
from verify_rates.guaranteed.assumptions import ClassOfRun, Unmet, class_of
from verify_rates.solvers.engine.history import Setup
from verify_rates.solvers.topologies import get_topology
from verify_rates.support._progress import shown
from verify_rates.theory._seconds.answer import InSeconds
from verify_rates.theory._seconds.law import Law, renamed
from verify_rates.theory._seconds.network import Network
from verify_rates.theory._seconds.proved import law_of_theorem
from verify_rates.theory.lyapunov._job import NONLINEAR_WORDS
from verify_rates.theory.lyapunov._prove_theorem.statement import symbol
from verify_rates.theory.lyapunov._state_theorem.theorem import theorem_of
from verify_rates.theory.lyapunov.rate import rate
from verify_rates.theory.symbolic.assumptions._record import Key

LATEX = {"sigma2": r"{\sigma^2}", "zeta2_star": r"{\zeta_\star^2}", "zeta2_sup": r"{\zeta^2}"}
UNDERSTOOD = {"0 < delta", "delta <= 1", "0 < mu", "mu > 0", "mu <= L", "1 <= n", "1 <= H", "0 <= -1 + 1/delta"}
MEANS = {"mean": " over the starts of the rounds", "mean_of_steps": " over the steps"}
TRIAL_STEP = 1e-3  # over L and the steps under way; where it has no rate, no step size is searched
BOUNDED_STEPS = NONLINEAR_WORDS - {"operate"}
BEYOND_LETTERS = {"topology": "gossip", "sampled": "sampled workers"}  # arguments of runs


def law_of(entry: Entry, bed: Testbed, runs: Mapping[str, object], seconds: float | None, kept: Kept) -> Law:
    """The claim about the method, or its own theorem.  Unsupported says why there is none in letters."""
    for name in BEYOND_LETTERS.keys() & runs.keys():
        raise Unsupported(f"compare takes no bound in letters for {BEYOND_LETTERS[name]}")
    if NONLINEAR_WORDS & entry.words and not entry.claim_on(bed):
        raise Unsupported("a step with nonlinear words has no theorem in letters")
    if "L" not in bed.values or "sigma2" not in bed.values:
        raise Unsupported(f"{bed.problem.name} has no finite L or no bound on its noise")
    kind = "strong" if bed.convex else "nonconvex"
    try:
        law = law_for(entry.method, kind, entry.hyper, claim=entry.claim_on(bed), seconds=0)
    except Unsupported:
        if entry.claim_on(bed) or seconds == 0:
            raise
        law = _searched(entry, kind, seconds, kept)
    measure = getattr(law.measure, "__name__", law.measure)
    if measure not in MEASURES or MEASURES[measure].first not in bed.values:
        raise Unsupported(f"its bound is on {measure}, and compare measures a distance, a gap or a gradient")
    if law.take not in TAKES:
        raise Unsupported(
            f"the bound of {entry.label} is on its {law.take.replace('_', ' ')}, which compare does not follow"
        )
    known = {*bed.values, *entry.settings, *entry.method.hyper._fields}
    for letter in sorted(set(law.letters) - known):
        raise Unsupported(f"its bound needs {letter}, which has no finite value on {bed.problem.name}")
    return law


def _searched(entry: Entry, kind: str, seconds: float | None, kept: Kept) -> Law:
    """The certificate that a search finds is kept, and checked when it is read.  A failure is kept as its reason."""

    @shown("compare")  # its best answer so far leaves the bar with it
    def search() -> dict[str, object] | str:
        try:
            theorem = law_for(entry.method, kind, entry.hyper, seconds=seconds).theorem
        except Unsupported as why:
            return str(why)
        assert theorem and theorem.certificate
        return theorem.certificate

    found = kept.get(["theorem", entry.label, kind, seconds], search)
    if isinstance(found, str):
        raise Unsupported(found)
    law = law_of_theorem(theorem_of(found, entry.method)).with_hyper(entry.hyper)
    assert law is not None  # the search has tried the same
    return law


def statement_of(law: Law, network: Network) -> Statement:
    """The law and its order in seconds, as text and as LaTeX."""
    in_seconds = InSeconds(law, network)
    try:
        order, remarks = in_seconds.formula_in_latex, in_seconds.latex().blocks[-1].latex()
    except Unsupported:
        order, remarks = "", ""
    bound, bound_latex = (_bound(law, latex) for latex in (False, True))
    region, region_latex = (_region(law, latex) for latex in (False, True))
    quantity = error_in_words(law.measure, law.take) + MEANS.get(law.take, "")
    compressor = "unbiased" if law.unbiased else "contractive" if "delta" in law.settings else ""
    return Statement(quantity, compressor, bound, region, str(in_seconds), bound_latex, region_latex, order, remarks)


def _written(formula: sp.Basic, latex: bool) -> str:
    names = {letter: LATEX[str(letter)] for letter in formula.free_symbols if str(letter) in LATEX}
    return sp.latex(formula, symbol_names=names) if latex else str(formula)


def _at_server_step(law: Law, formula: sp.Expr) -> sp.Basic:
    """A formula of the law's theorem.  The letter may be printed, since the region gives its value."""
    name = law.theorem.server_step if law.theorem else ""
    return renamed(formula, {name: law.hyper[name]} if name in law.hyper else {})


def _bound(law: Law, latex: bool) -> str:
    if law.theorem and law.bound == _at_server_step(law, law.theorem.expression):
        return " + ".join(law.theorem.bound.terms(latex))
    terms = sorted(sp.Add.make_args(law.bound), key=lambda term: (not term.has(symbol("k")), str(term)))
    bound = " + ".join(_written(term, latex) for term in terms)
    if law.has_constants:
        return bound
    return rf"O\Bigl({bound}\Bigr)" if latex else f"O({bound})"


def _region(law: Law, latex: bool) -> list[str]:
    """The limit of the step size, and the conditions that do not go without saying."""
    is_as_stated = law.theorem and law.limit == _at_server_step(law, law.theorem.limit)
    limit = law.theorem.bound.limit(latex) if law.theorem and is_as_stated else _written(law.limit, latex)
    conditions = [condition for condition in law.conditions if str(condition) not in UNDERSTOOD]
    if law.first != 1:
        firsts = [first for first in sp.Max.make_args(law.first) if first != 1]
        conditions += [sp.Ge(sp.Symbol("k"), first, evaluate=False) for first in firsts]
    conditions += [sp.Eq(sp.Symbol(name), value, evaluate=False) for name, value in law.hyper.items()]
    texts = [_written(one, latex) if latex else condition_in_words(one) for one in conditions]
    return [rf"\gamma \le {limit}" if latex else f"gamma <= {limit}", *texts]


def promise_of_rate(runner: Runner, bed: Testbed, settings: Settings, eps: float, at: Promise | None) -> Promise:
    """What ``rate`` proves at the testbed's numbers: at its best step size, or made for the run ``at``."""

    @shown("compare")
    def proved() -> list[float]:
        hyper = hyper_of(settings)
        gamma = at.gamma if at else TRIAL_STEP / (bed.values.get("L", 1.0) * lag_of(settings))
        of_run = _class_of(runner, bed, settings, gamma)
        take = "last" if runner.take == "best" else runner.take
        asked = partial(rate, measure=runner.measure, take=take, initial_value=of_run.start, **of_run.arguments)
        rounds = max(1, round(at.steps / settings.get("H", 1))) if at else None
        found = asked(runner.method, hyper | {"gamma": gamma}, rounds=rounds)
        if Key.COPIES in found.statement:
            raise Unsupported("copies of the model start at 0, so its D is not that of the testbed")
        if found.ok and at is None:
            found = asked(runner.method, hyper, target=eps)
        if not found.ok or "D" in found.statement:
            return [math.nan, math.inf]
        return [float(found.hyper["gamma"]), found.rounds_to(eps, of_run.start) * found.steps_per_round]

    try:
        return Promise(*runner.kept.get(runner.key("rate", bed, settings, eps, at), proved))
    except (Unmet, UsageError) as why:
        raise Unsupported(str(why)) from None


def _class_of(runner: Runner, bed: Testbed, settings: Settings, gamma: float) -> ClassOfRun:
    topology = runner.options.get("topology")
    setup = Setup(
        method=runner.method,
        hyper={**hyper_of(settings), "gamma": gamma},
        problem=bed.problem,
        compressor=runner.compressor(bed, settings),
        topology=None if topology is None else get_topology(topology, bed.problem.n),
        x0=bed.start,
        options=dict(runner.options),
        standard=frozenset(),
    )
    return class_of(setup)
