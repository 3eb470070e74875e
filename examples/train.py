"""Train a classifier of digits with delayed top-k or with DiLoCo.

torchrun --nproc-per-node 2 examples/train.py
"""

import argparse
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
parser.add_argument("--resume", type=int, default=0, help="the step of a checkpoint that all ranks have")
options = parser.parse_args()
if options.resume and not options.checkpoints:
    parser.error("--resume needs --checkpoints.")

dist.init_process_group("gloo")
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


if options.resume:
    opt.load_state_dict(torch.load(checkpoint(options.resume), weights_only=True))

for step in range(options.resume + 1, STEPS + 1):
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
        options.checkpoints.mkdir(exist_ok=True)
        torch.save(opt.state_dict(), checkpoint(step))

opt.finish()
if rank == 0:
    print(opt.summary(options.latency, options.bandwidth))
dist.destroy_process_group()
