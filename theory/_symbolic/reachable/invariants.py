"""Which states a method reaches: the linear relations between its fields that every run keeps.

The step function runs on symbols, in fractions.  The fields of a state, less their values at rest, span one linear
space of means and one of deviations.  The spaces first grow until they hold the start and all later states.  Then they
shrink while one more round maps them into smaller ones.  A relation that gradient noise breaks does not count.
"""

import enum
from collections.abc import Hashable
from dataclasses import replace

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._step_inspection import check_kinds, every_word, instead_of_repeating, repeats
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import Method, is_schedule
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.steps import branches
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.reachable.fixed_point import at_rest
from verify_rates.theory._symbolic.reachable.states import (
    Nested,
    Reach,
    Spans,
    SymbolicWorld,
    any_state,
    joined,
    spans_around,
    vectors_of,
)
from verify_rates.theory._symbolic.vectors.algebra import ZERO
from verify_rates.theory._symbolic.vectors.records import Hyper, State


class Start(enum.StrEnum):
    """Which first states a worst case allows."""

    STANDARD = "standard"  # as a run starts
    FREE = "free"  # every field is arbitrary
    REACHABLE = "reachable"  # arbitrary, but with the linear relations that every run keeps


class _Forgetful(dict[Hashable, int]):
    """A table of points that recognises none, so that every call gives a new gradient, as under noise."""

    def __setitem__(self, key: Hashable, number: int) -> None:
        self.newest = number

    def __missing__(self, key: Hashable) -> int:
        return self.newest


def first_state(
    start: str,
    world: SymbolicWorld,
    method: Method,
    hyper: Hyper,
    setting: Setting,
    units: dict[str, float],
    plain: bool = False,
) -> State:
    """A first state in symbols; see :class:`Start`, and :func:`reach` for ``plain``."""
    if start == Start.STANDARD:
        return world.start(method, hyper)
    if start == Start.FREE:
        return world.free_start(method, hyper, units)
    return reach(method, hyper, setting, period(method, hyper), plain).start(world, method, hyper, units)


def start_of_runs(method: Method, hyper: Hyper, setting: Setting, steps: int = 0, initial: object = None) -> str:
    """The narrowest start that holds every run between any two rounds, the first among them.

    It is "reachable" where runs keep relations, and "free" where they keep none.  Unsupported where the relations are
    not known, or hold after some rounds alone.

    A claim whose initial measure vanishes on all those states means other states: it starts "free".  A claim about
    ``steps`` that are no whole rounds is also about the states inside a round, whose relations are not known.
    """
    reached = reach(method, hyper, setting, period(method, hyper))
    if reached.rounds:
        raise Unsupported(
            f"the states that {method.name} reaches from its start on: "
            f"they keep their relations after {reached.rounds} rounds"
        )
    world = _world(setting)
    free = any_state(world, method, hyper)
    if spans_around(world.start(method, hyper, world.minimiser), [free]) == reached.spans:
        return Start.FREE.value
    if isinstance(initial, str) and initial in MEASURES:
        measured = MEASURES[initial](_any_reached(reached, world, method, hyper), world, hyper)
        if not world.form_size(measured):
            return Start.FREE.value
    if steps % period(method, hyper):
        raise Unsupported(f"the states that {method.name} reaches inside a round")
    return Start.REACHABLE.value


def period(method: Method, hyper: Hyper) -> int:
    """The number of steps after which the method repeats: a round, or one step if a coin ends the rounds."""
    if "chance" in {*check_kinds(method, hyper), *every_word(method, hyper)}:
        return 1
    return max(1, int(method.rounds(hyper)))


def reach(method: Method, hyper: Hyper, setting: Setting, rounds: int, plain: bool = False) -> Reach:
    """The states that rounds of so many steps reach.

    With ``plain`` the states of a sum are written around a start at x*, as the certificates of version 0.1 have them.

    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._symbolic.assumptions.inputs import setting_of
    >>> alike = setting_of("smooth_strongly_convex", 1, 0.1, "any", {"delta": 0.5}, None, None, 0)
    >>> diana = get_method("diana")  # its fields are x, v on every worker, and a, the mean of v
    >>> reach(diana, diana.hypers(gamma=0.5), alike, 1).spans[0]
    {0: {0: Fraction(1, 1)}, 1: {1: Fraction(1, 1), 2: Fraction(1, 1)}}
    """
    require_repeating(method, hyper, setting, rounds)
    heard = _heard(method, hyper, setting, rounds)

    def resting_in(problems: Setting) -> Reach | None:
        if plain and problems.others:
            return Reach(heard, {})
        every_field = at_rest(method, hyper, problems, rounds, list(method.kinds))
        return every_field or at_rest(method, hyper, problems, rounds, heard)

    resting = resting_in(setting) or Reach(heard, {}, rests=False)
    widest = _widest(setting)
    centre = resting if widest == setting else resting_in(widest) or resting
    invariant = _invariant(centre, method, hyper, widest, rounds)
    return replace(resting, heard=heard, spans=invariant.spans, rounds=invariant.rounds)


