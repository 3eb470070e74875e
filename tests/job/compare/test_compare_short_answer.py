"""What a comparison shows: its short answer, its bars and its report.  Nearly all times here are made up."""

import gzip
import json
import math
import re
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner
from matplotlib.collections import PathCollection
from screen import assert_fits_a_screen, assert_fits_the_columns

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison, long_text
from verify_rates._job.compare.answer.result import Arrived, Basis, Facts, Point, Statement, Study, Trace, Tuning
from verify_rates.cli import main

RELEASED = Path(__file__).resolve().parents[2] / "data" / "released"
NEVER, CUT = math.inf, math.nan
ACCURACY = "the squared distance is 1 % of its start"


def study(title, times, problem="toy", spread=1.01, **fields):
    points = [Point(place + 1.0, time, time / spread, time * spread, {}, 0.1) for place, time in enumerate(times)]
    return Study(title, problem, True, ACCURACY, Basis.RUNS, "", points, title=title, **fields)


def comparison(*studies):
    return Comparison("latency", [point.value for point in studies[0].points], "4 workers", list(studies))


def of_times(**times):
    return comparison(*(study(title, each) for title, each in times.items()))


def said(result):
    return " ".join(str(result).split())


def dealt(split, **times):
    shards = "label" if split == "label" else "homogeneous"
    return [
        study(title, each, f"toy (shards={shards})", facts=Facts(split, False, [])) for title, each in times.items()
    ]


@pytest.fixture(scope="module")
def stored():
    files = sorted(RELEASED.glob("*/comparisons.json.gz"))
    return [
        Comparison.from_dict(data) for file in files for data in json.loads(gzip.decompress(file.read_bytes())).values()
    ]


# --- the text ---


@pytest.mark.parametrize(
    ("times", "opening"),
    [
        ({"A": [10], "B": [5]}, "In tuned runs, B is 2.0 times faster."),
        ({"A": [10, 30], "B": [5, 10]}, "In tuned runs, B is 2.0 to 3.0 times faster."),
        (
            {"A": [10, 5], "B": [5, 5], "C": [8, 9]},
            "In tuned runs, B is 1.6 times faster than the runner-up C at latency=1s; A and B tie at latency=2s.",
        ),
        ({"A": [1, 9], "B": [4, 3]}, "In tuned runs, A is 4.0 times faster at latency=1s; B is 3.0 times faster at"),
        ({"A": [10], "B": [10.5], "C": [20]}, "In tuned runs, A and B tie; C needs 2.0 times as long as the best."),
        ({"A": [10], "B": [NEVER]}, "In tuned runs, A is the fastest."),
        ({"A": [10], "B": [CUT], "C": [100]}, "In tuned runs, A is the fastest."),
        ({"A": [NEVER], "B": [CUT]}, "No winner is named, since no tuned run reaches the target."),
        (
            {"A": [10, 200, NEVER]},
            "toy, to 1 % of the initial squared distance: seconds latency 1s 2s 3s tuned A 10 200",
        ),
    ],
)
def test_the_answer_opens_with_the_winner(times, opening):
    assert said(of_times(**times)).startswith(opening)


def test_distant_times_with_wide_intervals_are_no_tie():
    text = said(comparison(study("A", [10], spread=3), study("B", [38], spread=3)))
    assert text.startswith("In tuned runs, the seeds do not decide between A and B.")
    assert re.search(r"A 10\? .*B 38 \(3\.8\?\)", text) and not re.search(r"\btie", text)


def test_a_first_place_as_plain_sgd_is_named():
    local = study("B", [5, 10, 50])
    local.points[:] = [replace(point, unpaid="the best H is 1, which is plain SGD") for point in local.points]
    assert "Warning for B latency=1s: the best H is 1, which is plain SGD." in said(
        comparison(study("A", [10, 10, 10]), local)
    )
    assert "plain SGD" not in said(comparison(study("A", [1, 10, 10]), local))


def test_the_gain_of_the_batch_names_a_method_that_was_compared():
    plain = study("B", [10])
    plain.points[:] = [replace(point, at_given_batch=50) for point in plain.points]
    assert "Gradient accumulation has made B up to 5.0 times faster." in said(comparison(study("A", [10]), plain))


