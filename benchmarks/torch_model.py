"""Time and memory of DiLoCo on a PyTorch model, against a plain PyTorch loop.

Every case has its own process.  It needs Linux, and 2 GB of memory.

python benchmarks/torch_model.py [--docs]
"""

import argparse
import os
import resource
import sys
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

os.environ.setdefault("OMP_NUM_THREADS", "1")
sys.path.append(str(Path(__file__).parents[1] / "tests" / "support"))

import torch
from page import origin, write_section
from small_transformer import CONTEXT, Transformer, next_token_loss, plain_diloco, random_texts

import verify_rates as vr

STEPS, BATCH, H = 24, 32, 8
CASES = [(144, 4, "float32"), (288, 4, "float32"), (288, 8, "float32"), (288, 4, "float64")]  # width, workers, format
TEXT = f"""## PyTorch models

{{origin}} Both sides use one thread.
DiLoCo with H = {H} trains a transformer for {STEPS} steps, on batches of {BATCH} sequences of {CONTEXT} tokens.
Our time is the whole call of `simulate`, and memory is the rise of the process's peak.

| parameters | workers | format | plain loop, CPU ms a step | ours | ratio | memory, MB | \
bytes for each worker and parameter |
| --- | --- | --- | --- | --- | --- | --- | --- |
{{rows}}"""


def peak_bytes() -> int:
    return 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


def milliseconds_a_step(run: Callable[[], object]) -> float:
    began = time.process_time()
    run()
    return 1000 * (time.process_time() - began) / STEPS


def row(width: int, workers: int, dtype: str) -> str:
    torch.manual_seed(0)
    module = Transformer(width).to(getattr(torch, dtype))
    held_out, *clients = random_texts([BATCH] + [1000] * workers)
    before = peak_bytes()
    problem = vr.torch_problem(module, next_token_loss, clients, batch=BATCH, held_out=held_out)
    hyper = {"gamma": 1e-3, "H": H}
    ours = milliseconds_a_step(lambda: vr.simulate("diloco", problem, hyper, steps=STEPS, every=STEPS))
    memory = peak_bytes() - before
    plain = milliseconds_a_step(
        lambda: plain_diloco(module, next_token_loss, clients, batch=BATCH, steps=STEPS, **hyper)
    )
    times = f"{plain:.0f} | {ours:.0f} | {ours / plain:.2f}"
    return (
        f"| {problem.d:,} | {workers} | {dtype} | {times} | {memory / 1e6:.0f} | {memory / workers / problem.d:.0f} |"
    )


def warm_row(case: tuple[int, int, str]) -> str:
    row(4, 1, case[2])  # both sides import on their first call
    return row(*case)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--docs", action="store_true", help="write the section of benchmarks/README.md")
    options = parser.parse_args()
    with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        text = TEXT.format(rows="\n".join(pool.map(warm_row, CASES)), origin=origin(__file__))
    print(text)
    if options.docs:
        write_section(text)


if __name__ == "__main__":
    main()
