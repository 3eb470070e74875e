"""Records the operations of a step, and then does them worker by worker, so that few (n, d) arrays are needed.

A ``Value`` is a result that is not yet computed: one shared vector, or one for each worker.  ``Tape.apply`` records an
operation, and ``Tape.play`` computes all and overwrites the state.

The work has numbered phases.  An even phase computes shared values.  An odd phase is one pass over the workers, and a
sum over them is known after it.  A per-worker value needs an (n, d) array only if a later phase reads it.  In gradient
descent, phase 1 adds up the gradients one by one, and phase 2 updates the model.
"""

import operator
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NoReturn, cast

import numpy as np
from numpy import ndarray

WORKER = object()  # as an argument, it stands for the number of the current worker

Function = Callable[..., object]


def _is_pass(phase: int) -> bool:
    return phase % 2 == 1


def _pass_from(phase: int) -> int:
    """This phase if it is a pass over the workers, else the next one."""
    return phase | 1


def _shared_phase_from(phase: int) -> int:
    """This phase if it computes shared values, else the next one."""
    return phase + phase % 2


def _operator(operation: Function) -> Callable[..., Value]:
    return lambda a, *others: a.tape.apply(operation, a, *others)


def _reflected(operation: Function) -> Callable[..., Value]:
    return lambda a, other: a.tape.apply(operation, other, a)


@dataclass(eq=False)
class Value:
    """The result of ``function(*args)``, which is computed later."""

    tape: Tape
    function: Function | None  # None for an array that exists already, and for a sum over the workers
    args: tuple[object, ...]
    phase: int
    per_worker: bool
    whole: ndarray | None = None  # the shared value, or the rows of all workers where they are kept
    movable: bool = False  # it follows from the state without draws, so a later pass can compute it instead

    @property
    def known(self) -> int:
        """The first phase that may read it."""
        return self.phase if self.per_worker else _shared_phase_from(self.phase)

    @property
    def inputs(self) -> list[Value]:
        return [arg for arg in self.args if isinstance(arg, Value)]

    @property
    def array(self) -> ndarray:
        """``whole``, in a phase that may read it."""
        assert self.whole is not None
        return self.whole

    def computed(self, read: Function) -> ndarray:
        """The result, if ``read`` gives the numbers of each argument."""
        assert self.function is not None
        return cast(ndarray, self.function(*map(read, self.args)))

    def __getitem__(self, k: int) -> Value:
        if self not in self.tape.queues:
            self._unknown()
        return self.tape.apply(operator.getitem, self, operator.index(k))

    def _unknown(self, *args: object, **options: object) -> NoReturn:
        raise TypeError("the value is not computed yet")

    __add__ = _operator(operator.add)
    __sub__ = _operator(operator.sub)
    __mul__ = _operator(operator.mul)
    __truediv__ = _operator(operator.truediv)
    __pow__ = _operator(operator.pow)
    __neg__ = _operator(operator.neg)
    __radd__ = _reflected(operator.add)
    __rsub__ = _reflected(operator.sub)
    __rmul__ = _reflected(operator.mul)
    __bool__ = __eq__ = __iter__ = __array__ = _unknown
    # On arrays these also change every other name of the value.
    __iadd__ = __isub__ = __imul__ = __itruediv__ = __ipow__ = _unknown
    __hash__ = object.__hash__
    __array_ufunc__ = None


