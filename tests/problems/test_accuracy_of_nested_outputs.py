"""The accuracy of a module is that of a plain loop, whatever else it returns and whatever PyTorch's default format."""

from types import SimpleNamespace

import pytest
import torch
from torch import nn

import verify_rates as vr

pytestmark = pytest.mark.slow


class WithMore(nn.Linear):
    def forward(self, x):
        logits = super().forward(x)
        cache = SimpleNamespace(attention=SimpleNamespace(layers=[SimpleNamespace(keys=2 * logits)]))
        return {"logits": logits, "past_key_values": cache, "weights": self.parameters()}


def penalised(outputs, labels):
    penalty = torch.cat([weight.ravel() for weight in outputs["weights"]]).square().sum()
    return nn.functional.cross_entropy(outputs["logits"], labels, label_smoothing=0.1) + 1e-3 * penalty


def require_plain_accuracy(module, loss, as_targets):
    inputs = torch.randn(90, 6, generator=torch.Generator().manual_seed(0))
    labels = inputs[:, :3].argmax(1)
    training, test = ((inputs[rows], as_targets(labels[rows])) for rows in (slice(60), slice(60, 90)))
    problem = vr.torch_problem(module, loss, [training], held_out=test)
    runs = vr.simulate("sgd", problem, {"lr": 0.5}, steps=5, measures="held_out_accuracy")
    weight, bias = torch.tensor(runs.final["x"][0], dtype=inputs.dtype).split([18, 3])
    expected = ((inputs[60:] @ weight.reshape(3, 6).T + bias).argmax(1) == labels[60:]).double().mean()
    assert runs.values["held_out_accuracy"][0, -1] == pytest.approx(float(expected))


def test_a_deep_cache_and_a_generator_among_the_outputs():
    require_plain_accuracy(WithMore(6, 3), penalised, lambda labels: labels)


def test_one_hot_labels_if_the_default_is_float64():
    torch.set_default_dtype(torch.float64)
    try:
        module = nn.Sequential(nn.Linear(6, 3), nn.LogSoftmax(1))
        require_plain_accuracy(module, nn.KLDivLoss(reduction="batchmean"), lambda labels: torch.eye(3)[labels])
    finally:
        torch.set_default_dtype(torch.float32)
