"""What both the text and the caption of a sweep say about single settings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.result import Guarantee
from verify_rates._guarantees.timing import Timing
from verify_rates._support.lists import join_with_and

NEUTRAL = (0, 1)  # a default with one of these values mostly switches its part of the step off


def name_untyped_values(answer: Guarantee, setting: Setting, timing: Timing) -> Iterator[str]:
    """Name the values that the user has not typed for this setting, and that may decide its time."""
    method, hyper = setting.experiment._method, answer.history.settings["hyper"]
    tuned = timing.tuned.hyper if timing.tuned else {}
    yield from answer._on_defaults
    if setting.inherited:
        yield f"the method takes {join_with_and(setting.inherited)} from the experiment"
    for name in tuned.keys() - {"gamma"}:
        yield f"tuning has also chosen the outer learning rate {name} = {tuned[name]:g}"

    defaults = []
    for name, value in method.hyper._field_defaults.items():
        if name in setting.experiment.hyper or name in tuned:
            continue
        usual = method.usual.get(name, value)
        if usual != value and not isinstance(usual, str) and not answer._on_defaults:
            defaults.append(f"{name} = {value:g} (where {usual:g} is usual)")
        elif value not in NEUTRAL:
            defaults.append(f"{name} = {value:g}")
        if hyper[name] != value:
            yield f"the bound has {name} = {hyper[name]:g}, in place of the default {value:g}"
    if defaults:
        yield f"the method keeps the untuned default {join_with_and(defaults)}"
    if answer.history.settings["topology"]:
        yield "the error is that of the workers' mean model"


def say_once(sentences: Mapping[str, Sequence[str]], settings: Mapping[str, Setting]) -> list[str]:
    """Give each sentence the names that it is about.  One that holds on all networks names only the runs."""
    lines = []
    for sentence in dict.fromkeys(one for own in sentences.values() for one in own):
        names = [name for name, own in sentences.items() if sentence in own]
        if len(names) == len(sentences):
            lines.append(f"{sentence[0].upper()}{sentence[1:].removesuffix('.')}.")
            continue
        runs = dict.fromkeys(one.name_of_runs for name, one in settings.items() if name in names)
        if names == [name for name, one in settings.items() if one.name_of_runs in runs]:
            names = list(runs)
        lines.append(f"{join_with_and(map(short_name, names))}: {sentence.removesuffix('.')}.")
    return lines
