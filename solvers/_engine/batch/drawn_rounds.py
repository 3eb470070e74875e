"""A round in which only the drawn workers compute, in all lanes.

As in ``sampled/reading.py``, the round is read ahead up to its sample, and then backwards, to find what the step needs
of the other workers.  A per-worker value then has the rows of the drawn ones.  Where it is needed, it also has those of
the others: nothing but zeros, one row for all, or all n rows.  If the seeds draw different numbers of workers, some
that are not drawn fill up the shorter lists, and compute as they would in a plain run.
"""

import enum
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple, cast

import numpy as np
from numpy import ndarray

from verify_rates.solvers._engine.arrays import to_host
from verify_rates.solvers._engine.batch.interpreter import Fields, Ready
from verify_rates.solvers._engine.batch.lanes import is_on_host
from verify_rates.solvers._engine.batch.steps import Code, Instruction, Step, Stretch, is_of_workers
from verify_rates.solvers._engine.batch.world import ENTRYWISE, ROW_BY_ROW, LaneWorld, Word
from verify_rates.solvers._operators.declaration import BuiltIn
from verify_rates.solvers._tracing.declarations import GRADIENTS, OWN_COINS
from verify_rates.solvers._tracing.graph import FUNCTIONS, SMOOTH
from verify_rates.solvers._word_traits import operator_of
from verify_rates.solvers.words import Kind

# Any rows of all workers may stand for those of the others here.
_OF_ANY_ROWS = frozenset({*SMOOTH, *ENTRYWISE, "spread", "gathered", "seldom"})
_OF_THE_DRAWN = frozenset({*GRADIENTS, *OWN_COINS, *ROW_BY_ROW, "compress", "operate"} - {"uneven_grad"})
_OF_THE_DRAWN |= {"own_one", "own_batches", "own_seconds", "tuple", "item"}
_SUMS = ("mean", "total")
_IN_A_ROUND = frozenset({*_OF_ANY_ROWS, *_OF_THE_DRAWN, *_SUMS, *FUNCTIONS, "field", "const", "delay"})


class Zero(enum.Enum):
    ROWS = "the rows of all other workers are 0"


Others = ndarray | Zero | None


class Needs(NamedTuple):
    """The instructions and the fields whose rows of the other workers a step needs."""

    instructions: frozenset[int]
    fields: frozenset[str]
    is_local: bool  # it only leaves their needed fields as they are


def sample_in(code: Code, *, has_fixed_size: bool) -> int | None:
    """Return the instruction that draws the workers.  With a fixed size, ``each`` tosses further coins."""
    words = ("sample",) if has_fixed_size else ("sample", "each")
    return next((k for k, one in enumerate(code.instructions) if one.op in words), None)


def can_leave_out(step: Step, *, server_draws: bool) -> bool:
    """Whether the step's words work on the rows of some workers, and leave the shared generator to the sample."""
    for one, node in zip(step.code.instructions, step.nodes, strict=True):
        if one.op == "operate":
            operator = operator_of(step.graph, step.graph.nodes[node])
            if not issubclass(operator, BuiltIn) or operator.draws or operator.pools:
                return False
        is_at_server = one.op == "compress" and not is_of_workers(one)
        if one.op not in _IN_A_ROUND or one.type is Kind.PER_WORKER_QUEUE or (is_at_server and server_draws):
            return False
    return True


@lru_cache(maxsize=256)
def _needs(code: Code, zeros: frozenset[int], sample: int | None, later: frozenset[str]) -> Needs | None:
    instructions = code.instructions
    if sample is not None and instructions[sample].op == "each" and any(one.op == "sample" for one in instructions):
        return None  # they draw different workers
    needed = {k for name, k in code.results if name in later}
    for k, one in reversed(list(enumerate(instructions))):
        is_sampled = sample is not None and one.op == "sample"
        if one.op in _SUMS:
            needed.update(one.args)
        elif k not in needed or not is_of_workers(one) or one.op == "field" or k in zeros or is_sampled:
            continue
        elif k == sample:
            needed.add(one.args[-1])
        elif one.op in _OF_ANY_ROWS:
            needed.update(one.args)
        else:
            return None
    of_workers = frozenset(k for k in needed if k >= 0 and is_of_workers(instructions[k]))
    passed_on = later - {name for name, _ in code.results}
    fields = passed_on | {cast(str, instructions[k].value) for k in of_workers if instructions[k].op == "field"}
    has_sum = any(one.op in _SUMS for one in instructions)
    return Needs(of_workers, fields, sample is None and not has_sum and later.isdisjoint(code.changed_fields()))


