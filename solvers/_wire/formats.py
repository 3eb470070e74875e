"""How each dense exchange of a step travels, if 16 or 8 bits are asked for.  The graph alone decides that.

1. Rounded weights lose small updates.  So the mean of ``factor*x + ...`` travels as its difference from that multiple
   of the last common weights.  Weights in any other form are not rounded.
2. In 8 bits a small entry has the error of its block's largest one.  So a quotient or a sign gets 16 bits.
3. A field that never forgets, such as a control variate, would add up all errors.  What enters it is not rounded.
"""

import math
from collections import Counter
from collections.abc import Collection
from typing import NamedTuple

from verify_rates.solvers._sampling import _paths
from verify_rates.solvers._step_inspection import paths_at
from verify_rates.solvers._tracing.graph import FUNCTIONS, NUMBER, SMOOTH, Graph, Hyper, Path
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method, at

BLOCK, SCALE_BITS = 128, 32  # so many integers of 8 bits share a scale in float32
LEVELS = 127  # of either sign
FULL_BITS = 32
FACTOR_RTOL = 1e-12  # 0.9 + 0.1 - 1 is not quite 0
DECAYS = ("wd", "weight_decay")
HIDDEN_WEIGHTS = "it holds the weights, and is no mean of one known multiple of them"

GOSSIPS = {"gossip", "push"}
AVERAGES = GOSSIPS | {"mean", "group_mean"}
SENDS = AVERAGES | {"total", "mean_sent", "gathered", "tree_mean", "low_rank_mean", "operate"}
NEW_VECTORS = {"grad", "uneven_grad", "compress"}
SUMS = AVERAGES | {"add", "sub", "spread"}
LINEAR = SUMS | {"mul", "truediv", "neg", "total", "sample", "each", "part", "masked", "delay", "item"}
LINEAR |= {"independent_each"}

# So many first arguments of these operations need their tiny entries, or are asked for their zeros.
QUOTIENTS = {"divide": 2, "sqrt": 1, "log": 1, "sign": 1, "outside": 1}


def number_bits(bits: int) -> float:
    """The bits that one number takes, with its share of a scale."""
    return bits + SCALE_BITS / BLOCK if bits == 8 else bits


class Format(NamedTuple):
    bits: int = FULL_BITS
    factor: float = 0.0  # of the weights in the vector
    is_masked: bool = False  # that factor holds only within a mask
    needs_range: bool = False  # it travels in bfloat16, since float16 and 8 bits lose tiny entries
    reason: str = ""  # why the vector is not rounded


class Formats:
    def __init__(self, method: Method, hyper: Hyper, bits: int) -> None:
        self.bits = bits
        steps = list(_paths(method, hyper))
        self._uses = Counter(id(path.graph) for path in steps)
        self._paths = list({id(path.graph): path for path in steps}.values())
        self._graphs = [path.graph for path in self._paths]
        self._weights = {i for i, name in enumerate(method.kinds) if name in method.start}
        self._fields = [float(name in method.start) for name in method.kinds]
        for _ in method.kinds:  # weights may pass through all fields in turn
            self._follow_weights()
        self._sums = _running_sums(method, hyper) - self._weights
        self._known: dict[int, tuple[set[int], set[int]]] = {}

    def _exchanges(self, words: Collection[str]) -> list[tuple[Path, int]]:
        return [(path, i) for path in self._paths for i, node in enumerate(path.graph.nodes) if node.op in words]

    @property
    def obstacle(self) -> str:
        """Why the optimiser refuses to round; empty if it does not."""
        if any(_factors(path, self._fields)[i] for path, i in self._exchanges(GOSSIPS)):
            return "it sends the weights to neighbours, which have no common weights to subtract"
        return ""

    @property
    def needs_common_weights(self) -> bool:
        return any(self.of(path, i).factor for path, i in self._exchanges(SENDS))

    def of(self, path: Path, i: int) -> Format:
        """The format of the exchange at node i, or of an average of that node that begins early."""
        graph, node = path.graph, path.graph.nodes[i]
        in_sums, in_quotients = self._delicate_nodes(graph)
        if i in in_sums and node.op != "low_rank_mean":  # which is not exact anyway
            return Format(reason="it enters a running sum, which would keep every rounding error")
        sent = node.args[0] if node.op == "total" else i
        inside, outside = (_factors(path, self._fields, is_inside)[sent] for is_inside in (True, False))
        is_multiple = math.isfinite(inside) and (outside == inside or not outside)
        if not is_multiple or (inside and node.op in SENDS - {"mean", "total"}):
            return Format(reason=HIDDEN_WEIGHTS)
        needs_range = i in in_quotients
        return Format(max(self.bits, 16) if needs_range else self.bits, inside, outside != inside, needs_range)

    def dense_bits(self) -> list[int]:
        """The bits of each exchange in a period that carries no compressor's message."""
        widths = []
        for path, i in self._exchanges(SENDS - {"operate"}):
            if not carries_message(path.graph, i):
                widths += [self.of(path, i).bits] * self._uses[id(path.graph)]
        return widths

    def _follow_weights(self) -> None:
        """A field has an unknown factor if a step changes it.  The model's is 1 by definition, also after a decay."""
        for path in self._paths:
            factors = _factors(path, self._fields)
            results = [factors[place] for place in path.graph.results]
            of_model = next((new for new, node in zip(results, path.graph.nodes, strict=False) if node.value == "x"), 1)
            for i, new in enumerate(results):
                is_model = i in self._weights and (math.isnan(of_model) or math.isclose(new, of_model))
                if not is_model and not math.isclose(new, self._fields[i]):
                    self._fields[i] = math.nan

    def _delicate_nodes(self, graph: Graph) -> tuple[set[int], set[int]]:
        """Those that enter a running sum, and those that enter a quotient."""
        if id(graph) not in self._known:
            self._graphs.append(graph)  # a schedule may lead to a new one
            in_sums = self._sources([{g.results[i] for i in self._sums} for g in self._graphs], LINEAR)
            self._known[id(graph)] = in_sums[-1], self._in_quotients()[-1]
        return self._known[id(graph)]

    def _in_quotients(self) -> list[set[int]]:
        words = set().union(*(graph.words for graph in self._graphs)) - NEW_VECTORS
        return self._sources([_in_quotient(graph) for graph in self._graphs], words)

    def _sources(self, ends: list[set[int]], words: Collection[str]) -> list[set[int]]:
        """In each graph, the nodes that reach the ends through these words, and through fields other than weights."""
        for _ in range(len(self._fields) + 1):
            fields = set().union(*ends).intersection(range(len(self._fields))) - self._weights
            pairs = zip(self._graphs, ends, strict=True)
            ends = [_ancestors(graph, places | {graph.results[i] for i in fields}, words) for graph, places in pairs]
        return ends


