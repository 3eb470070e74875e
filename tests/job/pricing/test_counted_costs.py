"""Faults between a step and its printed rounds, bits and seconds.  None may leave a proved cost."""

import math
from dataclasses import replace
from fractions import Fraction

import pytest
from shipped import shipped

import verify_rates as vr
from verify_rates._browse.applicability import sample_hyper
from verify_rates._job.experiment.costs import Meter
from verify_rates._job.experiment.runs import first_step
from verify_rates._job.guarantees.premises import costs
from verify_rates._job.pricing.messages import Messages
from verify_rates._job.pricing.run_seconds import RunClock
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers.compressors.common import QSGD, TopK
from verify_rates.solvers.method import get_method
from verify_rates.solvers.topologies.fixed_graphs import Topology
from verify_rates.theory._time_complexity import step_price
from verify_rates.theory._time_complexity.communication_rounds import RoundCount
from verify_rates.theory._timeline import question, traffic
from verify_rates.theory._timeline.exchange import Exchange
from verify_rates.theory._timeline.tasks.events import EventWorld
from verify_rates.theory._timeline.tasks.message_sizes import Load
from verify_rates.theory._timeline.transports import Transport

NETWORK = {"latency": "30ms", "bandwidth": "10Gbit/s", "compute": "20ms", "size": "50MB"}
PROBLEM = "quadratic(n={}, d=40, mu=0.5)"
HIERARCHICAL = "hierarchical(per_node=2, local_latency=1ms, local_bandwidth=50Gbit/s)"
COLLECTIVES = [
    *("ring", "ring_all_gather", "doubling_all_gather", "bruck_all_gather", "recursive_doubling", "halving_doubling"),
    *("binomial_tree", "tree", "parameter_server", "dedicated_servers", "in_network", "direct", "gloo", "uploads"),
    HIERARCHICAL,
]


def runs_of(method, n=4, network=NETWORK, hyper=None, **options):
    changes = {name: options.pop(name) for name in ("collective", "latency", "bandwidth") if name in options}
    network = network and network | changes
    hyper = {"gamma": 0.01} if hyper is None else hyper
    return first_step(vr.Experiment(method, PROBLEM.format(n), hyper, network=network, engine="numpy", **options))


def wrap(owner, name, change):
    """Return a fault that changes the result of a function or a property."""

    def plant(monkeypatch, factor):
        right = getattr(owner, name)
        function = getattr(right, "fget", None) or getattr(right, "func", right)

        def wrong(*arguments, **options):
            return change(function(*arguments, **options), factor, *arguments)

        monkeypatch.setattr(owner, name, wrong if function is right else property(wrong))

    return plant


def scaled(owner, name):
    return wrap(owner, name, lambda value, factor, *_: factor * value)


def in_costs(name):
    def change(made, factor, *_):
        return replace(made[0], **{name: factor * getattr(made[0], name)}), made[1]

    return wrap(question, "_costs", change)


def of_word(word):
    def change(cost, factor, _, called, *others):
        return type(cost)(*(factor * time for time in cost)) if called == word else cost

    return wrap(question.Costs, "__call__", change)


def wrong_queue(monkeypatch, factor):
    right = question.constants

    def wrong(*given):
        hyper = right(*given)
        return hyper._replace(tau=int(factor * hyper.tau)) if "tau" in hyper._fields else hyper

    monkeypatch.setattr(question, "constants", wrong)


def wrong_share(monkeypatch, factor):
    right = Messages.for_time_line
    monkeypatch.setattr(Messages, "for_time_line", lambda self, entries, share: right(self, entries, factor * share))


def wrong_sample(monkeypatch, factor):
    monkeypatch.setattr(EventWorld, "sample", lambda self, v, p: self.each(float(factor) * p, v, 0 * v))