def with_needs(stretches: Sequence[Stretch], sample: int, fields: frozenset[str]) -> list[tuple[Stretch, Needs]] | None:
    """Return the round with its needs; None if it needs the work of the others.  Its last step draws the sample."""
    backwards: list[tuple[Stretch, Needs]] = []
    for (step,), count in reversed(stretches):
        zeros = frozenset(k for k, one in enumerate(step.code.instructions) if step.is_zero(one))
        while count:
            if (needs := _needs(step.code, zeros, None if backwards else sample, fields)) is None:
                return None
            if step.lets_wait and not needs.is_local:
                return None
            taken = count if needs.fields == fields else 1
            backwards.append((Stretch((step,), taken), needs))
            count, fields = count - taken, needs.fields
    return backwards[::-1]


class DrawnRound:
    """One round under way.  ``fields`` have the drawn workers' rows, and ``others`` what is needed of the rest."""

    def __init__(self, world: LaneWorld, whole: Fields, own: frozenset[str], drawn: ndarray, draws: int) -> None:
        """``own`` names the per-worker fields, ``drawn`` is (S, n), and each worker will take so many ``draws``."""
        self.world, self.xp, self.before = world, world.xp, whole
        count = max(1, int(drawn.sum(axis=1).max()))
        self.workers = np.sort(np.argsort(~drawn, axis=1, kind="stable")[:, :count], axis=1)
        seeds, cells = np.arange(len(drawn))[:, None, None], np.arange(world.cells)[:, None]
        self.places_on_host = seeds, cells, self.workers[:, None, :]
        self.places = tuple(map(self.xp.asarray, self.places_on_host))
        self.others: dict[str, Others] = {name: whole[name] for name in own}
        self.fields = {name: self._drawn_rows(v) if name in own else v for name, v in whole.items()}
        self.draws = draws
        world.turn_to(self.workers, draws)
        world.foreseen = drawn

    def _drawn_rows(self, v: ndarray) -> ndarray:
        if self._waits_on_host(v):
            return self.xp.asarray(v[self.places_on_host])
        return v if v.shape[2] == 1 else v[self.places]

    def _waits_on_host(self, v: object) -> bool:
        return isinstance(v, ndarray) and not is_on_host(self.xp)

    def forget_others(self, changed: Iterable[str]) -> None:
        """Note that steps have changed these fields without the other workers."""
        self.others |= dict.fromkeys(name for name in changed if name in self.others)

    def take(self, ready: Ready, needs: Needs, t: int) -> None:
        """Take a step that needs something of the other workers."""
        self.world.begin_step(t)
        values = ready.begin(self.fields)
        others = ready.blank.copy()
        for k, one in enumerate(ready.instructions):
            word = ready.words[k]
            if one.op in _SUMS:
                values[k] = self._sum(cast(Word, word), cast(ndarray, values[one.args[0]]), others[one.args[0]])
            elif word:
                values[k] = word(*[values[a] for a in one.args])
            if not is_of_workers(one):
                others[k] = values[k]
            elif k in needs.instructions:
                others[k] = self._of_others(ready, k, values, others)
        for name, k in ready.step.code.results:
            self.fields[name] = self.world.lanes(cast(ndarray, values[k]))
            if name in self.others:
                self.others[name] = cast(Others, others[k])

    def _of_others(self, ready: Ready, k: int, values: list[object], others: list[object]) -> object:
        one: Instruction = ready.instructions[k]
        if one.op == "field":
            return self.others[cast(str, one.value)]
        if one.op == "sample" or ready.step.is_zero(one):
            return Zero.ROWS
        if one.op == "each":
            return others[one.args[-1]]
        operands = [others[a] for a in one.args]
        if all(other is values[a] for other, a in zip(operands, one.args, strict=True)):
            return values[k]  # all workers have the same row
        is_zero = [operand is Zero.ROWS for operand in operands]
        if one.op in ("add", "sub") and min(one.args) >= 0 and (is_zero[1] or (is_zero[0] and one.op == "add")):
            return operands[is_zero[0] and not is_zero[1]]
        if (one.op in ("mul", "neg") and any(is_zero)) or (one.op == "truediv" and is_zero[0] and one.args[1] < 0):
            return Zero.ROWS
        pairs = zip(operands, one.args, strict=True)
        return cast(Word, ready.words[k])(*(self._as_array(other, values[a]) for other, a in pairs))

    def _as_array(self, others: object, drawn: object) -> ndarray:
        if others is Zero.ROWS:
            return self.xp.zeros_like(self.world.lanes(cast(ndarray, drawn))[:, :, :1, :])
        return self.xp.asarray(others) if self._waits_on_host(others) else cast(ndarray, others)

    def _sum(self, word: Word, drawn: ndarray, others: object) -> object:
        if others is Zero.ROWS:
            return word(drawn)
        whole = self._whole(drawn, cast(ndarray, others))
        self.world.turn_to(self.world.everybody)
        try:
            return word(whole)
        finally:
            self.world.turn_to(self.workers, self.draws)

    def _whole(self, drawn: ndarray, others: Others, *, overwrites: bool = False, on_host: bool = False) -> ndarray:
        if others is drawn:
            return drawn
        whole = others if on_host and isinstance(others, ndarray) else self._as_array(others, drawn)
        xp, places = self.xp, self.places
        if on_host:
            xp, places, whole, drawn = np, self.places_on_host, to_host(whole), to_host(drawn)
        if not overwrites:
            shape = (len(self.workers), self.world.cells, self.world.plan.n, drawn.shape[-1])
            whole = _copy(xp.broadcast_to(whole, shape))
        whole[places] = drawn
        return whole

    def finish(self, on_host: frozenset[str]) -> tuple[Fields, Fields]:
        """Return the state, and the new rows of those fields that have stayed where they were."""
        state, written = dict(self.fields), {}
        arrays = [*self.others.values()]
        for name, others in self.others.items():
            drawn = self.fields[name]
            is_own = others is self.before[name] and others.shape[2] > 1 and sum(others is v for v in arrays) == 1
            is_own = is_own and _holds_its_entries(cast(ndarray, others))
            if is_own:
                written[name] = drawn
            state[name] = self._whole(drawn, others, overwrites=is_own, on_host=name in on_host)
        self.world.foreseen = None
        self.world.turn_to(self.world.everybody)
        return state, written


