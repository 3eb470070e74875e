"""A counterexample with a few unequal workers."""

from functools import partial

from verify_rates.checks._base.letters import hyper_of
from verify_rates.checks._base.pieces.problem import PERIODS, Ages, Form, Small
from verify_rates.checks._by_runs.small.check import Case, case_at
from verify_rates.checks.reports._counterexamples.example import Example, ProblemText
from verify_rates.checks.reports._counterexamples.on_parabolas import FIXED_SAMPLE, OF_A_SAMPLE
from verify_rates.checks.reports._counterexamples.words import DRAWN, OF_RUNS, defined
from verify_rates.errors import Unsupported
from verify_rates.solvers.measures import get_measure
from verify_rates.theory.claims import Claim, Point, letters_in

FUNCTIONS = """\
def ways(x):
    \"\"\"How much of the way from 0 to x lies in each of the five stretches between the knots.\"\"\"
    return [np.clip(x, low, high) - np.clip(0, low, high) for low, high in zip([-inf, *KNOTS], [*KNOTS, inf])]


def full_grad(x):
    return SLOPE + sum(curvature * way for curvature, way in zip(CURVATURES, ways(x)))


def gap_of(x, of):
    if of != FIRST:
        curvature, corner, low, high = OTHERS[of]
        return np.sum(curvature * x**2 / 2 + corner * abs(x))
    stretches = zip(STARTS, CURVATURES, ways(x))
    values = sum(way * (full_grad(start) + curvature * way / 2) for start, curvature, way in stretches)
    return np.sum(WEIGHTS @ values)"""
PROX = """\
def prox_of(v, gamma, of="", error=0):
    return implicit(v, 1, {of or FIRST: gamma})


def implicit(v, a, weights):
    if FIRST in weights:
        x, gamma = 0, weights[FIRST]
        for start, low, high, curvature in zip(STARTS, [-inf, *KNOTS], [*KNOTS, inf], CURVATURES):
            way = (v - a * start - gamma * full_grad(start)) / (a + gamma * curvature)
            x = x + np.clip(way, low - start, high - start)
        return x.reshape(v.shape)
    curvature, corner = (sum(weight * OTHERS[of][k] for of, weight in weights.items()) for k in (0, 1))
    x = (v - np.clip(v, -corner, corner)) / max(a + curvature, 1e-300)
    return np.clip(x, max(OTHERS[of][2] for of in weights), min(OTHERS[of][3] for of in weights))


prox = prox_of"""
GRAD_OF = """\
def grad_of(x, of):
    g = full_grad(x) if of == FIRST else OTHERS[of][0] * x + OTHERS[of][1] * np.sign(x)
    if of.endswith("_i"):
        return g + np.zeros((N_WORKERS, 1))
    return WEIGHTS @ g if g.ndim > x.ndim else g"""
STALE = """\
MODELS = []  # the arguments of stale in this run


def stale(x):
    tau, k = hyper(0).tau, len(MODELS)
    MODELS.append(x)
    return np.array([MODELS[k - age] if age <= k else X0 for age in ({age} for i in range(N_WORKERS))])"""
GROWING_NOISE = """\
def grad(x):
    g = full_grad(x)
    return g + noise() * np.sqrt({variance!r} + {growth!r} * g**2)"""
WORDS = {
    "gap": "def gap(x):\n    return sum(gap_of(x, of) for of in [FIRST, *OTHERS])",
    "prox": PROX,
    "grad_of": GRAD_OF,
    "optimum": "def optimum():\n    return 0 * X0",
    "total": "def total(v):\n    return v.sum(axis=0)",
    "seldom": "def seldom(v, period):\n    return v",
    "coordinate_mean": "def coordinate_mean(v):\n    return v.mean(axis=-1, keepdims=True) + 0 * v",
    "group_mean": (
        "def group_mean(v, size):\n"
        "    return np.array([v[i - i % size : i - i % size + size].mean(axis=0) for i in range(N_WORKERS)])"
    ),
}


