"""Where a step lets the weights be shifted just after their gradient, by decoupled weight decay or by a clamp."""

from verify_rates._training.coverage import DRAWS, EXCHANGES, GRADIENTS, graphs_of
from verify_rates._training.early_exchanges import mixed_fields
from verify_rates._training.probes import keeps_shift
from verify_rates.solvers._tracing.graph import Graph, Hyper
from verify_rates.solvers.method import Method


def model_nodes(graph: Graph, gradient: int) -> list[int]:
    """The node at which the gradient is taken, and then its copies for the workers."""
    place = graph.nodes[gradient].args[0]
    if graph.nodes[place].op == "spread":
        (place,) = graph.nodes[place].args
    return [place, *(i for i, node in enumerate(graph.nodes) if (node.op, node.args) == ("spread", (place,)))]


def _descendants(graph: Graph, source: int, without: int | None = None) -> set[int]:
    found = {source}
    for i, node in enumerate(graph.nodes):
        if i != without and not found.isdisjoint(node.args):
            found.add(i)
    return found


def can_shift(method: Method, hyper: Hyper) -> bool:
    """Whether each step takes one gradient at x, goes on from that x, and has not sent it before the gradient."""
    graphs, x = graphs_of(method, hyper), list(method.kinds).index("x")
    sent_fields = [field for field, _ in mixed_fields(graphs)]
    for graph in graphs:
        gradients = [i for i, node in enumerate(graph.nodes) if node.op in GRADIENTS]
        if len(gradients) != 1 or (point := model_nodes(graph, gradients[0])[0]) not in (x, graph.results[x]):
            return False
        made_of_point = _descendants(graph, point, without=gradients[0])
        early = made_of_point - _descendants(graph, gradients[0])
        is_sent = any(graph.nodes[i].op in EXCHANGES | DRAWS | {"delay"} for i in early)
        is_sent |= any(field == point or graph.results[field] in early for field in sent_fields)
        if is_sent or made_of_point.isdisjoint(graph.results):
            return False
    return keeps_shift(method, hyper)
