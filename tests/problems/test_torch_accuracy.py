"""The held-out accuracy of a PyTorch model equals that of a plain loop on the same weights."""

import copy
import math
import re
import textwrap
from pathlib import Path
from types import SimpleNamespace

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
    with pytest.raises(UsageError, match=r"cannot be told, since its loss pairs no output with labels"):
        accuracy_of(nn.Linear(FEATURES, 1), functional.mse_loss, X, torch.randn(ROWS, 1))
    with pytest.raises(Unsupported, match="has no held-out data"):
        accuracy_of(nn.Linear(FEATURES, 2), functional.cross_entropy, X, torch.randint(2, (ROWS,)), held_out=None)


# --- losses as people write them ---

STEPS = CLASSES  # a sequence is as long as there are classes, so that no shape gives the axis away


def layer_of(function, **parts):
    layer = type("Layer", (nn.Module,), {"forward": function})()
    for name, part in parts.items():
        setattr(layer, name, part)
    return layer


def focal(scores, labels):
    losses = functional.cross_entropy(scores, labels, reduction="none")
    return ((1 - (-losses).exp()) ** 2 * losses).mean()


def with_margin_in_place(scores, labels):
    scores[torch.arange(len(labels)), labels] -= 0.5
    return functional.cross_entropy(30 * scores, labels)


def with_smoothing_by_hand(scores, labels):
    return -((0.9 * functional.one_hot(labels, CLASSES) + 0.1 / CLASSES) * scores).sum(1).mean()


OF_CLASSES = {
    "priors": lambda s, y: functional.cross_entropy(s + torch.tensor([0.0, -3.0, -9.0]), y),
    "a margin": with_margin_in_place,
    "a restricted softmax": lambda s, y: functional.cross_entropy(s * torch.tensor([1.0, 0.5, 0.1]), y),
    "smoothing and weights": lambda s, y: functional.cross_entropy(
        s, y, torch.tensor([1.0, 90.0, 0.1]), label_smoothing=0.3
    ),
    "focal": focal,
    "by hand": lambda s, y: (s.logsumexp(1) - s.gather(1, y[:, None])[:, 0]).mean(),
    "smoothing by hand": with_smoothing_by_hand,
    "row by row": lambda s, y: sum(map(functional.cross_entropy, s, y)) / len(y),
    "a teacher": lambda s, y: functional.cross_entropy(s, y) + functional.cross_entropy(s, (-s).detach().softmax(1)),
    "one against the rest": lambda s, y: functional.binary_cross_entropy_with_logits(
        s, functional.one_hot(y, CLASSES).float()
    ),
    "a softmax and BCE": lambda s, y: functional.binary_cross_entropy(
        s.softmax(1), functional.one_hot(y, CLASSES).float()
    ),
}


@pytest.mark.parametrize("loss", OF_CLASSES)
def test_the_modules_own_scores_name_the_class_however_sure_they_are(X, loss):
    module = nn.Linear(FEATURES, CLASSES)
    X[:10] *= 300
    y = torch.cat([module(X[:10]).argmax(1), torch.randint(CLASSES, (ROWS - 10,))])
    assert accuracy_of(module, OF_CLASSES[loss], X, y) == share(module(X).argmax(1) == y)


def by_mask(scores, labels):
    losses = functional.cross_entropy(scores.transpose(1, 2), labels, reduction="none")
    return (losses * (labels != 0)).sum() / (labels != 0).sum()


def by_hand(scores, labels):
    return -(scores.log_softmax(2).gather(2, labels[..., None])[..., 0] * (labels != 0)).sum() / (labels != 0).sum()


PADDED = {
    "a mask": by_mask,
    "by hand": by_hand,
    "the weight 0": lambda s, y: functional.cross_entropy(s.transpose(1, 2), y, torch.tensor([0.0, 1.0, 1.0])),
    "a selection": lambda s, y: functional.cross_entropy(s[y != 0], y[y != 0]),
    "time first": lambda s, y: functional.cross_entropy(s.transpose(0, 1).flatten(0, 1), y.T.flatten(), ignore_index=0),
}


