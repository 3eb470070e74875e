"""Messages in 16 or 8 bits: they lose no small update, take the bytes that are charged, and resume bit for bit."""

import itertools
import math
import threading
import warnings
from types import SimpleNamespace
from typing import NamedTuple

import pytest
import torch
from ranks import PATIENCE, fuse_uncompiled, on_ranks
from shipped import shipped
from trainable import question, through_a_file
from waiting import wait_until

import verify_rates as vr
from verify_rates._training.exchange import collectives
from verify_rates._training.exchange.mailbox import Mailbox
from verify_rates._training.exchange.rounding import Rounding
from verify_rates.solvers._wire.formats import Formats, number_bits

pytestmark = pytest.mark.slow

SHORT = [torch.int8, torch.bfloat16, torch.float16]
SPACING = {torch.int8: 1 / 127, torch.bfloat16: 2**-7, torch.float16: 2**-10}  # relative to the largest entry
START = torch.linspace(0.5, 1.5, 1000, dtype=torch.float64)
SMALL_RATE = 1e-5  # all steps together move a weight by less than its spacing in bfloat16
CLOSE = 0.05  # of the distance moved: a few spacings of 8 bits, whereas rounded weights miss it many times


def normal(count, seed):
    return torch.randn(count, generator=torch.Generator().manual_seed(seed))


def rounded(v, dtype, seed=0):
    rounding = Rounding(dtype, (seed,))
    return rounding.decode(rounding.encode(v), len(v), v.dtype)


@pytest.mark.parametrize("dtype", SHORT)
def test_rounding_is_unbiased(dtype):
    v, copies = normal(128, 0), 2500
    errors = (rounded(v.repeat(copies), dtype).view(copies, -1) - v) / (SPACING[dtype] * v.abs().max())
    assert errors.abs().max() <= 1
    assert errors.mean(0).abs().max() < 4 * 0.5 / math.sqrt(copies)  # four standard errors


@pytest.mark.parametrize("dtype", SHORT)
@pytest.mark.parametrize("count", [0, 1, 129])
def test_zeros_stay_and_divergence_shows(dtype, count):
    assert rounded(torch.zeros(count), dtype).equal(torch.zeros(count))
    for entry in (math.inf, -math.inf, math.nan):
        assert not rounded(torch.tensor([*count * [1.0], entry]), dtype)[-1].isfinite()


def test_the_theorem_of_a_rounded_run():
    """The figures of the reference.  Entries halfway between two levels have the largest variance."""
    worst = torch.tensor([127, *127 * [0.5]]), torch.full([128], 1 + 2**-8)
    for v, dtype, omega in zip(worst, SHORT[:2], (0.002, 2**-16), strict=True):
        assert 0.98 * omega < (rounded(v, dtype) - v).square().sum() / v.square().sum() <= omega
    hyper = {"gamma": 0.05, "H": 2, "adam": 0, "alpha": 1, "beta": 0}
    setting = {"mu": 0.1, "sigma2": 1, "zeta2_star": 1, "workers": 8}
    assert round(vr.rate("diloco", hyper, **setting).floor, 4) == 0.0363
    assert round(vr.rate("diloco", hyper | {"compressed": 3}, omega=0.002, **setting).floor, 4) == 0.0364


@pytest.mark.parametrize("n", [2, 5])
def test_sums_of_many_pieces(n):
    def job(rank):
        collectives.PIECE, collectives.WINDOW_BYTES = 2**13, 2**15
        collectives.LONG_FRAME_BYTES = 2**15
        direct, sums = collectives.Direct(Mailbox(PATIENCE)), []
        for dtype in (None, *SHORT):
            for count in (0, 1, 25 * 2**13 + 1):
                rows = torch.stack([j * normal(count, j) for j in range(n)])  # rank 0 has only zeros
                before, v = direct.bytes_sent, rows[rank].clone()
                assert direct.total(v, Rounding(dtype, (rank,)))() is v
                tolerance = 2 * SPACING.get(dtype, 2**-22) * rows.abs().amax(1).sum() if count else 0
                assert ((v - rows.sum(0)).abs() <= tolerance).all()
                sums.append(v)
            bits = 8 * (direct.bytes_sent - before) / (2 * (1 - 1 / n) * count)
            charged = number_bits(8 * (dtype or v.dtype).itemsize)
            assert bits == pytest.approx(charged, rel=0.01) if rank else bits < 0.51 * charged
        direct.gather(collectives.NOTHING)()
        return torch.cat(sums)

    first, *others = on_ranks(n, job)
    assert all(map(first.equal, others))


