"""The conditions of nonlinear operators, and those that a step states.

Their calls are in ``steps/operators.py`` and ``steps/stated_conditions.py``.

The result u of an operator at v is an unknown vector.  A proof knows only these *conditions* of it:

    one call            an inequality in v and u, such as |sign(v)|^2 <= d
    two calls           one between two uses of an operator, such as <v, sign(w)> <= <v, sign(v)>
    noisy call, bias    how much noise in its argument can turn a projection, such as clipping
    value in norm, gradient in norm       smoothness in the max or spectral norm, along a step of bounded length
    stated, stated equal                  what the step itself requires, such as an exact line search

``steps/builtin_operators.py`` lists the inequalities of each operator.
Their constants enter the bound as multiples of 1, or of
the dimension d in a theorem for every d.  The code says that they are *charged* to the *letter* "1" or "d".
"""

from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.vectors import OWN, Number, added
from verify_rates.proofs_check._checker.conditions.declaration import (
    NUMBER,
    POINT,
    Fact,
    Hypothesis,
    Product,
    Row,
    call_of,
    condition,
    fact_of,
    square,
)
from verify_rates.proofs_check._checker.steps.builtin_operators import Inequality
from verify_rates.proofs_check._checker.steps.operators import CALLED, SQUARED_NOISE
from verify_rates.proofs_check._checker.steps.script_interpreter import Running

OPERATION = call_of("operate")
ROLE = NUMBER


def _are_of_one_function(row: Row) -> bool:
    """Both uses are of one operator with the same numbers, and it does not draw."""
    call, role, other_call, other_role, _ = row.numbers
    first, second = row.run.operated.use(call, role), row.run.operated.use(other_call, other_role)
    return first.spec == second.spec and first.known.mean is None


OF_ONE_OPERATOR = Hypothesis(_are_of_one_function, "two calls need one operator that does not draw")
IS_PROJECTION = Hypothesis(
    lambda row: row.run.operated.use(row.calls[0], CALLED).known.clips, "that operator is no projection"
)
FOLLOWS_NOISE = Hypothesis(
    lambda row: row.run.operated.latest_noise(row.calls[0]) is not None, "no noise comes before this call"
)
NOISE_COMES_LAST = Hypothesis(
    lambda row: row.run.operated.is_noise_last(row.calls[0]), "the noise must come after the rest"
)
OF_NOISY_PROJECTION = (IS_PROJECTION, FOLLOWS_NOISE, NOISE_COMES_LAST)
AT_NUMBERS = Hypothesis(lambda row: not row.run.problem.in_letters, "a noisy call is not linear in sigma2")
IN_LETTERS = Hypothesis(lambda row: row.run.problem.in_letters, "the condition 'bias' is one of theorems")


def _fact(inequality: Inequality, letter: str) -> Fact:
    """The fact ``0 <= constant + products``, whose constant is charged to this letter."""
    constant, terms = inequality
    return Fact([Product(-c, u, v) for c, u, v in terms], charges={letter: constant})


@condition("one call", OPERATION, ROLE, NUMBER, assumes=["operators"])
def one_call(run: Running, k: int, role: int, number: int) -> Fact:
    """An inequality between the argument and the result of an operator, such as |u|^2 <= d for a sign."""
    return _fact(run.operated.one_call(k, role, number), run.problem.operators.letter)


@condition("two calls", OPERATION, ROLE, OPERATION, ROLE, NUMBER, needs=[OF_ONE_OPERATOR], assumes=["operators"])
def two_calls(run: Running, k: int, role: int, other: int, other_role: int, number: int) -> Fact:
    """An inequality between two uses of one operator, such as <v, sign(w)> <= <v, sign(v)>."""
    return _fact(run.operated.two_calls(k, role, other, other_role, number), run.problem.operators.letter)


def _variance_and_workers(run: Running) -> tuple[Fraction, Number]:
    return run.problem.constant("sigma2"), run.problem.n or 1


