"""The checker tests each hypothesis of its lemmas itself.  The statements are written by hand, and have no proof."""

import copy
import json

import pytest

from verify_rates.proofs_check._checker.check import accepted, unproved
from verify_rates.proofs_check._checker.formats import FORMAT
from verify_rates.proofs_check._checker.steps.problem import CONSTANTS
from verify_rates.proofs_check._writers.rate_certificates import certify_rate, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal


def vector(mean, deviation=None):
    return [[[k, c] for k, c in side.items()] for side in (mean, deviation or {})]


def own(form):
    return vector(form, form)


def script(calls=(), vectors=(), forms=()):
    return {"calls": list(calls), "vectors": list(vectors), "forms": list(forms)}


def sealed(fields, *changes):
    fields = json.loads(json.dumps(fields))
    for *path, last, value in changes:
        part = fields
        for key in path:
            part = part[key]
        part[last] = copy.deepcopy(value)
    return fields | {"sha256": seal(fields)}


NO_PROOF = "semidefinite"  # what is said once all hypotheses hold
DISTANCE = script(forms=[{"values": [], "squares": [["1", vector({0: "-1", 1: "1"})]]}])
PROBLEM = {"functions": "smooth_strongly_convex", "L": "1", "mu": "1/10", "n": "2", "mixing": None}
PROBLEM |= dict.fromkeys(CONSTANTS) | {"sigma2": "1"}
PROOF = {
    "spans": [[], []],
    "features": script(),
    "functions": [{"factor": "1", "products": [], "values": []}],
    "multipliers": {"above": [], "start": [[]], "descent": [[]]},
}
COMMON = {
    "format": FORMAT,
    "about": {"method": "by_hand", "hyper": {}, "measure": "distance"},
    "problem": PROBLEM,
    "measure": DISTANCE,
    "take": "mean",
    "lag": 0,
    "bound": {"factor": "1", "constant": "1", "offset": "0", "floor": "1"},
}

# --- summed rounds: x keeps the share r, is pulled to the anchor y, and both end at the mean ---

ASK = ["grad", own({1: "1"})]
AT_THE_MEAN = ["grad", vector({1: "1"})]


def pulled(r, gamma="1/100"):
    row = {1: r, 2: f"1 - ({r})" if not r[-1].isdecimal() else "1/2", 3: f"-{gamma}"}
    local = script([ASK], [vector(row, {1: r, 3: f"-{gamma}"}), vector({2: "1"})])
    return [local, script([ASK], [vector(row), vector(row)])]


FREE = [[[[0, "1"]], [[1, "1"]]], []]
AT_NUMBERS = COMMON | PROOF | {"start": [1, 1], "steps": pulled("1/2"), "summed": ["50", "49/50"]}
SUMMED = {
    "none": ([], NO_PROOF),
    "a pull that overshoots": ([("steps", pulled("-9/10"))], "fade by a factor from 0 to 1"),
    "weights with the sum 0": ([("steps", pulled("-1"))], "fade by a factor from 0 to 1"),
    "a field that grows": ([("steps", pulled("2"))], "fade by a factor from 0 to 1"),
    "any first state": ([("initial", DISTANCE)], "a summed round does not go with"),
    "a first round": ([("first", pulled("1/2"))], "a summed round does not go with"),
    "coins": ([("coins", ["1/2", "1/2"])], "a summed round does not go with"),
    "an adversary": ([("choices", 2)], "a summed round does not go with"),
    "all steps of a field that is only averaged": (
        [("take", "mean_of_steps"), ("steps", [script([AT_THE_MEAN], [vector({1: "1"}), own({2: "1"})])] * 2)],
        "only at its ends",
    ),
    "corners": ([("problem", "functions", "strongly_convex")], "smooth class"),
    "too small a share": ([("summed", 1, "24/25")], "1 - 1/H or more"),
    "half a step": ([("summed", 0, "5/2")], "summed has H"),
    "too many digits": ([("summed", ["100000", "1"])], "too many digits"),
    "too many steps": ([("summed", ["10000000", "1"])], "at most 1,000,000 steps"),
    "two calls": ([("steps", 0, "calls", [ASK, ASK])], "one gradient"),
    "another last gradient": ([("steps", 1, "calls", 0, 1, own({2: "1"}))], "one gradient"),
    "a pair of gradients": (
        [("steps", 1, "calls", [ASK, ["same_grad", own({2: "1"})]])],
        "does not go with 'same_grad'",
    ),
    "a mean within the round": ([("steps", 0, "vectors", 0, 1, [[1, "1/2"]])], "communicates"),
    "x* within the round": ([("steps", 0, "vectors", 1, own({0: "1", 2: "1"}))], "communicates"),
    "two fields that fade": (
        [("steps", 0, "vectors", 0, own({1: "1/2", 3: "1"})), ("steps", 0, "vectors", 1, own({2: "1/2", 3: "1"}))],
        "one field may fade",
    ),
    "a sum of models": ([("steps", 0, "vectors", [own({1: "1", 3: "1"}), own({1: "1", 2: "1"})])], "adds up a field"),
    "a doubled last step": ([("steps", 1, "vectors", 0, 0, 2, 1, "-1/50")], "does not begin with a local step"),
}


