"""Fits a method and a compressor to a model that consists of tensors.  Without shapes, both stay as they are."""

from collections.abc import Collection
from dataclasses import replace
from typing import cast

from verify_rates.solvers._chunks import largest_divisor
from verify_rates.solvers._inputs.problem_kinds import batches_of_pass
from verify_rates.solvers._sampling import _paths
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tensors import Shapes, shapes_of
from verify_rates.solvers._tracing.declarations import NOISY_GRADIENTS, TENSOR_WORDS
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.compressors import get_compressor, low_rank, refuse_schedule
from verify_rates.solvers.compressors._by_tensor import InFactors, InTiles
from verify_rates.solvers.compressors._two_way import TwoWay, two_way
from verify_rates.solvers.compressors._wrapped_compressor import wrap_compressor
from verify_rates.solvers.compressors.blocks import BlockTopK, DctTopK
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Compressor, Oracle

PASSES = frozenset({"full_grad", "grad_of", "own_loss"})  # they may read all samples of a worker
_ROWS_AT = {"low_rank_mean": 3, "factor_step": 2, "factor_mean": 2}  # among the arguments


def method_on(shapes: Shapes, method: Method, hyper: Hyper) -> Method:
    """The method with these shapes, if it has an operation on matrices.  Runs, traffic and time lines read them."""
    if not shapes or TENSOR_WORDS.isdisjoint(every_word(method, hyper)):
        return method
    return replace(method, shapes=shapes)


def takes_only_passes(words: Collection[str]) -> bool:
    """Whether all gradients of a step read all samples.  A time line then takes a pass for its gradient."""
    return "full_grad" in words and NOISY_GRADIENTS.isdisjoint(words)


def method_as_timed(problem: Oracle, method: Method, hyper: Hyper) -> Method:
    """The method with the matrices that its runs on this problem have, and with the work of a pass over its samples.

    Its factors then keep their share of a vector on a timed model of any size.
    """
    words = every_word(method, hyper)
    if words & PASSES and not takes_only_passes(words):
        method = replace(method, _pass_batches=batches_of_pass(problem))
    calls = ((path, node) for path in _paths(method, hyper) for node in path.graph.nodes if node.op in _ROWS_AT)
    heights = {largest_divisor(problem.d, int(path.numbers[node.args[_ROWS_AT[node.op]]])) for path, node in calls}
    longest = sorted(((rows, problem.d // rows) for rows in heights), key=sum)[-1:]
    return method_on(shapes_of(problem) or tuple(longest), method, hyper)


def compressor_on(shapes: Shapes, given: object, d: int, share: float | None = None) -> Compressor:
    """The compressor of a text or an object.  ``share`` replaces the k of one that works in tiles."""
    flat = get_compressor(given, d) if isinstance(given, str) else wrap_compressor(given)
    if shapes and type(flat) in (BlockTopK, DctTopK):
        return InTiles(cast(BlockTopK, flat), shapes, _share_in(given) if share is None else share)
    if shapes and isinstance(flat, low_rank):
        flat.constants(d)  # it refuses a rank below 1
        return InFactors(flat, shapes, vars(flat)["rank"])
    return cast(Compressor, flat)


def compressors_on(shapes: Shapes, given: object, d: int) -> object:
    """The same for an argument that may also be None, or name a compressor for each link."""
    if given is not None and not two_way(given):
        refuse_schedule(given)
    if not shapes or given is None:
        return wrap_compressor(given)
    if links := two_way(given):
        return TwoWay(compressor_on(shapes, links.uplink, d), compressor_on(shapes, links.downlink, d))
    return compressor_on(shapes, given, d)


def _share_in(given: object) -> float | None:
    """The share in a text such as ``dct_topk:1%``."""
    if not isinstance(given, str):
        return None
    _, unnamed, named = split_spec(given, "compressor")
    k = unnamed[0] if unnamed else named["k"]
    return float(k[:-1]) / 100 if k.endswith("%") else None
