"""The compiled passes give the results of PyTorch's operations, and overwrite nothing that somebody still needs."""

import collections
import copy
import math
import warnings
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest
import torch
from ranks import fuse_uncompiled, loss_of, network, on_ranks, train, weights
from torch.testing import assert_close
from torch.utils._pytree import tree_leaves

import verify_rates as vr
from verify_rates._training import buffers, fusion, loops
from verify_rates._training.loops import FORMULAS
from verify_rates._training.values import Value

pytestmark = pytest.mark.slow

DILOCO = {"lr": 0.05, "H": 3, "alpha": 0.3, "beta": 0.5}


@pytest.fixture(autouse=True)
def fuse_small_models(monkeypatch):
    monkeypatch.setattr(fusion, "LEAST_WEIGHTS", 0)
    monkeypatch.setattr(fusion, "LONGEST_PIECE", 20)


def unfused(run):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(fusion, "LEAST_WEIGHTS", math.inf)
        return run()


def started(steps, name="diloco", hyper=DILOCO):
    model = network(dtype=torch.float32)
    opt = vr.torch_optimizer(name, model.parameters(), hyper)
    train(model, opt, [0], range(steps))
    return model, opt


def test_each_formula_agrees_on_special_numbers():
    special = torch.tensor([0.0, -0.0, 0.3, -2.0, 7.0, 1e-42, math.inf, -math.inf, math.nan])

    def run():
        a, b = (Value(v[None].contiguous()) for v in torch.cartesian_prod(special, special).T)
        operations = vr.torch_optimizer("gd", [torch.ones(81, requires_grad=True)], {"lr": 0.1})._worker.operations
        operands = {"clip": [a, 0.5], "neg": [a], "sqrt": [a], "sign": [a]}
        values = {op: operations.apply(op, operands.get(op, [a, b])) for op in FORMULAS}
        return {op: value.get() for op, value in values.items()}

    assert_close(run(), unfused(run), equal_nan=True)


ODD_TENSORS = {
    "plain": lambda first: torch.randn(7, 9),
    "transposed": lambda first: torch.randn(7, 9).T,
    "strided": lambda first: torch.randn(90)[::2],
    "bfloat16": lambda first: torch.randn(50).bfloat16(),
    "scalar": lambda first: torch.randn(()),
    "tied": lambda first: first,
}


@pytest.mark.filterwarnings("ignore:.*(duplicate parameters|changed outside)")
@pytest.mark.parametrize("decoupled", [False, True])
@pytest.mark.parametrize("kind", ODD_TENSORS)
def test_odd_tensors_groups_decay_and_missing_gradients(kind, decoupled):
    def run():
        torch.manual_seed(0)
        first, last = torch.randn(5, 9, requires_grad=True), torch.randn(30, requires_grad=True)
        odd = ODD_TENSORS[kind](first).requires_grad_()
        groups = [{"params": [first, odd]}, {"params": [last], "lr": 0.02, "weight_decay": 0.1}]
        hyper = {"lr": 0.1, "weight_decay": 0.5, "decoupled_weight_decay": decoupled}
        opt = vr.torch_optimizer("sgd_momentum", groups, hyper)
        opt.grad_scale = torch.tensor(4.0)
        for t in range(4):
            first.grad, odd.grad = torch.randn(9).expand(5, 9), torch.randn_like(odd)
            last.grad = torch.randn(30).to_sparse() if t % 2 else None
            opt.step()
        return first, odd, last

    assert_close(run(), unfused(run))


EDITS = {
    "last bit": lambda p: p.data.view(torch.int32)[5, 3].bitwise_xor_(1),
    "two signs": lambda p: p.data[0, :2].neg_(),
    "swap": lambda p: p.data[0].copy_(p.data[0].flip(0)),
    "new memory": lambda p: setattr(p, "data", p.data.T.contiguous().T / 2),
}


@pytest.mark.parametrize("then", ["zero_grad", "state_dict", "eval"])
@pytest.mark.parametrize("steps", [3, 4], ids=["while x is y", "within a round"])
@pytest.mark.parametrize("edit", EDITS)
def test_any_edit_is_noticed_and_changes_only_x(edit, steps, then):
    def run():
        model, opt = started(steps)
        EDITS[edit](model[0].weight)
        with pytest.warns(match="changed outside"):
            getattr(opt, then)()
            opt.train()
            return train(model, opt, [0], range(4))

    assert_close(run(), unfused(run))


def test_an_edit_that_the_method_refuses_stays_in_the_model():
    model, opt = started(2, "nesterov", {"lr": 0.1, "beta": 0.5})
    model[2].bias.data[1] = 7
    with pytest.raises(vr.UsageError, match="changed outside"):
        opt.step()
    assert model[2].bias[1] == 7


@pytest.mark.parametrize("keep", [torch.Tensor.detach, torch.Tensor.share_memory_])
def test_a_kept_state_never_changes_and_looking_changes_nothing(keep):
    def tensors_of(opt):
        return [item for item in tree_leaves(opt.state_dict()) if isinstance(item, torch.Tensor)]

    warnings.filterwarnings("error", ".*changed outside")
    model, opt = started(4)
    kept = list(map(keep, tensors_of(opt)))
    copies = copy.deepcopy(kept)
    train(model, opt, [0], range(4, 7))
    with opt.averaged():
        pass
    train(model, opt, [0], range(7, 10))
    assert_close((kept, tensors_of(opt)), (copies, tensors_of(started(10)[1])), rtol=0, atol=0)


