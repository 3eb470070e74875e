"""Stage 2 of a worst case: the step function runs on unknown vectors, and a world collects the conditions on them.

The *world* is the object that answers the step's operations (its *words*), such as ``grad`` and ``compress``.  It
answers with new unknown vectors, and notes the inequalities that they satisfy.  A ``Form`` is a number that is affine
in their inner products and in function values.

``_run`` makes the first state, runs the steps for every outcome of the shared coins, and forms the *aim*: the expected
measure, which is to be maximised.  It then states the initial condition and the bounds on gradients.  ``symbols_of``
may run more than once: a first run shows the units and whether x* is needed, and a random run that is refused is tried
again with ``mean_square``, where every inner product stands for its expectation.
"""

import contextlib
import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial

from verify_rates._support.limits import require_memory
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers._tracing.declarations import COINS
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method
from verify_rates.theory._sdp.rows import RowKind
from verify_rates.theory._symbolic.assembly import squared_radius
from verify_rates.theory._symbolic.assumptions.setting import MAX_BLOCKS, Setting, Term
from verify_rates.theory._symbolic.idle_vectors import idle_vectors
from verify_rates.theory._symbolic.interpreters.initial_conditions import initial_equalities, initial_values
from verify_rates.theory._symbolic.interpreters.mean_square import MeanSquareWorld
from verify_rates.theory._symbolic.interpreters.steps import branches, field_units, taken
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.normals import drop_unread_normals
from verify_rates.theory._symbolic.reachable.invariants import Start, first_state
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, Form, Vec, exact
from verify_rates.theory._symbolic.vectors.records import State
from verify_rates.theory._worst_case.question import WorstCaseQuestion

MAX_STEPS = 800
BYTES_A_CUBED_STEP = 16  # at least: every pair of points has a row, which is made of two dense vectors
EVERYWHERE = "the bound on heterogeneity enters at some points only"


@dataclass(frozen=True)
class Symbols:
    """A run on symbols."""

    question: WorstCaseQuestion
    world: PepWorld
    first: State
    aim: Form  # what is maximised
    given: tuple[int, int]  # so many means and deviations were there before the first step


def symbols_of(question: WorstCaseQuestion) -> Symbols:
    """Run the step function.  Where one random step is not enough, run it again on vectors in expectation."""
    _require_room(question.steps)
    try:
        return _symbols_of(question)
    except Unsupported:
        if not _expectations_may_help(question):
            raise
    return _symbols_of(question.assuming(mean_square=True))


def _require_room(steps: int) -> None:
    instead = "rate bounds every number of steps"
    if steps > MAX_STEPS:
        raise UsageError(f"the limit of a worst case is {MAX_STEPS} steps, not {steps}; {instead}.")
    require_memory(BYTES_A_CUBED_STEP * steps**3, f"a worst case of {steps} steps", instead)


def _expectations_may_help(question: WorstCaseQuestion) -> bool:
    setting = question.setting
    if setting.mean_square or setting.groups or setting.apart:
        return False
    words = check_kinds(question.method, question.hyper, question.steps, symbols=True)
    coins = not COINS.isdisjoint(words) and "free" not in words  # a free vector has no reading in expectation
    return setting.random or coins or "operate" in words  # an operator may draw


def _symbols_of(question: WorstCaseQuestion) -> Symbols:
    """A first run shows the units of gradients, the blocks, and whether anything needs the minimiser."""
    setting = question.setting
    symbols = _run(question, setting, setting.minimiser)
    uses_minimiser = symbols.world.needs_minimiser or setting.functions.at_minimiser is not None
    centred = setting.minimiser and uses_minimiser
    refined = replace(_in_units(setting, symbols.world), blocks=_blocks(setting, symbols.world))
    if refined != setting or centred != setting.minimiser:
        symbols = _run(question, refined, centred)
    world = symbols.world
    may_tilt = not world.plain or world.resolvents
    if may_tilt and type(world) in (PepWorld, MeanSquareWorld) and refined.blocks == 1:
        drop_unread_normals(world, symbols.aim)
        world.idle = idle_vectors(world, symbols.aim)
        world.plain = world.plain and not world.idle[MEAN]
    return symbols


def _blocks(setting: Setting, world: PepWorld) -> int:
    """The number of blocks of coordinates."""
    counts = world.counts | {len(setting.block_L)} if setting.block_L else world.counts
    count, *others = sorted(counts) or [1]
    if others:
        raise UsageError(
            f"the coordinates are split into {count} blocks and into {others[0]} blocks; "
            "L and every part(...) must agree."
        )
    if count > MAX_BLOCKS:
        raise Unsupported(f"the worst case of 'part': at most {MAX_BLOCKS} blocks are allowed, not {count}")
    return count


