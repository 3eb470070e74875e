"""The algebra of the lemma by which the checker of rates covers every delay tau with one proof.

A queue holds the last tau messages, and the proof keeps only their sum.  That sum is not bounded by the message of the
present round.  But it is bounded in the sum over all rounds t with the weights r^-t, where r is the factor of the rate.
If tau (1 - r) <= 1/4, a shift by at most tau rounds changes a weight by at most kappa = 4/3.  So, in that sum,

    |sum of the last tau of u|^2 <= kappa tau^2 |u|^2        for any vectors u,
    |sum of the last tau of xi|^2 <= kappa tau |xi|^2        in expectation, for noises xi of the mean 0.

For example, tau = 10 allows r = 0.975, and 0.975^-10 is about 1.29.  In delayed SGD, u is a gradient and xi its noise.

``in_flight`` first shows that a *potential* p, such as an error memory, cancels along the queue.  It then proves the
bound kappa and the two inequalities.  Last, what they leave over is a *storage* Z >= 0, which may be added to the
Lyapunov function V.  ``_checker/steps/queues.py`` states the lemma in full, and ``proof.py`` says how to read a step.
The proof is our own.
"""

import sympy as sp

from verify_rates.proofs_check.scripts.lemmas import expectation, power_mean
from verify_rates.proofs_check.scripts.proof import Proof, proof

r, tau, weight = sp.symbols("r tau weight", positive=True)
j, u, power, variance = sp.symbols("j u power variance", nonnegative=True)
x, y, z, noise = sp.symbols("x y z noise", real=True)


@proof("in_flight", "What is in flight is bounded by what was sent, in the sum over the rounds with the weights r^-t.")
def in_flight(p: Proof) -> None:
    p.assume(
        "the queue and the potential p start at 0, the draws have the mean 0 given the past, and tau (1 - r) <= 1/4"
    )
    p.region[r] = 1 / (1 + u)
    S, item, old_item, now, next_p, old_p, old_next_p = sp.symbols(
        "S item old_item now next_p old_p old_next_p", real=True
    )
    of_w = S + now - old_p  # the sum of the last tau of w
    moved = of_w + (item + next_p - now) - (old_item + old_next_p - old_p)
    p.zero("the potentials cancel, by induction", (S + item - old_item) + next_p - old_next_p - moved)

    bernoulli = power - (1 - j * (1 - r))  # power is r^j
    p.implied("Bernoulli, by induction", r * power - (1 - (j + 1) * (1 - r)), by=[(r, bernoulli), (j, (1 - r) ** 2)])
    kappa, third = p.constant("kappa", sp.Rational(4, 3)), sp.Rational(1, 3)
    by = [(4 * third, bernoulli), (4 * third * (1 - r), tau - j), (third, 1 - 4 * tau * (1 - r))]
    p.implied("a shift costs at most kappa", kappa * power - 1, by=by)
    square = sp.Symbol("square", nonnegative=True)
    later = weight / power * square  # it counts j rounds later
    p.implied("one term of a shift", kappa * weight * square - later, by=[(later, kappa * power - 1)])

    power_mean(p, "the squared sum of tau vectors")
    p.zero(
        "a draw is orthogonal to the earlier ones", expectation((y + noise) ** 2, {noise: variance}) - y**2 - variance
    )
    differences = [(1, x - y), (1, y - z), (1, z - x)]
    p.implied("three parts", 3 * (x**2 + y**2 + z**2) - (x + y + z) ** 2, squares=differences)
    p.zero(
        "the squares of the sum cancel, by induction", r * weight * x**2 + weight * (y**2 - r * x**2) - weight * y**2
    )

    V, next_V, Z, slack, C = sp.symbols("V next_V Z slack C", real=True)
    next_Z = r * Z + slack
    p.implied("the storage is a term of V", r * (V + Z) + C - (next_V + next_Z), by=[(1, r * V + C - next_V - slack)])
