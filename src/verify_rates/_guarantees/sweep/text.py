"""The answer for several settings, as text and as a notebook's cell.

The short one has the verdict, the winners, the table, and each warning that could change them.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Mapping, Sequence

from verify_rates._guarantees.claim_bounds import name_bound
from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.report import (
    describe_task,
    list_notes,
    on_claim,
    on_last_iterate,
    on_prediction,
    warn_of_one_seed,
)
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.tables import list_prices, make_tables
from verify_rates._guarantees.sweep.winners import Timings, describe_winners, timings_of, warn_of_tuning, was_tuned
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict, name_runs
from verify_rates._support.lists import join_with_and
from verify_rates._support.screen import in_columns, paragraphs


def _headline(answers: Guarantees) -> str:
    total = len(answers) + len(answers._unfinished)
    for name, answer in answers.items():
        if answer.verdict is Verdict.CONTRADICTED:
            if answer.witness:  # it belongs to no setting
                return answer._finding.headline
            return f"Contradicted for {short_name(name)}:{answer._finding.headline.removeprefix('Contradicted:')}"
    passed = sum(answer.verdict is Verdict.PASSED for answer in answers.values())
    subject = name_runs(*(next(iter(answer.history.values.values())) for answer in answers.values()))
    bound = next((f"the bound of {one.claim}" for one in answers.values() if one.claim), "a proved bound")
    bound = next((name_bound(one._tested_claim) for one in answers.values() if one._tested_claim), bound)
    methods = {one.experiment._method.name for one in answers._settings.values()}
    if len(methods) > 1 and any(one.claim for one in answers.values()):
        bound += ", or a proved bound for another method"
    if passed == total:
        return f"Passed: in each of {total} settings, {subject} agrees with {bound}."
    return f"Inconclusive: {passed} of {total} settings pass the test against {bound}."


def _warnings(answers: Guarantees, timings: Timings) -> list[str]:
    headline = _headline(answers)
    of_runs: dict[str, list[str]] = {}
    of_networks: dict[str, list[str]] = {}
    prices = {}
    for name, answer in answers.items():
        setting, timing = answers._settings[name], timings[name]
        on_verdict = () if answer._finding.headline == headline else _on_verdict(answer, timing)
        of_runs[setting.name_of_runs] = [*on_verdict, *_on_values(answer, setting, timing)]
        if timing.clock:
            price, *of_networks[name] = timing.clock.describe_network(timing.longest, setting.labels)
            prices[name] = price
    unfinished = [f"Interrupted before {', '.join(answers._unfinished)}."] if answers._unfinished else []
    on_networks = [*_said_once(_split_prices(prices), answers._settings), *_said_once(of_networks, answers._settings)]
    return [*unfinished, *warn_of_tuning(answers, timings), *_said_once(of_runs, {}), *on_networks]


def _split_prices(prices: Mapping[str, str]) -> dict[str, list[str]]:
    """Split each sentence on a network into the clauses that all settings share, and its own ones."""
    opening = "Seconds are modelled: "
    clauses = {name: re.split(r", (?![^(]*\))", text.removeprefix(opening)[:-1]) for name, text in prices.items()}
    sentences = {}
    for name, own in clauses.items():
        shared = [clause for clause in own if all(clause in other for other in clauses.values())]
        rest = ", ".join(clause for clause in own if clause not in shared)
        sentences[name] = [opening + ", ".join(shared), *filter(None, [rest])]
    return sentences


def _on_verdict(answer: Guarantee, shown: Timing) -> Iterator[str]:
    is_plain = answer.history.settings["dtype"] == "float64" and not (answer.claim or answer._finding.has_crossed)
    if answer.verdict is not Verdict.PASSED or not is_plain:
        yield answer._finding.sentence if answer._leading.ok or answer.claim else f"no bound: {answer.why}"
        yield from list_notes(answer)
    yield from warn_of_one_seed(answer)
    if not was_tuned(shown):
        yield from on_prediction(shown)


def _on_values(answer: Guarantee, setting: Setting, timing: Timing) -> Iterator[str]:
    """Name the values that the user has not typed for this setting, and that may decide its time."""
    yield from answer._on_defaults
    if setting.inherited:
        yield f"the method takes {join_with_and(setting.inherited)} from the experiment"
    for name, value in timing.tuned.hyper.items() if timing.tuned else ():
        if name != "gamma":
            yield f"tuning has also chosen the outer learning rate {name} = {value:g}"
    hyper = answer.history.settings["hyper"]
    for name, usual in setting.experiment._method.usual.items():
        is_default = name not in setting.experiment.hyper and not answer._on_defaults
        if is_default and not isinstance(usual, str) and hyper[name] != usual:
            yield f"it runs with {name} = {hyper[name]:g}, where {usual:g} is usual"
    if answer.history.settings["topology"]:
        yield "the error is that of the workers' mean model"


def _remarks(answers: Guarantees, timings: Timings) -> list[str]:
    of_runs = {}
    for name, answer in answers.items():
        own, shown = Timing(answer), timings[name]
        own.clock = None  # the steps are the same on every network
        sentences = [on_last_iterate(own, shown)] if shown.answer.running_mean and not answer.running_mean else []
        sentences += [*on_claim(answer), *on_prediction(own), *list_notes(answer)]
        of_runs[answers._settings[name].name_of_runs] = sentences
    choices = dict.fromkeys(one._choices for one in answers.values() if one._choices)
    return [describe_task([one.history for one in answers.values()]), *choices, *_said_once(of_runs, {})]


def _said_once(sentences: Mapping[str, Sequence[str]], settings: Mapping[str, Setting]) -> list[str]:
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


def describe_settings(answers: Guarantees) -> str:
    timings = timings_of(answers)
    opening = map(in_columns, [_headline(answers), *describe_winners(answers, timings)])
    tables = [f"{in_columns(goal)}\n{table}" for goal, table in make_tables(answers, timings).items()]
    return paragraphs(opening, tables, map(in_columns, _warnings(answers, timings)))


def describe_in_detail(answers: Guarantees) -> str:
    timings = timings_of(answers)
    said = _warnings(answers, timings)
    remarks = [in_columns(remark) for remark in _remarks(answers, timings) if remark not in said]
    return paragraphs([describe_settings(answers)], remarks, list_prices(timings))


def cell_of_settings(answers: Guarantees) -> str:
    timings = timings_of(answers)
    opening = [f"<b>{html.escape(_headline(answers))}</b>", *map(html.escape, describe_winners(answers, timings))]
    tables = "".join(
        f"<p>{html.escape(goal)}</p>{table.html()}" for goal, table in make_tables(answers, timings).items()
    )
    warnings = "<br>".join(map(html.escape, _warnings(answers, timings)))
    return f"<p>{'<br>'.join(opening)}</p>{tables}<p>{warnings}</p>"
