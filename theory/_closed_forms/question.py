"""Turn a question at given numbers into one whose parameters are symbols (*letters*).

``letter_question`` refuses what formulas do not cover, and chooses the letters: gamma for gamma*L, mu for mu/L, epsilon
for sqrt(1 - delta), s for the bound on the eigenvalues of gossip, and up to three more hyper-parameters between 0 and
1.  A hyper-parameter stays a number if the traced step (its *graph*) tests it, or is not rational in it.  The result
has the *box* of the letters' ranges, which is (0, 1) for all but gamma, and the *point* that was asked.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.graph import DECISIONS, NUMBER, TIME, Graph
from verify_rates.solvers._tracing.time_dependence import clock_of, is_periodic
from verify_rates.solvers.words import Kind
from verify_rates.theory._closed_forms.field import HYPER_LETTERS, LETTERS, ONE, ZERO, Point, Quotient, near
from verify_rates.theory._closed_forms.signs import Box
from verify_rates.theory._closed_forms.symbolic_round import Problem
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.vectors.algebra import exact, typed
from verify_rates.theory._typeset.setting import measure_of_ours, method_of

MAX_STEPS = 8  # of a round with its delay, and of a worst case
RATIONAL = frozenset({"h", "t", "const", "add", "sub", "mul", "truediv", "neg"})
WORST_CASE = {"measure": "function_gap", "initial": "distance", "take": "last", "start": "standard", "mu": 0}


class LetterQuestion(NamedTuple):
    """A problem, the ranges of its letters, and the point that was asked."""

    problem: Problem
    box: Box
    point: Point


def _obstacles(statement: Statement, is_worst_case: bool) -> Iterator[str]:
    """What formulas do not cover."""
    data = statement.data
    if statement.draws:
        yield "anything random, such as noise or coins"
    if data["functions"] != "smooth_strongly_convex" or data.get("groups") or data.get("apart"):
        yield "other problems than one smooth convex function for each of many like workers"
    if not (data["n"] == 1 or statement.shares_minimiser):
        yield "workers with different minimisers"
    if {*data, *(data.get("compressor") or ())} & {"G2", "zeta2_sup", "omega", "Delta2"}:
        yield "G2, zeta2_sup, omega or Delta2"
    if "downlink" in data:
        yield "a compressor for each link"
    mixing = data.get("mixing")
    if mixing and (isinstance(mixing[0], list) or mixing[0] != -mixing[1] or mixing[1] >= 1):
        yield "other mixing than a bound below 1 on the eigenvalues' size, such as 0.5"
    if any(isinstance(value, list) for value in data["hyper"].values()):
        yield "schedules"
    if is_worst_case:
        is_ours = all(isinstance(data[key], str) and measure_of_ours(data[key]) for key in ("measure", "initial"))
        if not is_ours or any(data[key] != value for key, value in WORST_CASE.items()):
            yield "other worst cases than the last gap over the first squared distance, with mu = 0"
    elif not 0 < data["mu"] < data["L"] or data.get("take") in ("mean", "mean_of_steps"):
        yield "other rates than linear ones, with 0 < mu < L"


def _fixed_names(graph: Graph) -> set[str]:
    """The hyper-parameters that the step tests, or uses in other ways than a rational function does."""
    names: set[str] = set()
    for node, reads in zip(graph.nodes, graph.reads, strict=True):
        is_power = node.op == "pow" and type(graph.nodes[node.args[1]].value) is int
        if node.op in DECISIONS or (node.type is NUMBER and node.op not in RATIONAL and not is_power):
            names |= reads
    return names


def _repeats(problem: Problem) -> bool:
    """Whether all rounds have the same graphs.  The verified answer shows only that they have the same values."""
    program = problem.method.program

    def graphs_at(t: int) -> list[Graph]:
        return [path.graph for path in program.exact_paths(problem.hyper, t)]

    return is_periodic(clock_of(program, problem.hyper), graphs_at, problem.steps)


def _check_graphs(problem: Problem) -> None:
    for graph in problem.graphs:
        if any(node.op == "compress" and node.type is Kind.SHARED for node in graph.nodes):
            raise Unsupported("a formula for a method that compresses at the server")
        if not problem.is_worst_case and any(graph.is_vector(i) and TIME in on for i, on in enumerate(graph.reads)):
            raise Unsupported("a formula for a method whose weights depend on t")
    if not (problem.is_worst_case or _repeats(problem)):
        raise Unsupported(
            "a formula for a method whose later rounds equal its first one only for these parameter values"
        )


def _hyper_letters(problem: Problem) -> dict[str, str]:
    """The step size, and the first other parameters between 0 and 1."""
    fixed = set().union(*map(_fixed_names, problem.graphs))
    used = set().union(*(graph.reads[i] for graph in problem.graphs for i in graph.results))
    values = {name: c for name, c in problem.hyper._asdict().items() if name in used - fixed and type(c) is not int}
    others = [name for name, value in values.items() if name not in (*LETTERS, "L", "delta") and 0 < value < 1]
    step_size = {"gamma": "gamma"} if values.get("gamma", 0) > 0 else {}
    return step_size | dict(zip(others, HYPER_LETTERS, strict=False))


def _constants(statement: Statement, words: frozenset[str]) -> dict[str, float]:
    data = statement.data
    compressor = data.get("compressor") or data  # a contraction keeps the constants apart
    mixes = "gossip" in words and data["n"] != 1
    return {
        "mu": float(exact(typed(data["mu"])) / exact(typed(data["L"]))),
        "epsilon": math.sqrt(1 - compressor["delta"]) if "compress" in words else 0,
        "s": data["mixing"][1] if mixes else 0,
    }


def letter_question(statement: Statement, is_worst_case: bool) -> LetterQuestion:
    """Unsupported if formulas do not cover the statement."""
    data = statement.data
    method = method_of(statement)
    for obstacle in _obstacles(statement, is_worst_case):
        raise Unsupported(f"a formula does not cover {obstacle}")
    if method is None or "x" not in method.start:
        raise Unsupported("a formula needs the method itself, with a model x; a stored answer has only its name")
    checked = method.hypers(**data["hyper"])
    hyper = checked._make(value if type(value) is int else exact(typed(value)) for value in checked)
    steps = data["steps"] if is_worst_case else statement.steps_per_round
    if steps + getattr(hyper, "tau", 0) > MAX_STEPS:
        raise Unsupported(f"a formula takes at most {MAX_STEPS} steps, with those of a delay")
    L: Fraction = exact(typed(data["L"]))
    problem = Problem(method, hyper, {}, {}, L, steps, is_worst_case, one_worker=data["n"] == 1)
    _check_graphs(problem)

    letters = _hyper_letters(problem)
    constants = _constants(statement, frozenset().union(*(graph.words for graph in problem.graphs)))
    values = {letter: float(getattr(hyper, name) * (L if name == "gamma" else 1)) for name, letter in letters.items()}
    values |= {name: value for name, value in constants.items() if value}
    box = dict.fromkeys(values, (ZERO, ONE))
    if "gamma" in values:
        box["gamma"] = (ZERO, Quotient.of(max(math.ceil(values["gamma"]), 1 if is_worst_case else 2)))
    in_letters = {name: Quotient.of(name) if value else ZERO for name, value in constants.items()}
    point = {letter: near(value) for letter, value in values.items()}
    return LetterQuestion(replace(problem, letters=letters, constants=in_letters), box, point)