@pytest.mark.slow
@pytest.mark.parametrize(("workers", "is_idle"), [(6, True), (2, False)])
def test_a_method_that_never_compresses_is_named(workers, is_idle):
    result = vr.compare(["ef_sgd"], problem=f"quadratic(d=8, n={workers})", latency="1ms", seeds=3, prove=False)
    assert ("delta" not in result.studies[0].tuning.settings) == is_idle
    assert ("EF-SGD runs without compression" in said(result)) == is_idle
    assert ("EF-SGD runs without compression here." in said(result.plot().get_supxlabel())) == is_idle


def test_the_table_marks_the_first_place():
    table = "A 10 (2.0) 5= B 5* 5= gamma A 0.1 0.1 B 0.1 0.1 * first; = tied, within 10 %"
    assert table in said(of_times(A=[10, 5], B=[5, 5]))


def test_the_details_have_the_intervals_and_the_learning_rates():
    assert "interval chosen A 10 5 to 20 gamma=0.1" in said(comparison(study("A", [10], spread=2)).details())


def test_the_table_has_each_value_that_was_chosen():
    local = study("B", [5, 6], tuning=Tuning(["H"], [1, 4], "constant", False))
    points = [
        replace(one, tuned_settings={"H": H}, tuned_batches=4) for one, H in zip(local.points, (8, 2), strict=True)
    ]
    assert "H B 8 2 accumulate B 4 4" in said(comparison(study("A", [10, 10]), replace(local, points=points)))


def test_a_win_on_a_cross_of_networks_is_in_the_headline():
    second = Comparison("bandwidth", [5, 6], "", [study("A", [9, 1]), study("B", [3, 4])], fixed={"latency": 2})
    studies = [study("A", [9, 1, 9]), study("B", [3, 4, 3])]
    answer = said(Comparison("latency", [1, 2, 3], "", studies, second, {"bandwidth": 6}))
    assert "B is 3.0 times faster in 3 of 4 cases; A is 4.0 times faster at latency=2s, bandwidth=6bit/s." in answer


def test_stored_answers_fit_the_columns(stored):
    assert stored
    for result in stored:
        assert_fits_the_columns(str(result))


@pytest.mark.slow
@pytest.mark.parametrize(("methods", "problems", "networks"), [(8, 1, 100), (8, 6, 30)])
def test_a_large_comparison_fits_and_says_what_it_leaves_out(methods, problems, networks):
    studies = [
        study(f"Method {method} with {'long ' * 9}name", [12345.0 * (method + 1)] * networks, f"problem {problem}")
        for problem in range(problems)
        for method in range(methods)
    ]
    result = comparison(*studies)
    assert_fits_the_columns(str(result))
    assert ("more columns" in said(result)) == (networks > 1)
    assert said(result).count("to 1 % of the initial") == problems


def test_the_stored_arrivals_of_an_earlier_release_keep_their_warnings():
    uneven = Arrived(2, 1, 4, 1.5, 0.25, [0.2, 0.8], buffer_of_shares=1, shift=0.03)
    text = said(comparison(study("A", [1], arrivals=[uneven]), study("B", [2], arrivals=[replace(uneven, buffer=2)])))
    assert "in A, up to 25 % of the updates are paid for and dropped" in text and "in B" not in text
    assert "a worker gives 20 % to 80 % of the updates; the minimiser for these weights has 3 %" in text
    assert "B: the tuned runs wait for all workers" in text


@pytest.mark.parametrize(("length", "said_of_it"), [(300, "over 2 "), (620_000, "over 4000 ")])
def test_a_cut_run_rules_out_only_arrivals_that_it_could_have_confirmed(length, said_of_it):
    trace = Trace(0.1, [0, length], *[[1, 1]] * 5, seconds=[0, length / 100])
    assert said_of_it in said(comparison(study("A", [CUT], traces=[trace])))


def test_the_details_name_the_values_of_the_bound():
    runs = bounded()
    points = [replace(one, tuned_settings={"H": 16}, settings={"H": 1}, batches=4, gamma=0.5) for one in runs.points]
    result = comparison(replace(runs, points=points))
    assert "The bounds have their own values, which the details name." in said(result)
    assert "The bound is for H=1 accumulate=4 gamma=0.5." in result.details()


