"""Every paper's page is true when it is read literally, and all papers get the same rules."""

import math
import re
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

import verify_rates as vr
from verify_rates._browse.listing import paper_modules
from verify_rates._pages.experiment.bounds import label_of, on_hard_functions, papers_claim, study_of
from verify_rates._pages.experiment.calls import at_given_batch, calls_of
from verify_rates._pages.experiment.figure import figure_of
from verify_rates._pages.experiment.gains import Raced, value_shown
from verify_rates._pages.experiment.opening_race import in_order, is_on_language
from verify_rates._pages.experiment.stored_results import Stored
from verify_rates.problems._data.text import MANUAL
from verify_rates.theory.claims import ORIGINS, OWN, claims, collect

DOCS = Path(__file__).resolve().parents[2] / "docs"
WITHOUT_FORCED_TIME = ("absolute_compression", "matcha")  # none is known for a threshold, or for changing graphs
EXPERIMENTS = {slug: module.EXPERIMENT for slug, module in paper_modules().items() if hasattr(module, "EXPERIMENT")}
GAIN = re.compile(r"\| ([\d.,]+) \(([\d.,]+) to ([\d.,]+|∞)\), (faster|slower|a tie|undecided)")
ON_LANGUAGE = {
    *("deco", "demo", "dgc", "gtopk", "saef", "salientgrads", "topk_empirical"),  # they keep the largest entries
    *("acco", "co2", "decoupled_diloco", "mt_dao", "zero_one_adam"),  # against Adam
}


@cache
def page(slug):
    return (DOCS / "papers" / f"{slug}.md").read_text(encoding="utf-8")


def by_the_printed_rule(gain, low, high):
    factor, contains_one = max(gain, 1 / gain), low <= 1 <= high
    if factor <= 1.1:
        return "a tie"
    if contains_one:
        return "undecided"
    return "faster" if gain > 1 else "slower"


def misread(text):
    def number(digits):
        return float(digits.replace(",", "").replace("∞", "inf"))

    return [row for row in GAIN.findall(text) if by_the_printed_rule(*map(number, row[:3])) != row[3]]


def test_every_printed_gain_gives_its_verdict_by_the_printed_rule():
    overview = (DOCS / "papers.md").read_text(encoding="utf-8")
    assert "at most 1.1 times the shorter one. A larger lead is undecided while the brackets contain 1" in overview
    assert misread("| 1.2 (1.0 to 1.5), faster")
    for text in (overview, *map(page, EXPERIMENTS)):
        assert GAIN.search(text)
        assert not misread(text)


def test_one_rule_chooses_the_first_task_of_every_page():
    first = {slug: in_order(experiment)[0] for slug, experiment in EXPERIMENTS.items()}
    assert {slug for slug, race in first.items() if is_on_language(race)} == ON_LANGUAGE
    for slug, race in first.items():
        assert re.search(r"\nOn (.*), when ", page(slug))[1] == race.task
        assert slug in ON_LANGUAGE or EXPERIMENTS[slug].own_task or "data=digits_squares" in race.asked["problem"]


def test_a_sparse_method_cannot_do_without_the_wide_model():
    experiment = EXPERIMENTS["gtopk"]
    narrow = tuple(race for race in experiment.races if not is_on_language(race))
    with pytest.raises(vr.UsageError, match="keeps the largest entries"):
        in_order(replace(experiment, races=narrow))


@pytest.mark.slow
@pytest.mark.parametrize("slug", [slug for slug, one in EXPERIMENTS.items() if any(map(is_on_language, one.races))])
def test_the_stored_runs_of_the_language_model_have_read_the_frozen_text(slug):
    stored = Stored(slug)
    for call in calls_of(EXPERIMENTS[slug]).values():
        if call["problem"].startswith("language"):
            assert all(MANUAL in " ".join(study.task) for study in stored.comparison(call).studies)


def test_the_overview_leaves_out_no_race():
    overview = (DOCS / "papers.md").read_text(encoding="utf-8")
    listed = [experiment for slug, experiment in EXPERIMENTS.items() if paper_modules()[slug].PAPER.optimiser]
    assert len(re.findall(r"\| on .*, when ", overview)) == sum(len(experiment.races) for experiment in listed)


