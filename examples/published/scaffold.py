"""SCAFFOLD against FedAvg and SGD, in rounds to a test accuracy (Karimireddy et al. 2020)."""

import verify_rates as vr

problem = "softmax(data=fashion-mnist, held_out=fashion-mnist, lam=0.001, batch=120, similarity=0%)"
experiment = vr.Experiment("sgd", problem, workers=100, sampled=20, measure="held_out_accuracy", target="75%")
methods = {
    "SGD": ("sgd", {"accumulate": "full"}),
    "FedAvg": "fedavg(H=5, p=0.2, alpha=1)",
    "SCAFFOLD": "scaffold_sampled(H=5, p=0.2, alpha=1)",
}
over = {"method": methods, "similarity": ["0%", "10%", "100%"]}

if __name__ == "__main__":
    checks = vr.guarantee(experiment, over=over)
    print(checks)
    checks.plot_errors("scaffold.png", x="rounds", width="page", caption=False)
