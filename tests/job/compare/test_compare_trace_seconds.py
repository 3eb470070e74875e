"""The seconds of a comparison along a trace, against a plain loop and against the event simulation."""

import math
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from entrants import entrant_of, sgd_on

import verify_rates as vr
from verify_rates._job.compare import deco_bound
from verify_rates._job.compare.proofs.prover import Proved, Prover
from verify_rates._job.pricing.axes import make_axes
from verify_rates._job.pricing.bandwidth_trace import read_recording
from verify_rates._job.pricing.network import Network
from verify_rates._job.pricing.settings import BATCHES, Choice
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.deco_controller import AdaptiveDeco, StaticDeco
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import Run
from verify_rates.solvers._engine.plan import generators
from verify_rates.theory._measurements.traces import Trace, constant
from verify_rates.theory._timeline.networks import seconds_along

pytestmark = pytest.mark.slow

BROADBAND = Path(__file__).parents[2] / "data" / "networks" / "fcc_broadband.csv"
# An outage, uneven rows, and a latency that falls by more than a step.
ROUGH = Trace((0, 3, 4.5, 9, 10), (4e6, 0, 1e6, 2e7, 5e5), (0.3, 0.3, 0.7, 0.05, 0.3), 13.7)
COMPUTE, ENTRIES, D = 0.2, 2**15, 32


def subject_on(trace, method, kind=Entrant, latency=None, **network):
    recording = read_recording(trace, None, latency, None)
    given = {"compute": COMPUTE, "size": 4 * ENTRIES, "collective": None, "encode": 0.0, "link": "fifo"} | network
    axes = make_axes(*recording.ranges(latency, None), None)
    scope = Scope(axes, replace(Network.read(given), recording=recording))
    task = sgd_on(f"quadratic(n=4, d={D}, mu=0.1, sigma2=0.1, zeta2_star=1)", engine="numpy", topology="ring")
    return kind.converted_from(entrant_of(method, task, scope))


def seconds_of(entrant, steps, **settings):
    """The mean over the starts, and the seconds from each."""
    link, choice = entrant.scope.links[0], Choice(settings)
    return entrant.costs.seconds(link, choice, steps), *entrant.costs.seconds_by_start(link, choice, steps)


def summed_up(seconds):
    return pytest.approx((np.mean(seconds), *seconds), rel=1e-9)


# --- a plain loop, which shares no code with the time line ---


def row_at(trace, time):
    """Its number, and when it ends."""
    inside = time % trace.period
    row = max(number for number, begins in enumerate(trace.times) if begins <= inside + 1e-10)
    return row, time - inside + (*trace.times, trace.period)[row + 1]


def sent_by(trace, time, bits):
    while True:
        row, ends = row_at(trace, time + 1e-10)
        if trace.bandwidth[row] * (ends - time) >= bits:
            return time + bits / trace.bandwidth[row]
        bits -= trace.bandwidth[row] * (ends - time)
        time = ends


def bits_of(share):
    """A worker downloads three messages with their indices, or else a whole vector."""
    message = share * ENTRIES * (32 + 15)
    return 32 * ENTRIES if share == 1 else max(message, min(3 * message, 32 * ENTRIES))


def plain_loop(trace, start, steps, choose, compute=COMPUTE):
    """When each model is there, and the choice of each step.  ``choose`` sees the time and all transfers so far."""
    clock = link = start
    transfers, choices, ready = [], [], [0.0]
    for step in range(steps):
        tau, share = choose(step, clock, transfers)
        choices.append((tau, share))
        clock += compute
        begins = max(clock, link)
        link = sent_by(trace, begins, bits_of(share))
        transfers.append((bits_of(share), begins, link, link + trace.latency[row_at(trace, link)[0]]))
        clock = max([clock, *(arrives for *_, arrives in transfers[: max(0, step - tau + 1)])])
        ready.append(clock - start)
    return ready, choices


def at_the_means(trace):
    return Trace((0,), (trace.mean_bandwidth,), (trace.mean_latency,), 1000)


def as_far_as_on_a_steady_link(trace, steps, tau, share, compute, loops):
    """The moment of each loop at which it has made as many steps as the steady link makes within its price."""
    sending = bits_of(share) / trace.mean_bandwidth
    price = steps * max(compute, sending, (compute + sending + trace.mean_latency) / (tau + 1))
    steady, _ = plain_loop(at_the_means(trace), 0, len(loops[0]) - 1, lambda *_: (tau, share), compute)
    assert price <= steady[-1]
    return [np.interp(price, steady, ready) for ready in loops]


