"""What a record keeps of a setting's method."""

from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.runs import setup_of, usual_number
from verify_rates._job.guarantees.findings import Findings
from verify_rates._job.guarantees.grid import Setting
from verify_rates._job.race.record import Parameter, Quantities
from verify_rates.solvers._hyper.open_values import follows_sample, title_of, values_without_default


def list_parameters(experiment: Experiment) -> dict[str, Parameter]:
    method, usual = experiment.question.method, values_without_default(experiment.question.method)
    defaults = method.hyper._field_defaults | {name: usual_number(experiment, usual[name]) for name in usual}
    return {
        name: Parameter(
            title_of(method, name),
            defaults.get(name),
            has_usual_value=name in method.usual,
            is_count=name not in method._real_names,
            follows_sample=follows_sample(method, name),
        )
        for name in method.hyper._fields
    }


def list_idle(answer: Findings, setting: Setting) -> Quantities:
    """Name the varied quantities that change no run of this method."""
    setup = setup_of(answer.history)
    parts = {"compressor": setup.compressor, "delta": setup.compressor, "topology": setup.topology}
    own = setup.method.hyper._fields if "method" in setting.labels else parts
    return tuple(name for name, part in parts.items() if name in setting.labels and part is None and name not in own)