TOP_K = {"compressor": "topk:2"}
TWO_WAY = {"compressor": {"uplink": "topk:2", "downlink": "sign"}}
FAULTS = {
    "rounds": ("rounds", scaled(RoundCount, "after"), "gd", {}),
    "rounds of local steps": ("rounds", scaled(Meter, "_rounds"), "local_sgd(H=5)", {"network": None}),
    "rounds with a coin": ("rounds", scaled(Meter, "_rounds"), "scaffnew(p=0.05)", {}),
    "bits": ("bits", scaled(Meter, "_bits"), "gd", {}),
    "bits without a network": ("bits", scaled(Load, "bits"), "ef21", TOP_K | {"network": None}),
    "bits of the model": ("bits", scaled(RunClock, "bits_per_step"), "scaffold(H=3)", {}),
    "bits of top-k": ("bits", scaled(TopK, "bits"), "ef_sgd", TOP_K),
    "bits of QSGD": ("bits", scaled(QSGD, "bits"), "diana", {"compressor": "qsgd:4"}),
    "bits with a coin": ("bits", scaled(traffic.Sent, "copies"), "marina(p=0.1)", {"compressor": "randk:4"}),
    "bits with two compressors": ("bits", scaled(TopK, "bits"), "saef", TWO_WAY | {"network": None}),
    "share of the model": ("bits", wrong_share, "ef_sgd", TOP_K),
    "sample": ("bits", wrong_sample, "gd", {"n": 8, "sampled": 2}),
    "neighbours": ("bits", scaled(Topology, "mean_degree"), "choco_sgd", TOP_K | {"topology": "ring"}),
    "copies for peers": ("bits", scaled(Transport, "copies"), "gd", {"collective": "direct"}),
    "latency": ("seconds", in_costs("latency"), "gd", {}),
    "latency of local steps": ("seconds", in_costs("latency"), "local_sgd(H=8)", {}),
    "latency behind a delay": ("seconds", in_costs("latency"), "delayed_sgd(tau=4)", {"latency": "1s"}),
    "latency with a coin": ("seconds", in_costs("latency"), "scaffnew(p=0.2)", {}),
    "latency of gloo": ("seconds", in_costs("latency"), "gd", {"collective": "gloo"}),
    "bandwidth with top-k": ("seconds", in_costs("bandwidth"), "ef_sgd", TOP_K),
    "bandwidth on a ring": ("seconds", in_costs("bandwidth"), "gd", {"collective": "ring"}),
    "bandwidth of a sample": ("seconds", in_costs("bandwidth"), "ef21_pp(p=0.5)", TOP_K | {"n": 8, "sampled": 4}),
    "gossip": ("seconds", of_word("gossip"), "gradient_tracking", {"topology": "ring"}),
    "gossip on a star": ("seconds", of_word("gossip"), "d_psgd", {"topology": "star", "n": 5}),
    "changing graph": ("seconds", of_word("gossip"), "d_psgd", {"topology": "one_peer"}),
    "downloads": ("seconds", scaled(question.Costs, "growth"), "ef_sgd", TOP_K),
    "downlink": ("seconds", of_word("broadcast"), "saef", TOP_K),
    "overlap": ("seconds", wrong_queue, "delayed_sgd(tau=4)", {"latency": "1s"}),
    "overlap of rounds": ("seconds", of_word("mean"), "co2(H=2)", {"latency": "1s"}),
    "gradients": ("seconds", of_word("grad"), "local_sgd(H=8)", {}),
    "clock": ("seconds", scaled(RunClock, "seconds"), "gd", {}),
}


@pytest.mark.parametrize("factor", [Fraction(1, 2), 2])
@pytest.mark.parametrize("name", FAULTS)
def test_a_factor_of_two_is_found_and_named(monkeypatch, name, factor):
    unit, plant, method, options = FAULTS[name]
    runs = runs_of(method, **options)
    assert costs.find_fault(runs) == ""
    plant(monkeypatch, factor)
    assert costs.find_fault(runs).endswith("takes 1 round" if name == "rounds" else unit)


@pytest.mark.parametrize("compressor", [None, "topk:3"])
@pytest.mark.parametrize("collective", COLLECTIVES)
def test_every_collective_is_tested(collective, compressor):
    runs = runs_of("ef_sgd" if compressor else "gd", n=8, compressor=compressor, collective=collective)
    assert costs.find_fault(runs) == "" and not costs.list_untested(runs)


@pytest.mark.parametrize("compressor", [None, "topk:3"])
@pytest.mark.parametrize("collective", ["ring", "tree", "direct", "dedicated_servers", "in_network"])
def test_the_hand_over_to_the_next_sample_is_tested(collective, compressor):
    runs = runs_of("cgd" if compressor else "gd", n=8, sampled=4, compressor=compressor, collective=collective)
    assert costs.find_fault(runs) == "" and "seconds" not in str(costs.list_untested(runs))


@pytest.mark.parametrize("method", ["nids", "extra"])
def test_a_message_that_is_sent_only_once_leaves_the_seconds_tested(method):
    runs = runs_of(method, topology="ring")
    assert costs.find_fault(runs) == "" and not costs.list_untested(runs)


def test_a_fault_within_a_collective_is_found(monkeypatch):
    runs = runs_of("gd", collective="halving_doubling")
    right = Exchange.held
    monkeypatch.setattr(Exchange, "held", lambda self, bits, link: right(self, bits / 2, link))
    assert costs.find_fault(runs).endswith("seconds")


FORMS = {
    "server": ("topk:2", "ring", {}),
    "no network": ("qsgd:3", "star", {"network": None}),
    "latency": ("randk:10", "star", {"latency": "1s", "n": 6}),
    "ring": ("topk:4", "one_peer", {"collective": "ring", "bandwidth": "1Gbit/s", "n": 8}),
    "direct": ("scaled_sign", "random_edge", {"collective": "direct", "n": 5}),
    "gloo": ("topk:12", "path", {"collective": "gloo"}),
}


