"""Which nodes of a step a worker computes next.  That depends on the graph alone, so it is worked out once."""

from collections.abc import Collection

from verify_rates._training.coverage import DRAWS, EXCHANGES, GRADIENTS, obstacle_in
from verify_rates._training.shifts import model_nodes
from verify_rates.solvers._tracing.graph import NUMBER, Graph, Node


def _is_constant(node: Node) -> bool:
    return node.op != "chance" and (node.type is NUMBER or node.op in ("const", "test", "pin"))


class NodeOrder:
    """Nodes are named by their places in the graph.  The results count as one more node, after the last."""

    def __init__(self, graph: Graph) -> None:
        self.nodes = nodes = graph.nodes
        self.obstacle = obstacle_in(graph)
        self.structure = [(node.op, node.args) for node in nodes] + [("results", graph.results)]
        self.constants = {i for i, node in enumerate(nodes) if _is_constant(node)}
        self.readers: list[set[int]] = [set() for _ in nodes]
        for reader, (_, args) in enumerate(self.structure):
            for place in args:
                self.readers[place].add(reader)
        self.points = {i: model_nodes(graph, i) for i, node in enumerate(nodes) if node.op in GRADIENTS}
        self._computed = [i for i in range(len(nodes)) if i not in self.constants]
        self._gradients_and_coins = [i for i in self._computed if i in self.points or nodes[i].op == "chance"]
        self._before_pauses: dict[tuple[frozenset[int], tuple[int, ...]], list[int]] = {}

    def open_nodes(self, done: Collection[int]) -> list[int]:
        """Those that are not done, up to and with the next coin."""
        places = []
        for i in self._computed:
            if i not in done:
                places.append(i)
                if self.nodes[i].op == "chance":
                    break
        return places

    def next_gradient(self, done: Collection[int]) -> int | None:
        """None if a coin or the end of the step comes first."""
        for i in self._gradients_and_coins:
            if i not in done:
                return i if i in self.points else None
        return None

    def before_pause(self, gradient: int, done: Collection[int], early: tuple[int, ...]) -> list[int]:
        """What the next gradient's point needs, and the exchanges and ``early`` nodes that need no gradient."""
        key = frozenset(done), early
        if key not in self._before_pauses:
            self._before_pauses[key] = self._find_needed(gradient, *key)
        return self._before_pauses[key]

    def _find_needed(self, gradient: int, done: Collection[int], early: tuple[int, ...]) -> list[int]:
        nodes = self.nodes
        needs: dict[int, set[int]] = {}  # each open node with all open nodes that must come before it
        last_draw: tuple[int, ...] = ()
        for i in self.open_nodes(done):
            earlier = nodes[i].args
            if nodes[i].op in DRAWS:  # draws keep their order
                earlier, last_draw = earlier + last_draw, (i,)
            needs[i] = {i}.union(*(needs.get(place, ()) for place in earlier))
        wanted = [nodes[gradient].args[0], *(i for i in needs if nodes[i].op in EXCHANGES), *early]
        if any(i in self.points for i in done):  # or a sum of gradients would hold them all
            wanted += [i for i in needs if i < gradient]
        possible = [needs[i] for i in wanted if i in needs and needs[i].isdisjoint(self.points)]
        return sorted(set().union(*possible))


def order_of(graph: Graph) -> NodeOrder:
    if NodeOrder not in graph.notes:
        graph.notes[NodeOrder] = NodeOrder(graph)
    return graph.notes[NodeOrder]
