"""The guide's example under torchrun, and programs that end without ``finish``."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import torch
from ranks import PATIENCE

pytestmark = pytest.mark.slow

EXAMPLE = Path(__file__).parents[2] / "examples" / "train.py"


def torchrun(*arguments):
    on_loopback = ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", "--local-addr=127.0.0.1"]
    command = [sys.executable, "-m", "torch.distributed.run", *on_loopback, "--nproc-per-node=2", *arguments]
    environment = os.environ | {"GLOO_SOCKET_IFNAME": "lo"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    return done.stdout


@pytest.mark.exhaustive(in_ci=["top-k"])
@pytest.mark.parametrize("options", [[], ["--diloco"]], ids=["top-k", "diloco"])
def test_the_example_learns_and_resumes(options, tmp_path):
    printed = torchrun(EXAMPLE, *options, "--checkpoints", tmp_path, "--latency=1ms", "--bandwidth=1Gbit/s")
    assert float(re.search(r"step 300: held-out accuracy (.*)%", printed)[1]) > 85
    assert "the price on this network" in printed
    last = tmp_path / "step300-rank1.pt"
    straight = torch.load(last)["weights"]
    last.unlink()
    torchrun(EXAMPLE, *options, "--checkpoints", tmp_path, "--resume=200")
    assert torch.equal(torch.load(last)["weights"], straight)


def test_a_program_without_finish_ends_cleanly(tmp_path):
    (program := tmp_path / "program.py").write_text(EXAMPLE.read_text().replace("opt.finish()", ""))
    assert "step 300" in torchrun(program)
