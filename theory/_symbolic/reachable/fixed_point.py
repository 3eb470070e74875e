"""Where a method rests: a state that a round keeps, in which every function is asked at x* and nothing is sent.

A Lyapunov function measures each field from its value at rest.  Error feedback with one worker rests at x = x* and e =
0; a control variate may rest at its worker's gradient at x*.

``at_rest`` runs a round from a state of unknown vectors.  ``_vanishing`` lists what must be 0: the changes of the
fields, the distances of the asked points to x*, the changes of the gradients, and all that is compressed or mixed.
``_solved`` solves these linear equations in fractions, for the workers' means and for their deviations.  Each field is
then written as a combination of x* and of gradients there.
"""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.steps import branches
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.reachable.states import MEAN_OF, Reach, any_state, differences, vectors_of
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Coefficients, Vec, combination, echelon
from verify_rates.theory._symbolic.vectors.records import Hyper, State

FIRST = ""  # among named vectors: x* itself, or the gradient of the first function


class _Solution(NamedTuple):
    """Every basis vector in terms of those that describe x* and the gradients there."""

    means: dict[int, Vec]
    deviations: dict[int, Vec]


def at_rest(method: Method, hyper: Hyper, setting: Setting, rounds: int, fields: list[str]) -> Reach | None:
    """Solve for the state in which these fields stay; None where there is none."""
    if not setting.minimiser:
        return Reach(fields, {})
    world = PepWorld(_of_one_kind(setting))
    shared_vectors, worker_gradients = _at_minimiser(world)
    known_means = len(world.mean_units)
    known_deviations = len(world.dev_units)
    assumed = set(map(id, world.forms))
    state = any_state(world, method, hyper)
    vanishing = _vanishing(method, hyper, world, state, rounds, fields)

    def solved(vectors: list[Vec]) -> _Solution | None:
        means = _solved([v.mean for v in vectors], known_means)
        deviations = _solved([v.dev for v in vectors], known_deviations)
        return None if means is None or deviations is None else _Solution(means, deviations)

    # An inexact step may stay at rest.  It need not, if the workers' differences at x* enlarge the error it allows.
    stated = [form for form in world.forms if id(form) not in assumed]
    error_sizes = [Vec(dev=v.dev) for form in stated for _, v in form.squares]
    forced = solved(vanishing + error_sizes)
    solution = forced or solved(vanishing)
    if solution is None:
        return None

    resting = Reach(fields, {}, rests=forced is not None)
    worker_deviations = {name: g.dev for name, g in worker_gradients.items()}
    for name in method.kinds:
        v = next(vectors_of(getattr(state, name)), Vec())
        own = _factors(_substituted(v.dev, solution.deviations), worker_deviations)
        if own is None:
            return None
        mean = _substituted(v.mean, solution.means)
        for function, factor in own.items():
            mean -= Vec(worker_gradients[function].mean) * factor
        shared = _factors(mean, shared_vectors) or {}
        if shared or own or name in method.start:
            resting.rest[name] = shared.pop(FIRST, ZERO), own.pop(FIRST, ZERO)
        if shared or own:
            resting.slopes[name] = shared | own
    return resting


def _at_minimiser(world: PepWorld) -> tuple[dict[str, Coefficients], dict[str, Vec]]:
    """What a state at rest is made of: x* and the mean gradients of a sum's terms, and every worker's own gradients."""
    x = world.minimiser
    worker_gradients = {FIRST: world.grad(x)}
    shared_vectors = {FIRST: x.mean}
    if world.setting.others:
        for name in reversed(world.parts):
            label = MEAN_OF + name if of_each_worker(name) else name
            shared_vectors[label] = world.grad_of(x, name).mean
    for term in world.setting.others:
        if of_each_worker(term.name):
            worker_gradients[term.name] = world.grad_of(x, term.name)
    return shared_vectors, worker_gradients


def _vanishing(
    method: Method, hyper: Hyper, world: PepWorld, state: State, rounds: int, fields: list[str]
) -> list[Vec]:
    """Run a round, and return the vectors that are 0 at rest.  Short ones come first."""
    x = world.minimiser
    changes = []
    if not world.setting.others:  # a splitting method may rest beside x*
        for name in method.start:
            changes += differences(getattr(state, name), x)
    for _, states in branches(method, hyper, world, state, rounds):
        for name in fields:
            changes += differences(getattr(states[-1], name), getattr(state, name))
    gradients = []
    offsets = []
    for part in world.parts.values():
        for point in part.points:
            gradients += differences(point.g, part.points[0].g)
            offsets += differences(point.x, x)
    sent = vectors_of([*world.answers, *world.mixed])
    return [*gradients, *changes, *offsets, *sent]


def _factors(v: Vec, named: dict[str, Coefficients]) -> dict[str, Fraction] | None:
    """The vector as a combination of named ones."""
    factors = combination(v.mean, list(named.values()))
    names = list(named)
    return None if factors is None else {names[k]: c for k, c in factors.items()}


def _substituted(coefficients: Coefficients, solution: dict[int, Vec]) -> Vec:
    return sum((solution[k] * c for k, c in coefficients.items() if k in solution), Vec())


def _of_one_kind(setting: Setting) -> Setting:
    """Exchangeable workers with a compressor that loses something where any of them has one."""
    deltas = [setting.delta, *(group.delta for group in setting.groups)]
    if setting.Delta2 or setting.omega or setting.downlink or any(delta not in (None, 1) for delta in deltas):
        delta = Fraction(1, 2)
    elif 1 in deltas or 0 in (setting.Delta2, setting.omega):
        delta = ONE
    else:
        delta = None
    setting = replace(setting, downlink=None)
    return replace(
        setting,
        groups=(),
        apart=False,
        W=None,
        delta=delta,
        Delta2=None,
        omega=None,
        sigma2=ZERO,
        noise_growth=None,
        expected_smoothness=None,
        sampled=None,
    )


def _solved(equations: list[Coefficients], known: int) -> dict[int, Vec] | None:
    """Solve equations ``... = 0`` for the later basis vectors in terms of the first ``known`` ones.

    Free unknowns are 0.  None if there is no solution.
    """
    rows = echelon([{(k < known, k): c for k, c in row.items()} for row in equations])  # unknowns are pivots first
    if any(is_known for is_known, _ in rows):
        return None
    solution = {k: Vec({k: ONE}) for k in range(known)}
    for (_, k), row in rows.items():
        solution[k] = Vec({j: -c for (is_known, j), c in row.items() if is_known})
    return solution
