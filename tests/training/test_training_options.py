"""No method ignores weight decay, a clamp or a scheduler, and none goes wrong under them."""

import math
import warnings
from contextlib import contextmanager

import pytest
import torch
from ranks import loss_of, network, on_ranks, train, weights
from shipped import shipped
from torch.optim import lr_scheduler
from torch.testing import assert_close
from trainable import TRAINABLE, question

import verify_rates as vr
from verify_rates._training.probes import stable_outer_step

pytestmark = pytest.mark.slow

WITH_RATE = [name for name in TRAINABLE if "gamma" in shipped()[name].hyper._fields]
# Their corrections are 0 on one rank.
CORRECT_DRIFT = "scaffold scaffnew tamuna extra nids exact_diffusion diging gradient_tracking cold lasgd loscar"
PLAIN_OUTER = {"H": 3, "tau": 0, "alpha": 1.0, "beta": 0.0, "beta_2": 0.999}  # one worker then takes Adam's steps
MILD_OUTER = {"diloco": {"alpha": 0.3, "beta": 0.5}}  # for a delay
SCHEDULERS = {
    "constant": lambda opt: lr_scheduler.LambdaLR(opt, lambda t: 1),
    "restarts": lambda opt: lr_scheduler.CosineAnnealingWarmRestarts(opt, 48),
    "one cycle": lambda opt: lr_scheduler.OneCycleLR(opt, opt.defaults["lr"], 97, cycle_momentum=False),
    "warm-up": lambda opt: lr_scheduler.LambdaLR(opt, lambda t: min(t / 8, (96 - t) / 88)),
    "steps": lambda opt: lr_scheduler.StepLR(opt, 30),
}


@contextmanager
def warnings_on(words):
    found = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield found
    found += [str(item.message) for item in caught if words in str(item.message)]


def on_a_bowl(name, rank, steps, options, scheduler="constant", H=4):
    """The largest squared norm on the way, and the last weights.  The ranks' minimisers differ, and their mean is 0."""
    hyper, parts = question(shipped()[name], H=H, tau=1, degree=1, attackers=0)
    if name == "cold":  # with fewer entries it diverges at any learning rate
        parts["compressor"] = "topk:50%"
    torch.manual_seed(rank)
    x, slopes, largest = torch.ones(16, requires_grad=True), torch.linspace(0.1, 1, 16), 0.0
    opt = vr.torch_optimizer(name, [x], hyper | MILD_OUTER.get(name, {}) | options, **parts)
    schedule = SCHEDULERS[scheduler](opt)
    for _ in range(steps):
        x.grad = slopes * (x.detach() + rank - 0.5) + 0.1 * torch.randn(16)
        opt.step()
        schedule.step()
        largest = max(largest, x.detach().square().mean().nan_to_num(math.inf).item())
    opt.finish()
    return largest, x.detach()


@pytest.mark.thinned(10)
@pytest.mark.exhaustive(in_ci=["co2_adam", "slowmo", "scaffold", "scaffnew", "acco_adam", "lasgd"])
@pytest.mark.parametrize("name", WITH_RATE)
def test_no_option_is_ignored_or_explodes(name):
    def faults(rank):
        _, without = on_a_bowl(name, rank, 16, {})
        for kind in (None, False, True):
            try:
                _, x = on_a_bowl(name, rank, 16, {"weight_decay": 1.0, "decoupled_weight_decay": kind})
            except vr.Unsupported as error:
                assert kind and "no decoupled weight decay" in str(error)
            else:
                if x.equal(without) or (kind and not x.sum() < without.sum()):
                    yield f"the decay {kind} is ignored"
        usual, constant = on_a_bowl(name, rank, 96, {}, H=24)
        for scheduler in list(SCHEDULERS)[1:]:
            try:
                largest, x = on_a_bowl(name, rank, 96, {}, scheduler, H=24)
            except (vr.UsageError, RuntimeError) as error:
                assert scheduler == "warm-up" and ("divides by 0" in str(error) or "ZeroDivision" in str(error))
                continue
            if x.equal(constant):
                yield f"{scheduler} is ignored"
            if largest > 3 * usual:
                yield f"{scheduler} explodes to {largest:.3g}"

    needs_two = name in CORRECT_DRIFT.split() or name.startswith("resource_")
    of_ranks = on_ranks(2, lambda rank: list(faults(rank))) if needs_two else [list(faults(0))]
    # 0/1 Adam divides a message with old residuals by the learning rate, which is almost 0 just before a restart.
    expected = ["restarts explodes"] if name == "zero_one_adam" else []
    assert all([fault.partition(" to ")[0] for fault in of_rank] == expected for of_rank in of_ranks)


