"""Damaged certificates of theorems for all parameters: their formulas, regions, units, and decreasing steps."""

from sound_certificates import (
    FULL_GRAD,
    GAMMA,
    GAMMA_IN_BOX,
    GRAD,
    LOCAL_GRAD,
    NONCONVEX,
    OFFSET,
    STEP,
    THEOREM,
    ZERO,
    Table,
    V,
    X,
    calls,
    changed,
    local_steps,
    operate,
    parameter,
    pulled_to_the_model,
    shared,
    square_of,
)


def formula(text):
    return {"about.hyper": {"eta": text}}


def further(*names):
    """The change that adds parameters in (0, 1].  The variable of a is va."""
    steps = [["from below", name, f"v{name}", "1"] for name in names]
    return {"parameters": [*(parameter(name, "1") for name in names), GAMMA], "pieces.0.steps": [*steps, GAMMA_IN_BOX]}


def cut(*steps):
    """The change that has one piece for each of these last steps."""
    return {"pieces": [THEOREM["pieces"][0] | {"steps": [GAMMA_IN_BOX, step]} for step in steps]}


def basis(**way):
    """The change that says how to show the descent's matrix of the means."""
    return {"pieces.0.bases": [[2, 0, way]]}


MANY_TERMS = "((1 + gamma)^40*(1 + L)^40)"
FORMULAS = Table(
    THEOREM,
    [
        ("a formula has whole numbers", formula("0.5")),
        ("is malformed", formula("(1")),
        ("is malformed", formula("1 + *")),
        ("cannot use beta", formula("beta")),
        ("too many brackets", formula("(" * 31 + "1" + ")" * 31)),
        ("an exponent is a whole number", formula("2^gamma")),
        ("a formula divides by 0", formula("1/(L - L)")),
        ("numbers are too long", formula("((9^64)^64)^2")),
        ("numbers are too long", formula("((9^64*L)^64)^2")),
        ("too high degrees", formula("(L^64)^8")),
        ("too many terms", formula(f"{MANY_TERMS}*{MANY_TERMS}")),
        ("more than 10 variables", further(*"abcefghij")),
        ("a denominator is not shown", {"bound.start.D": "1/(1 - 4*gamma*L)"}),
        ("must keep its sign", {"problem.omega": "1 - 8*gamma*L"}),
    ],
)

STATEMENTS = Table(
    THEOREM,
    [
        ("have plain names", {"about.method": "gd, and any other method"}),
        ("about L-smooth functions", {"problem.functions": "convex"}),
        ("plus all further terms", {"problem.objective": [0]}),
        ("convex functions for a mu", NONCONVEX | {"problem.mu": "L/2"}),
        ("only shared convex terms", {"problem.others": [{"name": "g", "mu": "1", "L": None}]}),
        ("sigma2 is 'sigma2'", {"problem.sigma2": "1"}),
        ("a compressor has delta or omega", {"problem.delta": "1/2", "problem.omega": "1"}),
        ("delta, omega or Delta2", calls(["compress", X])),
        ("expected_smoothness is a number", {"problem.expected_smoothness": "L"}),
        ("has the Euclidean norm", {"problem.norm": ["max", "0"]}),
        ("needs a number for d", {"problem.d": "d"} | calls(operate("polar", "1"))),
        ("an operator is one of", calls(operate("ones"))),
        ("a call here must be one of", calls(["local_grad", X])),
        ("not that of an error", further("G2")),
        ("a constant that is not assumed", {"bound.floor.G2": "1"}),
    ],
)

# gamma <= a/L, so a piece may read a from that limit.
FROM_LIMIT = {
    "parameters": [parameter("a", "1"), parameter("gamma", "1/(4*L)", "a/L", unit=-1)],
    "pieces.0.steps": [GAMMA_IN_BOX, ["from limit", "a", "w", "gamma", "1"]],
}
REGIONS = Table(
    THEOREM,
    [
        ("a name of its own, not 'L'", further("L")),
        ("a whole power of L", {"parameters.0.unit": 0.5}),
        ("a degree is whole", {"scale": {"name": "c", "degrees": {"gamma": 0.5}}}),
        ("a limit is < or <=", {"parameters.0.low.0": ">"}),
        ("1 to 64 pieces", {"pieces": []}),
        ("at most 40 steps", {"pieces.0.steps": [GAMMA_IN_BOX] * 41}),
        ("every parameter one variable", {"pieces.0.steps": []}),
        ("does not reach the upper limit", {"pieces.0.steps.0.3": "1/5"}),
        ("a step of a piece is one of", cut(["halve", "v"])),
        ("holds texts", cut(["flip", 0])),
        ("that an earlier step has named", cut(["flip", "w"])),
        ("do not cover the region", cut(["below", "v", "1/3"], ["above", "v", "1/2"])),
        ("a cut lies between", cut(["below", "v", "2"], ["above", "v", "2"])),
        ("a diagonal needs two variables", cut(["smaller", "v", "v"])),
    ],
)
LIMITS = Table(
    changed(THEOREM, FROM_LIMIT),
    [
        ("a parameter that has its variable", {"pieces.0.steps.1.3": "a"}),
        ("has no such limit", {"pieces.0.steps.1.4": "2"}),
        ("only a positive parameter", {"parameters.0.low": ["<=", "0"]}),
        (
            "the certificate divides by 0",
            {"parameters.1": parameter("gamma", "0", "1/(a*L)", unit=-1), "pieces.0.steps.0.3": "0"},
        ),
        ("is no multiple of a", {"parameters.1.highs.1.1": "a^2/L"}),
    ],
)

