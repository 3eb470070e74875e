"""The options of a time line that a step cannot follow.

A network serves all methods of a race, so a price takes them.  A question that names them for one method is refused.
"""

from collections.abc import Iterator, Mapping

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._tracing.declarations import AVERAGES
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.question import TimeQuestion, asked
from verify_rates.theory._timeline.tasks.long_rounds import short_round
from verify_rates.theory._timeline.tasks.periods import constants, words_used

OF_THE_EXCHANGE = ("encode", "buckets", "collective", "topology", "n", "size")


def idle_options(q: TimeQuestion) -> Iterator[tuple[str, str]]:
    """Yield the name of each, and what the method does not do."""
    if q.costs.encode > 0 and "compress" not in q.words:
        yield "encode", "compresses nothing"
    if q.workers.parts and not any(task.load and task.load.part for task in q.tasks):
        yield "buckets", "does not send its gradients as they are"
    is_carried = q.carried or q.workers.carriers or (q.costs.transport and "gossip" in q.words)
    if "collective" in q.inputs and not is_carried and AVERAGES.isdisjoint(q.words):
        yield "collective", "does not average"


def refuse_idle_exchange(method: Method, hyper: Hyper, given: Mapping[str, object]) -> None:
    """Refuse those among the arguments of a time line.  Their other faults are left to the time line itself."""
    options: dict = {name: given[name] for name in OF_THE_EXCHANGE if given.get(name) is not None}
    if (options.get("encode", 0), options.get("buckets", 1), options.get("collective")) == (0, 1, None):
        return
    try:
        steady = constants(method, hyper)
        if not AVERAGES.isdisjoint(words_used(method, steady)):  # its transfers may take long to list
            options.pop("collective", None)
        short = short_round(method, steady._asdict())
        link: dict = {"compute": 1, "latency": 0, "bandwidth": 8, "size": 4}
        idle = list(idle_options(asked(method, short.hyper if short else steady, **link | options)))
    except UsageError, Unsupported:
        return
    for name, lack in idle:
        raise UsageError(f"{method.name} {lack}; leave {name} out, or take a method that uses it.")