@pytest.mark.parametrize("decoupled", [None, False, True])
@pytest.mark.parametrize(("name", "hyper"), [("adam", {}), ("diloco", PLAIN_OUTER), ("co2_adam", PLAIN_OUTER)])
def test_decay_means_what_it_means_in_adam(name, hyper, decoupled):
    def run(make):
        model = network()
        opt = make([{"params": model[0].parameters()}, {"params": model[2].parameters(), "weight_decay": 0}])
        return train(model, opt, [0], range(8), lr_scheduler.ExponentialLR(opt, 0.9))

    options = {"lr": 0.03, "weight_decay": 0.5, "decoupled_weight_decay": decoupled}
    ours = run(lambda groups: vr.torch_optimizer(name, groups, hyper | options))
    options["decoupled_weight_decay"] = decoupled is not False
    assert_close(ours, run(lambda groups: torch.optim.Adam(groups, **options)), rtol=0, atol=1e-12)


@pytest.mark.parametrize("key", ["wd", "weight_decay"])
def test_diloco_with_sgd_inside_decays(key):
    model, twin = network(), network()
    opt = vr.torch_optimizer("diloco", model.parameters(), PLAIN_OUTER | {"lr": 0.1, "adam": 0, key: 0.5})
    right = train(twin, torch.optim.SGD(twin.parameters(), 0.1, weight_decay=0.5), [0], range(5))
    assert_close(train(model, opt, [0], range(5)), right)


@pytest.mark.parametrize("name", ["acco_adam", "zero_one_adam", "mt_dao", "muloco"])
def test_without_gradients_a_step_that_normalises_shrinks_the_weights_as_adamw_does(name):
    hyper, parts = question(shipped()[name], H=100, attackers=0)
    x = torch.ones(16, dtype=torch.float64, requires_grad=True)
    opt = vr.torch_optimizer(name, [x], hyper | {"gamma": 0.1, "weight_decay": 0.5}, **parts)
    while opt._worker.progress.t < 6:
        x.grad = torch.zeros_like(x)
        opt.step()
    opt.finish()
    assert_close(x.detach(), torch.full_like(x, 0.95**6))


def test_slowmo_divides_by_the_mean_rate_of_a_round_and_resumes_within_it():
    rates, x = [0.3, 0.2, 0.01, 0.5, 0.1, 0.0], torch.ones(1, dtype=torch.float64, requires_grad=True)
    opt = vr.torch_optimizer("slowmo", [x], {"lr": 1, "H": 3, "beta": 0.5})
    for rate in rates:
        opt.load_state_dict(opt.state_dict())
        opt.param_groups[0]["lr"], x.grad = rate, torch.ones_like(x)
        opt.step()
    first, second = 0.3 + 0.2 + 0.17, 0.5 + 0.1 + 0.2  # the progress; the means are 0.17 and 0.2
    assert x.item() == pytest.approx(1 - first - 0.2 * (0.5 * first / 0.17 + second / 0.2))


def first_step(name, state=None, **given):
    model = network()
    opt = vr.torch_optimizer(name, model.parameters(), {"lr": 3e-3, "H": 30, **given})
    if state:
        opt.load_state_dict(state)
    train(model, opt, [0], [0])
    return opt


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("name", [name for name in TRAINABLE if {"H", "alpha"} <= set(shipped()[name].hyper._fields)])
def test_a_default_outer_step_is_stable(name):
    method = shipped()[name]
    for H in (8, 30) if "loco" in name else (1, 4, 8, 30):
        required = dict.fromkeys(method.hyper._fields - method.hyper._field_defaults.keys(), 0.5)
        assert stable_outer_step(method, method.hypers(**required | {"gamma": 3e-3, "H": H})) is None


