"""Every output of a sweep comes from its records, and can be pasted into a paper."""

import csv
import html
import json
import math
import re
import shlex

import numpy as np
import pytest
from click.testing import CliRunner
from matplotlib.figure import Figure
from with_tex import compiled

import verify_rates as vr
from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.costs import Meter
from verify_rates._job.experiment.runs import clock_of_runs
from verify_rates._job.guarantees import run_rate
from verify_rates._job.guarantees.sweep import setting_caveats
from verify_rates._job.race import caption, stated_values
from verify_rates._job.race.notes import BRIEF, ONLY_IN_DETAILS
from verify_rates._job.race.task import TaskFacts
from verify_rates.cli import main
from verify_rates.solvers.method import Method
from verify_rates.theory._typeset.captions import equation, prose_in_latex
from verify_rates.theory._typeset.columns import TWO_COLUMNS
from verify_rates.theory._typeset.result_table import Cell, Row, Section, as_float, typeset_table

pytestmark = pytest.mark.slow
PLAIN = vr.Experiment("gd", "quadratic(n=2, d=16, mu=0.05)", measure="distance", target=0.001, engine="numpy")
METHODS = ["gd", "local_sgd(H=4)", "ef_sgd(compressor=topk:1)"]
NETWORKS = {"data centre": {"latency": "1ms"}, "home_link & 5 %": {"latency": "1s", "bandwidth": "10Mbit/s"}}


def words(text):
    return " ".join(html.unescape(str(text)).split())


@pytest.fixture(scope="module")
def unproved():
    return vr.guarantee(PLAIN, over={"method": METHODS}, prove=False)


@pytest.fixture(scope="module")
def timed():
    noisy = PLAIN.replace(problem="quadratic(n=2, sigma2=0.001)", target=0.01)
    return vr.guarantee(noisy, over={"method": ["gd", "local_sgd(H=2)"], "network": NETWORKS})


def test_without_a_network_the_order_is_by_communication(unproved):
    frame = unproved.to_frame()
    assert not {"gamma", "simulated_steps", "bound_H"} & set(frame)
    assert list(frame["tuned_rounds"]) == list(frame["tuned_steps"] / [1, 4, 1])
    assert list(frame["tuned_bits"]) == list(frame["tuned_rounds"] * [16 * 32, 16 * 32, 32 + 4])
    for unit, opening in (("rounds", "In tuned runs, "), ("bits", "; ")):
        first, second, _ = np.sort(costs := frame[f"tuned_{unit}"])
        assert f"{opening}{METHODS[np.argmin(costs)]} needs {second / first:.1f} times fewer {unit}" in words(unproved)
    assert list(frame["standing"]) == ["behind", "first", "behind"]


def test_without_proofs_nothing_is_proved_and_nothing_passes(monkeypatch):
    monkeypatch.setattr(run_rate, "rate", None)
    answers = vr.guarantee(PLAIN.replace(steps=20), over={"lr": [0.5, 1]}, prove=False)
    assert answers.verdict == "inconclusive" and "proved" not in f"{answers} {answers.caption(['rounds'])}"
    with pytest.raises(vr.UsageError, match="no bounds to draw"):
        answers.plot_errors(bounds=True)
    with pytest.raises(vr.UsageError, match="need the proofs"):
        vr.guarantee(PLAIN, worst_cases=[1], prove=False)


def test_each_curve_meets_the_target_at_the_cost_in_its_row(unproved):
    figure, frame = unproved.plot_errors(), unproved.to_frame()
    assert [text.get_text() for text in figure.legends[0].get_texts()] == ["SGD", "Local SGD", "EF-SGD"]
    assert words(figure.get_supxlabel()) == unproved.caption(of="plot_errors", setup=False)
    for axes, unit in zip(figure.axes, ("rounds", "bits"), strict=True):
        *curves, target = axes.lines
        rings = [tuple(ring.get_offsets()[0]) for ring in axes.collections]
        assert rings == [(cost, target.get_ydata()[0]) for cost in frame[f"tuned_{unit}"]]
        for curve, cost in zip(curves, frame[f"tuned_{unit}"], strict=True):
            costs, errors = curve.get_data()
            assert costs[np.argmax(errors <= target.get_ydata()[0])] == pytest.approx(cost, rel=0.02)


