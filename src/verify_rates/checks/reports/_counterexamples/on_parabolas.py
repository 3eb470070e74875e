"""A counterexample on two parabolas."""

import math
from functools import partial

from verify_rates.checks._by_runs.parabolas import run_of_witness, values_of_witness
from verify_rates.checks.reports._counterexamples.example import Example, ProblemText
from verify_rates.checks.reports._counterexamples.words import DRAW_WORKERS, DRAWN, defined
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import at
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory.claims import Claim, Point

LEAST_RUNS = 16
MOST_COPIES, MOST_NUMBERS = 2048, 5e8  # of runs side by side: their number, and that times their steps and workers
COIN_RUNS, COIN_STEPS = 4000, 4e5  # with a shared coin the runs go one by one: the most runs, and their steps in all

FUNCTIONS = """\
def full_grad(x):
    inside = np.clip(x, -BOX, BOX)
    bent = np.maximum(inside, -KNEE)
    return CURVATURE * bent + LOW * (inside - bent) + OUTSIDE * (x - inside) + SLOPE


def gap(x):
    inside = np.clip(x, -BOX, BOX)
    bent = np.maximum(inside, -KNEE)
    near = CURVATURE.mean() * bent * (x - bent / 2)
    far = LOW * (inside - bent) * (x - (inside + bent) / 2) + OUTSIDE * (x - inside) ** 2 / 2
    return near + far"""
PLAIN_FUNCTIONS = """\
def full_grad(x):
    return CURVATURE * x + SLOPE


def gap(x):
    return CURVATURE.mean() * x**2 / 2"""

GRAD_OF = """\
def grad_of(x, of):
    if of != "f":
        return 0 * x
    return full_grad(x) if x.ndim == 2 else WEIGHTS @ full_grad(x)"""

FIXED_SAMPLE = f"""\
SAMPLED = {{size}}  # workers, drawn without replacement


def {DRAW_WORKERS}():
    global TAKING_PART
    TAKING_PART = rng.random((N_WORKERS, COPIES)).argsort(axis=0) < SAMPLED


def sample(v, p):
    return np.where(TAKING_PART, v, 0)"""
OF_A_SAMPLE = {
    "each": "def each(p, a, b):\n    return np.where(TAKING_PART, a, b)",
    "mean_of_sample": "def mean_of_sample(v):\n    return np.sum(np.where(TAKING_PART, v, 0), axis=0) / SAMPLED",
}


def on_parabolas(claim: Claim, witness: Point) -> Example:
    run = run_of_witness(claim, witness)
    hyper = {name: _listed(run, name) for name in run.hyper._fields}
    text = partial(_text, run)
    words = run.problem.in_words() + f"; each round draws {run.sampled} of them" * bool(run.sampled)
    words += "".join(f"; {term.name} = 0" for term in claim.setting.terms[1:])
    renamed = {"mean": "mean_of_sample"} if run.sampled_means else {}
    constants = values_of_witness(claim, witness)
    return Example(words, run.method, hyper, run.steps, claim.take, run.measure, run.delta, text, renamed, constants)


def _listed(run: Run, name: str) -> float | list[float]:
    constant = getattr(run.constant_hyper, name)
    return [getattr(at(run.hyper, t), name) for t in range(run.steps)] if constant is None else constant


def _text(run: Run, words: set[str]) -> ProblemText:
    problem = run.problem
    own = {
        "optimum": "def optimum():\n    return np.zeros(COPIES)",
        "gossip": f"def gossip(v):\n    return {problem.mixing!r} * v + {1 - problem.mixing!r} * v.mean(axis=0)",
        "compress": _compressor(problem),
        "prox": "def prox(v, gamma):\n    return (v - gamma * SLOPE) / (1 + gamma * CURVATURE)",
        "prox_of": "def prox_of(v, gamma, of, error):\n    return v",
        "grad_of": GRAD_OF,
    }
    drawn = DRAWN
    if run.sampled:
        drawn = DRAWN | OF_A_SAMPLE | {"sample": FIXED_SAMPLE.format(size=run.sampled)}
        words = words | {"sample"}
    if unknown := words - {*own, *drawn, "full_grad", "gap"}:
        raise Unsupported(f"a script on parabolas with the operation {min(unknown)}")
    runs, copies = _sample(run, words)
    halves = list(problem.sizes)
    constants = [
        f"N_WORKERS = {problem.n}",
        f"COPIES = {copies}  # x is a number; an array holds so many independent runs",
        "SUMMED = 0  # a square is summed over the workers, and not over these runs",
        f"X0 = np.full(COPIES, {float(problem.x0)!r})",
        f"CURVATURE = np.repeat({[problem.high, problem.low][: len(halves)]}, {halves})[:, None]",
        f"SLOPE = np.repeat({problem.offsets()}, {halves})[:, None]  # each worker's gradient at the minimiser 0",
    ]
    is_plain = not problem.kinked and math.isinf(problem.box)
    if not is_plain:
        knee, box = (problem.knee if problem.kinked else "np.inf"), str(problem.box).replace("inf", "np.inf")
        constants.append(f"KNEE, LOW = {knee}, {problem.low!r}  # left of -KNEE the curvature is LOW")
        constants.append(f"BOX, OUTSIDE = {box}, {problem.outside!r}  # beyond |x| = BOX it is OUTSIDE")
    signs = f"{math.sqrt(problem.sigma2)!r} * rng.choice([-1, 1], (N_WORKERS, COPIES))"
    noise = f"def noise():\n    return {signs if problem.sigma2 else 0}"
    functions = [PLAIN_FUNCTIONS if is_plain else FUNCTIONS, noise, *defined(own | drawn, words)]
    return ProblemText("\n\n\n".join(["\n".join(constants), *functions]), runs)


def _sample(run: Run, words: set[str]) -> tuple[int, int]:
    """The number of runs one after another, and side by side."""
    if "chance" in words:
        return int(min(max(COIN_STEPS // run.steps, LEAST_RUNS), COIN_RUNS)), 1
    if run.problem.is_random or words & {"each", "sample"}:
        return 1, int(min(max(MOST_NUMBERS // (run.steps * run.problem.n), LEAST_RUNS), MOST_COPIES))
    return 1, 1


def _compressor(problem: Parabolas) -> str:
    message = f"np.where(v < 0, {problem.scale!r} * v, v)" if problem.one_sided else f"{problem.scale!r} * v"
    if problem.sent < 1:
        message = f"np.where(rng.random(v.shape) < {problem.sent!r}, {message}, 0)"
    if problem.bias:
        message += f" + {problem.bias!r}"
    return f"def compress(v):\n    return {message}"
