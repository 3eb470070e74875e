"""Plans, comparisons, traffic and summaries charge the bytes that the optimiser sends."""

import warnings

import numpy as np
import pytest
import torch
from ranks import on_ranks
from shipped import shipped
from trainable import question

import verify_rates as vr
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.settings import Choice
from verify_rates.theory._time_complexity.step_price import StepPricer

pytestmark = pytest.mark.slow

SHAPE, D = (512, 256), 512 * 256
HEADERS = 0.015  # their largest share in a message; the scales of 8 bits have twice as much
BYTE_A_SECOND = {"latency": 0, "bandwidth": 8}
CASES = {
    "adam": {},
    "diloco": {"compressed": 0, "alpha": 0.3, "beta": 0},
    "co2": {},
    "local_sgd": {},
    "scaffold": {},  # its control variates are not rounded
    "streaming_diloco": {},
    "dd_ef_sgd": {"compressor": "topk:30%"},  # longer than a rounded vector, and yet gathered
    "ef_sgd": {"compressor": "topk:60%"},  # it travels as a whole vector in float32
    "cgd": {"compressor": "identity"},
    "loscar": {},
    "mt_dao": {"K_1": 2, "K_2": 4},  # its moments keep 16 bits
}


def bytes_per_step(optimizer, x, steps):
    """Over so many steps, after as many others."""
    totals = []
    for _ in range(2):
        for _ in range(steps):
            x.grad = torch.randn(SHAPE)
            optimizer.step()
        optimizer.state_dict()  # it waits for the replies under way
        totals.append(optimizer._direct.bytes_sent)
    optimizer.finish()
    return (totals[1] - totals[0]) / steps


@pytest.mark.exhaustive(in_ci=["diloco-int8", "scaffold-bfloat16", "ef_sgd-int8", "dd_ef_sgd-bfloat16"])
@pytest.mark.parametrize("dtype", ["bfloat16", "int8"])
@pytest.mark.parametrize("name", CASES)
def test_all_prices_charge_the_bytes_that_are_sent(name, dtype):
    method, wire_dtype = shipped()[name], getattr(torch, dtype)
    hyper, parts = question(method, **CASES[name])

    def job(rank):
        warnings.simplefilter("ignore")
        x = torch.nn.Parameter(torch.randn(SHAPE))
        optimizer = vr.torch_optimizer(name, [x], hyper, wire_dtype=wire_dtype, **parts)
        sent = bytes_per_step(optimizer, x, 4)
        return sent, optimizer.summary(**BYTE_A_SECOND).predicted_seconds_per_step if rank == 0 else None

    sent, (in_summary, *_) = zip(*on_ranks(3, job), strict=True)
    exchange = {"n": 3, "collective": "direct", **parts}
    in_traffic = vr.traffic(name, hyper, d=D, dtype_bits=8 * wire_dtype.itemsize, **exchange).up_per_step / 8
    assert [np.mean(sent), in_summary] == pytest.approx(2 * [in_traffic], rel=HEADERS)

    network = StepPricer(compute=0, size=f"{D}:{dtype}", **BYTE_A_SECOND, **exchange)
    costs, choice = Costs(method, network, dict), Choice({key: hyper[key] for key in hyper.keys() - {"gamma"}})
    assert costs.bits_per_step(choice)[0] / 8 == pytest.approx(in_traffic)
    assert costs.seconds_per_step(Link(**BYTE_A_SECOND), choice) == pytest.approx(in_traffic)


@pytest.mark.parametrize(("name", "more"), [("fedavg", {}), ("ef21_pp", {"compressor": "topk:3000"})])
def test_a_rank_whose_coin_shows_tails_sends_no_zeros(name, more):
    hyper, d = {"p": 0.25} | ({} if more else {"H": 1}), 30_000

    def job(rank):
        x = torch.nn.Parameter(torch.randn(d))
        optimizer, totals = vr.torch_optimizer(name, [x], {"lr": 0.1} | hyper, **more), []
        for _ in range(151):
            x.grad = torch.randn(d)
            optimizer.step()
            optimizer.state_dict()
            totals.append(optimizer._direct.bytes_sent)
        optimizer.finish()
        return np.diff(totals)

    sent, exchange = np.array(on_ranks(3, job)), {"n": 3, "collective": "direct", **more}
    in_traffic = vr.traffic(name, hyper, d=d, **exchange).up_per_step / 8
    seconds = vr.timeline(name, hyper, compute=0, size=4 * d, **BYTE_A_SECOND, **exchange).seconds_per_step
    for by_step, expected in ((sent.mean(axis=0), in_traffic), (sent.max(axis=0), seconds)):
        assert by_step.mean() == pytest.approx(expected, abs=3 * by_step.std() / len(by_step) ** 0.5)


def test_a_comparison_counts_a_warm_up_on_the_same_exchange():
    """An all-reduce among four sends 1.5 vectors.  They enter the frozen squares, so they are not rounded."""
    network = StepPricer(compute=0, size="1024:bf16", n=4, collective="direct", compressor="topk:1", **BYTE_A_SECOND)
    costs, choice = Costs(shipped()["one_bit_adam"], network, dict), Choice({"warmup": 2})
    sent, _ = costs.bits(choice, np.arange(4))
    assert np.diff(sent) == pytest.approx([1.5 * 32 * 1024, 1.5 * 32 * 1024, 3 * (32 + 10)])
    assert costs.seconds(Link(**BYTE_A_SECOND), choice, 3) == pytest.approx(sent[3] / 8)


@pytest.mark.exhaustive(in_ci=["3-0.2-8"])
@pytest.mark.parametrize(("n", "megabits", "bits"), [(2, 1, 8), (3, 0.2, 8), (2, 0.08, 8)])
def test_the_printed_line_exchanges_within_the_advised_delay(n, megabits, bits):
    compute, bandwidth = 0.3, 1e6 * megabits
    plan = vr.plan(n=n, latency=0, bandwidth=bandwidth, size=f"{D}:fp32", compute=compute)
    advice, line = plan.utilisation.advice, str(plan).partition("and use:")[2].strip()

    def job(rank):
        warnings.simplefilter("error", UserWarning)
        model = torch.nn.Linear(*SHAPE[::-1], bias=False)
        optimizer = eval(line, {"vr": vr, "torch": torch, "model": model, "lr": 1e-3})
        return advice.batches * bytes_per_step(optimizer, model.weight, advice.batches)

    seconds = 8 * max(on_ranks(n, job)) / bandwidth / advice.fragments
    assert advice.bits == bits and advice.delay - 1 < seconds / compute <= advice.delay
