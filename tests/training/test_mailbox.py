"""Faults on real processes: every rank gets an error that names the cause, and none hangs."""

import math
import os
import signal
import time
from types import SimpleNamespace

import pytest
import torch
import torch.distributed as dist
from ranks import PATIENCE, delayed_top_k, loss_of, network, on_ranks, train, weights
from waiting import wait_until

import verify_rates as vr
from verify_rates._training import mailbox as mailbox_module

pytestmark = pytest.mark.slow

COLLECTIVES = pytest.mark.parametrize("collective", ["direct", "gloo"])


def assert_all_say(words, job, n=3, lost=()):
    for error in on_ranks(n, job, lost, fails=True):
        assert words in error


def hasten_silence(mailbox, peer):
    """Double this peer's silence at each poll.  The others keep their long timeout, however slow they are."""
    count = mailbox._count_silence

    def count_faster(seconds):
        mailbox.channels[peer].silence *= 2
        count(seconds)

    mailbox._count_silence = count_faster


@COLLECTIVES
@pytest.mark.parametrize(("fate", "words"), [(signal.SIGKILL, "rank 1 is lost"), (signal.SIGSTOP, "from rank 1 for")])
def test_a_dead_or_silent_rank_is_named(fate, words, collective):
    def job(rank):
        model = network()
        opt = vr.torch_optimizer("gd", model.parameters(), {"lr": 0.1}, collective=collective)
        train(model, opt, [rank], range(4))
        if rank == 1:
            os.kill(os.getpid(), fate)
        if fate == signal.SIGSTOP:
            hasten_silence(opt._mailbox, peer=1)
        train(model, opt, [rank], range(9))

    assert_all_say(words, job, lost=[1])


def test_a_rank_that_waits_sends_heartbeats():
    """Rank 1 waits until rank 0 has heard it twice, since the first frame may be its message."""

    def job(rank):
        mailbox = mailbox_module.Mailbox(timeout=PATIENCE)
        if rank == 0:
            for _ in range(2):
                mailbox.channels[1].silence = 1.0
                wait_until(lambda: mailbox.channels[1].silence == 0)
        else:
            mailbox_module.HEARTBEATS = math.inf  # one at each poll, in this process only
        return list(mailbox.collect(mailbox.begin([(1 - rank, mailbox_module.NOTHING)], [1 - rank])))

    assert on_ranks(2, job) == [[1], [0]]


def test_a_common_pause_is_no_fault():
    def job(rank):
        model = network()
        opt = delayed_top_k(model)
        train(model, opt, [rank], range(3))
        opt.state_dict()  # it waits for the messages under way
        pause = 2 * opt._mailbox.timeout
        mailbox_module.time = SimpleNamespace(monotonic=lambda: time.monotonic() + pause)  # in this process only
        if rank == 0:  # it waits for one poll, in which rank 1 is still silent
            opt._mailbox.wait(iter([False, True]).__next__)
        dist.barrier()
        train(model, opt, [rank], range(5))
        opt.finish()
        return weights(model)

    assert torch.equal(*on_ranks(2, job))


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"method": "cgd", "hyper": {"lr": 0.1}}, "the method (dd_ef_sgd against cgd)"),
        ({"hyper": {"lr": 0.1, "tau": 3}}, "tau (2.0 against 3.0)"),
        ({"hyper": {"lr": 0.2, "tau": 2}}, "lr ([0.1] against [0.2])"),
        ({"parameters": [torch.zeros(3, 2, requires_grad=True)]}, "the shapes"),
        ({"compressor": "topk:2"}, "the compressor"),
        ({"collective": "gloo"}, "collective"),
        ({"seed": 1}, "seed"),
    ],
)
def test_ranks_that_differ_at_the_start(change, words):
    usual = {"method": "dd_ef_sgd", "hyper": {"lr": 0.1, "tau": 2}, "compressor": "topk:1"}
    usual["parameters"] = [torch.zeros(2, 3, requires_grad=True)]
    assert_all_say(
        f"rank 1 differ in {words}", lambda rank: vr.torch_optimizer(**usual | (change if rank else {})), n=2
    )


@COLLECTIVES
@pytest.mark.parametrize("H", [1, 100])
def test_loaders_of_unequal_length(H, collective):
    def job(rank):
        model = network()
        opt = vr.torch_optimizer("local_sgd", model.parameters(), {"lr": 0.1, "H": H}, collective=collective)
        train(model, opt, [rank], range(4 if rank == 2 else 5))
        opt.finish()

    assert_all_say("rank 2 finishes after 4 steps", job)


@COLLECTIVES
def test_a_finished_run_leaves_no_socket(collective):
    def job(rank):
        model, before = network(), len(os.listdir("/dev/fd"))
        opt = delayed_top_k(model, collective=collective)
        train(model, opt, [rank], range(3))
        opt.finish()
        return len(os.listdir("/dev/fd")) - before

    assert on_ranks(2, job) == [0, 0]


@pytest.mark.parametrize(("listing", "words"), [("parameters", "different orders"), ("named_parameters", "the names")])
def test_parameters_in_another_order(listing, words):
    def job(rank):
        parameters = list(getattr(torch.nn.LayerNorm(3), listing)())
        vr.torch_optimizer("gd", parameters[::-1] if rank else parameters, {"lr": 0.1})

    assert_all_say(words, job, n=2)


def test_schedulers_that_differ():
    def job(rank):
        model = network()
        opt = delayed_top_k(model)
        train(model, opt, [rank], range(9), torch.optim.lr_scheduler.StepLR(opt, 3 + rank))

    assert_all_say("different learning rates", job)


@pytest.mark.parametrize("loads", [lambda rank: rank, lambda rank: 2 * rank], ids=["another step", "another run"])
def test_checkpoints_that_do_not_belong_together(loads):
    def job(rank):
        states = []
        for _ in range(2):
            model = network()
            opt = delayed_top_k(model)
            for t in range(2):
                train(model, opt, [rank], [t])
                states.append(opt.state_dict())
        opt.load_state_dict(states[loads(rank)])
        train(model, opt, [rank], [0])

    assert_all_say("checkpoints of", job, n=2)


@pytest.mark.parametrize("wraps_first", [True, False])
def test_a_ddp_wrapper(wraps_first):
    def job(rank):
        model = network()
        opt = None if wraps_first else delayed_top_k(model)
        wrapped = torch.nn.parallel.DistributedDataParallel(model)
        train(wrapped, opt or delayed_top_k(wrapped), [rank], [0])

    assert_all_say("DistributedDataParallel", job, n=2)


def test_a_grad_scaler_may_only_skip_on_all_ranks():
    def job(rank, overflowing):
        model, scaler = network(dtype=torch.float32), torch.amp.GradScaler("cpu")
        opt = vr.torch_optimizer("gd", model.parameters(), {"lr": 0.1})
        for t in range(4):
            opt.zero_grad()
            scaler.scale(loss_of(model, rank, t) * (1e38 if t == 1 and rank in overflowing else 1)).backward()
            if t == 2:
                scaler.unscale_(opt)
            scaler.step(opt)
            scaler.update()
        return weights(model)

    assert_all_say("rank 1 has its GradScaler skip", lambda rank: job(rank, [1]), n=2)
    model = network(dtype=torch.float32)
    right = train(model, torch.optim.SGD(model.parameters(), 0.1), [0, 1], [0, 2, 3])
    torch.testing.assert_close(on_ranks(2, lambda rank: job(rank, [0, 1])), [right, right])
