"""Find the factors ``1 - beta^t`` of a bias correction in the graph of a step, and take them out.

A proof needs equal rounds, but these factors change with t.  However a step writes them, they can only scale a quotient
and what is added to its root.  After s steps, Adam has B = 1 - beta^s and T = 1 - theta^s, and

    (m/B)/(sqrt(v/T) + eps) = B^-1 T^(1/2) * m/(sqrt(v) + T^(1/2) eps).

Its ``Correction`` has the powers -1 and 1/2 in ``of_quotient``, and the power 1/2 of T in ``of_eps``.

A *path* is the graph of a step's operations, with its branches decided.  ``uncorrected`` gives one to ``_Reader``.
There ``_factor`` recognises a factor, and ``_read`` follows its powers through products and roots, as one follows
physical units.  ``_settle`` refuses a factor that is left on anything but a quotient.  The factors are then set to 1,
and ``moments.py`` accounts for them in the inequalities of the quotient.
"""

from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple, NoReturn

from verify_rates.errors import Nonlinear
from verify_rates.solvers._tracing.graph import NUMBER, TIME, Graph, Node, Path

HALF = Fraction(1, 2)
ONE_EPS = "add one constant eps to the root"
USUAL = "divide m by 1 - beta ** (t + 1), and v by 1 - theta ** (t + 1)"


class Factor(NamedTuple):
    """``1 - base^exponent``.  The exponent grows by ``growth`` in every round, so one step stands for all its kind."""

    base: float
    exponent: int
    growth: Fraction


Powers = Mapping[Factor, Fraction]


class Correction(NamedTuple):
    """Of one quotient: the powers of the factors by which it is multiplied, and those of its eps beside the root.

    Factors under the root are not listed.  They only shrink a number there, and ``in_the_step`` tells if any may exist.
    """

    of_quotient: Powers
    of_eps: Powers
    in_the_step: bool = False


class Uncorrected(NamedTuple):
    """A path whose factors are all 1, and what they did to each of its quotients, in order."""

    path: Path
    corrections: list[Correction]


def refuse(why: str) -> NoReturn:
    """For a step that is near Adam, but not near enough."""
    raise Nonlinear(f"the rate of a quotient by a root, as in Adam: {why}")


def combined(*terms: tuple[Fraction | int, Powers]) -> Powers:
    """The powers of a product of powers."""
    total: dict[Factor, Fraction] = {}
    for exponent, powers in terms:
        for factor, power in powers.items():
            total[factor] = total.get(factor, Fraction(0)) + exponent * power
    return {factor: power for factor, power in total.items() if power and factor.base}


