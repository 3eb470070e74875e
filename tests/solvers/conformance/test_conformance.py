"""conforms on real shapes, what it would have seen, Flower's own rounds, and its repairs."""

import itertools
from collections import deque
from functools import partial
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.method import REGISTRY, Method


@pytest.fixture(scope="module")
def torch():
    return pytest.importorskip("torch")


@pytest.fixture(scope="module")
def optax():
    return pytest.importorskip("optax")


@pytest.fixture(scope="module")
def server():
    return pytest.importorskip("flwr.server.strategy")


@pytest.fixture(scope="module")
def serverapp():
    return pytest.importorskip("flwr.serverapp.strategy")


def mean_gradient(x, w):
    return sum(w.grad(x, i) for i in w.own) / w.n


def descent(x, w, step_size=lambda t: 0.1, shift=0.0):
    for t in itertools.count():
        x = x - step_size(t) * (mean_gradient(x, w) + shift)
        yield x


def on_a_ring(x, w, is_ring=True):
    models = np.tile(x, (w.n, 1))
    while True:
        models = models - 0.1 * np.array([w.grad(models[i], i) for i in w.own])
        near = [np.roll(models, k, axis=0) for k in ((-1, 0, 1) if is_ring else range(w.n))]
        models = np.mean(near, axis=0)
        yield models


# --- the model -------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_decay_on_matrices_differs(torch):
    def code(parameters):
        groups = [{"params": [p], "weight_decay": 0.1 * (p.ndim > 1)} for p in parameters]
        return torch.optim.AdamW(groups, lr=0.001)

    answer = vr.conforms(code, "adam", {"gamma": 0.001})
    assert answer.step == 1 and "only in the matrices hidden.weight and head.weight" in answer.text


@pytest.mark.slow
def test_parameters_have_names(torch):
    def code(model):
        groups = [{"params": [p], "lr": 0.2 if "bias" in name else 0.1} for name, p in model.named_parameters()]
        return torch.optim.SGD(groups)

    assert "only in hidden.bias" in vr.conforms(code, "gd", {"gamma": 0.1}).text


@pytest.mark.slow
def test_a_loop_gets_named_tensors():
    def code(x0, w):
        x = w.tensors(x0)
        while True:
            gradient = w.mean_grad(dict(sorted(x.items())))
            x = {name: part - 0.1 * gradient[name] for name, part in x.items()}
            yield x

    assert vr.conforms(code, "gd", {"gamma": 0.1})


@pytest.mark.slow
def test_a_gradient_that_is_kept_without_a_copy_differs(torch):
    class Keeping(torch.optim.Optimizer):
        def __init__(self, parameters):
            super().__init__(parameters, {})

        @torch.no_grad()
        def step(self):
            for p in self.param_groups[0]["params"]:
                state = self.state[p]
                state["m"] = state["m"].mul_(0.9).add_(p.grad) if state else p.grad
                p -= 0.1 * state["m"]

    answer = vr.conforms(Keeping, "sgd_momentum", {"gamma": 0.1})
    assert answer.step == 2 and "written in place" in answer.text


@pytest.mark.slow
def test_code_for_vectors_still_runs_and_the_answer_says_so(torch):
    def code(parameters):
        torch.cat(parameters)
        return torch.optim.SGD(parameters, lr=0.1)

    answer = vr.conforms(code, "gd", {"gamma": 0.1})
    assert answer and "all tensors are vectors" in answer.text


@pytest.mark.exhaustive
def test_pytorchs_clipping_is_rescale(torch):
    class State(NamedTuple):
        x: vr.Shared

    class Hyper(NamedTuple):
        gamma: float
        c: float

    def step(s, w, h, t):
        return State(s.x - h.gamma * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 0, h.c))

    def code(parameters):
        def clip(*_):
            torch.nn.utils.clip_grad_norm_(parameters, 100.0)

        optimiser = torch.optim.SGD(parameters, lr=0.1)
        optimiser.register_step_pre_hook(clip)
        return optimiser

    clipped = Method("clipped", step, State, Hyper)
    assert vr.conforms(code, clipped, {"gamma": 0.1, "c": 100})
    assert vr.conforms(code, clipped, {"gamma": 0.1, "c": 101}).repair == {"c": 100}
    assert vr.conforms(partial(torch.optim.SGD, lr=0.1), clipped, {"gamma": 0.1, "c": 1e6}).step == 1


