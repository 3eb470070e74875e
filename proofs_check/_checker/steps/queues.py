"""The word delay for any tau: a call returns its argument v of tau rounds before, and 0 in the first tau rounds.

One place holds S, the sum of the items in flight.  The certificate names a potential p, a combination of the places.
Let w = v + (next p) - p, let xi be the draws in w, and u the rest.  The p cancel in the sum, so

    S + p = (the last tau of u) + (the last tau of xi) + (p of tau rounds before).

For delayed SGD, p is 0, u is the gradient and xi its noise.  For delayed error feedback, p is the error memory.

Hypotheses.  ``shapes.py`` tests the first, and the code below names the others.
``problem.py`` sees that tau is whole and at least 1.

    equal rounds   All rounds are the same steps from the usual start, with no matrices that change.
    sum            For each call, a place starts at 0 and moves by v - arrival.
    potential      p is 0 at the start.  It is always 0 if the delays vary.
    slow           A storage's factor r has tau (1 - r) <= 1/4.  By Bernoulli's inequality, r^-tau <= kappa = 4/3.
                   For a plain mean, r and kappa are 1.
    storages       If both descents have the same multipliers of these conditions, r is the factor of V.  Otherwise
                   each has the factor of its own function.
    arrivals       With the lag tau, the delay is fixed, and the measure reads means that only arrivals move.

Lemma D1, "in flight".  The three parts and the arrival are known before the round.  Each of these holds in the sum over
the rounds t < k with the weights r^-t, for the queue q and the side s:

    in flight q s 0    |arrival|^2 <= kappa |v|^2                a shift by j <= tau costs r^-j <= kappa
    in flight q s 1    |sum of u|^2 <= kappa tau^2 |u|^2         Jensen's inequality, and a shift
    in flight q s 2    |sum of xi|^2 <= kappa tau |xi|^2         draws of different rounds are orthogonal
    in flight q s 3    |old p|^2 <= kappa |p|^2                  (a part that is 0 gives its number to the next)
    in flight q s 4    |next (S + p)|^2 - r |S + p|^2 <= m kappa (tau |u|^2 + |xi|^2 + |p|^2), with m parts;
                       the left side sums to the last |S + p|^2, and its parts all lie in the last tau rounds

An adversary may pick each delay from 0 to tau, alike for all workers, before the round that sends the item draws.  Then
up to tau + 1 items arrive at once, and one may be the newest.  Condition 0 then has kappa (tau + 1).  Condition 2 is
false for delays that are picked later, since these could sort the items by their noise.

Lemma D2.  The weighted sum of what these leave over is a storage that starts at 0 and is never negative.  It is a
hidden term of V.

Let V have the factor q and the storage T, and let the descent of V + U have a storage T' of its own, with the factor r
of U.  Then X = V + T and Y = V + U + T' have  next X <= q X + C  and  next Y <= r Y + (q - r) V + C'.  Here V <= X, and
V + U <= Y.  So X and Y bound the measure just as V and V + U do without a queue.

``_checker/README.md`` proves both lemmas, and ``scripts/of_queues.py`` checks the algebra of these proofs.
``state_in_flight`` finds the sums (``_queues``), splits w (``_parts``), and states the conditions 0 to 3 (``_shifted``)
and 4 (``_of_the_sum``).  ``drained`` gives the model tau rounds later.
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    ZERO,
    Number,
    Squares,
    Vector,
    added,
    deviation_of,
    mean_of,
)
from verify_rates.proofs_check._checker.steps.problem import Problem
from verify_rates.proofs_check._checker.steps.script_interpreter import Running
from verify_rates.proofs_check._checker.steps.scripts import Script
from verify_rates.proofs_check.checker import _list, _need

KAPPA = Fraction(4, 3)
OF_THE_SUM = 4  # the number of the last condition
States = tuple[Sequence[Vector], Sequence[Vector]]  # before and after a round


class Queue(NamedTuple):
    """One call of delay: the place of S, the item and the arrival."""

    place: int
    item: Vector
    arrival: Vector


class Part(NamedTuple):
    """One of u, xi and p.  S + p holds it from so many rounds, and the square of that sum is at most ``spread`` times
    the sum of the squares.
    """

    vector: Vector
    rounds: Number
    spread: Number


def drains(data: dict, problem: Problem) -> bool:
    """Whether a certificate with calls of delay has the lag tau."""
    lag = data["lag"]
    is_late = data["take"] == "last" and type(lag) not in (bool, float) and lag == problem.tau
    _need(is_late or lag == 0, "delay goes with the lag 0 or tau")
    return is_late


def factors_of_storages(factors: Sequence[Fraction], descents: Sequence[object]) -> list[Fraction]:
    """The r of each descent, from their multipliers."""
    first, *others = map(_rows_in_flight, descents)
    is_shared = all(rows == first for rows in others)  # storages
    return [factors[0] if is_shared else own for own in factors]


def _rows_in_flight(multipliers: object) -> list[object]:
    return [row for row in _list(multipliers, "multipliers") if _list(row, "a multiplier")[:1] == ["in flight"]]


def _queues(run: Running, start: Sequence[int], states: States) -> Iterator[Queue]:
    """Each call of delay with the place that holds its sum.  This tests the hypothesis "sum"."""
    moves = []  # of each place; None for one that does not start at 0
    for starts, old, new in zip(start, *states, strict=True):
        moves.append(None if starts else added((1, new), (-1, old)))
    for word, item, arrival in run.calls:
        if word == "delay":
            move = added((1, item), (-1, arrival))
            _need(move in moves, "no place holds the sum of the items in flight")
            yield Queue(moves.index(move), item, arrival)


def _potentials(
    run: Running, start: Sequence[int], states: States, script: Script
) -> tuple[list[Vector], list[Vector]]:
    """Each queue's p before and after the round.  This tests the hypothesis "potential"."""
    first_state = [run.origin if starts else ZERO for starts in start]
    at_start, before, after = (run.run(script, state)[0] for state in (first_state, *states))
    reads_minimiser = any(0 in v[MEAN] for v in script.vectors)
    _need(all(p == ZERO for p in at_start) and not reads_minimiser, "a potential is 0 at the start")
    _need(all(p == ZERO for p in before) or not run.problem.any_delays, "delays that vary have no potential")
    return before, after


