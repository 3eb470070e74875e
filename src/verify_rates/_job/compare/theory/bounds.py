"""Find the bound of a method for all parameters, and write it as text and LaTeX.

Such a bound (the class ``Law``) is a formula for the error after k rounds, with a limit on the step size.
``find_bound`` takes the user's claim, a stored theorem, or one that is searched now.  It then makes sure that the
problem, the compressor, the graph and the sample give a value to every symbol, such as L, sigma2 and delta.  If not, it
returns the reason in place of a formula, or raises it for a claim.

A theorem is proved by us, and a claim comes from a paper or from the user.  ``entry`` is the method as the user has
written it, ``task`` the problem, and ``messages`` the compressor.  The seconds of the worst case and the verdict are
both computed from the bound that is found here.
"""

import math
import statistics
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
import sympy as sp

from verify_rates._job.compare.answer.result import Statement
from verify_rates._job.compare.theory.bounded_method import BoundedMethod
from verify_rates._job.guarantees.measured.laws import Sizes, law_at, law_for, of_sample
from verify_rates._job.pricing.messages import CONTRACTIVE, UNBIASED, Messages
from verify_rates._job.pricing.number_formats import format_condition
from verify_rates._job.pricing.settings import Settings
from verify_rates._job.tuning.question.entries import Entry
from verify_rates._job.tuning.question.error_measures import MEASURES, TAKES, describe_error
from verify_rates._job.tuning.question.plan import Plan
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.progress import shown
from verify_rates.errors import Unsupported
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.topologies import get_topology
from verify_rates.solvers.topologies.switching import Switching
from verify_rates.theory._lyapunov.job import NONLINEAR_WORDS
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol
from verify_rates.theory._lyapunov.rounds.combinations import RateKind, require_words
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import leading_theorem
from verify_rates.theory._symbolic.scripts.script import Word
from verify_rates.theory._time_complexity.answer import InSeconds
from verify_rates.theory._time_complexity.law import COUNTS, Law, renamed
from verify_rates.theory._time_complexity.step_price import StepPricer

LATEX = {"sigma2": r"{\sigma^2}", "zeta2_star": r"{\zeta_\star^2}", "zeta2_sup": r"{\zeta^2}"}
OBVIOUS_CONDITIONS = {"0 < delta", "delta <= 1", "0 < mu", "mu > 0", "mu <= L", "1 <= n", "1 <= H", "0 <= -1 + 1/delta"}
MEANS = {"mean": " over the starts of the rounds", "mean_of_steps": " over the steps"}
ROUNDING = 1e-9  # of a mixing matrix and its eigenvalues


def find_bound(entrant: Entrant, chosen: Sequence[Settings]) -> BoundedMethod:
    """Return the method with its claim or its theorem.  ``chosen`` has the settings of its tuned runs."""
    entry, task, plan = entrant.entry, entrant.task, entrant.plan
    claim = entry.claim_on(task)

    # A parameter with a list, as in beta=[0, 0.9], has the value that runs have chosen most often.  The `COUNTS` H
    # and tau stay symbols of the formula.
    hyper = {name: statistics.mode(choice[name] for choice in chosen) for name in entry.lists if name not in COUNTS}
    # A claim has the say over the defaults, unless the user has fixed them.
    left_to_claim = entry.method.hyper._field_defaults.keys() - entry.hyper.keys() if claim else set()
    hyper |= {name: value for name, value in entry.fixed.items() if name not in left_to_claim}

    try:
        if has_weights(task.problem):
            raise Unsupported("a theorem for all parameters needs weights=equal")
        formula = _find_formula(entry, hyper, task, plan, entrant.cache)
        messages = _choose_compressor(entrant, formula)
        constants = _compressor_constants(formula, messages, task)
        constants |= _graph_constants(formula, plan.run_options(entry).get("topology"), task)
        constants |= _sample_constants(formula, entry, plan)
        known = {*task.values, *constants, *formula.settings, *entry.method.hyper._fields}
        needed_symbols = set(formula.letters)
        if missing := needed_symbols - known:
            raise Unsupported(f"its bound needs {min(missing)}, which has no finite value on {task.problem.name}")
    except Unsupported as why:
        if claim:
            raise
        return BoundedMethod(entrant, hyper, origin=str(why).rstrip("."))

    covered = entrant if messages is entrant.messages else replace(entrant, messages=messages)
    return BoundedMethod(covered, hyper, formula, constants, origin=claim.id if claim else "")


