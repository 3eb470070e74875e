"""The map on a paper's page: its text, and its figure with the paper's own choice marked."""

import math
from pathlib import Path

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._job.race.winners import compare_with_proofs
from verify_rates._job.tuning.question.grid import list_cells
from verify_rates._pages.claim_markdown import prose
from verify_rates._pages.experiment.calls import command
from verify_rates._pages.experiment.stored_results import Stored
from verify_rates._plots.canvas import write_figure
from verify_rates.theory._experiment import Map

SMALL_TASKS = "These are simulations of small tasks, so a missing gain refutes no paper."
DPI = 150
STORED = 1e-3  # relative; stored numbers are rounded


def map_name(slug: str) -> str:
    return f"{slug}.map.png"


def verdict_with_map(slug: str, question: Map) -> str:
    """Write the opening of the page in Markdown: the verdict, the map and its command."""
    parts = [
        f"**Verdict.** {prose(question.verdict)} {SMALL_TASKS}",
        f"![{slug}: tuned, predicted and proved times in each cell]({map_name(slug)})",
        f"{prose(question.setting)} This command draws the map, with `--plot map.png`:",
        f"```text\n{command(question.asked)}\n```",
    ]
    return "\n\n".join(parts)


def about_the_map(slug: str, question: Map) -> str:
    """Write the section with the map's numbers in Markdown."""
    result = Stored(slug).comparison(question.asked)
    race = result._race
    sentences = race.opening
    for record in (race.records[place] for place in _cells_of_rule(result, question)):
        seconds = record.cost.of("seconds")
        rivals = (one.cost.of("seconds") for one in race.records if one.setting.case == record.setting.case)
        sentences.append(
            f"The star marks the paper's rule, {record.setting.name}. "
            f"It needs {format_number(seconds)} s, which is {seconds / min(filter(math.isfinite, rivals)):.2f} times "
            "the fastest cell."
        )
    notes = [*compare_with_proofs(race.records), *race.list_notes(is_brief=True)]
    findings = "\n".join(f"- {prose(sentence)}" for sentence in notes)
    return "\n\n".join([f"## {question.heading}", prose(" ".join(sentences)), findings])


def draw_map(slug: str, question: Map, path: Path) -> None:
    result = Stored(slug).comparison(question.asked)
    figure = result.plot()
    *_, columns = result.over.values()
    for place in _cells_of_rule(result, question):
        row, column = divmod(place, len(columns))
        for axes in figure.axes:
            axes.plot(column + 0.13, row + 0.8, "*", color="white", markeredgecolor="black", ms=7, mew=0.5, zorder=4)
    write_figure(figure, path, dpi=DPI)


def _cells_of_rule(result: Comparison, question: Map) -> list[int]:
    rule = question.rule.items()
    return [
        place
        for place, cell in enumerate(list_cells(result.over))
        if rule and all(math.isclose(cell[name], value, rel_tol=STORED) for name, value in rule)
    ]
