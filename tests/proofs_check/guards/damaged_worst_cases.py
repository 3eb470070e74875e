"""Damaged certificates of N steps: single ones, those in expectation, and chains.

The sound ones say that a method which rests gets no further from x* = 0.  Unknown 0 is x, and 1 is its gradient.
"""

from sound_certificates import ZERO, Table, changed, deviation, own, shared

from verify_rates.proofs_check import chain_checker, checker, random_checker


def form(*squares, values=()):
    return {"const": "0", "values": [[k, "1"] for k in values], "squares": [["1", v] for v in squares]}


def uses(*row):
    return {"multipliers": [["initial", 0, "1"], list(row)]}


def of_class(name):
    return {"workers.0.functions": name}


x, g, z = (shared({k: "1"}) for k in range(3))
WORKER = {"n": "1", "L": "1", "mu": "0", "delta": None, "Delta2": None, "functions": "convex", "name": "f"}
PROBLEM = dict.fromkeys(checker.PROBLEMS) | {"workers": [WORKER]}
MINIMISER, POINT = {"of": 0, "x": ZERO, "g": ZERO, "f": form()}, {"of": 0, "x": x, "g": g, "f": form(values=[0])}
COLLECTED = {name: [] for name in checker.COLLECTED}
COLLECTED |= {"unknowns": [3, [], 1], "points": [MINIMISER, POINT], "minimiser": [0]}
ABOUT = {"method": "by_hand", "hyper": {}, "steps": "2", "take": "last"}
ABOUT |= {"measure": "distance", "initial": "distance", "initial_value": "1"}
SOUND = {
    **PROBLEM,
    **COLLECTED,
    "format": checker.FORMAT,
    "about": ABOUT | {"start": "standard", "V": None},
    "infimum": None,
    "initial": [[form(x), "1"]],
    "measure": form(x),
    "rate": "1",
    "multipliers": [["initial", 0, "1"]],
}
TWO_WORKERS = {
    "workers.0.n": "2",
    "unknowns.1": [0] * 3,
    "points.0.g": deviation({0: "1"}),
    "points.1.g": own({1: "1"}),
}
TWO_KINDS = {"workers": [WORKER] * 2, "minimiser": None}
MAPPED = {"v": x, "m": g, "of": 0}
LINEAR = of_class("linear_operator") | {"mixed": [MAPPED, MAPPED | {"adjoint": True}]}
GROWTH = of_class("convex_quadratic_growth")

STATEMENTS = Table(
    SOUND,
    [
        ("the format must be", {"format": "verify-rates certificate 0"}),
        ("sha256 does not match", {"sha256": "0"}),
        ("must be a fraction", {"rate": 1.0}),
        ("in lowest terms", {"rate": "2/2"}),
        ("must be a list", {"points": {}}),
        ("must be a number below 1", {"points.1.of": -1}),
        ("names an unknown twice", {"points.1.x.0": [[0, "1"], [0, "1"]]}),
        ("does not say what it bounds", {"about.take": "worst"}),
        ("every initial condition", {"initial": [[form(x), "1"], [form(g), "0"]]}),
        ("functions must be one of", of_class("concave")),
        ("n must be a whole number", {"workers.0.n": "0"}),
        ("without a mu, 0", {"workers.0.mu": "1/2"}),
        ("needs mu < L", of_class("smooth_strongly_convex") | {"workers.0.mu": "2"}),
        ("one kind of any number", TWO_KINDS | {"workers.0.n": "any"}),
        ("names an unknown function", {"objective": ["g"]}),
        ("has its own name", {"objective": ["f"], "workers": [WORKER, WORKER, WORKER | {"name": "g"}]}),
        ("one worker has no deviations", {"unknowns.1": [0]}),
        ("mixes kinds of workers", TWO_KINDS | TWO_WORKERS | {"points.1.of": 1}),
        ("read for one worker", TWO_WORKERS | {"infimum": 0}),
        ("has an unknown field", {"mixed": [MAPPED | {"twice": True}]}),
        ("the ends of a spectrum", {"mixed": [{"v": ZERO, "m": ZERO}], "mixing": ["1", "0"]}),
        ("leaves means as they are", {"mixed": [{"v": x, "m": g}], "mixing": ["0", "1"]}),
        ("needs a linear class", {"mixed": [MAPPED]}),
        ("the first points are x*", {"minimiser": [1]}),
        ("that all workers share", TWO_WORKERS | {"points.0.x": deviation({2: "1"})}),
        ("at the minimiser must be zero", {"points.0.g": g}),
        ("no gradients there", TWO_WORKERS | {"zeta2_star": "0"}),
        ("their gradients are equal", TWO_WORKERS | {"points.1.g": g}),
        ("their gradients at x* are equal", TWO_WORKERS | {"points.0.g": ZERO}),
    ],
    checker.check,
)

