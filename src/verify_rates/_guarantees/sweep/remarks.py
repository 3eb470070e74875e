"""What both the text and the caption of a sweep say about single settings."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence

from verify_rates._experiment.runs import setup_of
from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.result import Guarantee
from verify_rates._guarantees.timing import Timing
from verify_rates._support.lists import join_with_and

SPARSIFIERS = {"topk": "top-k", "randk": "rand-k"}
VISIBLE_ROUNDING = 0.01  # relative


def name_untyped_values(answer: Guarantee, setting: Setting, timing: Timing) -> Iterator[str]:
    """Name the values that the user has not typed for this setting, and that may decide its time."""
    method, hyper = setting.experiment._method, answer.history.settings["hyper"]
    tuned = timing.tuned.hyper if timing.tuned else {}
    yield from answer._on_defaults
    if setting.inherited:
        yield f"the method takes {join_with_and(setting.inherited)} from the experiment"
    for name in tuned.keys() - {"gamma"}:
        yield f"tuning has also chosen the outer learning rate {name} = {tuned[name]:.3g}"
    for name, value in method.hyper._field_defaults.items():
        if name not in setting.experiment.hyper and name not in tuned and hyper[name] != value:
            yield f"the bound has {name} = {hyper[name]:g}, in place of the default {value:g}"
    if defaults := list_untuned_defaults(answer, setting, timing):
        yield f"{join_with_and(defaults)} {'is an untuned default' if len(defaults) == 1 else 'are untuned defaults'}"
    if answer.history.settings["topology"]:
        yield "the error is that of the workers' mean model"


def list_untuned_defaults(answer: Guarantee, setting: Setting, timing: Timing) -> list[str]:
    """Leave out those that only switch a part of the step off: a factor of 0, or a count of 0 or 1."""
    method, defaults = setting.experiment._method, []
    for name, value in method.hyper._field_defaults.items():
        if name in setting.experiment.hyper or (timing.tuned and name in timing.tuned.hyper):
            continue
        usual = method.usual.get(name, value)
        if usual != value and not answer._on_defaults:
            defaults.append(f"{name} = {value:g} (where {usual} is usual)")
        elif value and not (value == 1 and isinstance(value, int)):
            defaults.append(f"{name} = {value:g}")
    return defaults


def name_compressor(answer: Guarantee, setting: Setting) -> Iterator[str]:
    """Say what a ratio delta stands for."""
    setup = setup_of(answer.history)
    kind, k = getattr(setup.compressor, "name", ""), getattr(setup.compressor, "k", 0)
    if kind not in SPARSIFIERS or "delta" not in setting.name or "compressor" in setting.labels:
        return
    yield f"the compressor is {'unbiased ' if getattr(setup.compressor, 'scaled', False) else ''}{SPARSIFIERS[kind]}"
    delta = setting.number("delta") if "delta" in setting.labels else None
    if k and delta and not math.isclose(k / setup.problem.d, delta, rel_tol=VISIBLE_ROUNDING):
        yield f"the ratio is rounded to {k} of {setup.problem.d} entries"


def say_once(sentences: Mapping[str, Sequence[str]], settings: Mapping[str, Setting]) -> list[str]:
    """Give each sentence the names that it is about.  One that holds on all networks names only the runs."""
    lines = []
    for sentence in dict.fromkeys(one for own in sentences.values() for one in own):
        names, text = [name for name, own in sentences.items() if sentence in own], sentence.removesuffix(".")
        if len(names) == len(sentences):
            begins_with_symbol = re.match(r"\w+ = ", text)
            lines.append(f"Here {text}." if begins_with_symbol else f"{text[0].upper()}{text[1:]}.")
            continue
        runs = dict.fromkeys(one.name_of_runs for name, one in settings.items() if name in names)
        if names == [name for name, one in settings.items() if one.name_of_runs in runs]:
            names = list(runs)
        opening = "Warning for " if text.startswith("Warning: ") else ""
        lines.append(f"{opening}{join_with_and(map(short_name, names))}: {text.removeprefix('Warning: ')}.")
    return lines
