"""The checkpoints of the release 1.5.0 go on to the weights that it reached.

Two ranks saved them in the middle of a round.  They name the nodes of the step's graph, so a change to the tracer or
to these steps needs a migration.
"""

from pathlib import Path

import pytest
import torch
from ranks import fuse_uncompiled, network, on_ranks, train
from torch.testing import assert_close

import verify_rates as vr

pytestmark = pytest.mark.slow

FOLDER = Path(__file__).parents[1] / "data" / "released" / "1.5.0"


def assert_resumes(name, rank, load):
    stored = torch.load(FOLDER / "optimizer_2.pt", weights_only=True)[rank][name]
    model = network(1)
    opt = vr.torch_optimizer(name, model.parameters(), stored["hyper"], **stored["options"])
    load(opt, stored["state"])
    later = train(model, opt, [rank], range(7, 14))
    opt.finish()
    assert_close(later, stored["later weights"], rtol=0, atol=1e-5)  # its batches have float32


@pytest.mark.parametrize("is_fused", [False, True])
@pytest.mark.parametrize("name", ["dd_ef_sgd", "diloco", "co2"])
def test_a_state_dict(name, is_fused):
    def job(rank):
        if is_fused:
            fuse_uncompiled()
        assert_resumes(name, rank, lambda opt, state: opt.load_state_dict(state))

    on_ranks(2, job)


def test_a_distributed_checkpoint():
    def load(opt, _):
        import torch.distributed.checkpoint as dcp

        dcp.load({"opt": opt}, checkpoint_id=FOLDER / "distributed_checkpoint")

    on_ranks(2, lambda rank: assert_resumes("co2", rank, load))
