"""FedExP's lemma with a planted fault: the server sums the squared updates in place of their mean.

Test it with: verify-rates check --from examples/fedexp_with_fault.py
"""

import verify_rates as vr
from verify_rates import sq


@vr.theorem(seconds=3)
def fedexp(let):
    n, d, L = let.integer("n"), let.integer("d"), let.real("L")
    lr = let.real("lr", at_most=1 / L)
    fs = let.functions("f", n, d, smooth=L, convex=True)
    x = let.vector("x - x*", d)
    # Each function is shifted, so that all share their minimiser.
    updates = [lr * f.grad(f.argmin + x) for f in fs]
    average = sum(updates) / n
    let.assume(sq(average) > 0)
    eta = max(1, sum(map(sq, updates)) / (2 * sq(average)))
    let.claim("The distance does not grow", sq(x - eta * average), sq(x))
