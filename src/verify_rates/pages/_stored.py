"""The comparisons that the pages show: what is asked of ``vr.compare``, and its stored answers.

A paper's file declares them:

    COMPARED       the arguments of ``vr.compare``, with the paper's method first and its baseline second
    BASELINE       what changes in them for a baseline that needs a call of its own, such as one on another graph
    OUR_BOUND      what changes in them for the variant that a bound is about, or to draw ours for the method alone
    PAPERS_BOUND   what changes in them to draw the bound that the paper states
    NOT_DRAWN      or else why that bound is not drawn, if we know something of it
    TITLES         the names of the methods in the figure, where their usual ones would not do
    REMARK         a sentence on where the comparison departs from the paper's setting

The results are stored in ``_comparisons/``, so that a page needs no run.  ``make comparisons`` writes these files.
"""

from __future__ import annotations

import json
from pathlib import Path
from types import ModuleType

from verify_rates._compare.answer.comparison import Comparison, without_traces
from verify_rates.errors import UsageError
from verify_rates.support.plain import plain
from verify_rates.theory._compared import LOGISTIC, Asked

FOLDER = Path(__file__).with_name("_comparisons")
ON_THE_PAGE = PAGE, BASELINE, OUR_BOUND, PAPERS_BOUND = "COMPARED", "BASELINE", "OUR_BOUND", "PAPERS_BOUND"
NETWORKS: dict[str, Asked] = {  # of the table of all methods
    "cluster": {"latency": "0.05ms", "bandwidth": "100Gbit/s"},
    "two regions": {"latency": "50ms", "bandwidth": "1Gbit/s"},
    "home links": {"latency": "50ms", "bandwidth": "20Mbit/s"},
}
GIVEN_BATCH: Asked = {"accumulate": 1}  # as in the papers' own experiments
TASK: Asked = {"problem": LOGISTIC, "workers": 8, "worst_case": False, **GIVEN_BATCH}
REFERENCE = "gd"  # the name under which the table's first row is stored

Questions = dict[str, Asked]


def questions_of(module: ModuleType) -> Questions:
    """The calls for a paper's page and for its row of the table, by their names."""
    if not hasattr(module, PAGE):
        return {}
    compared = module.COMPARED | GIVEN_BATCH
    parts = [part for part in ON_THE_PAGE if hasattr(module, part)]
    alone = compared | {"methods": compared["methods"][0]}
    questions = {part: alone | getattr(module, part) for part in parts}
    if optimiser := module.PAPER.optimiser:
        own = {"problem": optimiser.problem and compared["problem"], "topology": optimiser.topology}
        questions |= on_three_networks(alone["methods"], {name: one for name, one in own.items() if one})
    return questions


def on_three_networks(method: str, own: Asked | None = None) -> Questions:
    """``own`` is the method's own problem or graph."""
    return {name: {"methods": method, **TASK, **(own or {}), **link} for name, link in NETWORKS.items()}


def is_stored(slug: str, part: str, asked: Asked) -> bool:
    return _read(slug).get(part, {}).get("asked") == plain(asked)


def stored(slug: str, questions: Questions) -> dict[str, Comparison]:
    """The answers to these questions.  UsageError if one has changed since it was answered."""
    if not all(is_stored(slug, part, asked) for part, asked in questions.items()):
        raise UsageError(f"the comparison of {slug} is new or has changed; run 'make comparisons'.")
    parts = _read(slug)
    return {part: Comparison.from_dict(parts[part]) for part in questions}


def store(slug: str, questions: Questions, part: str, result: Comparison) -> None:
    """Numbers get five digits.  The account of a test that has found nothing is long, and no page shows it."""
    data = json.loads(result.to_json(), parse_float=lambda digits: float(f"{float(digits):.5g}"))
    for study in data["studies"]:
        if not study["objections"]:
            study.update(finding="", evidence={})
    parts = _read(slug) | {part: {"asked": questions[part], **without_traces(data)}}
    lines = [f"{json.dumps(name)}: {json.dumps(parts[name])}" for name in questions if name in parts]
    (FOLDER / f"{slug}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


def _read(slug: str) -> dict[str, dict[str, object]]:
    file = FOLDER / f"{slug}.json"
    return json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
