"""Write the user's statements and assumptions for a reader who has the paper, but not the code.

The choices carry the paper's letters.  Any other name needs a definition, or the formula is not written at all.
"""

import ast
import copy
import re
from collections import defaultdict
from functools import partial

from verify_rates._support.lists import join_with_and
from verify_rates.checks._theorem_functions import source

COMMON_NAMES = {"E", "sq", "norm", "abs", "min", "max", "sum", "sqrt", "log", "exp", "range", "np", "math", "vr", "let"}
CLASSES = {"smooth": "{}-smooth", "strongly": "{}-strongly convex", "lipschitz": "{}-Lipschitz"}
OBJECTS = {
    "noise": "zero-mean noise of variance at most {}",
    "compress": "a compressor with relative squared error at most {}",
    "mixing": "a symmetric doubly stochastic matrix",
    "graph": "a connected graph",
    "matrix": "a symmetric matrix with eigenvalues from {} to {}",
    "box": "a box",
    "arrivals": "an order of arrivals with staleness at most {1}",
    "weights": "a probability vector",
}


class Unexplained(Exception):
    """A formula has a name that only the code explains."""


class Notation:
    """The names of one function.  ``definitions`` gathers those that the written formulas need."""

    def __init__(self, listing: source.Listing) -> None:
        self.definitions: dict[str, str] = {}
        self._text = listing.text
        nodes = list(ast.walk(ast.parse(listing.text)))
        self._values = dict(source.list_aliases(nodes))
        self._increments = {ast.unparse(node.target): node for node in nodes if isinstance(node, ast.AugAssign)}
        self._changes: dict[str, list[int]] = defaultdict(list)  # the lines that set or may change each name
        for node in nodes:
            match node:
                case ast.Name(ctx=ast.Store()) | ast.Subscript(ctx=ast.Store()) | ast.Expr(ast.Call()) | ast.arg():
                    self._changes[re.split(r"\W", ast.unparse(node))[0]].append(node.lineno)
        self._changes.pop("let", None)

    def write(self, node: ast.expr, indices: frozenset[str] = frozenset()) -> str:
        """Return a formula, and define its names.  Raises Unexplained."""
        for name in _list_free_names(node):
            if name not in indices and name not in self.definitions:
                self.definitions[name] = ""  # a definition may lead back to its own name
                self.definitions[name] = self._define(name)
        return _write_formula(node)

    def _define(self, name: str) -> str:
        value, changes = self._values.get(name), self._changes[name]
        if name in COMMON_NAMES and (not changes or name == "E"):
            return ""
        match value, self._increments.get(name):
            case ast.Constant(0), ast.AugAssign(op=ast.Add(), value=term) if len(changes) == 2:
                return f"{name} accumulates {self.write(term)}"
            case ast.expr(), None if len(changes) == 1:
                # After `before = x`, a later change of x would make "before = x" false.
                if all(line <= value.lineno for other in _list_free_names(value) for line in self._changes[other]):
                    formula = self.write(value)
                    if formula == name:
                        return ""
                    if repr(name) not in ast.unparse(value) or f"{name}[0]" in formula:  # else it names two things
                        return f"{name} = {formula}"
        has_iterates = any(text.endswith("iterates") for text in self.definitions.values())  # two would look alike
        if len(changes) > 1 and not has_iterates and re.search(rf"\.grad\({name}[\[)]", self._text):
            return f"{name} denotes the iterates"
        if name not in self._values and re.search(rf"\bfor {name} in range\(", self._text):
            return f"{name} is an index"
        raise Unexplained

    def write_assumption(self, word: str, call: ast.Call) -> str:
        """Return a call of ``let`` as a clause.  Raises Unexplained."""
        first, name = call.args[0], source.write_name(call.args[0])
        options = {str(keyword.arg): keyword.value for keyword in call.keywords}
        write = partial(
            self.write, indices=frozenset(map(ast.unparse, first.elts) if isinstance(first, ast.Tuple) else ())
        )
        if any(ast.unparse(part).startswith("*") for part in (*call.args, *call.keywords)):
            raise Unexplained
        if word == "assume" and not source.assumes_in_a_branch([source.Listing("", 1, self._text)]):
            return self.write(first)
        if word == "sup":
            names = [name for name, value in self._values.items() if ast.unparse(value) == ast.unparse(call)]
            return f"{self.write(ast.parse(names[0], mode='eval').body if names else call)} is finite"
        if word in ("integer", "real"):
            return re.sub(r"^(.+) >(=?) (.+) and \1 <", r"\3 <\2 \1 <", source.write_limits(call, write))
        if word == "vector" and "norm_at_most" in options:
            return f"‖{name}‖ <= {write(options['norm_at_most'])}"
        if word == "functions":
            classes = [form.format(_bracket(write(options[key]))) for key, form in CLASSES.items() if key in options]
            classes += [key for key in ("convex", "quadratic") if _is_set(options.get(key))]
            subject = name if ast.unparse(call.args[1]) == "1" else f"each {name}[{'j' if '[' in name else 'i'}]"
            return f"{subject} is {join_with_and(classes or ['bounded below'])}"
        if word in OBJECTS:
            kinds = "".join(f" ({key})" for key, value in options.items() if _is_set(value))
            return f"{name} is {OBJECTS[word].format(*map(write, call.args[2:]))}{kinds}"
        raise Unexplained