def by_the_rule(bandwidth, latency, compute):
    """A scan of all delays and all numbers of entries."""
    shares = sorted({max(1, round(D * 2 ** (-place / 16))) / D for place in range(161)})
    hidden = []
    for tau in range(12):
        room = bandwidth * min(compute, tau * compute - latency) * (1 + 1e-9)
        hidden += [(tau, max(fitting))] if (fitting := [one for one in shares if bits_of(one) <= room]) else []
    if not hidden:
        return math.ceil(latency / compute) + 1, 1 / D
    return min(hidden, key=lambda one: (1 - one[1]) / (one[1] * (1 - one[1] / 2) ** one[0]))


def controller(trace, start, every, compute):
    chosen = []

    def choose(step, now, transfers):
        if step % every == 0:
            row, _ = row_at(trace, start)
            bandwidth, latency = trace.bandwidth[row], trace.latency[row]
            for bits, begins, ends, _ in transfers:
                bandwidth = (bandwidth + bits / (ends - begins)) / 2 if ends <= now else bandwidth
            for *_, ends, arrives in transfers:
                if arrives > now:
                    break
                latency = arrives - ends
            chosen.append(by_the_rule(bandwidth, round(latency, 9), compute))
        return chosen[-1]

    return choose


@pytest.mark.parametrize(("tau", "share", "batches"), [(0, 1.0, 1), (3, 0.125, 1), (8, 1.0, 1), (1, 0.0625, 4)])
@pytest.mark.parametrize("trace", [ROUGH, BROADBAND], ids=["rough", "broadband"])
def test_a_static_choice_takes_the_seconds_of_a_plain_loop(trace, tau, share, batches):
    entrant = subject_on(trace, "dd_ef_sgd", latency=None if trace is ROUGH else 0.3)
    read, starts = (
        entrant.scope.network.recording.scaled_to(entrant.scope.links[0]),
        entrant.scope.network.recording.starts,
    )
    loops = [plain_loop(read, start, 80, lambda *_: (tau, share), batches * COMPUTE)[0] for start in starts]
    each = as_far_as_on_a_steady_link(read, 70, tau, share, batches * COMPUTE, loops)
    assert tau or each == pytest.approx([ready[70] for ready in loops])
    assert seconds_of(entrant, 70, tau=tau, delta=share, **{BATCHES: batches}) == summed_up(each)
    assert min(each) < max(each)


@pytest.mark.parametrize(("every", "batches"), [(1, 1), (10, 1), (3, 2)])
def test_the_controller_takes_the_choices_and_the_seconds_of_a_plain_loop(every, batches):
    entrant, compute = subject_on(ROUGH, f"deco_sgd(every={every})", AdaptiveDeco), batches * COMPUTE
    starts = entrant.recording.starts
    loops = [plain_loop(ROUGH, start, 70, controller(ROUGH, start, every, compute), compute) for start in starts]
    delays, shares = entrant.delays_and_deltas(batches, 70)
    assert np.stack([delays, shares], axis=-1).tolist() == [list(map(list, choices)) for _, choices in loops]
    assert len(set(delays.flat)) > 1 and len(set(shares.flat)) > 2
    usual = by_the_rule(ROUGH.mean_bandwidth, ROUGH.mean_latency, compute)
    each = as_far_as_on_a_steady_link(ROUGH, 60, *usual, compute, [ready for ready, _ in loops])
    assert seconds_of(entrant, 60, **{BATCHES: batches}) == summed_up(each)


def test_a_delay_that_hides_every_message_leaves_only_the_compute_time():
    wavy = Trace((0, 3, 5), (2e7, 1e7, 4e7), (1.0, 1.5, 0.5), 9)
    assert seconds_of(subject_on(wavy, "delayed_sgd"), 20, tau=16) == pytest.approx([20 * COMPUTE] * 17)


@pytest.mark.parametrize("batches", [1, 4])
def test_the_static_rival_is_the_rule_at_the_means(batches):
    settings = subject_on(ROUGH, "deco_static", StaticDeco).complete({BATCHES: batches})
    expected = by_the_rule(ROUGH.mean_bandwidth, ROUGH.mean_latency, batches * COMPUTE)
    assert (settings["tau"], settings["delta"]) == expected


