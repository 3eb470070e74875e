"""The virtual sequence, and the squares that a Lyapunov function may hold.

The *virtual sequence* is the mean model plus multiples of the memories, such that no memory and no compression error
moves it.  For error feedback it is x - mean(e).  If a queue carries increments, it also has a sum over tau rounds.

A *memory* is a field that starts at 0, or the difference of one that starts at x_0 from the mean model.  Its *rest* is
where it settles under a constant gradient, with no noise, exact messages and full averaging.  A *norm* is one of

    the memory                           error feedback's e, or a momentum
    the memory less its rest             v_i - grad f_i(x), as in EF21, DIANA and SCAFFOLD
    what the step reads, less its rest   W y - g + grad f_i(x), as in gradient tracking
    the difference of two memories       x_i - v_i, for a public copy v
    what a compressor reads              v_i - grad f_i(x) - eta e_i in EControl, where a weight is tied

The mean of a norm may have a lemma of its own, since its noise has the factor 1/n.  ``candidates`` lists the choices,
the likely ones first.  Only the norms that a proof comes to need get a lemma.
"""

import itertools
from collections.abc import Iterator, Sequence
from functools import reduce
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.round import (
    DELAYED,
    IN_FLIGHT,
    ONE_MATRIX,
    Kind,
    Round,
    is_earlier,
    is_matrix,
)
from verify_rates.theory._lyapunov.lemmas.scalars import ONE
from verify_rates.theory._lyapunov.lemmas.vectors import NOTHING, SIDES, Key, Span, Vec, vector_sum

MOST_COMBINATIONS = 5000  # that are sorted


class Queue(NamedTuple):
    """The field that holds the sum S in flight, and a potential p.  S + p equals ``unrolled``."""

    place: int
    call: str
    potential: Vec
    held: Vec
    unrolled: Vec

    @property
    def sends_increments(self) -> bool:
        """Whether the items are the changes of -p, so that ``held`` is p of tau rounds before."""
        return all(key.maps[:1] == (DELAYED,) for key in self.unrolled.keys)

    def with_arrived(self, v: Vec) -> Vec:
        """The same vector, with that earlier p in place of the field that adds up the increments."""
        for side in SIDES if self.sends_increments else ():
            held = self.held.on(side)
            if c := v.where(held.entries.__contains__).ratio(held):
                v += (self.unrolled.on(side) - held).times(c)
        return v


class Candidate(NamedTuple):
    """A virtual sequence, and norms in the order in which they are preferred."""

    virtual: Vec
    norms: tuple[Vec, ...]


def _memories(step: Round) -> dict[int, Vec]:
    """By their fields.  What a relation gives is left out."""
    memories = {}
    for k, starts in enumerate(step.fields["start"]):
        whole = step.state[k] - step.model.times(starts)
        own = vector_sum(whole.on(side) for side in SIDES if (k, side) not in step.relations)
        if own:
            memories[k] = own
    return memories


def _move(step: Round, v: Vec, queues: Sequence[Queue] = ()) -> Vec:
    return reduce(lambda move, queue: queue.with_arrived(move), queues, step.expected(v) - v)


def _cancelling(step: Round, move: Vec, memories: Sequence[Vec], queues: Sequence[Queue] = ()) -> Vec:
    """The combination of memories whose own move cancels the fields and errors in this one, or else the errors."""
    for kinds in ((Kind.FIELD, Kind.BIASED), (Kind.BIASED,)):

        def unwanted(v: Vec, kinds: tuple[Kind, ...] = kinds) -> Vec:
            return v.where(lambda key: step.kind(key) in kinds or is_earlier(key))

        shares = Span([unwanted(_move(step, v, queues)) for v in memories]).coefficients(-unwanted(move))
        if shares is not None:
            return vector_sum(memories[k].times(c) for k, c in shares.items())
    return NOTHING


def queues_of(step: Round) -> list[Queue]:
    """For delayed error feedback, the potential is the error memory, and the gradients alone are left in flight."""
    moves = [step.expected(v) - v for v in step.state]
    places = {call: moves.index(item - step.mapped([DELAYED], item)) for call, item in step.items.items()}
    memories = [v for k, v in _memories(step).items() if k not in places.values()]
    queues = []
    for call, item in step.items.items():
        p = vector_sum(_cancelling(step, item.on(side), [v.on(side) for v in memories]) for side in SIDES)
        unrolled = step.mapped([IN_FLIGHT], item + step.after(p) - p) + step.mapped([DELAYED], p)
        queues.append(Queue(places[call], call, p, step.state[places[call]] + p, unrolled))
    return queues


class _Rest:
    """Where functions of the memories settle, if every gradient is this one."""

    def __init__(self, step: Round, memories: Sequence[Vec], gradient: Vec) -> None:
        self.step = step
        self.gradient = gradient
        keys = {key for v in memories for key in v.keys} - set(step.model.keys)
        moves = {key: self._frozen(step.expected(self._memory(key))) for key in sorted(keys)}
        self.of_keys = moves
        for key in moves:
            own = Vec([(key, ONE)])
            rest = moves[key] - own.times(moves[key][key])
            shares = {other: c.over(1 - moves[key][key]) for other, c in rest.entries.items()}
            settles = None not in shares.values()
            fixed = Vec((other, c) for other, c in shares.items() if c is not None) if settles else NOTHING
            moves[key] = fixed
            for other, v in moves.items():
                moves[other] = v + (fixed - own).times(v[key])

    def _memory(self, key: Key) -> Vec:
        return Vec([(key, ONE)]) - self.step.model.on(key.side).times(self.step.fields["start"][key.unknown])

    def _frozen(self, v: Vec) -> Vec:
        step = self.step
        mixed = v.where(lambda key: not any(map(is_matrix, key.maps)))
        fields = Vec((key._replace(maps=()), c) for key, c in mixed.entries.items() if step.kind(key) is Kind.FIELD)
        return fields.where(lambda key: key not in step.model.entries) + self.gradients_in(mixed)

    def gradients_in(self, v: Vec) -> Vec:
        own = v.where(lambda key: self.step.kind(key) is Kind.GRADIENT)
        return vector_sum(self.gradient.on(key.side).times(c) for key, c in own.entries.items())

    def of(self, v: Vec) -> Vec:
        return vector_sum(self.of_keys.get(key, NOTHING).times(c) for key, c in self._frozen(v).entries.items())


