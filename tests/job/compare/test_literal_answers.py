"""Laws of all stored comparisons and maps: headlines are true, no warning is lost, and doubtful runs crown nobody."""

import gzip
import json
import re
from copy import deepcopy
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner
from matplotlib.figure import Figure
from matplotlib.text import Text

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison, long_text
from verify_rates._job.pricing.number_formats import format_seconds
from verify_rates._job.race.standings import group_by_case, list_leaders, without_references
from verify_rates.cli import main

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[3]
DOUBTS = [  # as releases have stored them
    "Warning: SGD can finish within 4 steps, too few to tell methods apart; lower the target",
    "Warning: some runs end after a few messages, so they may only have jumped onto a plateau",
    "Warning: the time to the target loss depends strongly on the seeds, so the ranking is doubtful",
    "Warning: SGD misses the accuracy with more seeds, so its time is doubtful",
]
CROWN = re.compile(r"In tuned runs, |beats every|recommend|faster than|Next, |\d[*=?] ")


@pytest.fixture(scope="module")
def stored():
    texts = [file.read_bytes() for file in sorted(ROOT.glob("src/verify_rates/_pages/comparisons/*.json"))]
    texts += [gzip.decompress(file.read_bytes()) for file in sorted(ROOT.glob("tests/data/released/*/comparisons.*"))]
    found = [data for text in texts for data in json.loads(text).values() if "studies" in data]
    assert len(found) > 200 and sum("over" in data for data in found) >= 4
    return found


def words(text):
    return " ".join(str(text).split())


def texts_of(figure):
    return words(" ".join(text.get_text() for text in figure.findobj(Text)))


def with_remarks(data, remarks):
    """Put them where they are lost most easily: on SGD beside a map, and in the second sweep."""
    data = deepcopy(data)
    for study in data.get("baselines") or (data.get("over_bandwidth") or data)["studies"]:
        study["remarks"] = [*study.get("remarks", ()), *remarks]
        study.pop("doubts", None)  # as before version 1.6
        if (facts := study.get("facts") or {}).get("goal"):  # from version 3.0 on, warnings are a field
            facts["warnings"] = [*facts.get("warnings", ()), *remarks]
    return Comparison.from_dict(data)


def test_a_notebook_has_every_cell_and_every_warning_of_a_map(stored):
    for result in (with_remarks(data, ["Warning: <b>"]) for data in stored if "over" in data):
        answer = result._repr_html_().partition("<details>")[0]
        assert all(f"<td>{format_seconds(point.tuned)}" in answer for point in result.studies[0].points)
        assert "Warning: &lt;b&gt;" in answer


def test_a_setting_that_is_first_has_the_least_time_and_stands_in_the_headline(stored):
    winners = 0
    for result in (Comparison.from_dict(data) for data in stored if "over" not in data):
        for race in group_by_case(without_references(result._race.records)).values():
            if len(leaders := list_leaders(race, "seconds")) == 1:
                assert not any(record.cost.seconds < leaders[0].cost.seconds for record in race)
                assert f"{leaders[0].title} is " in result._race.headline
                winners += 1
    assert winners > 50


def test_every_warning_is_added_and_takes_the_place_of_nothing(stored):
    warnings = [f"Warning: number {number}" for number in range(30)]
    for data in stored:
        before, after = str(Comparison.from_dict(data)).splitlines(), str(with_remarks(data, warnings)).splitlines()
        assert sorted(after) == sorted([*before, *(f"{warning}." for warning in warnings)])


def test_doubtful_runs_get_no_winner_and_no_advice(stored):
    for index, data in enumerate(stored):
        doubt = DOUBTS[index % len(DOUBTS)]
        result = with_remarks(data, [doubt])
        assert not result.advice
        assert doubt in words(result) and not CROWN.search(words(result)), str(result)
        assert doubt in words(long_text(result)) and not re.search(
            "In tuned runs|beats every", words(long_text(result))
        )


