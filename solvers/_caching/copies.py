"""The one way in which results are pickled and copied.  A pickle is meant for the version that wrote it."""

import functools
import io
import math
import operator
import pickle
import sys
import types
from annotationlib import Format, ForwardRef, get_annotations
from dataclasses import replace
from enum import Enum

import cloudpickle

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.solvers._tracing.graph import Graph, Node
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers._tracing.side_effects import PACKAGE
from verify_rates.solvers.method import _CATALOGUE, Method, get_method

with later():
    import flint

Recipe = tuple[object, ...]  # as ``__reduce__`` returns it


class Packer(cloudpickle.Pickler):
    """A built-in method travels by its name, and a user's function with its code."""

    def reducer_override(self, thing: object) -> Recipe | types.NotImplementedType:
        if isinstance(thing, views._Packed):  # inside another result, so that both share their objects
            state = thing.__getstate__() if isinstance(thing, views._Experiment) else vars(thing)
            return object.__new__, (type(thing),), state
        if type(thing).__module__.startswith("flint."):
            return _recipe_of_exact(thing)
        if isinstance(thing, ForwardRef):  # without the globals of its script
            return ForwardRef, (thing.__forward_arg__,)
        if isinstance(thing, types.FunctionType):
            return self._recipe_of_function(thing)
        return _recipe_of_step(thing) or super().reducer_override(thing)

    def _recipe_of_function(self, function: types.FunctionType) -> Recipe | types.NotImplementedType:
        """cloudpickle evaluates annotations, although they may name what only a type checker imports."""
        try:
            return super().reducer_override(function)
        except NameError:
            function.__annotations__ = get_annotations(function, format=Format.STRING)
            return super().reducer_override(function)


class _ResultPacker(Packer):
    """A result also keeps what its names stand for, and leaves built-in data behind."""

    def reducer_override(self, thing: object) -> Recipe | types.NotImplementedType:
        if type(thing).__module__.startswith(PACKAGE) and not isinstance(thing, Enum):
            if isinstance(thing, str) and getattr(thing, "__dict__", None):
                return str.__new__, (type(thing), str.__str__(thing)), vars(thing)
            if (without_data := getattr(type(thing), "_recipe", None)) and (recipe := without_data(thing)):
                return recipe
        return super().reducer_override(thing)


def packed(thing: object, max_bytes: float = math.inf) -> bytes:
    """Return what ``pickle.loads`` reads.  PicklingError if it is too long, or a user's object refuses."""
    buffer = _LimitedBuffer(max_bytes)
    try:
        _ResultPacker(buffer).dump(thing)
    except Exception as error:  # any object may refuse in its own way
        raise pickle.PicklingError(f"this {type(thing).__name__} cannot be pickled: {error}") from error
    return buffer.content.getvalue()


def deep_copy(thing: object) -> object:
    buffer = io.BytesIO()
    packer = _SharingPacker(buffer)
    packer.dump(thing)
    return _SharingReader(buffer.getvalue(), packer.shared).load()


class _LimitedBuffer:
    def __init__(self, max_bytes: float) -> None:
        self.content = io.BytesIO()
        self.max_bytes = max_bytes

    def write(self, data: bytes | pickle.PickleBuffer) -> int:
        raw = pickle.PickleBuffer(data).raw()
        if self.content.tell() + len(raw) > self.max_bytes:
            raise OverflowError(f"it takes more than {self.max_bytes} bytes")
        return self.content.write(raw)


def _recipe_of_step(thing: object) -> Recipe | None:
    """Return how a method or a part of it is made again, if ``pickle`` would get that wrong."""
    if isinstance(thing, Method) and (built_in := _CATALOGUE.get(thing.name)):
        if thing is built_in:
            return get_method, (thing.name,)
        if thing.shapes and thing == replace(built_in, shapes=thing.shapes):
            return functools.partial(replace, shapes=thing.shapes), (built_in,)
    if isinstance(thing, Program):  # a step that follows a user's graphs has our code, but is not ours
        return *thing.__reduce__(), {"ours": thing.ours}
    if isinstance(thing, Graph):  # without what readers have worked out from it
        return Graph, (thing.nodes, thing.results, thing.flaw, thing.reports, thing.lines, {}, thing.tests)
    if isinstance(thing, Node) and type(thing.type) is str:
        return _make_node, tuple(thing)
    return None


def _make_node(op: str, args: tuple[int, ...], kind: str, value: object) -> Node:
    return Node(op, args, sys.intern(kind), value)  # readers compare the type by identity


def _recipe_of_exact(thing: object) -> Recipe | types.NotImplementedType:
    """FLINT pickles its numbers, but no matrix or polynomial."""
    if isinstance(thing, flint.fmpq_mat | flint.fmpz_mat):
        return type(thing), (thing.nrows(), thing.ncols(), thing.entries())
    if isinstance(thing, flint.fmpq_poly):
        return type(thing), (thing.coeffs(),)
    if isinstance(thing, flint.fmpq_mpoly):
        return type(thing), (thing.to_dict(), thing.context())
    if isinstance(thing, flint.fmpq_mpoly_ctx):
        return operator.methodcaller("get", thing.names(), thing.ordering().value), (type(thing),)
    return NotImplemented


class _SharingPacker(_ResultPacker):
    """A copy within one process shares the code, the problem and the experiment with its original."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.shared: list[object] = []

    def persistent_id(self, thing: object) -> int | None:
        is_code = callable(thing) and not isinstance(thing, views._Packed)
        if not (is_code or hasattr(type(thing), "grads") or isinstance(thing, views._Experiment)):
            return None
        self.shared.append(thing)
        return len(self.shared) - 1


class _SharingReader(pickle.Unpickler):
    def __init__(self, data: bytes, shared: list[object]) -> None:
        super().__init__(io.BytesIO(data))
        self.shared = shared

    def persistent_load(self, index: int) -> object:
        return self.shared[index]
