"""The calls of ``vr.compare`` that an experiment consists of."""

import shlex
from collections.abc import Iterator, Mapping, Sequence

from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Argument, Asked, Contender, PaperExperiment, Race, Value

LINK: Asked = {"latency": "1ms", "bandwidth": "10Gbit/s"}  # unless a race gives or varies them
WORKERS = 4  # likewise
GIVEN_BATCH: Asked = {"accumulate": 1}


def calls_of(experiment: PaperExperiment) -> dict[str, Asked]:
    """By their commands."""
    calls = [call for race in experiment.races for call in _calls_of_race(race)]
    calls += [with_bound(one) for one in (experiment.our_bound, experiment.papers_bound) if one]
    calls += [experiment.map.asked] if experiment.map else []
    return {command(call): call for call in calls}


def _calls_of_race(race: Race) -> Iterator[Asked]:
    for value in race.varied.values:
        for contender in race.contenders:
            yield at_given_batch(race, contender, value)
    if not race.why_one_batch:
        yield at_best_batch(race, race.baseline)
        yield at_best_batch(race, race.method)


def at_given_batch(race: Race, contender: Contender, value: Value) -> Asked:
    """One call covers all networks, unless the methods change with them."""
    call = {**_together(race, contender, race.contenders, value), **GIVEN_BATCH}
    if race.varied.name in LINK and not race.varied.along:
        call[race.varied.name] = ",".join(map(str, race.varied.values))
    return call


def at_best_batch(race: Race, contender: Contender) -> Asked:
    call = _together(race, contender, [race.method, race.baseline], race.varied.at)
    return {**call, "accumulate": ",".join(map(str, race.batches))} if race.batches else call


def with_bound(contender: Contender) -> Asked:
    """No theorem is searched, so a stored one is drawn."""
    return {"methods": [contender.method], **GIVEN_BATCH, "formula_seconds": 0, "workers": WORKERS, **contender.asked}


def method_at(race: Race, contender: Contender, value: Value) -> str:
    return str(_filled(contender.method, race.varied.blanks(value)))


def _together(race: Race, contender: Contender, among: Sequence[Contender], value: Value) -> Asked:
    """All who share the contender's arguments run in one call, and so from one start to one target."""
    alike = [one for one in (race.baseline, *among) if one.asked == contender.asked]
    if race.baseline not in alike and "budget" in race.asked:
        raise UsageError(f"{contender.title} needs a call of its own, where a budget would set another loss; name it.")
    name = race.varied.name
    arguments = {**race.asked, **contender.asked}
    usual: Asked = {**LINK, "workers": WORKERS}
    arguments |= {key: usual[key] for key in usual if key not in arguments}
    if name in LINK:
        arguments[name] = value
    methods = list(dict.fromkeys(method_at(race, one, value) for one in alike))
    filled = {key: _filled(given, race.varied.blanks(value)) for key, given in arguments.items()}
    return {"methods": methods, **filled, "prove": False}


def _filled(given: Argument, blanks: Mapping[str, Value]) -> Argument:
    """With each value in the place of its name.  A name alone becomes the value itself.

    >>> _filled("vote(bad={k})", {"k": 3}), _filled("{k}", {"k": 3}), _filled(8, {"k": 3})
    ('vote(bad=3)', 3, 8)
    """
    if isinstance(given, list):
        return [str(_filled(one, blanks)) for one in given]
    if not isinstance(given, str):
        return given
    alone = {f"{{{name}}}": value for name, value in blanks.items()}
    return alone.get(given, given.format_map(blanks))


def command(asked: Asked) -> str:
    """The same call on the command line."""
    words = ["verify-rates", "compare"]
    for name, given in asked.items():
        option = name.replace("_", "-")
        if isinstance(given, bool):
            words += [] if given else [f"--no-{option}"]
            continue
        if isinstance(given, Mapping):
            words += [word for key in given for word in (f"--{option}", f"{key}={given[key]}")]
            continue
        for value in given if isinstance(given, list | tuple) else [given]:
            words += [str(value)] if name == "methods" else [f"--{option}", str(value)]
    return shlex.join(words)
