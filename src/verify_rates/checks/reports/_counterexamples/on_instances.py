"""A counterexample that is the instance of a worst case."""

from dataclasses import replace
from functools import partial

import numpy as np

from verify_rates.checks._by_worst_case.instances import instance_of
from verify_rates.checks.reports._counterexamples.example import Example, ProblemText
from verify_rates.checks.reports._counterexamples.tape import Recorder, Tape, array_text, outcomes, taped
from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.graph import Hyper, State
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._quadratic.parabolas import parabola_in_words, workers_in_words
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.instances.interpolant import ENVELOPES, Interpolant
from verify_rates.theory._worst_case.instances.unpacking import Unpacked
from verify_rates.theory.claims import Claim, Point

FIT_RTOL = 1e-6  # of the points, if their function is called a parabola
MOST_SPELT_OUT = 2  # workers whose parabolas the sentence names

INTERPOLATION = """\
# A function with curvatures between MU and L passes through points (x, gradient g, value f) if and only if all their
# pairs satisfy this inequality (Taylor, Hendrickx and Glineur 2017, Theorem 4; MU = -L without convexity).
for MU, L, x, g, f in FUNCTIONS:
    size = np.abs(f).max() + L * np.abs(x).max() ** 2 + np.abs(g).max() ** 2 / L
    for i, j in itertools.permutations(range(len(x)), 2):
        above = f[i] - f[j] - g[j] @ (x[i] - x[j]) - MU / 2 * np.sum((x[i] - x[j]) ** 2)
        excess = np.sum((g[i] - g[j] - MU * (x[i] - x[j])) ** 2)
        assert min(above, (2 * (L - MU) * above - excess) / L) >= -1e-8 * size, "no such function"


def point_of(worker, y):
    _, _, x, g, f = FUNCTIONS[worker]
    k = np.argmin(np.abs(x - y).max(axis=1))
    assert np.abs(x[k] - y).max() <= 1e-8 * np.abs(x).max(), "the method asks at another point"
    return g[k], f[k]


def full_grad(x):
    return np.array([point_of(i, y)[0] for i, y in enumerate(x + np.zeros((N_WORKERS, 1)))])"""
GAP = """\
def gap(x):
    rows = x + np.zeros((N_WORKERS, 1))
    return WEIGHTS @ [point_of(i, y)[1] - point_of(i, optimum())[1] for i, y in enumerate(rows)]"""
CONTRACTIVE = """\
def compress(v):
    message = recorded("compress", v)
    assert np.all(np.sum((message - v) ** 2, axis=-1) <= ({loss!r} + 1e-8) * np.sum(v**2, axis=-1) + 1e-18)
    return message"""


def on_instance(claim: Claim, witness: Point) -> Example:
    instance, _ = instance_of(claim, witness["point"], witness["instance"])
    assert instance.measure is not None
    statement = instance.statement
    method = get_method(claim.method)
    hyper = method.hypers(**statement["hyper"])._asdict()
    delta = (statement["compressor"] or {}).get("delta", 1.0)
    text = partial(_text, instance, method)
    words = _in_words(instance)
    return Example(words, method, hyper, statement["steps"], statement["take"], instance.measure, delta, text)


def _functions(instance: Instance) -> list[Interpolant]:
    """Each worker's function, if it has one smooth function and nothing is drawn; else none."""
    is_drawn = instance.random or instance.outcomes or instance.draws
    if is_drawn or instance.statement["functions"] not in ENVELOPES:
        return []
    return [instance.function(worker) for worker in range(sum(instance.shown()))]


def _as_parabola(function: Interpolant) -> str:
    """The function in one dimension as a parabola through its points; empty if there is none."""
    x, g = function.x[:, 0], function.g[:, 0]
    if function.x.shape[1] > 1 or not np.ptp(x):
        return ""
    curvature, slope = np.polyfit(x, g, 1)
    gradients_fit = np.abs(curvature * x + slope - g).max() <= FIT_RTOL * np.abs(g).max()
    values_fit = np.ptp(curvature / 2 * x**2 + slope * x - function.f) <= FIT_RTOL * np.abs(g * x).max()
    is_flat_at_zero = abs(slope) <= FIT_RTOL * np.abs(g).max()
    return parabola_in_words(curvature, 0 if is_flat_at_zero else slope) if gradients_fit and values_fit else ""


