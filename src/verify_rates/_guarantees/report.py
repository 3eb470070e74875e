"""The answer of ``guarantee`` as text, as a notebook's cell and as plain data."""

from __future__ import annotations

import html
import math
from collections.abc import Iterator, Mapping, Sequence

from verify_rates._experiment.plain_runs import data_of_runs
from verify_rates._experiment.runs import is_random
from verify_rates._guarantees.claim_bounds import name_bound
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.timing import KINDS, Timing
from verify_rates._guarantees.verdict import Verdict, name_runs
from verify_rates._pricing.number_formats import format_number
from verify_rates._support import views
from verify_rates._support.plain_data import plain
from verify_rates._support.screen import COLUMNS, Table, in_columns, paragraphs
from verify_rates.solvers._engine.history import History

HINT = "; the problem's option"  # opens the part of a fact that is advice
PARTS = "compute + latency + bandwidth"
MODEL = "The prediction comes from a quadratic model at the minimiser, and is no bound."
ROUGH = "Warning: the model only approximates this biased compressor, so runs may be much slower than predicted."
NO_RANKING = "The learning rates are not tuned by runs, so this is no ranking; `compare` gives one."


def describe_task(histories: Sequence[History]) -> str:
    """Name what these runs share, defaults included."""
    first, *others = (history.settings for history in histories)
    values = [
        f"{name} = {value:.4g}"
        for name, value in first["hyper"].items()
        if not isinstance(value, list) and all(other["hyper"].get(name) == value for other in others)
    ]
    values += [first[part] for part in ("compressor", "topology") if all(one[part] == first[part] for one in others)]
    names = " and ".join(dict.fromkeys(one["method"] for one in (first, *others)))
    method = ", ".join(filter(None, [names, *values]))
    problems = dict.fromkeys(map(_describe_problem, (first, *others)))
    of_mean = " The error is that of the workers' mean model." if first["topology"] else ""
    return "\n".join([f"Method: {method}.{of_mean}", *problems])


def _describe_problem(settings: dict) -> str:
    facts = settings.get("problem_facts", {})
    about = [
        f"{name}: {facts[name].partition(HINT)[0]}" for name in ("data", "regulariser", "gradients") if name in facts
    ]
    problem = "; ".join([f"{settings['problem']} with n = {settings['n']} and d = {settings['d']}", *about])
    return f"Problem: {problem}."


def opening(answer: Guarantee) -> list[str]:
    """Return the lines that answer the question, and say what was run."""
    own, leading = Timing(answer), Timing(answer._leading)
    lines = [answer._finding.headline, f"{leading.goal()}: {leading.in_words}."]
    if answer._leading is not answer:
        lines.append(_last_iterate(own, leading))
    lines += [*_on_claim(answer), *_on_prediction(own)]
    if own.clock:
        lines += [own.clock.describe_step(), *own.clock.describe_network(max(own.longest, leading.longest))]
    return [*lines, describe_task([answer.history]), *filter(None, [answer._choices])]


def _last_iterate(own: Timing, mean: Timing) -> str:
    return f"{'The last iterate' if own.measure == mean.measure else own.goal()}: {own.in_words}."


def _on_claim(answer: Guarantee) -> Iterator[str]:
    if answer._tested_claim and answer.ok:
        bound = name_bound(answer._tested_claim)
        yield f"The claimed time comes from {bound}, and the proved time from a bound for these very constants."


def _on_prediction(timing: Timing) -> Iterator[str]:
    if prediction := timing.prediction:
        yield MODEL
        if not math.isnan(prediction.largest_rate):
            yield f"It predicts that learning rates up to about {prediction.largest_rate:g} reach the target."
        if prediction.has_rough_compressor:
            yield ROUGH


def _facts(answer: Guarantee) -> list[str]:
    return [f"{name}: {text}" for name, text in answer.facts()]