@pytest.mark.parametrize("name", SUMMED)
def test_a_summed_round_at_numbers(name):
    changes, reason = SUMMED[name]
    with pytest.raises(Refused, match=reason):
        accepted(sealed(AT_NUMBERS, *changes))


def in_letters(r, low="0", high="9/10"):
    parameters = [
        {"name": "r", "unit": 0, "low": ["<=", low], "highs": [["<=", high]]},
        {"name": "gamma", "unit": -1, "low": ["<", "0"], "highs": [["<=", "1/(8*L)"]]},
    ]
    steps = [["from below", "r", "u", high], ["from below", "gamma", "v", "1/8"]]
    return COMMON | {
        "problem": PROBLEM | {"L": "L", "mu": "0", "sigma2": "sigma2"},
        "parameters": parameters,
        "start": [1, 1],
        "steps": pulled(r, "gamma"),
        "summed": ["H", "1"],
        "bound": {"factor": "1", "start": {}, "floor": {}},
        "pieces": [PROOF | {"steps": steps, "bases": []}],
    }


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        (in_letters("r"), NO_PROOF),
        (in_letters("r", low="-9/10"), "keep its sign"),
        (in_letters("(-9/10)"), "fade by a factor from 0 to 1"),
        (in_letters("(1 - 19/20*H)"), "depends on H or on gamma"),
        (in_letters("(1 - gamma*L)"), "depends on H or on gamma"),
        (in_letters("r", low="1", high="1"), "plays another part"),
        (in_letters("r") | {"steps": pulled("r", "gamma*H")}, "depends on H in another way"),
        (in_letters("r") | {"steps": pulled("r", "gamma/(H - 1)")}, "divides by 0"),
        (in_letters("r") | {"summed": ["2", "1"]}, "summed round is H"),
    ],
)
def test_a_summed_round_for_every_H(fields, reason):
    with pytest.raises(Refused, match=reason):
        accepted(sealed(fields))


def test_the_sentence_defines_the_sum_of_the_weights():
    stated = unproved(in_letters("r"))
    assert (stated.lemmas, stated.every_H) == (["proximal drift"], ("W", "1", "r", [0, 0]))
    assert "; W = sum_{j<H} r^j; " in stated.sentence


# --- queues: delayed SGD, with the sum of the items in flight at place 2 ---

DELAYED = script(
    [["grad", vector({1: "1"})], ["delay", vector({3: "1"})]],
    [vector({1: "1", 4: "-1/100"}), vector({2: "1", 3: "1", 4: "-1"})],
)
WITH_QUEUE = COMMON | PROOF | {"problem": PROBLEM | {"tau": "5"}, "start": [1, 0], "steps": [DELAYED], "spans": FREE}
WITH_QUEUE |= {"potentials": script(vectors=[vector({})])}
LAST = [("take", "last"), ("functions", 0, "factor", "99/100"), ("bound", "factor", "99/100")]
OF_NOTHING = ("measure", "forms", 0, "squares", [])
ROW = ["in flight", 0, 0, 0, "1"]
WITH_MORE = ["operate", vector({}), ["own"], [own({1: "1"})], False]
OWN = {"operator": ["own"], "arguments": 2, "repeats": True, "pools": False, "draws": False, "mean": ["0", "0"]}
QUEUES = {
    "none": ([], NO_PROOF),
    "none, with the lag tau": ([*LAST, ("lag", 5)], NO_PROOF),
    "half a round": ([("problem", "tau", "3/2")], "tau is whole"),
    "no delay": ([("problem", "tau", "0")], "tau is whole"),
    "coins": ([("coins", ["1"])], "a queue does not go with"),
    "a first round": ([("first", [DELAYED])], "a queue does not go with"),
    "any first state": ([("initial", DISTANCE)], "a queue does not go with"),
    "matrices that change": ([("problem", "consensus", ["1/2", "1"])], "a queue does not go with"),
    "another lag": ([*LAST, ("lag", 4)], "the lag 0 or tau"),
    "a sum that leaks": ([("steps", 0, "vectors", 1, 0, 0, 1, "1/2")], "no place holds the sum"),
    "a queue that starts full": ([("start", [1, 1])], "no place holds the sum"),
    "a potential at x_0": ([("potentials", "vectors", 0, vector({1: "1"}))], "0 at the start"),
    "a potential at x*": ([("potentials", "vectors", 0, vector({0: "-1", 1: "1"}))], "0 at the start"),
    "a potential for varying delays": (
        [("potentials", "vectors", 0, vector({2: "1"})), ("problem", "picked", ["delays"])],
        "have no potential",
    ),
    "a fast factor": ([*LAST, OF_NOTHING, ("functions", 0, "factor", "47/50")], "too fast"),
    "a second storage that is too fast": (
        [
            *LAST,
            OF_NOTHING,
            ("functions", [{"factor": q, "products": [], "values": []} for q in ("99/100", "1/2")]),
            ("multipliers", "start", [[], []]),
            ("multipliers", "descent", [[], [ROW]]),
        ],
        "too fast",
    ),
    "the lag tau for varying delays": ([*LAST, ("lag", 5), ("problem", "picked", ["delays"])], "only arrivals move"),
    "the lag tau for a model that decays": (
        [*LAST, ("lag", 5), ("steps", 0, "vectors", 0, 0, 0, 1, "1/2")],
        "only arrivals move",
    ),
    "the lag tau for deviations": (
        [*LAST, ("lag", 5), ("measure", "forms", 0, "squares", 0, 1, own({1: "1"}))],
        "measure of means",
    ),
    "deviations in an operator": (
        [
            *LAST,
            ("lag", 5),
            ("problem", "operators", [OWN | {"each": [], "pair": []}]),
            ("measure", "calls", [WITH_MORE]),
        ],
        "measure of means",
    ),
}


