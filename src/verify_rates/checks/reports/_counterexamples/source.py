"""The graphs of a step or a measure as the text of a plain Python function."""

import ast
from collections import Counter
from collections.abc import Mapping, Sequence

from verify_rates.checks.reports._counterexamples.words import OPERATE, name_in_script
from verify_rates.solvers._tracing.graph import DECISIONS, FUNCTIONS, SIGNS, Graph, Node

LONGEST_INLINE = 60  # characters; a longer expression gets a line of its own
LEAVES = ("field", "h", "t", "const")
PURE_WORDS = ("mean", "spread", "consensus", "optimum", "sqnorm", "inner")  # their order does not matter
ROUNDINGS = {"floor": "math.floor", "ceil": "math.ceil", "trunc": "math.trunc", "round": "round", "abs": "abs"}


def words_in(graphs: Sequence[Graph]) -> set[str]:
    """The words that the graphs call."""
    return {_word(graph, node) for graph in graphs for node in graph.nodes if _is_word(node)}


def _word(graph: Graph, node: Node) -> str:
    return name_in_script(graph.nodes[node.args[1]].value) if node.op == OPERATE else node.op


def _is_word(node: Node) -> bool:
    return node.op not in (*LEAVES, *FUNCTIONS, "ufunc", "dict", "test", "pin")


def function_text(
    head: str, graphs: Sequence[Graph], fields: Mapping[str, str], result: str, renamed: Mapping[str, str]
) -> str:
    """A function with an ``if`` wherever the graphs part.

    Parameters
    ----------
    head : its first line.
    fields : the expression for each field of the graphs.
    result : what it returns, with ``{}`` for each result of a graph.
    renamed : the words that it calls by another name.
    """
    lines = _Writer(fields, result, renamed).lines(graphs, 0, {})
    return "\n".join([head, *_indented(lines)])


def _indented(lines: list[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _parsed(text: str) -> ast.expr:
    return ast.parse(text, mode="eval").body


class _Writer:
    def __init__(self, fields: Mapping[str, str], result: str, renamed: Mapping[str, str]) -> None:
        self.fields = fields
        self.result = result
        self.renamed = renamed

    def lines(self, graphs: Sequence[Graph], first: int, known: dict[int, str]) -> list[str]:
        """The nodes from ``first`` on.  The graphs agree before it."""
        graph = graphs[0]
        uses = _most_uses(graphs)
        lines: list[str] = []
        for i in range(first, len(graph.nodes)):
            node = graph.nodes[i]
            if node.op in DECISIONS:
                heads = [other for other in graphs if other.nodes[i].value == node.value]
                tails = [other for other in graphs if other.nodes[i].value != node.value]
                if tails:
                    return [*lines, *self._branch(node, heads, tails, i, known)]
                continue
            known[i] = self._call(graph, node, known)
            has_effect = _is_word(node) and node.op not in PURE_WORDS
            is_shared = uses[i] > 1 and node.op not in LEAVES
            if has_effect or is_shared or (uses[i] and len(known[i]) > LONGEST_INLINE):
                name = f"v{1 + sum(map(_is_variable, known.values()))}"
                lines.append(f"{name} = {known[i]}")
                known[i] = name
        return [*lines, "return " + self.result.format(*(known[i] for i in graph.results))]

    def _branch(self, node: Node, heads: list[Graph], tails: list[Graph], i: int, known: dict[int, str]) -> list[str]:
        condition = known[node.args[0]]
        if node.op == "chance":
            condition = f"chance({condition})"
        if not node.value:
            heads, tails = tails, heads
        taken = self.lines(heads, i + 1, dict(known))
        return [f"if {condition}:", *_indented(taken), *self.lines(tails, i + 1, dict(known))]

    def _call(self, graph: Graph, node: Node, known: dict[int, str]) -> str:
        """An operator with a formula is called as a step calls it."""
        if node.op != _word(graph, node):
            v, _, more, numbers = node.args
            node = node._replace(op=_word(graph, node), args=(v, *graph.nodes[more].args, *graph.nodes[numbers].args))
        return self._expression(node, [known[argument] for argument in node.args])

    def _expression(self, node: Node, operands: list[str]) -> str:
        listed = ", ".join(operands)
        match node.op:
            case "field":
                return self.fields[node.value]
            case "h":
                return f"h.{node.value}"
            case "t":
                return "t"
            case "const":
                if isinstance(node.value, str):  # an operator's name is of a subclass
                    return repr(str(node.value))
                is_plain = type(node.value) in (int, bool)
                return ast.unparse(ast.Constant(node.value if is_plain else float(node.value)))
            case "neg":
                text = f"-({listed})"
            case "item":
                text = f"({operands[0]})[{operands[1]}]"
            case "tuple":
                text = f"({listed},)" if operands else "()"
            case "dict":
                text = f"dict(zip({node.value!r}, [{listed}]))"
            case "ufunc":
                text = f"np.{node.value.__name__}({listed})"
            case op if op in SIGNS:
                text = f"({operands[0]}) {SIGNS[op]} ({operands[1]})"
            case op:
                text = f"{ROUNDINGS.get(op) or self.renamed.get(op, op)}({listed})"
        return ast.unparse(_parsed(text))  # it drops the needless brackets


def _is_variable(text: str) -> bool:
    return text.startswith("v") and text[1:].isdigit()


def _most_uses(graphs: Sequence[Graph]) -> Counter[int]:
    """How often each node is read, on the path that reads it most."""
    most: Counter[int] = Counter()
    for graph in graphs:
        most |= Counter([*graph.results, *(argument for node in graph.nodes for argument in node.args)])
    return most
