"""Replay a certificate's scripts beside the user's original step, with the same draws.

The original takes step t from a random state, in a world that notes its calls.  The script of that step then starts
from the same state.  Each of its calls must be one that the original has made, and gets that call's result.  Both must
end alike.  So a tie of top-k cannot part them, and a message that is 50 steps late shows in a single step.

This tests the tracer, the rewritten steps for top-k and rand-k, one worker in place of n, and the length of a round.
"""

import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, cast

import numpy as np

from verify_rates._job.experiment.runs import plan_of
from verify_rates._job.guarantees.assumptions import covering_sample
from verify_rates._job.guarantees.premises.certificate import Premises
from verify_rates._job.guarantees.premises.recording import FUNCTIONS, RecordingWorld, Sample
from verify_rates._job.guarantees.premises.scripts import RTOL, Registers, Rounds, Value, Way
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.arrays import ArrayState, ArrayWorld
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._engine.staleness import TableOfRounds
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._worker_weights import weights_of
from verify_rates.solvers.measures import MEASURES
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._symbolic.vectors.records import PlainData

NOTED = {"grad", "same_grad", "full_grad", "prox", "compress", "compress_shared", "masked", "delay", "stale", "operate"}
REPLAYED = NOTED | {"gossip", "new_gossip", "sample", "same_sample"}
IN_OTHER_FIELDS = {"sqrt", "log", "times", "divide", "uneven_grad"}  # a proof knows only the range of their factors
DIMENSION = 4  # unless a compressor or an operator needs the problem's own
ALL_OF_A_ROUND = 16  # steps; of a longer round, the ends and some steps between them are replayed
LARGE_STATE, FEW_OF_A_ROUND = 10**5, 4  # entries of the workers' vectors, and the steps that such a state gets
TOSSES = 12  # steps, if a step can go in several ways
LATE_ROUND = 37
PLANNED_STEPS = 256  # later ones repeat the last delay and the last graph


class Mismatch(Exception):
    """The message says how a script differs from the step."""


def is_replayed(premises: Premises, setup: Setup) -> bool:
    """On a directed graph and for Adam, the proof has a state of its own."""
    if "steps" not in premises.fields or premises.problem.keys() & {"directed", "gain"}:
        return False
    words = every_word(setup.method, setup.method.hypers(**setup.hyper))
    return Rounds(premises.fields).words <= REPLAYED and IN_OTHER_FIELDS.isdisjoint(words)


def find_faults(premises: Premises, proved: Rate, setup: Setup) -> Iterator[str]:
    if not is_replayed(premises, setup):
        return
    try:
        with suppress(Unsupported, UsageError):  # the step uses an operation that needs a real problem
            _Replay(premises, setup).run(proved)
    except Mismatch as mismatch:
        yield f"the certificate is not about this run of {setup.method.name}: {mismatch}"


def _require(condition: object, mismatch: str) -> None:
    if not condition:
        raise Mismatch(mismatch)


