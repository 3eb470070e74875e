"""A loss that reads the module is copied with it, and never silently misses a change between two runs."""

import copy
import functools
import gc
import pickle
import weakref
from types import SimpleNamespace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._support.lazy_imports import later
from verify_rates.problems._torch.stacked import FEWEST_WORKERS
from verify_rates.problems.base import FAMILIES

with later():
    import cloudpickle
    import torch

pytestmark = pytest.mark.slow
BEFORE, AFTER = 0.0, 3.0


@pytest.fixture
def module():
    pytest.importorskip("torch").manual_seed(0)
    yield torch.nn.Linear(3, 1).double()
    FAMILIES.pop("model", None)


def penalised(outputs, targets, module, factor):
    error = (outputs - targets).square().mean()
    return error + factor * module.weight.square().sum() if factor else error


# Each returns a loss with the factor BEFORE, and a function that sets another one.


def in_a_global(module):
    names = {"__name__": "notebook", "penalised": penalised, "module": module, "factor": BEFORE}
    exec("def loss(outputs, targets): return penalised(outputs, targets, module, factor)", names)
    return names["loss"], lambda value: names.update(factor=value)


def in_a_closure(module):
    factor = BEFORE

    def set_factor(value):
        nonlocal factor
        factor = value

    return lambda outputs, targets: penalised(outputs, targets, module, factor), set_factor


def in_settings(module, **others):
    settings = {"factor": BEFORE, **others}

    def loss(outputs, targets):
        return penalised(outputs, targets, module, settings["factor"])

    return loss, lambda value: settings.update(factor=value)


def in_settings_that_hold_the_module(module):
    return in_settings(module, model=module)


def in_a_trainer(module):
    trainer = SimpleNamespace(module=module, factor=BEFORE)

    def loss(outputs, targets):
        return penalised(outputs, targets, trainer.module, trainer.factor)

    return loss, lambda value: setattr(trainer, "factor", value)


def in_a_layer(module):
    class Penalised(torch.nn.Module):
        def forward(self, outputs, targets):
            return penalised(outputs, targets, self.module, self.factor)

    loss = Penalised()
    loss.module, loss.factor = module, BEFORE
    return loss, lambda value: setattr(loss, "factor", value)


def in_a_partial(module):
    loss = functools.partial(penalised, module=module, factor=BEFORE)
    return loss, lambda value: loss.keywords.update(factor=value)


COPIED = [in_a_partial, in_a_global, in_a_closure, in_settings_that_hold_the_module, in_a_trainer, in_a_layer]


def clients():
    rows = torch.randn(FEWEST_WORKERS, 10, 4, generator=torch.Generator().manual_seed(1)).double()
    return [(own[:, :3], own[:, 3:]) for own in rows]


def problem_of(module, loss):
    return vr.torch_problem(module, loss, clients(), batch=4)


def assert_has_factor(problem, module, factor):
    """The penalty adds its own gradient and value to those of the plain loss."""
    plain, x = problem_of(module, torch.nn.MSELoss()), problem.start + 1
    ours, theirs = (one.grads(x, np.random.default_rng(0).spawn(one.n)) for one in (problem, plain))
    np.testing.assert_allclose(ours, theirs + 2 * factor * x * [1, 1, 1, 0], rtol=1e-12)
    assert problem.value(x) == pytest.approx(plain.value(x) + factor * x[:3] @ x[:3], rel=1e-12)


def test_a_penalty_that_is_switched_on_in_shared_settings_counts(module):
    loss, set_factor = in_settings(module)
    problem = problem_of(module, loss)
    for factor in (AFTER, BEFORE):
        set_factor(factor)
        assert_has_factor(problem, module, factor)


@pytest.mark.parametrize("place", COPIED)
def test_a_run_is_refused_while_a_copied_value_has_changed(module, place):
    loss, set_factor = place(module)
    problems = [problem_of(module, loss) for _ in range(2)]
    set_factor(AFTER)
    for problem in 2 * problems:
        with pytest.raises(vr.UsageError, match="factor has changed since; make the problem again"):
            vr.simulate("sgd(lr=0.05)", problem, steps=4)
    set_factor(BEFORE)
    assert_has_factor(problems[0], module, BEFORE)


def test_a_change_in_a_list_of_terms_is_noticed(module):
    term = [BEFORE, module]
    problem = problem_of(module, lambda outputs, targets: penalised(outputs, targets, term[1], term[0]))
    term[0] = AFTER
    with pytest.raises(vr.UsageError, match="the item 0 has changed"):
        problem.value(problem.start)


def test_a_change_is_noticed_while_the_penalty_is_idle(module):
    radius = 50
    problem = problem_of(module, lambda out, y: (out - y).square().mean() + (module.weight.norm() - radius).relu())
    radius = 2 * module.weight.norm().item()
    with pytest.raises(vr.UsageError, match="radius has changed"):
        problem.value(problem.start)


def test_a_change_that_does_not_affect_the_loss_is_no_reason_to_refuse(module):
    trainer = SimpleNamespace(module=module, epoch=0)
    problem = problem_of(module, lambda outputs, targets: penalised(outputs, targets, trainer.module, AFTER))
    trainer.epoch = 7
    assert_has_factor(problem, module, AFTER)


@pytest.mark.parametrize("place", COPIED)
def test_problems_that_are_made_in_a_loop_keep_their_own_values(module, place):
    loss, set_factor = place(module)
    problems = {}
    for factor in (2.0, 1.0, 0.0):
        set_factor(factor)
        problems[factor] = problem_of(module, loss if factor else torch.nn.MSELoss())
    for factor, problem in problems.items():
        assert_has_factor(problem, module, factor)


def test_a_problem_keeps_its_values_once_the_name_of_its_module_is_given_to_another(module):
    model, factor = module, AFTER
    problem = problem_of(model, lambda outputs, targets: penalised(outputs, targets, model, factor))
    model, factor = torch.nn.Linear(3, 1), 7.0
    assert_has_factor(problem, module, AFTER)


@pytest.mark.parametrize("copied", [copy.deepcopy, lambda problem: pickle.loads(cloudpickle.dumps(problem))])
def test_a_copy_of_a_problem_keeps_its_penalty(module, copied):
    loss, set_factor = in_a_closure(module)
    set_factor(AFTER)
    assert_has_factor(copied(problem_of(module, loss)), module, AFTER)


def test_a_deep_copy_of_a_problem_has_a_plain_loss_of_its_own(module):
    loss = torch.nn.MSELoss()
    problem = copy.deepcopy(problem_of(module, loss))
    loss.reduction = "sum"
    assert_has_factor(problem, module, 0.0)


def test_a_hook_may_read_the_weights_and_pass_its_result_to_the_loss(module):
    plain, squares = copy.deepcopy(module), None

    def hook(*_):
        nonlocal squares
        squares = module.weight.square().sum()

    module.register_forward_hook(hook)
    problem = problem_of(module, lambda outputs, targets: (outputs - targets).square().mean() + AFTER * squares)
    module(torch.ones(1, 3).double())
    assert_has_factor(problem, plain, AFTER)


def test_a_problem_is_not_kept_alive(module):
    loss, _ = in_a_closure(module)
    model = weakref.ref(problem_of(module, loss).model)
    FAMILIES.pop("model")
    gc.collect()
    assert model() is None