def _in_words(instance: Instance) -> str:
    record = Unpacked(instance, instance.shown())
    stated = instance.statement["n"]
    count = workers_in_words(stated if isinstance(stated, int) else record.n)
    x0 = record.array(instance.start["x"])
    parabolas = [_as_parabola(function) for function in _functions(instance)]
    if parabolas and all(parabolas) and len(parabolas) <= MOST_SPELT_OUT and not instance.answers:
        functions = " and ".join(f"f_{i}(x) = {text}" for i, text in enumerate(parabolas, 1))
        return f"{count} with {functions}, from x = {' and '.join(dict.fromkeys(f'{x:.6g}' for x in x0[:, 0]))}"
    listed = ["gradients", *["noise"] * bool(instance.draws), *["compressed messages"] * bool(instance.answers)]
    return (
        f"{count} in dimension {x0.shape[1]}, with the start and the {' and the '.join(listed)} that the witness lists "
        f"at {len(instance.points)} points; functions of the claim's class pass through them"
    )


def _recorded(instance: Instance, method: Method) -> list[Tape]:
    """A tape for each outcome of the shared coins."""
    tapes: list[Tape] = []
    measure = instance.measure
    assert measure is not None

    def step(s: State, w: object, h: Hyper, t: int) -> State:
        if t == 0:
            tapes.append(Tape())
        return method.step(s, Recorder(w, tapes[-1]), h, t)

    def measured(s: State, w: object, h: Hyper) -> object:
        return measure(s, Recorder(w, tapes[-1], measures=True), h)

    replace(instance, measure=measured).replay(replace(method, step=step))
    return tapes


def _text(instance: Instance, method: Method, words: set[str]) -> ProblemText:
    if instance.statement.get("sampled"):
        raise Unsupported("a script of a worst case with sampled workers")
    record = Unpacked(instance, instance.shown())
    start = {name: record.state(stored, method.kinds[name]) for name, stored in instance.start.items()}
    constants = [
        f"N_WORKERS = {record.n}",
        f"WEIGHTS = {array_text(record.weights)}",
        f"START = dict({', '.join(f'{name}={array_text(value)}' for name, value in start.items())})",
    ]
    own = _own_words(instance, record)
    if functions := _functions(instance):
        rows = [f"    ({f.mu!r}, {f.L!r}, {array_text(f.x)}, {array_text(f.g)}, {array_text(f.f)})," for f in functions]
        constants += ["FUNCTIONS = [  # for each worker: MU, L, and its points x, gradients g and values f", *rows, "]"]
    tapes = _recorded(instance, method)
    for tape in tapes:
        tape.calls = {word: calls for word, calls in tape.calls.items() if word == "compress" or word not in own}
    constants.append(outcomes(tapes, [tape.probability for tape in tapes]))
    unchecked = words - own.keys() - {"chance"}
    if unchecked:
        constants.append(f"# Taken as listed: {', '.join(sorted(unchecked))}.  `verify-rates replay` checks these too.")
    return ProblemText("\n\n\n".join(["\n".join(constants), *taped(words - own.keys()), *own.values()]), 0)


def _own_words(instance: Instance, record: Unpacked) -> dict[str, str]:
    """The words whose answers the script checks, or computes by itself."""
    own = {}
    if instance.optimum is not None:
        own["optimum"] = f"def optimum():\n    return {array_text(record.optimum())}"
    if record.W is not None:
        own["gossip"] = f"def gossip(v):\n    return {array_text(record.W)} @ v"
    if functions := _functions(instance):
        own |= {"full_grad": INTERPOLATION, "grad": "grad = full_grad"}
    if functions and instance.optimum is not None:
        own["gap"] = GAP
    if functions and "delta" in (instance.statement["compressor"] or {}):
        own["compress"] = CONTRACTIVE.format(loss=1 - instance.statement["compressor"]["delta"])
    return own