@pytest.mark.slow
@pytest.mark.parametrize("slug", EXPERIMENTS)
def test_each_row_stands_under_the_collective_and_the_workers_of_its_own_call(slug):
    tables = re.findall(r"(On .*, all rows have .*)\n\n((?:\|.*\n)+)", page(slug))
    for race, (shared, table) in zip(in_order(EXPERIMENTS[slug]), tables, strict=True):
        calls = [at_given_batch(race, one, value) for one in race.contenders for value in race.varied.values]
        rows = table.splitlines()[2:]
        for call, row in zip(calls, rows[: len(calls)], strict=True):
            said = f"{shared} {row}".replace("\\", "")
            assert re.findall(r"averages by (\w+)", said) == ([call["collective"]] if "collective" in call else [])
            assert re.findall(r"(\d+) workers?\b", said) == [str(call.get("workers", 4))]


@pytest.mark.parametrize("slug", [slug for slug, experiment in EXPERIMENTS.items() if experiment.papers_bound])
def test_a_line_with_our_constants_is_not_called_the_papers_bound(slug):
    claim = papers_claim(EXPERIMENTS[slug].papers_bound)
    is_ours = bool(claim.unknown_constants)
    assert ("with our constants" in label_of(claim)) == is_ours
    assert ("the paper's bound" in label_of(claim)) != is_ours
    assert ("**The dashed line** is our version" in page(slug)) == is_ours
    assert not (is_ours and "is the paper's bound" in page(slug))


def test_the_formula_of_a_papers_order_is_called_our_reading():
    for slug, module in paper_modules().items():
        orders = [one for one in collect(module) if one.bound and one.unknown_constants]
        is_from_paper = any(ORIGINS[one.provenance] != OWN for one in orders)
        text = page(slug) if collect(module) else ""  # a paper without claims has no page
        assert ("its conditions are our reading" in text) == is_from_paper


def test_a_bound_with_the_papers_constants_is_called_the_papers():
    assert label_of(claims()["slowmo.1"]) == "the paper's bound"


@pytest.mark.parametrize("slug", [slug for slug, one in EXPERIMENTS.items() if one.our_bound or one.papers_bound])
def test_a_bound_in_seconds_stands_beside_a_hard_function(slug):
    experiment = EXPERIMENTS[slug]
    study = study_of(experiment.our_bound or experiment.papers_bound, Stored(slug))
    hard = on_hard_functions(study)
    if slug in WITHOUT_FORCED_TIME:
        assert not hard and "We have no time on a hard function" in page(slug)
        return
    assert "On hard functions with the problem's constants" in page(slug)
    for point, seconds in zip(study.points, hard, strict=True):
        assert point.tuned < seconds <= point.bound


@pytest.mark.slow
@pytest.mark.parametrize("slug", EXPERIMENTS)
def test_the_figure_has_the_best_batches_with_their_intervals_and_the_hard_functions(slug):
    experiment, stored = EXPERIMENTS[slug], Stored(slug)
    panels = figure_of(slug, experiment).axes
    for race, axes in zip(in_order(experiment), panels, strict=False):
        best = Raced(race, stored).best_batch
        stars = [line.get_xydata()[0] for line in axes.lines if line.get_marker() == "*"]
        bars = [segment.tolist() for lines in axes.collections for segment in lines.get_segments()]
        for (place, seconds), time in zip(stars, (best.own, best.rival) if best else (), strict=True):
            label = axes.get_xticklabels()[round(place)].get_text()
            assert label == f"{value_shown(race.varied, race.varied.at)},\nbest batch"
            if time.arrives and math.isfinite(time.point.tuned_high):
                assert seconds == time.point.tuned
                assert [[place, time.point.tuned_low], [place, time.point.tuned_high]] in bars
    for axes in panels:
        labels = " ".join(line.get_label() for line in axes.lines)
        has_hard_functions = axes.get_title().startswith("The worst case") and slug not in WITHOUT_FORCED_TIME
        assert ("hard function" in labels) == has_hard_functions