@pytest.mark.slow
@pytest.mark.exhaustive(in_ci=["dd_ef_sgd", "co2", "choco_sgd", "marina", "one_bit_adam", "loscar", "ef21_pp"])
@pytest.mark.parametrize("name", shipped())
def test_no_method_of_the_catalogue_is_accused(name):
    method = get_method(name)
    hyper = sample_hyper(method.hyper)._asdict()
    hyper |= {key: value for key, value in {"gamma": 0.01, "H": 4, "tau": 2}.items() if key in hyper}
    words = every_word(method, method.hypers(**hyper))
    for compressor, topology, options in FORMS.values():
        parts = {"topology": topology} if "gossip" in words else {}
        if words & {"compress", "masked"}:
            parts["compressor"] = "randk:4" if "masked" in words else compressor
        try:
            runs = runs_of(name, hyper=hyper, **parts, **options)
        except vr.UsageError, vr.Unsupported:  # it needs a sum, or a regular graph
            continue
        assert costs.find_fault(runs) == ""


# --- the answers ------------------------------------------------------------------------------------------------------


def experiment(**network):
    options = {"steps": 30, "seeds": 1, "measure": "distance", "network": NETWORK | network}
    return vr.Experiment("gd(lr=0.3)", "quadratic(n=4, d=4, mu=0.5)", **options)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["rounds", "bits", "latency"])
def test_a_wrong_cost_withholds_the_bound(monkeypatch, name):
    assert vr.guarantee(experiment()).verdict == "passed"
    unit, plant, *_ = FAULTS[name]
    plant(monkeypatch, 1 / 2)
    answer = vr.guarantee(experiment())
    assert answer.verdict == "contradicted" and unit in answer.why
    assert answer.rate is None and math.isinf(answer.time_to()["proved_seconds"])


@pytest.mark.slow
def test_every_network_of_a_sweep_and_of_a_later_question_is_tested(monkeypatch):
    in_costs("latency")(monkeypatch, Fraction(1, 2))
    answers = vr.guarantee(experiment(), over={"latency": ["0s", "1s"]})
    assert answers.verdict == "contradicted" and "on latency=1s" in str(answers)
    assert not any(answer.ok for answer in answers.values())

    answer = vr.guarantee(experiment(latency=0))
    assert answer.verdict == "passed" and math.isinf(answer.time_to(network={"latency": "1s"})["proved_seconds"])


@pytest.mark.slow
def test_the_details_name_what_is_not_tested():
    sentence = "The seconds of a step are not tested"
    assert "not tested against" not in vr.guarantee(experiment()).details()
    assert sentence in vr.guarantee(experiment(link="blocking")).details()
    assert sentence in vr.guarantee(experiment(link="blocking"), over={"latency": ["1ms", "1s"]}).details()


@pytest.mark.slow
@pytest.mark.parametrize(("name", "latency"), [("latency", "31ms"), ("bits without a network", "32ms")])
def test_compare_withholds_a_mispriced_bound(monkeypatch, name, latency):
    """Each case has its own network, since a comparison is cached."""
    unit, plant, *_ = FAULTS[name]
    plant(monkeypatch, Fraction(1, 2))
    (study,) = vr.compare([experiment(latency=latency).replace(steps=None, seeds=3)], jobs=1).studies
    assert study.outcome == "contradicted" and study.finding.endswith(unit)
    assert math.isnan(study.points[0].bound)


SENDS_TWICE = [False]


@pytest.mark.slow
def test_a_step_that_has_changed_since_its_runs_is_not_accused(monkeypatch):
    gd = get_method("gd")

    @vr.method(state=gd.state, hyper=gd.hyper)
    def reads_a_global(s, w, h, t):
        x = s.x - h.gamma * vr.mean(w, vr.grad(w, s.x))
        return gd.state(x - h.gamma * vr.mean(w, vr.grad(w, x)) if SENDS_TWICE[0] else x)

    answer = vr.guarantee(experiment().replace(method=reads_a_global, lr=0.3))
    before = answer.time_to(network={"latency": "1s"})["proved_seconds"]
    monkeypatch.setitem(globals(), "SENDS_TWICE", [True])
    assert answer.time_to(network={"latency": "1s"})["proved_seconds"] == before < math.inf


@pytest.mark.slow
def test_a_plan_for_a_method_proves_no_mispriced_time(monkeypatch):
    def plan():
        link = {name: NETWORK[name] for name in ("latency", "bandwidth", "compute")}
        return vr.plan("dd_ef_sgd", problem="quadratic(n=4, sigma2=0.1)", target=0.05, d=10**7, **link)

    assert math.isfinite(plan().optimum.seconds)
    scaled(step_price.StepPricer, "seconds_per_step")(monkeypatch, 1 / 2)
    with pytest.raises(vr.UsageError, match="no time is proved, since a step is priced at"):
        plan()
