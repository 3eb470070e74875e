"""How far a worker drifts in H local steps.  With these three lemmas, the checker of rates takes the steps as one.

A worker gets the gradients G_j = g(x_j) + noise at x_0, ..., x_(H-1), and the noise has the variance sigma2.  Let each
step add (v + b G_j)/H to x, where the vector v stays the same during the round.  For a uniformly random step J, put

    T = E|v + b g(x_J)|^2 + b^2 sigma2/H.

    drift       E|x_J - x_0|^2 <= (1 - 1/H) T.
    momentum    If they move a momentum instead, m+ = r m + (v + b G_j)/H, then E|m_H|^2 <= r |m_0|^2 + 2 T/(1 - r).
                The drift of a model that follows m has three parts: two sums as above, and a multiple of m_0.
    proximal    If a step keeps only the share r of x, as a proximal term does, step j gets the weight r^(H-1-j).  J
                follows these weights, and their sum replaces H.  Then (1 - 8 b^2 L^2) E|x_J - x_0|^2 <= 2 T.

Local SGD has v = 0 and b = -gamma H, so E|x_J - x_0|^2 <= gamma^2 (H - 1) (H E|g(x_J)|^2 + sigma2).

``_partial_sums`` bounds the sum of the first j steps by 2 (j/H) T.  ``drift`` averages this over j, and ``momentum``
uses it with the weights r^k.  ``proximal`` stands alone.  Names in capitals are mean squares, or their roots in
``proximal``.  ``proof.py`` says how to read a step, and ``_checker/steps/summed_round.py`` applies the lemmas
to a method.
The proofs are our own.
"""

import sympy as sp

from verify_rates.proofs_check.scripts.lemmas import expectation, power_mean
from verify_rates.proofs_check.scripts.proof import Proof, proof

H, r, sigma2 = sp.symbols("H r sigma2", positive=True)
j, u, w, variance = sp.symbols("j u w variance", nonnegative=True)
a, b, x, y, z, m, noise = sp.symbols("a b x y z m noise", real=True)
NOISE = "given the past, the noise of each gradient has the mean 0 and a variance of at most sigma2"


def _partial_sums(p: Proof) -> None:
    """|y_j|^2 <= 2 (j/H) T.  A is the mean over all H steps of |v + b g|^2, and N its sum over the first j."""
    p.assume(NOISE)
    p.region[a] = (1 - u) / (1 + u)
    A, N, P, Q, Y = sp.symbols("A N P Q Y", nonnegative=True)
    p.implied("a weight of size at most 1", z**2 - (a * z) ** 2, squares=[(1 - a**2, z)])
    power_mean(p, "the squared sum of j gradients")
    p.implied("the gradients", j / H * A - P, by=[(1 / H**2, j * N - H**2 * P), (j / H**2, H * A - N)])
    grown = expectation((y + a * noise) ** 2, {noise: variance})
    by = [(1, j * sigma2 - y**2), (1, sigma2 - variance), (1 - a**2, variance)]
    p.implied("the noises, by induction", (j + 1) * sigma2 - grown, by=by)
    p.implied("two parts", 2 * x**2 + 2 * y**2 - (x + y) ** 2, squares=[(1, x - y)])
    T = A + b**2 * sigma2 / H
    by = [(1, 2 * P + 2 * Q - Y), (2, j / H * A - P), (2, j * b**2 * sigma2 / H**2 - Q)]
    p.implied("j steps", 2 * j / H * T - Y, by=by)


@proof("summed.drift", "At a random one of H local steps, the squared drift is at most (1 - 1/H) T.")
def drift(p: Proof) -> None:
    _partial_sums(p)
    step, count = sp.symbols("step count", integer=True, positive=True)
    mean = sp.summation(2 * step / count, (step, 0, count - 1)) / count
    p.zero("the mean over the steps", mean - p.constant("share", 1 - 1 / count))


@proof("summed.momentum", "With a momentum that fades by r, the drift has three parts, and the momentum stays bounded.")
def momentum(p: Proof) -> None:
    _partial_sums(p)
    p.assume("0 < r < 1; for r = 0 the momentum is the last summand of y_H")
    power = sp.Symbol("power", nonnegative=True)  # of r, from the first on
    p.region |= {r: 1 / (1 + w), power: 1 / ((1 + w) * (1 + u))}
    of_m, fed, added = sp.symbols("of_m fed added", real=True)
    lead = p.constant("lead", of_m / (1 - r))
    p.zero(
        "z + lead*m only adds up", (z + of_m * m + added) + lead * (r * m + fed) - (z + lead * m) - added - lead * fed
    )
    p.implied("what the first momentum loses", m**2 - ((1 - power) * m) ** 2, squares=[(1 - (1 - power) ** 2, m)])
    differences = [(1, x - y), (1, y - z), (1, z - x)]
    p.implied("three parts", 3 * (x**2 + y**2 + z**2) - (x + y + z) ** 2, squares=differences)
    T = sp.Symbol("T", nonnegative=True)
    bound = r * m**2 + p.constant("gain", 2 / (1 - r)) * T
    squares = [(1 / (r * (1 - r)), (1 - r) * power * m - r * y), (r - power**2 / r, m)]
    p.implied("the last momentum", bound - (power * m + y) ** 2, by=[(1 / (1 - r), 2 * T - y**2)], squares=squares)


@proof("summed.proximal", "If a local step keeps the share r of x, the drift S has (1 - 8 t^2) S^2 <= 2 T.")
def proximal(p: Proof) -> None:
    p.assume(f"{NOISE}; the function is L-smooth, 0 <= r <= 1, and t = |b| L")
    p.assume("roots of mean squares obey the triangle inequality")
    p.region[r] = 1 / (1 + w)
    W, Q, t, S, A, A0, B, R, R0 = sp.symbols("W Q t S A A0 B R R0", nonnegative=True)
    still, G = sp.symbols("still G", real=True)
    p.zero("the drift fades too", (r * (x + y) + still + b * G) - x - (r * y + ((r - 1) * x + still) + b * G))
    p.implied("the squares of the weights, by induction", r * W - r**2 * Q, by=[(r, W - Q), (r * (1 - r), Q)])
    # A and A0 are the sizes of v + b g at x_J and at x_0.  B is that of the noise, which is orthogonal to the latter.
    by = [(A + t * S + A0, A + t * S - A0), (2 * t * S, R - A), (1, R**2 - A**2 - B**2), (1, A0**2 + B**2 - R0**2)]
    p.implied("from x_0 to x_J", (R + t * S) ** 2 - R0**2, by=by)
    p.implied("the loop", R + 2 * t * S - S, by=[(1, R0 + t * S - S), (1, R + t * S - R0)])
    slack = 2 * R**2 - (1 - p.constant("loop", 8) * t**2) * S**2
    p.implied("its square", slack, by=[(R + 2 * t * S + S, R + 2 * t * S - S)], squares=[(1, R - 2 * t * S)])