def test_a_remark_that_is_no_warning_is_left_to_the_details():
    result = comparison(study("A", [1], remarks=["It is green"]), study("B", [2]))
    assert "green" not in str(result) and "green" in result.details()


@pytest.mark.parametrize(
    ("other", "seconds", "warns"), [("gd", 20, True), ("gd", 5, False), ("sgd_momentum(beta=0.9)", 20, False)]
)
def test_a_lead_with_momentum_asks_for_the_fair_baseline(other, seconds, warns):
    heavy = study("Heavy", [10], tuning=Tuning([], [1], "constant", has_momentum=True))
    assert ("Heavy: momentum alone may explain the lead" in said(comparison(study(other, [seconds]), heavy))) == warns


@pytest.mark.parametrize(("seconds", "warns"), [(20, True), (5, False)])
def test_the_end_of_a_range_matters_only_for_a_method_that_has_not_won(seconds, warns):
    local = study("Local", [seconds])
    local = replace(local, points=[replace(local.points[0], at_ends="H = 1024")])
    assert (
        "Local: tuning ended at the edge of its range, at H = 1024" in said(comparison(study("A", [10]), local))
    ) == warns


def test_a_batch_at_the_end_of_its_range_is_named_in_words():
    local = study("Local", [20])
    local = replace(local, points=[replace(local.points[0], at_ends="H = 4, beta = 0.9 and B = 16")])
    named = "H = 4, beta = 0.9 and accumulate = 16"
    assert f"Local: tuning ended at the edge of its range, at {named}." in said(comparison(study("A", [10]), local))


# --- the split of the data ---


def test_an_old_comparison_has_its_split_in_a_sentence():
    old = [study(name, [5], task=["The data are digits, given to the workers by label"]) for name in "AB"]
    assert "The data are non-IID" in said(comparison(*old))


def test_sorted_samples_come_with_the_option_that_shuffles_them():
    assert "shards=iid" in said(comparison(*dealt("label", A=[5], B=[5])))


@pytest.mark.parametrize(("unlike", "decides"), [(200, True), (50, False)])
def test_two_splits_say_whether_they_decide_the_winner(unlike, decides):
    text = said(comparison(*dealt("iid", A=[100], B=[10]), *dealt("label", A=[100], B=[unlike])))
    assert "toy, IID data" in text and "toy, non-IID data" in text and "shards=" not in text
    assert ("A is 2.0 times faster at problem=toy, non-IID data" in text) == decides


@pytest.mark.exhaustive
def test_where_local_steps_do_not_pay_the_answer_names_the_split():
    result = vr.compare(["gd", "local_sgd"], latency="1s", bandwidth="10Gbit/s", prove=False, seeds=3, jobs=1)
    assert "local steps do not help" in result.studies[1].points[0].unpaid
    assert "shards=iid" in said(result)
    assert_fits_a_screen(str(result))


# --- notebooks, figures and the report ---


def test_a_caption_lists_the_network_in_one_run():
    result = Comparison("latency", [1.0], "4 workers, 10 ms a batch", [study("A", [10]), study("B", [5])])
    assert "The seconds assume latency 1 s, 4 workers, 10 ms a batch." in result.caption()


def with_predictions(measured, predicted, **fields):
    """Each network has a run of its own."""
    plain = study("A", measured)
    points = [
        replace(point, predicted=seconds, tuned_batches=2**place, **fields)
        for place, (point, seconds) in enumerate(zip(plain.points, predicted, strict=True))
    ]
    return comparison(replace(plain, points=points))


@pytest.mark.parametrize(
    ("measured", "predicted", "marks"),
    [
        ([10, 10], [5, 20], []),
        ([10, 10, 10], [4.9, 10, 21], ["4.9", "21"]),
        ([10, NEVER, 10], [10, 30, NEVER], ["30", "never"]),
        ([10, CUT, NEVER], [10, 30, NEVER], []),
    ],
)
def test_every_output_marks_the_same_predictions(measured, predicted, marks):
    result = with_predictions(measured, predicted)
    for text in (str(result), long_text(result), result._repr_html_().partition("<details>")[0]):
        assert re.findall(r"([\w.]+)!", text) == marks
    assert str(result.latex(bare=True)).count("!") == len(marks)


