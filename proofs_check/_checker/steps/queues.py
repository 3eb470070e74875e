"""The word delay for any tau: a call returns its argument v of tau rounds before, and 0 in the first tau rounds.

One place must hold S, the sum of the items in flight.  The certificate names a combination p of the places that is 0
at the start.  Let w = v + (next p) - p, let xi be the draws in w, and u the rest.  The p cancel in the sum, so

    S + p = (the last tau of u) + (the last tau of xi) + (p of tau rounds before).

These three and the arrival are known before the round.  Let r be the factor of V.  Each of these holds in the sum over
the rounds t < k with the weights r^-t, for the queue q and the side s:

    in flight q s 0    |arrival|^2 <= kappa |v|^2                a shift by j <= tau costs r^-j <= kappa
    in flight q s 1    |sum of u|^2 <= kappa tau^2 |u|^2         Jensen's inequality, and a shift
    in flight q s 2    |sum of xi|^2 <= kappa tau |xi|^2         draws of different rounds are orthogonal
    in flight q s 3    |old p|^2 <= kappa |p|^2                  (a part that is 0 gives its number to the next)
    in flight q s 4    |next (S + p)|^2 - r |S + p|^2 <= m kappa (tau |u|^2 + |xi|^2 + |p|^2), with m parts;
                       the left side sums to the last |S + p|^2, and its parts all lie in the last tau rounds

So the weighted sum of what they leave over is a storage that starts at 0 and is never negative.  It is a hidden term of
V.  kappa is 1 for a mean, and else 4/3 with tau (1 - r) <= 1/4, by Bernoulli's inequality.
If an adversary picks each delay from 0 to tau before the round draws, then p is 0, up to tau + 1 items arrive at once,
and one may be the newest.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.vectors import BOTH, MEAN, ZERO, Vector, added
from verify_rates.proofs_check._checker.steps.running import Running
from verify_rates.proofs_check.checker import _need

States = tuple[Sequence[Vector], Sequence[Vector]]  # before and after a round


def _calls(run: Running, start: Sequence[int], states: States) -> Iterator[tuple[int, Vector, Vector]]:
    """For each call of delay: the place of S, the item and the arrival."""
    moves = [None if starts else added((1, new), (-1, old)) for starts, old, new in zip(start, *states, strict=True)]
    for _, v, arrived in (call for call in run.calls if call[0] == "delay"):
        _need(added((1, v), (-1, arrived)) in moves, "no place holds the sum of the items in flight")
        yield moves.index(added((1, v), (-1, arrived))), v, arrived


def state_in_flight(run: Running, start: Sequence[int], states: States, potentials: States, r: Fraction) -> None:
    """Give the run of a descent its conditions."""
    tau, vary = run.problem.tau, run.problem.any_delays
    _need(4 * tau * (1 - r) <= 1, "a factor is too fast for this delay")
    kappa = 1 if r == 1 else Fraction(4, 3)
    for q, ((place, v, arrived), p, next_p) in enumerate(zip(_calls(run, start, states), *potentials, strict=True)):
        _need(not vary or p == ZERO, "delays that vary have no potential")
        w = added((1, v), (1, next_p), (-1, p))
        xi = tuple({k: c for k, c in side.items() if k in run.draws or k in run.parts} for side in w)
        held = added((1, states[0][place]), (1, p))
        for s in (s for s in BOTH if arrived[s]):
            parts = [one for one in ((tau, tau, added((1, w), (-1, xi))), (tau, 1, xi), (1, 1, p)) if one[2][s]]
            free = [run.unknown(sides=(s,)) for _ in parts[1:]]
            sums = [arrived, added((1, held), *((-1, u) for u in free)), *free]
            pairs = enumerate(zip(sums, [(1, tau + 1 if vary else 1, v), *parts], strict=False))
            forms = {j: [(1, left), (-kappa * rounds * c, u)] for j, (left, (rounds, c, u)) in pairs}
            forms[4] = [(1, added((1, held), (1, w), (-1, arrived))), (-r, held)]
            forms[4] += [(-kappa * len(parts) * c, u) for _, c, u in parts]
            for j, squares in forms.items():
                run.in_flight[q, s, j] = [(c, (u[s], {}) if s == MEAN else ({}, u[s])) for c, u in squares]


def drained(run: Running, start: Sequence[int], states: States, places: Sequence[Vector], k: int) -> Vector:
    """The mean of place k, tau rounds after ``places``.  In the run, nothing but arrivals may have moved it."""
    sums = {j: places[place] for place, _, arrived in _calls(run, start, states) for j in arrived[MEAN]}
    move = added((1, states[1][k]), (-1, states[0][k]))[MEAN]
    _need(
        move.keys() <= sums.keys() and not run.problem.any_delays, "the lag tau needs a model that only arrivals move"
    )
    return added((1, places[k]), *((c, sums[j]) for j, c in move.items()))[MEAN], {}