def _widest(setting: Setting) -> Setting:
    """The setting without the assumptions on which the relations of a run must not rest."""
    if setting.minimiser:  # what is reached does not depend on where the workers' minimisers are
        setting = replace(setting, zeta2_star=None)
    if not setting.width:  # with mu = L gradients follow from positions, which noise undoes
        setting = replace(setting, mu=ZERO)
    return setting


def _invariant(centre: Reach, method: Method, hyper: Hyper, setting: Setting, rounds: int) -> Reach:
    """Grow and shrink the spans around a state at rest until a round keeps them."""
    world = _world(setting)
    resting = centre.resting(world, method, hyper)
    reached = replace(centre, spans=spans_around(resting, [world.start(method, hyper)]))
    while True:
        after = _after_a_round(reached, method, hyper, setting, rounds)
        both = joined(reached.spans, after)
        if both != reached.spans:  # not all of what follows is inside yet
            reached = replace(reached, spans=both, rounds=0)
        elif after != reached.spans and _moves(method, resting, after):
            reached = replace(reached, spans=after, rounds=reached.rounds + 1)
        else:  # where x* is reached, what is left says nothing of a rate
            return reached


def _after_a_round(reached: Reach, method: Method, hyper: Hyper, setting: Setting, rounds: int) -> Spans:
    world = _world(setting)
    state = _any_reached(reached, world, method, hyper)
    resting = reached.resting(world, method, hyper)
    for part in world.parts.values():
        part.known = _Forgetful()
    return spans_around(resting, _ends(method, hyper, world, state, rounds))


def _moves(method: Method, state: State, spans: Spans) -> bool:
    """Whether any iterate can be away from x*."""
    field_at = [name for name in method.kinds for _ in vectors_of(getattr(state, name))]
    places = {place for span in spans for factors in span.values() for place in factors}
    return any(field_at[place] in method.start for place in places)


def _world(setting: Setting, whole: bool = False) -> PepWorld:
    return world_of(setting, centred=setting.minimiser, whole=whole)


def _any_reached(reached: Reach, world: PepWorld, method: Method, hyper: Hyper) -> State:
    return reached.start(world, method, hyper, dict.fromkeys(method.kinds, 1.0))


def _ends(method: Method, hyper: Hyper, world: PepWorld, state: State, steps: int) -> list[State]:
    """The last state of every branch."""
    return [states[-1] for _, states in branches(method, hyper, world, state, steps)]


# --- what a round reads ----------------------------------------------------------------------------------------------


def _unknowns(value: Nested) -> set[tuple[int, int]]:
    """The side and the number of every basis vector that occurs."""
    return {(side, k) for v in vectors_of(value) for side, coefficients in enumerate(v.sides) for k in coefficients}


def _heard(method: Method, hyper: Hyper, setting: Setting, rounds: int) -> list[str]:
    """See :attr:`Reach.heard`."""
    world = _world(setting)
    state = any_state(world, method, hyper)
    ends = _ends(method, hyper, world, state, rounds)
    causes: list[tuple[Nested, Nested]] = [(point.x, point.g) for point in world.all_points]
    causes += [*world.answers, *world.mixed, *world.found]
    causes += [([getattr(end, name) for end in ends], getattr(state, name)) for name in method.kinds]
    links = [(_unknowns(cause), _unknowns(effect)) for cause, effect in causes]
    needed = _unknowns([point.x for point in world.all_points])
    needed |= _unknowns([getattr(state, name) for name in method.start])
    while True:
        sources = set().union(*(cause for cause, effect in links if effect & needed))
        if sources <= needed:
            return [name for name in method.kinds if _unknowns(getattr(state, name)) & needed]
        needed |= sources


def outputs(method: Method, hyper: Hyper, setting: Setting, rounds: int) -> list[str]:
    """The fields that a round writes and never reads."""
    world = world_of(setting)
    state = any_state(world, method, hyper)
    read = _unknowns(_ends(method, hyper, world, state, rounds))
    read |= _unknowns([(point.x, point.g) for point in world.all_points])
    read |= _unknowns([*world.answers, *world.mixed])
    read -= _unknowns(world.minimiser)
    return [name for name in method.kinds if not _unknowns(getattr(state, name)) & read]


def require_repeating(method: Method, hyper: Hyper, setting: Setting, rounds: int) -> None:
    """Unsupported where some step differs from that of the first round, as one that does something every P steps."""
    reached_states = f"the states that {method.name} reaches"
    if any(map(is_schedule, hyper)):
        raise UsageError(
            f"{reached_states} are read for constant hyper-parameters; a schedule has no round that repeats."
        )

    def key_of_step(t: int) -> list[object]:
        world = _world(setting, whole=True)
        at_t = replace(method, step=lambda s, w, h, _: method.step(s, w, h, t))
        ways = branches(at_t, hyper, world, any_state(world, method, hyper), 1)
        ends = [(weight, v.key) for weight, states in ways for v in vectors_of(states[-1])]
        return [ends, world.key]

    if repeats(method, hyper, key_of_step, rounds):
        return
    if method.read:
        raise Unsupported(f"{reached_states}: no round repeats. {method.read}")
    raise Unsupported(
        f"{reached_states}: its step depends on t beyond one round, so that no round repeats; "
        f"{instead_of_repeating(method, hyper, rounds)}."
    )