@pytest.mark.slow
def test_the_figure_marks_the_predictions_that_the_table_marks():
    figure = with_predictions([10, 20, 30, 40], [10, 20, 90, 40]).plot()
    (mark,) = (one for one in figure.axes[0].collections if isinstance(one, PathCollection))
    assert mark.get_offsets().tolist() == [[3, 90]]
    assert "off by over 2 times" in [text.get_text() for text in figure.axes[0].get_legend().get_texts()]


@pytest.mark.slow
def test_the_report_opens_with_one_figure_one_table_and_what_was_run(tmp_path):
    tuned = {"tuning": Tuning([], [1, 2], "constant", False), "task": ["The data are 60 samples", "Warning: raw"]}
    first = replace(with_predictions([10, 20], [10, 90]).studies[0], **tuned)
    page = vr.write_html(comparison(first, study("B", [5, 40])), tmp_path / "report.html").read_text(encoding="utf-8")
    opening, folded = page.split("<details>", 1)
    assert (opening.count("<img"), opening.count("<table"), opening.count("Warning: raw")) == (1, 1, 1)
    assert "<td>B</td><td>5*</td><td>40 (2.0)</td>" in opening and "<td>90!</td>" in opening
    assert "accumulate = 2" in opening.partition("What was run")[2] and "The data are 60 samples." in folded


@pytest.mark.parametrize(
    ("limit", "basis", "is_gossip"),
    [
        ("(1 - s)/L", Basis.THEOREM, True),
        ("0.2/L - 0.2*s/L", Basis.THEOREM, True),
        ("(1 - share)/L", Basis.THEOREM, False),
        ("(1 - s)/L", Basis.CLAIM, False),
    ],
)
def test_the_latex_explains_the_mixing_matrix_only_for_a_theorem_with_one(limit, basis, is_gossip):
    statement = Statement("the gap", "", "D/k", [f"gamma <= {limit}"], "", "D/k", [limit], "", "")
    result = comparison(replace(study("A", [1], statement=statement), basis=basis))
    assert ("mixing matrix" in str(result.latex())) == is_gossip


def with_markup():
    return comparison(study("<b>A</b> $x^$", [10, 20]), study("B", [5, 40]))


def test_a_notebook_folds_the_details():
    answer, folded = with_markup()._repr_html_().split("<details>")
    assert "B is 2.0 times faster at latency=1s" in answer and "interval" not in answer and "interval" in folded
    assert "<b>A" not in answer + folded and "<td>B</td><td>5*</td><td>40 (2.0)</td></tr>" in answer


def test_a_doubt_is_known_by_its_field_and_not_by_its_words():
    def has_winner(**fields):
        stored = comparison(study("A", [10], **fields), study("B", [5])).to_dict()
        return "* first" in str(Comparison.from_dict(stored))

    assert has_winner(remarks=["Warning: a column is called 'so the ranking is doubtful'"])
    assert not has_winner(remarks=["Warning: new words"], doubts=["Warning: new words"])


@pytest.mark.slow
def test_few_networks_get_bars_with_their_predictions():
    fast, slow = study("A", [5]), study("B", [10])
    fast = replace(fast, points=[replace(fast.points[0], predicted=6.0)])
    slow = replace(slow, points=[replace(slow.points[0], predicted=1000.0)])
    (axes,) = comparison(fast, slow, study("C", [NEVER])).plot().axes
    assert [(bar.get_x(), bar.get_width()) for bar in axes.patches] == [(0, 5), (0, 10)]
    assert [label.get_text() for label in axes.texts] == ["5", "10", "no time"]
    tick, beyond, _ = axes.lines
    assert (tick.get_marker(), tick.get_xdata()[0], beyond.get_marker()) == ("|", 6.0, ">")


@pytest.mark.slow
def test_the_titles_of_bars_stay_on_the_page_beside_long_names():
    problems = ["logistic(data=digits, lam=0.1)", "logistic(data=digits, lam=0.1, shards=label)"]
    links = {"latency": ["1ms", "1s"], "bandwidth": ["100Mbit/s", "10Gbit/s"]}
    result = vr.compare(["gd", "sgd_momentum(beta=0.9)"], problem=problems, workers=2, prove=False, jobs=1, **links)
    figure = result.plot()
    figure.draw_without_rendering()
    assert len(figure.axes) == 6
    assert max(axes.title.get_window_extent().x1 for axes in figure.axes) <= figure.bbox.x1


