"""A lower bound on a method's steps: those that hard quadratics of the class force, even at the best step size.

The hard function has separate blocks of coordinates for its sources of error: start, noise and heterogeneity.  Each
block may take one of a few *shapes*, such as flat or steep.  So the error after k rounds is the sum over the blocks of
the largest error of any shape.  It is computed from a *stretch*, the matrices of k rounds in a row, and not sampled.

``_Search.best`` doubles k until some step size stays accurate, and then finds the lower binary digits of k.  ``zoomed``
does that on ever finer grids of the *place* ``log2(gamma L)``.  ``Forced.steps`` repeats the best run with slightly
perturbed (*shaken*) matrices, and refuses if rounding errors would decide the answer.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cache
from typing import NamedTuple

import numpy as np

from verify_rates._support.line_search import climbed
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._sampling import sample_size
from verify_rates.solvers._tracing.declarations import COINS
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.topologies import get_topology
from verify_rates.solvers.topologies.switching import Switching
from verify_rates.theory._quadratic.lower_bounds.coins import Coins
from verify_rates.theory._quadratic.lower_bounds.deterministic_errors import Linear
from verify_rates.theory._quadratic.lower_bounds.family import Family
from verify_rates.theory._quadratic.lower_bounds.question import OCTAVES, LowerBoundQuestion, Runs, Stretch
from verify_rates.theory._quadratic.two_group_moments import _shake
from verify_rates.theory._timeline.arguments import TopologySpec
from verify_rates.theory._timeline.tasks.periods import constants as steady
from verify_rates.theory._timeline.tasks.periods import period_steps, words_used

MOST_H = 4096
MOST_TAU = 64  # the cost grows with its cube
MEASURES = ("distance", "function_gap", "average_gap", "grad_norm", "round_grad_norm")
TAKES = ("last", "mean", "mean_of_steps")


COARSE = np.arange(6, -OCTAVES, -4.0)  # log2(gamma L) in the first pass
ZOOMS = (1, 1 / 4, 1 / 16)  # the spacing of each further pass, around the best step size so far
AROUND = np.arange(3, -4, -1)
SHORT_TAU = 4
LONG_TAU = 32  # from here on a step size is so costly that the search begins at the best one of the short delay
STAYS = 4  # a run has arrived when it is still accurate after so many times the rounds that it was not
DIGITS = 10  # binary ones, of the number of rounds
STEADY = 0.01  # a result counts only if rounding errors move it by less than this share


class _Found(NamedTuple):
    """The best of some step sizes.  The lesser of two is the better one.

    Attributes
    ----------
    needed : one round more than those after which the error is still above the accuracy.  It is infinite if the
        error has stopped falling, but not if the run was merely cut short.
    error : the last one that was computed.
    place : ``log2(gamma L)``.
    """

    needed: float
    error: float
    place: float


class Forced:
    """A method on a class of functions.  No theorem for that class can promise fewer steps than :meth:`steps`.

    The step sizes lie on a grid with the ratio 1.04 near the best one, so this is a computed bound and no proof.
    A refusal says nothing about the steps: the least seconds over the other settings may be too high for a lower edge.

    Parameters
    ----------
    constants : n and L; mu for strong convexity; sigma2, zeta2_star, zeta2_sup, D, F0 and G0.  See ``Family``.
    hyper : all but gamma.  H may be at most ``MOST_H``, and tau at most ``MOST_TAU``.
    delta : the compressor is contractive with this constant, or ``unbiased`` with ``omega = 1/delta - 1``.
    topology : gossip is as slow as on this graph.
    sampled : the workers that every step draws.
    measure, take : those of the theorem.

    Errors: Unsupported for a step that is not linear, or whose rounds differ, and past the limits.

    >>> Forced("gd", {"n": 1, "L": 1.0, "mu": 1 / 3, "D": 1.0}, {}).steps(1e-3)
    6.0
    """

    def __init__(
        self,
        method: str | Method,
        constants: Mapping[str, float],
        hyper: Mapping[str, float],
        delta: float | None = None,
        unbiased: bool = False,
        topology: TopologySpec = None,
        sampled: int | None = None,
        measure: str = "distance",
        take: str = "last",
    ) -> None:
        method = get_method(method)
        _check(method, hyper, measure, take)
        if delta is not None and not 0 < delta <= 1:
            raise UsageError(f"delta must be above 0 and at most 1, not {delta!r}.")
        numbers = steady(method, hyper)
        words = set(words_used(method, numbers))
        family = Family(constants, float(delta) if delta and "compress" in words else 1.0)
        is_sampled = sampled is not None and sample_size(sampled, family.n) < family.n
        question = LowerBoundQuestion(
            method=method,
            hyper=numbers,
            period=period_steps(method, numbers),
            family=family,
            measure=get_measure(measure),
            take=take,
            unbiased=unbiased,
            mixing=0.0 if words.isdisjoint({"gossip", "push"}) else _mixing(topology, family.n),
            sampled=sampled if is_sampled else None,
        )
        has_coins = is_sampled or (unbiased and family.delta < 1) or not COINS.isdisjoint(words)
        self._system = Coins(question) if has_coins else Linear(question)

    @np.errstate(all="ignore")
    def steps(self, eps: float) -> float:
        """The steps, in whole rounds, before the error can stay at most eps.  Infinite if it does at no step size."""
        if not 0 < eps < math.inf:
            raise UsageError(f"the accuracy must be a positive number, not {eps}.")
        question, search = self._system.question, _Search(self._system, eps)
        if getattr(question.hyper, "tau", 0) >= LONG_TAU and isinstance(self._system, Linear):
            short = Linear(replace(question, hyper=question.hyper._replace(tau=SHORT_TAU)))
            found = search.walked(_Search(short, eps).zoomed().place)
        else:
            found = search.zoomed()
        shaken = search.best(np.array([found.place]), shaken=True)
        if not math.isclose(found.needed, shaken.needed, rel_tol=STEADY):
            raise Unsupported("rounding errors would decide how many steps the explicit worst case needs.")
        return found.needed * question.period


@dataclass(frozen=True)
class _Search:
    """For the step size that reaches the accuracy soonest."""

    system: Linear | Coins
    eps: float

    def zoomed(self) -> _Found:
        """Over all step sizes, many at a time."""
        found = self.best(COARSE)
        for spacing in ZOOMS:
            found = self.best(found.place + spacing * AROUND)
        return found

    def walked(self, place: float) -> _Found:
        """From a guess, one step size at a time."""
        at = cache(lambda place: self.best(np.array([place])))
        downwards = [-spacing for spacing in ZOOMS]
        return at(climbed(lambda one, other: at(one) < at(other), place, downwards, (COARSE[-1], COARSE[0])))

    def best(self, places: np.ndarray, shaken: bool = False) -> _Found:
        """Double the rounds until some step size has arrived.  Then find their lower binary digits."""
        runs, eps = self.system.runs(2.0**places / self.system.question.family.L), self.eps
        even, odd = ((A * _shake(A.shape[-1]) if shaken else A, *rest) for A, *rest in runs.rounds)
        powers, above, rounds, history = [even], even, np.zeros(len(places), np.int64), []
        for octave in range(OCTAVES + 1):
            errors = self._errors(runs, powers[-1], 2**octave)
            above, rounds = _where(errors > eps, powers[-1], above), np.where(errors > eps, 2**octave, rounds)
            history.append(errors)
            if 2**octave >= STAYS * max(int(rounds.min()), 1):
                break
            powers.append(runs.joined(powers[-1], powers[-1] if octave else odd))
        leading = int(rounds.min())
        if leading < 2**OCTAVES:
            for octave in range(leading.bit_length() - 1)[: -DIGITS - 1 : -1]:
                longer = runs.joined(above, powers[octave])
                is_above = self._errors(runs, longer, rounds + 2**octave) > eps
                above, rounds = _where(is_above, longer, above), rounds + is_above * 2**octave
        best = np.lexsort((errors, rounds))[0]
        is_stuck = leading == 2**OCTAVES and not errors[best] < (1 - STEADY) * history[-2][best]
        return _Found(math.inf if is_stuck else float(rounds[best] + 1), float(errors[best]), float(places[best]))

    def _errors(self, runs: Runs, stretch: Stretch, rounds: int | np.ndarray) -> np.ndarray:
        """Of the worst function at each step size.  An overflow counts as infinite."""
        question = self.system.question
        terms = {"last": 1, "mean": rounds, "mean_of_steps": rounds * question.period}[question.take]
        errors = runs.errors(stretch)
        return np.where(np.isfinite(errors), errors, np.inf).max(axis=1).sum(axis=0) / terms


def _where(chosen: np.ndarray, a: Stretch, b: Stretch) -> Stretch:
    """a at the chosen step sizes, and b at the others."""
    if chosen.all():
        return a
    return tuple(np.where(chosen[:, None, None], one, other) for one, other in zip(a, b, strict=True))


def _check(method: Method, hyper: Mapping[str, float], measure: str, take: str) -> None:
    if "gamma" not in method.hyper._fields:
        raise Unsupported(f"the explicit worst case searches the step size gamma, and {method.name} has none.")
    if measure not in MEASURES or take not in TAKES:
        raise Unsupported("the explicit worst case has the last or the mean distance, gap or gradient only.")
    for name, most in {"H": MOST_H, "tau": MOST_TAU}.items():
        if hyper.get(name, 0) > most:
            raise Unsupported(f"the explicit worst case is computed up to {name} = {most}, not for {hyper[name]:g}.")


def _mixing(topology: TopologySpec, n: int) -> float:
    """The second largest eigenvalue of the mixing matrix."""
    if topology is None:
        raise UsageError("a method that gossips needs a topology.")
    graph = get_topology(topology, n)
    if isinstance(graph, Switching) or not np.allclose(graph.W, graph.W.T):
        raise Unsupported("the explicit worst case needs one fixed graph with a symmetric mixing matrix.")
    return float(np.linalg.eigvalsh(graph.W)[-2]) if n > 1 else 0.0
