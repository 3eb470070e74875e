"""A counterexample that is a run on a named problem."""

import math
from dataclasses import replace
from functools import partial

import numpy as np

from verify_rates._support.private_data import without_samples
from verify_rates.checks._base.mean_of_rounds import stride_of
from verify_rates.checks._by_runs.runs import first_point, measure_from, problem_of, recipe
from verify_rates.checks.reports._counterexamples.example import Example, ProblemText
from verify_rates.checks.reports._counterexamples.tape import Recorder, Tape, array_text, outcomes, require_small, taped
from verify_rates.checks.reports._counterexamples.words import DRAWN, OF_RUNS, defined
from verify_rates.errors import Unsupported
from verify_rates.solvers._engine.arrays import state_of, world_of
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._engine.preparation import make_plan
from verify_rates.solvers.compressors.common import Identity, RandK, TopK
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._quadratic.parabolas import parabola_in_words, workers_in_words
from verify_rates.theory.claims import Claim, Point

MOST_RUNS, MOST_STEPS = 4000, 4e5  # of a sample: its runs, and their steps in all
LEAST_RUNS = 16

QUADRATIC = """\
def full_grad(x):
    return (HESSIANS @ (x - X_STAR)[..., None])[..., 0] + SLOPES


def gap(x):
    return (x - X_STAR) @ HESSIANS.mean(axis=0) @ (x - X_STAR) / 2"""
# The function of each coordinate in r = x - x*: in words, its derivative, and its value.
SCALAR = {
    "huber": (
        "Huber's function, with the curvature {L:.6g} up to the distance {c:.6g} from x* and {mu:.6g} beyond",
        "({L!r} - {mu!r}) * np.clip(r, -{c!r}, {c!r}) + {mu!r} * r",
        "({L!r} - {mu!r}) * np.where(abs(r) <= {c!r}, r**2 / 2, {c!r} * (abs(r) - {c!r} / 2)) + {mu!r} * r**2 / 2",
    ),
    "one_minus_cos": (
        "the function {L:.6g} (1 - cos({omega:.6g} (x - x*)))/{omega:.6g}^2",
        "{L!r} / {omega!r} * np.sin({omega!r} * r)",
        "2 * {L!r} / {omega!r} ** 2 * np.sin({omega!r} * r / 2) ** 2",
    ),
}
OF_SCALAR = """\
def full_grad(x):
    r = x - X_STAR + np.zeros((N_WORKERS, 1))
    return {}


def gap(x):
    r = x - X_STAR
    return np.sum({})"""
KEEPING = """\
def compress(v):
    rank = np.argsort(np.argsort({order}, axis=-1, kind="stable"), axis=-1)
    return np.where(rank < {k}, {scale!r} * v, 0)"""


def on_run(claim: Claim, witness: Point) -> Example:
    asked, _ = recipe(claim, witness["point"], witness.get("seed", 0), witness.get("trials", 1))
    asked |= {"trials": witness.get("trials", 1) if asked["stochastic"] else 1}
    if "sampled" in asked:
        raise Unsupported("a counterexample as a script, with a sample of a fixed size")
    problem = problem_of(asked["problem"])
    measure = measure_from(asked["measure"])
    parts = {name: asked[name] for name in ("compressor", "topology", "x0")}
    plan = make_plan(claim.method, problem, asked["hyper"], asked["steps"], measures=(measure,), **parts)
    hyper = plan.hyper(0)._asdict()
    hyper |= {name: [getattr(plan.hyper(t), name) for t in range(plan.steps)] for name in plan.moving}
    text = partial(_text, plan, asked, witness)
    return Example(_in_words(plan, asked), plan.method, hyper, plan.steps, claim.take, measure, plan.delta, text)


def _is_scalar(problem: Oracle) -> bool:
    return problem.name in SCALAR and not getattr(problem, "shift", 0)


def _in_words(plan: Plan, asked: Point) -> str:
    problem, constants = plan.problem, plan.problem.constants
    x0 = first_point(asked, problem)
    if problem.name == "quadratic" and problem.d == 1 and not constants.zeta2_star and constants.x_star is not None:
        functions = f"f(x) = {parabola_in_words(constants.L)}, from x = {(x0 - constants.x_star)[0]:.6g}"
    elif _is_scalar(problem) and constants.x_star is not None:
        distance = np.linalg.norm(x0 - constants.x_star)
        function = SCALAR[problem.name][0].format_map(vars(problem))
        functions = f"{function}, in dimension {problem.d}, from the distance {distance:.6g}"
    else:
        options = (f"{name}={value}" for name, value in without_samples(asked["problem"]).items() if name != "name")
        functions = f"the problem {problem.name}({', '.join(options)})"
    parts = [f"{workers_in_words(problem.n)} with {functions}"]
    if problem.stochastic:
        parts.append(f"with gradient noise of variance {constants.sigma2_sup:.6g}")
    parts += [f"with the {name} {asked[name]}" for name in ("compressor", "topology") if isinstance(asked[name], str)]
    return ", ".join(parts)


