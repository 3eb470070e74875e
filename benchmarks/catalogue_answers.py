"""One small question of each kind for every method, as JSON.  Run it on two commits and compare.

python benchmarks/catalogue_answers.py OUT.json [FIRST LAST]
python benchmarks/catalogue_answers.py --compare A.json B.json
"""

import hashlib
import json
import sys
import time
from collections import Counter
from pathlib import Path

import numpy as np

import verify_rates as vr
from verify_rates._browse.applicability import _small, _words
from verify_rates.solvers._sums import usual_sum
from verify_rates.solvers.method import methods

TERMS = {"f": "quadratic(n=4, d=8)", "h": "l1(lam=0.01)", "g": "l1(lam=0.02)", "r_i": "l1(lam=0.01)"}


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


def questions(m):
    used, (hyper, setting) = _words(m), _small(m)
    hyper |= {
        k: v for k, v in (("H", 2), ("tau", 1), ("warmup", 3), ("a", 0.3), ("b", 0.2), ("eta", 0.3)) if k in hyper
    }
    linear = hyper | ({"adam": 0} if "adam" in hyper else {})
    sends = {"compressor": "topk:3"} if "compress" in used else {"compressor": "randk:3"} if "masked" in used else {}
    graph = {"topology": "ring"} if "gossip" in used else {}
    terms = usual_sum(m)
    problem = " + ".join(f"{k}: {TERMS[k]}" for k in terms) if len(terms) > 1 else "logistic(data=digits, n=4, batch=8)"
    if m.name == "frank_wolfe":
        problem = f"f: {TERMS['f']} + h: ball(radius=1)"
    steps = 1 if "chance" in used else 2

    def simulate():
        run = vr.simulate(m, problem, hyper, steps=12, engine="numpy", **sends, **graph)
        return digest(b"".join(np.ascontiguousarray(v).tobytes() for v in (*run.final.values(), run.bits, run.rounds)))

    def ends(found):
        return [float(found.lower), float(found.upper)]

    def certify():
        made = vr.certify(m, linear, steps=steps, **setting)
        return digest(json.dumps(made, sort_keys=True, default=str).encode())

    return {
        "start and round": lambda: [m.start, m.rounds(m.hypers(**hyper))],
        "simulate": simulate,
        "worst_case": lambda: ends(vr.worst_case(m, linear, steps=steps, **setting)),
        "contraction": lambda: ends(vr.contraction(m, linear, **setting)),
        "certify": certify,
        "timeline": lambda: digest(
            str(vr.timeline(m, hyper, compute=1.0, latency=1.0, bandwidth=8.0, size=1.0)).encode()
        ),
    }


def compare(a, b):
    tally = Counter()
    for key in a:
        old, new = json.dumps(a[key]), json.dumps(b[key])
        tally[
            key.split("/")[1], "DIFFERS" if old != new else "same refusal" if old.startswith('"!') else "same answer"
        ] += 1
        if old != new:
            print(key, old[:200], new[:200])
    print(*sorted(tally.items()), sep="\n")


if sys.argv[1] == "--compare":
    compare(*(json.loads(Path(name).read_text()) for name in sys.argv[2:]))
else:
    out = Path(sys.argv[1])
    answers = json.loads(out.read_text()) if out.exists() else {}
    for name, m in list(methods().items())[slice(*map(int, sys.argv[2:] or (0, 999)))]:
        began = time.process_time()
        for what, ask in questions(m).items():
            try:
                answers[f"{name}/{what}"] = ask()
            except Exception as error:
                answers[f"{name}/{what}"] = f"!{type(error).__name__}: {error}"
        print(name, f"{time.process_time() - began:.1f}", flush=True)
        out.write_text(json.dumps(answers, indent=0))