@pytest.mark.parametrize("loss", PADDED)
@pytest.mark.parametrize("layout", ["classes last", "classes second", "shifted", "inside"])
def test_only_the_labels_that_affect_the_loss_count(X, loss, layout):
    table, plain = nn.Embedding(9, CLASSES), PADDED[loss]
    tokens, y = torch.randint(9, (ROWS, STEPS)), torch.randint(CLASSES, (ROWS, STEPS))
    y[:, 1] = y[:, 1].clamp(min=1)
    is_right, counts = table(tokens).argmax(2) == y, y != 0

    def with_own_loss(own, tokens, labels):
        scores = own.table(tokens)
        return plain(scores, labels), scores

    module, function = {
        "classes last": (table, plain),
        "classes second": (layer_of(lambda own, x: own.table(x).mT, table=table), lambda s, y: plain(s.mT, y)),
        "shifted": (table, lambda s, y: plain(s[:, :-1], y[:, 1:])),
        "inside": (layer_of(with_own_loss, table=table), None),
    }[layout]
    if layout == "shifted":
        is_right, counts = table(tokens)[:, :-1].argmax(2) == y[:, 1:], counts[:, 1:]
    assert accuracy_of(module, function, tokens, y) == share(is_right[counts])


def with_heads(pack):
    parts = {"main": nn.Linear(FEATURES, CLASSES), "side": nn.Linear(FEATURES, CLASSES)}
    return layer_of(lambda own, x: pack(own.main(x), own.side(x)), **parts)


def weighted(**weights):
    def loss(outputs, labels):
        heads = outputs if isinstance(outputs, dict) else vars(outputs)
        return sum(weight * functional.cross_entropy(heads[name], labels) for name, weight in weights.items())

    return loss


HEADS = {
    "features first": (lambda main, side: (side, main), lambda out, y: focal(out[1], y) + out[0].square().mean()),
    "the heavier head": (lambda main, side: SimpleNamespace(a=side, b=main), weighted(a=0.4, b=1)),
    "the named head": (lambda main, side: {"aux": side, "logits": main}, weighted(aux=1, logits=1)),
    "an adjusted twin": (lambda main, side: {"adjusted": main + side, "logits": main}, weighted(adjusted=1)),
    "a strong teacher": (
        lambda main, side: {"a": side, "b": main},
        lambda out, y: weighted(a=0.4, b=1)(out, y) + 100 * functional.mse_loss(out["a"], out["b"].detach()),
    ),
    "a side task": (
        lambda main, side: (side, main),
        lambda out, y: functional.cross_entropy(out[0], 0 * y) + functional.cross_entropy(out[1], y),
    ),
    "distances": (lambda main, side: -main, lambda out, y: functional.cross_entropy(-out, y)),
    "pooled in the loss": (
        lambda main, side: torch.stack([main + side, main - side], 1),
        lambda out, y: functional.cross_entropy(out.mean(1), y),
    ),
}


@pytest.mark.parametrize("kind", HEADS)
def test_the_main_head_is_found(X, kind):
    module, y = with_heads(HEADS[kind][0]), torch.randint(CLASSES, (ROWS,))
    assert accuracy_of(module, HEADS[kind][1], X, y) == share(module.main(X).argmax(1) == y)


BINARY = {
    "a sigmoid in the loss": ("Identity", lambda s, y: functional.binary_cross_entropy(s.sigmoid(), y)),
    "weights": ("Identity", lambda s, y: functional.binary_cross_entropy_with_logits(s, y, pos_weight=torch.tensor(9))),
    "smoothing": ("Identity", lambda s, y: functional.binary_cross_entropy_with_logits(s, 0.8 * y + 0.1)),
    "logits by hand": ("Identity", lambda s, y: (functional.softplus(s) - s * y).mean()),
    "a hinge": ("Identity", lambda s, y: (1 - (2 * y - 1) * s).relu().mean()),
    "probabilities by hand": ("Sigmoid", lambda p, y: -(y * p.log() + (1 - y) * (1 - p).log()).mean()),
    "clamped": ("Sigmoid", lambda p, y: -(y * p.clamp(1e-7).log() + (1 - y) * (1 - p).clamp(1e-7).log()).mean()),
    "squares": ("Sigmoid", lambda p, y: functional.mse_loss(p, y)),
}