def test_a_checkpoint_of_format_1_goes_on():
    hyper, options, state = torch.load(Path(__file__).parents[1] / "data" / "optimizer_1.pt")["dd_ef_sgd"]

    def run():
        model = network()
        opt = vr.torch_optimizer("dd_ef_sgd", model.parameters(), hyper, **options)
        opt.load_state_dict(state)
        return train(model, opt, [0], range(5)), opt.summary().delta

    assert_close(run(), unfused(run))


def test_autograd_sees_the_step_and_a_nan_is_reported():
    model, opt = started(1)
    loss = loss_of(model, 0, 0)
    model[2].bias.grad[2] = math.nan
    with pytest.warns(match="begins here"):
        opt.step()
    with pytest.raises(RuntimeError, match="modified by an inplace operation"):
        loss.backward()


def test_threads_do_not_change_the_bits(monkeypatch):
    monkeypatch.setattr(loops, "LONGEST_SERIAL", 0)

    def run(threads):
        monkeypatch.setattr(torch, "get_num_threads", lambda: threads)
        return weights(started(5)[0])

    assert run(1).equal(run(3))


@pytest.mark.parametrize(("name", "fields"), [("diloco", "y u m v"), ("co2_adam", "y u m v q")])
def test_two_ranks_hold_only_their_state_and_one_message(name, fields):
    def job(rank):
        buffers.np, buffers.LEAST_ENTRIES = Mock(wraps=np, uint8=np.uint8), 1000
        fuse_uncompiled()
        x = torch.ones(1000, requires_grad=True)
        opt = vr.torch_optimizer(name, [x], DILOCO | {"weight_decay": 0.1, "decoupled_weight_decay": True})
        exchanges = opt._mailbox._exchanges
        for _ in range(9):
            x.grad = torch.randn_like(x) + rank
            opt.step()
            opt._mailbox.wait(lambda: all(one.is_complete for one in exchanges.values() if one.has_begun))
        return buffers.np.empty.call_count, x.detach()

    (count, x), (_, other) = on_ranks(2, job)
    assert count == len(fields.split()) + 1
    assert x.equal(other)


def test_ranks_must_edit_shared_weights_alike():
    def job(rank):
        fuse_uncompiled()
        model, opt = started(2, "gd", {"lr": 0.1})
        model[2].bias.data[1] = rank
        opt.step()

    assert all("in different ways" in text for text in on_ranks(2, job, fails=True))


def test_rounded_messages_agree_and_resume():
    def run(rank, pause=None):
        model = network()
        opt = vr.torch_optimizer("co2", model.parameters(), DILOCO, wire_dtype=torch.int8)
        for t in range(12):
            if t == pause:
                opt.load_state_dict(opt.state_dict())
            train(model, opt, [rank], [t])
        opt.finish()
        return weights(model)

    def job(rank):
        plain = run(rank)
        fuse_uncompiled()
        assert_close(fused := run(rank), plain)
        return fused.equal(run(rank, pause=7))

    assert all(on_ranks(2, job))


@pytest.mark.parametrize("view", [torch.detach, torch.t, lambda v: v[-1], lambda v: v[:, 2]])
def test_parameters_with_a_common_entry_are_refused(view):
    v = torch.ones(4, 6)
    with pytest.raises(vr.UsageError, match="share their memory"):
        vr.torch_optimizer("gd", map(torch.nn.Parameter, [v, view(v)]), {"lr": 0.1})


def test_a_gradient_may_become_another_weight_in_the_middle_of_a_run():
    a, b = (torch.full((4,), value, requires_grad=True) for value in (3.0, 5.0))
    opt = vr.torch_optimizer("local_sgd", [a, b], {"lr": 0.5, "H": 9})
    a.grad, b.grad = torch.ones(4), torch.ones(4)
    for _ in range(2):
        opt.step()
    for _ in range(2):
        a.grad, b.grad = b.detach(), a.detach()  # those of the loss <a, b>
        opt.step()
    assert (a == -1.5).all() and (b == 3).all()


def test_parameters_may_interleave():
    v = torch.ones(4, 6)
    halves = list(map(torch.nn.Parameter, v.chunk(2, dim=1)))
    opt = vr.torch_optimizer("gd", halves, {"lr": 0.5})
    sum(halves).sum().backward()
    opt.step()
    assert (v == 0.5).all()


@pytest.mark.parametrize("is_fused", [False, True])
def test_a_longer_overlap_takes_no_more_vectors(is_fused):
    def count_vectors(tau):
        buffers.np, buffers.LEAST_ENTRIES = Mock(wraps=np, uint8=np.uint8), 100
        buffers.spare = collections.deque()
        x = torch.ones(100, requires_grad=True)
        x.grad = torch.randn(100)
        opt = vr.torch_optimizer("streaming_diloco", [x], {"lr": 0.01, "H": 16, "tau": tau, "parts": 1})
        for _ in range(48):
            opt.step()
        return buffers.np.empty.call_count

    def job(rank):
        if is_fused:
            fuse_uncompiled()
        return count_vectors(2), count_vectors(14)

    ((short, long),) = on_ranks(1, job)
    assert short == long