def _notes(answer: Guarantee) -> list[str]:
    notes, setup = list(dict.fromkeys([*answer._leading.notes, *answer.notes])), answer.history.setup
    if answer.verdict is Verdict.PASSED and len(answer.history.bits) == 1 and setup and is_random(setup):
        notes.append("one random run is a weak test of an expectation; give more seeds")
    return notes


def describe_run(answer: Guarantee) -> str:
    """Return the short answer for one setting, with the more useful of its theorems."""
    leading = answer._leading
    if leading.rate is None:
        why = [] if answer.why in answer._finding.headline else [f"why: {answer.why}"]
        return paragraphs(opening(answer), [*_facts(answer), *why, *answer.notes, answer.history.summary])
    return paragraphs(opening(answer), [leading.rate._short(), *_facts(leading), *_notes(answer)])


def describe_theorems(answer: Guarantee) -> str:
    """Return all its theorems in full, the more useful one first."""
    texts = []
    for one in sorted(filter(None, [answer, answer.averaged]), key=lambda one: one is not answer._leading):
        notes = [f"  {note}" for note in one.notes]
        if one.rate:
            texts.append([str(one.rate), *notes, *_facts(one)])
        else:
            subject = "the last iterate" if one.averaged else "this run"
            texts.append([*_facts(one), f"no guarantee for {subject}", f"  {one.why}", *notes])
    return paragraphs(*texts)


def describe_in_full(answer: Guarantee) -> str:
    return paragraphs(opening(answer), [describe_theorems(answer)])


def cell_of_run(answer: Guarantee) -> str:
    return views.preformatted(in_columns(describe_run(answer)))


def _headline(answers: Guarantees) -> str:
    total = len(answers) + len(answers._unfinished)
    for name, answer in answers.items():
        if answer.verdict is Verdict.CONTRADICTED:
            return f"Contradicted for {name}:{answer._finding.headline.removeprefix('Contradicted:')}"
    passed = sum(answer.verdict is Verdict.PASSED for answer in answers.values())
    subject = name_runs(*(next(iter(answer.history.values.values())) for answer in answers.values()))
    bound = next((f"the bound of {one.claim}" for one in answers.values() if one.claim), "a proved bound")
    bound = next((name_bound(one._tested_claim) for one in answers.values() if one._tested_claim), bound)
    if passed == total:
        return f"Passed: in each of {total} settings, {subject} agrees with {bound}."
    return f"Inconclusive: {passed} of {total} settings pass the test against {bound}."


def _tables(answers: Guarantees) -> dict[str, Table]:
    """Return a table for each quantity that is timed.  Mostly there is one."""
    timings = {name: Timing(shown) for name, shown in answers._shown.items()}
    is_weighted = any(shown._is_weighted for shown in answers._shown.values())
    groups: dict[str, dict[str, Timing]] = {}
    for name, timing in timings.items():
        groups.setdefault(f"{timing.goal(is_weighted=is_weighted)}:", {})[name] = timing
    return {goal: _table(group) for goal, group in groups.items()}


def _table(timings: Mapping[str, Timing]) -> Table:
    kinds = [kind for kind in KINDS if any(kind in one.steps for one in timings.values())]
    rows = [
        [f"  {name}", *(one.time(kind) if kind in one.steps else "" for kind in kinds)] for name, one in timings.items()
    ]
    table = Table(["  setting", *kinds], rows)
    prices = [timing.clock.parts.values() for timing in timings.values() if timing.clock]
    if len(prices) < len(rows):
        return table
    totals = [f"{format_number(sum(parts))} s" for parts in prices]
    sums = [f"{total} = {' + '.join(map(format_number, parts))}" for total, parts in zip(totals, prices, strict=True)]
    # The price of a step is shown as fully as the screen allows.
    for title, cells in ((f"step = {PARTS}", sums), (PARTS, sums), ("step", totals)):
        wider = Table([*table.header, title], [[*row, cell] for row, cell in zip(rows, cells, strict=True)])
        if max(map(len, str(wider).splitlines())) <= COLUMNS:
            return wider
    return table


