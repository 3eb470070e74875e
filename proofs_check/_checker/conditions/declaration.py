"""What a condition declares, and the one place that tests it.

A condition is a function that returns a :class:`Fact`.  It tests nothing itself.  Its declaration lists all that must
be true for the fact to hold, and :func:`admitted` refuses a row of multipliers unless it is:

1. Each number of the row is a point, a block, or a call of the right kind.
2. All points of the row belong to one function.
3. The hypotheses hold: those on the class of the function, on the points, and on the order of draws.
4. The certificate's sentence has the clauses (``clauses.py``) that the condition assumes.
5. The multiplier is not negative, unless the fact is an equation or an entry of a matrix.

It also records which clauses were used, so that the sentence can leave out a bound that no condition needed.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from fractions import Fraction
from types import MappingProxyType
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import BOTH, Form, Number, Vector
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.problem import UsedClause
from verify_rates.proofs_check._checker.steps.script_interpreter import Running
from verify_rates.proofs_check.checker import _index, _need

SETTLED_BLOCKS = 2  # those of the means and of the deviations; each draw has one more


class Product(NamedTuple):
    """``factor E mean_i <u_i, v_i>``.  It may be that of the means or of the deviations alone, or of one block."""

    factor: Number
    u: Vector
    v: Vector
    sides: Sequence[int] = BOTH
    block: int | None = None


class Fact(NamedTuple):
    """The sum of the products and of the values is at most that of the charges.

    Attributes
    ----------
    values : pairs of a factor and a point.  A value counts from that at x*, or from inf f if there is no x*.
    charges : the multiple of each constant that the bound pays for, such as "sigma2", "D" or "1".
    """

    products: Sequence[Product]
    values: Sequence[tuple[Number, int]] = ()
    charges: Mapping[str, Number] = MappingProxyType({})


def square(factor: Number, v: Vector, sides: Sequence[int] = BOTH) -> Product:
    """``factor E mean_i |v_i|^2``."""
    return Product(factor, v, v, sides)


def fact_of(form: Form, charges: Mapping[str, Number]) -> Fact:
    """The fact that a form is at most these charges."""
    return Fact([square(c, v) for c, v in form.squares], form.values, charges)


class Argument(NamedTuple):
    """What a number in a row stands for.  A call must have one of the ``words``."""

    kind: str
    words: Collection[str] = ()


POINT = Argument("a point")
BLOCK = Argument("a block")
NUMBER = Argument("a number")  # of an inequality, a role or a queue; a hypothesis or a table gives its range


def call_of(*words: str) -> Argument:
    """The number of a call that has one of these words."""
    return Argument("a call", words)


class Row(NamedTuple):
    """A row of multipliers, as a hypothesis sees it: all its numbers, and those that are points and calls."""

    run: Running
    numbers: Sequence[int]
    points: Sequence[int]
    calls: Sequence[int]

    @property
    def function(self) -> int:
        """The number of the one function to which all its points belong."""
        return self.run.points[self.points[0]].function

    @property
    def function_class(self) -> FunctionClass:
        """The class of that function."""
        return self.run.problem.classes[self.function]


class Hypothesis(NamedTuple):
    """A test of a row, and the reason for which the certificate is refused if it fails."""

    holds: Callable[[Row], object]
    refusal: str


class Condition(NamedTuple):
    """A fact, with all that it rests on.

    Attributes
    ----------
    fact : takes the run and the numbers of the row.
    needs : they are tested in this order.
    assumes : the names of clauses.  Of "a or b", one is enough.
    is_equation : the fact holds with equality, so its multiplier may have any sign.
    matrix : if it is given, the row's first two numbers name an entry of a symmetric matrix of multipliers, and this
        gives the name of that matrix.  The fact holds for the sum over a matrix that is positive semidefinite.
    """

    name: str
    arguments: Sequence[Argument]
    fact: Callable[..., Fact]
    needs: Sequence[Hypothesis]
    assumes: Sequence[str]
    is_equation: bool
    matrix: Callable[[Row], tuple] | None

    @property
    def has_any_sign(self) -> bool:
        """Whether its multiplier may be negative."""
        return self.is_equation or self.matrix is not None


def condition(
    name: str,
    *arguments: Argument,
    assumes: Sequence[str],
    needs: Sequence[Hypothesis] = (),
    is_equation: bool = False,
    matrix: Callable[[Row], tuple] | None = None,
) -> Callable[[Callable[..., Fact]], Condition]:
    """A decorator that turns a function into a :class:`Condition`."""
    return lambda fact: Condition(name, arguments, fact, needs, assumes, is_equation, matrix)


def admitted(declared: Condition, run: Running, numbers: Sequence[int], multiplier: Fraction) -> Row:
    """The row, if all that the condition declares holds for it.  Refused otherwise."""
    _need(declared.has_any_sign or multiplier >= 0, "a multiplier is negative")
    row = _read_row(run, declared.arguments, numbers)
    functions = {run.points[i].function for i in row.points}
    _need(len(functions) <= 1, "the points of a condition belong to one function")
    for hypothesis in declared.needs:
        _need(hypothesis.holds(row), hypothesis.refusal)
    for clauses in declared.assumes:
        is_stated = not run.stated_clauses.isdisjoint(clauses.split(" or "))
        _need(is_stated, f"the certificate has no {clauses}")
    at_first_point = bool(row.points) and all(run.points[i].x == run.first_point for i in row.points)
    for clauses in declared.assumes:
        run.problem.used.update(UsedClause(name, at_first_point) for name in clauses.split(" or "))
    return row


def _read_row(run: Running, arguments: Sequence[Argument], numbers: Sequence[int]) -> Row:
    """Refused unless each number is what its argument says."""
    points, calls = [], []
    for argument, number in zip(arguments, numbers, strict=True):
        if argument is POINT:
            points.append(_index(number, len(run.points), "a point"))
        elif argument is BLOCK:
            _index(number, SETTLED_BLOCKS + len(run.draws), "a block")
        elif argument is NUMBER:
            _need(type(number) is int and number >= 0, "the numbers of a condition are whole, and not negative")
        else:
            calls.append(_index(number, len(run.calls), "a call"))
            _need(run.calls[number].word in argument.words, f"call {number} is no {next(iter(argument.words))}")
    return Row(run, numbers, points, calls)
