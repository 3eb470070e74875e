"""Every analysis reads the step that a run takes, or refuses it with the line and the reason."""

import copy
import functools
import gc
import itertools
import math
import pickle
import random
import time
from types import SimpleNamespace
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._arguments.userfile import local_sources
from verify_rates.checks._base.declaration_checks import Broken, vouch
from verify_rates.problems.base import FAMILIES
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.proofs_check._writers.retracing import OtherMethod
from verify_rates.solvers._kernels.cache_keys import values_key
from verify_rates.solvers._tracing.graph import roots_as_doubles
from verify_rates.solvers._tracing.side_effects import effects_of
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._symbolic.vectors.algebra import binary_literals, typed

RNG, TICKS, SHARE, LOG = np.random.default_rng(0), itertools.count(), 1.0, []
HOLDER = SimpleNamespace(rng=np.random.default_rng(0), calls=0, share=1.0, late=False)
PHASE, SIZES = {}, {}


class One(NamedTuple):
    x: vr.Shared


class Outer(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    p: float = 0.25


def descent(rule):
    return Method("mine", lambda s, w, h, t: One(rule(s.x, vr.mean(w, vr.grad(w, s.x)), h, t)), One, Hyper)


def upper(method, gamma=0.5, measure="distance", **more):
    return vr.worst_case(method, {"gamma": gamma}, steps=1, mu=0.5, measure=measure, **more).upper


def counts(x, g, h, t):
    HOLDER.calls += 1
    return x - (9 if HOLDER.calls > 10**6 else h.gamma) * g


def reads_its_log(x, g, h, t):
    LOG.append(None)
    return x - (9 if len(LOG) > 10**6 else h.gamma) * g


def logs(x, g, h, t):
    HOLDER.calls += 1
    LOG.append(f"step {t}")
    print(t)
    return x - h.gamma * g


@pytest.mark.slow
@pytest.mark.parametrize(
    "rule",
    [
        lambda x, g, h, t: x - (9 if RNG.random() < 1e-9 else h.gamma) * g,
        lambda x, g, h, t: x - (9 if HOLDER.rng.random() < 1e-9 else h.gamma) * g,
        lambda x, g, h, t: x - (9 if random.random() < 1e-9 else h.gamma) * g,
        lambda x, g, h, t: x - (9 if np.random.default_rng().random() < 1e-9 else h.gamma) * g,
        lambda x, g, h, t: x - (9 if time.time() < 0 else h.gamma) * g,
        lambda x, g, h, t: x - (9 if next(TICKS) > 10**6 else h.gamma) * g,
        counts,
        reads_its_log,
        lambda x, g, h, t: x - g / np.size(x),
        lambda x, g, h, t: x - np.roll(g, 1),
        lambda x, g, h, t: x - g / np.asarray(x).size,
        lambda x, g, h, t: x - (np.clip(g, -1e6, 1e6) if isinstance(g, np.ndarray) else g),
    ],
)
def test_a_step_without_a_graph_runs_but_has_no_worst_case(rule):
    run = vr.simulate(descent(rule), "quadratic", {"gamma": 0.1}, steps=2, engine="numpy")
    assert not run.diverged.any()
    with pytest.raises(vr.Unsupported, match=r"cannot read .* line \d+ of test_one_reading.py"):
        upper(descent(rule))


@pytest.mark.slow
@pytest.mark.parametrize(
    "rule", [logs, lambda x, g, h, t: np.mean([x, x - g], axis=0), lambda x, g, h, t: x - [0.5, 0.5][int(h.gamma)] * g]
)
def test_harmless_habits_keep_their_answer(rule):
    assert vr.contraction(descent(rule), {"gamma": 0.5}, mu=0.5).upper == pytest.approx(0.75**2)


@pytest.mark.parametrize("edge", [0.9, 0.1, 0.2 / 3, 0.3 / 7, np.nextafter(1 / 3, 1)])
def test_a_threshold_goes_as_in_a_run(edge):
    assert upper(descent(lambda x, g, h, t: x - (3 if h.gamma == edge else 1) * g), float(edge)) == pytest.approx(4)


def test_a_threshold_in_a_measure_goes_as_in_a_run():
    def measure(s, w, h):
        return (3 if h.gamma >= 0.9 else 1) * vr.sqnorm(w, s.x - vr.optimum(w))

    assert upper("gd", 0.9, measure) == pytest.approx(3 * 0.55**2)


@pytest.mark.parametrize("measure", [lambda s, w, h: vr.gap(w, s.x), lambda s, w, h: vr.sqnorm(w, vr.spread(w, s.x))])
def test_a_per_worker_value_is_no_shared_one(measure):
    with pytest.raises(vr.UsageError, match="takes a shared value"):
        vr.worst_case("local_sgd", {"gamma": 1, "H": 4}, steps=2, measure=measure)


def test_equal_models_have_a_gap():
    measures = (lambda s, w, h: vr.gap(w, s.x), "function_gap")
    own, usual = (vr.worst_case("local_sgd", {"gamma": 1, "H": 2}, steps=2, measure=m).upper for m in measures)
    assert own == pytest.approx(usual, rel=1e-5)


def outer(due):
    def step(s, w, h, t):
        x = s.x - h.gamma * vr.grad(w, s.x)
        if not due(h, t):
            return Outer(x, s.y)
        y = s.y
        y += 0.5 * (vr.mean(w, x) - y)
        return Outer(vr.spread(w, y), y)

    return vr.method(state=Outer, hyper=Hyper, name="read_once")(step)


@pytest.mark.parametrize(
    ("due", "steps"), [(lambda h, t: (t + 1) % round(1 / h.p) == 0, 2), (lambda h, t: t > 500 and t % 7 == 0, 7)]
)
def test_a_round_follows_the_given_numbers(due, steps):
    method = outer(due)
    assert method.rounds(method.hypers(gamma=1, p=0.5)) == steps


@pytest.mark.slow
@pytest.mark.parametrize(
    "due", [lambda h, t: t % 100 == 99, lambda h, t: t == 300, lambda h, t: t > 10**7, lambda h, t: h.p > 0.9]
)
def test_a_copy_that_is_read_late_starts_at_the_model(due):
    assert outer(due).start == ("x", "y")


def test_a_field_is_no_view_of_another():
    class Three(NamedTuple):
        x: vr.Shared
        z: vr.PerWorker

    def step(s, w, h, t):
        x = s.x
        x -= vr.mean(w, vr.grad(w, s.z))
        x -= 0.5 * (x - vr.mean(w, s.z))
        return Three(x, vr.spread(w, x))

    mine = Method("mine", step, Three, Hyper, ("x", "z"))
    runs = (vr.simulate(m, "quadratic", {"gamma": 0.5}, steps=4, engine="numpy").final["x"] for m in (mine, "gd"))
    np.testing.assert_allclose(*runs)


@pytest.mark.slow
@pytest.mark.parametrize("kept", [0.9, 0.99, 2 / 3])
def test_decimal_weights_add_up(kept):
    damped = descent(lambda x, g, h, t: kept * x + (1 - kept) * (x - g))
    assert vr.contraction(damped, {"gamma": 1}, mu=0.5).upper == pytest.approx((1 - (1 - kept) / 2) ** 2)


def test_a_certificate_with_binary_constants_opens():
    method = descent(lambda x, g, h, t: x - 0.9 * g)
    with binary_literals():
        certificate = vr.certify(method, {"gamma": 1}, steps=1, n=1)
    assert "after 1 step" in confirm(certificate, method)


@pytest.mark.slow
def test_a_certificate_that_rounded_after_a_root_opens():
    method = descent(lambda x, g, h, t: x - h.gamma**0.5 / 7 * g)
    with roots_as_doubles():
        earlier = certificate_of(vr.rate(method, {"gamma": 0.3}, mu=0.1, workers=1))
    assert earlier["sha256"] != certificate_of(vr.rate(method, {"gamma": 0.3}, mu=0.1, workers=1))["sha256"]
    assert confirm(earlier, method)
    with pytest.raises(OtherMethod):
        confirm(earlier, descent(lambda x, g, h, t: x - h.gamma**0.5 / 7.001 * g))


def test_an_instance_with_full_gradients_replays():
    method = Method("mine", lambda s, w, h, t: One(s.x - vr.mean(w, vr.full_grad(w, s.x))), One, Hyper)
    result = vr.worst_case(method, {"gamma": 1}, steps=2)
    assert result.instance.replay(method) == pytest.approx(result.upper, rel=1e-5)


def test_a_key_follows_an_attribute(monkeypatch):
    def measure(s, w, h):
        return HOLDER.share * vr.gap(w, s.x)

    before = values_key(measure)
    monkeypatch.setattr(HOLDER, "share", 2.0)
    assert values_key(measure) != before


@pytest.mark.parametrize("line", ["import lab.rules", "from lab import rules", "from lab.rules import size"])
def test_a_key_follows_the_users_own_package(tmp_path, line):
    (tmp_path / "lab").mkdir()
    (tmp_path / "lab" / "rules.py").write_text("size = 1")
    (tmp_path / "lab" / "claims.py").write_text(line)
    assert "rules.py" in [file.name for file in local_sources(tmp_path / "lab" / "claims.py")]


def shared(g):
    return SHARE * g


@pytest.mark.slow
@pytest.mark.parametrize("traceable", [True, False])
def test_compiled_code_follows_a_global(monkeypatch, traceable):
    def plain(s, w, h, t):
        return One(s.x - shared(vr.mean(w, vr.grad(w, s.x))))

    def by_size(s, w, h, t):
        return One(s.x - shared(vr.mean(w, vr.grad(w, s.x))) / np.size(s.x))

    method = Method("mine", plain if traceable else by_size, One, Hyper)
    for share in (0.5, 0.1):
        monkeypatch.setitem(globals(), "SHARE", share)
        runs = (
            vr.simulate(method, "quadratic", {"gamma": 1}, steps=3, engine=e).final["x"] for e in ("numba", "numpy")
        )
        np.testing.assert_allclose(*runs)


def sets_a_flag(x, g, h, t):
    if t in range(0, 3, 2):
        HOLDER.late = bool(t)
    return x - (3 if HOLDER.late else 0.5) * g


def adds_a_key(x, g, h, t):
    if t == 0:
        PHASE.clear()
    if t == 2:
        PHASE["late"] = True
    return x - (3 if "late" in PHASE else 0.5) * g


def catches(x, g, h, t):
    try:
        return x - (3 if t & 2 else 0.5) * g
    except TypeError:
        return x - 0.5 * g


def overflows(x, g, h, t):
    try:
        return x - (0.5 + 0 * math.exp(400 * t)) * g
    except OverflowError:
        return x - 3 * g


def late(x, g, h, t):
    return x - (3 if t >= 2 else 0.5) * g


ON_TYPES = [
    lambda x, g, h, t: x - (3 if type(t) is int and t > 1 else 0.5) * g,
    lambda x, g, h, t: x - (3 if isinstance(x, np.ndarray) and t > 1 else 0.5) * g,
]


@pytest.mark.parametrize("rule", [sets_a_flag, adds_a_key, catches, *ON_TYPES])
def test_a_branch_that_a_trace_cannot_see_is_refused(rule):
    with pytest.raises(vr.Unsupported, match=r"line \d+ of test_one_reading.py, step \d differs from its trace"):
        vr.worst_case(descent(rule), {"gamma": 1}, steps=4, n=1)


@pytest.mark.parametrize("rule", [catches, *ON_TYPES])
def test_a_hidden_use_of_time_has_no_rate(rule):
    with pytest.raises(vr.Unsupported, match="differs from its trace"):
        vr.contraction(descent(rule), {"gamma": 1}, mu=0.5, n=1)


@pytest.mark.slow
def test_a_caught_overflow_takes_its_branch():
    caught, plain = (vr.worst_case(descent(rule), {"gamma": 1}, steps=4, n=1).upper for rule in (overflows, late))
    assert caught == pytest.approx(plain)


def remembers(x, g, h, t):
    if (step := int(t)) not in SIZES:
        SIZES[step] = 3 if step >= 2 else 0.5
    return x - SIZES[step] * g


@pytest.mark.slow
def test_a_cache_keeps_its_answer():
    SIZES.clear()
    cached, plain = (vr.worst_case(descent(rule), {"gamma": 1}, steps=4, n=1).upper for rule in (remembers, late))
    assert cached == pytest.approx(plain)


@pytest.mark.slow
@pytest.mark.parametrize("engine", [{"engine": "numpy"}, {}], ids=["numpy", "default"])
@pytest.mark.parametrize("rule", [sets_a_flag, adds_a_key, remembers])
def test_a_run_follows_a_flag(rule, engine):
    SIZES.clear()
    flagged, plain = (vr.simulate(descent(r), "quadratic", {"gamma": 1}, steps=5, **engine) for r in (rule, late))
    np.testing.assert_allclose(flagged.final["x"], plain.final["x"])


def test_a_wrapper_of_our_step_is_the_users():
    @functools.wraps(get_method("gd").step)
    def step(s, w, h, t):
        return One(s.x - (3 if h.gamma >= 0.9 else 1) * vr.mean(w, vr.grad(w, s.x)))

    assert upper(Method("mine", step, One, Hyper), 0.9) == pytest.approx(4)


@pytest.mark.parametrize(
    "passed_on", [copy.copy, copy.deepcopy, lambda number: pickle.loads(pickle.dumps(number)), typed]
)
def test_a_typed_number_keeps_its_double(passed_on):
    number = passed_on(typed(0.1 + 0.2))
    assert upper(descent(lambda x, g, h, t: x - (3 if h.gamma > 0.3 else 1) * g), number) == pytest.approx(4)


def test_a_clock_that_the_garbage_collector_reads_is_not_the_steps():
    def allocates():
        return [[] for _ in range(10 * gc.get_threshold()[0])]

    gc.callbacks.append(timed := lambda *_: time.perf_counter())
    try:
        assert effects_of(allocates, allocates).flaw == ""
    finally:
        gc.callbacks.remove(timed)


CURVATURE = 1.0


@pytest.mark.slow
def test_a_problem_of_ones_own_follows_a_global(monkeypatch):
    def value(x):
        return CURVATURE * float(x[0] ** 2) / 2

    def gradient(i, x):
        return CURVATURE * x

    problem = vr.make_problem("bent", 1, 1, value, grad=gradient, constants={"L": 1, "mu": 1, "f_star": 0})
    del FAMILIES["bent"]
    run = functools.partial(vr.simulate, "gd", problem, {"gamma": 0.25}, steps=1, x0=[1.0], engine="numba")
    vouch(problem)
    assert run().final["x"].item() == 0.75
    monkeypatch.setitem(globals(), "CURVATURE", 2.0)
    assert run().final["x"].item() == 0.5
    with pytest.raises(Broken):
        vouch(problem)
