"""Which exchanges can begin before the step asks for them.  The time line starts each as soon as its input exists."""

from collections.abc import Iterator, Sequence

from verify_rates._training.coverage import MIXTURES
from verify_rates.solvers._tracing.graph import Graph, Hyper
from verify_rates.solvers.method import Method

Start = tuple[int, str]  # a node, and the mean, gossip or push that will be wanted of it


def _mixed_nodes(graph: Graph) -> Iterator[Start]:
    """The vectors that the graph mixes, without their factors."""
    for node in graph.nodes:
        if node.op not in MIXTURES:
            continue
        (place,) = node.args
        while graph.nodes[place].op in ("mul", "truediv", "neg"):
            vectors = list(filter(graph.is_vector, graph.nodes[place].args))
            if len(vectors) != 1:
                break
            (place,) = vectors
        yield place, node.op


def mixed_fields(graphs: Sequence[Graph]) -> list[Start]:
    """The fields that some step mixes as it gets them.  The first nodes of every graph are the fields."""
    return sorted({(i, word) for graph in graphs for i, word in _mixed_nodes(graph) if graph.nodes[i].op == "field"})


def early_starts(method: Method, h: Hyper, t: int, graph: Graph, fields: Sequence[Start]) -> Iterator[Start]:
    """What enters a queue whose oldest item is mixed, and the new value of a field that a later step will mix."""
    for place, word in _mixed_nodes(graph):
        node = graph.nodes[place]
        if node.op == "item" and graph.nodes[node.args[0]].op == "delay":
            yield graph.nodes[node.args[0]].args[1], word
    for field, word in fields:
        if graph.results[field] != field and _is_mixed_unchanged(method, h, t + 1, (field, word)):
            yield graph.results[field], word


def _is_mixed_unchanged(method: Method, h: Hyper, first: int, start: Start) -> bool:
    field, _ = start
    for t in range(first, first + int(method.rounds(h))):
        graphs = [path.graph for path in method.program.true_paths(h, t)]
        if all(start in _mixed_nodes(graph) for graph in graphs):
            return True
        if any(graph.results[field] != field for graph in graphs):
            break
    return False
