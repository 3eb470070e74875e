"""The answer for several settings, as text and as a notebook's cell.

The short one has the verdict, the winners, the table, and each warning that could change them.
"""

from __future__ import annotations

import html
from collections.abc import Iterator, Mapping

from verify_rates._guarantees.claim_bounds import name_bound
from verify_rates._guarantees.grid import short_name
from verify_rates._guarantees.report import (
    describe_task,
    describe_theorems,
    list_notes,
    on_claim,
    on_last_iterate,
    on_prediction,
    warn_of_one_seed,
)
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.remarks import name_compressor, name_untyped_values, say_once
from verify_rates._guarantees.sweep.tables import list_prices, make_tables
from verify_rates._guarantees.sweep.winners import Timings, describe_winners, timings_of, warn_of_tuning, was_tuned
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict, name_runs
from verify_rates._pricing.run_seconds import MODELLED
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
    assumed = {}
    for name, answer in answers.items():
        setting, timing = answers._settings[name], timings[name]
        on_verdict = () if answer._finding.headline == headline else _on_verdict(answer, timing)
        untyped = [*name_untyped_values(answer, setting, timing), *name_compressor(answer, setting)]
        of_runs[setting.name_of_runs] = [*on_verdict, *untyped]
        if timing.clock:
            of_networks[name] = list(timing.clock.remarks(timing.longest))
            assumed[name] = timing.clock.list_assumptions(setting.labels)
    unfinished = [f"Interrupted before {', '.join(answers._unfinished)}."] if answers._unfinished else []
    on_networks = [*say_once(_shared_first(assumed), answers._settings), *say_once(of_networks, answers._settings)]
    return [*unfinished, *warn_of_tuning(answers, timings), *say_once(of_runs, {}), *on_networks]


def _shared_first(clauses: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """Give each setting a sentence with the clauses that all of them share, and one with its own."""
    sentences = {}
    for name, own in clauses.items():
        shared = [clause for clause in own if all(clause in other for other in clauses.values())]
        rest = ", ".join(clause for clause in own if clause not in shared)
        sentences[name] = [MODELLED + ", ".join(shared), *([f"the seconds assume {rest}"] if rest else [])]
    return sentences


def _on_verdict(answer: Guarantee, shown: Timing) -> Iterator[str]:
    is_plain = answer.history.settings["dtype"] == "float64" and not (answer.claim or answer._finding.has_crossed)
    if answer.verdict is not Verdict.PASSED or not is_plain:
        why = answer.why if answer.why.startswith("no bound") else f"no bound: {answer.why}"
        yield answer._finding.sentence if answer._leading.ok or answer.claim else why
        yield from list_notes(answer)
    yield from warn_of_one_seed(answer)
    if not was_tuned(shown):
        yield from on_prediction(shown)


def _remarks(answers: Guarantees, timings: Timings) -> list[str]:
    of_runs = {}
    for name, answer in answers.items():
        own, shown = Timing(answer), timings[name]
        own.clock = None  # the steps are the same on every network
        sentences = [on_last_iterate(own, shown)] if shown.answer.running_mean and not answer.running_mean else []
        sentences += [*on_claim(answer), *on_prediction(own), *list_notes(answer)]
        of_runs[answers._settings[name].name_of_runs] = sentences
    choices = dict.fromkeys(one._choices for one in answers.values() if one._choices)
    return [describe_task([one.history for one in answers.values()]), *choices, *say_once(of_runs, {})]


def describe_settings(answers: Guarantees) -> str:
    timings = timings_of(answers)
    opening = map(in_columns, [_headline(answers), *describe_winners(answers, timings)])
    tables = [f"{in_columns(goal)}\n{table}" for goal, table in make_tables(answers, timings).items()]
    return paragraphs(opening, tables, map(in_columns, _warnings(answers, timings)))


def describe_in_detail(answers: Guarantees) -> str:
    timings = timings_of(answers)
    said = _warnings(answers, timings)
    remarks = [in_columns(remark) for remark in _remarks(answers, timings) if remark not in said]
    by_runs = {setting.name_of_runs: answers[name] for name, setting in answers._settings.items()}
    theorems = ([f"For {short_name(name) or 'these runs'}:", describe_theorems(one)] for name, one in by_runs.items())
    return paragraphs([describe_settings(answers)], remarks, list_prices(timings), *theorems)


def cell_of_settings(answers: Guarantees) -> str:
    timings = timings_of(answers)
    opening = [f"<b>{html.escape(_headline(answers))}</b>", *map(html.escape, describe_winners(answers, timings))]
    tables = "".join(
        f"<p>{html.escape(goal)}</p>{table.html()}" for goal, table in make_tables(answers, timings).items()
    )
    warnings = "<br>".join(map(html.escape, _warnings(answers, timings)))
    return f"<p>{'<br>'.join(opening)}</p>{tables}<p>{warnings}</p>"