def _in_units(setting: Setting, world: PepWorld) -> Setting:
    """The setting with units of gradients that follow from the question, where no class has a curvature L."""
    classes = [part.functions for part in world.parts.values()]
    if any(functions.takes_L and not (functions.bounded or functions.lipschitz) for functions in classes):
        return setting
    radius = exact(math.sqrt(squared_radius(world)))
    from_bounds = [part.setting.L / radius for part in world.parts.values() if part.functions.lipschitz]
    unit = [*from_bounds, *world.slopes.values(), setting.unit][0]

    def with_unit(term: Term) -> Term:
        if term.functions.takes_L:
            return term
        slope = unit if from_bounds else world.slopes.get(term.name, unit)
        return term._replace(L=max(slope, term.mu))

    return replace(setting.with_terms(*map(with_unit, setting.terms)), unit=unit)


def _run(question: WorstCaseQuestion, setting: Setting, centred: bool) -> Symbols:
    world = world_of(setting, centred=centred, coefficients=question.moves, whole=True)
    first = first_state(question.start, world, question.method, question.hyper, setting, _units(question, setting))
    before_steps = len(world.mean_units), len(world.dev_units)
    with _fields_named(question.method):
        aim, states = _objective(question, world, first, many=not setting.random)
        measured = world.valued
        world.valued = []
        _state_initial(question, world, states)
    at_start = [(of, x) for of, x in world.valued if _is_older(x, before_steps)]
    later = [(of, x) for of, x in world.valued if not _is_older(x, before_steps)]  # a fall reads the last state too
    world.check_sets(measured + later, stated=at_start)
    _bound_gradients(world, setting)
    if not world.form_size(aim) and any(form.const > 0 for form in world.forms):
        slack = world.scalar(1.0)  # the measure is constant, but a solver must show that some instance exists
        world.constrain("constant", slack)
        aim += slack
    world.finish(aim)
    return Symbols(question, world, first, aim, before_steps)


def _units(question: WorstCaseQuestion, setting: Setting) -> dict[str, float]:
    """The sizes of the fields that start arbitrarily."""
    method = question.method
    if question.start == Start.STANDARD or set(method.start) == set(method.kinds):
        return dict.fromkeys(method.start, 1.0)
    return field_units(method, question.hyper, setting, question.steps, partial(world_of, whole=True))


def _is_older(x: Vec, counts: tuple[int, int]) -> bool:
    """Whether a vector is made of the first so many means and deviations."""
    return all(k < counts[side] for side in (MEAN, DEVIATION) for k in x.sides[side])


def _objective(question: WorstCaseQuestion, world: PepWorld, first: State, many: bool) -> tuple[Form, list[State]]:
    """The measure as a form, weighted over the branches of shared coins, and the states of the last branch."""

    def least(values: list[Form]) -> Form:
        forms = [world.settled(value) for value in values]
        minimum = world.scalar(max(map(world.form_size, forms)))
        for t, form in enumerate(forms):
            world.constrain(f"best {t}", minimum - form, RowKind.MINIMUM)
        return minimum

    measure = get_measure(question.measure)
    total = Form()
    for weight, states in branches(question.method, question.hyper, world, first, question.steps, many):
        value = taken(question.take, measure, states, world, question.hyper, least)
        if not isinstance(value, Form):
            raise UsageError(
                f"the measure returned {type(value).__name__}; it must be made of gap, sqnorm and numbers."
            )
        total += world.settled(value) * weight
    return total, states


def _state_initial(question: WorstCaseQuestion, world: PepWorld, states: list[State]) -> None:
    limited = initial_values(question.initial, question.initial_value, states, world, question.hyper)
    for k, (value, limit) in enumerate(limited):
        world.constrain(f"initial {k}", _condition(world, value) - limit, RowKind.INITIAL)
    for k, value in enumerate(initial_equalities(question.initial, states, world, question.hyper)):
        world.equate(f"initial equality {k}", _condition(world, value), RowKind.INITIAL)


def _condition(world: PepWorld, value: object) -> Form:
    if not isinstance(value, Form):
        raise UsageError("an initial condition must be a measure of the state.")
    if any(k < 0 for k in value.f):
        world.refuse("gap", "at a random point it is read in measures, not in conditions")
    return value


def _bound_gradients(world: PepWorld, setting: Setting) -> None:
    """State G2 at every point, and zeta2_sup at the points that all workers may ask."""
    if setting.G2 is not None:
        own_points = next(iter(world.met.values()))
        for k, (_, g, _) in enumerate(own_points):
            world.constrain(f"G2 {k}", world.sqnorm(g) - setting.G2, RowKind.GRADIENT_BOUND)
    if setting.zeta2_sup is not None and setting.n != 1:
        distinct = {x.key: x for x in world.shared_points()}
        for k, x in enumerate(distinct.values()):
            g = world.grad(x)
            heterogeneity = world.sqnorm(g - world.spread(world.mean(g)))
            world.constrain(f"zeta2_sup {k}", heterogeneity - setting.zeta2_sup, RowKind.GRADIENT_BOUND)
        world.relaxed = EVERYWHERE


@contextlib.contextmanager
def _fields_named(method: Method) -> Iterator[None]:
    """A measure that asks for a field which the method lacks is bad input."""
    try:
        yield
    except ZeroDivisionError:
        raise UsageError("a step or a measure divides by zero here.") from None
    except AttributeError as error:
        if not isinstance(error.obj, method.state):
            raise
        raise method.lacks(str(error.name)) from None
