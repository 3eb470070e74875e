"""The kernels for CUDA give the results of PyTorch's operations on a CPU.

Without a GPU, Triton's interpreter runs the same kernels on the host.
"""

import math
import os
import sys
import warnings

import numpy as np
import pytest
import torch
import torch.distributed as dist
from ranks import on_ranks
from shipped import shipped
from torch.testing import assert_close
from trainable import TRAINABLE, question, through_a_file

import verify_rates as vr
from verify_rates._training import cuda_loops, fusion, optimizer
from verify_rates._training.loops import FORMULAS
from verify_rates._training.values import Value

pytestmark = pytest.mark.slow

DILOCO = {"lr": 0.05, "H": 8, "alpha": 0.3, "beta": 0.5}


def use_kernels():
    """Return the device on which this rank's optimisers use them from now on."""
    warnings.filterwarnings("error", ".*not fused")
    cuda_loops.BLOCK = 32
    if torch.cuda.is_available():
        return "cuda"
    os.environ["TRITON_INTERPRET"] = "1"
    for name in [name for name in sys.modules if name.startswith("triton") and "._C" not in name]:
        del sys.modules[name]  # it reads that variable when it is imported
    np.seterr(all="ignore")
    optimizer.fuser_for = fusion.fuser_with_triton
    return "cpu"


def start(device, name, hyper, dtype=torch.float32, **options):
    torch.manual_seed(0)
    tensors = [torch.randn(shape, dtype=dtype).to(device).requires_grad_() for shape in [(8, 9), (5,), ()]]
    return tensors, vr.torch_optimizer(name, tensors, hyper, **options)


def take_steps(tensors, opt, count, rank=0):
    for _ in range(count):
        for tensor in tensors:
            tensor.grad = (tensor.detach() - rank).sin()
        opt.step()
    return torch.cat([tensor.detach().cpu().flatten() for tensor in tensors])


@pytest.mark.exhaustive(in_ci=["diloco", "streaming_diloco", "dd_ef_sgd", "loscar"])
@pytest.mark.parametrize("name", TRAINABLE)
def test_two_ranks_train_resume_and_finish_as_on_a_cpu(name):
    hyper, parts = question(shipped()[name])
    hyper = shipped()[name].hyper._field_defaults | hyper
    if "topology" in parts and "degree" in hyper:
        hyper["degree"] = 1  # on a ring of two

    def run(rank, device):
        tensors, opt = start(device, name, hyper, torch.float64, **parts)
        take_steps(tensors, opt, 5, rank)
        opt.load_state_dict(through_a_file(opt.state_dict()))
        own = take_steps(tensors, opt, 4, rank)
        opt.finish()
        return own, take_steps(tensors, opt, 0)

    def job(rank):
        warnings.filterwarnings("ignore", "the outer step|a compressed message")
        warnings.filterwarnings("error", ".*changed outside")
        assert_close(run(rank, "cpu"), run(rank, use_kernels()))

    on_ranks(2, job)


@pytest.mark.parametrize("collective", ["direct", "gloo"])
def test_training_under_nccl_is_as_on_a_cpu(collective):
    """NCCL takes one rank for each GPU.  The script's own collectives go on between the optimiser's steps."""
    if not (count := min(2, torch.cuda.device_count())):
        pytest.skip("needs a GPU")

    def run(rank, device):
        tensors, opt = start(device, "diloco", DILOCO, torch.float64, collective=collective)
        take_steps(tensors, opt, 11, rank)
        dist.all_reduce(ranks := torch.ones((), device="cuda"))
        assert ranks.item() == count
        own = take_steps(tensors, opt, 7, rank)
        opt.finish()
        return own, take_steps(tensors, opt, 0)

    on_ranks(count, lambda rank: assert_close(run(rank, "cpu"), run(rank, use_kernels())), backend="nccl")


def test_a_local_step_does_not_wait_for_the_gpu():
    if not torch.cuda.device_count():
        pytest.skip("needs a GPU")

    def job(rank):
        tensors, opt = start(use_kernels(), "diloco", DILOCO)
        take_steps(tensors, opt, DILOCO["H"] + 2, rank)
        torch.cuda.set_sync_debug_mode("error")
        for _ in range(4):
            opt.step()

    on_ranks(2, job)


def test_each_formula_agrees_on_special_numbers():
    def run(device):
        special = torch.tensor([0.0, -0.0, 0.3, -2.0, 7.0, 1e-30, math.inf, -math.inf, math.nan], device=device)
        a, b = (Value(v[None].contiguous()) for v in torch.cartesian_prod(special, special).T)
        x = torch.ones(81, requires_grad=True, device=device)
        operations = vr.torch_optimizer("gd", [x], {"lr": 0.1})._worker.operations
        operands = {"clip": [a, 0.5], "neg": [a], "sqrt": [a], "sign": [a]}
        values = {op: operations.apply(op, operands.get(op, [a, b])) for op in FORMULAS}
        return {op: value.get().cpu() for op, value in values.items()}

    on_ranks(1, lambda rank: assert_close(run("cpu"), run(use_kernels()), equal_nan=True))


def test_odd_tensors_groups_decay_and_missing_gradients():
    def run(device, dtype, is_transposed):
        torch.manual_seed(0)
        first, odd = torch.randn(5, 9).to(device), torch.randn(7, 9).to(device, dtype)
        first, odd = first.requires_grad_(), (odd.T if is_transposed else odd).requires_grad_()
        groups = [{"params": [first]}, {"params": [odd], "lr": 0.02, "weight_decay": 0.1}]
        opt = vr.torch_optimizer("sgd_momentum", groups, {"lr": 0.1, "weight_decay": 0.5})
        for t in range(4):
            first.grad, odd.grad = torch.randn(9).to(device).expand(5, 9), odd.detach().cos() if t % 2 else None
            opt.step()
        return first.cpu(), odd.cpu()

    def job(rank):
        kinds = [(torch.float32, False), (torch.float32, True), (torch.bfloat16, False)]
        expected, device = [run("cpu", *kind) for kind in kinds], use_kernels()
        assert_close([run(device, *kind) for kind in kinds], expected)

    on_ranks(1, job)


def test_an_edit_and_a_nan_are_reported_and_a_kept_state_stays():
    def job(rank):
        tensors, opt = start(use_kernels(), "diloco", DILOCO)
        take_steps(tensors, opt, 2)
        kept = opt.state_dict()["weights"][1:]
        before = kept.clone()
        take_steps(tensors, opt, 2)
        assert kept.equal(before)
        tensors[0].data.view(torch.int32)[7, 3] ^= 1
        with pytest.warns(match="changed outside"):
            opt.step()
            opt.state_dict()
        tensors[1].grad[4] = math.nan
        with pytest.warns(match="not finite in step 6; its weights still are"):
            opt.step()
            opt.finish()

    on_ranks(1, job)