@pytest.mark.parametrize("options", [{}, {"x0": [3.0] * D}, {"dtype": "float32"}], ids=["usual", "x0", "dtype"])
def test_on_a_constant_link_the_controller_is_its_static_rival(options):
    link = constant("1Mbit/s", "500ms")
    subjects = subject_on(link, "deco_sgd", AdaptiveDeco), subject_on(link, "deco_static", StaticDeco)
    adaptive, static = (replace(one, asked=one.asked.replace(**options)) for one in subjects)
    assert seconds_of(adaptive, 100) == pytest.approx(seconds_of(static, 100))
    run = Run(Choice(static.complete({})), 0.1, 40, 4, 3, 7)
    assert run.settings["delta"] < 1
    expected = static.runner.record(run).values
    assert adaptive.runner.record(run).values == pytest.approx(expected, rel=1e-12)


@pytest.mark.parametrize(("bandwidth", "is_dense"), [("2Mbit/s", False), ("1Gbit/s", True)])
def test_the_controller_pays_for_the_direct_exchange(bandwidth, is_dense):
    link = constant(bandwidth, "150ms")
    adaptive = subject_on(link, "deco_sgd", AdaptiveDeco, collective="direct")
    static = subject_on(link, "deco_static", StaticDeco, collective="direct")
    assert (static.complete({})["delta"] == 1) == is_dense
    assert adaptive.bits(1.0) == 1.5 * 32 * ENTRIES  # 2 (n - 1)/n vectors
    assert static.costs.seconds_per_step(static.mean_link, Choice({})) == pytest.approx(COMPUTE)  # no step waits
    assert seconds_of(adaptive, 100) == pytest.approx(seconds_of(static, 100))


WAVY = Trace((0, 3, 5), (8e6, 2e6, 4e7), (0.15,) * 3, 9)  # the delay changes, although the latency does not


@pytest.mark.parametrize("collective", [None, "direct"])
@pytest.mark.parametrize("trace", [ROUGH, WAVY])
def test_the_extremes_of_the_rule_cover_every_course(trace, collective):
    entrant = subject_on(trace, "deco_sgd(every=1)", AdaptiveDeco, collective=collective)
    delays, deltas = entrant.delays_and_deltas(1, 100)
    ever = deco_bound._extremes_within(entrant, 1, steps=10**9)
    assert ever.tau >= delays.max() and ever.delta <= deltas.min()
    assert ever.delay_varies or delays.min() == delays.max()


def test_a_changing_delay_takes_the_theorem_for_any_delays(monkeypatch):
    monkeypatch.setattr(Prover, "prove", lambda _, choice: Proved(choice))  # that takes a minute
    entrant = subject_on(WAVY, "deco_sgd(every=1)", AdaptiveDeco)
    band = deco_bound._band_at(entrant, 1, deco_bound._extremes_within(entrant, 1, steps=100))
    (bound,) = band.bounds.values()
    delays, deltas = entrant.delays_and_deltas(1, 100)
    assert (bound.choice["tau"], bound.choice["delta"]) == (delays.max(), deltas.min())
    assert "delays" in band.stated.law.theorem.problem and np.isfinite(bound.steps)


def test_a_run_of_the_controller_applies_every_message_once():
    entrant, gamma, steps = subject_on(ROUGH, "deco_sgd(every=2)", AdaptiveDeco), 0.05, 50
    problem = entrant.problem
    record = entrant.runner.record(Run(Choice(entrant.complete({})), gamma, steps, 1, 3, 5))
    changes = set()
    for trial, (delays, shares) in enumerate(
        zip(*(each[:3] for each in entrant.delays_and_deltas(1, steps)), strict=True)
    ):
        gens, _ = generators(problem.n, 5, trial)
        x, e, under_way, errors = np.zeros(D), np.zeros((problem.n, D)), [], []
        for tau, share in zip(delays, shares, strict=True):
            p = e + problem.grads(x, gens)
            sent = np.where(np.argsort(np.argsort(-abs(p))) < round(share * D), p, 0)
            e = p - sent
            under_way.append(sent.mean(axis=0))
            while len(under_way) > tau:
                x = x - gamma * under_way.pop(0)
            errors.append(np.sum((x - problem.constants.x_star) ** 2))
        assert record.values[trial, 1:] == pytest.approx(errors, rel=1e-9)
        changes |= set(np.sign(np.diff(delays)))
    assert changes == {-1, 0, 1}