def _forms(step: Round, memory: Vec, others: Sequence[Vec], rests: Sequence[_Rest]) -> Iterator[Vec]:
    moved = step.expected(memory)
    read = moved.where(lambda key: step.kind(key) is Kind.FIELD)
    is_state = all(set(key.maps) <= {ONE_MATRIX} for key in read.keys)
    mixes_others = any(key.maps for key in read.keys) and len({key.unknown for key in read.keys}) > 1
    if step.letters.ties and memory.keys[0].unknown == step.model.keys[0].unknown:
        mixes_others = False  # a model that is mixed by a small weight contracts by itself
    is_plain_first = memory.where(lambda key: key.side not in {other.side for other in rests[0].of(memory).keys}) or (
        not memory.deviation
    )
    if is_state and mixes_others and any(key.unknown == own.unknown for key in read.keys for own in memory.keys):
        read = step.letters.without_small(read)
        yield from (read - rest.of(read) for rest in rests if rest.of(read))
    if is_plain_first:
        yield memory
    yield from (memory - rest.of(memory) for rest in rests)
    yield memory
    yield from (memory - other for other in others if rests[-1].of(other) == rests[-1].of(memory) and other.deviation)


def _differences(step: Round, copy: Vec, rests: Sequence[_Rest]) -> Iterator[Vec]:
    """If a memory v takes the step v + C(u - v), the difference u - v with the gradient of each rest.

    Where u reads a mixing matrix, only its terms without gamma and without a tied weight count.
    """
    moved = step.expected(copy)
    for error in (key for key in moved.keys if step.kind(key) is Kind.BIASED and moved[key] == ONE):
        read = step.unknowns[error.unknown].argument
        if any(is_matrix(name) for key in read.keys for name in key.maps):
            read = step.letters.without_small(Vec((key, c.for_short_steps) for key, c in read.entries.items()))
        fields = read.where(lambda key: step.kind(key) is Kind.FIELD and not key.maps)
        if fields[copy.keys[0]] == -ONE:
            yield from (-fields - rest.gradients_in(read) for rest in rests)


def _options(step: Round, forms: Sequence[Vec]) -> Iterator[tuple[Vec, ...]]:
    """A norm by itself, or with its mean apart.  A contractive compressor says nothing of the mean alone."""
    for v in forms:
        moved = step.expected(v)
        has_sides = v.mean and v.deviation and not any(step.kind(key) is Kind.BIASED for key in moved.keys)
        is_noisy = has_sides and any(map(step.is_centred, moved.mean.keys))
        yield from [(v, v.mean)] * bool(is_noisy)
        yield (v,)
        yield from [(v.mean, v.deviation)] * bool(has_sides)


def _virtual(step: Round, memories: Sequence[Vec], queues: Sequence[Queue]) -> Vec:
    """Where increments are sent, no field holds what is under way.  Each vector then gets that sum in flight."""

    def ahead(v: Vec) -> Vec:
        late = _move(step, v, queues).where(lambda key: key.maps[:1] == (DELAYED,))
        return v + step.mapped([IN_FLIGHT], late.inside(DELAYED))

    has_increments = any(queue.sends_increments for queue in queues)
    model, *means = (ahead(v.mean) if has_increments else v.mean for v in (step.model, *memories))
    return model + _cancelling(step, _move(step, model, queues), means, queues)


def candidates(step: Round, queues: Sequence[Queue]) -> list[Candidate]:
    """All choices, by how far they are from the first of each memory."""
    memories = {k: v for k, v in _memories(step).items() if all(queue.with_arrived(v) == v for queue in queues)}
    virtual = _virtual(step, list(memories.values()), queues)
    held = [queue.held.on(side) for queue in queues for side in SIDES]  # these are bounded by what is in flight
    sides = ([v.on(side) for side in SIDES] for k, v in memories.items() if all(k != one.place for one in queues))
    settling = list(filter(None, (vector_sum(v for v in own if not any(map(v.ratio, held))) for own in sides)))
    points = [step.minimiser] * step.problem.is_convex + [step.model]
    rests = [_Rest(step, settling, step.gradient(point)) for point in points]
    options = []
    for v in settling:
        forms = [*_differences(step, v, rests)] if step.letters.ties else []
        forms = forms or [*_forms(step, v, [other for other in settling if other != v], rests)]
        options.append(list(_options(step, list(dict.fromkeys(forms)))))
    virtuals = list(dict.fromkeys([virtual, step.model]))
    ranges = itertools.product(range(len(virtuals)), *(range(len(own)) for own in options))
    choices = sorted(itertools.islice(ranges, MOST_COMBINATIONS), key=sum)
    return [
        Candidate(virtuals[first], tuple(v for own, k in zip(options, rest, strict=True) for v in own[k]))
        for first, *rest in choices
    ]