FACTOR = "pieces.0.functions.0.factor"
NOISY = calls(GRAD) | {"pieces.0.multipliers.descent.0": [["noise", 0, "gamma^2"]]}
# Each entry of the matrix has a low enough degree, but their common denominator has not.
HIGH_DEGREES = {
    "pieces.0.features.vectors": [OFFSET, shared({2: "1"})],
    "pieces.0.functions.0.products": [[0, 0, "1/(1 + (v^60)^4)"], [1, 1, "1/(2 + (v^60)^5)"]],
}
PROOFS = Table(
    THEOREM,
    [
        ("one function or two", {"pieces.0.functions": [V] * 3}),
        ("lie between 0 and 1", {FACTOR: "1 + gamma"}),
        ("is not above the first", {"pieces.0.functions": [V, V | {"factor": "1"}]}),
        ("the factor is at most 1", {"bound.factor": "2"}),
        ("a larger factor", {"bound.factor": "1/2"}),
        ("a start that may be negative", {"bound.factor": "1", "bound.start.D": "-1"}),
        ("multiples of sigma2", NOISY),
        (
            "not linear in sigma2",
            calls(operate("on_ball")) | {"pieces.0.multipliers.descent.0": [["noisy call", 0, 0, "1"]]},
        ),
        ("has no limit", NOISY | {FACTOR: "1", "bound.factor": "1"}),
        ("'descent' is not shown to be positive", {FACTOR: "1/5"}),
        ("by a positive function", {FACTOR: "1/5"} | basis(times="-1")),
        ("is not invertible", {FACTOR: "1/5"} | basis(moves=[[[], [[0, [[0, "0"]]]]]])),
        ("its basis does not name", basis(columns=[])),
        ("more rows than its basis", basis(order=0)),
        ("of the stated degree", basis(expand=[["v", 0]])),
        ("too many terms", further("a") | basis(expand=[["v", 499], ["va", 499]])),
        ("too high degrees", further("a", "b") | basis(times="1 + (v*va*vb)^64")),
        ("too high degrees", further("a") | basis(times="(va^60)^5 + (va^-60)^5", expand=[["v", 1]])),
        ("too high degrees", HIGH_DEGREES),
    ],
)

# --- the lemmas ---

UNSCALED = "does not scale with L"
GRADIENT = shared({3: "1"})
UNITS = Table(
    changed(THEOREM, calls(FULL_GRAD)),
    [
        ("adds terms that scale differently", {"bound.factor": "1 - gamma"}),
        ("does not have the unit L^-1", {"parameters.0.highs.0.1": "1/4"}),
        (UNSCALED, {"steps.0.vectors.0": shared({1: "1", 3: "-1"})}),
        (UNSCALED, {"steps.0.vectors.0": GRADIENT}),
        (UNSCALED, {"measure.forms.0.squares": [["1", OFFSET], ["L", shared({3: "1"})]], "measure.calls": [FULL_GRAD]}),
        (UNSCALED, {"problem.Delta2": "Delta2"} | calls(FULL_GRAD, ["compress", X], ["compress", GRADIENT])),
        (UNSCALED, calls(["prox", X, 0, "1"])),
        (UNSCALED, calls(FULL_GRAD, ["grad", GRADIENT])),
        (UNSCALED, calls(operate("robust_mean", "L"))),
        (UNSCALED, calls(FULL_GRAD, operate("on_ball", at=GRADIENT))),
        (UNSCALED, calls(FULL_GRAD, ["require", ZERO, [["1", GRADIENT]], [], "<=", "1"])),
        (UNSCALED, calls(FULL_GRAD, ["has_gradient", GRADIENT, 0, GRADIENT])),
        (UNSCALED, calls(["has_gradient", X, 0, X])),
    ],
)

