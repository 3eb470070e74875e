"""The flags and coins under which a worker needs each result of a step, and how often it needs a full gradient."""

import math
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._step_inspection import paths_at, probabilities_of
from verify_rates.solvers._tracing.declarations import NOTED, SENDING
from verify_rates.solvers._tracing.graph import Graph, Hyper, Path
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind
from verify_rates.theory._timeline.tasks.events import Gate
from verify_rates.theory._timeline.tasks.periods import period_steps

CHOICES = {"where": (1, 2), "each": (1, 2), "independent_each": (1, 2), "sample": (0, -1)}  # arguments if True, False
ALWAYS: frozenset[Gate] = frozenset([frozenset()])


def noted(graph: Graph, measures_messages: bool) -> list[int]:
    """The nodes whose outcomes a run notes."""
    return [
        i
        for i, node in enumerate(graph.nodes)
        if node.op in NOTED or (measures_messages and node.op == "compress" and node.type is Kind.PER_WORKER)
    ]


def _liveness(graph: Graph, notes: list[int]) -> list[frozenset[Gate]]:
    """For each node, the gates of which one must hold for a worker to need it.  Its own flag binds no other worker."""
    live = [ALWAYS if i in graph.results else frozenset[Gate]() for i in range(len(graph.nodes))]
    shared = {k for k, i in enumerate(notes) if graph.nodes[i].op == "where" and _is_shared_flag(graph, i)}
    for i, node in reversed(list(enumerate(graph.nodes))):
        if node.op in (*SENDING, "operate", "delay") or not live[i]:  # what nobody reads is charged, as without flags
            live[i] = frozenset(frozenset(p for p in gate if p[0] in shared) for gate in live[i]) or ALWAYS
        live[i] = ALWAYS if live[i] >= ALWAYS else live[i]
        for place, argument in enumerate(node.args):
            sides = CHOICES.get(node.op, (-1, -1))
            more = {(notes.index(i), place == sides[0])} if place in sides else set()
            live[argument] |= {gate | more for gate in live[i]}
    return live


def _points(graph: Graph) -> dict[int, str]:
    """The full gradients that are taken at a field of the state, with its name."""
    calls = {i: _field_in(graph, node.args[0]) for i, node in enumerate(graph.nodes) if node.op == "full_grad"}
    return {i: name for i, name in calls.items() if name}


def _field_in(graph: Graph, i: int) -> str:
    node = graph.nodes[i]
    return _field_in(graph, node.args[0]) if node.op == "spread" else node.value if node.op == "field" else ""


def needs(method: Method, h: Hyper, graph: Graph, notes: list[int]) -> list[frozenset[Gate]]:
    """The liveness.  A worker keeps a full gradient that every step takes at a field, and pays when that moves."""
    live = _liveness(graph, notes)
    kept = _kept(method, h, graph, notes, live)
    return [kept.get(i, gates) for i, gates in enumerate(live)]


def _kept(
    method: Method, h: Hyper, graph: Graph, notes: list[int], live: list[frozenset[Gate]]
) -> dict[int, frozenset[Gate]]:
    """The full gradients that a worker keeps, each with the gates under which its point moves."""

    def moves(i: int, name: str) -> frozenset[Gate]:
        if graph.nodes[i].op not in ("where", "each", "independent_each"):
            return frozenset() if _field_in(graph, i) == name else ALWAYS
        sides = zip(graph.nodes[i].args[1:], (True, False), strict=True)
        return frozenset(gate | {(notes.index(i), holds)} for side, holds in sides for gate in moves(side, name))

    kept, results = {}, dict(zip(method.kinds, graph.results, strict=True))
    for i, name in _points(graph).items() if method._pass_batches > 1 else ():
        if live[i] == ALWAYS and all(name in _points(g).values() for g in clock_of(method.program, h).graphs.values()):
            kept[i] = moves(results[name], name)
    return kept


class Passes(NamedTuple):
    """The full gradients on one path of a step.  The workers wait for each one that any of them computes.

    Attributes
    ----------
    written : all calls.
    needed : the expected number of those that are computed, apart from the kept ones.
    moved, points : the expected number of kept ones whose point moves, and all kept ones.
    """

    written: float = 0
    needed: float = 0
    moved: float = 0
    points: float = 0


def chance_of(path: Path) -> float:
    """The probability that the shared coins of a step fall as on this path."""
    graph, numbers = path
    coins = (node for node in graph.nodes if node.op == "chance")
    return math.prod(numbers[node.args[0]] if node.value else 1 - numbers[node.args[0]] for node in coins)


def passes_in(method: Method, h: Hyper, path: Path, n: int) -> Passes:
    graph, numbers = path
    if method._pass_batches == 1 or "full_grad" not in graph.words:
        return Passes()
    notes, heads = noted(graph, measures_messages=False), dict[tuple[int, bool | None], np.ndarray]()
    for k, node in enumerate(graph.nodes[i] for i in notes):
        if node.op not in ("where", "sample"):  # a flag saves nothing here, and a sample is never empty
            p = np.array([numbers[a] for a in probabilities_of(graph, node.args[0])], float)
            heads |= {(k, True): p, (k, False): 1 - p}

    def for_anyone(gates: frozenset[Gate]) -> float:
        own = np.minimum(np.ones(n), sum(math.prod(heads.get(pair, 1) for pair in gate) for gate in gates))
        if own.max() % 1 and "mean" not in graph.words:
            raise seldom_refusal(method, "steps that do not average")
        return float(1 - np.prod(1 - own))

    live = _liveness(graph, notes)
    kept = _kept(method, h, graph, notes, live)
    calls = [i for i, node in enumerate(graph.nodes) if node.op == "full_grad"]
    needed = sum(for_anyone(live[i]) for i in calls if i not in kept)
    return Passes(len(calls), needed, sum(map(for_anyone, kept.values())), len(kept))


def pass_share(method: Method, n: int, h: Hyper) -> Fraction:
    """The share of a step's full gradients that at least one of n workers has to compute."""
    steps, needed, written = period_steps(method, h), Fraction(0), Fraction(0)
    for path in (path for t in range(steps, 2 * steps) for path in paths_at(method, h, t)):
        if (passes := passes_in(method, h, path, n)).written:
            chance = Fraction(chance_of(path))
            needed += chance * Fraction(passes.needed + passes.moved)
            written += chance * Fraction(passes.written)
    return needed / written if written else Fraction(1)


def seldom_refusal(method: Method, what: str) -> Unsupported:
    return Unsupported(
        f"seconds of {method.name} with {what}: only the mean time of its rare full gradients is known; "
        "keep them in the state and renew them every m steps"
    )


def _is_shared_flag(graph: Graph, where: int) -> bool:
    return graph.nodes[graph.nodes[where].args[0]].type.is_shared