def carries_message(graph: Graph, i: int) -> bool:
    """Whether the exchange at node i sends a compressor's message, which is never rounded."""
    return any(graph.nodes[k].op == "compress" for k in _ancestors(graph, {i}, LINEAR))


def _in_quotient(graph: Graph) -> set[int]:
    """``mean_sent`` counts itself, since it divides by the number of nonzero entries."""
    arguments = {place for node in graph.nodes for place in node.args[: QUOTIENTS.get(node.op, 0)]}
    return arguments | {i for i, node in enumerate(graph.nodes) if node.op == "mean_sent"}


def _ancestors(graph: Graph, ends: set[int], words: Collection[str]) -> set[int]:
    found = set(ends)
    for i in reversed(range(len(graph.nodes))):
        if i in found and graph.nodes[i].op in words:
            found.update(graph.nodes[i].args)
    return found


def _running_sums(method: Method, hyper: Hyper) -> set[int]:
    """The fields to which the steps only add, once any warm-up is over."""
    first = at(hyper, 0)
    clock = clock_of(method.program, first)
    times = sorted(clock.times)[-clock.period :]
    paths = {id(path.graph): path for t in times for path in paths_at(method, first, t)}
    return {i for i in range(len(method.kinds)) if all(_keeps(path, i) for path in paths.values())}


def _keeps(path: Path, field: int) -> bool:
    results = path.graph.results
    alone = [float(i == field) for i in range(len(results))]
    inside, outside = (_factors(path, alone, is_inside)[results[field]] for is_inside in (True, False))
    fades_part_by_part = inside < outside  # as the momentum of Streaming DiLoCo does
    is_added = math.isclose(inside, 1) or field in _ancestors(path.graph, {results[field]}, SUMS)
    return is_added and not fades_part_by_part


def _factors(path: Path, fields: list[float], is_inside: bool = True) -> list[float]:
    """The factor of the model in each node, at an entry inside or outside the masks.

    It is 1 in x, 0 in ``y - x``, and NaN if unknown.  A weight decay counts as a part of the gradient.
    """
    nodes, factors = path.graph.nodes, list(fields)
    for i in range(len(fields), len(nodes)):
        op, args, kind, name = nodes[i]
        operands = [factors[place] for place in args]
        vectors = [factors[place] for place in args if nodes[place].type is not NUMBER]
        if kind is NUMBER:
            number = SMOOTH[op](*operands) if op in ("add", "sub", "mul", "neg") else path.numbers[i]
            factor = 0.0 if name in DECAYS else number
        elif op in NEW_VECTORS or not any(vectors):
            factor = 0.0
        elif op in ("add", "sub") and len(vectors) == 2:
            factor = FUNCTIONS[op](*vectors)
            factor = 0.0 if abs(factor) < FACTOR_RTOL * abs(vectors[0]) else factor
        elif op in ("mul", "neg", "truediv") and len(vectors) == 1:
            factor = FUNCTIONS[op](*operands) if all(operands) else 0.0
        elif op in ("part", "masked", "outside"):
            factor = vectors[-1] if is_inside != (op == "outside") else 0.0
        else:
            factor = vectors[0] if op in AVERAGES | {"spread", "gathered"} else math.nan
        factors.append(factor)
    return factors