def _holds_its_entries(v: ndarray) -> bool:
    """A word may give a view that repeats an entry, and which NumPy locks."""
    return not isinstance(v, ndarray) or v.flags.writeable


def _copy(v: ndarray) -> ndarray:
    """NumPy would keep the order of a view that repeats its rows, and so scatter the entries of each."""
    return v.copy() if isinstance(v, ndarray) else 1 * v


def draws_before(world: LaneWorld, code: Code, stop: int | None = None) -> int:
    """Count the numbers that a worker draws in the instructions before ``stop``."""
    counts: Mapping[str, int] = {
        "grad": 0 if world.plan.epochs else world.problem.draws,
        "compress": world.message_draws,
        "each": 1,
        "independent_each": 1,
    }
    return sum(counts.get(one.op, 0) for one in code.instructions[:stop] if is_of_workers(one))


def draw_ahead(world: LaneWorld, stretches: Sequence[Stretch], sample: int, last: int) -> tuple[ndarray, int]:
    """Return who takes part in the round that ends with step ``last``, (S, n), and how many numbers each draws."""
    (step,) = stretches[-1].ways
    one = step.code.instructions[sample]
    earlier = sum(count * draws_before(world, ways[0].code) for ways, count in stretches[:-1])
    p = cast(float, step.number(one.args[one.op == "sample"]))
    draws = earlier + draws_before(world, step.code) + 1
    if one.op == "sample" and not world.tosses_for_sample():
        return world.draw_sample(last, p), draws
    place = world.draws.place + earlier + draws_before(world, step.code, sample)
    return to_host(world.draws.streams.between(place, place + 1, world.everybody))[..., 0] < p, draws
