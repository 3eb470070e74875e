"""Takes the steps of many runs by launching fused kernels.

The steps go in windows of whole rounds.  Before a window, the host sends the few numbers that change.  The device makes
all its draws at once, and then runs its launches.  A window that has occurred before is replayed as one CUDA graph.
"""

import copy
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import NamedTuple, Self, cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.fused.batches import shuffle_kernel
from verify_rates.solvers._engine.fused.coins import choose_kernel, toss_kernel
from verify_rates.solvers._engine.fused.job_data import job_data
from verify_rates.solvers._engine.fused.operations import operations_of
from verify_rates.solvers._engine.fused.phases import Phases
from verify_rates.solvers._engine.fused.run_memory import RunMemory
from verify_rates.solvers._engine.fused.sizes import MOST_THREADS, WARP, Sizes, parts
from verify_rates.solvers._engine.fused.source import (
    ALL_COMPUTE,
    FIRST_QUEUE,
    FLAT_THREADS,
    NO_GRADIENT,
    NO_STEP,
    ROUND,
    STEPS_LEFT,
    has_blocks,
    kernel_of,
)
from verify_rates.solvers._engine.fused.streams import DeviceStreams
from verify_rates.solvers._engine.fused.timetable import Timetable
from verify_rates.solvers._engine.passes import order_words
from verify_rates.solvers._engine.plan import Plan, Seed, generators
from verify_rates.solvers._tracing.graph import Graph

with later():
    from verify_rates.solvers._engine.fused.cuda import Argument, Kernel

_USUAL_WINDOW, _LONGEST_WINDOW = 256, 2**14  # steps
_USUAL_DRAWS, _MOST_DRAWS = 2**25, 2**28  # of a window; the latter only so that it holds a whole round
_MOST_NUMBERS = 2**24  # of a window's schedules
_KEPT_GRAPHS = 32


class _Kind:
    """The steps that take one graph."""

    def __init__(self, graph: Graph, plan: Plan, timetable: Timetable) -> None:
        self.graph = graph
        self.operations = operations = operations_of(graph, plan)
        self.phases = Phases(operations)
        self.has_schedule = timetable.moves(graph, operations.numbers)
        self.samples = sum(toss.draw is None for toss in operations.tosses)
        is_one_kernel = len(self.phases.phases) == 1 and has_blocks(self.phases.phases[0])
        self.is_local = is_one_kernel and not operations.tosses  # one launch can take many such steps
        self.kernels: list[Kernel] = []


class _Window(NamedTuple):
    """Its launches follow from this.  The last two count what comes before each step, and end with the whole."""

    kinds: np.ndarray
    ends_epochs: np.ndarray
    draws: np.ndarray  # of a worker
    samples: np.ndarray  # of a fixed size


class _Stretch(NamedTuple):
    kind: int
    first: int  # in the window
    steps: int


