"""Run a function on several real processes over loopback.  They are forked from one that has loaded PyTorch."""

import gc
import multiprocessing
import os
import tempfile
import traceback

import cloudpickle
import numpy as np
import torch
import torch.distributed as dist
from shipped import shipped

import verify_rates as vr
from verify_rates._training import fusion, loops

PATIENCE = 300  # seconds, after which a rank counts as hanging
CONTEXT = multiprocessing.get_context("forkserver")
OUR_MODULES = ["verify_rates._training.optimizer", *(method.step.__module__ for method in shipped().values())]
CONTEXT.set_forkserver_preload(["torch._dynamo", "pytest", *OUR_MODULES])


def _main(job, rank, n, store, pipe, backend):
    gc.freeze()  # or each process would copy the libraries' memory while it looks for garbage
    os.environ["GLOO_SOCKET_IFNAME"] = os.environ["NCCL_SOCKET_IFNAME"] = "lo"
    torch.set_num_threads(1)
    if backend == "nccl":
        torch.cuda.set_device(rank)
    dist.init_process_group(backend, init_method=f"file://{store}", rank=rank, world_size=n)
    try:
        result = cloudpickle.loads(job)(rank)
    except Exception as error:
        traceback.print_exc()
        result = error
    pipe.send_bytes(cloudpickle.dumps(result))
    pipe.recv()  # it stays until all have answered


def on_ranks(n, job, lost=(), fails=False, backend="gloo"):
    """What ``job(rank)`` returns on each rank that is not lost.  With ``fails``, the texts of their errors."""
    with tempfile.TemporaryDirectory() as folder:
        pipes = [CONTEXT.Pipe() for _ in range(n)]
        arguments = [(cloudpickle.dumps(job), rank, n, f"{folder}/store", pipes[rank][1], backend) for rank in range(n)]
        processes = [CONTEXT.Process(target=_main, args=given) for given in arguments]
        for process, (_, far_end) in zip(processes, pipes, strict=True):
            process.start()
            far_end.close()
        try:
            results = []
            for rank in sorted(set(range(n)) - set(lost)):
                assert pipes[rank][0].poll(PATIENCE), f"rank {rank} hangs"
                results.append(cloudpickle.loads(pipes[rank][0].recv_bytes()))
        finally:
            for process in processes:
                process.kill()
                process.join()
    assert all(isinstance(result, Exception) == fails for result in results), results
    return list(map(str, results)) if fails else results


def fuse_uncompiled():
    """Let a rank fuse even a small model.  Python runs the loops, since compiling them all would take minutes."""
    fusion.LEAST_WEIGHTS, fusion.LONGEST_PIECE = 0, 20
    np.seterr(all="ignore")  # the checksum overflows on purpose
    loops.kept = lambda **options: lambda loop: loop


def network(seed=0, dtype=torch.float64):
    torch.manual_seed(seed)
    return torch.nn.Sequential(torch.nn.Linear(6, 8), torch.nn.Tanh(), torch.nn.Linear(8, 3)).to(dtype)


def loss_of(model, rank, t):
    inputs = torch.randn(5, 6, generator=torch.Generator().manual_seed(100 * t + rank)).to(next(model.parameters()))
    return (model(inputs) - inputs[:, :3]).square().mean()


def train(model, opt, ranks, steps, scheduler=None):
    """A plain loop on the mean loss of these ranks' batches."""
    for t in steps:
        opt.zero_grad()
        for rank in ranks:
            (loss_of(model, rank, t) / len(ranks)).backward()
        opt.step()
        if scheduler:
            scheduler.step()
    return weights(model)


def weights(model):
    return torch.cat([p.detach().flatten() for p in model.parameters()])


def delayed_top_k(model, **options):
    return vr.torch_optimizer("dd_ef_sgd", model.parameters(), {"lr": 0.1, "tau": 2}, compressor="topk:10%", **options)
