"""Which of the papers' methods get a proved time on one task?  python benchmarks/proved_times.py [METHOD ...]

Each line has the proved steps and the values that the search chose, or the reason why there is no bound.  The script
fails if a verdict is "contradicted", if a method has neither, or if fewer methods than expected get a proved time.
"""

import math
import sys
import time

import verify_rates as vr

TASK = {"problem": "logistic(data=digits, lam=0.01, batch=8)", "workers": 4, "target": "3%", "seeds": 2}
TOP_K, RING = {"compressor": "topk:25%"}, {"topology": "ring"}
WITH_PROVED_TIME = {
    "local_sgd(H=4)": {},
    "co2(H=4)": {},
    "acco": {},
    "oldsgd(H=4)": RING,
    "loscar(H=4)": {"compressor": "randk:25%"},
    "bi2clip(H=4)": {},  # its default thresholds clip nothing
    "dd_ef_sgd(tau=1)": TOP_K,
    "dpsgd(H=4)": {},
    "lasgd(H=4)": {},
    "ec_sgd": TOP_K,
    "saef": TOP_K,
    "demo": TOP_K,
    "dgc": TOP_K,
}
OTHERS = {
    "diloco(H=4)": {},
    "co2_adam(H=4)": {},
    "mt_dao": {},
    "decoupled_diloco(H=4)": {},
    "signsgd_fd": {"compressor": "sign"},
    "gtopk": TOP_K,
    "ab_training": {},
    "aet_sgd": RING,
    "salientgrads": {"compressor": "topk:50%"},
    "het": {},
    "cold": TOP_K | RING,
    "zero_one_adam": {"compressor": "norm_sign"},
}


def is_as_expected(method: str, parts: dict[str, str]) -> bool:
    """Print the outcome of a first call."""
    start = time.process_time()
    answer = vr.guarantee(vr.Experiment(method, **TASK, **parts), covered_run=False, jobs=1)
    steps = min(one.time_to()["proved_steps"] for one in (answer, answer.averaged) if one)
    values = ", ".join(f"{name}={value:g}" for name, value in answer.experiment.hyper.items())
    outcome = f"{steps:,} steps at {values}" if steps < math.inf else answer.why
    print(f"{method}: {answer.verdict}; {outcome} [{time.process_time() - start:.0f} CPU s]", flush=True)
    if answer.verdict == "contradicted":
        return False
    return steps < math.inf if method in WITH_PROVED_TIME else bool(outcome)


def main(names: list[str]) -> int:
    methods = WITH_PROVED_TIME | OTHERS
    asked = [method for method in methods if not names or method.partition("(")[0] in names]
    unexpected = [method for method in asked if not is_as_expected(method, methods[method])]
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
