"""The held-out accuracy of a PyTorch model equals that of a plain loop on the same weights."""

from __future__ import annotations

import math

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError

with later():
    import torch
    from torch import nn
    from torch.nn import functional

pytestmark = pytest.mark.slow
ROWS, FEATURES, CLASSES, PADDING = 41, 4, 3, -100


def accuracy_of(module, loss, inputs, labels, **options):
    options = {"held_out": (inputs, labels)} | options
    problem = vr.torch_problem(module, loss, [(inputs, labels)], batch=8, **options)
    runs = vr.simulate("sgd", problem, {"lr": 0.1}, steps=1, measures="held_out_accuracy")
    return runs.values["held_out_accuracy"][0, 0]


def share(is_right):
    return pytest.approx(is_right.double().mean().item(), abs=1e-12)


@pytest.fixture
def X():
    torch.manual_seed(0)
    return torch.randn(ROWS, FEATURES)


@pytest.mark.parametrize(
    "loss",
    [
        lambda scores, labels: functional.cross_entropy(scores, labels, weight=torch.tensor([1.0, 5.0, 0.1])),
        lambda scores, labels: functional.nll_loss(scores.log_softmax(1), labels),
        lambda scores, labels: functional.multi_margin_loss(scores, labels),
    ],
)
def test_the_largest_score_names_the_class(X, loss):
    module, y = nn.Sequential(nn.Linear(FEATURES, CLASSES), nn.Dropout(0.5)), torch.randint(CLASSES, (ROWS,))
    assert accuracy_of(module, loss, X, y) == share(module.eval()(X).argmax(1) == y)


@pytest.mark.parametrize("loss", ["CrossEntropyLoss", "MSELoss"])
def test_labels_may_be_one_hot(X, loss):
    module, y = nn.Linear(FEATURES, CLASSES), torch.randint(CLASSES, (ROWS,))
    assert accuracy_of(module, getattr(nn, loss)(), X, functional.one_hot(y).float()) == share(module(X).argmax(1) == y)


@pytest.mark.parametrize(
    ("last", "loss", "low"),
    [("Identity", "BCEWithLogitsLoss", 0), ("Sigmoid", "BCELoss", 0), ("Identity", "SoftMarginLoss", -1)],
)
def test_one_output_decides_between_two_classes(X, last, loss, low):
    linear, is_one = nn.Linear(FEATURES, 1), torch.rand(ROWS, 1) < 0.4
    labels = torch.where(is_one, 1.0, low)
    module = nn.Sequential(linear, getattr(nn, last)())
    assert accuracy_of(module, getattr(nn, loss)(), X, labels) == share((linear(X) > 0) == is_one)


def test_each_token_of_a_sequence_counts_unless_it_is_padding(X):
    class NextToken(nn.Module):
        """It shifts the labels and returns its own loss, as the models of Hugging Face do."""

        def __init__(self):
            super().__init__()
            self.table = nn.Embedding(CLASSES, CLASSES)

        def forward(self, tokens, labels):
            logits = self.table(tokens)
            return {"loss": functional.cross_entropy(logits[:, :-1].transpose(1, 2), labels[:, 1:]), "logits": logits}

    module, tokens = NextToken(), torch.randint(CLASSES, (ROWS, CLASSES + 1))
    labels = tokens.clone()
    labels[::2, 2:] = PADDING
    is_right = module.table(tokens)[:, :-1].argmax(2) == labels[:, 1:]
    assert accuracy_of(module, None, tokens, labels) == share(is_right[labels[:, 1:] != PADDING])


def test_a_model_that_has_overflowed_has_no_accuracy(X):
    data = X, torch.randint(2, (ROWS, 1)).float()
    module = nn.Sequential(nn.Linear(FEATURES, 1), nn.Sigmoid())
    problem = vr.torch_problem(module, nn.BCELoss(), [data], held_out=data)
    assert math.isnan(problem._held_out_accuracy(np.full(problem.d, math.nan)))


def test_a_regression_and_a_model_without_held_out_data_are_refused(X):
    with pytest.raises(UsageError, match=r"^an accuracy needs a score for each class"):
        accuracy_of(nn.Linear(FEATURES, 1), functional.mse_loss, X, torch.randn(ROWS, 1))
    with pytest.raises(Unsupported, match="has no held-out data"):
        accuracy_of(nn.Linear(FEATURES, 2), functional.cross_entropy, X, torch.randint(2, (ROWS,)), held_out=None)