class FusedStepper:
    """A batch's ``Stepper``, for plans without an ``obstacle``.  Copies of the last cell fill up its group."""

    def __init__(self, plans: Sequence[Plan], seeds: Sequence[Seed], gpu: ModuleType, sizes: Sizes) -> None:
        self.t = 0
        self._gpu = gpu
        self._sizes = sizes
        self._plan = plan = plans[0]
        self._seeds = len(seeds)
        self._generators = len(seeds) * plan.n
        self._round = max(1, int(plan.method.rounds(plan.hyper(0))))
        self._timetable: Timetable = Timetable(plans, seeds)
        self._take_cells(plans)
        self._kinds = [_Kind(graph, plan, self._timetable) for graph in self._timetable.graphs]
        self._layout = RunMemory(plan, sizes, [kind.phases for kind in self._kinds])
        self._data = job_data(plan, seeds, sizes, gpu)
        own, shared = zip(*(generators(plan.n, *seed) for seed in seeds), strict=True)
        self._own_streams = DeviceStreams(own, gpu)
        self._shared_streams = DeviceStreams([[gen] for gen in shared], gpu)
        self._draws_made = self._samples_made = self._messages = 0
        self._oldest = dict.fromkeys(self._layout.queues, 0)  # the place in each queue
        self._make_tables(seeds)
        self._memory = gpu.xp.zeros((self._seeds, len(self._plans), self._layout.length), sizes.real)
        for name in plan.method.start:
            field = self._layout.view(self._memory, name)
            field[...] = gpu.xp.asarray(plan.x0.astype(sizes.real).reshape(field.shape[-2:]))

    def _take_cells(self, plans: Sequence[Plan]) -> None:
        self._cells = len(plans)
        self._plans = _filled(plans, self._sizes.group)
        self._timetable = self._timetable.of_cells(self._plans)
        self._numbers: dict[int, np.ndarray] = {}  # of each kind
        self._graphs: dict[bytes, Callable[[], None] | None] = {}  # of the windows; None after the first time

    def _make_tables(self, seeds: Sequence[Seed]) -> None:
        """They hold nothing from one window to the next, so the steppers that ``keep`` makes can share them."""
        plan, xp, runs = self._plan, self._gpu.xp, self._seeds * len(self._plans)
        own_draws = self._generators * max(kind.operations.draws for kind in self._kinds)
        shared_draws = self._generators * max(kind.samples for kind in self._kinds)
        draws = max(1, own_draws + shared_draws)
        numbers = max(1, *(runs * len(kind.operations.numbers) * kind.has_schedule for kind in self._kinds))
        rounds = max(1, min(_USUAL_WINDOW, _USUAL_DRAWS // draws) // self._round)
        limits = _LONGEST_WINDOW, _MOST_DRAWS // draws, _MOST_NUMBERS // numbers, plan.steps
        self._window = max(1, min(rounds * self._round, *limits))
        self._own_draws = xp.empty(own_draws * self._window, np.float64)
        self._shared_draws = xp.empty(shared_draws * self._window, np.float64)
        self._clock = xp.zeros((self._window, FIRST_QUEUE + len(self._oldest)), np.int32)
        tosses = max(len(kind.operations.tosses) for kind in self._kinds)
        self._flags = xp.zeros((tosses, self._generators), self._sizes.real)
        self._orders = xp.empty(self._seeds * len(self._data.labels) * plan.epochs, np.int32)
        if plan.epochs:
            self._words = xp.asarray(np.array([order_words(seed, plan.n) for seed in seeds]))
            self._pieces = parts(int(xp.diff(self._data.offsets).max()), MOST_THREADS)

    # --- what a batch calls ---

    def advance(self, stop: int, tick: Callable[[int], None] | None = None) -> None:
        while self.t < stop:
            into_round = self.t % self._round if self._window >= self._round else 0
            end = min(stop, self.t - into_round + self._window)
            self._take_window(np.arange(self.t, end))
            self.t = end
            if tick:
                tick(end)

    def field(self, name: str) -> np.ndarray:
        field = self._in_lanes(name, self._layout.view(self._memory, name))
        oldest = self._oldest.get(list(self._plan.shapes).index(name), 0)
        return self._gpu.xp.roll(field, -oldest, axis=0) if oldest else field

    def unchecked(self, name: str) -> np.ndarray:
        """The entries stay in their order on the device, which usually needs no copy."""
        return self._in_lanes(name, self._layout.view(self._memory, name).swapaxes(-1, -2))

    def _in_lanes(self, name: str, matrices: np.ndarray) -> np.ndarray:
        kind, matrices = self._plan.method.kinds[name], matrices[:, : self._cells]
        if kind.is_number:
            return matrices[..., 0, :1]
        vectors = matrices.reshape(*matrices.shape[:-2], self._plan.d)
        return self._gpu.xp.moveaxis(vectors, 2, 0) if kind.is_queue else vectors

    @property
    def sent(self) -> list[float]:
        compressor = self._plan.compressor
        bits = cast(float, compressor.bits(self._plan.d)) if compressor else 0.0
        return [self._messages * bits] * self._seeds

    def keep(self, cells: Sequence[int]) -> Self:
        kept, xp = copy.copy(self), self._gpu.xp
        kept._take_cells([self._plans[k] for k in cells])
        kept._memory = xp.take(self._memory, xp.asarray(np.array(_filled(cells, self._sizes.group))), axis=1)
        kept._oldest = dict(self._oldest)
        return kept

    def first_steps(self) -> tuple[int, tuple[Kernel, ...]]:
        """Return after how many steps each kernel of the first window has run, and these kernels."""
        kinds = self._timetable.kinds(np.arange(self._window))
        occurring, firsts = np.unique(kinds, return_index=True)
        return int(firsts.max()) + 1, tuple(kernel for k in occurring for kernel in self._kernels_of(self._kinds[k]))

    # --- before a window ---

    def _take_window(self, times: np.ndarray) -> None:
        kinds = self._timetable.kinds(times)
        counts = np.array([(kind.operations.draws, kind.samples, kind.operations.messages) for kind in self._kinds])
        draws, samples, messages = np.cumsum(np.vstack([[0, 0, 0], counts[kinds]]), axis=0).T
        window = _Window(kinds, ((times + 1) % self._round == 0) & (self._plan.epochs > 0), draws, samples)
        self._send_numbers(times, kinds)
        self._send_clock(times, kinds)
        self._send_draws(times, window)
        self._messages += int(messages[-1])
        key = kinds.tobytes() + window.ends_epochs.tobytes()
        if key not in self._graphs:
            if len(self._graphs) >= _KEPT_GRAPHS:
                self._graphs.clear()
            self._graphs[key] = None
            self._launch_window(window)  # this also compiles the kernels
            return
        graph = self._graphs[key] = self._graphs[key] or self._gpu.recorded(lambda: self._launch_window(window))
        graph()

    def _send_numbers(self, times: np.ndarray, kinds: np.ndarray) -> None:
        for k in np.unique(kinds).tolist():
            kind = self._kinds[k]
            if k in self._numbers and not kind.has_schedule:
                continue
            (steps,) = np.nonzero(kinds == k)
            steps = steps if kind.has_schedule else steps[:1]
            numbers = self._timetable.numbers(kind.graph, kind.operations.numbers, times[steps])
            if k not in self._numbers:
                shape = self._window if kind.has_schedule else 1, *numbers.shape[1:]
                self._numbers[k] = self._gpu.xp.zeros(shape, self._sizes.real)
            if kind.has_schedule:
                numbers = numbers[np.searchsorted(steps, np.arange(steps[-1] + 1))]  # a row for every step
            self._gpu.upload(self._numbers[k], numbers)

    def _send_clock(self, times: np.ndarray, kinds: np.ndarray) -> None:
        if not (self._plan.epochs or self._oldest):
            return
        clock = np.empty((len(times), self._clock.shape[1]), np.int32)
        clock[:, ROUND] = times // self._round
        clock[:, STEPS_LEFT] = self._round - times % self._round
        for k, column in self._layout.queues.items():
            turns = np.array([k in kind.operations.turned for kind in self._kinds])[kinds]
            places = np.cumsum(np.append(self._oldest[k], turns)) % self._plan.tau
            clock[:, column], self._oldest[k] = places[:-1], int(places[-1])
        self._gpu.upload(self._clock, clock)

    def _send_draws(self, times: np.ndarray, window: _Window) -> None:
        if window.draws[-1]:
            self._own_streams.go_to(self._draws_made)
        if window.samples[-1] and self._timetable.is_drawn_ahead:
            stays_out = ~self._timetable.arrivals(times[np.diff(window.samples) > 0])
            self._gpu.upload(self._shared_draws, stays_out.ravel())  # they serve as the draws of fair coins
        elif window.samples[-1]:
            self._shared_streams.go_to(self._samples_made * self._plan.n)
        self._draws_made += int(window.draws[-1])
        self._samples_made += int(window.samples[-1])

    # --- the launches of a window ---

    def _launch_window(self, window: _Window) -> None:
        """Local steps wait for the step that ends them, since its sample says which workers need to take them."""
        self._own_streams.fill(self._own_draws, int(window.draws[-1]))
        if not self._timetable.is_drawn_ahead:
            self._shared_streams.fill(self._shared_draws, int(window.samples[-1]) * self._plan.n)
        waiting: list[_Stretch] = []
        for step, k in enumerate(window.kinds.tolist()):
            kind = self._kinds[k]
            if kind.is_local and not window.ends_epochs[step]:
                stretch = waiting.pop() if waiting and waiting[-1].kind == k else _Stretch(k, step, 0)
                waiting.append(stretch._replace(steps=stretch.steps + 1))
                continue
            self._launch_tosses(kind, window, step)
            changed = {old.detail for local in waiting for old in self._kinds[local.kind].operations.stores}
            self._launch_stretches([*waiting, _Stretch(k, step, 1)], window, only_drawn=kind.operations.spares(changed))
            waiting = []
        if waiting:
            self._launch_stretches(waiting, window, only_drawn=False)

    def _launch_tosses(self, kind: _Kind, window: _Window, step: int) -> None:
        gpu, plan, blocks = self._gpu, self._plan, parts(self._generators, WARP)
        for slot, (draw, chance) in enumerate(kind.operations.tosses):
            flags, samples = self._flags[slot], window.samples[[step, -1]]
            if draw is not None:
                numbers = map(np.int32, (window.draws[step] + draw, window.draws[-1], self._generators))
                probability = np.float64(self._timetable.first(kind.graph, chance))
                toss_kernel(gpu).launch(blocks, flags, self._own_draws, *numbers, probability)
            elif self._timetable.is_drawn_ahead:
                numbers = map(np.int32, (*samples, self._generators))
                toss_kernel(gpu).launch(blocks, flags, self._shared_draws, *numbers, np.float64(0.5))
            else:
                numbers = map(np.int32, (*samples * plan.n, self._seeds))
                kernel = choose_kernel(gpu, plan.n, plan.sampled, normalises=bool(plan.ages))
                kernel.launch(parts(self._seeds, WARP), flags, self._shared_draws, *numbers, self._data.weights)

    def _launch_stretches(self, stretches: list[_Stretch], window: _Window, *, only_drawn: bool) -> None:
        if epochs := self._plan.epochs:
            tables = self._orders, self._data.offsets, self._words, self._flags, self._clock[stretches[0].first, ROUND:]
            kernel = shuffle_kernel(self._gpu, self._plan.n, epochs)
            kernel.launch(self._generators * epochs * self._pieces, *tables, *map(np.int32, (self._pieces, only_drawn)))
        for stretch in stretches:
            spared = NO_GRADIENT if stretch is stretches[-1] else NO_STEP
            self._launch_phases(stretch, window, spared if only_drawn else ALL_COMPUTE)

    def _launch_phases(self, stretch: _Stretch, window: _Window, undrawn: int) -> None:
        sizes, kind, cells = self._sizes, self._kinds[stretch.kind], len(self._plans)
        tables = self._memory, self._clock, self._own_draws, self._flags, self._orders, self._numbers[stretch.kind]
        numbers = self._seeds, cells, stretch.first, stretch.steps, *window.draws[[stretch.first, -1]], undrawn
        arguments = cast("list[Argument]", [*self._data, *tables, *map(np.int32, numbers)])
        for phase, kernel in zip(kind.phases.phases, self._kernels_of(kind), strict=True):
            rows = self._seeds * cells * (sizes.workers if phase.is_own else 1)
            blocks = rows // sizes.group if has_blocks(phase) else parts(rows * sizes.packs, FLAT_THREADS)
            kernel.launch(blocks, *arguments)

    def _kernels_of(self, kind: _Kind) -> list[Kernel]:
        if not kind.kernels:
            places = self._layout.places(kind.operations, kind.phases, has_schedule=kind.has_schedule)
            kind.kernels = [kernel_of(phase, places, self._sizes, self._gpu) for phase in kind.phases.phases]
        return kind.kernels


def _filled[Cell](cells: Sequence[Cell], group: int) -> list[Cell]:
    return [*cells, *[cells[-1]] * (-len(cells) % group)]
