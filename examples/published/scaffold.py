"""SCAFFOLD against FedAvg and SGD, in rounds to a test accuracy (Karimireddy et al. 2020)."""

import verify_rates as vr

problem = "softmax(data=digits10, held_out=0.2, batch=14)"  # an epoch has five steps
goal = {"measure": "held_out_accuracy", "target": "90%"}
experiment = vr.Experiment("sgd", problem, workers=20, sampled=4, steps=500, seeds=16, **goal)
methods = {"SGD": "sgd", "FedAvg": "fedavg(H=5, p=0.2, alpha=1)", "SCAFFOLD": "scaffold_sampled(H=5, p=0.2, alpha=1)"}
over = {"method": methods, "shards": ["label", "iid"]}

if __name__ == "__main__":
    checks = vr.guarantee(experiment, over=over)
    print(checks)
    checks.plot_errors("scaffold.png", x="rounds", width="page", caption=False)