@pytest.mark.exhaustive
def test_each_network_has_a_panel_of_seconds_with_bands_and_bounds(timed):
    figure = timed.plot_errors(x=["rounds", "seconds"], bounds=True, labels={"SGD": "baseline"}, colors={"SGD": "red"})
    assert [axes.get_title() for axes in figure.axes] == ["", *NETWORKS]
    run, _, target, bound, _ = figure.axes[2].lines
    seconds, values = bound.get_data()
    assert len(figure.axes[2].collections) == 2 + 2 and run.get_label() == "baseline"
    assert bound.get_color() == run.get_color() == (1, 0, 0, 1)
    assert seconds[np.argmax(values <= target.get_ydata()[0])] == pytest.approx(
        timed.to_frame()["proved_seconds"].iloc[1]
    )
    assert timed.plot_errors(x="rounds", ax=Figure().subplots()).axes[0].get_legend()


def test_the_released_figures_name_untuned_runs_and_show_intervals(timed):
    assert timed.plot(x="steps").axes[0].get_legend().get_title().get_text().startswith("untuned runs")
    ends = [tuple(bar.get_segments()[0][:, 1]) for bar in timed.plot(x="network").axes[0].collections]
    frame = timed.to_frame().query("tuned_steps_low < tuned_steps_high")
    assert ends and ends == list(zip(frame["tuned_seconds_low"], frame["tuned_seconds_high"], strict=True))


def test_one_axis_has_one_error():
    e = vr.Experiment("gd", "quadratic(n=2, mu=0.5)", steps=30, engine="numpy")
    answers = vr.guarantee(e, over={"method": ["gd(lr=0.5)", ("gd", {"lr": 0.4, "measure": "distance"})]})
    assert [one.measure for one in answers.values()] == ["function_gap", "distance"]
    solid = [line for line in answers.plot().axes[0].lines if line.get_linestyle() == "-"]
    assert len({line.get_ydata()[0] for line in solid}) == 1 and "on another error" in answers.caption()
    assert "gap)" in answers.latex() and "distance)" in answers.latex()
    with pytest.raises(vr.UsageError, match="different errors"):
        answers.plot_errors()


def test_the_json_has_the_rows_of_the_csv(timed, tmp_path):
    in_file = csv.DictReader(timed.to_csv(tmp_path / "rows.csv").read_text().splitlines())
    for row, data in zip(in_file, json.loads(timed.to_json())["rows"], strict=True):
        assert all(row[name] == str(value) for name, value in data.items() if value is not None and name != "caveats")
        assert data["tuned_bits"] == 8 * 50e6 * data["tuned_rounds"] and data["proved_seconds"] > data["tuned_seconds"]


def test_tables_and_captions_compile_within_one_column(timed, unproved, tmp_path):
    labels = [r"ours, $\tau = 1$", r"A Very Wide Name WITH \input{x} #1 ~ ^ % and_a_long_word_without_any_space"]
    raced = vr.compare([PLAIN, "local_sgd(H=2)"], latency="1ms:10s:7", prove=False, jobs=1)
    floats = [as_float(one.latex(labels=labels), one.caption(labels=labels, of="latex")) for one in (timed, unproved)]
    floats += [as_float(raced.latex(bare=True), raced.caption())]
    tables = "\n\n".join(
        rf"\noindent{one}" for one in (timed.latex(labels=labels), unproved.latex(), raced.latex(bare=True))
    )
    assert "Overfull" not in compiled(rf"{TWO_COLUMNS}\begin{{document}}{tables}\end{{document}}", tmp_path)
    body = "".join([*floats, timed.caption("network").latex(), timed.caption(["bits"], bounds=True).latex()])
    compiled(rf"\documentclass{{article}}\begin{{document}}{body}\end{{document}}", tmp_path)
    assert r"1\,\% of the initial" in floats[0] and r"$\tau = 1$" in floats[0] and r"\input" not in body


def outputs_of(answers, folder):
    return {
        "text": answers,
        "cell": answers._repr_html_(),
        "details": answers.details(),
        "csv": answers.to_csv(folder / "rows.csv").read_text(),
        "json": answers.to_json(),
        "caption of the times": answers.caption("method"),
        "caption of the errors": answers.caption(of="plot_errors"),
        "caption of the table": answers.caption(of="latex"),
    }


