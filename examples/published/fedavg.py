"""FedAvg on a network with two hidden layers, on IID and on sorted data (McMahan et al. 2017)."""

from torch import manual_seed, nn

import verify_rates as vr

manual_seed(0)
model = nn.Sequential(nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU(), nn.Linear(200, 10))
data = {"clients": "fashion-mnist", "held_out": "fashion-mnist", "n": 100, "batch": 50}
iid, two_pieces = (vr.torch_problem(model, nn.CrossEntropyLoss(), shards=s, **data) for s in ("iid", "pathological"))
method = "fedavg(H=12, p=0.1, alpha=1, lr=0.1)"  # a round is one epoch of each drawn client
experiment = vr.Experiment(method, iid, sampled=10, steps=1200, every=12, seeds=3, measure="held_out_accuracy")
over = {"problem": {"IID": iid, "two pieces": two_pieces}}

if __name__ == "__main__":
    checks = vr.guarantee(experiment, over=over, prove=False)
    print(checks)
    checks.plot_errors("fedavg.png", x="rounds", width="page", caption=False)