@pytest.mark.exhaustive
def test_muon(torch):
    def with_adamw(parameters):
        matrices, vectors = ([p for p in parameters if p.ndim == ndim] for ndim in (2, 1))
        return torch.optim.Muon(matrices, lr=0.02), torch.optim.AdamW(vectors)

    muon = partial(torch.optim.Muon, lr=0.02)
    assert "float64 in place of bfloat16" in vr.conforms(muon, "muon", {"gamma": 0.02, "wd": 0.1}).text
    assert vr.conforms(muon, "muon", {"gamma": 0.02}).repair == {"wd": 0.1}
    assert vr.conforms(muon, "muon", {"gamma": 0.02, "wd": 0.1, "nesterov": 0}).repair == {"nesterov": 1}
    assert vr.conforms(partial(muon, ns_steps=4), "muon", {"gamma": 0.02, "wd": 0.1}).step == 1
    assert vr.conforms(muon, "gd", {"gamma": 0.02}).step == 1
    answer = vr.conforms(with_adamw, "muon", {"gamma": 0.02, "wd": 0.1})
    assert answer and "not compared" in answer.text


@pytest.mark.exhaustive
def test_optax_gets_the_tree_of_flax(optax):
    import jax

    def kernels(tree):
        return jax.tree.map_with_path(lambda path, _: path[-1].key == "kernel", tree)

    answer = vr.conforms(optax.adamw(0.01, weight_decay=0.1, mask=kernels), "adam", {"gamma": 0.01})
    assert "only in the matrices" in answer.text
    assert vr.conforms(optax.contrib.muon(0.01), "adam", {"gamma": 0.01}).step == 1
    of_lists = optax.stateless(lambda gradients, _: [-0.1 * g for g in gradients])
    assert vr.conforms(of_lists, "gd", {"gamma": 0.1})


@pytest.mark.slow
def test_lookahead_in_a_chain(optax):
    code = optax.chain(optax.scale(0.5), optax.lookahead(optax.sgd(0.2), sync_period=4, slow_step_size=0.5))
    assert vr.conforms(code, "fedavg", {"gamma": 0.1, "H": 4, "alpha": 0.5}, n=1)


# --- a difference would have been seen -------------------------------------------------------------------------------


@pytest.mark.exhaustive
@pytest.mark.parametrize("dtype", ["float32", "bfloat16"])
def test_a_decay_below_rounding_is_found_in_doubles(torch, dtype):
    code = partial(torch.optim.AdamW, lr=1e-4)
    answer = vr.conforms(code, "adam", {"gamma": 1e-4}, dtype=dtype)
    assert not answer and answer.repair == {"wd": 0.01}
    assert vr.conforms(code, "adam", {"gamma": 1e-4, "wd": 0.01}, dtype=dtype)


@pytest.mark.slow
def test_code_that_keeps_float32_is_inconclusive_on_a_small_decay():
    def code(x, w, gamma):
        x, m, v = x.astype(np.float32), 0, 0
        for t in itertools.count(1):
            g = mean_gradient(x, w)
            m, v = 0.9 * m + 0.1 * g, 0.999 * v + 0.001 * g * g
            x = x - gamma * m / (1 - 0.9**t) / (np.sqrt(v / (1 - 0.999**t)) + 1e-8)
            yield x

    answer = vr.conforms(partial(code, gamma=1e-5), "adam", {"gamma": 1e-5})
    assert not answer and answer.step is None and "wd" in answer.blind
    assert answer.text.startswith("inconclusive") and "weight decay" in answer.text
    assert vr.conforms(partial(code, gamma=0.01), "adam", {"gamma": 0.01})


@pytest.mark.slow
def test_float32_is_advised_only_for_code_that_rounds():
    def code(x, w):
        while True:
            x = x - (0.1 * mean_gradient(x, w)).astype(np.float32)
            yield x

    assert "dtype='float32'" in vr.conforms(code, "gd", {"gamma": 0.1}).text
    assert vr.conforms(code, "gd", {"gamma": 0.1}, dtype="float32")
    text = vr.conforms(partial(descent, shift=1e-6), "gd", {"gamma": 0.1}).text
    assert "the constant -1e-07" in text and "float32" not in text


def delayed(x, w, gamma, tau=16):
    waiting = deque()
    while True:
        waiting.append(mean_gradient(x, w))
        x = x - gamma * waiting.popleft() if len(waiting) > tau else x
        yield x


