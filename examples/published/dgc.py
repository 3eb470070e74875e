"""Deep gradient compression against dense SGD with momentum, in test accuracy (Lin et al. 2018)."""

import verify_rates as vr

problem = "network(data=digits10, held_out=0.2, batch=16, shards=iid)"
schedule = {"lr": "0.1*(1 + cos(pi*t/T))/2"}
experiment = vr.Experiment("sgd_momentum(beta=0.9)", problem, schedule, steps=400, seeds=8, measure="held_out_accuracy")
sparse = "(beta=0.9, compressor=topk:1%)"
methods = {"Dense": "sgd_momentum(beta=0.9)", "Gradient dropping": f"gradient_dropping{sparse}", "DGC": f"dgc{sparse}"}
over = {"method": methods, "workers": [4, 8]}

if __name__ == "__main__":
    checks = vr.guarantee(experiment, over=over, prove=False)
    print(checks)
    checks.plot_errors("dgc.png", x="epochs", width="page", caption=False)
