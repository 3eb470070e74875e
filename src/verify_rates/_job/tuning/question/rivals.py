"""The rivals on every map: the simple methods that a practitioner would try first.

A gain over plain SGD says little if momentum or local steps gain as much.  So these are tuned on each network of the
map, as freely as its cells.
"""

from collections.abc import Sequence

from verify_rates._job.tuning.question.listed_methods import read_method
from verify_rates._job.tuning.question.open_question import OpenQuestion
from verify_rates.problems.families.network import Network
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers.method import _BuiltIn, get_method

RIVALS = ("sgd_momentum", "local_sgd")
RIVALS_ON_NEURAL_NETWORKS = (*RIVALS, "adam")


def list_rivals(task: OpenQuestion, mapped: Sequence[OpenQuestion]) -> list[OpenQuestion]:
    """List the rivals on this task, except those that the map is about."""
    if task.allocates:  # they would seek a common minimiser, which is another task
        return []
    is_neural = isinstance(task.problem, Network) or shapes_of(task.problem)
    names = RIVALS_ON_NEURAL_NETWORKS if is_neural else RIVALS
    rivals = [read_method(task.asked, get_method(_BuiltIn(name))) for name in names]
    labels = {entry.label for entry in mapped}
    return [rival for rival in rivals if rival.label not in labels]