def test_an_unstable_outer_step_must_be_given():
    with pytest.raises(vr.UsageError, match="not made for this delay; give one such as"):
        first_step("diloco", tau=1)
    with pytest.warns(match="unstable .* stable with {'alpha': 0.3, 'beta': 0.5}"):
        first_step("diloco", tau=1, alpha=0.7, beta=0.9)


@pytest.mark.filterwarnings("ignore:the outer step")
def test_a_checkpoint_goes_on_with_its_own_outer_step():
    checkpoint = first_step("co2_adam", alpha=1.0, beta=0.7).state_dict()
    hyper = first_step("co2_adam", checkpoint)._settings.hyper
    assert (hyper.alpha, hyper.beta) == (1.0, 0.7)
    with pytest.raises(vr.UsageError, match="differ in alpha"):
        first_step("co2_adam", checkpoint, alpha=0.2)


def clamped(make, ranks, limit=0.2):
    model = network()
    opt = make(model.parameters())
    for t in range(8):
        train(model, opt, ranks, [t])
        model[2].weight.data.clamp_(-limit, limit)
        if t == 3:
            opt.load_state_dict(opt.state_dict())
    return weights(model)


def test_clamping_works_as_in_pytorch():
    with warnings_on("clamping") as told:
        local = clamped(lambda p: vr.torch_optimizer("diloco", p, PLAIN_OUTER | {"lr": 0.1}), [0])
    assert_close((local, len(told)), (clamped(lambda p: torch.optim.Adam(p, 0.1), [0]), 1))

    def job(rank):
        with pytest.raises(RuntimeError, match="changed shared weights in different ways"):
            clamped(lambda p: vr.torch_optimizer("adam", p, {"lr": 0.1}), [rank], limit=0.1 + rank)
        with pytest.raises((vr.UsageError, RuntimeError), match="clamp or project"):
            clamped(lambda p: vr.torch_optimizer("d_psgd", p, {"lr": 0.1}, topology="ring"), [rank])
        return clamped(lambda p: vr.torch_optimizer("adam", p, {"lr": 0.1}), [rank])

    assert_close(on_ranks(2, job), 2 * [clamped(lambda p: torch.optim.Adam(p, 0.1), [0, 1])])


def test_an_overflow_is_a_zero_gradient_or_on_one_rank_a_skipped_step():
    def job(rank, name="gd", factor=1e38):
        model, scaler = network(dtype=torch.float32), torch.amp.GradScaler("cpu")
        opt = vr.torch_optimizer(name, model.parameters(), {"lr": 0.1})
        for t in range(4):
            opt.zero_grad()
            scaler.scale(loss_of(model, rank, t) * (factor if t == rank == 1 else 1)).backward()
            if t == 2:
                scaler.unscale_(opt)
            scaler.step(opt)
            scaler.update()
        return weights(model)

    for overflowed, with_zero in on_ranks(2, lambda rank: (job(rank), job(rank, factor=0))):
        assert_close(overflowed, with_zero)
    model = network(dtype=torch.float32)
    assert_close(job(1, "sgd_momentum"), train(model, torch.optim.SGD(model.parameters(), 0.1, 0.9), [1], [0, 2, 3]))


def test_the_rank_with_the_first_nan_is_named():
    def job(rank):
        x = torch.ones(3, requires_grad=True)
        opt = vr.torch_optimizer("gd", [x], {"lr": 0.1})
        with warnings_on("begins here") as told:
            for t in range(4):
                x.grad = x.detach() * (math.nan if t == rank == 1 else 1)
                opt.step()
        return [text.partition(";")[0] for text in told]

    assert on_ranks(2, job) == [[], ["the gradient of rank 1 is not finite in step 2"]]