def test_each_kind_of_caveat_reaches_every_output(timed, tmp_path, monkeypatch):
    planted = [Caveat(kind, f"the planted {kind} holds", "; do this") for kind in Kind]
    monkeypatch.setattr(setting_caveats, "find_in_task", lambda *_: planted)
    for name, output in outputs_of(timed, tmp_path).items():
        missing = {one.kind for one in planted if f"planted {one.kind} holds" not in words(output)}
        in_short = {*ONLY_IN_DETAILS, Kind.BOUND, *BRIEF} if name in ("text", "cell") else set()
        assert missing == (caption.ALWAYS_STATED if "caption" in name else in_short)
        assert not in_short or all(fact in words(output).lower() for fact in BRIEF.values())
        assert ("do this" in words(output)) != ("caption" in name)


@pytest.mark.exhaustive
def test_guarantee_and_compare_have_the_same_caveats(tmp_path):
    generator = np.random.default_rng(0)
    X = generator.normal(size=(120, 8)) * np.geomspace(1, 0.3, 8)
    y = X @ generator.normal(size=8) + generator.normal(size=120) > 0
    np.savez(tmp_path / "clients.npz", X=X, y=y, client=np.repeat([0, 1, 2, 3], [5, 5, 55, 55]))
    problem = f"logistic(data={tmp_path / 'clients.npz'}, lam=0.01, n=2)"
    e = vr.Experiment("heavy_ball(beta=0.4)", problem, network={"size": "1kB"}, target=1e-8, engine="numpy")
    sparse = "ef21(compressor=topk:1%)"
    checks = vr.guarantee(e, over={"method": ["heavy_ball", sparse]}, prove=False)
    raced = vr.compare([e, sparse], prove=False, jobs=1)
    ranking = [*outputs_of(checks, tmp_path).values(), raced, raced._repr_html_(), raced.caption()]
    others = [raced.to_json(), raced.to_csv(tmp_path / "c.csv").read_text(), raced.plot().get_supxlabel()]
    for fact in ("12.5 % of the entries,",):
        assert [fact in words(output) for output in (*ranking, *others, checks[sparse])] == [True] * 15
        assert prose_in_latex(fact) in raced.latex()
    assert all("omentum alone may explain" in words(output) for output in ranking)
    assert "Data: clients.npz (120 samples of 4 clients, 8 features), split by client among 2 workers." in words(checks)


def test_local_steps_are_not_called_plain_sgd():
    answers = vr.guarantee(PLAIN.replace(lr=0.1, steps=8), over={"method": ["slowmo", "slowmo(H=4)"]}, prove=False)
    assert ["is plain SGD" in caveats for caveats in answers.to_frame()["caveats"]] == [True, False]


def test_a_caption_says_that_seconds_on_a_trace_are_means(tmp_path):
    (tmp_path / "link.csv").write_text("seconds,mbit_per_s\n0,0.1\n60,10\n120,10\n")
    e = PLAIN.replace(lr=1, steps=5, network={"trace": str(tmp_path / "link.csv"), "size": "1kB"})
    assert "means over 16 starts" in vr.guarantee(e, over={"latency": [0.01, 0.1]}, prove=False).caption("latency")


def test_the_grid_of_learning_rates_makes_no_disagreement():
    network = {"latency": "50ms", "compute": "100ms", "size": "1MB"}
    e = vr.Experiment("delayed_sgd", "quadratic(L=0.39, mu=0.0039)", network=network, engine="numpy", target=1e-4)
    assert "The proofs are too close to give an order" in words(vr.guarantee(e, over={"tau": [0, 1]}).details())


@pytest.mark.parametrize(
    ("changes", "epochs"),
    [
        ({}, 4 * 5 / 100),
        ({"accumulate": 3}, 3 * 4 * 5 / 100),
        ({"accumulate": "full"}, 1),
        ({"batch": None}, 1),
        ({"sampled": 2}, 2 * 5 / 100),
        ({"method": "local_sgd(H=2)"}, 4 * 5 / 100),
    ],
)
def test_an_epoch_reads_as_many_samples_as_there_are(changes, epochs):
    e = vr.Experiment("gd(lr=0.1)", "logistic(samples=100, batch=5)", workers=4, steps=2).replace(**changes)
    assert Meter(vr.simulate(e), None).convert(np.array([10.0]), "epochs") == pytest.approx([10 * epochs])


