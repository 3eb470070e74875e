"""In ``compare`` a list has candidates for the tuning, but in an experiment it is a schedule.  Tell the two apart."""

from verify_rates._job.experiment.record import Experiment
from verify_rates.errors import UsageError

MAX_CANDIDATES = 12  # a longer list was meant as a schedule


def refuse_candidates(experiment: Experiment) -> None:
    """Refuse a list that is too short for a schedule, with the calls that try its values."""
    for name, value in experiment.hyper.items():
        text = str(list(value)) if isinstance(value, list | tuple) else value
        if not (isinstance(text, str) and text.startswith("[") and text.endswith("]")):
            continue
        count = text.count(",") + 1
        if count <= MAX_CANDIDATES and (experiment.steps is None or count < experiment.steps):
            is_tuned = name == "gamma" or name in experiment.question.method.tuned
            tuning = f"leave {name} out to have it tuned, or " if is_tuned else ""
            raise UsageError(
                f"a list for {name} is a schedule here, with one value for each of the steps that you give; "
                f"{tuning}compare its values by over={{{name!r}: {text}}}."
            )