def _remarks(answers: Guarantees) -> list[str]:
    """Return the sentences under the table.  One that holds for all settings is said once."""
    of_runs: dict[str, list[str]] = {}
    of_networks: dict[str, list[str]] = {}
    for name, answer in answers.items():
        setting, shown, own = answers._settings[name], answers._shown[name], Timing(answer)
        if own.clock:
            of_networks[name] = list(own.clock.describe_network(Timing(shown).longest, setting.labels))
        own.clock = None  # the steps are the same on every network
        sentences = [_last_iterate(own, Timing(shown))] if shown.running_mean and not answer.running_mean else []
        is_plain = answer.history.settings["dtype"] == "float64" and not (answer.claim or answer._finding.has_crossed)
        if answer.verdict is not Verdict.PASSED or not is_plain:
            sentences.append(answer._finding.sentence if answer._leading.ok or answer.claim else answer.why)
        of_runs[setting.name_of_runs] = [*sentences, *_on_claim(answer), *_on_prediction(own), *_notes(answer)]

    remarks = [f"Interrupted before {', '.join(answers._unfinished)}."] if answers._unfinished else []
    remarks += [describe_task([one.history for one in answers.values()]), *(one._choices for one in answers.values())]
    for group in (of_runs, of_networks):
        common = [one for one in next(iter(group.values()), []) if all(one in other for other in group.values())]
        remarks += [f"{name}: {one}" for name, sentences in group.items() for one in sentences if one not in common]
        remarks += [f"{one[0].upper()}{one[1:].removesuffix('.')}." for one in common]
    return list(dict.fromkeys(filter(None, [*remarks, NO_RANKING if len(of_runs) > 1 else ""])))


def describe_settings(answers: Guarantees) -> str:
    """Return the answer for several settings.  Their theorems are left to the details."""
    tables = [f"{goal}\n{table}" for goal, table in _tables(answers).items()]
    return paragraphs([in_columns(_headline(answers)), *tables], map(in_columns, _remarks(answers)))


def cell_of_settings(answers: Guarantees) -> str:
    tables = "".join(f"<p>{html.escape(goal)}</p>{table.html()}" for goal, table in _tables(answers).items())
    remarks = "<br>".join(map(html.escape, _remarks(answers)))
    return f"<p><b>{html.escape(_headline(answers))}</b></p>{tables}<p>{remarks}</p>"


def _data_of_bound(answer: Guarantee) -> dict[str, object]:
    timing = Timing(answer)
    # Here "verdict" was released as the sentence.  The value stands one level higher.
    data = answer.to_dict() | {"verdict": answer._finding.sentence, "target": timing.target}
    data["steps_to_target"] = timing.steps
    if timing.clock:
        data["seconds_to_target"] = {kind: timing.seconds(kind) for kind in timing.steps}
    if timing.prediction:
        data["predicted_largest_rate"] = timing.prediction.largest_rate
    return data | ({"averaged": _data_of_bound(answer.averaged)} if answer.averaged else {})


def data_of_settings(answers: Guarantees) -> dict:
    """Return all settings as plain data.  A single one without a name stands alone."""
    runs = {}
    for name, answer in answers.items():
        timing = Timing(answer)
        data = data_of_runs(answer._given or answer.history, timing.clock, Timing(answer._leading).longest)
        data["warnings"] += [ROUGH] if timing.prediction and timing.prediction.has_rough_compressor else []
        bounds = {"chosen": answer._choices, "guarantee": _data_of_bound(answer)}
        runs[name] = {"verdict": str(answer.verdict), **data, **bounds}
    warnings = list(dict.fromkeys(warning for data in runs.values() for warning in data["warnings"]))
    whole = {"verdict": str(answers.verdict), "runs": runs, "unfinished": answers._unfinished, "warnings": warnings}
    return plain(runs.get("") or whole)
