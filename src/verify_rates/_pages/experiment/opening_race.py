"""The one rule that decides which race opens a paper's page.  It looks at no result."""

from verify_rates.errors import UsageError
from verify_rates.theory._experiment import PaperExperiment, Race

RULE = """\
The first comparison of a paper is chosen by one rule, which looks at no result.

1. If its claim needs a property that the small language model lacks, such as convexity, it gets a task with that \
property.
2. Otherwise it gets that model, with 4,352 weights, if its method keeps the largest entries of a vector or its \
baseline is a kind of Adam.
3. All others classify digits with 128 weights.

We set this rule after the first results were known. So the table also has the other comparisons of each method."""


def is_on_language(race: Race) -> bool:
    return str(race.asked["problem"]).partition("(")[0] == "language"


def in_order(experiment: PaperExperiment) -> list[Race]:
    """The races on the model that the rule names come first."""
    wants_language = bool(_why_language(experiment))
    races = sorted(experiment.races, key=lambda race: is_on_language(race) != wants_language)
    if is_on_language(races[0]) != wants_language:
        raise UsageError(f"the experiment has no race that may open its page, since {why_first(experiment)}.")
    return races


def why_first(experiment: PaperExperiment) -> str:
    """The case of the rule, as a clause."""
    if experiment.own_task:
        return f"the claim needs {experiment.own_task}"
    return _why_language(experiment) or "the method does not keep the largest entries, and no baseline is Adam"


def _why_language(experiment: PaperExperiment) -> str:
    """Empty if the page opens with another model."""
    if experiment.own_task:
        return ""
    if any("topk" in race.method.method for race in experiment.races):
        return "the method keeps the largest entries of a vector"
    if any("adam" in race.baseline.method for race in experiment.races):
        return "a baseline is a kind of Adam"
    return ""