@pytest.mark.parametrize("name", QUEUES)
def test_a_queue(name):
    changes, reason = QUEUES[name]
    with pytest.raises(Refused, match=reason):
        accepted(sealed(WITH_QUEUE, *changes))


def test_varying_delays_are_said_to_be_alike_for_all_workers():
    """With a delay of its own for each worker, the gradients at x* need not cancel."""
    assert "equal for all workers" in unproved(sealed(WITH_QUEUE, ("problem", "picked", ["delays"]))).sentence


def test_a_delay_of_many_digits_is_checked_quickly():
    factor = f"{10**12 - 1}/{10**12}"
    late = [("problem", "tau", str(10**11)), ("lag", 10**11), ("functions", 0, "factor", factor)]
    assert accepted(sealed(WITH_QUEUE, *LAST, OF_NOTHING, *late, ("bound", "factor", factor))).first == str(10**11)


# --- the sum over the rounds ---


def test_a_negative_constant_does_not_make_a_bound_negative():
    """An operator has |u|^2 = 1.  V = -|u|^2 starts at its limit -1, so it proves measure <= 0, and not <= -q^k."""
    u, call = vector({2: "1"}), ["operate", vector({1: "1"}), ["own"], [], True]
    unit = [[sign, [[other, own({1: "1"}), own({1: "1"})]]] for sign, other in (("1", "-1"), ("-1", "1"))]
    fields = COMMON | {
        "problem": PROBLEM | {"operators": [OWN | {"arguments": 1, "each": unit, "pair": []}]},
        "start": [1],
        "steps": [script(vectors=[vector({1: "1"})])],
        "measure": script(forms=[{"values": [], "squares": []}]),
        "take": "last",
        "spans": [[], []],
        "features": script([call], [u]),
        "functions": [{"factor": "1/2", "products": [[0, 0, "-1"]], "values": []}],
        "multipliers": {
            "above": [["one call", 0, 0, 0, "1"]],
            "start": [[["one call", 0, 0, 1, "1"]]],
            "descent": [[["one call", 0, 0, 1, "1/2"]]],
        },
        "bound": {"factor": "1/2", "constant": "0", "offset": "0", "floor": "0"},
    }
    assert accepted(sealed(fields)).floor == {"1": "0"}
    with pytest.raises(Refused, match="larger offset"):
        accepted(sealed(fields, ("bound", "offset", "-1")))


@pytest.mark.slow
@pytest.mark.parametrize("hyper", [{"gamma": "1/1000"}, {"gamma": [[]], "H": 40}])
def test_a_method_that_cannot_be_traced_again_is_refused(hyper):
    made = certify_rate("local_sgd", {"gamma": 0.001, "H": 40}, functions="smooth", sigma2=1, zeta2_sup=1, n=4)
    made["about"]["hyper"] = hyper
    with pytest.raises(Refused, match="cannot be traced again"):
        confirm_rate(made | {"sha256": seal(made)})