def _text(plan: Plan, asked: Point, witness: Point, words: set[str]) -> ProblemText:
    problem = plan.problem
    constants = [f"N_WORKERS = {problem.n}", f"X0 = {array_text(first_point(asked, problem))}"]
    own = _formulas(plan)
    if own and words <= {*own, *DRAWN, "gap"}:
        runs = int(min(max(MOST_STEPS // plan.steps, LEAST_RUNS), MOST_RUNS)) if asked["stochastic"] else 1
        functions = defined(own | DRAWN, {*words, "full_grad", "noise"})
        return ProblemText("\n\n\n".join(["\n".join(constants), *functions]), runs)
    if witness["kind"] != "run":
        raise Unsupported("a script of an exact expectation on this problem")
    tapes: list[Tape] = []
    for trial in range(asked["trials"]):
        tapes.append(_recorded(plan, asked, trial))
        require_small(tapes[0].size * asked["trials"])
    constants.append(outcomes(tapes, [1.0] * len(tapes)))
    constants.append(f"# The answers of the problem are taken as listed: {', '.join(sorted(words))}.")
    return ProblemText("\n\n\n".join(["\n".join(constants), *taped(words)]), 0)


def _formulas(plan: Plan) -> dict[str, str]:
    """The words of a problem that has a formula; none for another problem."""
    problem, x_star = plan.problem, plan.problem.constants.x_star
    is_gaussian = not problem.stochastic or getattr(problem, "noise", "") == "gaussian"
    if x_star is None or not is_gaussian or not (problem.name == "quadratic" or _is_scalar(problem)):
        return {}
    deviation = math.sqrt((problem.constants.sigma2_sup or 0) / problem.d)
    noise = f"{deviation!r} * rng.standard_normal((N_WORKERS, {problem.d}))" if problem.stochastic else "0"
    own = {
        "full_grad": f"X_STAR = {array_text(x_star)}\n{_functions(problem, x_star)}",
        "noise": f"def noise():\n    return {noise}",
        "optimum": "def optimum():\n    return X_STAR",
        **OF_RUNS,
    }
    if compressor := _compressor(plan):
        own["compress"] = compressor
    if plan.topology is not None and len(plan.topology.members) == 1:
        own["gossip"] = f"def gossip(v):\n    return {array_text(plan.mixing((0, 0))[0][0])} @ v"
    return own


def _functions(problem: Oracle, x_star: np.ndarray) -> str:
    if problem.name in SCALAR:
        _, *formulas = SCALAR[problem.name]
        return "\n\n" + OF_SCALAR.format(*(formula.format_map(vars(problem)) for formula in formulas))
    require_small(problem.n * problem.d**2)
    slopes = problem.grads(x_star)
    hessians = np.stack([problem.grads(x_star + unit) - slopes for unit in np.eye(problem.d)], axis=-1)
    return f"HESSIANS = {array_text(hessians)}\nSLOPES = {array_text(slopes)}  # the gradients at x*\n\n\n{QUADRATIC}"


def _compressor(plan: Plan) -> str:
    match plan.compressor:
        case Identity():
            return "def compress(v):\n    return v"
        case TopK(k=k):
            return KEEPING.format(order="-abs(v)", k=k, scale=1)
        case RandK(k=k, scaled=scaled):
            return KEEPING.format(order="rng.random(v.shape)", k=k, scale=plan.d / k if scaled else 1)
    return ""


def _recorded(plan: Plan, asked: Point, trial: int) -> Tape:
    """The tape of one trial, with the measure at the states that the claim takes."""
    tape = Tape()
    world = world_of(plan, (asked["seed"], trial))
    method = replace(plan.method, step=lambda s, w, h, t: plan.method.step(s, Recorder(w, tape), h, t))
    states = [state_of(plan, plan.empty_trial().final)]
    for world.t in range(plan.steps):
        states.append(world.step(method, states[-1], plan.hyper(world.t)))
    average = plan.method.state(*(np.mean(field, axis=0) for field in zip(*states[:-1], strict=True)))
    world.exact = True
    (measure,) = plan.measures.values()
    taken = {"last": {plan.steps: states[-1]}, "average_iterate": {plan.steps: average}}
    stride = stride_of(asked["take"], asked["method"], asked["hyper"])
    counted = {t: states[t] for t in range(0, len(states), stride)}
    for t, state in taken.get(asked["take"], counted).items():
        measure(state, Recorder(world, tape, measures=True), plan.hyper(min(t, plan.steps - 1)))
    return tape
