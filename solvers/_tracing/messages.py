"""Queues as papers write them: a message has a letter and a time, and the queue itself does not appear.

A queue is a field of the state in which ``delay`` keeps messages for tau steps.  If the step does nothing else with it,
the update rule can write ``c^t`` for what enters and ``c^(t-tau)`` for what leaves.  ``passing_queues`` finds such
queues in the graphs, which list the step's operations, and ``messages_of`` chooses their letters.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from verify_rates.solvers._tracing.graph import Graph, Node
from verify_rates.solvers.words import Kind

LETTERS = {"compress": "cubap", "grad": "gubap"}  # for a message that this word makes
OTHER_LETTERS = "ubapcg"


class Message(NamedTuple):
    """What a queue holds."""

    letter: str
    of_every_step: bool

    def time(self, back: str) -> str:
        """The step that made the message so many messages ago."""
        return f"t-{back}" if self.of_every_step else f"t_{{{back}}}"


def _delays(graph: Graph, queue: str, result: int) -> list[Node] | None:
    """The path's one call of delay on a queue, or no call.  None if the path does more with the queue."""
    uses = Counter([*(a for node in graph.nodes for a in node.args), *graph.results])
    last = graph.nodes[result]
    if last.op == "field":
        return [] if last.value == queue and uses[result] == 1 else None
    call = graph.nodes[last.args[0]] if last.op == "item" else last
    if call.op != "delay" or uses[result] != 1:
        return None
    first = graph.nodes[call.args[0]]
    return [call] if (first.op, first.value) == ("field", queue) and uses[call.args[0]] == 1 else None


def passing_queues(graphs: Sequence[Graph], kinds: Mapping[str, Kind]) -> list[str]:
    """The queues that only pass messages on: no path reads them but by one call of delay, whose queue it keeps."""
    return [
        queue
        for place, (queue, kind) in enumerate(kinds.items())
        if kind.is_queue and all(_delays(graph, queue, graph.results[place]) is not None for graph in graphs)
    ]


def messages_of(
    graphs: Sequence[Graph], kinds: Mapping[str, Kind], taken: Collection[str], kept: Collection[str] = ()
) -> dict[str, Message]:
    """For every queue that only passes messages on, unless it is ``kept``.  The letters are not among the ``taken``."""
    messages: dict[str, Message] = {}
    for place, (queue, kind) in enumerate(kinds.items()):
        if not kind.is_queue or queue in kept:
            continue
        calls = [_delays(graph, queue, graph.results[place]) for graph in graphs]
        makers = [graph.nodes[one[0].args[1]].op for graph, one in zip(graphs, calls, strict=True) if one]
        if None in calls or not makers:
            continue
        used = {*taken, *(message.letter for message in messages.values())}
        for letter in [letter for letter in LETTERS.get(makers[0], OTHER_LETTERS) if letter not in used][:1]:
            messages[queue] = Message(letter, of_every_step=all(calls))
    return messages