def test_bits_are_counted_beyond_the_runs_and_on_the_timed_model():
    """The first step sends a whole vector, and each later one a quarter of the entries with their indices."""
    runs = vr.simulate(PLAIN.replace(method="ef21(lr=0.1, warm=1)", compressor="topk:25%", steps=3))
    assert Meter(runs, None).cost(10**9).bits == pytest.approx(16 * 32 + (10**9 - 1) * 4 * 36, rel=1e-12)
    on_model = Meter(runs, clock_of_runs(runs, {"size": "1024:fp32"}))
    assert on_model.cost(5).bits == pytest.approx(1024 * 32 + 4 * 256 * 42)
    assert on_model.cost(math.inf) == (math.inf,) * 4


def test_the_command_writes_the_figure_and_the_table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    line = shlex.split("gd --over 'lr=0.5|1' --steps 20 --measure distance")
    assert CliRunner().invoke(main, ["guarantee", *line]).stdout.startswith("Test of the bounds: passed")
    files = shlex.split("--errors e.svg --x rounds,bits --latex t.tex --label short --label long --no-prove")
    assert CliRunner().invoke(main, ["guarantee", *line, *files]).exit_code == 0
    assert "bits sent by a worker" in (tmp_path / "e.svg").read_text() and "{long}" in (tmp_path / "t.tex").read_text()
    table, setup = (tmp_path / "t.tex").read_text().split("\\end{table}\n")
    assert "The task is" not in table and "The task is" in " ".join(setup.replace("% ", "").split())
    assert all(line.startswith("% ") for line in setup.splitlines())
    for wrong in ("--errors e.svg --x lr", "--bounds", "--label a", "--no-prove --take last"):
        assert CliRunner().invoke(main, ["guarantee", *line, *wrong.split()]).exit_code == 2


def test_a_run_at_the_rounding_errors_does_not_flatten_the_others():
    answers = vr.guarantee(PLAIN.replace(problem="quadratic(mu=0.5)", steps=60), over={"lr": [0.1, 1]}, prove=False)
    (panel,) = answers.plot_errors(x="steps").axes
    slow, fast = (line.get_ydata() for line in panel.lines)
    assert fast[-1] < 1e-26 and 1e-15 < panel.get_ylim()[0] < slow[-1]


def test_a_peak_is_shown_if_its_run_converges():
    problem = "sigmoid(data=a9a, samples=50, n=1, lam=0, margin=-2)"
    on_plateau = vr.Experiment("gd", problem, steps=200, measure="grad_norm", engine="numpy")
    (panel,) = vr.guarantee(on_plateau, over={"lr": [1, 2]}, prove=False).plot_errors(x="steps").axes
    errors = panel.lines[0].get_ydata()
    assert errors[-1] < errors[0] and 30 * errors[0] < errors.max() < panel.get_ylim()[1]


def test_a_noisy_curve_has_few_markers_and_its_axis_enough_ticks():
    noisy = PLAIN.replace(problem="quadratic(n=2, sigma2=1)", steps=82)
    (panel,) = vr.guarantee(noisy, over={"lr": [0.5, 1]}, prove=False).plot_errors(x="steps").axes
    for line in panel.lines:
        assert np.diff(line.get_xdata()[line.get_markevery()]) == pytest.approx([82 / 5] * 4, abs=1)
    assert sum(panel.get_xticks() <= 82) >= 3


def test_a_schedule_is_one_formula_in_a_caption():
    answers = vr.guarantee(PLAIN.replace(lr="1/(L + mu*t)", steps=4), over={"seed": [0]}, prove=False)
    assert r"$\gamma = 1/(L + \mu \cdot t)$." in words(answers.caption(["steps"]).latex())


def test_shared_values_stand_once_and_a_schedule_as_its_formula():
    e = PLAIN.replace(method="gossip_sgd", workers=4, topology="ring", lr="1/(9 + t)", steps=4)
    answers = vr.guarantee(e, over={"method": ["gossip_sgd", "gradient_tracking"]}, prove=False)
    text = answers.caption(of="plot_errors")
    assert text.count("1/(9 + t)") == text.count("the ring graph (Metropolis weights, spectral gap 0.67)") == 1
    row, _ = answers.to_dict()["rows"]
    assert row["gamma_formula"] == "1/(9 + t)" and row["gamma"] == pytest.approx([1 / 9, 1 / 10, 1 / 11, 1 / 12])


