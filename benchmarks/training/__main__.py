"""Hold torch_optimizer against its prices, a hand-written loop and PyTorch's own methods.

python benchmarks/training            overhead, lines, prices, race and report
python benchmarks/training PART ...   some of these, or the tuning, whose stored outcome the race uses

It needs Linux, 8 GB of memory and an idle machine.  The slow network needs root, iproute2, ping and iperf3.
The race and its tuning read their text with the program bible, of Debian's package bible-kjv.
The report renews the figure and the tables of docs/findings/training.md, but not its prose.
"""

import argparse
import os
import shutil

os.environ["OMP_NUM_THREADS"] = "1"  # a pool of threads would not survive a fork

import lines
import overhead
import prices
import race
import report
import torch
import tuning
from results import write_rows

import verify_rates as vr

MEASUREMENTS = {
    "tuning": tuning.tune,
    "overhead": overhead.measure,
    "lines": lines.measure,
    "prices": prices.measure,
    "race": race.measure,
}
TOOLS = ("ip", "tc", "sysctl", "ping", "iperf3")


def load_lazy_imports() -> None:
    """Otherwise every rank would load them, on its clock and in its memory."""
    x = torch.ones(2, requires_grad=True)
    optimizer = vr.torch_optimizer("dd_ef_sgd", [x], {"lr": 0.1}, compressor="topk:1")
    optimizer.zero_grad()
    x.grad = torch.ones(2)
    optimizer.step()
    optimizer.finish()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", default=["overhead", "lines", "prices", "race", "report"])
    parts = parser.parse_args().parts
    if unknown := set(parts) - {*MEASUREMENTS, "report"}:
        parser.error(f"there is no part {min(unknown)!r}; choose from {', '.join(MEASUREMENTS)} and report.")
    if {"prices", "race"} & set(parts) and (os.geteuid() or not all(map(shutil.which, TOOLS))):
        parser.error(f"the slow network needs root and the programs {', '.join(TOOLS)}.")
    if {"tuning", "race"} & set(parts) and not shutil.which("bible"):
        parser.error("the race's text needs the program bible, of Debian's package bible-kjv.")
    load_lazy_imports()
    for part in parts:
        if part == "report":
            report.write()
        else:
            write_rows(part, MEASUREMENTS[part]())


if __name__ == "__main__":
    main()