@pytest.mark.exhaustive
def test_the_bands_are_drawn_on_request_and_in_the_report(stored, tmp_path):
    result = next(one for one in stored if all(study.basis is Basis.THEOREM for study in one.studies))
    page = vr.write_html(result, tmp_path / "report.html").read_text(encoding="utf-8")
    assert "<summary>The worst case</summary>" in page and "  proved" in page and "  forced" in page


@pytest.mark.slow
def test_the_report_makes_no_runs_loads_nothing_and_keeps_names_as_text(tmp_path):
    page = vr.write_html(with_markup(), tmp_path / "report.html").read_text(encoding="utf-8")
    assert "B is 2.0 times faster" in re.search("<h1>(.*)</h1>", page)[1]
    assert "&lt;b&gt;A&lt;/b&gt; $x^$" in page and "<b>" not in page
    assert re.findall(r'(?:src|href)="(\w+)', page) == ["data"]


@pytest.mark.parametrize("options", ["", "--plot figure.png --no-prove", "--plot figure.png --predict-only"])
def test_bands_without_a_figure_or_without_bounds_are_refused(options):
    refused = CliRunner().invoke(main, f"compare gd --bounds {options}".split())
    assert refused.exit_code == 2 and "--bounds draws the worst case" in refused.stderr


def test_the_defaults_that_no_title_shows_are_named():
    chosen = study("B(compressor=randk)", [2], compressor="rand-k", defaults={"nesterov": 0})
    answer = said(comparison(study("A", [1], compressor="top-k", defaults={"eta": 0.5}), chosen))
    assert "A uses top-k and the default eta = 0.5. Seconds" in answer


def test_the_latex_has_all_times_and_warnings_as_text():
    latex = comparison(study("a_&", range(11, 18), remarks=["Warning: 5 % off"]), study("B", [30] * 7)).latex()
    assert r"{a\_\&}" in latex and r"{\textbf{\boldmath 11}}" in latex and r"{\textbf{\boldmath 17}}" in latex
    assert r"assume 4 workers. 5\,\% off." in latex and "B | 30" in latex.markdown


def test_the_latex_defines_just_the_symbols_of_its_formulas(stored):
    symbols = {"H": "$H$ steps", "tau": "rounds late", "F0": "$F_0$ is", "D": "$D$ is", "zeta2_sup": r"$\zeta^2$ in"}
    studies = [one for result in stored for one in result.studies if one.statement and not one.objections]
    assert studies
    for one in studies:
        latex = comparison(one).latex()
        assert {name for name, phrase in symbols.items() if phrase in latex} == one.statement.symbols & set(symbols)


def bounded(problem="toy"):
    runs = study("A", [10, 20], problem, bound_accuracy="the mean gap is 1 % of its start", has_unchecked_rate=True)
    return replace(runs, basis=Basis.THEOREM, points=[replace(point, bound=7 * point.tuned) for point in runs.points])


def test_bands_print_the_proved_times_with_their_own_target(monkeypatch, tmp_path):
    monkeypatch.setattr("verify_rates._job.compare.call.compare", lambda *_, **__: comparison(bounded()))
    monkeypatch.setattr(Comparison, "plot", lambda *_, **__: None)
    monkeypatch.setattr("verify_rates.cli._commands.compare._further_files", lambda *_: ())
    answer = said(CliRunner().invoke(main, ["compare", "gd", "--bounds", f"--plot={tmp_path / 'a.svg'}"]).output)
    assert "proved A 70 140" in answer
    assert "refer to the function gap, in the mean" in answer and "not independently checked" in answer


@pytest.mark.slow
def test_a_band_reaches_from_the_forced_time_to_the_bound():
    runs = replace(bounded(), bound_accuracy=ACCURACY)
    runs = replace(runs, points=[replace(point, forced=3 * point.tuned) for point in runs.points])
    figure = comparison(runs).plot(bands=True)
    drawn = [list(line.get_ydata()) for axes in figure.axes for line in axes.lines]
    assert drawn == [[10, 20], [70, 140], [30, 60]]