def test_a_doubt_about_one_problem_leaves_the_winner_of_another(stored):
    data = deepcopy(next(filter(has_bars_with_a_winner, stored)))
    data["studies"] += [
        study | {"problem": "a toy", "remarks": DOUBTS[:1], "doubts": DOUBTS[:1]} for study in data["studies"]
    ]
    result = Comparison.from_dict(data | {"advice": ["Next, train."]})
    assert "times faster" in words(result) and "No winner is named at problem=a toy" in words(result) and result.advice


def has_bars_with_a_winner(data):
    return len(data["values"]) == 1 and "times faster." in words(Comparison.from_dict(data))


def has_lines(data):
    is_one_panel = len({study["problem"] for study in data["studies"]}) == 1 and not data["over_bandwidth"]
    return is_one_panel and len(data["values"]) > 3 and "over" not in data


def is_map_without_rivals(data):
    return "over" in data and "rivals" not in data


@pytest.mark.parametrize("has_own_axes", [False, True])
@pytest.mark.parametrize("kind", [has_bars_with_a_winner, has_lines, is_map_without_rivals])
def test_the_figure_of_doubtful_runs_warns_and_crowns_nobody(stored, kind, has_own_axes):
    result = with_remarks(next(filter(kind, stored)), DOUBTS[:1])
    style = {"ax": Figure().subplots(), "panel": "simulated" if result.over else None} if has_own_axes else {}
    figure = result.plot(**style)
    assert "too few to tell methods apart." in texts_of(figure) and not CROWN.search(texts_of(figure))
    assert not [text for axes in figure.axes for text in axes.texts if text.get_weight() == "bold"]


@pytest.mark.parametrize("kind", [has_bars_with_a_winner, has_lines, is_map_without_rivals])
def test_a_figure_says_that_the_winner_has_its_idea_off(stored, kind):
    data, unpaid = deepcopy(next(filter(kind, stored))), "compression does not help: the best delta is 1"
    for study in data["studies"]:
        study["points"] = [point | {"unpaid": unpaid} for point in study["points"]]
    assert unpaid[1:] in texts_of(Comparison.from_dict(data).plot())


def test_a_map_gives_a_warning_about_all_its_cells_once():
    asked = {"delta": 0.25, "predict_only": True, "rivals": False, "accumulate": 1, "jobs": 1}
    answer = words(vr.compare("dd_ef_sgd", over={"tau": [1, 2]}, problem="quadratic(d=16, mu=0.1)", **asked))
    assert re.findall("the compressor of (.*?) is biased", answer) == ["Delayed EF-SGD"]


def test_real_runs_of_a_few_steps_get_no_advice():
    asked = {"latency": "1s", "bandwidth": "1Gbit/s", "seeds": 3, "prove": False, "engine": "numpy", "jobs": 1}
    result = vr.compare(["gd", "local_sgd(H=2)"], problem="quadratic(d=4, mu=0.8)", **asked)
    assert str(result).startswith("No winner is named") and not result.advice
    assert "too few to tell" in texts_of(result.plot_errors())


@pytest.fixture
def table(tmp_path):
    samples = np.random.default_rng(0).normal(size=(80, 3))
    rows = [f"{a:.2f},{b:.2f},{int(a + b > noise)}" for a, b, noise in samples]
    (tmp_path / "visits.csv").write_text("\n".join(["a,b,label", *rows]))
    return str(tmp_path / "visits.csv")


@pytest.mark.parametrize("size", [[], ["--size", "50MB"]])
def test_your_data_have_their_own_size_unless_one_is_given(table, size):
    command = "compare gd --problem logistic --predict-only --latency 1s --bandwidth 1Gbit/s --jobs 1"
    answer = words(CliRunner().invoke(main, [*command.split(), "--data", table, *size]).stdout)
    assert f"model size {'50 MB' if size else '8 B'}" in answer