@pytest.mark.parametrize("prove", [True, False])
def test_an_own_measure_is_not_replaced_in_silence(prove):
    def own_distance(s, w, h):
        return vr.sqnorm(w, s.x - vr.spread(w, vr.optimum(w)))

    e = PLAIN.replace(method="gossip_sgd(lr=0.5)", topology="ring", measure=own_distance, steps=9)
    answers = vr.guarantee(e, over={"seed": [0]}, prove=prove)
    for text in map(words, (answers, *answers.values())):
        assert ("and not to your measure own_distance" in text) == ("mean model" in text) == prove


def test_a_caption_that_two_figures_could_mean_names_its_own(timed, unproved, caplog):
    assert unproved.caption() == unproved.caption(of="plot_errors")
    named = timed.caption("steps", of="plot")
    assert not caplog.messages
    assert timed.caption("steps") == named
    assert caplog.messages == [caption.WHICH_FIGURE]


@pytest.mark.exhaustive(in_ci=["1ms-0-False"])
@pytest.mark.parametrize(
    ("compute", "sigma2", "is_said"), [("1ms", 0.001, True), ("9s", 0.001, False), ("1ms", 0, False)]
)
def test_waiting_workers_could_take_a_larger_batch(compute, sigma2, is_said):
    e = PLAIN.replace(
        problem=f"quadratic(n=2, sigma2={sigma2})", target=0.1, network={"compute": compute, "latency": 1}
    )
    answers = vr.guarantee(e, over={"method": ["gd", "local_sgd(H=2)"]}, prove=False)
    assert ("The batch size is not tuned" in words(answers)) == is_said


def test_on_one_network_each_method_has_one_line(tmp_path):
    e = PLAIN.replace(problem="quadratic(n=2, sigma2=0.001)", target=0.01, network=NETWORKS["data centre"])
    table = vr.guarantee(e, over={"method": ["gd", "local_sgd(H=2)"]}).latex(labels=[" proved", "ours"])
    assert "Overfull" not in compiled(rf"{TWO_COLUMNS}\begin{{document}}\noindent{table}\end{{document}}", tmp_path)
    assert table.count(r"\\") == 3 and "{seconds} & {interval} & {predicted} & {proved}" in table


def test_a_loss_is_tuned_as_the_gap_above_its_lower_bound():
    e = vr.Experiment("gd", "network(n=2, samples=20)", measure="loss", target=0.5, steps=2, engine="numpy")
    (row,) = vr.guarantee(e, over={"seed": [0]}, prove=False).to_dict()["rows"]
    assert row["tuned_measure"] == "function_gap" and row["tuned_steps"] < 100
    assert {"other_measure", "unknown_minimum"} <= {caveat["kind"] for caveat in row["caveats"]}


def test_a_value_at_the_end_of_its_range_is_named():
    narrow = {"beta": vr.Tunable("momentum", low=0, high=0.1)}
    usual = PLAIN.replace(method="heavy_ball").question.method
    method = Method("slow_ball", usual.step, usual.state, usual.hyper, start=usual.start, tuned=narrow)
    answers = vr.guarantee(PLAIN.replace(method=method), over={"seed": [0]}, prove=False)
    assert "The tuned beta = 0.1 is at the end of its range." in words(answers)


def loss(s, w, h):
    """A measure of each worker, under the name of a built-in one."""
    return vr.sqnorm(w, s.x - vr.spread(w, vr.optimum(w)))


@pytest.mark.parametrize(
    ("measure", "is_of_mean"), [("grad_l1", True), ("loss", True), ("consensus_error", False), (loss, False)]
)
def test_only_a_measure_of_the_mean_model_is_called_so(measure, is_of_mean):
    e = PLAIN.replace(method="gossip_sgd(lr=0.5)", topology="ring", measure=measure, steps=9)
    answers = vr.guarantee(e, over={"seed": [0]}, prove=False)
    for text in map(words, (answers, *answers.values())):
        assert ("mean model" in text) == is_of_mean


def test_a_small_target_reads_alike_in_the_answer_and_its_captions():
    answers = vr.guarantee(PLAIN.replace(target="0.0001%", steps=4), over={"lr": [0.5, 1]}, prove=False)
    for text in (answers, answers.caption(of="plot"), answers.caption(of="latex")):
        assert "1e-06 of the initial" in words(text)


