"""Prove from the source that the argument of an E is never negative, also on branches that no sample takes."""

import ast
import linecache
from itertools import islice
from types import CodeType

_NORMS = ("sq", "norm", "abs")
_KEEP_THE_SIGN = ("sum", "mean", "min", "max", "sqrt", "float")
_LIBRARIES = ("", "np", "numpy", "np.linalg", "math", "vr")


def is_never_negative(code: CodeType, instruction: int) -> bool:
    """Judge the first argument of the call at this instruction.

    It must be built from norms, squares, events and gaps ``f(x) - f.min`` by sums, products and quotients.
    """
    _, line, _, column = next(islice(code.co_positions(), instruction // 2, None))
    try:
        module = ast.parse("".join(linecache.getlines(code.co_filename)))
    except SyntaxError:
        return False
    redefined = {node.name for node in ast.walk(module) if isinstance(node, ast.FunctionDef)}
    redefined |= {node.id for node in ast.walk(module) if isinstance(node, ast.Name) and _is_stored(node)}
    for scope in module.body:
        for node in ast.walk(scope):
            if isinstance(node, ast.Call) and (node.end_lineno, node.end_col_offset) == (line, column):
                is_direct = ast.unparse(node.func).rpartition(".")[2] == "E" and bool(node.args)
                return is_direct and _Signs(scope, redefined).prove(node.args[0])
    return False


def _is_stored(node: ast.Name | ast.Subscript) -> bool:
    return isinstance(node.ctx, ast.Store)


class _Signs:
    def __init__(self, scope: ast.stmt, redefined: set[str]) -> None:
        self._nodes = list(ast.walk(scope))
        self._redefined = redefined
        self._assumed: set[str] = set()  # by induction over the assignments
        self._values: dict[ast.expr, ast.expr] = {}
        for node in self._nodes:
            if isinstance(node, ast.Assign):
                for target in node.targets:
                    self._assign(target, node.value)
            elif isinstance(node, ast.AugAssign):
                self._assign(node.target, ast.BinOp(node.target, node.op, node.value))

    def _assign(self, target: ast.expr, value: ast.expr) -> None:
        self._values[target] = value
        if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple) and len(target.elts) == len(value.elts):
            self._values.update(zip(target.elts, value.elts, strict=True))

    def prove(self, node: ast.expr) -> bool:
        match node:
            case ast.Constant(int() | float()) | ast.Compare() | ast.BinOp(op=ast.Pow(), right=ast.Constant(2)):
                return True
            case ast.BinOp(ast.Call(ast.Name(called)), ast.Sub(), ast.Attribute(ast.Name(owner), "min")):
                return called == owner
            case ast.BinOp(left, ast.Add() | ast.Mult() | ast.Div(), right):
                return self.prove(left) and self.prove(right)
            case ast.BinOp(inner, ast.Pow()) | ast.GeneratorExp(inner):
                return self.prove(inner)
            case ast.Name(name):
                return self._prove_variable(name)
            case ast.Call():
                return self._prove_call(node)
        return False

    def _prove_call(self, call: ast.Call) -> bool:
        owner, _, name = ast.unparse(call.func).rpartition(".")
        if owner == "let" and name in ("integer", "real"):
            limits = [keyword.value for keyword in call.keywords if keyword.arg not in ("below", "at_most")]
            return all(map(self.prove, [*call.args[1:2], *limits]))
        if owner not in _LIBRARIES or (not owner and name in self._redefined):
            return False
        arguments = [node.elt if isinstance(node, ast.ListComp) else node for node in call.args]
        return name in _NORMS or (name in _KEEP_THE_SIGN and not call.keywords and all(map(self.prove, arguments)))

    def _prove_variable(self, name: str) -> bool:
        if name in self._assumed:
            return True
        self._assumed.add(name)
        targets = []
        for node in self._nodes:
            match node:
                case ast.arg(other) | ast.Subscript(ast.Name(other)) | ast.Attribute(ast.Name(other)) if other == name:
                    return False  # it comes from elsewhere, or may be changed in place
                case ast.Global():
                    return False
                case ast.Name(other) if other == name and _is_stored(node):
                    targets.append(node)
        return bool(targets) and all(target in self._values and self.prove(self._values[target]) for target in targets)
