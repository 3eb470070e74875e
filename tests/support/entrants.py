"""The parts of a comparison, for tests that look inside the tuner."""

import verify_rates as vr
from verify_rates._job.compare.reading import read_call
from verify_rates._job.experiment.record import choose
from verify_rates._job.experiment.runs import first_step, setup_of
from verify_rates._job.tuning.question.plan import Plan
from verify_rates._job.tuning.question.problems import read_tasks


def plan_of(axes, network, options=None, *, seeds=8, seed=0, **search):
    """``options`` are those of the runs.  The engine is the compiled one, unless they name another."""
    question = vr.Experiment(
        "gd", "quadratic", seeds=seeds, seed=seed, **{"engine": "numba", **(options or {})}
    ).question
    return Plan(question, axes, network, **search)


def tasks_of(problem=None, data=None, workers=None, target=None, **options):
    asked = read_call("gd", None, {"problem": problem, "data": data, "workers": workers, "target": target, **options})
    return read_tasks([one.question for one in asked.shared])


def to_tune(experiment, measure, max_steps, last_value=None):
    """The arguments with which guarantee would tune this experiment."""
    plan = Plan(experiment.question, setup=setup_of(first_step(experiment)), max_steps=max_steps, last_value=last_value)
    return choose(experiment, measure=measure), plan
