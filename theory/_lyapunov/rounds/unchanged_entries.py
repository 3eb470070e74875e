"""A method that clears the sent entries, written as error feedback.  Its certificate says so.

Lemma: ``outside(C(v), v) = v - C(v)`` if and only if every entry of C(v) is 0 or that of v.  Where C(v) is 0, both
sides are v's entry.  Elsewhere the left side is 0, and the right one is 0 just if the entry was sent unchanged.
So ties, and entries of v that are 0, do not matter.  Scaling, rounding, signs or another basis make it false.

A theorem about the rewritten method holds for its whole class of compressors.  It is about the original method only
under the lemma's condition, which a class does not state; the caller must know it of the compressor.
For any other pair of vectors, a proof still takes ``outside`` for an arbitrary mask.
"""

from dataclasses import dataclass, field, replace

from verify_rates.solvers._tracing.graph import Graph, Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._words.interpreter import Forwarding
from verify_rates.solvers.method import Method, _Rewrite, at
from verify_rates.theory._symbolic.vectors.algebra import Vec

SUFFIX = "_with_unchanged_entries"
CONDITION = "the two are equal if every entry of C(v) is 0 or that of v, as with top-k"


@dataclass
class _Subtracting(Forwarding):
    """A world that remembers the arguments and results of ``compress`` within one step."""

    compressions: list[tuple[object, object]] = field(default_factory=list)

    def compress(self, v: object) -> object:
        message = self.world.compress(v)
        self.compressions.append((v, message))
        return message

    def outside(self, m: Vec, v: Vec) -> object:
        # Only the same object counts.  For vectors that are merely equal, the printed step would keep `outside`.
        is_residual = any(v is argument and m is message for argument, message in self.compressions)
        return v - m if is_residual else self.world.outside(m, v)


def with_unchanged_entries(method: Method) -> Method:
    name = method.name + SUFFIX
    meaning = f"{name} is {method.name} with v - C(v) in place of outside(C(v), v); {CONDITION}"
    return replace(
        method,
        name=name,
        title="",  # a theorem must not name the original
        step=lambda s, w, h, t: method.step(s, _Subtracting(w), h, t),
        read=f"{method.read} {meaning}".strip(),
        _rewrite=_Rewrite(method.name),
    )


def has_unchanged_entries(method: Method) -> bool:
    return method._rewrite is not None and method._rewrite.share is None


def clears_sent_entries(method: Method, hyper: Hyper) -> bool:
    """Return whether the lemma is worth a try, since some step seems to call ``outside(compress(v), v)``."""
    return any(map(_has_cleared_argument, clock_of(method.program, at(hyper, 0)).graphs.values()))


def _has_cleared_argument(graph: Graph) -> bool:
    nodes = graph.nodes
    pairs = ((nodes[node.args[0]], nodes[node.args[1]]) for node in nodes if node.op == "outside")
    return any(message.op == "compress" and nodes[message.args[0]] == v for message, v in pairs)