PROOFS = Table(
    SOUND,
    [
        ("a multiplier is [kind", uses("pair")),
        ("there is no inequality", uses("luck", "1")),
        ("is negative", uses("pair", 0, 1, "-1")),
        ("has no zeta2_star", uses("heterogeneity", "1")),
        ("of one kind of workers", TWO_KINDS | {"points.1.of": 1} | uses("pair", 0, 1, "1")),
        ("has no function values", of_class("monotone") | uses("pair", 0, 1, "1")),
        ("no such relation", uses("relation", 0, 1, 0, "1")),
        ("speaks of x* alone", GROWTH | uses("relation", 1, 0, 0, "1")),
        ("to minimise every function", GROWTH | TWO_WORKERS | uses("relation", 0, 1, 0, "1")),
        ("nothing bounds the gradients", uses("slope", 1, "1")),
        ("values from above", {"risen": [{"f": 0, "at": 1, "variance": form()}]} | uses("above", 0, "1")),
        ("are not related", LINEAR | uses("symmetry", 0, 0, "1")),
        ("belongs to one linear map", LINEAR | uses("spectrum", 0, 1, "1")),
        ("the multipliers of the spectrum", LINEAR | uses("spectrum", 0, 0, "-1")),
        ("function values are left over", uses("pair", 0, 1, "1")),
        ("more than the rate", {"rate": "1/2"}),
        ("a Gram form is not", {"multipliers": []}),
    ],
    checker.check,
)

DRAW = "expectation.draws.0"
EXPECTATION = {
    "order": [["point", 0], ["draw", 0], ["point", 1]],
    "draws": [{"law": "noise", "at": x, "z": own({2: "1"})}],
    "evaluated": 1,
    "G2": "1",
    "zeta2_sup": "1",
}
RANDOM = TWO_WORKERS | {"format": random_checker.FORMAT, "sigma2": "1", "expectation": EXPECTATION}
APART = {"points.1.x": own({0: "1"})}
EXPECTATIONS = Table(
    changed(SOUND, RANDOM),
    [
        ("read for one function", TWO_KINDS | TWO_WORKERS | {"infimum": 0}),
        ("many draws need one kind", TWO_KINDS | TWO_WORKERS),
        ("the draws of one step", {"draws": [{"z": 2, "size": None}]}),
        ("a draw is noise", {f"{DRAW}.law": "luck"}),
        ("see the same sample", {f"{DRAW}.law": "sample"}),
        ("1 to n workers", {f"{DRAW}.law": "sample", f"{DRAW}.z": z, "sampled": "3"}),
        ("draws for itself", {f"{DRAW}.z": z}),
        ("a probability lies between", {f"{DRAW}.law": "coin", f"{DRAW}.p": "2"}),
        ("in expectation over coins", {f"{DRAW}.law": "coin", f"{DRAW}.p": "1/2"}),
        ("the order must name every", {"expectation.order": []}),
        ("an answer to a random vector", {"points.1.x": z, "points.1.g": own({0: "1"})}),
        ("a draw must be one new unknown", {f"{DRAW}.z": own({0: "1"})}),
        ("need their number", {"workers.0.n": "any"}),
        ("nothing bounds this gradient", uses("gradient", 1, "1")),
        ("nothing bounds this gradient", APART | uses("spread", 1, "1")),
        ("need not have the same function", uses("across", 0, 1, 0, "1")),
        ("at shared points only", APART | {"infimum": 0} | uses("infimum", 1, "1")),
    ],
    random_checker.check_random,
)

FEATURES = [[x], [], []]
CHAIN = PROBLEM | {
    "format": chain_checker.FORMAT,
    "about": ABOUT,
    "features": [],
    "statements": [
        COLLECTED | {"before": None, "after": FEATURES, "initial": form(x), "gain": form()},
        COLLECTED | {"before": FEATURES, "after": None, "initial": None, "gain": form(x)},
    ],
    "potentials": [[[["1"]], [], []]],
    "links": [[0, []], [1, []]],
    "rate": "1",
}
CHAINS = Table(
    CHAIN,
    [
        ("must be positive", {"about.initial_value": "-1", "rate": "-1"}),
        ("has N - 1 potentials", {"potentials": []}),
        ("but has 2 links", {"about.steps": "3"}),
        ("the last or the mean", {"about.take": "best"}),
        ("does not begin as it should", {"links.0.0": 1}),
        ("does not end as it should", {"statements.1.after": FEATURES}),
        ("does not fit the features", {"potentials.0.0": []}),
        ("does not fit the function gaps", {"potentials.0.2": ["1"]}),
        ("link 0: a Gram form", {"rate": "1/2"}),
    ],
    chain_checker.check_chain,
)