# --- every kind of method ---


def from_start(trace, start):
    """The trace that begins there."""
    ends = [time + turn * trace.period - start for turn in (0, 1) for time in trace.times]
    times = [0, *(time for time in ends if 0 < time < trace.period)]
    rows = [row_at(trace, start + time)[0] for time in times]
    columns = (tuple(column[row] for row in rows) for column in (trace.bandwidth, trace.latency))
    return Trace(tuple(times), *columns, trace.period)


@pytest.mark.parametrize(
    ("method", "settings", "network"),
    [
        ("gd", {}, {"collective": "ring"}),
        ("local_sgd", {"H": 4}, {}),
        ("dd_ef_sgd", {"tau": 2, "delta": 0.125}, {"compute": [0.1, 0.1, 0.4, 0.2]}),
        ("co2", {"H": 2, "tau": 2}, {}),
        ("ef_sgd", {"delta": 0.125}, {"encode": "30ms", "collective": "ring"}),
        ("gossip_sgd", {}, {}),
    ],
)
def test_other_methods_take_the_seconds_of_the_event_simulation(method, settings, network):
    entrant = subject_on(ROUGH, method, **network)
    hyper = {name: value for name, value in entrant.complete(settings).items() if name != "delta"}
    given = {
        "compute": COMPUTE,
        "size": 4 * ENTRIES,
        "n": 4,
        **network,
        **entrant.worker_options,
    }
    given |= {"compressor": f"topk:{ENTRIES // 8}"} if "delta" in settings else {}
    traces = [from_start(ROUGH, start) for start in entrant.scope.network.recording.starts]

    def beginnings(trace):
        events = vr.run_along(method, hyper, trace, steps=32, **given).events
        return [max(one.start for one in events if (one.word, one.step) == ("grad", step)) for step in range(32)]

    link = {"latency": ROUGH.mean_latency, "bandwidth": ROUGH.mean_bandwidth}
    price, steady = 24 * vr.timeline(method, hyper, **link, **given).seconds_per_step, beginnings(at_the_means(ROUGH))
    each = [np.interp(price, steady, beginnings(trace)) for trace in traces]
    assert seconds_of(entrant, 24, **settings) == summed_up(each)


@pytest.mark.parametrize(
    ("method", "settings", "network"),
    [
        ("scaffnew(p=0.1)", {}, {}),
        ("one_bit_adam(warmup=300)", {}, {}),
        ("dd_ef_sgd", {"tau": 4, "delta": 0.125}, {"link": "blocking"}),
        ("dd_ef_sgd", {"tau": 16, "delta": 0.03125}, {}),  # limited by computing
        ("dd_ef_sgd", {"tau": 1, "delta": 0.03125}, {}),  # by the feedback loop
        ("delayed_sgd", {"tau": 16}, {}),  # by the link
        ("delayed_sgd", {"tau": 1}, {"collective": "direct"}),
        ("co2", {"H": 16, "tau": 1}, {}),
    ],
)
@pytest.mark.parametrize("steps", [1, 36, 1000])
def test_a_constant_trace_has_the_price_of_the_steady_link(method, settings, network, steps):
    entrant = subject_on(constant("1Mbit/s", "500ms"), method, **network)
    at_means = replace(entrant.scope.network, recording=None)
    usual = Entrant.of(entrant, replace(entrant.scope, network=at_means))
    expected = usual.costs.seconds(usual.scope.links[0], Choice(settings), steps)
    assert np.array(seconds_of(entrant, steps, **settings)) == pytest.approx(expected, rel=1e-9)


def test_a_transfer_that_ends_as_an_outage_begins_does_not_wait_for_it():
    entrant = subject_on(ROUGH, "gd", size=1e5, compute=0.1)
    link, choice = entrant.scope.links[0], Choice({})
    question = entrant.costs.time_line(link, choice)
    trace = Trace((0, 0.3), (4e6, 0), (0, 0), 10)
    seconds = seconds_along(entrant.costs._task_list(question, choice, 2), question.costs, trace, 0, 2)
    assert seconds == pytest.approx([0, 0.3, 10.2])