class _Replay:
    def __init__(self, premises: Premises, setup: Setup) -> None:
        self.premises, self.rounds, self.plan = premises, Rounds(premises.fields), _plan_of(setup)
        needs_dimension = setup.compressor is not None or "operate" in self.rounds.words or premises.number("d")
        d = setup.problem.d if needs_dimension else DIMENSION
        # A gradient has the size 1.  In a state of that size, a short step would be lost in the tolerance.
        unit = min(1.0, cast(float, setup.hyper.get("lr", setup.hyper.get("gamma")) or 1.0))
        self.world = RecordingWorld.of(self.plan, d, unit=unit, is_noisy=premises.is_noisy)
        self.functions = [
            premises.problem.get("name", "f"),
            *(one["name"] for one in premises.problem.get("others", [])),
        ]

    def run(self, proved: Rate) -> None:
        self._compare_counts(proved)
        for t in self._choose_steps():
            self._compare_step(t)
        if proved.statement["measure"] in ("distance", "function_gap", "grad_norm"):
            self._compare_measure(proved.statement["measure"])

    def _compare_counts(self, proved: Rate) -> None:
        """Compare what no single step shows."""
        plan, premises, words = self.plan, self.premises, self.rounds.words
        period = self.rounds.period
        _require(period == proved.steps_per_round, f"its round has {period} steps, not {proved.steps_per_round}")
        kinds = plan.method.kinds.items()
        names = [name for name, kind in kinds for _ in range(self._queue_places if kind.is_queue else 1)]
        _require(len(names) == len(premises.fields["start"]), "its state has another number of vectors or messages")
        if "norm of x_0" not in premises.fields:
            _require(premises.fields["start"] == [name in plan.method.start for name in names], "it starts elsewhere")
        if "delay" in words:
            _require(premises.number("tau") == plan.tau, f"its delay is not {plan.tau}")
        if "stale" in words:
            _require((premises.number("stale") or 0) >= self.world.ages, f"its ages end below {self.world.ages}")
        if plan.delays is not None and plan.tau:
            _require("delays" in premises.problem.get("picked", ()), "its delays do not vary")
        if "sample" in words and plan.sampled != plan.n:
            _require(premises.number("sampled") == plan.sampled, "its sample has another size")
        _require(premises.number("d") in (None, plan.d), f"its dimension is not {plan.d}")

    @property
    def _queue_places(self) -> int:
        return 1 if "tau" in self.premises.problem else self.plan.tau

    def _choose_steps(self) -> list[int]:
        first, period = self.rounds.first_steps, self.rounds.period
        most = ALL_OF_A_ROUND if self.plan.n * self.world.problem.d < LARGE_STATE else FEW_OF_A_ROUND
        own_period = math.ceil(self.plan.method.rounds(self.plan.hyper(0)))
        in_round = {*np.linspace(0, period - 1, min(period, most), dtype=int).tolist(), min(own_period, period) - 1}
        late = first + LATE_ROUND * period
        steps = sorted({*range(first)[:most], *(first + k for k in in_round), late, late + period - 1})
        if self.rounds.is_random:
            steps += range(first + period, first + period + TOSSES)
        return steps

    def _draw_state(self) -> ArrayState:
        n, d, tau = self.plan.n, self.world.problem.d, self.plan.tau
        kinds = self.plan.method.kinds.values()
        return self.plan.method.state(*(self.world.draw(kind.shape(n, d, tau), self.world.unit) for kind in kinds))

    def _places(self, state: ArrayState) -> Iterator[tuple[str, np.ndarray]]:
        """A queue has a place for each message, or one for their sum."""
        for (name, kind), field in zip(self.plan.method.kinds.items(), state, strict=True):
            if not kind.is_queue:
                yield name, np.array(field)
            elif "tau" in self.premises.problem:
                yield name, field.sum(axis=0)
            else:
                yield from ((name, np.array(item)) for item in field)

    def _registers(self, t: int, places: Sequence[tuple[str, np.ndarray]]) -> Registers:
        problem = self.plan.problem
        is_pooled = self.premises.is_pooled(problem.n)
        has_weights = is_pooled or "weight_range" in self.premises.problem
        shares = weights_of(problem) / problem.n if has_weights else None
        registers = Registers(self.rounds.letters_at(t), shares, is_pooled=is_pooled)
        for rows in (self.world.x_star, *(rows for _, rows in places)):
            registers.append(rows)
        return registers

    def _hyper_at(self, t: int) -> NamedTuple:
        hyper = self.plan.hyper(0)
        if not self.rounds.letters_at(t):
            return hyper
        number, texts = self._registers(t, []).number, self.premises.fields["about"]["hyper"]
        return hyper._replace(**{name: number(text) for name, text in texts.items() if "t" in text})

    def _compare_step(self, t: int) -> None:
        state = self._draw_state()
        before = list(self._places(state))
        self.world.begin(t)
        after = list(self._places(self.world.step(self.plan.method, state, self._hyper_at(t))))
        if not all(np.isfinite(rows).all() for _, rows in after):  # a user's operator may not be defined everywhere
            return
        mismatches = []
        for way in self.rounds.ways_of(t):
            try:
                return self._follow(way, self._registers(t, before), after)
            except Mismatch as mismatch:
                mismatches.append(mismatch)
        raise Mismatch(f"in step {t}, {mismatches[0]}")

    def _follow(self, way: Way, registers: Registers, after: Sequence[tuple[str, np.ndarray]]) -> None:
        answers = _Answers(self.world, registers, self.functions, self.premises.share)
        for call in way.script["calls"]:
            registers.append(answers.answer(*call))
        for vector, (name, rows) in zip(way.script["vectors"], after, strict=True):
            _require(registers.read(vector).equals(rows), f"it gives another {name}")
        is_as_likely = way.probability is None or math.isclose(way.probability, self.world.probability, rel_tol=RTOL)
        _require(is_as_likely, "its coins have another probability")

    def _compare_measure(self, measure: str) -> None:
        if "others" in self.premises.problem and measure == "grad_norm":
            return
        state, world, script = self._draw_state(), self.world, self.premises.fields["measure"]
        world.begin(0)
        world.exact = True
        value = world.value(MEASURES[measure], state, self.plan.hyper(0))
        registers, gaps = self._registers(0, list(self._places(state))), {}
        answers = _Answers(world, registers, self.functions, share=1.0)
        for call in script["calls"]:
            point = registers.read(call[1]).rows
            gaps[len(registers)] = float(np.mean(point @ world.slope)) / len(script["calls"])
            registers.append(answers.answer(*call) if measure == "grad_norm" else np.zeros_like(point))
        (form,) = script["forms"]
        stated = sum(registers.number(c) * gaps[register] for register, c in form["values"])
        stated += sum(registers.number(c) * _mean_square(registers.read(v).rows) for c, v in form["squares"])
        _require(math.isclose(stated, value, rel_tol=math.sqrt(RTOL)), f"it bounds another quantity than the {measure}")