class Tape:
    """The operations of one step or measure for n workers, in the order in which they were written."""

    def __init__(self, n: int, d: int) -> None:
        self.n = n
        self.d = d
        self.values: list[Value] = []
        self.queues: set[Value] = set()
        self.drawn: dict[bool, int] = {}  # phase of the last draw of the workers (True) and of the server (False)

    def given(self, whole: ndarray, per_worker: bool) -> Value:
        """An array that exists already."""
        return Value(self, None, (), 0, per_worker, whole, movable=True)

    def apply(self, function: Function, *args: object, draws: bool = False) -> Value:
        """Call the function for each worker, or once if all arguments are shared.  Calls that draw keep their order."""
        per_worker = any(arg is WORKER or (isinstance(arg, Value) and arg.per_worker) for arg in args)
        result = self._add(function, args, in_pass=per_worker, per_worker=per_worker)
        if draws:
            result.phase = max(result.phase, self.drawn.get(per_worker, 0))
            self.drawn[per_worker] = result.phase
        elif per_worker:
            result.movable = all(arg.movable for arg in result.inputs if arg.per_worker)
        return result

    def total(self, v: Value) -> Value:
        """The sum over the workers."""
        return self._add(None, (v,), in_pass=True, per_worker=False)

    def mix(self, matrix: ndarray, v: Value) -> Value:
        """``matrix @ v``, which needs the rows of all workers at once."""
        return self.at_once(lambda rows: matrix @ rows, v, per_worker=True)

    def at_once(self, function: Function, *args: object, per_worker: bool, draws: bool = False) -> Value:
        """Call the function once, on the rows of all workers.  It may draw from the server's generator."""
        result = self._add(function, args, in_pass=False, per_worker=per_worker)
        if draws:
            result.phase = self.drawn[False] = max(result.phase, self.drawn.get(False, 0))
        return result

    def _add(self, function: Function | None, args: tuple[object, ...], in_pass: bool, per_worker: bool) -> Value:
        constants = [cast(ndarray, arg) for arg in args if not isinstance(arg, Value)]
        if any(np.shape(constant) not in ((), (self.d,)) for constant in constants):
            raise TypeError("a constant must be a number or a shared vector")
        earliest = max((arg.known for arg in args if isinstance(arg, Value)), default=0)
        phase = _pass_from(earliest) if in_pass else _shared_phase_from(earliest)
        self.values.append(Value(self, function, args, phase, per_worker))
        return self.values[-1]

    def play(self, targets: Sequence[Value], results: Sequence[Value]) -> None:
        """Compute everything, and write each result into its target's array as soon as nobody needs the old content."""
        writes = {target: result for target, result in zip(targets, results, strict=True) if result is not target}
        last_read, write_phase = self._schedule(writes)
        last_phase = max([*(v.phase for v in self.values), *write_phase.values()], default=0)
        for phase in range(last_phase + 1):
            operations = [v for v in self.values if v.phase == phase]
            due = {target: result for target, result in writes.items() if write_phase[target] == phase}
            read_later = {v for v in last_read if last_read[v] > phase}
            spent = _spent(operations, keep=read_later.union(due.values()))
            if _is_pass(phase):
                for i in range(self.n):
                    self._visit(i, spent, due, last_read)
            else:
                _compute_shared(spent, due)
            for v in self.values:
                if last_read.get(v, v.phase) == phase:
                    v.whole = None

    def _schedule(self, writes: dict[Value, Value]) -> tuple[dict[Value, int], dict[Value, int]]:
        """The last phase that reads each value, and the phase that writes each target."""
        reads: dict[Value, list[int]] = {result: [result.known] for result in writes.values()}
        for v in reversed(self.values):
            if v.movable and v in reads:
                v.phase = _pass_from(min(reads[v]) - 1)  # the last pass that comes in time
            for arg in v.inputs:
                reads.setdefault(arg, []).append(v.phase)
        last_read = {v: max(phases) for v, phases in reads.items()}
        end = _pass_from(max((v.known for v in self.values), default=0)) + 1
        write_phase: dict[Value, int] = {}
        for _ in writes:  # a field that is copied into another one must wait for that write
            for target, result in writes.items():
                earliest = max(result.known, last_read.get(target, 0))
                write_phase[target] = _pass_from(earliest) if target.per_worker else end
                last_read[result] = max(last_read[result], write_phase[target])
        return last_read, write_phase

    def _visit(
        self, i: int, spent: dict[Value, list[Value]], due: dict[Value, Value], last_read: dict[Value, int]
    ) -> None:
        """Worker i's part of a pass."""
        rows: dict[Value, ndarray] = {}

        def row(v: Value) -> ndarray:
            if v in rows:
                return rows[v]
            return v.array[..., i, :] if v.per_worker else v.array

        def read(arg: object) -> object:
            if isinstance(arg, Value):
                return row(arg)
            return i if arg is WORKER else arg

        for v, spent_inputs in spent.items():
            if v.per_worker:
                rows[v] = v.computed(read)
                if last_read.get(v, 0) > v.phase:
                    self._keep_row(v, i, rows[v])
            else:
                total = v.whole if i else np.float64(0)
                v.whole = operator.iadd(total, read(v.args[0]))
            for arg in spent_inputs:
                rows.pop(arg, None)
        _write([row(target) for target in due], [row(result) for result in due.values()])

    def _keep_row(self, v: Value, i: int, row: ndarray) -> None:
        if i == 0:
            v.whole = np.empty((*row.shape[:-1], self.n, self.d))
        v.array[..., i, :] = row


def _compute_shared(spent: dict[Value, list[Value]], due: dict[Value, Value]) -> None:
    """A phase between two passes."""
    for v, spent_inputs in spent.items():
        v.whole = v.computed(lambda arg: arg.whole if isinstance(arg, Value) else arg)
        for arg in spent_inputs:
            arg.whole = None
    _write([target.array for target in due], [result.array for result in due.values()])


def _spent(operations: list[Value], keep: set[Value]) -> dict[Value, list[Value]]:
    """For each operation of a phase, in order: the computed values that nobody reads after it."""
    last_reader = {arg: v for v in operations for arg in (v, *v.inputs)}

    def is_spent(arg: Value, reader: Value) -> bool:
        return bool(arg.args) and last_reader[arg] is reader and arg not in keep

    return {v: [arg for arg in (v, *v.inputs) if is_spent(arg, v)] for v in operations}


def _write(targets: list[ndarray], results: list[ndarray]) -> None:
    """Assign all at once: a result may be a view of another target."""

    def overlaps(result: ndarray) -> bool:
        return any(np.may_share_memory(result, target) for target in targets)

    results = [np.copy(result) if overlaps(result) else result for result in results]
    for target, result in zip(targets, results, strict=True):
        target[...] = result