SUMMED = local_steps({2: "1", 3: "-gamma"}) | {"summed": ["H", "1"]}
OTHER_H = "depends on H in another way"
EVERY_H = Table(
    changed(THEOREM, SUMMED),
    [
        ("the length of a summed round is H", {"summed.0": "2"}),
        ("does not go with 'scale'", {"scale": {"name": "c", "degrees": {}}}),
        ("H and W are none", further("W")),
        ("needs a usual measure", {"measure": square_of(X)}),
        ("not sigma2/H", {"steps.1.calls": [LOCAL_GRAD, GRAD]}),
        ("fades depends on H or on gamma", local_steps({2: "1 - gamma*L", 3: "-gamma"})),
        ("plays another part", pulled_to_the_model("a") | further("a") | {"parameters.0.low": ["<=", "1"]}),
        (OTHER_H, local_steps({2: "1/H", 3: "-gamma"})),  # it fades only for H > 1
        (OTHER_H, local_steps({2: "1", 3: "-gamma*(H + 1)"})),
        (OTHER_H, local_steps({2: "1", 3: "-gamma*H"})),
        (OTHER_H, pulled_to_the_model("1/2", step="-gamma*H")),
        (OTHER_H, {"steps.1.calls": [LOCAL_GRAD, ["prox", X, 0, "gamma"]]}),
        (OTHER_H, {"steps.1.vectors.0": shared({0: "H - 1", 1: "1"})}),
    ],
)

SHRINKING = {"decreasing": {"growth": 0, "degree": 1, "times": 2}, "bound.floor.sigma2": "gamma/L"}
# This would give SGD on a parabola gamma L |x - x*|^2 = O(1/k^2).  That holds only with gamma_k in the measure.
SCALED_MEASURE = {
    **calls(GRAD, FULL_GRAD),
    "steps.0.vectors.0": shared({0: "gamma*L", 1: "1 - gamma*L", 3: "-gamma", 4: "gamma"}),
    "measure.forms.0.squares.0.0": "gamma*L",
    "pieces.0.functions.0.products.0.2": "gamma",
    "pieces.0.multipliers.descent.0": [["noise", 0, "gamma^3"]],
    "bound.floor.sigma2": "gamma^2",
    "decreasing.degree": 2,
}
# Bernstein's test sees the sign of both charges, but not that of their sum, which has a low degree.
HARD_FLOOR = {
    "decreasing.times": 3,
    "problem.zeta2_star": "zeta2_star",
    "bound.floor.zeta2_star": "3*((4*gamma*L - 1/2)^2 + 1/100)/L^2",
    "pieces.0.multipliers.above": [["at minimiser", "((v - 1/2)^2 + 1/100)*(1 + v^40)"]],
    "pieces.0.multipliers.descent.0": [["at minimiser", "gamma*((v - 1/2)^2 + 1/100)*(2 - v^40)"]],
}
DECREASING_STEPS = Table(
    changed(THEOREM, SHRINKING),
    [
        ("the measure depends on the step size", SCALED_MEASURE),
        ("the degree is at least 1", {"decreasing.degree": 0}),
        ("the multiple of the floor is too small", {"decreasing.times": 1}),
        ("all short steps", {"parameters.0.low": ["<", "1/(8*L)"]}),
        ("gamma_k is taken", further("gamma_k")),
        ("with one scale", {"scale": {"name": "c", "degrees": {}}}),
        ("some rounds later", {"lag": 1}),
        ("the lemma on stale models", {"problem.stale": "1"} | calls(["stale", X])),
        ("does not go with 'gain'", {"problem.gain": "1", "problem.fade": "1/2"}),
        ("a first round differs", {"first": [STEP]}),
        ("the lemma on masks", calls(["masked", X]) | {"problem.mask": "1/2"}),
        ("the local steps have weights", pulled_to_the_model("1/2")),
        ("an assumption depends", {"problem.mu": "gamma*L^2"}),
        ("an assumption depends", SUMMED | {"summed.1": "gamma*L"}),
        ("need the factor of the proof", {FACTOR: "1/2"}),
        ("not proportional", {FACTOR: "1 - gamma^2", "bound.factor": "1 - (gamma*L)^2"}),
        ("may have another proof", cut(["flip", "v"])),
        ("not shown to be at least 0", HARD_FLOOR),
        ("the floor has a higher degree", {"bound.floor.sigma2": "gamma^2"}),
        ("does not pay for each", {"bound.start.D": "0", "bound.floor.D": "1"}),
        (
            "may grow too fast",
            {"pieces.0.functions.0.products.0.2": "1/gamma", "pieces.0.multipliers.start.0.0.1": "1/gamma"}
            | {"bound.start.D": "1/(gamma*L)"},
        ),
    ],
)
