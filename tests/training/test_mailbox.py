"""Faults on real processes: every rank gets an error that names the cause, and none hangs."""

import gc
import math
import os
import signal
import time
import weakref
from collections import defaultdict
from types import SimpleNamespace

import pytest
import torch
import torch.distributed as dist
from ranks import PATIENCE, delayed_top_k, network, on_ranks, train, weights
from waiting import wait_until

import verify_rates as vr
from verify_rates._training.exchange import channel, connection
from verify_rates._training.exchange import mailbox as mailbox_module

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
        mailbox_module.time = SimpleNamespace(monotonic=lambda: time.monotonic() + pause, sleep=time.sleep)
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


def test_on_macos_every_send_has_the_length_of_its_receive():
    lengths = [0, 1, 256, 257, 1280, 70_001, 3 * channel.FRAME_BYTES + 5]

    def job(rank):
        seen = defaultdict(set)

        def watch(name):
            plain = getattr(dist.ProcessGroupGloo, name)

            def watched(group, tensors, peer, tag):
                seen[tag].add(tensors[0].nbytes)
                return plain(group, tensors, peer, tag)

            setattr(dist.ProcessGroupGloo, name, watched)

        watch("send")
        watch("recv")
        channel.sys = SimpleNamespace(platform="darwin")
        mailbox, peer = mailbox_module.Mailbox(PATIENCE), 1 - rank
        messages = [(torch.arange(length) % 251).byte() for length in lengths]
        exchanges = [mailbox.begin([(peer, message)], [peer]) for message in messages]
        assert all(map(torch.equal, (mailbox.collect(exchange)[peer] for exchange in exchanges), messages))
        mailbox.close()
        assert len(seen) > 1 and all(len(sizes) == 1 for sizes in seen.values())
        return mailbox.channels[peer].bytes_sent

    assert max(on_ranks(2, job)) < sum(lengths) + 500 * len(lengths)


def test_long_and_short_messages_arrive_intact():
    least, most = channel.LONG_MESSAGE_BYTES, channel.LONG_FRAME_BYTES
    lengths = [least - 1, least, 0, most, most + 1, 7, (channel.POSTED_LONG_FRAMES + 1) * most]

    def job(rank):
        mailbox, peer = mailbox_module.Mailbox(PATIENCE), 1 - rank
        torch.manual_seed(0)
        messages = [torch.randint(256, [251], dtype=torch.uint8).repeat(size // 251 + 1)[:size] for size in lengths]
        exchanges = [mailbox.begin([(peer, message)], [peer]) for message in messages]
        return all(map(torch.equal, [mailbox.collect(exchange)[peer] for exchange in exchanges], messages))

    assert all(on_ranks(2, job))


def test_closing_waits_for_as_long_as_frames_leave(monkeypatch):
    clock, link = SimpleNamespace(now=0), SimpleNamespace(last_frame=0, close=lambda: None)

    def sleep(_):
        clock.now += 1
        link.last_frame = min(clock.now, 50)

    monkeypatch.setattr(mailbox_module, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    mailbox = mailbox_module.Mailbox(timeout=8)
    mailbox.channels, mailbox._threads = {1: link}, [SimpleNamespace(is_alive=lambda: True, join=lambda _: None)]
    mailbox.close()
    assert clock.now == 50 + 8 + 1


def test_a_rank_exits_while_the_other_waits_elsewhere():
    def job(rank):
        mailbox_module.EXIT_SECONDS = 0.1
        model = network()
        opt = vr.torch_optimizer("local_sgd", model.parameters(), {"lr": 0.1, "H": 9})
        train(model, opt, [rank], range(2))
        if rank == 1:
            opt._mailbox._at_exit()
        dist.barrier()
        if rank == 0:
            with pytest.raises(RuntimeError, match=r"rank 1 (has left|is lost)"):
                opt.finish()

    on_ranks(2, job)


@COLLECTIVES
def test_a_dropped_optimiser_frees_its_state_and_sockets(collective):
    def job(rank):
        model, before = network(), len(os.listdir("/dev/fd"))
        opt = delayed_top_k(model, collective=collective)
        train(model, opt, [rank], range(3))
        worker = weakref.ref(opt._worker)
        gc.disable()
        del opt
        assert worker() is None
        wait_until(lambda: len(os.listdir("/dev/fd")) == before)

    on_ranks(2, job)


def test_each_attempt_gets_new_keys_in_the_same_store():
    def job(rank):
        prefixes = []
        for late in range(3):
            time.sleep(0.1 * (rank == late))
            prefixes.append(connection._agree_on_prefix(dist.group.WORLD.get_group_store(), rank, 3, PATIENCE))
        return prefixes

    first, *others = on_ranks(3, job)
    assert others == [first, first] and len(set(first)) == 3
