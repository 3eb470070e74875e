"""The meaning of each row that is printed under a worst case or a rate."""

import re
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.result_base import of_measure
from verify_rates.theory._symbolic.assumptions.record import Key

with later():
    from verify_rates.solvers import measures
    from verify_rates.solvers._hyper.client_optimiser import for_client
    from verify_rates.theory._symbolic.assumptions.classes import get_class

WIDE = 0.01  # share of the proved progress by which the ends of a factor may differ without a remark
MEANINGS = {
    "gap": "upper bound minus lower bound",
    "steps": "calls of the step function; each local step counts",
    "L": "the default of --L is 1",
    "mu": "the default of --mu is 0",
    "n": "number of workers",
    "zeta2_star": "bound on mean_i ||grad f_i(x*)||^2",
    "sigma2": "variance of a worker's gradient",
    "delta": "every compressor with E||C(v) - v||^2 <= (1 - delta) ||v||^2",
    "Delta2": "every compressor with E||C(v) - v||^2 <= Delta2",
    "omega": "every unbiased compressor with E||C(v) - v||^2 <= omega ||v||^2",
    Key.WARM_UP_ROUNDS: "the rate holds from this round on; 0 is the start",
    "slowest quadratic": (
        "it reaches the lower bound; the class allows it, but a particular problem or compressor may do better"
    ),
    "take": "the iterate that is measured",
    "apart": "each worker is modelled separately",
    "ahead": "V may use the points p1, p2, ... that so many next steps evaluate",
}


def explained(found: Any, with_V: bool = True) -> dict[str, str]:
    """The facts of a result, each with its meaning."""
    facts, meanings = dict(found.facts()), _meanings(found)
    facts.pop("operators", None)  # the assumptions have said it
    of_V = {k: facts.pop(k) for k in list(facts) if k.startswith("V: ")}
    rows = {k: f"{v}  ({meanings[k]})" if meanings.get(k) else v for k, v in facts.items() if with_V or k != "control"}
    if not found.ok:
        rows = {k: v for k, v in rows.items() if k not in ("gap", Key.WARM_UP_ROUNDS)}
    if "groups" in rows:  # each group shows its own constants
        rows = {k: v for k, v in rows.items() if k not in ("n", "L", "mu", "delta")}
    if "sigma2" not in rows:
        rows["gradients"] = "without noise"
    if getattr(found, "contracts", False):
        span = "a step, in expectation" if found.statement.get("coins") else "a round"
        rows["factor"] = f"V is multiplied by at most the upper bound in {span}; V scales like a squared distance"
        if found.upper - found.lower > WIDE * (1 - found.upper):
            rows["wide interval"] = (
                "the upper bound is the best V that was found, and the method may be faster; "
                "a larger --ahead (at most 4) gives V more gradients, and often lowers it"
            )
    if getattr(found, "distance", None) is not None and found.ok:
        rows["bound"] = (
            "x is the mean model; V_0 is V where the count begins; the second term is proportional to zeta2_star"
        )
    return rows | (_legend(found) | of_V if of_V and with_V else {})


def _meanings(found: Any) -> dict[str, str]:
    asked, meanings = found.statement, dict(MEANINGS)
    if isinstance(asked.get("functions"), str):
        meanings["functions"] = f"each worker's f_i: {get_class(asked['functions']).meaning}; f is their mean"
    if asked.get("functions") == "smooth_strongly_convex" and asked.get("mu") == 0:
        meanings["mu"] += ", which allows all smooth convex functions"
    if isinstance(asked.get("compressor"), dict):
        meanings["compressor"] = "; ".join(MEANINGS[k] for k in asked["compressor"])
    if asked.get("mixing") and not asked.get("apart"):
        meanings["mixing"] = (
            "range of the gossip matrix's eigenvalues, apart from the eigenvalue 1. "
            "A topology only sets this range: the upper bound holds for it, and the lower bound may need another matrix"
        )
    if isinstance(asked.get("initial"), str):
        meanings["initial"] = (
            f"{of_measure(asked['initial'])} is at most {asked.get('initial_value', 1):g} at the start"
        )
    if str(asked.get("measure")) in measures.MEASURES:
        meanings["measure"] = of_measure(asked["measure"]) + (
            ", after the last step" if asked.get("take") == "last" else ""
        )
    if V := getattr(found, "lyapunov", None):
        bounded = (
            "||grad f_i(x) - grad f_i(x*)||^2, averaged over the workers"
            if V.features.evaluated
            else "the squared distances to x*"
        )
        meanings["control"] = (
            f"a margin of the search: V stays above a positive multiple of {bounded}; see docs/reference/rates.md"
        )
    return meanings


def _legend(found: Any) -> dict[str, str]:
    """How to read the rows of V, and why V lacks some fields."""
    V = found.lyapunov
    rows = {
        "V": (
            "the sum of P_jk <u_j, u_k>; each row below names a vector u_j (its mean over the "
            "workers) and gives row j of P"
        )
    }
    if V.dev_names:
        rows["V adds"] = "the same sum for the deviations (a worker's vector minus the mean), averaged over the workers"
    if V.gaps:
        rows["V also adds"] = "each function gap, such as f(x) - f*, times its weight; single weights may be negative"
    if V.features.mixing:
        rows["mixed"] = (
            "the gossip matrix times the whole expression that follows; "
            "this is no further step, it lets V depend on the graph"
        )
    if V.features.limits:
        rows["fixed point"] = (
            "each field enters minus its value at the fixed point; "
            "the number before grad(x*) is for these hyper-parameters"
        )
    if V.features.star:
        rows["at x*"] = "V takes each gradient minus its value at x*, and each gap above the tangent there"
    means, deviations = ({re.split(r"[ \[]", name)[0] for name in names} for names in (V.mean_names, V.dev_names))
    method = for_client(get_method(found.statement["method"]), found.statement.get("hyper"))
    absent = [name for name in method.kinds if name not in means]
    follow = [f"the mean of {name}" if name in deviations else name for name in absent if name in V.features.fields]
    reasons = {
        "determined by the other vectors at the start of each round": follow,
        "without effect on later gradients": [name for name in absent if name not in V.features.fields],
    }
    if absent:
        rows["not in V"] = "; ".join(f"{', '.join(names)}  ({why})" for why, names in reasons.items() if names)
    return rows