MILD_OUTER = {"diloco": {"alpha": 0.3, "beta": 0}, "decoupled_diloco": {"alpha": 0.3, "beta": 0.5}}  # for a delay


def move(method, rank, *legs, sizes=1.0, **changes):
    """How far the weights move.  Each leg has a format and its steps, and resumes from the one before."""
    method = shipped()[method] if isinstance(method, str) else method
    hyper, parts = question(method, **{"gamma": SMALL_RATE, "compressed": 0} | changes)
    hyper |= MILD_OUTER.get(method.name, {})
    state = None
    for dtype, steps in legs:
        x = START.clone().requires_grad_()
        opt = vr.torch_optimizer(method, [x], hyper, wire_dtype=dtype, **parts)
        if state:
            opt.load_state_dict(state)
        for t in steps:
            x.grad = sizes * (x.detach() + normal(len(x), 100 * t + rank))
            opt.step()
        state = through_a_file(opt.state_dict())
        if dtype is None:  # as version 1.4 wrote it
            del state["state"][0][f"rank {rank}"][0]["worker"]["wire"]
        opt.finish()
    return x.detach() - START


def assert_close(moved, exact):
    assert 0 < (moved - exact).norm() < CLOSE * exact.norm()


IN_CI = ["co2", "local_sgd", "loscar"]
OTHERS = "co2_adam diloco streaming_diloco lasgd fedavg slowmo local_momentum decoupled_diloco aet_sgd"


@pytest.mark.exhaustive(in_ci=IN_CI)
@pytest.mark.parametrize("name", IN_CI + OTHERS.split())
def test_small_updates_arrive_and_a_run_resumes(name):
    def job(rank):
        warnings.filterwarnings("error", ".*all its bits")
        exact, straight = (move(name, rank, (dtype, range(24))) for dtype in (None, torch.int8))
        assert_close(straight, exact)
        assert move(name, rank, (torch.int8, range(9)), (torch.int8, range(9, 24))).equal(straight)
        assert_close(move(name, rank, (None, range(9)), (torch.bfloat16, range(9, 24))), exact)
        return straight

    first, *others = on_ranks(3, job)
    assert all(map(first.equal, others))


def test_steps_in_place_leave_the_common_weights_alone():
    def job(rank):
        plain = {name: move(name, rank, (torch.int8, range(20))) for name in ("co2", "local_sgd", "lasgd", "loscar")}
        fuse_uncompiled()
        for name, moved in plain.items():
            assert move(name, rank, (torch.int8, range(9)), (torch.int8, range(9, 20))).equal(moved)

    on_ranks(2, job)


class State(NamedTuple):
    x: vr.PerWorker
    z: vr.Shared
    copy: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


def elastic(pull):
    @vr.method(state=State, hyper=Hyper, start=("x", "z"))
    def elastic_averaging(s, w, h, t):
        x = s.x - h.gamma * vr.grad(w, s.x) - 0.1 * (s.x - vr.spread(w, s.z))
        return State(x, 0.9 * s.z + pull(s, w) if t > 0 else s.z, 0.1 * s.x)

    return elastic_averaging


def test_no_factor_hides_the_weights():
    multiples = [
        lambda s, w: vr.mean(w, 0.1 * s.x),
        lambda s, w: vr.total(w, s.x / 20),
        lambda s, w: vr.mean(w, s.x - 0.9 * vr.spread(w, s.z)) - 0.9 * vr.mean(w, s.x - vr.spread(w, s.z)),
        lambda s, w: vr.mean(w, s.x / 10 - vr.spread(w, s.z)) + s.z,
    ]
    other_forms = [
        lambda s, w: vr.mean(w, s.copy),
        lambda s, w: vr.mean(w, vr.clip(w, 0.1 * s.x, 0.12)),
        lambda s, w: vr.mean(w, 0.1 * (s.x - vr.part(w, s.x, 0, 2))),
    ]

    def job(rank):
        def both(pull):
            return [move(elastic(pull), rank, (dtype, range(20))) for dtype in (torch.bfloat16, None)]

        for pull in multiples:
            assert_close(*both(pull))
        for pull in other_forms:
            with pytest.warns(UserWarning, match="all its bits.*holds the weights"):
                assert torch.equal(*both(pull))

    on_ranks(2, job)


def mime_step(s, w, h, t):
    g = vr.grad(w, s.x)
    mean = vr.mean(w, g)
    z = 0.5 * s.z + vr.times(w, mean, mean)
    return s._replace(x=s.x - h.gamma * vr.divide(w, g + vr.spread(w, mean), vr.spread(w, vr.sqrt(w, z))), z=z)