def discount(tau: Fraction, r: Fraction) -> Number:
    """kappa, which is at least r^-tau.  This tests the hypothesis "slow"."""
    _need(0 <= 4 * tau * (1 - r) <= 1, "a factor is too fast for this delay")
    return 1 if r == 1 else KAPPA


def drawn_part(run: Running, w: Vector) -> Vector:
    """The draws of this round in w.  Given all before the round, they have the mean 0."""
    drawn = {*run.draws, *run.parts}
    return tuple({k: c for k, c in side.items() if k in drawn} for side in w)


def state_in_flight(run: Running, start: Sequence[int], states: States, potentials: Script, r: Fraction) -> None:
    """Give the run of a descent the inequalities of Lemma D1, for a storage with the factor r."""
    kappa = discount(cast(Fraction, run.problem.tau), r)
    before, after = _potentials(run, start, states, potentials)
    for number, (queue, p, next_p) in enumerate(zip(_queues(run, start, states), before, after, strict=True)):
        held = added((1, states[0][queue.place]), (1, p))  # S + p
        w = added((1, queue.item), (1, next_p), (-1, p))
        next_held = added((1, held), (1, w), (-1, queue.arrival))
        for side in (side for side in BOTH if queue.arrival[side]):
            parts = [part for part in _parts(run, w, p) if part.vector[side]]
            conditions = dict(enumerate(_shifted(run, queue, held, parts, side, kappa)))
            conditions[OF_THE_SUM] = _of_the_sum(held, next_held, parts, r, kappa)
            on_side = mean_of if side == MEAN else deviation_of
            for j, squares in conditions.items():
                run.in_flight[number, side, j] = [(c, on_side(v)) for c, v in squares]


def _parts(run: Running, w: Vector, p: Vector) -> list[Part]:
    """u, xi and p, where xi holds the draws of this round in w = u + xi."""
    tau = cast(Fraction, run.problem.tau)
    xi = drawn_part(run, w)
    u = added((1, w), (-1, xi))
    return [Part(u, rounds=tau, spread=tau), Part(xi, rounds=tau, spread=1), Part(p, rounds=1, spread=1)]


def _shifted(
    run: Running, queue: Queue, held: Vector, parts: Sequence[Part], side: int, kappa: Number
) -> Iterator[Squares]:
    """The conditions 0 to 3, as squares whose sum is at most 0:

        |arrival|^2 <= kappa |item|^2,    |sum of a part|^2 <= kappa rounds spread |that part|^2.

    The sums of the parts are unknowns that add up to S + p.
    """
    at_once = cast(Fraction, run.problem.tau) + 1 if run.problem.any_delays else 1
    yield [(1, queue.arrival), (-kappa * at_once, queue.item)]
    later_sums = [run.unknown(sides=(side,)) for _ in parts[1:]]
    first_sum = added((1, held), *((-1, total) for total in later_sums))
    for total, part in zip([first_sum, *later_sums], parts, strict=False):
        yield [(1, total), (-kappa * part.rounds * part.spread, part.vector)]


def _of_the_sum(held: Vector, next_held: Vector, parts: Sequence[Part], r: Fraction, kappa: Number) -> Squares:
    """Condition 4: ``|next (S + p)|^2 - r |S + p|^2 <= m kappa sum spread |part|^2``, over the m parts."""
    allowed = [(-kappa * len(parts) * part.spread, part.vector) for part in parts]
    return [(1, next_held), (-r, held), *allowed]


def drained(
    run: Running, start: Sequence[int], states: States, measure: Script, places: Sequence[Vector]
) -> list[Vector]:
    """The means that the measure reads, tau rounds after ``places``.  ``run`` has made one round between ``states``.

    By the hypothesis "arrivals", which is tested here, such a mean moves by a multiple of each arrival.  The arrivals
    of the next tau rounds add up to S.
    """
    _need(not any(v[DEVIATION] for v in measure.inputs), "the lag tau needs a measure of means")
    read = {register - 1 for v in measure.inputs for register in v[MEAN] if 1 <= register <= len(places)}
    sums = {k: places[queue.place] for queue in _queues(run, start, states) for k in queue.arrival[MEAN]}
    before, after = states
    later = [ZERO] * len(places)
    for place in read:
        move = added((1, after[place]), (-1, before[place]))[MEAN]
        only_arrivals = move.keys() <= sums.keys()
        _need(only_arrivals and not run.problem.any_delays, "the lag tau needs a model that only arrivals move")
        arrived = [(c, sums[k]) for k, c in move.items()]
        later[place] = mean_of(added((1, places[place]), *arrived))
    return later