@pytest.mark.parametrize("kind", BINARY)
@pytest.mark.parametrize("outputs", [1, CLASSES])
def test_each_decision_has_the_threshold_of_its_loss(X, kind, outputs, caplog):
    (last, loss), linear, is_one = BINARY[kind], nn.Linear(FEATURES, outputs), torch.rand(ROWS, outputs) < 0.4
    module = nn.Sequential(linear, getattr(nn, last)())
    assert accuracy_of(module, loss, X, is_one.float()) == share((linear(X) > 0) == is_one)
    assert ("counts each of them" in caplog.text) == (outputs > 1)


def hardest_half(out, y):
    return functional.cross_entropy(out[0], y, reduction="none").topk(-(-len(y) // 2)).values.mean()


UNTOLD = {
    "weigh the same": lambda out, y: functional.cross_entropy(out[0], y) + functional.cross_entropy(out[1], y),
    "labels of their own": lambda out, y: focal(out[0], y % 2) + 0.1 * functional.cross_entropy(out[1], y // 2),
    "adds up the scores": lambda out, y: functional.cross_entropy(out[0] + out[1], y),
    "against different labels": lambda out, y: focal(out[0], y) + focal(out[0], y.flip(0)),
    "mixes the module's scores": lambda out, y: functional.cross_entropy(out[0].cumsum(1), y),
    "by the scores": hardest_half,
    "depend on the labels": lambda out, y: with_margin_in_place(out[0].repeat(1, 2), y),
}


@pytest.mark.parametrize("cause", UNTOLD)
def test_an_accuracy_that_cannot_be_told_is_refused_but_the_model_trains(X, cause):
    data = X, torch.randint(CLASSES, (ROWS,))
    problem = vr.torch_problem(with_heads(lambda *heads: heads), UNTOLD[cause], [data], batch=8, held_out=data)
    with pytest.raises(UsageError, match=f"^the accuracy of this model cannot be told, since .*{cause}"):
        vr.simulate("sgd", problem, {"lr": 0.1}, steps=1, measures="held_out_accuracy")
    assert np.isfinite(vr.simulate("sgd", problem, {"lr": 0.01}, steps=1).values["held_out_loss"]).all()


def test_a_module_may_detach_its_scores_in_evaluation_mode(X):
    module = layer_of(lambda own, x: own.main(x) if own.training else own.main(x).detach(), main=nn.Linear(FEATURES, 2))
    y = torch.randint(2, (ROWS,))
    assert accuracy_of(module, nn.CrossEntropyLoss(), X, y) == share(module(X).argmax(1) == y)


def test_stacked_heads_and_a_second_sigmoid_are_refused(X):
    y = torch.randint(2, (ROWS,))
    module = with_heads(lambda *heads: torch.stack(heads))
    with pytest.raises(UsageError, match="several sets of scores for each label"):
        accuracy_of(module, lambda out, y: functional.cross_entropy(out.flatten(0, 1), y.repeat(2)), X, y)
    with pytest.raises(UsageError, match="whether the outputs are logits or probabilities"):
        accuracy_of(nn.Sequential(nn.Linear(FEATURES, 1), nn.Sigmoid()), nn.BCEWithLogitsLoss(), X, y[:, None].float())


def run_with_the_manuals_measure(method, module, X, y):
    problem = vr.torch_problem(module, nn.CrossEntropyLoss(), [(X, y)] * 2, batch=8, held_out=(X, y))
    manual = (Path(__file__).parents[2] / "docs/reference/runs.md").read_text(encoding="utf-8")
    names = {"copy": copy, "torch": torch, "vr": vr, "model": module, "X_train": X, "X_test": X, "y_test": y}
    exec(textwrap.dedent(re.search(r"    def error_rate.*\n(?:.+\n)+", manual)[0]), names)
    return vr.simulate(method, problem, steps=6, measures=[names["error_rate"], "held_out_accuracy"]).values


@pytest.mark.parametrize("method", ["sgd(lr=0.5)", "local_sgd(H=2, lr=0.5)"])
def test_a_measure_of_ones_own_takes_its_place_and_leaves_the_module_alone(X, method):
    module = nn.Linear(FEATURES, CLASSES)
    before = module.weight.clone()
    values = run_with_the_manuals_measure(method, module, X, torch.randint(CLASSES, (ROWS,)))
    np.testing.assert_allclose(values["error_rate"], 1 - values["held_out_accuracy"])
    assert module.training and torch.equal(module.weight, before)


def test_a_measure_of_ones_own_has_the_statistics_of_the_training_data(X):
    module = nn.Sequential(nn.BatchNorm1d(FEATURES), nn.Linear(FEATURES, CLASSES))
    y = module[1]((X - X.mean(0)) / X.std(0)).argmax(1)
    assert run_with_the_manuals_measure("sgd(lr=0.5)", module, X + 5, y)["error_rate"][0, 0] == 0


@pytest.mark.parametrize("is_one_hot", [False, True])
def test_a_class_of_weight_0_counts_if_each_sample_has_one_label(X, is_one_hot, caplog):
    module, y = nn.Linear(FEATURES, CLASSES), torch.randint(CLASSES, (ROWS,))
    loss, labels = nn.CrossEntropyLoss(torch.tensor([1.0, 0.0, 2.0])), torch.eye(CLASSES)[y] if is_one_hot else y
    assert accuracy_of(module, loss, X, labels) == share(module(X).argmax(1) == y)
    assert "leaves out" not in caplog.text


@pytest.mark.parametrize(
    "loss",
    [
        lambda s, y: functional.cross_entropy(s, y, ignore_index=0),
        lambda s, y: -(s.log_softmax(1).gather(1, y[:, None])[:, 0] * torch.tensor([0, 1, 2])[y]).mean(),
    ],
)
def test_samples_that_the_loss_ignores_are_named(X, loss, caplog):
    module, y = nn.Linear(FEATURES, CLASSES), torch.arange(ROWS) % CLASSES
    assert accuracy_of(module, loss, X, y) == share((module(X).argmax(1) == y)[y != 0])
    assert "leaves out 34.1 % of the held-out samples" in caplog.text  # 14 of 41


def test_a_measurement_runs_the_module_once_and_not_the_loss(X, monkeypatch):
    data = X, torch.randint(CLASSES, (ROWS,))
    problem = vr.torch_problem(nn.Linear(FEATURES, CLASSES), nn.CrossEntropyLoss(), [data], held_out=data)
    problem._held_out_accuracy(problem.start)
    rows, forward = [], nn.Linear.forward
    monkeypatch.setattr(nn.Linear, "forward", lambda layer, x: rows.append(len(x)) or forward(layer, x))
    monkeypatch.delattr(nn.CrossEntropyLoss, "forward")
    problem._held_out_accuracy(problem.start)
    assert rows == [ROWS]


# --- the test data ---

TEST_SETS = {
    "pairs": lambda parts: parts,
    "a dict": lambda parts: dict(zip("abc", parts, strict=True)),
    "Datasets": lambda parts: [torch.utils.data.TensorDataset(*part) for part in parts],
    "loaders": lambda parts: (torch.utils.data.DataLoader(list(zip(*part, strict=True)), 4) for part in parts),
    "lists of rows": lambda parts: [list(zip(*part, strict=True)) for part in parts[::-1]],
    "one list of rows": lambda parts: [row for part in parts for row in zip(*part, strict=True)],
}


@pytest.mark.parametrize("form", TEST_SETS)
def test_each_client_may_bring_a_test_set(X, form, caplog):
    module, y = nn.Linear(FEATURES, CLASSES), torch.randint(CLASSES, (ROWS,))
    test = TEST_SETS[form]([(X[rows], y[rows]) for rows in (slice(0), slice(11), slice(11, None))])
    assert accuracy_of(module, nn.CrossEntropyLoss(), -X, y, held_out=test) == share(module(X).argmax(1) == y)
    assert not caplog.text


def test_test_rows_that_are_training_rows_get_a_warning(X, caplog):
    module, y = nn.Linear(FEATURES, CLASSES), torch.randint(CLASSES, (ROWS,))
    vr.torch_problem(module, nn.CrossEntropyLoss(), [(X[:15], y[:15]), (X[15:30], y[15:30])], held_out=(X[20:], y[20:]))
    assert "10 of the 21 held-out samples are also training samples" in caplog.text
    rows = list(zip(X, y, strict=True))
    vr.torch_problem(module, nn.CrossEntropyLoss(), rows, n=2, held_out=torch.utils.data.Subset(rows, range(7)))
    assert "all 7 held-out samples are also training samples" in caplog.text
