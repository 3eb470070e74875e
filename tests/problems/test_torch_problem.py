"""A PyTorch model as a problem takes the steps of plain PyTorch code."""

import copy
import math
import pickle
import random

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._arguments import userfile
from verify_rates._support.lazy_imports import later
from verify_rates.cli import main
from verify_rates.problems._digest import fingerprint_of
from verify_rates.problems._gradient_accumulation import accumulated
from verify_rates.problems.base import FAMILIES

with later():
    import cloudpickle
    import torch
    from small_transformer import Transformer, flat, next_token_loss, plain_diloco, random_texts
    from torch import nn

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def seeded():
    pytest.importorskip("torch").manual_seed(0)
    FAMILIES.pop("model", None)  # another file's test may have left one
    yield
    FAMILIES.pop("model", None)


def network(*layers, bias=True):
    return nn.Sequential(nn.Linear(6, 12, bias=False), *layers, nn.Tanh(), nn.Linear(12, 3, bias=bias)).double()


def samples(count=40):
    inputs = torch.randn(count, 6, dtype=torch.float64)
    return 3 * inputs + 2, inputs[:, :3].argmax(1)


def problem_of(module=None, loss=None, clients=None, **options):
    clients = [samples(), samples(70)] if clients is None else clients
    return vr.torch_problem(module or network(), loss or nn.CrossEntropyLoss(), clients, batch=8, **options)


MODELS = {
    "transformer": lambda: (Transformer(16).double(), next_token_loss, random_texts([30, 50, 20])),
    "batch norm": lambda: (network(nn.BatchNorm1d(12)), nn.CrossEntropyLoss(), [samples(), samples(70)]),
}


@pytest.mark.parametrize("kind", MODELS)
def test_diloco_follows_a_plain_loop(kind):
    module, loss, clients = MODELS[kind]()
    hyper = {"gamma": 0.01, "H": 4, "wd": 0.1}
    run = vr.simulate(
        "diloco", problem_of(module, loss, clients, held_out=clients[0], weights="equal"), hyper, steps=24, every=8
    )
    expected = flat(plain_diloco(module, loss, clients, batch=8, steps=24, **hyper))
    assert np.abs(expected - flat(module)).max() > 0.1
    assert np.abs(run.final["y"][0] - expected).max() < 1e-10


def test_the_module_and_the_random_numbers_of_the_user_stay():
    module, clients = network(nn.BatchNorm1d(12), nn.Dropout()).eval(), [samples()]
    before, generator = copy.deepcopy(module.state_dict()), torch.get_rng_state()
    with torch.no_grad():
        vr.simulate("gd", problem_of(module, clients=clients, held_out=clients[0]), {"gamma": 0.1}, steps=3)
    assert all(torch.equal(before[name], tensor) for name, tensor in module.state_dict().items())
    assert not any(layer.training for layer in module.modules())
    assert all(weight.grad is None for weight in module.parameters())
    assert torch.equal(generator, torch.get_rng_state())


def test_the_held_out_loss_uses_the_statistics_of_the_training_data():
    clients = [(centre + 3 * torch.randn(2000, 6), torch.zeros(2000)) for centre in (0, 20)]
    held_out = torch.full((9, 6), 22.0), torch.zeros(9)
    module = nn.Sequential(nn.BatchNorm1d(6), nn.Dropout())
    problem = problem_of(module, lambda outputs, _: outputs.square().mean(), clients, held_out=held_out)
    fresh = problem.held_out_value(problem.start)
    assert fresh == pytest.approx(((22 - 10) / 3) ** 2, rel=0.1)  # 1024 samples estimate the statistics
    problem.held_out_value(math.nan * problem.start)
    assert problem.held_out_value(problem.start) == fresh


def test_exact_gradients_see_all_rows_and_weigh_the_clients_by_them():
    module, clients = network(nn.Dropout()).eval(), [samples(5), samples(333)]
    problem = problem_of(module, clients=clients)
    loss = sum(nn.functional.cross_entropy(module(inputs), labels, reduction="sum") for inputs, labels in clients) / 338
    gradient = nn.utils.parameters_to_vector(torch.autograd.grad(loss, list(module.parameters())))
    assert problem.value(problem.start) == pytest.approx(loss.item(), rel=1e-13)
    np.testing.assert_allclose(np.array([5, 333]) / 338 @ problem.grads(problem.start), gradient, atol=1e-14)
    assert "2 clients with 5 to 333 each; each worker's weight is its share of the samples" in problem.data_read
    assert vr.check_constants(problem_of(network(nn.BatchNorm1d(12), nn.ReLU()).float())) == []


def test_every_form_of_a_client_gives_the_same_run():
    module, pair = network(), samples()
    tensors = torch.utils.data.TensorDataset(*pair)
    named = [({"input": row}, int(label)) for row, label in tensors]
    forms = [
        pair,
        tensors,
        torch.utils.data.Subset(tensors, range(40)),
        list(tensors),
        [v.numpy() for v in pair],
        named,
    ]
    runs = [vr.simulate("gd", problem_of(module, clients={"a": form}), {"gamma": 0.1}, steps=3) for form in forms]
    assert all(np.array_equal(run.final["x"], runs[0].final["x"]) for run in runs)


def test_random_augmentation_follows_the_seed():
    class Augmented(torch.utils.data.TensorDataset):
        def __getitem__(self, k):
            row, label = super().__getitem__(k)
            return row + random.random() + torch.rand(6), label

    problem = problem_of(clients=[Augmented(*samples())])
    first, again = (vr.simulate("gd", problem, {"gamma": 0.1}, steps=2).final["x"] for _ in range(2))
    assert np.array_equal(first, again)