def test_a_method_with_only_shared_values_does_not_use_its_defaults(monkeypatch):
    monkeypatch.setattr(stated_values, "_list_values_of_bound", lambda record: ["beta = 0"])
    answers = vr.guarantee(PLAIN.replace(lr=0.5, steps=4), over={"method": METHODS[:2]}, prove=False)
    text = answers.caption(of="latex")
    assert "All methods use" in text and "SGD uses only the shared values; its bound has" in text


@pytest.mark.parametrize(
    ("problem", "details"),
    [
        ("quadratic(zeta2_star=1)", "exact gradients; one Hessian for all workers"),
        ("quadratic(common=false)", "exact gradients; the problem's option common=False"),
        (
            "quadratic(d=2, zeta2_star=1, sigma2=1, common=false)",
            "one Hessian for all workers; the problem's option common=False",
        ),
        ("quadratic(mu=0, radius=100)", "exact gradients; the problem's options mu=0, radius=100"),
        ("quadratic(noise=pareto, tail=3, scale=1)", "the problem's options noise=pareto, tail=3, scale=1"),
        ("logistic(samples=50, sigma2=1, intercept=true)", "an intercept; the problem's option sigma2=1"),
        ("logistic(samples=50, batch=2, shards=label)", "a batch size of 2"),
    ],
)
def test_a_task_names_each_option_that_differs_from_its_default(problem, details):
    assert "; ".join(TaskFacts.of(vr.Experiment("gd", problem)).details) == details


@pytest.mark.parametrize("common", [True, False])
def test_a_task_that_hides_the_drift_is_warned_of(common):
    e = PLAIN.replace(problem=f"quadratic(zeta2_star=1, common={common})", lr=0.5, steps=80)
    answers = vr.guarantee(e, over={"method": ["gd", "local_sgd(H=8)"]}, prove=False)
    without, with_drift = (one.history.values["distance"][0, -1] for one in answers.values())
    assert (with_drift == pytest.approx(without)) == common
    assert ("Warning for local_sgd(H=8): the workers share one Hessian" in words(answers)) == common


def test_a_band_lies_between_the_quartiles_and_a_noisy_line_is_solid():
    e = PLAIN.replace(problem="quadratic(n=2, sigma2=1)", lr=0.5, steps=40, every=1)
    answers = vr.guarantee(e, over={"method": [("gd", {"seeds": 5}), ("gd", {"seeds": 13})]}, prove=False)
    (panel,) = answers.plot_errors(x="steps").axes
    for band, answer, quarter in zip(panel.collections, answers.values(), (1, 3), strict=True):
        corners, last = band.get_paths()[0].vertices, np.sort(answer.history.values["distance"][:, -1])
        assert sorted(set(corners[corners[:, 0] == 40, 1])) == pytest.approx(last[[quarter, 3 * quarter]])
    assert {line.get_linestyle() for line in panel.lines} == {"-"}
    assert "means over 5 to 13 seeds, with bands between the quartiles." in answers.caption()


@pytest.mark.parametrize(("H", "scale"), [(16, "linear"), (32, "symlog")])
def test_only_an_unreadable_curve_makes_the_axis_logarithmic_and_all_begin_at_their_common_start(H, scale):
    answers = vr.guarantee(PLAIN.replace(lr=0.1, steps=64), over={"method": ["gd", f"local_sgd(H={H})"]}, prove=False)
    for panel in answers.plot_errors().axes:
        (start,) = {tuple(line.get_xydata()[0]) for line in panel.lines}
        assert panel.get_xscale() == scale and start[0] == panel.get_xlim()[0] == 0


def closeness(s, w, h):
    return 1 / (0.01 + vr.sqnorm(w, s.x - vr.optimum(w)))


@pytest.mark.parametrize("rate", [0.5, None])
def test_each_measure_has_a_panel_and_a_rising_one_stays_in_view(rate):
    e = PLAIN.replace(problem="quadratic(n=2, d=4, mu=0.5)", measure=["distance", closeness], steps=30, lr=rate)
    answers = vr.guarantee(e, over={"method": ["gd", "local_sgd(H=2)"]}, prove=False)
    falling, rising = answers.plot_errors(x="steps").axes
    assert (falling.get_yscale(), rising.get_yscale(), rising.get_ylabel()) == ("log", "linear", "closeness")
    assert all(99 < line.get_ydata()[-1] < rising.get_ylim()[1] for line in rising.lines)
    assert "The squared distance and the closeness of" in answers.caption(of="plot_errors")
    assert answers.plot_errors(x="steps", ax=Figure().subplots()).axes[0].get_yscale() == "log"


