"""Fading sums, and the word stale: a call gives each worker its argument of at most tau rounds before.

For a sequence of vectors let [X] = sum_{k<K} r^-k |X_k|^2, where r <= 1 is the factor of a storage (``queues.py``).

Lemma W1, "fading sum".  Let e_k = sum_j A_kj v_(k-j), with v_k = 0 for k < 0.  The linear maps A_kj may act across
workers, and may depend on anything.  If their norms are at most a_j in every run, then

    [e] <= T^2 [v],    where T = sum_j a_j r^(-j/2).

Lemma W2, "latest draws".  Let each shared xi_k have the mean 0, given all before round k.  Let each worker's e_k be
the sum of the latest of them, at most tau, however their number is chosen.  Then [e] <= 9 tau r^-tau [xi], by Doob's
inequality.

Both hold for means and deviations together, and not for each side.  A stale model is the present one less the latest
moves v of the model.  Write v = u + xi, where xi holds the draws of the round.  Then, with kappa >= r^-tau,

    in flight 0 2 0    |sum of u|^2 <= kappa tau^2 |u|^2        Lemma W1, with tau numbers a_j = 1
    in flight 0 2 1    |sum of xi|^2 <= 9 kappa tau |xi|^2      Lemma W2
    in flight 0 2 2    |sum of xi|^2 <= kappa tau^2 |xi|^2      Lemma W1 again, which is better for tau < 9

hold in the sum over the rounds, so Lemma D2 lets a descent use them.  The two sums may depend on all that was drawn
before the call, and on nothing that is drawn after it.

Hypotheses.  ``shapes.py`` tests the first, and the code below names the others.
``problem.py`` sees that tau is whole and at least 1.

    equal rounds   All rounds are the same steps from the usual start, with no queue that is kept as a sum.
    one read       A round calls stale once.
    model          Its argument is the mean of a place that starts at x_0, before the round or after it.  So the
                   arguments of two rounds differ by a move v, and nothing moves before the start.
    slow           tau (1 - r) <= 1/4, as in ``queues.py``.

``_checker/README.md`` proves the lemmas.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.vectors import ZERO, Number, Squares, Vector, added, mean_of
from verify_rates.proofs_check._checker.steps.queues import States, discount, drawn_part
from verify_rates.proofs_check._checker.steps.script_interpreter import Running
from verify_rates.proofs_check.checker import Refused, _need

TOGETHER = 2  # in the place of a side: means and deviations
DOOB = 9


def fading_sum(total: Vector, term: Vector, gain: Number) -> Squares:
    """``|total|^2 <= gain |term|^2``, as squares whose sum is at most 0."""
    return [(1, total), (-gain, term)]


def state_directed_calls(run: Running) -> None:
    """Give the run of a descent the sums of ``directed_graphs.py``, whose gains the certificate assumes."""
    for call, answer in run.directed.items():
        for number, (total, term, gain) in answer.fading.items():
            run.in_flight[1 + call, TOGETHER, number] = fading_sum(total, term, gain * gain)


def _move(argument: Vector, start: Sequence[int], states: States) -> Vector:
    """By how much the arguments of two rounds differ.  This tests the hypothesis "model"."""
    for starts, old, new in zip(start, *states, strict=True):
        if starts and argument in (mean_of(old), mean_of(new)):
            return mean_of(added((1, new), (-1, old)))
    raise Refused("stale takes the mean of a place that starts at x_0, before the round or after it")


def state_stale_reads(run: Running, start: Sequence[int], states: States, r: Fraction) -> None:
    """Give the run of a descent the three inequalities, for a storage with the factor r."""
    tau = cast(Fraction, run.problem.stale)
    kappa = discount(tau, r)  # slow
    reads = [call for call in run.calls if call.word == "stale"]
    _need(len(reads) == 1, "a round calls stale once")  # one read
    ((_, argument, behind),) = reads
    move = _move(argument, start, states)
    xi = drawn_part(run, move)
    of_draws = ZERO if xi == ZERO else run.unknown(run.past(behind))
    of_rest = added((1, behind), (-1, of_draws))
    run.in_flight[0, TOGETHER, 0] = fading_sum(of_rest, added((1, move), (-1, xi)), kappa * tau * tau)
    run.in_flight[0, TOGETHER, 1] = fading_sum(of_draws, xi, kappa * DOOB * tau)
    run.in_flight[0, TOGETHER, 2] = fading_sum(of_draws, xi, kappa * tau * tau)