def test_muon_takes_the_step_of_pytorchs_muon(monkeypatch):
    module, (inputs, labels) = network(bias=False).float(), samples()
    problem = problem_of(module, clients=[(inputs, labels)])
    run = vr.simulate("muon", problem, {"gamma": 0.1}, steps=1)
    rows = (np.random.default_rng((0, 0)).spawn(1)[0].random(8) * 40).astype(int)
    nn.functional.cross_entropy(module(inputs[rows].float()), labels[rows]).backward()
    monkeypatch.setattr(torch, "bfloat16", torch.float32)  # this rounding changes its step by 5 %
    torch.optim.Muon(module.parameters(), lr=0.1, weight_decay=0).step()
    error, step = (np.linalg.norm(x - flat(module)) for x in (run.final["x"][0], problem.start))
    assert error < 1e-4 * step  # five iterations in float32 inflate a rounding error up to 500 times
    assert run.settings["dtype"] == "float32"
    assert problem.model_bits == 32 * 108


def test_an_overflow_is_a_divergence():
    inputs, labels = samples()
    module = nn.Sequential(nn.Linear(6, 5), nn.Linear(5, 1))
    clients = [(inputs, (labels[:, None] > 0).double())]
    assert vr.simulate("gd", problem_of(module, nn.MSELoss(), clients), {"gamma": 10}, steps=50).diverged.all()
    picky = problem_of(module.append(nn.Sigmoid()), nn.BCELoss(), clients)
    assert vr.simulate("gd", picky, {"gamma": 1e39}, steps=5).diverged.all()


def test_half_precision_runs_but_has_no_proximal_step():
    problem = problem_of(network().bfloat16())
    first, *_, last = vr.simulate("gd", problem, {"gamma": 0.1}, steps=20).values["loss"][0]
    assert last < first
    with pytest.raises(vr.UsageError, match="float32 or float64"):
        vr.simulate("fedprox", problem, {"gamma": 0.1}, steps=1)


def test_the_fingerprint_follows_weights_data_and_code():
    module, (inputs, labels) = network(nn.BatchNorm1d(12)), samples(400)
    usual = {"module": module, "clients": [(inputs, labels)], "held_out": (inputs, labels)}
    problem = problem_of(**usual)
    digest = fingerprint_of(problem)
    vr.simulate("gd", problem, {"gamma": 0.1}, steps=2)
    same = [problem, problem_of(**usual), pickle.loads(cloudpickle.dumps(problem))]
    assert set(map(fingerprint_of, same)) == {digest}
    edited = inputs.clone()
    edited[77, 1] += 1
    changes = [
        {"module": network(nn.BatchNorm1d(12))},
        {"clients": [(edited, labels)]},
        {"held_out": (edited, labels)},
        {"loss": nn.CrossEntropyLoss(torch.tensor([1.0, 2.0, 3.0]).double())},
    ]
    others = [accumulated(problem, 2), *(problem_of(**usual | change) for change in changes)]
    assert len({digest, *map(fingerprint_of, others)}) == 6


BAD = {
    "client 1 has no samples": lambda: {"clients": [samples(), samples(0)]},
    "label of sample 1 of client b is NaN": lambda: {"clients": {"b": (torch.ones(2, 6), np.array([0, math.nan]))}},
    "one row for each sample": lambda: {"clients": [(samples()[0], samples(3)[1])]},
    "a list with the data of each client": lambda: {"clients": samples()},
    "every item of held_out must be a pair": lambda: {"held_out": torch.utils.data.DataLoader([1])},
    r"scalar tensor.*shape \(8,\)": lambda: {"loss": nn.CrossEntropyLoss(reduction="none")},
    "it is a sum": lambda: {"loss": nn.CrossEntropyLoss(reduction="sum")},
    "must be a function": lambda: {"loss": nn.CrossEntropyLoss},
    "has no gradient": lambda: {"loss": lambda outputs, _: outputs.detach().mean()},
    "no weights to train": lambda: {"module": network().requires_grad_(False)},
    "the module, on client 0, failed": lambda: {"module": nn.Linear(5, 3)},
    "changes its buffer weight_u": lambda: {"module": nn.utils.spectral_norm(nn.Linear(6, 3))},
    "exists already": lambda: {"name": "logistic"},
}


@pytest.mark.parametrize("says", BAD)
def test_bad_input_is_named(says):
    with pytest.raises(vr.UsageError, match=says):
        problem_of(**BAD[says]())


FILE = """import torch
import verify_rates as vr

torch.manual_seed(0)
loss = torch.nn.MSELoss()
test, *clients = [(torch.randn(20, 3), torch.randn(20, 1)) for _ in range(3)]
vr.torch_problem(torch.nn.Linear(3, 1), loss, clients, held_out=test)
"""


@pytest.mark.parametrize(
    ("command", "says"),
    [
        ("simulate adam gamma=0.1 --problem model --steps 4", "held_out_loss goes from"),
        ("simulate gd gamma=0.1 --problem model --steps 4 --measure loss", "gd: loss goes from"),
        ("sweep gd gamma=0.1,0.2 measure=loss --measure simulate --problem model --steps 4 --jobs 1", "finished"),
        ("show model", "A PyTorch Linear with 4 trained weights"),
    ],
)
def test_the_command_line_finds_it(tmp_path, command, says):
    file = tmp_path / "my_model.py"
    file.write_text(FILE)
    result = CliRunner().invoke(main, [*command.split(), "--from", str(file)], catch_exceptions=False)
    userfile.forget(file)
    assert says in result.output
    assert "model" not in FAMILIES