def _mean_square(rows: np.ndarray) -> float:
    return float(np.mean(np.sum(rows**2, axis=-1)))


def _plan_of(setup: Setup) -> Plan:
    """The plan has the step as the runs take it, with its sampled means."""
    sampled, delays = covering_sample(setup), setup.options.get("delays")
    is_stale = "stale" in every_word(setup.method, setup.method.hypers(**setup.hyper))
    plan = plan_of(
        setup,
        method=setup.method.as_written() if sampled else setup.method,  # the sampling wraps it
        steps=PLANNED_STEPS,
        x0=setup.x0,
        sampled=sampled,
        delays=None if delays is None or (isinstance(delays, TableOfRounds) and not is_stale) else "any",
    )
    return replace(plan, method=plan.method.as_written())


class _Answers:
    """Answer a script's calls from those of the original step.  A random result serves only one call."""

    def __init__(self, world: RecordingWorld, registers: Registers, functions: Sequence[str], share: float) -> None:
        self._world, self._registers, self._functions, self._share = world, registers, functions, share
        self._unused, self._samples = list(world.calls), iter(world.samples)
        self._sample: Sample | None = None

    def answer(self, word: str, argument: list, *details: object) -> np.ndarray:
        value, number = self._registers.read(argument), self._registers.number
        if word in ("gossip", "new_gossip"):
            return self._world.mixing() @ self._of_each_worker(value.rows)
        if word in ("sample", "same_sample"):
            return self._sampled(word, value.rows, number(str(details[0])))
        if word == "operate":
            return self._operated(value, *cast("tuple[list[str], list, bool]", details))
        name = self._functions[cast(int, details[0]) if details else 0] if word in FUNCTIONS else ""
        result = self._find(word, value, name, [number(str(text)) for text in details[1:]])
        if result is None:
            raise Mismatch(f"it calls {word} at a point at which the step does not")
        return result / self._share if word.startswith("compress") else result

    def _of_each_worker(self, rows: np.ndarray) -> np.ndarray:
        return np.broadcast_to(rows, (self._world.problem.n, self._world.problem.d))

    def _find(self, word: str, value: Value, name: str, numbers: Sequence[float]) -> np.ndarray | None:
        candidates = [*self._unused, *(self._world.calls if word in FUNCTIONS else ())]
        for place, call in enumerate(candidates):
            is_alike = (call.word, call.name, len(call.numbers)) == (word, name, len(numbers))
            if is_alike and all(map(math.isclose, call.numbers, numbers)) and value.equals(call.argument):
                del self._unused[place : place + 1]
                return call.result
        return None

    def _sampled(self, word: str, rows: np.ndarray, p: float) -> np.ndarray:
        if word == "sample":
            self._sample = next(self._samples, None)
        if self._sample is None or not math.isclose(self._sample.p, p, rel_tol=RTOL):
            raise Mismatch(f"it samples workers with the probability {p:g}, and the step does not")
        return (self._sample.is_drawn - p) * rows

    def _operated(self, value: Value, spec: list[str], more: list[PlainData], is_shared: bool) -> np.ndarray:
        """A proof may take an operator in a standard size, as clipping at 1.  That one is applied here."""
        name, numbers = spec[0], list(map(self._registers.number, spec[1:]))
        if (result := self._find("operate", value, name, numbers)) is not None:
            return result
        _require(name != "share", "it masks a vector that the step does not")
        arguments = [value, *(self._registers.read(cast(list, vector)) for vector in more)]
        # A sign would blow up what rounding has left of an entry that is 0.
        v, *others = (np.where(np.abs(one.rows) <= RTOL**2 * one.size, 0, one.rows) for one in arguments)
        v, *others = map(np.atleast_2d if is_shared else self._of_each_worker, (v, *others))
        result = ArrayWorld.operate(self._world, v, name, others, numbers)
        return result[0] if is_shared else result
