"""The table of all papers' optimisers: the kind of each one's bound, and its seconds on three networks."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from types import ModuleType

from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import Point
from verify_rates._compare.words import in_a_row, short, value_in_words
from verify_rates.pages._compared import short_title
from verify_rates.pages._sentences import problem_of
from verify_rates.pages._stored import NETWORKS, PAGE, REFERENCE, TASK, on_three_networks, questions_of, stored
from verify_rates.pages.words import prose
from verify_rates.theory.claims import Bounded


def field_section(papers: Mapping[str, ModuleType], folder: str) -> str:
    """As Markdown; empty if no paper has a row.  ``folder`` is the path to the pages."""
    listed = {slug: module for slug, module in papers.items() if module.PAPER.optimiser and hasattr(module, PAGE)}
    if not listed:
        return ""
    reference = stored(REFERENCE, on_three_networks(REFERENCE))
    lines = [
        f"| method | paper | our bound | {' | '.join(NETWORKS)} |",
        "| --- | --- | --- |" + " ---: |" * len(NETWORKS),
        f"| *SGD, for reference* | | | {_cells(reference)} |",
    ]
    for slug, module in sorted(listed.items(), key=lambda item: (_has_own_task(item[1]), item[0])):
        optimiser, results = module.PAPER.optimiser, stored(slug, questions_of(module))
        study = results[next(iter(NETWORKS))].studies[0]
        title = getattr(module, "TITLES", [short_title(study)])[0]
        task = f", on its own task ({problem_of(study)})" if _has_own_task(module) else ""
        paper = f"[`{slug}`]({folder}{slug}.md)"
        lines.append(f"| {prose(title)}{task} | {paper} | {_kind(optimiser.bounded)} | {_cells(results)} |")
    return "\n\n".join(["## The methods side by side", _introduction(reference), "\n".join(lines), _legend(reference)])


def _has_own_task(module: ModuleType) -> bool:
    return questions_of(module)[next(iter(NETWORKS))]["problem"] != TASK["problem"]


def _kind(bounded: Bounded | None) -> str:
    if not (bounded and bounded.kind):
        return "none"
    return f"{bounded.kind}, of a variant" if bounded.variant else bounded.kind


def _cells(results: Mapping[str, Comparison]) -> str:
    return " | ".join(_cell(results[name].studies[0].points[0]) for name in NETWORKS)


def _cell(point: Point) -> str:
    measured = "not reached" if math.isnan(point.tuned) else short(point.tuned)
    return measured if math.isnan(point.predicted) else f"{measured} ({short(point.predicted)})"


def _introduction(reference: Mapping[str, Comparison]) -> str:
    (study,) = reference[next(iter(NETWORKS))].studies
    return (
        "The table has the measured seconds of each paper's method, and in brackets the predicted ones. "
        f"The task is a logistic regression on shuffled handwritten digits, until {study.accuracy}. "
        "**A problem this small predicts no training of a large model.** "
        "Each method has the parameters that its page names, which its paper mostly chose for far longer runs, "
        "and a tuned step size. All keep the given batch, although SGD would gain much from a larger one. "
        "So the table ranks no papers."
    )


def _legend(reference: Mapping[str, Comparison]) -> str:
    links: Sequence[str] = [f'{_link(result)} for "{name}"' for name, result in reference.items()]
    network = next(iter(reference.values())).network
    return "\n".join(
        [
            f"- Steps are measured, and their seconds are modelled: {network}. The links have {in_a_row(links)}.",
            '- "Never" means that the error stays at a floor or the runs diverge. "Not reached" means that the runs '
            "were given up. A step that the [quadratic model](prediction.md) cannot follow has no prediction.",
            "- The bounds are our own, and are proved either for all parameters or for given parameter values. "
            "Each page states the bound, and names the variant or says why there is none.",
            "- The seconds on a task of its own cannot be compared with the other rows.",
        ]
    )


def _link(result: Comparison) -> str:
    link = result.fixed | {result.axis: result.values[0]}
    return " at ".join(value_in_words(name, link[name]) for name in ("latency", "bandwidth"))