@pytest.mark.slow
def test_a_run_reaches_past_the_delay():
    hyper = {"gamma": 0.01, "tau": 16}
    assert vr.conforms(partial(delayed, gamma=-0.1), "delayed_sgd", hyper).step == 17
    assert vr.conforms(partial(delayed, gamma=0.01), "delayed_sgd", hyper)
    short = vr.conforms(partial(delayed, gamma=-0.1), "delayed_sgd", hyper, steps=12)
    assert not short and short.blind == ("gamma", "tau") and "steps=60" in short.text


@pytest.fixture
def warming():
    class State(NamedTuple):
        x: vr.Shared

    class Hyper(NamedTuple):
        gamma: float
        warmup: int

    @vr.method(state=State, hyper=Hyper)
    def warming(s, w, h, t):
        return State(s.x - (h.gamma / 10 if t < h.warmup else h.gamma) * vr.mean(w, vr.grad(w, s.x)))

    yield warming
    del REGISTRY["warming"]


@pytest.mark.exhaustive
def test_a_run_reaches_past_a_warm_up(warming):
    assert vr.conforms(descent, warming, {"gamma": 1, "warmup": 100}).step == 101
    assert vr.conforms(descent, "gd", {"gamma": lambda t: 0.1 if t < 100 else 0.01}).step == 101
    assert not vr.conforms(descent, warming, {"gamma": 1, "warmup": 10**6}, steps=20, n=1)
    assert not vr.conforms(descent, "gd", {"gamma": lambda t: 0.1 if t < 100 else 0.01}, steps=101)


@pytest.mark.slow
def test_a_late_change_of_the_code_alone_is_seen():
    assert vr.conforms(partial(descent, step_size=lambda t: 0.1 if t < 100 else 0.01), "gd", {"gamma": 0.1}).step == 101


@pytest.mark.slow
def test_a_ring_is_told_from_an_average():
    hyper, average = {"gamma": 0.1}, partial(on_a_ring, is_ring=False)
    assert "with 20 workers" in vr.conforms(on_a_ring, "local_sgd", hyper).text
    assert vr.conforms(on_a_ring, "gossip_sgd", hyper, topology="ring")
    assert vr.conforms(average, "gossip_sgd", hyper, topology="ring").step == 1
    assert vr.conforms(average, "gossip_sgd", hyper, topology="ring", n=3).blind == ("the topology",)
    assert vr.conforms(average, "gossip_sgd", hyper, topology="complete", n=3)


@pytest.mark.slow
def test_a_hyper_parameter_without_effect_is_named(torch):
    answer = vr.conforms(partial(torch.optim.Adam, lr=0.01), "adam", {"gamma": 0.01})
    assert answer and "decoupled has no effect" in answer.text


@pytest.mark.slow
def test_a_wide_tolerance_is_inconclusive():
    assert vr.conforms(partial(descent, step_size=lambda t: 0.105), "gd", {"gamma": 0.1}, tolerance=0.5).blind
    assert vr.conforms(descent, "gd", {"gamma": 0.1}, tolerance=0.5)


# --- Flower ----------------------------------------------------------------------------------------------------------

LOCAL = {"gamma": 0.1, "H": 2}


def averaging(server, combine):
    from flwr.common import ndarrays_to_parameters, parameters_to_ndarrays

    class Strategy(server.FedAvg):
        def aggregate_fit(self, server_round, results, failures):
            results = sorted(results, key=lambda result: int(result[0].cid))
            counts = np.array([reply.num_examples for _, reply in results])
            models = [parameters_to_ndarrays(reply.parameters) for _, reply in results]
            layers = [np.tensordot(combine(counts), parts, 1) for parts in zip(*models, strict=True)]
            return ndarrays_to_parameters(layers), {}

    return Strategy()


@pytest.mark.parametrize(
    ("weights", "conforms", "said"),
    [
        (lambda counts: counts / counts.sum(), True, "weighs the clients"),
        (lambda counts: np.ones(len(counts)) / len(counts), True, "ignores"),
        (lambda counts: np.ones(len(counts)) / counts.sum(), False, "differs"),
        (lambda counts: counts[::-1] / counts.sum(), False, "unequal numbers of examples"),
    ],
)
@pytest.mark.slow
def test_numbers_of_examples(server, weights, conforms, said):
    answer = vr.conforms(averaging(server, weights), "local_sgd", LOCAL)
    assert bool(answer) == conforms and said in answer.text