def sign_step(s, w, h, t):
    return s._replace(x=s.x - h.gamma * vr.spread(w, vr.sign(w, vr.mean(w, vr.grad(w, s.x)))))


def scaled_sum_step(s, w, h, t):
    z = 1.0 * s.z + vr.mean(w, vr.grad(w, s.x))
    return s._replace(x=s.x - h.gamma * vr.spread(w, z), z=z)


@pytest.mark.parametrize(("step", "bits"), [(mime_step, 16), (sign_step, 16), (scaled_sum_step, 32)])
def test_a_delicate_mean_of_a_users_step_keeps_more_bits(step, bits):
    method = vr.method(state=State, hyper=Hyper, start=("x",))(step)
    assert set(Formats(method, method.hypers(gamma=0.1), 8).dense_bits()) == {bits}


@pytest.mark.parametrize("name", ["mt_dao", "adam"])
def test_adams_moments_keep_their_small_entries(name):
    def job(rank):
        sizes = 10.0 ** -(torch.arange(len(START)) % 6)
        exact = move(name, rank, (None, range(12)), sizes=sizes)
        for dtype in (torch.int8, torch.float16):
            assert_close(move(name, rank, (dtype, range(12)), sizes=sizes), exact)

    on_ranks(2, job)


def test_control_variates_keep_their_exact_sum():
    def job(rank):
        for name in ("scaffold", "scaffnew", "tamuna"):
            with pytest.warns(UserWarning, match="all its bits.*running sum"):
                assert move(name, rank, (torch.int8, range(12))).equal(move(name, rank, (None, range(12))))

    on_ranks(2, job)


def test_rounded_gossip_keeps_the_sum():
    @vr.method(state=State, hyper=Hyper)
    def trades(s, w, h, t):
        g = vr.grad(w, s.x)
        return s._replace(x=s.x - h.gamma * (g - vr.gossip(w, g)))

    mean_move, _ = on_ranks(2, lambda rank: move(trades, rank, (torch.int8, range(9)), gamma=0.1))
    assert mean_move.abs().max() < 100 * torch.finfo(torch.float64).eps


def test_a_rank_does_not_wait_for_a_late_mean_of_weights():
    def job(rank):
        x = START.clone().requires_grad_()
        opt = vr.torch_optimizer("co2", [x], {"lr": 0.1, "H": 1, "tau": 2, "beta": 0}, wire_dtype=torch.int8)
        for t in range(6):
            if t == (2 if rank else 4):
                torch.distributed.barrier()
            x.grad = normal(len(x), rank).double()
            opt.step()
        own = x.detach().clone()
        opt.finish()
        return own

    assert torch.equal(*on_ranks(2, job))


@pytest.mark.parametrize(("round_trip", "megabytes"), [(0.001, 8), (0.024, 30)])
def test_a_long_link_is_filled_before_any_answer_comes(round_trip, megabytes):
    """At 10 Gbit/s, 24 ms hold 30 MB."""

    def job(rank):
        collectives.time = SimpleNamespace(monotonic=itertools.count(step=round_trip).__next__)
        direct, v = collectives.Direct(Mailbox(PATIENCE)), torch.ones(10**7)
        direct.fit_window(v.nbytes)
        if rank == 0:
            wait = direct.total(v)
            wait_until(lambda: direct.bytes_sent > 1e6 * (megabytes - 2))
            assert direct.bytes_sent < 1e6 * (megabytes + 1)
        torch.distributed.barrier()
        assert ((direct.total(v) if rank else wait)() == 2).all()
        return [sum(len(frame) for frame, _ in list(posted)) for posted in direct.mailbox.channels[1 - rank]._posted]

    for posted in on_ranks(2, job):
        assert min(posted) > 1e6 * (megabytes - 3)


def test_messages_pass_while_a_sum_is_rounded():
    def job(rank):
        direct, has_passed = collectives.Direct(Mailbox(PATIENCE)), threading.Event()

        class Slow(Rounding):
            def decode(self, *arguments):
                assert has_passed.wait(PATIENCE / 10)
                return super().decode(*arguments)

        wait = direct.total(torch.ones(3), Slow())
        assert direct.gather_data(rank) == [0, 1] and not wait.has_arrived()
        has_passed.set()
        return wait().tolist()

    assert on_ranks(2, job) == 2 * [[2, 2, 2]]
