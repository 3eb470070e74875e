"""The README's first picture: FedAvg and SCAFFOLD on non-IID data, under their proved bounds."""

import verify_rates as vr

problem = "logistic(data=digits, lam=0.1, batch=32, shards=label)"
e = vr.Experiment("fedavg(H=4)", problem, workers=4, seeds=8)
grid = {"method": ["fedavg", "scaffold"], "lr": [0.03, 0.1]}
runs = vr.simulate(e, over=grid, steps="300 rounds", measure="distance")
print(vr.guarantee(runs))
runs.plot("demo.png", bounds=True)
