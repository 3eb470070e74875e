"""A printed theorem, read as a user would read it.  It knows nothing but the text, and never runs that as code.

``read_theorem`` splits the text into the ranges of the parameters, the measure and the bound.  ``value_of`` evaluates a
printed formula, in which a space is a product: ``2 gamma^2/n`` is 0.5 at gamma = 1 and n = 4.  ``Printed.says`` finds
an assumption by its words.  ``agreement.py`` and ``attack.py`` test the theorem through these.
"""

import ast
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache

import numpy as np

from verify_rates.errors import Unsupported

Values = Mapping[str, float | np.ndarray]
OPERATORS: dict[type, Callable[..., np.ndarray]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.Pow: operator.pow,
}
RELATIONS = {"<": operator.lt, "<=": operator.le, "=": operator.eq}
SIDE_BY_SIDE = re.compile(r"(?<=[\w)]) (?=[\w(])")  # two factors
OUTER_COMMA = re.compile(r", (?=[^,]* (?:<=?|=) )")  # no formula in min(...) has a relation
MEASURES = {"||x_@ - x*||^2": "distance", "[f(x_@) - f*]": "function_gap", "||grad f(x_@)||^2": "grad_norm"}
MEASURES["[F(x_@) - F*]"] = "function_gap"  # of a sum
INEQUALITY = re.compile(r"(?:mean_\{(?:(?P<mean>[jt])<\w*k|(?P<ends>0<j<=k))\} )?E?(?P<measure>.+?) <= (?P<bound>.+)")
COUNTING = re.compile(r"k counts (?:steps|rounds of (?P<steps>\w+) steps), from (?P<first>.+?) on;")
LAW = re.compile(r"conjectured for every (?P<name>\w+): the bound (?P<bound>.+) if gamma <= (?P<limit>.+)")
DECREASING = re.compile(
    r"with decreasing steps, where \w+ k = 0, 1, \.\.\. takes gamma_k = (?P<step>.+) in place of gamma"
    r"(?P<ties>.*), and k0 = (?P<shift>.+):\n *(?P<measure>.+?) <= (?P<bound>.+)"
)
LEAST = {"H": 1, "tau": 0}


@cache
def _tree(formula: str) -> ast.expr:
    try:
        return ast.parse(SIDE_BY_SIDE.sub("*", formula).replace("^", "**"), mode="eval").body
    except SyntaxError:
        raise ValueError(f"{formula!r} is no formula") from None


def value_of(formula: str, values: Values) -> np.ndarray:
    """Of a printed formula.  ValueError if it has a letter without a value.

    >>> float(value_of("min(3 a^2/(2 b), 1 - a/b)", {"a": 1, "b": 4}))
    0.375
    """

    def value(node: ast.expr) -> np.ndarray:
        match node:
            case ast.Constant(int() | float() as number):
                return np.asarray(number, float)
            case ast.Name(name) if name in values:
                return np.asarray(values[name], float)
            case ast.BinOp(left, sign, right) if type(sign) in OPERATORS:
                return OPERATORS[type(sign)](value(left), value(right))
            case ast.UnaryOp(ast.USub(), operand):
                return -value(operand)
            case ast.Call(ast.Name("min"), parts):
                return np.min([value(part) for part in parts], axis=0)
        raise ValueError(f"{ast.unparse(node)} has no meaning in {formula!r}")

    with np.errstate(all="ignore"):
        return value(_tree(formula))


@dataclass(frozen=True)
class Condition:
    """``low < name``, and perhaps ``name < high``.  ``relations`` has the signs that are printed."""

    low: str
    name: str
    high: str | None
    relations: tuple[str, ...]

    @staticmethod
    def of(text: str) -> Condition:
        """The condition that a text such as ``0 < delta <= 1`` states."""
        parts = re.split(r" (<=?|=) ", text)
        low, name, *high = parts[::2]
        return Condition(low, name, next(iter(high), None), tuple(parts[1::2]))

    def holds(self, values: Values) -> bool:
        """Whether the condition holds at these values."""
        sides = [value_of(side, values) for side in (self.low, self.name, self.high) if side]
        return all(RELATIONS[sign](a, b) for sign, a, b in zip(self.relations, sides, sides[1:], strict=False))


@dataclass(frozen=True)
class Printed:
    """One inequality with all that the text assumes for it.  All formulas are texts.

    Attributes
    ----------
    conditions : the last is that of the step size.
    hyper : those that are no parameters.
    counts_ends : a mean is over the states after the rounds, and not before them.
    steps, first : the steps of a round, and the first k.
    """

    text: str
    is_conjecture: bool
    conditions: tuple[Condition, ...]
    hyper: Mapping[str, str]
    measure: str
    take: str
    counts_ends: bool
    bound: str
    steps: str
    first: str

    def says(self, pattern: str) -> str | None:
        """The formula at the @ of the first line that goes like this, or that line if there is no @."""
        any_vector = re.sub(r"\bv\b", r"\\w", re.escape(pattern))  # v gives way to a field of that name
        match = re.search(any_vector.replace("@", "(.+?)"), self.text + "\n")
        return match and match[match.lastindex or 0]


def printed_in(text: str, method: str) -> Iterator[Printed]:
    """The theorem or the conjecture, and then each law that is conjectured beside it.

    Unsupported for a user's measure.
    """
    theorem = read_theorem(text, method)
    if not theorem.measure:
        raise Unsupported("a measure of the user's")
    yield theorem
    yield from (_law(theorem, **law.groupdict()) for law in LAW.finditer(text))


def read_theorem(text: str, method: str) -> Printed:
    """The theorem or the conjecture with which a text begins.  Its measure is empty unless it is a usual one."""
    head, inequality, *lines = (line.strip() for line in text.splitlines())
    standing, _, region = head.removesuffix(":").partition(" for all ")
    sides, counting = INEQUALITY.fullmatch(inequality), COUNTING.search(text)
    if not (sides and counting):
        raise ValueError("the text of a theorem has an inequality, and says what k counts")
    measure = MEASURES.get(re.sub(r"x_[jkt]\b", "x_@", sides["measure"]), "")
    given = [line.removeprefix(f"{method} with ") for line in lines if line.startswith(f"{method} with ")]
    equations = [equation.partition(" = ") for line in given[:1] for equation in line.split(", ")]
    return Printed(
        text=text,
        is_conjecture=standing != "proved",
        conditions=tuple(map(Condition.of, OUTER_COMMA.split(region))),
        hyper={name.removeprefix("h."): formula for name, _, formula in equations},
        measure=measure,
        take={None: "last", "j": "mean", "t": "mean_of_steps"}["j" if sides["ends"] else sides["mean"]],
        counts_ends=bool(sides["ends"]),
        bound=sides["bound"],
        steps=counting["steps"] or "1",
        first=counting["first"],
    )


def _law(theorem: Printed, name: str, bound: str, limit: str) -> Printed:
    """It has the theorem's assumptions, with a letter in place of one number."""
    ranges = (*theorem.conditions[:-1], Condition.of(f"{LEAST[name]} <= {name}"), Condition.of(f"0 < gamma <= {limit}"))
    return replace(
        theorem,
        is_conjecture=True,
        conditions=ranges,
        hyper={other: formula for other, formula in theorem.hyper.items() if other != name},
        bound=bound,
        steps=f"{theorem.steps} H/{theorem.hyper[name]}" if name == "H" and theorem.steps != "1" else theorem.steps,
        first=theorem.first if name == "H" or theorem.take != "last" else "1",
    )
