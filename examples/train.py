"""Train a classifier of digits with delayed top-k or with DiLoCo.

torchrun --nproc-per-node 2 examples/train.py

With --checkpoints FOLDER it may be killed at any moment, and goes on from the newest whole checkpoint.
"""

import argparse
import os
from pathlib import Path

import torch
import torch.distributed as dist
from sklearn.datasets import load_digits

import verify_rates as vr

STEPS, EVALUATE_EVERY, BATCH, HELD_OUT = 300, 100, 32, 300

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--diloco", action="store_true", help="DiLoCo with AdamW, in place of delayed top-k")
parser.add_argument("--latency", help="one way, such as 40ms, or the output of ping")
parser.add_argument("--bandwidth", help="such as 100Mbit/s, or the output of iperf3")
parser.add_argument("--checkpoints", type=Path, help="a folder for them")
parser.add_argument("--resume", type=int, help="the step of a checkpoint, or 0 to start anew; by default the newest")
options = parser.parse_args()
if options.resume and not options.checkpoints:
    parser.error("--resume needs --checkpoints.")

# After a restart, torchrun's store still has the addresses of the dead ranks.  So this group connects only when it is
# first used.  That is after torch_optimizer, which waits until all ranks are back.
os.environ["TORCH_GLOO_LAZY_INIT"] = "1"
dist.init_process_group("gloo")
del os.environ["TORCH_GLOO_LAZY_INIT"]
rank, ranks = dist.get_rank(), dist.get_world_size()
pixels, labels = map(torch.tensor, load_digits(return_X_y=True))
images = pixels.float() / 16
own_rows = torch.arange(HELD_OUT + rank, len(images), ranks)

torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Linear(64, 256), torch.nn.ReLU(), torch.nn.Linear(256, 10))
if options.diloco:
    opt = vr.torch_optimizer("diloco", model.parameters(), {"lr": 3e-3, "weight_decay": 0.1, "H": 20})
else:
    opt = vr.torch_optimizer("dd_ef_sgd", model.parameters(), {"lr": 0.1, "tau": 2}, compressor="topk:3%")


def checkpoint(step: int) -> Path:
    """Each step has its own file, so a crash while saving leaves the earlier ones whole."""
    return options.checkpoints / f"step{step}-rank{rank}.pt"


def newest_step() -> int:
    """A mark on any host shows that all ranks have saved that step."""
    marks = options.checkpoints.glob("*.complete") if options.checkpoints else []
    step = torch.tensor(max((int(mark.stem) for mark in marks), default=0))
    dist.all_reduce(step, dist.ReduceOp.MAX)
    return int(step)


done = newest_step() if options.resume is None else options.resume
if done:
    opt.load_state_dict(torch.load(checkpoint(done), weights_only=True))
    if rank == 0:
        print(f"resuming after step {done}")

for step in range(done + 1, STEPS + 1):
    torch.manual_seed(step * ranks + rank)  # a resumed run draws the same batches
    rows = own_rows[torch.randint(len(own_rows), (BATCH,))]
    opt.zero_grad()
    torch.nn.functional.cross_entropy(model(images[rows]), labels[rows]).backward()
    opt.step()
    if step % EVALUATE_EVERY:
        continue
    with opt.averaged(), torch.no_grad():
        accuracy = (model(images[:HELD_OUT]).argmax(1) == labels[:HELD_OUT]).float().mean()
    if rank == 0:
        print(f"step {step}: held-out accuracy {accuracy:.1%}")
    if options.checkpoints:
        options.checkpoints.mkdir(parents=True, exist_ok=True)
        torch.save(opt.state_dict(), checkpoint(step))
        dist.barrier()
        (options.checkpoints / f"{step}.complete").touch()

opt.finish()
if rank == 0 and done < STEPS:
    print(opt.summary(options.latency, options.bandwidth))
dist.destroy_process_group()