@condition("noisy call", OPERATION, NUMBER, needs=[AT_NUMBERS, *OF_NOISY_PROJECTION], assumes=["operators", "sigma2"])
def noisy_call(run: Running, k: int, number: int) -> Fact:
    """share <c, P(c)> <= <c, P(c + noise)> + constant, for a projection P and a vector c that precedes the noise.

    The share and the constant depend on the variance, which must therefore be bounded given the past.
    """
    return _fact(run.operated.noisy_call(k, number, *_variance_and_workers(run)), run.problem.operators.letter)


@condition("bias", OPERATION, needs=[IN_LETTERS, *OF_NOISY_PROJECTION], assumes=["operators", "sigma2"])
def bias(run: Running, k: int) -> Fact:
    """<c, P(c)>/2 <= <c, P(c + noise)> + 2 variance^2.  This holds for a noise of any size."""
    return _fact(run.operated.bias(k, *_variance_and_workers(run)), SQUARED_NOISE)


# --- smoothness in the max norm or the spectral norm -----------------------------------------------------------------


def _distance(run: Running, i: int, j: int) -> Number | None:
    """rho, a bound on x_i - x_j in the problem's norm.  A step along a sign vector has rho = gamma in the max norm."""
    return run.operated.length(run.points[i].x, run.points[j].x)


OF_THE_WORKERS = Hypothesis(lambda row: row.function == OWN, "only the workers' functions are smooth in a norm")
HAS_DISTANCE = Hypothesis(
    lambda row: _distance(row.run, *row.points) is not None, "these points do not differ by bounded results alone"
)
IS_SIDE = Hypothesis(lambda row: row.numbers[2] in (0, 1), "a side must be a number below 2")


@condition("value in norm", POINT, POINT, NUMBER, needs=[OF_THE_WORKERS, HAS_DISTANCE, IS_SIDE], assumes=["norm"])
def value_in_norm(run: Running, i: int, j: int, side: int) -> Fact:
    """f_i - f_j - <g_j, x_i - x_j> <= L rho^2/2.  With the side 1, the left side is negated."""
    first, second = run.points[i], run.points[j]
    sign = -1 if side else 1
    rho = _distance(run, i, j) or 0
    slope = Product(-sign, second.g, added((1, first.x), (-1, second.x)))
    return Fact([slope], values=[(sign, i), (-sign, j)], charges={"1": run.problem.L * rho * rho / 2})


@condition("gradient in norm", POINT, POINT, needs=[OF_THE_WORKERS, HAS_DISTANCE], assumes=["norm"])
def gradient_in_norm(run: Running, i: int, j: int) -> Fact:
    """|g_i - g_j|^2 <= L^2 rho^2, since the Euclidean norm is at most the dual of the problem's norm."""
    change = added((1, run.points[i].g), (-1, run.points[j].g))
    most = run.problem.L * (_distance(run, i, j) or 0)
    return Fact([square(1, change)], charges={"1": most * most})


# --- conditions that a step states -----------------------------------------------------------------------------------

REQUIREMENT = call_of("require")
IS_EQUATION = Hypothesis(lambda row: row.run.required[row.calls[0]].is_equation, "that call states no equation")


@condition("stated", REQUIREMENT, assumes=["stated conditions or squares"])
def stated(run: Running, k: int) -> Fact:
    """The inequality that call k requires, such as |u - g|^2 <= |g|^2/4 for an inexact gradient u.

    A sentence without the clause on stated conditions has only those that ``steps/adam_quotient.py`` proves.
    """
    form, bound, _ = run.required[k]
    return fact_of(form, {run.problem.operators.letter: bound})


@condition("stated equal", REQUIREMENT, needs=[IS_EQUATION], assumes=["stated conditions"], is_equation=True)
def stated_equal(run: Running, k: int) -> Fact:
    """The equation that call k requires, such as <g(next x), g(x)> = 0 for an exact line search."""
    return stated.fact(run, k)
