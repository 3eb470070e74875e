"""Does the optimiser's warning of an unstable outer step foretell a worse training of a small language model?"""

from itertools import product

import numpy as np

import verify_rates as vr
from verify_rates._training.probes import stable_outer_step
from verify_rates.solvers.method import get_method

STEPS, LATE_RECORDS = 800, 3
METHODS = [("co2_adam", 1), ("diloco", 0), ("diloco", 1), ("muloco", 0)]
OUTER = [(0.5, 0.0), (0.3, 0.5), (0.4, 0.7), (0.2, 0.9), (1.0, 0.5), (0.7, 0.9)]

for H, (name, tau), (alpha, beta) in product((20, 4), METHODS, OUTER):
    method = get_method(name)
    hyper = {"gamma": 0.01, "H": H, "alpha": alpha, "beta": beta} | ({"tau": tau} if tau else {})
    verdict = "quiet" if stable_outer_step(method, method.hypers(**hyper)) is None else "warns"
    run = vr.simulate(method, "language(n=2, batch=16)", hyper, steps=STEPS, every=100, engine="numpy")
    loss = np.mean(run.values["held_out_loss"][0][-LATE_RECORDS:])
    print(f"{name} H={H} tau={tau} {alpha}/{beta}: {verdict}, held-out loss {loss:.3f}", flush=True)
