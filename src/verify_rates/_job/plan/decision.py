"""The answer of :func:`verify_rates.plan` without a method: the advice for the network, and a race of methods.

The advice needs no run and no proof, so the race is made only when it is read.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, dataclass, field
from functools import cached_property
from pathlib import Path
from textwrap import indent
from typing import Unpack

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.screen import in_columns, paragraphs, wrapped
from verify_rates.theory._planning.next_step import NextStep
from verify_rates.theory._planning.utilisation import Utilisation
from verify_rates.theory._symbolic.vectors.hints import Hint

with later():
    from matplotlib.figure import Figure

    from verify_rates._job.race.record import Record
    from verify_rates._job.race.text import Race

NEAR = 1.25  # times the best proved time
SAME_PACE = 9  # digits to which two steps take equally long
UNKNOWN_STEPS = "Nothing here says how many steps a neural network needs"


@dataclass(frozen=True)
class Option:
    """One way to train.  ``run`` and ``guarantee`` are its tuned and its proved seconds to the target, or else None.

    Attributes
    ----------
    label : its name in the table.
    hyper, B : the method's values beside its learning rate, and the batches that each gradient averages.
    gamma, steps : the learning rate of the guarantee, and its steps.
    run_gamma : the tuned learning rate.
    """

    label: str
    method: str
    H: int
    tau: int
    B: int
    seconds_per_step: float
    run: float | None
    guarantee: float | None
    gamma: float | None
    steps: float | None
    run_gamma: float | None
    hyper: Mapping[str, object] = field(compare=False)

    @classmethod
    def of(cls, record: Record, B: int) -> Option:
        values: dict = dict(record.checked.values)
        tuned, proved = record.cost, record.checked.costs["proved"]
        is_proved, has_run = math.isfinite(proved.of("seconds")), math.isfinite(tuned.of("seconds"))
        timed = proved if is_proved else tuned if has_run else record.checked.cut_at
        choices: dict = dict(record.choices)  # no option has a schedule
        gamma = values.pop("gamma")
        return cls(
            label=record.setting.typed("method"),
            method=record.method,
            H=int(values.get("H", 1)),
            tau=int(values.get("tau", 0)),
            B=B,
            seconds_per_step=timed.of("seconds") / timed.steps,
            run=tuned.seconds if has_run else None,
            guarantee=proved.seconds if is_proved else None,
            gamma=gamma if is_proved else None,
            steps=proved.steps if is_proved else None,
            run_gamma=choices.get("gamma") if has_run else None,
            hyper=values,
        )


@dataclass(frozen=True)
class Races:
    """The race of all options, and that of the best ones on an easier and a harder problem."""

    options: tuple[Option, ...]
    on_problem: Race
    on_others: Race | None


@dataclass(frozen=True, repr=False, eq=False)
class Decision(Plain):
    """The advice for a network, and a race of methods on a convex problem.

    Attributes
    ----------
    inputs, notes : the question in SI units, and how the network and the model were read.
    utilisation : the ``advice``, and the share of the time spent computing, by H and by the bits that are sent.
    next_step : the ``command`` that races the advice, and the ``optimizer`` that trains.  It is None if there
        is no advice, or if DDP stays.
    """

    inputs: Mapping[str, object]
    notes: tuple[str, ...]
    utilisation: Utilisation
    next_step: NextStep | None
    _run_races: Callable[[], Races]
    _shows_methods: bool  # in the short answer

    @cached_property
    def _races(self) -> Races:
        return self._run_races()

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"_races": self._races, "_run_races": None}

    @property
    def options(self) -> tuple[Option, ...]:
        """All that were compared, with the fastest run first."""
        return self._races.options

    @property
    def fastest(self) -> Option:
        """The option with the shortest tuned time."""
        return self.options[0]

    @property
    def safest(self) -> Option | None:
        """The option with the shortest proved time."""
        return min((one for one in self.options if one.guarantee), key=lambda one: one.guarantee or 0, default=None)

    @property
    def answer(self) -> Option:
        """Of the options within 25 % of the best proved time, the one that computes most; else the fastest run."""
        if self.safest is None:
            return self.fastest
        near = [one for one in self.options if one.guarantee and one.guarantee <= NEAR * (self.safest.guarantee or 0)]
        return min(near, key=lambda one: (float(f"{one.seconds_per_step / one.B:.{SAME_PACE}g}"), one.guarantee))

    def to_dict(self) -> dict[str, object]:
        """Plain data."""
        parts = {name: getattr(self, name) for name in ("utilisation", "next_step", "answer", "fastest", "safest")}
        data = {"inputs": dict(self.inputs), "notes": self.notes, "options": list(map(asdict, self.options))}
        return data | {name: part and asdict(part) for name, part in parts.items()}

    def plot(self, path: str | Path | None = None, *, details: bool = False, **style: Unpack[views._Style]) -> Figure:
        """The advice for the network as a picture, or with ``details`` the race; also written to ``path`` if given."""
        return views.figure(self, path, details=details, style=style)

    def __repr__(self) -> str:
        return f"{self.utilisation}\n\n{self._ending()}"

    def _repr_html_(self) -> str:
        return views.preformatted(str(self))

    def details(self) -> str:
        """The advice, the whole table of shares, and the races on convex problems."""
        shares, races = self.utilisation, self._races
        others = [races.on_others.write_tables()] if races.on_others else []
        return paragraphs(
            [*map(wrapped, shares._sentences()), *map(str, shares.blocks()), wrapped(shares.scope)],
            [str(races.on_problem)],
            others,
            self._next_steps(),
        )

    def _ending(self) -> str:
        """Return what follows the network's part of the short answer."""
        race = [self._races.on_problem.write_tables()] if self._shows_methods else []
        more = f"{Hint.DETAILS}{'' if self._shows_methods else ' compares methods, in about a minute'}."
        return paragraphs(race, self._next_steps(more))

    def _next_steps(self, *more: str) -> Iterator[str]:
        """The call that runs the advice comes last.  A short answer names what has ``more``, and has no race."""
        caveats = [*(self.next_step.caveats if self.next_step else ()), *(f"Note: {note}" for note in self.notes)]
        yield from (*map(in_columns, caveats), *more)
        if self.next_step is None:
            return
        if more:
            yield f"{UNKNOWN_STEPS}; the details have a race to test that."
        else:
            yield f"{UNKNOWN_STEPS}. To race the advice on a small one:"
            yield indent(self.next_step.command, "  ")
        if self.next_step.torchft and (advice := self.utilisation.advice):
            fragments = f"{advice.fragments} equal fragments" if advice.fragments > 1 else "fragments = [model]"
            yield f"In torchft, with {fragments} and a Manager that has use_async_quorum=False:"
            yield indent(self.next_step.torchft, "  ")
        batches = self.inputs["B"]
        accumulation = f"average {batches} batches for each step, " if batches != 1 else ""
        yield f"To train as advised, {accumulation}tune the learning rate lr and use:"
        yield indent(self.next_step.optimizer, "  ")
