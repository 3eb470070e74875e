"""The comparisons on the papers' pages, and the table of all methods."""

import math
import re
import shlex
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import verify_rates as vr
from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import Basis, Point, Study
from verify_rates.browse.listing import paper_modules
from verify_rates.cli import main
from verify_rates.pages._compared import command, kept_comparison, papers_bound, section
from verify_rates.pages._field import field_section
from verify_rates.pages._sentences import what_it_shows
from verify_rates.pages._stored import NETWORKS, PAGE, questions_of, stored
from verify_rates.problems._tasks import default_tasks
from verify_rates.theory._compared import LOGISTIC, SIGMOID

DOCS = Path(__file__).resolve().parents[2] / "docs"
PAPERS = paper_modules()
WITH_OPTIMISER = [slug for slug, module in PAPERS.items() if module.PAPER.optimiser]
WITH_OWN_BOUND = [slug for slug, module in PAPERS.items() if hasattr(module, "PAPERS_BOUND")]
NAN, INF = math.nan, math.inf


@pytest.mark.parametrize("slug", WITH_OPTIMISER)
def test_every_optimiser_is_compared_with_a_baseline_and_contradicts_no_bound(slug):
    module = PAPERS[slug]
    result = kept_comparison(slug, module)
    assert module.SUMMARY and not result.objections
    assert re.match(r"\w+", result.studies[0].method)[0] == module.PAPER.optimiser.method
    assert len({study.title for study in result.studies}) == len({study.method for study in result.studies}) > 1
    for point in (point for study in result.studies if study.convex for point in study.points):
        assert not point.tuned > point.bound


@pytest.mark.parametrize("slug", WITH_OWN_BOUND)
def test_the_papers_own_bound_is_drawn_beside_ours(slug):
    studies = kept_comparison(slug, PAPERS[slug]).studies
    drawn = [study for study in studies if all(math.isfinite(point.bound) for point in study.points)]
    (claimed,) = (study for study in drawn if study.is_claim)
    assert claimed.origin == papers_bound(PAPERS[slug]).id
    assert ("second hand" in claimed.title) == (papers_bound(PAPERS[slug]).provenance != "paper")
    has_ours = any(study.problem == claimed.problem and not study.is_claim for study in drawn)
    assert has_ours == ("bounds of our own" in section(slug, PAPERS[slug])) == (slug != "mt_dao")


@pytest.mark.parametrize("claim", ["lupa.1", "lupa.4"])
def test_a_bound_that_we_recall_or_derive_is_never_drawn_as_the_papers(claim):
    module = SimpleNamespace(**vars(PAPERS["lupa"]) | {"PAPERS_BOUND": {"claim": claim}})
    with pytest.raises(vr.UsageError, match="not the paper's bound"):
        papers_bound(module)


def test_a_changed_question_gets_no_stored_answer():
    asked = questions_of(PAPERS["deco"])[PAGE]
    assert stored("deco", {PAGE: asked})
    with pytest.raises(vr.UsageError, match="make comparisons"):
        stored("deco", {PAGE: asked | {"workers": 5}})


@pytest.mark.slow
def test_the_shuffled_problems_are_the_default_ones_but_for_their_shards():
    for text, task in zip((LOGISTIC, SIGMOID), default_tasks(), strict=True):
        assert vr.get_problem(text, n=task.n, shards="label").describe() == task.describe()


@pytest.mark.slow
def test_the_commands_on_the_pages_are_read():
    reader = main.get_command(None, "compare")
    for module in PAPERS.values():
        for part, asked in questions_of(module).items():
            if part not in NETWORKS:
                assert reader.make_context("compare", shlex.split(command(asked))[2:]).params


def study(title, measured, predicted=(NAN, NAN), bound=(NAN, NAN)):
    points = [
        Point(value, seconds, NAN, NAN, {}, NAN, predicted=expected, bound=promised)
        for value, seconds, expected, promised in zip((0.001, 1), measured, predicted, bound, strict=True)
    ]
    return Study(title, "logistic on digits", True, "", Basis.RUNS, "", points, title=title)


def test_the_sentences_follow_the_numbers():
    result = Comparison("latency", [0.001, 1], "", [study("A", (20, 40), (21, 90), (2e3, 4e4)), study("B", (10, 120))])
    assert what_it_shows(result, result.studies[:1]) == (
        "On the logistic loss, A is 2 times slower than B at a latency of 1 ms and 3 times faster at 1 s. "
        "The quadratic model predicts 1 of the 2 measured times of A within a factor of 2, "
        "and our worst-case bound for it is 100 to 1,000 times the measured time."
    )
    stuck = replace(result, studies=[study("A", (INF, INF), bound=(INF, INF)), result.studies[1]])
    assert what_it_shows(stuck, stuck.studies[:1]) == (
        "On the logistic loss, the runs of B reach the accuracy and those of A do not. "
        "The quadratic model has no prediction for A, and no bound of ours promises this accuracy for it."
    )


def test_the_table_has_a_row_for_every_optimiser():
    text = field_section(PAPERS, "papers/")
    assert sorted(re.findall(r"\(papers/(\w+)\.md\)", text)) == sorted(WITH_OPTIMISER)
    assert re.findall(r"on its own task.*?`(\w+)`", text) == ["het", "resource_allocation"]
    assert "predicts no training of a large model" in text


def test_the_stored_pages_show_the_stored_comparisons():
    assert field_section(PAPERS, "papers/") in (DOCS / "papers.md").read_text(encoding="utf-8"), "run make docs"
    for slug, module in PAPERS.items():
        assert section(slug, module) in (DOCS / "papers" / f"{slug}.md").read_text(encoding="utf-8"), "run make docs"
