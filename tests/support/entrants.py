"""The parts of a comparison, for tests that look inside the tuner."""

import verify_rates as vr
from verify_rates._job.compare.reading import read_call
from verify_rates._job.experiment.record import choose, with_method
from verify_rates._job.experiment.runs import first_step, setup_of
from verify_rates._job.tuning.question.listed_methods import read_method, read_methods
from verify_rates._job.tuning.question.open_question import OpenQuestion
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.question.timed_errors import read_tasks
from verify_rates._job.tuning.runs.entrant import SGD, Entrant
from verify_rates._job.tuning.runs.runner import Runner


def sgd_on(problem="quadratic", convex=True, target=0.01, **options):
    """SGD's question.  The engine is the compiled one, unless the options name another."""
    usual = {"seeds": 8, "engine": "numba", "measure": "distance" if convex else "grad_norm"}
    return OpenQuestion(vr.Experiment(SGD, problem, target=target, **usual | options), may_be_convex=convex)


def tasks_of(problem=None, data=None, workers=None, target=None, **options):
    asked = read_call("gd", None, {"problem": problem, "data": data, "workers": workers, "target": target, **options})
    return read_tasks(asked.shared)


def method_on(method, problem="quadratic"):
    return read_method(sgd_on(problem).asked, method)


def methods_of(methods, claims=()):
    return read_methods(sgd_on().asked, methods, list(claims))


def entrant_of(method, task, scope):
    return Entrant.of(read_method(task.asked, method).on(task), scope)


def runner_of(method, task, **parts):
    return Runner(with_method(task.asked, method, {}, None).question, **parts)


def to_tune(experiment, measure, max_steps, last_value=None):
    """The arguments with which guarantee would tune this experiment."""
    scope = Scope(setup=setup_of(first_step(experiment)), max_steps=max_steps, last_value=last_value)
    return choose(experiment, measure=measure), scope
