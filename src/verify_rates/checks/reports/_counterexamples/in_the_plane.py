"""A counterexample with equal workers in the plane."""

import math
from functools import partial

import numpy as np

from verify_rates.checks._base.plane_functions import Plane
from verify_rates.checks._by_runs.parabolas import MAX_SCHEDULE
from verify_rates.checks._by_runs.plane.check import letters_at, run_on
from verify_rates.checks.reports._counterexamples.example import Example, ProblemText
from verify_rates.checks.reports._counterexamples.words import DRAWN, defined
from verify_rates.errors import Unsupported
from verify_rates.theory._quadratic.parabolas import Run
from verify_rates.theory.claims import Claim, Point

NOISY_RUNS = 200

FUNCTIONS = """\
def polar(x):
    r = np.linalg.norm(x, axis=-1, keepdims=True)
    return r, x / np.where(r > 0, r, 1)


def stretches(f, r):
    near = np.minimum(r, f.knee)
    falling = np.minimum(r - near, f.fall)
    return near, falling, r - near - falling


def grad_of(x, of):
    f, (r, direction) = TERMS[of], polar(x)
    near, falling, far = stretches(f, r)
    return (f.corner + f.curvature * (near - falling) + f.outside * far) * direction + f.turn * x @ RIGHT_ANGLE


def full_grad(x):
    return grad_of(x, FIRST) + np.zeros((N_WORKERS, 1))


def gap_of(x, of):
    f, r = TERMS[of], polar(x)[0]
    near, falling, far = stretches(f, r)
    bent = near**2 / 2 + falling * (near - falling / 2) + far * (near - falling)
    return np.mean(f.corner * r + f.curvature * bent + f.outside * far**2 / 2)"""
PROX = """\
def prox_of(v, gamma, of="", error=0):
    f, (r, direction) = TERMS[of or FIRST], polar(v)
    if f.turn:
        return v @ np.linalg.inv((1 + gamma * f.curvature) * np.eye(2) + gamma * f.turn * RIGHT_ANGLE)
    shrunk = np.maximum(r - gamma * f.corner, 0)
    near = np.minimum(shrunk, f.knee * (1 + gamma * f.curvature))
    length = near / (1 + gamma * f.curvature) + (shrunk - near) / (1 + gamma * f.outside)
    return np.minimum(length, f.radius) * direction"""
WORDS = {
    "gap": "def gap(x):\n    return sum(gap_of(x, of) for of in TERMS)",
    "prox_of": PROX,
    "prox": "prox = prox_of",
    "implicit": "def implicit(v, a, weights):\n    return TERMS[next(iter(weights))].radius * polar(v)[1]",
    "optimum": "def optimum():\n    return np.zeros(2)",
    "gossip": "def gossip(v):\n    return v.mean(axis=0) + 0 * v",
    "compress": "def compress(v):\n    return v",
}


def in_the_plane(claim: Claim, witness: Point) -> Example:
    plane, values = letters_at(claim, witness["point"])
    run = run_on(claim, plane, values)
    times = np.arange(min(run.steps, MAX_SCHEDULE), dtype=float)
    hyper = {name: value(times).tolist() if callable(value) else value for name, value in run.hyper._asdict().items()}
    words = plane.in_words() + "; the compressor loses nothing" * bool(claim.setting.compressor)
    text = partial(_text, run, plane)
    return Example(words, run.method, hyper, run.steps, claim.take, run.measure, run.delta, text, {}, values)


def _text(run: Run, plane: Plane, words: set[str]) -> ProblemText:
    if run.steps > MAX_SCHEDULE and run.constant_hyper != run.hyper:
        raise Unsupported(f"a script with a schedule of more than {MAX_SCHEDULE:,} steps")
    if unknown := words - {*WORDS, *DRAWN, "full_grad", "grad_of", "gap_of"}:
        raise Unsupported(f"a script in the plane with the operation {min(unknown)}")
    if "prox" in words:
        words = words | {"prox_of"}
    constants = [
        f"N_WORKERS = {plane.n}",
        f"X0 = np.array([{float(plane.x0)!r}, 0.0])",
        "RIGHT_ANGLE = np.array([[0, 1], [-1, 0]])",
        "Bowl, inf = SimpleNamespace, math.inf  # behind its knee, a bowl is concave for the length of its fall",
        "TERMS = {",
        *(f"    {name!r}: {bowl!r}," for name, bowl in plane.terms.items()),
        "}",
        f"FIRST = {next(iter(plane.terms))!r}",
    ]
    signs = f"rng.choice([-1, 1], (N_WORKERS, 1)) * [{math.sqrt(plane.sigma2)!r}, 0]"
    noise = f"def noise():\n    return {signs if plane.sigma2 else 0}"
    parts = ["\n".join(constants), FUNCTIONS, noise, *defined(WORDS | DRAWN, words)]
    return ProblemText("\n\n\n".join(parts), NOISY_RUNS if plane.sigma2 else 1)