@pytest.mark.exhaustive
def test_a_strategy_samples_its_clients(server, serverapp):
    for strategy in (server.FedAvg(fraction_fit=0.25), serverapp.FedAvg(fraction_train=0.25)):
        assert "2 of 3 clients take part" in vr.conforms(strategy, "local_sgd", LOCAL).text
        assert vr.conforms(strategy, "fedavg", LOCAL | {"p": 0.25})
        assert not vr.conforms(strategy, "fedavg", LOCAL | {"p": 0.5})


@pytest.mark.slow
def test_clients_start_from_the_model_that_is_sent(server, serverapp):
    class Stale(serverapp.FedAvg):
        kept = None

        def configure_train(self, server_round, model, config, grid):
            sent, self.kept = self.kept or model, model
            return super().configure_train(server_round, sent, config, grid)

    class OlderStale(server.FedAvg):
        kept = None

        def configure_fit(self, number, model, manager):
            sent, self.kept = self.kept or model, model
            return super().configure_fit(number, sent, manager)

    assert [vr.conforms(strategy, "local_sgd", LOCAL).step for strategy in (Stale(), OlderStale())] == [2, 2]


@pytest.mark.slow
def test_a_strategy_gets_the_clients_that_it_waits_for(server):
    strategy = server.FedAvg(min_fit_clients=5, min_available_clients=5)
    assert "steps of 5 workers" in vr.conforms(strategy, "local_sgd", LOCAL).text
    assert "lowered to 2" in vr.conforms(strategy, "local_sgd", LOCAL, n=2).text


@pytest.mark.slow
def test_a_trimmed_mean_is_no_average(serverapp):
    assert "with 20 workers" in vr.conforms(serverapp.FedTrimmedAvg(), "local_sgd", LOCAL).text


@pytest.mark.slow
def test_what_the_clients_ignore_is_named(server):
    assert "proximal_mu" in vr.conforms(server.FedProx(proximal_mu=0.1), "local_sgd", LOCAL, n=2).text


@pytest.mark.slow
def test_cancellation_is_no_difference(server):
    from flwr.common import ndarrays_to_parameters

    strategy = server.FedAdam(initial_parameters=ndarrays_to_parameters([]))
    hyper = {"gamma": 0.01, "eta": 0.1, "eps": 1e-9, "v0": 0, "corrected": 2}
    assert vr.conforms(strategy, "fedadam", hyper, n=3)
    assert vr.conforms(strategy, "fedadam", hyper | {"eps": 1.1e-9}, n=3).step == 1


# --- repairs and messages --------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "compressor"), [("diloco", None), ("muloco", None), ("loscar", "randk:16"), ("gd_pair", None)]
)
def test_code_that_differs_gets_an_answer(method, compressor):
    assert vr.conforms(descent, method, {"gamma": 0.3}, compressor=compressor).step is not None


@pytest.mark.slow
def test_code_gets_the_masks_of_the_method():
    def code(x, w):
        models = np.tile(x, (w.n, 1))
        while True:
            models = models - 0.1 * np.array([w.grad(models[i], i) for i in w.own])
            sent = np.array([w.compress(models[i], i) for i in w.own])
            models = models + sent.mean(axis=0) - sent
            yield models

    assert vr.conforms(code, "loscar", {"gamma": 0.1}, compressor="randk:16")
    with pytest.raises(vr.UsageError, match="uses masked"):
        vr.conforms(code, "loscar", {"gamma": 0.1})


@pytest.mark.slow
def test_a_repair_is_a_value_that_the_switch_has(torch):
    hyper = {"gamma": 0.001, "wd": 0.1, "decoupled": 1}
    assert vr.conforms(partial(torch.optim.Adam, lr=0.001), "adam", hyper).repair == {"wd": 0.0}


@pytest.mark.slow
def test_numbers_that_differ_are_printed_so(torch):
    text = vr.conforms(partial(torch.optim.SGD, lr=0.001, weight_decay=1e-4), "gd", {"gamma": 0.001}).text
    assert "is 0.9999999, not 1. A weight decay" in text and "float32" not in text
    text = vr.conforms(partial(descent, step_size=lambda t: 0.10000002), "gd", {"gamma": 0.1}).text
    assert "gamma=0.10000002" in text
