"""The table of all papers' optimisers: the condition that each needs, its gains there, and the kind of its bound."""

from __future__ import annotations

from collections.abc import Mapping
from types import ModuleType

from verify_rates._pages.experiment.gains import Gain, Raced
from verify_rates._pages.experiment.section import condition, seconds_shown
from verify_rates._pages.experiment.stored import PYTHON_OF_THE_TEXT, Stored
from verify_rates._pages.words import prose
from verify_rates.theory.claims import Bounded

INTRODUCTION = (
    "Each method races the baseline that its paper names, under the condition that the paper is about. "
    "The rows have different tasks and rivals, so the table ranks no papers. "
    "**A task this small predicts no training of a large model, and a missing gain refutes no paper.**"
)
HEAD = ("method", "needs", "measured", "its time", "against", "gain", "gain with the best batches", "our bound")
LEGEND = f"""\
- A gain is the rival's time divided by the method's, so the method is faster if it is above 1. \
[`compare`](guides/compare.md) tunes both alike, and measures their steps with fresh seeds.
The seconds of a step are modelled.
- Each time has a 95 % interval. The brackets hold all ratios that the two intervals allow. \
Two methods tie if their times differ by under 10 %, or by under 25 % with a range that contains 1. \
A larger lead is undecided while the range contains 1.
- The first gain keeps the given batch, as most papers do. For the second, each method may average as many batches as \
suits it best. On a slow link, that alone removes much of the waiting.
- The search for that batch is a local one. So each side keeps its time at the given batch if that is shorter. \
We chose this rule after seeing the results of CO2.
- The small language model reads the language reference of Python {PYTHON_OF_THE_TEXT}, and other versions give \
other times. With the almost equal text of 3.11.2, its gains moved by up to a fifth, and several turned into a tie \
or out of one. **So on this task, do not rely on a lead of less than 1.5 times.**
- A † marks a page with a setting that was chosen after a look at results. The page names that setting.
- A ‡ means that one side did best with the largest batch that was tried. A larger one could change that gain.
- The bounds are our own. Each page states its bound, and names the variant or says why there is none."""


def overview(papers: Mapping[str, ModuleType], folder: str) -> str:
    """As Markdown; empty if no paper has a row.  ``folder`` is the path to the pages."""
    listed = sorted(slug for slug, module in papers.items() if module.PAPER.optimiser and hasattr(module, "EXPERIMENT"))
    if not listed:
        return ""
    rows = [HEAD, ["---"] * len(HEAD), *(_row(slug, papers[slug], folder) for slug in listed)]
    table = "\n".join(f"| {' | '.join(cells)} |" for cells in rows)
    return "\n\n".join(["## The methods side by side", INTRODUCTION, table, "### How to read a gain", LEGEND])


def _row(slug: str, module: ModuleType, folder: str) -> list[str]:
    experiment = module.EXPERIMENT
    race = experiment.races[0]
    raced = Raced(race, Stored(slug))
    cells = [
        experiment.needs,
        f"on {race.task}, when {condition(race)}",
        seconds_shown(raced.given_batch.own),
        race.baseline.title,
        str(raced.given_batch),
        _with_best_batches(raced.best_batch),
        _kind(module.PAPER.optimiser.bounded),
    ]
    mark = " †" if experiment.hindsight else ""
    return [f"[{prose(race.method.title)}]({folder}{slug}.md){mark}", *map(prose, cells)]


def _with_best_batches(gain: Gain | None) -> str:
    if gain is None:
        return "no other batch"
    return f"{gain} ‡" if gain.own.wants_more_batches or gain.rival.wants_more_batches else str(gain)


def _kind(bounded: Bounded | None) -> str:
    if not (bounded and bounded.kind):
        return "none"
    return f"{bounded.kind}, of a variant" if bounded.variant else bounded.kind
