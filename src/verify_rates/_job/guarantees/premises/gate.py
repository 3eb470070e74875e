"""No bound is shown for an experiment before these tests have passed.  Each raises ``Refuted`` with its finding."""

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace

import numpy as np

from verify_rates._job.experiment.costs import Cost
from verify_rates._job.guarantees.assumptions import Refuted, problem_as_run
from verify_rates._job.guarantees.premises import compressors, costs, graphs, replay
from verify_rates._job.guarantees.premises.certificate import Premises, as_number
from verify_rates._support.progress import doing
from verify_rates.problems._assumed.faults import find_fault, find_fault_of_letters
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._worker_weights import has_weights, weights_of
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement


def require_no_fault(faults: Iterable[str]) -> None:
    for fault in filter(None, faults):
        raise Refuted(fault)


def require_fit(bounds: Iterable[Rate], setup: Setup) -> None:
    """Test that the experiment is one of those that the bounds are about, at the values that each has chosen."""
    for proved in bounds:
        doing("testing the bound's constants")
        premises = Premises.of(proved)
        chosen = {name: value for name, value in proved.hyper.items() if isinstance(value, int | float)}
        at_values = replace(setup, hyper={**setup.hyper, **chosen})
        require_no_fault(
            itertools.chain(
                _of_problem(premises, proved, at_values),
                compressors.find_faults(premises, setup),
                graphs.find_faults(premises, setup),
                replay.find_faults(premises, proved, at_values),
            )
        )


def _of_problem(premises: Premises, proved: Rate, setup: Setup) -> Iterator[str]:
    problem = problem_as_run(setup)
    yield _of_weights(premises, problem)
    if (workers := premises.number("n")) not in (None, 1, problem.n):
        yield f"the bound assumes n = {workers:g}, but there are {problem.n} workers"
    assumed, start = premises.assumed(problem.n), proved.statement["initial_value"]
    has_minimiser = Statement(proved.statement).has_minimiser
    if "norm of x_0" in premises.fields or Key.COPIES in proved.statement:
        further = (1.0 if has_minimiser else (assumed.L or 0) / 2) * float(setup.x0 @ setup.x0)
        start = start - further + 8 * np.finfo(float).eps * further
    assumed = assumed._replace(D=start) if has_minimiser else assumed._replace(F0=start)
    yield find_fault(problem, setup.x0, assumed)
    for other in premises.problem.get("others", []):
        yield from _of_further_term(Premises({"problem": other}), setup)


def _of_weights(premises: Premises, problem: Oracle) -> str:
    if not has_weights(problem) or premises.is_pooled(problem.n):
        return ""
    if "weight_range" not in premises.problem:
        return "the bound assumes equal workers, but these have weights"
    low, high = map(as_number, premises.problem["weight_range"])
    shares = weights_of(problem) / problem.n
    if low <= shares.min() and shares.max() <= high:
        return ""
    return f"the bound assumes weights from {low:g} to {high:g}, but they are {shares.min():g} to {shares.max():g}"


def _of_further_term(stated: Premises, setup: Setup) -> Iterator[str]:
    name, L, mu = stated.problem["name"], stated.number("L"), stated.number("mu")
    for term in vars(setup.problem)["terms"][name]:
        if (L is not None and L < term.L * (1 - compressors.RTOL)) or (mu or 0) > term.mu * (1 + compressors.RTOL):
            yield f"the bound assumes other constants of the term {name} than its L = {term.L:g} and mu = {term.mu:g}"


def require_true_costs(setup: Setup, network: costs.Network, cost_after: Callable[[float], Cost]) -> set[str]:
    """Test what an answer charges for so many steps against the exchanges that the step makes.

    Return the units in which a factor of 2 would have been found.
    """
    comparisons = costs.compare(setup, network, cost_after)
    require_no_fault(one.fault for one in comparisons)
    return {one.unit for one in comparisons if one.is_sharp}


def require_true_letters(letters: Mapping[str, float | None], setup: Setup, *, per_worker: bool) -> None:
    """Test the values that the letters of a theorem or a claim get in this experiment."""
    require_no_fault([find_fault_of_letters(setup.problem, setup.x0, letters, per_worker=per_worker)])
    compressor, d = setup.compressor, setup.problem.d
    if compressor is not None and not isinstance(compressor, TwoWay):
        require_no_fault(compressors.find_fault(compressor, d, *item) for item in compressor.constants(d).items())
    topology, rho = setup.topology, letters.get("rho")
    if topology is not None and rho is not None and topology.n > 1 and len(topology.members) == 1:
        is_symmetric = np.array_equal(topology.members[0], topology.members[0].T)
        require_no_fault([graphs.find_fault(topology, -(rho**0.5), rho**0.5)] if is_symmetric else [])