def _choose_compressor(entrant: Entrant, formula: Law) -> Messages | None:
    """Return the compressor of the runs, unless the user has named none and a claim is about another class."""
    entry, task, own_compressor = entrant.entry, entrant.task, entrant.messages
    claim_may_choose = entry.claim_on(task) and entry.compressor is None
    if own_compressor and claim_may_choose and not _is_covered(formula, own_compressor, task):
        return Messages.of(UNBIASED if formula.unbiased else CONTRACTIVE, task.problem.d, own_compressor.is_mask)
    return own_compressor


def _is_covered(formula: Law, messages: Messages, task: Task) -> bool:
    """Return whether the compressor is in the bound's class.  For a sparsifier, the bound's delta must be k/d."""
    # A sparsifier is tested where it keeps the fewest entries.
    share = messages.nearest_deltas(task.problem.d, [0.0])[0] if messages.is_sparse else 1.0
    delta = messages.delta_in_bound(task.problem.d, share, formula.unbiased)
    return delta is not None and (math.isclose(delta, share) or not messages.is_sparse)


def _compressor_constants(formula: Law, messages: Messages | None, task: Task) -> dict[str, float]:
    """Return the constant of a compressor that is not tuned: its delta, or its absolute error Delta2."""
    if messages is None:
        return {}
    if "delta" not in formula.settings:
        constants = messages.compressor.constants(task.problem.d)
        return {"Delta2": constants["Delta2"]} if "Delta2" in constants else {}
    if not _is_covered(formula, messages, task):
        kind = "an unbiased" if formula.unbiased else "a contractive"
        raise Unsupported(f"its bound needs {kind} compressor, and {messages.description} is none")
    delta = messages.delta_in_bound(task.problem.d, 1.0, formula.unbiased)
    return {} if messages.is_sparse or delta is None else {"delta": delta}


def _sample_constants(formula: Law, entry: Entry, plan: Plan) -> dict[str, int]:
    """Return the values of the symbols for the number of workers that a step draws."""
    if plan.sampled is not None and "sampled" not in formula.letters:
        raise Unsupported(f"the bound of {entry.label} says nothing about sampled workers")
    return of_sample(formula.theorem, plan.sampled)


def _graph_constants(formula: Law, topology: object, task: Task) -> dict[str, float]:
    """Return the constant s: all eigenvalues of the mixing matrix but the largest lie in [-s, s]."""
    if topology is None:
        return {}
    graph = get_topology(topology, task.problem.n)
    if isinstance(graph, Switching) or not np.allclose(graph.W, graph.W.T, rtol=0, atol=ROUNDING):
        raise Unsupported(f"its bound is for one symmetric mixing matrix, which {graph.name} has not")
    if formula.theorem is None:
        raise Unsupported("compare reads no claim about gossip; `check` does")
    other_eigenvalues = np.linalg.eigvalsh(graph.W)[:-1]
    return {"s": float(np.abs(other_eigenvalues).max(initial=0) + ROUNDING)}


def _find_formula(entry: Entry, hyper: Settings, task: Task, plan: Plan, cache: Kept) -> Law:
    """Return the claim about the method, or its own theorem.  Unsupported says why there is none for all parameters."""
    if task.allocates:
        raise Unsupported("an allocation seeks no common minimiser, as a theorem assumes")
    seconds = plan.formula_seconds
    for name, constant in (("L", "L_max"), ("sigma2", "sigma2_sup")):
        if name not in task.values:
            raise Unsupported(f"a theorem needs the constant {constant}, which {task.problem.name} does not have")

    # A claim or a stored theorem needs no search, so it is asked for with 0 seconds first.
    kind = "strong" if task.convex else "nonconvex"
    sizes = Sizes(task.problem.n, plan.sampled, task.problem.d)
    try:
        formula = law_for(
            entry.method, kind, hyper, claim=entry.claim_on(task), seconds=0, sizes=sizes, any_delays=plan.any_delays
        )
    except Unsupported:
        if entry.claim_on(task) or seconds == 0 or plan.any_delays:
            raise
        _require_theorem_for_all_counts(entry)
        formula = _search_theorem(entry, hyper, kind, seconds, sizes, cache)

    measure = getattr(formula.measure, "__name__", formula.measure)
    # Runs must be able to measure the error: a norm of the gradient (`size_of`), or one with a known first value.
    if not (size_of(measure) or (measure in MEASURES and MEASURES[measure].first_symbol in task.values)):
        raise Unsupported(f"its bound is on {measure}, and compare measures a distance, a gap or a gradient")
    if formula.take not in TAKES:  # the iterates that it is about, such as the last one or the best one
        raise Unsupported(
            f"the bound of {entry.label} is on its {formula.take.replace('_', ' ')}, which compare does not follow"
        )
    return formula


