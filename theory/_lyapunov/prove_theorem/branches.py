"""Find the parameter values at which a step may take another branch, so that a theorem can exclude them.

The prover runs the step with each parameter as a rational function of variables in (0, 1].  A test such as
``if p != 1`` then has one answer for the whole range.  So the proof says nothing about p = 1, where the step runs other
code.  The same holds where the step divides by 0.

So every function of the parameters that the step compares with 0, or divides by, is collected here.  For FedAvg with
the sampled fraction p = m/n, that is p - 1, and its theorem is stated for m < n workers.  The *measure*, the quantity
that the theorem bounds, may be a user's code too, and is searched in the same way.

Both are read from *traces*: graphs of the operations that the code performs, one for each path through it.
"""

from collections.abc import Iterator
from fractions import Fraction

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.graph import Graph, Path
from verify_rates.solvers._tracing.measure import TracedMeasure, _exact_paths
from verify_rates.solvers.measures import get_measure
from verify_rates.theory._lyapunov.prove_theorem.scalars import RationalFunction, Scalar, sign, value_at
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.rounds.summed_round import two_paths
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.vectors.algebra import ONE
from verify_rates.theory._worst_case.question import WorstCaseQuestion

COMPARISONS = ("eq", "ne", "lt", "le", "gt", "ge", "test")  # "test" is a number used as a truth value


def branch_conditions(round: ScriptedRound, variable_count: int) -> list[Scalar]:
    """Return the functions at whose zeros the round may behave otherwise, unless they have no zero in (0, 1]^m."""
    question = round.question
    hyper = at_exact(question.hyper, 0)
    functions: list[Scalar] = []
    for t in range(round.period * (1 + round.first_rounds)):
        for graph, numbers in question.method.program.exact_paths(hyper, t):
            functions += _compared_or_divided_by(graph, numbers)
    # Where H local steps count as one, the loop above has not seen both the local and the communicating step.
    local_and_last = [] if round.setting.summed is None else two_paths(question)
    for graph, numbers in (*local_and_last, *_paths_of_measure(question)):
        functions += _compared_or_divided_by(graph, numbers)

    # A function with one sign inside the box can still be 0 on its boundary, as p - 1 is.
    corner = [ONE] * variable_count
    may_vanish = (function for function in functions if sign(function) is None or not value_at(function, corner))
    return list(dict.fromkeys(may_vanish))


def _paths_of_measure(question: WorstCaseQuestion) -> list[Path]:
    """Return the traces of a user's measure.  The built-in measures compare nothing."""
    measure = get_measure(question.measure)
    if not isinstance(measure, TracedMeasure):
        return []
    hyper = at_exact(question.hyper, 0)
    paths = _exact_paths(measure, question.method.state, hyper, lambda: float(question.setting.delta or ONE))
    if not paths:
        raise Unsupported("a rate for all parameters, if the measure hands one to code that cannot be traced")
    return paths


def _compared_or_divided_by(graph: Graph, numbers: list[Scalar]) -> Iterator[RationalFunction]:
    """Yield the divisors in a traced step, and the difference of the two sides of each comparison.

    ``numbers`` holds the value of each node of the trace.
    """
    for node in graph.nodes:
        operands = [numbers[k] for k in node.args]
        has_parameter = any(isinstance(operand, RationalFunction) for operand in operands)
        if node.op == "chance" or not has_parameter:  # the proof covers both outcomes of a coin
            continue
        if node.op in ("pin", "ufunc"):  # the number's value has left the trace, or went into a function of NumPy
            raise Unsupported("a rate for all parameters, if the step hands one to code that cannot be traced")
        if node.op == "truediv" and isinstance(operands[1], RationalFunction):
            yield operands[1]
        if node.op == "pow" and isinstance(operands[0], RationalFunction) and operands[1] < 0:
            yield operands[0]
        if node.op in COMPARISONS:
            left, *right = (Fraction(operand) if isinstance(operand, float) else operand for operand in operands)
            difference = left - sum(right)
            if isinstance(difference, RationalFunction):
                yield difference
