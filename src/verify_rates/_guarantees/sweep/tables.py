"""The tables of a sweep: its times, and the price of its steps."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from verify_rates._experiment.times import describe_goal, describe_time
from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.result import Guarantees
from verify_rates._guarantees.sweep.caption import describe_mean
from verify_rates._guarantees.sweep.rows import learning_rate_of
from verify_rates._guarantees.sweep.winners import Timings, has_only_given_rates, was_tuned
from verify_rates._guarantees.timing import KINDS, Timing
from verify_rates._pricing.number_formats import format_number
from verify_rates._support.screen import Table


class _Cell(NamedTuple):
    fixed: str  # a learning rate or steps, which hold on every network
    seconds: str = ""


def make_tables(answers: Guarantees, timings: Timings) -> dict[str, Table]:
    """Return a table for each quantity that is timed, by its title.  Mostly there is one."""
    is_weighted = any(timing.answer._is_weighted for timing in timings.values())
    is_tuned = any(map(was_tuned, timings.values()))
    groups: dict[str, dict[str, Timing]] = {}
    for name, timing in timings.items():
        goal = timing.goal(is_weighted=is_weighted)
        if is_tuned and timing.answer.running_mean:
            mean = describe_mean(is_weighted=is_weighted)
            goal = f"{describe_goal(timing.measure, timing.share)} (tuned: last iterate; others: {mean})"
        groups.setdefault(f"{goal}:", {})[name] = timing
    return {goal: _table(answers._settings, group, is_tuned=is_tuned) for goal, group in groups.items()}


def _table(settings: Mapping[str, Setting], timings: Timings, *, is_tuned: bool) -> Table:
    """Each learning rate stands before the times that it gives.  Runs on several networks have their steps once."""
    checked = [one for one in timings.values() if _shows_checked_runs(one)]
    kinds = [kind for kind in KINDS if kind == "proved" or any(kind in one.kinds for one in checked)]
    is_bounded = is_tuned and all(one.answer.ok for one in checked)
    titles = ["under the bound" if kind == "simulated" and is_bounded else kind for kind in kinds]
    of_tuner = "first arrival" if has_only_given_rates(timings) else "tuned"
    header = ["  setting", *(["lr", of_tuner] if is_tuned else []), "lr", *titles]

    blocks: dict[str, list[list[str]]] = {}
    for name, timing in timings.items():
        setting = settings[name]
        cells = _cells(timing, kinds, is_tuned=is_tuned)
        first = [
            f"  {short_name(setting.name_of_runs) or setting.experiment._method.name}",
            *(one.fixed for one in cells),
        ]
        block = blocks.setdefault(setting.name_of_runs, [first])
        if timing.clock:
            link = " ".join(label for key, label in setting.labels.items() if key in setting.of_network)
            block.append([f"    {link}", *(one.seconds for one in cells)])
    return Table(header, [row for block in blocks.values() for row in block])


def _shows_checked_runs(timing: Timing) -> bool:
    """Without a bound, the tuned runs say all."""
    return bool(timing.answer.ok or timing.answer.claim or not was_tuned(timing))


def _cells(timing: Timing, kinds: Sequence[str], *, is_tuned: bool) -> list[_Cell]:
    def time(steps: float, seconds: float | None, kind: str) -> _Cell:
        if not math.isfinite(steps):
            return _Cell(timing.time(kind) if kind == "simulated" else "no time")
        in_steps = describe_time(steps, None, timing.answer.history)
        return _Cell(in_steps, "" if seconds is None else f"{format_number(seconds)} s")

    cells = []
    if is_tuned and (tuned := timing.tuned):
        cells += [_Cell(_format_rate(tuned.hyper)), time(tuned.steps, timing.tuned_times["tuned_seconds"], "tuned")]
    is_checked = _shows_checked_runs(timing)
    cells.append(_Cell(_format_rate(learning_rate_of(timing.answer)) if is_checked else ""))
    for kind in kinds:
        is_shown = kind in timing.kinds if is_checked else kind == "proved"
        cells.append(time(timing.steps[kind], timing.seconds(kind), kind) if is_shown else _Cell(""))
    return cells


def _format_rate(values: Mapping[str, float | list[float]]) -> str:
    rate = next(iter(values.values()), None)
    if rate is None:
        return ""
    return "varies" if isinstance(rate, list) else f"{rate:.3g}"


def list_prices(timings: Timings) -> list[str]:
    rows = []
    for name, timing in timings.items():
        if timing.clock:
            parts = timing.clock.parts.values()
            price = f"{format_number(sum(parts))} s = {' + '.join(map(format_number, parts))}"
            rows.append([f"  {short_name(name)}", price])
    return [str(Table(["  setting", "step = compute + latency + bandwidth"], rows))] if rows else []