def _require_theorem_for_all_counts(entry: Entry) -> None:
    """Refuse the search if H or tau is tuned, while the step allows a theorem for one value only.

    Such a theorem would be no bound for the tuned method, and ``rate`` serves each value.
    """
    # Masks and nonlinear operations, such as a clip, may rule that theorem out.  `require_words` then raises.
    operations = []
    if "masked" in entry.operations:
        operations.append(Word.MASKED)
    if NONLINEAR_WORDS & entry.operations:
        operations.append(Word.OPERATE)
    for name, kind in (("H", RateKind.EVERY_H), ("tau", RateKind.EVERY_TAU)):
        if name in entry.method.hyper._fields and name not in entry.fixed:
            require_words(kind, operations)


def _search_theorem(entry: Entry, hyper: Settings, kind: str, seconds: float | None, sizes: Sizes, cache: Kept) -> Law:
    """Search for a theorem.  Its certificate is cached, and checked when it is read.  A failure caches its reason."""

    @shown("compare")  # its best answer so far leaves the bar with it
    def search() -> dict[str, object] | str:
        try:
            theorem = law_for(entry.method, kind, hyper, seconds=seconds, sizes=sizes).theorem
        except Unsupported as why:
            return str(why)
        assert theorem and theorem.certificate
        return theorem.certificate

    found = cache.get_in_turn(["theorem", entry.method.name, hyper, kind, seconds, sizes], search)
    if isinstance(found, str):
        raise Unsupported(found)
    formula = law_at(leading_theorem(found, method=entry.method), hyper, sizes)
    assert formula is not None  # the search has tried the same
    return formula


def state_bound(formula: Law, network: StepPricer | None) -> Statement:
    """Write the bound as text and as LaTeX; with a network, also its order in seconds for sparse messages."""
    seconds = order = remarks = ""
    if network is not None:
        in_seconds = InSeconds(formula, network)
        seconds = str(in_seconds)
        with suppress(Unsupported):
            order, remarks = in_seconds.formula_in_latex, in_seconds.latex().blocks[-1].latex()
    bound, bound_latex = (_write_bound(formula, latex) for latex in (False, True))
    region, region_latex = (_write_conditions(formula, latex) for latex in (False, True))
    quantity = describe_error(formula.measure, formula.take) + MEANS.get(formula.take, "")
    if formula.unbiased:
        compressor = "unbiased"
    else:
        compressor = "contractive" if "delta" in formula.settings else ""
    return Statement(quantity, compressor, bound, region, seconds, bound_latex, region_latex, order, remarks)


def _write(expression: sp.Basic, latex: bool) -> str:
    names = {free: LATEX[str(free)] for free in expression.free_symbols if str(free) in LATEX}
    return sp.latex(expression, symbol_names=names) if latex else str(expression)


def _insert_server_step(formula: Law, expression: sp.Expr) -> sp.Basic:
    """Put the value of the server's step size into an expression of the theorem.

    If the result is the bound in use, the theorem can be printed as it is stated, since the conditions give that value.
    """
    name = formula.theorem.server_step if formula.theorem else ""
    return renamed(expression, {name: formula.hyper[name]} if name in formula.hyper else {})


def _write_bound(formula: Law, latex: bool) -> str:
    """Write the right side of the bound.  The terms that fall with the rounds k come first."""
    if formula.theorem and formula.bound == _insert_server_step(formula, formula.theorem.expression):
        return " + ".join(formula.theorem.bound.terms(latex))
    terms = sorted(sp.Add.make_args(formula.bound), key=lambda term: (not term.has(symbol("k")), str(term)))
    bound = " + ".join(_write(term, latex) for term in terms)
    if formula.has_constants:
        return bound
    return rf"O\Bigl({bound}\Bigr)" if latex else f"O({bound})"


def _write_conditions(formula: Law, latex: bool) -> list[str]:
    """Write the limit of the step size, and the conditions that do not go without saying."""
    if formula.theorem and formula.limit == _insert_server_step(formula, formula.theorem.limit):
        limit = formula.theorem.bound.limit(latex)
    else:
        limit = _write(formula.limit, latex)

    conditions = [condition for condition in formula.conditions if str(condition) not in OBVIOUS_CONDITIONS]
    if formula.first != 1:  # the bound holds only from some round on
        first_rounds = [first for first in sp.Max.make_args(formula.first) if first != 1]
        conditions += [sp.Ge(sp.Symbol("k"), first, evaluate=False) for first in first_rounds]
    conditions += [sp.Eq(sp.Symbol(name), value, evaluate=False) for name, value in formula.hyper.items()]

    if latex:
        relation = "=" if formula.sets_step else r"\le"
        return [rf"\gamma {relation} {limit}", *(_write(condition, latex) for condition in conditions)]
    relation = "=" if formula.sets_step else "<="
    return [f"gamma {relation} {limit}", *map(format_condition, conditions)]
