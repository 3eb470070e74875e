"""A user's rule for the delay and the compression ratio, and the course of the choices as a result."""

import json
import math
import pickle

import numpy as np
import pytest
from click.testing import CliRunner
from entrants import methods_of
from test_compare_trace_seconds import (
    COMPUTE,
    ENTRIES,
    ROUGH,
    D,
    by_the_rule,
    plain_loop,
    row_at,
    seconds_of,
    subject_on,
    summed_up,
)

import verify_rates as vr
from verify_rates._job.compare.answer.comparison import Comparison, long_text
from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.runs.deco_controller import AdaptiveDeco
from verify_rates._job.tuning.runs.runner import Run
from verify_rates.cli import main
from verify_rates.solvers._engine.plan import generators

pytestmark = pytest.mark.slow
SMALL = {
    "problem": f"quadratic(d={D}, mu=0.3, zeta2_star=0.01)",
    "compute": COMPUTE,
    "size": 4 * ENTRIES,
    "seeds": 3,
    "engine": "numpy",
    "jobs": 1,
}


def own(rule, **options):
    return "deco_sgd", {"rule": rule, **options}


def warm_up(step, bandwidth, latency):
    """It begins as plain SGD, and then reads both the bandwidth and the latency."""
    if step < 3:
        return 0, 1
    return math.ceil(latency / 0.25), 0.25 if bandwidth > 3e6 else 0.0625


def as_deco(step, bandwidth, latency, compute):
    return by_the_rule(bandwidth, latency, compute)


def without_static_rivals(patch):
    patch.setattr("verify_rates._job.tuning.question.listed_methods._add_static_rivals", list)


@pytest.fixture(scope="module")
def race():
    with pytest.MonkeyPatch.context() as patch:
        without_static_rivals(patch)
        return vr.compare([own(warm_up), "gd"], trace=ROUGH, **SMALL)


@pytest.mark.parametrize("choice", [(2, 0.25), (0, 0.125)])
def test_a_constant_rule_gets_the_seconds_of_the_static_method(choice, monkeypatch):
    without_static_rivals(monkeypatch)
    methods = [own(lambda *_: choice), "dd_ef_sgd(tau={}, delta={})".format(*choice)]
    result = vr.compare(methods, trace=ROUGH, prove=False, **SMALL)
    by_rule, static = (study.points[0] for study in result.studies)
    assert by_rule.tuned == pytest.approx(static.tuned, rel=1e-9) and math.isfinite(static.tuned)


@pytest.mark.exhaustive
def test_decos_rule_as_a_users_gets_decos_time():
    result = vr.compare([own(as_deco, every=10), "deco_sgd"], trace=ROUGH, prove=False, **SMALL)
    by_user, by_deco, *static = (study.points[0] for study in result.studies)
    assert by_user.tuned_by_start == pytest.approx(by_deco.tuned_by_start) and len(static) == 2
    assert math.isfinite(by_deco.tuned)


@pytest.mark.parametrize("batches", [1, 4])
def test_decos_rule_as_a_users_takes_decos_course_at_every_batch(batches):
    by_user, by_deco = (subject_on(ROUGH, method, AdaptiveDeco) for method in (own(as_deco, every=10), "deco_sgd"))
    assert np.array_equal(by_user.delays_and_deltas(batches, 40), by_deco.delays_and_deltas(batches, 40))


def in_plain_loop(start):
    def choose(step, now, transfers):
        row, _ = row_at(ROUGH, start)
        bandwidth, latency = ROUGH.bandwidth[row], ROUGH.latency[row]
        for bits, begins, ends, _ in transfers:
            bandwidth = (bandwidth + bits / (ends - begins)) / 2 if ends <= now else bandwidth
        for *_, ends, arrives in transfers:
            if arrives > now:
                break
            latency = arrives - ends
        return warm_up(step, bandwidth, latency)

    return choose


def test_a_third_rule_takes_the_seconds_and_the_errors_of_a_plain_loop():
    entrant, gamma, steps = subject_on(ROUGH, own(warm_up), AdaptiveDeco), 0.05, 50
    loops = [plain_loop(ROUGH, start, steps, in_plain_loop(start)) for start in entrant.recording.starts]
    assert seconds_of(entrant, steps) == summed_up([ready[-1] for ready, _ in loops])
    assert len(set(loops[0][1])) > 3

    problem, (gens, _) = entrant.problem, generators(4, 5, 0)
    x, e, under_way, errors = np.zeros(D), np.zeros((4, D)), [], []
    for tau, delta in loops[0][1]:
        p = e + problem.grads(x, gens)
        sent = np.where(np.argsort(np.argsort(-abs(p))) < round(delta * D), p, 0)
        e = p - sent
        under_way.append(sent.mean(axis=0))
        while len(under_way) > tau:
            x = x - gamma * under_way.pop(0)
        errors.append(np.sum((x - problem.constants.x_star) ** 2))
    record = entrant.runner.record(Run(Choice(entrant.complete({})), gamma, steps, 1, 3, 5))
    assert record.values[0, 1:] == pytest.approx(errors, rel=1e-9)