def test_a_caption_names_a_cold_start_and_each_tuned_value():
    text = vr.guarantee(PLAIN, over={"method": ["heavy_ball", "ef21(compressor=topk:8)"]}, prove=False).caption()
    assert "EF21 uses a cold start" in text
    assert re.search(r"the tuned learning rate . = [\d.]+ and momentum . = ", text)


def test_a_bound_that_passes_without_reaching_the_target_has_its_remedy():
    e = PLAIN.replace(problem="quadratic(n=2, sigma2=0.01)", steps=200)
    answers = vr.guarantee(e, over={"lr": [0.5]})
    assert answers.verdict == "passed" and words(answers).count(" none") == 1
    assert "smaller learning rate has a bound that reaches the target" in words(answers)


@pytest.mark.parametrize(("of", "x"), [("latex", None), ("plot_errors", "seconds"), ("plot", "network")])
def test_a_short_caption_keeps_the_warnings_and_leaves_the_rest_to_the_setup(timed, of, x, monkeypatch):
    options = {"of": of, "bounds": of == "plot_errors"}
    short = timed.caption(x, setup=False, **options)
    whole, setup = timed.caption(x, **options), timed.caption(of="setup")
    assert whole.startswith(short.partition(". ")[0]) and whole.endswith(setup[setup.index("Tuning minimises") :])
    assert "The task is" not in short and setup.startswith("Proved costs refer to the expected error of the last")

    monkeypatch.setattr(setting_caveats, "find_in_task", lambda *_: [Caveat(Kind.DATA, "beware", is_warning=True)])
    assert timed.caption(x, setup=False, **options) == f"{short} Beware."
    with pytest.raises(vr.UsageError, match="leave it out"):
        timed.caption(of="setup", setup=False)


@pytest.mark.slow
def test_a_model_of_pytorch_has_epochs():
    torch = pytest.importorskip("torch")
    clients = [(torch.ones(size, 3), torch.ones(size, 1)) for size in (150, 50)]
    problem = vr.torch_problem(torch.nn.Linear(3, 1), torch.nn.MSELoss(), clients, batch=10)
    runs = vr.simulate(vr.Experiment("sgd", problem, {"lr": 0.1}, steps=2, accumulate=3))
    assert Meter(runs, None).convert(np.array([20.0]), "epochs") == pytest.approx([20 * 2 * 3 * 10 / 200])


def test_in_markdown_an_interval_is_set_apart_from_its_number():
    cells = [Cell("24.6", "23.8--25.9"), Cell("8", is_bold=True)]
    table = typeset_table([Section("seconds", [["slow"], ["fast"]], [Row("SGD", cells)])])
    assert table.markdown().endswith("| SGD | 24.6 <sub>23.8\N{EN DASH}25.9</sub> | **8** |")


@pytest.mark.parametrize(
    ("formula", "latex"),
    [
        ("0.1*0.5**(round//5)", r"0.1\cdot0.5^{\mathrm{round}//5}"),
        ("0.1*0.9**(t/(H+1))", r"0.1\cdot0.9^{t/(H+1)}"),
        ("0.1/sqrt(t+1)", r"0.1/\mathrm{sqrt}(t+1)"),
    ],
)
def test_a_schedule_is_one_formula(formula, latex):
    assert prose_in_latex(equation("gamma", formula)).replace(" ", "") == rf"$\gamma={latex}$"


@pytest.mark.parametrize("d", [10, 100])  # a round of 320 or of 3,200 bits
def test_no_tick_lies_between_zero_and_the_first_decade(d):
    e = vr.Experiment("gd(lr=0.1)", f"quadratic(d={d})", steps=64, engine="numpy")
    answers = vr.guarantee(e, over={"method": ["gd", "local_sgd(H=32)"]}, prove=False, jobs=1)
    ticks = answers.plot_errors(x="bits").axes[0].get_xticks()
    assert min(ticks[ticks > 0]) == 10 * d