def on_small(claim: Claim, witness: Point) -> Example:
    case = case_at(claim, witness["point"])
    job, values = case.job, case.values
    hyper = job.method.hypers(**hyper_of(claim, values))._asdict()
    size, of_means = job.sampling
    words = job.problem.in_words() + f"; each round draws {size} of them" * (size not in (None, job.problem.n))
    letters = {name: values[name] for name in letters_in(claim.measure)}
    measure = partial(get_measure(claim.measure), **letters) if letters else get_measure(claim.measure)
    delta = values["delta"] if claim.setting.compressor == "contractive" else 1.0
    text = partial(_text, case, witness.get("trials", 1))
    renamed = {"mean": "mean_of_sample"} if of_means else {}
    return Example(words, job.method, hyper, int(values["N"]), claim.take, measure, delta, text, renamed, values)


def _text(case: Case, runs: int, words: set[str]) -> ProblemText:
    problem, size = case.job.problem, case.job.sampling.size
    gossip = f"(v):\n    return v.mean(axis=0) + {problem.mixing.item()!r} * (v - v.mean(axis=0))"
    own = WORDS | DRAWN | OF_RUNS | {"gossip": f"def gossip{gossip}", "push": f"def push{gossip}"}
    own["compress"] = _compressor(problem)
    own["stale"] = STALE.format(age=_age(Ages(int(problem.ages.item()))))
    if growth := problem.growth.item():
        own["grad"] = GROWING_NOISE.format(variance=problem.sigma2.item() / problem.d, growth=growth)
    if size:
        own |= OF_A_SAMPLE | {"sample": FIXED_SAMPLE.format(size=size)}
        words = words | {"sample"}
    words = {"prox" if word in ("prox_of", "implicit") else word for word in words}
    if unknown := words - {*own, "full_grad", "gap_of"}:
        raise Unsupported(f"a script on a small problem with the operation {min(unknown)}")
    kinds = list(problem.kinds)
    constants = [
        f"N_WORKERS = {problem.n}",
        f"WEIGHTS = np.array({problem.weights[:, 0].tolist()})",
        f"X0 = np.array({problem.x0[:, 0].tolist()})",
        f"KNOTS = np.array({problem.knots[..., 0].tolist()})  # where the curvature changes, in each coordinate",
        "STARTS = [KNOTS[0], 0 * X0, *KNOTS[1:]]  # of each stretch, the point that is nearest to 0",
        f"KINDS = {kinds}  # which of two functions each worker has",
        f"CURVATURES = np.array({problem.curvatures[..., 0].swapaxes(0, 1).tolist()})[:, KINDS]",
        f"SLOPE = np.array({problem.functions.slopes[..., 0].tolist()})[KINDS]  # the gradients at the minimiser 0",
        f"FIRST, inf = {case.job.claim.setting.terms[0].name!r}, math.inf",
        f"OTHERS = {dict(problem.to_dict()['others'])}  # curvature, weight of |x|, and the ends of a set",
    ]
    up, down = (value.item() for value in (problem.unit_noises if growth else problem.noises))
    draw = f"np.where(rng.random(SLOPE.shape) < {problem.skew.item()!r}, {up!r}, {down!r})"
    parts = ["\n".join(constants), FUNCTIONS, f"def noise():\n    return {draw if up else 0}", *defined(own, words)]
    return ProblemText("\n\n\n".join(parts), runs)


def _age(pattern: Ages) -> str:
    """That of worker i in round k."""
    if pattern in PERIODS:
        return f"min(k % int({PERIODS[pattern]} * (tau + 1)), tau)"
    return {Ages.OLDEST: "tau", Ages.UNEQUAL: "0 if i % 2 else tau"}.get(pattern, "0")


def _compressor(problem: Small) -> str:
    sent, scale, bias = problem.sent.item(), problem.scale.item(), problem.bias.item()
    message = f"np.where(v < 0, {scale!r} * v, v)" if problem.form is Form.NEGATIVE else f"{scale!r} * v"
    if problem.form is Form.TOP:
        message += " * (np.arange(len(X0)) == abs(v).argmax(axis=-1, keepdims=True))"
    if sent < 1:
        message = f"np.where(rng.random(v.shape) < {sent!r}, {message}, 0)"
    return f"def compress(v):\n    return {message}" + f" + {bias!r}" * bool(bias)