class _Reader:
    """Follows the powers of the factors through a path, as one follows physical units."""

    def __init__(self, path: Path, period: int) -> None:
        self.graph, numbers = path
        self.numbers = list(numbers)
        self.nodes = list(self.graph.nodes)
        self.period = period
        self.powers: list[Powers] = []
        self.pure: set[int] = set()  # numbers that are powers of factors alone
        self.of_eps: dict[int, Powers] = {}  # by a multiple of a root plus a number
        self.quotient_of: dict[int, int] = {}  # by a multiple of a quotient
        self.settled: dict[int, Powers] = {}  # by a quotient: its powers where it is used
        for i, node in enumerate(self.graph.nodes):
            self.powers.append(self._read(i, node))
            if i in self.pure:
                self.nodes[i] = Node("const", (), NUMBER, 1)
                self.numbers[i] = 1
        for i in self.graph.results:
            self._settle(i)

    def _is_timeless(self, i: int) -> bool:
        return TIME not in self.graph.reads[i]

    def _growth(self, i: int, may_divide: bool = True) -> Fraction | None:
        """The amount by which the number grows in every round; None if there is no such amount."""
        op, args, *_ = self.graph.nodes[i]
        if self._is_timeless(i):
            return Fraction(0)
        if op == "t":
            return Fraction(self.period)
        if op == "floordiv":
            divides = may_divide and self._is_timeless(args[1]) and self.period % self.numbers[args[1]] == 0
            growth = self._growth(args[0], may_divide=False) if divides else None
            return None if growth is None else growth / Fraction(self.numbers[args[1]])
        if op not in ("add", "sub"):
            return None
        left, right = (self._growth(a, may_divide) for a in args)
        if left is None or right is None:
            return None
        return left + right if op == "add" else left - right

    def _factor(self, node: Node) -> Factor | None:
        if node.op != "sub" or node.type is not NUMBER or self.graph.nodes[node.args[1]].op != "pow":
            return None
        one, power = node.args
        base, count = self.graph.nodes[power].args
        is_constant = self._is_timeless(one) and self._is_timeless(base)
        growth = self._growth(count)
        if not is_constant or self.numbers[one] != 1 or growth is None or growth <= 0:
            return None
        factor = Factor(self.numbers[base], self.numbers[count], growth)
        return factor if 0 <= factor.base < 1 <= factor.exponent else None

    def _read(self, i: int, node: Node) -> Powers:
        if factor := self._factor(node):
            self.pure.add(i)
            return combined((1, {factor: Fraction(1)}))
        if node.op in ("mul", "truediv", "neg", "divide"):
            return self._of_product(i, node)
        if node.op == "sqrt":
            return combined((HALF, self.powers[node.args[0]]))
        if node.args and node.args[0] in self.pure and self._exponent(node):
            self.pure.add(i)
            return combined((self._exponent(node), self.powers[node.args[0]]))
        vectors = [a for a in node.args if self.graph.is_vector(a)]
        if node.op == "add" and len(vectors) == 1 and vectors[0] not in self.quotient_of:
            return self._with_eps(i, node, vectors[0])
        if node.op == "sub" and len(vectors) == 1 and self.of_eps.get(vectors[0]):
            refuse(ONE_EPS)
        for a in node.args:
            self._settle(a)
        return {}

    def _exponent(self, node: Node) -> Fraction:
        if node.op == "pow" and self._is_timeless(node.args[1]):
            return Fraction(self.numbers[node.args[1]])
        return HALF if node.op == "ufunc" and node.value.__name__ == "sqrt" else Fraction(0)

    def _of_product(self, i: int, node: Node) -> Powers:
        if node.op == "divide":
            self.quotient_of[i] = i
        for a in node.args:
            if a in self.quotient_of and node.op != "divide":
                self.quotient_of[i] = self.quotient_of[a]
            if a in self.of_eps:
                self.of_eps[i] = self.of_eps[a]
        signs = (1, -1) if node.op in ("truediv", "divide") else (1, 1)
        return combined(*zip(signs, (self.powers[a] for a in node.args), strict=False))

    def _with_eps(self, i: int, node: Node, vector: int) -> Powers:
        (eps,) = set(node.args) - {vector}
        self.of_eps[i] = combined((1, self.powers[eps]), (-1, self.powers[vector]))
        if vector in self.of_eps or any(power < 0 for power in self.of_eps[i].values()):
            refuse(ONE_EPS)
        return self.powers[vector]

    def _settle(self, i: int) -> None:
        """The node is used as it is.  Only a quotient may still have factors then."""
        powers = self.powers[i]
        expected = self.settled.setdefault(self.quotient_of[i], powers) if i in self.quotient_of else {}
        if powers != expected:
            refuse(f"its bias correction is not the usual one; {USUAL}")


def uncorrected(path: Path, period: int) -> Uncorrected:
    """Take the factors out of a path of a method whose rounds have so many steps."""
    reader = _Reader(path, period)
    quotients = [i for i, node in enumerate(reader.nodes) if node.op == "divide"]
    corrections = [
        Correction(reader.settled.get(i, {}), reader.of_eps.get(i, {}), bool(reader.pure)) for i in quotients
    ]
    graph = Graph(tuple(reader.nodes), path.graph.results, lines=path.graph.lines)
    return Uncorrected(Path(graph, reader.numbers), corrections)