def test_a_rule_gets_neither_decos_bound_nor_its_name_nor_the_runs_of_sgd(race):
    by_rule, sgd = race.studies
    assert math.isnan(by_rule.points[0].bound) and math.isfinite(sgd.points[0].bound)
    assert "all that your rule may ever choose" in " ".join(long_text(race).split())
    assert "DeCo" not in long_text(race)
    assert by_rule.points[0].tuned_steps != sgd.points[0].tuned_steps


def test_an_edited_rule_gets_new_runs(monkeypatch):
    without_static_rivals(monkeypatch)
    chosen, delays = {}, []
    for chosen["tau"] in (0, 3):
        result = vr.compare(own(lambda *_: (chosen["tau"], 1)), trace=ROUGH, prove=False, **SMALL)
        delays.append((result.studies[0].points[0].tuned_steps, result.choices().tau.max()))
    assert delays[0][0] < delays[1][0] and [tau for _, tau in delays] == [0, 3]


def test_the_frame_has_the_course_from_every_start(race):
    frame, (point,) = race.choices(), race.studies[0].points
    assert frame.groupby("start").size().tolist() == [round(point.tuned_steps)] * 16
    course, start = frame.query("start == 3"), race.studies[0]._courses[0][3].start
    _, choices = plain_loop(ROUGH, start, len(course), in_plain_loop(start))
    assert list(zip(course.tau, course.delta, strict=True)) == choices
    assert course.bandwidth.tolist() == [ROUGH.bandwidth[row_at(ROUGH, start + time)[0]] for time in course.seconds]
    assert course.seconds.iloc[0] == 0 and np.diff(course.seconds).min() >= COMPUTE - 1e-9
    assert pickle.loads(pickle.dumps(race)).choices().equals(frame)


def test_the_figure_draws_that_course(race, tmp_path):
    _, delays, ratios = race.plot_choices(tmp_path / "choices.png", start=3).axes
    course = race.choices().query("start == 3")
    assert delays.patches[0].get_data().values.tolist() == course.tau.tolist()
    assert ratios.patches[0].get_data().edges[:-1].tolist() == course.seconds.tolist()
    with pytest.raises(vr.UsageError, match="0 to 15"):
        race.plot_choices(start=16)
    with pytest.raises(vr.Unsupported, match="JSON does not keep it"):
        Comparison.from_dict(json.loads(race.to_json())).choices()


def with_memory():
    seen = []
    return lambda step, *_: (seen.append(step) or len(seen) % 5, 0.5)


@pytest.mark.parametrize(
    ("method", "cause"),
    [
        *((own(lambda *_, a=answer: a), "a whole tau") for answer in [(1.5, 1), (-1, 1), (1, 0), (1, math.nan), None]),
        (own(lambda step, *_: (step * 10**4, 1)), "from 0 to 1,024"),
        (own(lambda step, *_: (1, 1 / step)), "ZeroDivisionError"),
        (own(lambda step: (1, 1)), "must be a function of"),
        (own(with_memory()), "its arguments alone"),
        (own(warm_up, objective="additive"), "objective belongs"),
        ("deco_sgd(rule=print)", "is neither"),
        (("deco_static", {"rule": warm_up}), "option of deco_static"),
    ],
)
def test_a_bad_rule_is_refused_in_one_sentence(method, cause, monkeypatch):
    without_static_rivals(monkeypatch)
    with pytest.raises(vr.UsageError, match=cause):
        vr.compare([method], trace=ROUGH, prove=False, **SMALL)


@pytest.mark.exhaustive
def test_the_command_takes_a_rule_from_a_file_to_other_processes(tmp_path):
    (tmp_path / "rules.py").write_text("def late(step, bandwidth, latency):\n    return 1 + step // 5 % 2, 0.5\n")
    options = [f"--{name}={value}" for name, value in (SMALL | {"jobs": 2, "compute": "200ms", "size": "1MB"}).items()]
    given = ["--from", str(tmp_path / "rules.py"), "--plot", str(tmp_path / "race.png"), "--no-prove"]
    link = ["--bandwidth", "10Mbit/s", "--latency", "100ms"]
    done = CliRunner().invoke(main, ["compare", "deco_sgd(rule=late)", *options, *given, *link])
    assert done.exit_code == 0 and "Delayed EF-SGD (rule=late)" in done.output, done.output
    assert (tmp_path / "race.choices.png").exists()


def test_different_rules_of_one_name_are_told_apart():
    def with_delay(tau):
        return lambda step, bandwidth, latency: (tau, 0.5)

    first, second = (("deco_sgd", {"rule": with_delay(tau)}) for tau in (0, 3))
    labels = [entry.label for entry in methods_of([first, second])]
    assert labels[:2] == ["deco_sgd(rule=lambda)", "deco_sgd(rule=lambda 2)"]
    with pytest.raises(vr.UsageError, match="given twice"):
        methods_of([first, first])