def _is_set(flag: ast.expr | None) -> bool:
    if flag is not None and ast.unparse(flag) not in ("True", "False"):
        raise Unexplained
    return flag is not None and ast.unparse(flag) == "True"


def _bracket(formula: str) -> str:
    return formula if re.fullmatch(r"[\w.]+", formula) else f"({formula})"


def _list_free_names(node: ast.expr) -> list[str]:
    parts = list(ast.walk(_Choices().visit(copy.deepcopy(node))))
    bound = {part.arg for part in parts if isinstance(part, ast.arg)}
    names = [part for part in parts if isinstance(part, ast.Name) and hasattr(part, "lineno")]
    bound |= {part.id for part in names if isinstance(part.ctx, ast.Store)}
    return [part.id for part in names if part.id not in bound]


def _write_formula(node: ast.expr) -> str:
    text = source.write_code(_Symbols().visit(_Choices().visit(copy.deepcopy(node))))
    for code, symbol in ((r"\.grad\b", r"∇\1"), (r"\.argmin\b(?!\()", r"argmin(\1)"), (r"\.min\b(?!\()", r"min(\1)")):
        text = re.sub(rf"(\w+(?:\[\w+\])?){code}", symbol, text)
    return re.sub(r"\b(np|math)\.", "", text)


class _Choices(ast.NodeTransformer):
    """Puts the name of a choice for the call that makes it.  Such a name has no line."""

    def visit_Call(self, node: ast.Call) -> ast.AST:
        match ast.unparse(node.func), node.args:
            case "let.functions", [ast.Constant(str(name)), count, *_] if ast.unparse(count) != "1":
                return ast.Name(f"({name}[0], {name}[1], ...)")
            case "let.integer" | "let.real" | "let.vector" | "let.functions", [ast.Constant(str(name)), *_]:
                return ast.Name(_bracket(name))
            case "let.sup", [expression, _]:
                return ast.Call(node.func, [self.visit(expression)], [])
            case called, _ if called.startswith("let.") and called != "let.E":
                raise Unexplained
        return self.generic_visit(node)


class _Symbols(ast.NodeTransformer):
    def visit_Call(self, node: ast.Call) -> ast.AST:
        self.generic_visit(node)
        match source.write_code(node.func), node.args, node.keywords:
            case "sq", [vector], []:
                return ast.BinOp(ast.Name(f"‖{ast.unparse(vector)}‖"), ast.Pow(), ast.Constant(2))
            case "norm" | "np.linalg.norm", [vector], []:
                return ast.Name(f"‖{ast.unparse(vector)}‖")
            case "sup", [ast.Lambda(point, body)], []:
                return ast.Name(f"sup_{ast.unparse(point)}({ast.unparse(body)})")
        return node
