"""A theorem on local SGD and the lemmas of its proof, with a planted fault.

Test it with: verify-rates check --from examples/local_sgd_theorem.py
"""

import numpy as np

import verify_rates as vr
from verify_rates import sq


@vr.theorem(source="the draft", seconds=10)
def local_sgd(let):
    n, R = let.integer("n"), let.integer("R")
    H, d = let.integer("H"), let.integer("d")
    L, sigma2 = let.real("L"), let.real("sigma2", at_least=0)
    eta = let.real("eta", at_most=1 / (4 * L * H))
    fs = let.functions("f", n, d, smooth=L)
    f = sum(fs) / n
    zeta2 = let.sup(
        lambda y: sum(sq(fi.grad(y) - f.grad(y)) for fi in fs) / n,
        d,
    )

    x = x0 = f.argmin + let.vector("x0 - x*", d)
    total = 0
    for _ in range(R):
        X = np.tile(x, (n, 1))
        for _ in range(H):
            total += sq(f.grad(x))
            xi = [let.noise(("xi", i), d, sigma2) for i in range(n)]
            G = np.array([fs[i].grad(X[i]) + xi[i] for i in range(n)])
            X = X - eta * G
            let.equal("Lemma 1", X.mean(0), x - eta * G.mean(0))
            x = X.mean(0)
        let.claim(
            "Lemma 2",
            let.E(sq(X - x)) / n,
            [2 * eta**2 * H * sigma2, 2 * eta**2 * H * zeta2],
        )

    start = 2 * (f(x0) - f.min) / (eta * R * H)
    let.claim(
        "Theorem 3",
        let.E(total) / (R * H),
        [start, 2 * eta * L * sigma2, 4 * (eta * L * H) ** 2 * zeta2],
    )
