"""An independent checker of certificates of many random steps: standard library and the checker of single certificates.

Products and values stand for their expectations, and n is the number of workers.  Such a certificate has one more
field, ``expectation``: the draws, and the order in which things happen.  It may use these further inequalities:

    variance k     E|z_k|^2 <= sigma2 (noise), omega*|v|^2 (a compressor), p*(1-p)*|a - b|^2 (a worker's coin),
                   or the variance of the mean of a sample
    gradient k     |g_k|^2 <= G2
    spread k       |g_k - its mean|^2 <= zeta2_sup, at a shared point
    runs i j r     pair i j between two runs that agree in the first r draws, and are independent from there
    across i j r   the same between two workers with one function; their deviations meet with the factor -1/(n-1)

The certificate does not state independence.  The checker follows on which draws each unknown depends, and asks for one
positive semidefinite Gram form for each draw.  For example, a step x - gamma*(g + z) with the noise z has

    E|x+ - x*|^2 = |x - gamma*g - x*|^2 + gamma^2*E|z|^2.

The first term lies in the Gram form of the *settled* vectors, which no draw changes, and the second in that of z.

``check_random`` reads an ``Expectation``, whose ``_follow_all`` finds what depends on what.  ``Blocks`` adds each
product to the Gram forms of its vectors, and the test of the sum is that of ``checker.py``.

Use: ``python -m verify_rates.proofs_check.random_checker FILE [key=value ...]``; exit code 0 (accepted) or 1 (refused).
"""

import sys
from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check.checker import (
    FIELDS,
    Expected,
    Fields,
    Form,
    Number,
    Point,
    Product,
    Statement,
    Sum,
    Terms,
    Vector,
    _about,
    _given,
    _index,
    _keys,
    _list,
    _need,
    _proved,
    _reading,
    _sealed,
    _stated,
    constant,
    fraction,
    main,
)

FORMAT = "verify-rates certificate 10"
LAWS = ("noise", "compressor", "coin", "sample")
MEAN, DEVIATION = SIDES = (0, 1)  # the two parts of a vector
SETTLED_BLOCKS = 2  # the Gram forms of the means and deviations that are not random come first

Unknowns = Sequence[Sequence[int]]  # the numbers of some means, and of some deviations


class Side(NamedTuple):
    """How the means, or the deviations, enter one Gram form."""

    weight: Number
    columns: dict[int, int]  # of every unknown that has a part in it


class Block(NamedTuple):
    """One Gram form."""

    order: int
    sides: list[Side]


class Drawn(NamedTuple):
    """A draw z that is made at a vector, with ``E|z|^2 <= most``."""

    at: Vector
    z: Vector
    most: Form


class Past(NamedTuple):
    """A worker's copy depends on its first ``own`` draws, and on the first ``everyone`` draws of the others."""

    own: int
    everyone: int


class Origin(NamedTuple):
    """Where an unknown comes from.  A mean and a deviation that came together have one origin."""

    mean: int | None
    deviation: int | None
    past: Past
    draw: int | None  # its number, if the unknown is a draw


class Blocks(Sum):
    """A sum with Gram forms of the settled means, of the settled deviations, and of each draw."""

    def __init__(self, blocks: Sequence[Block], values: int) -> None:
        super().__init__([block.order for block in blocks], values)
        self.blocks = blocks

    def product(self, w: Number, a: Vector, b: Vector, where: slice = slice(None)) -> None:
        """Add ``w*<a, b>`` to some of the Gram forms."""
        for gram, block in zip(self.grams[where], self.blocks[where], strict=True):
            for side, u, v in zip(block.sides, a, b, strict=True):
                right = _in_columns(v, side)
                if not right:
                    continue
                for i, c in _in_columns(u, side):
                    left = c * w * side.weight / 2
                    for j, d in right:
                        half = left * d
                        gram[i][j] += half
                        gram[j][i] += half


def _in_columns(part: dict[int, Fraction], side: Side) -> list[tuple[int, Fraction]]:
    return [(side.columns[k], c) for k, c in part.items() if c and k in side.columns]


def _is_whole(v: Vector, mean: int | None, deviation: int | None) -> bool:
    """Whether v holds an unknown's mean and deviation with one factor.  If not, the unknown was communicated."""
    mean_factor = None if mean is None else v[MEAN].get(mean)
    deviation_factor = None if deviation is None else v[DEVIATION].get(deviation)
    return mean_factor == deviation_factor


def _signed(v: Vector, signs: tuple[int, int]) -> Vector:
    return [{k: sign * c for k, c in part.items()} for sign, part in zip(signs, v, strict=True)]


class Expectation(Statement):
    """Many steps in expectation.

    A random vector is its expectation plus one term for each draw, and these terms are orthogonal.  A draw has only its
    own term.  An answer (a gradient, a message, a mixed vector) depends on no more than what was asked.  So every
    unknown gets a :class:`Past`.  Terms of a draw that has not been communicated are independent between the workers.
    Then their mean has the share 1/n of every product, their deviations have the rest, and both are one column.
    An unknown that is first met in a question belongs to the start, and is not random.
    """

    def __init__(self, made: Fields) -> None:
        super().__init__({**made, "infimum": None})
        self.infimum = _given(made["infimum"], self._value)
        _need(self.infimum is None or len(self.workers) == 1, "an infimum is read for one function")
        fields = _keys(made["expectation"], ("order", "draws", "evaluated", "G2", "zeta2_sup"), "expectation")
        _need(len(self.first) == 1 and self.matrix is None, "many draws need one kind of workers")
        _need(not (self.draws or self.risen), "the draws of one step do not go with those of many")
        self.n = self.workers[0].n
        self.G2 = _given(fields["G2"], fraction)
        self.zeta2_sup = _given(fields["zeta2_sup"], fraction)
        self.evaluated = _index(fields["evaluated"], len(self.points) + 1, "evaluated")
        draws = [cast(Fields, draw) for draw in _list(fields["draws"], "draws")]
        self.drawn = [self._drawn(draw) for draw in draws]
        self._uses.update(str(draw["law"]) for draw in draws)
        self.has_coins = any(draw["law"] == "coin" for draw in draws)

        self.origins: list[dict[int, Origin]] = [{}, {}]  # of the means, and of the deviations
        self.shared: list[bool] = []  # for each draw so far: whether it is one for all workers
        self.heard = 0  # draws of the others that a worker's next draw may depend on
        self._follow_all(fields["order"])
        self._settle([range(size) for size in self.sizes])
        self.blocks = [*map(self._settled_block, SIDES), *map(self._block_of_draw, range(len(self.shared)))]

    # --- reading ---

    def _drawn(self, fields: Fields) -> Drawn:
        law = fields["law"]
        _keys(fields, ("law", "at", "z", "p") if law == "coin" else ("law", "at", "z"), "a draw")
        at = self._vector(fields["at"], "a draw")
        z = self._vector(fields["z"], "a draw")
        _need(law in LAWS, "a draw is noise, a compressor, a coin or a sample")
        if law == "sample":
            _need(not z[DEVIATION], "all workers see the same sample")
            return Drawn(at, z, self._variance_of_sample(at))
        at_server = law == "compressor" and not at[DEVIATION]
        _need(z[DEVIATION] or self.n == 1 or at_server, "every worker draws for itself")
        if law == "noise":
            return Drawn(at, z, constant(_stated(self.sigma2, "sigma2")))
        if law == "compressor":
            return Drawn(at, z, Form(0, {}, [(_stated(self.omega, "omega"), at)]))
        p = fraction(fields["p"], "p")
        _need(0 <= p <= 1, "a probability lies between 0 and 1")
        return Drawn(at, z, Form(0, {}, [(p * (1 - p), at)]))

    def _variance_of_sample(self, at: Vector) -> Form:
        """Of the mean of b workers, drawn without replacement."""
        b = _stated(self.sampled, "sampled")
        _need(b == 1 or 1 < b <= self.n, "a sample has 1 to n workers")
        factor = 1 if b == 1 else (self.n - b) / (b * (self.n - 1))
        return Form(0, {}, [(factor, [{}, at[DEVIATION]])])

    def _alike(self, kind: int) -> bool:
        """Whether all workers have the same function of that kind."""
        return self.workers[kind].n == 1 or (kind == 0 and self.zeta2_sup == 0)

    # --- on which draws each unknown depends ---

    def _follow_all(self, given: object) -> None:
        gossip = [pair for pair in self.mixed if pair.M.term is None]
        counts = {
            "point": len(self.points),
            "message": len(self.messages),
            "draw": len(self.drawn),
            "mixed": len(gossip),
        }
        order = cast(list[tuple[str, int]], [tuple(_list(event, "an event", 2)) for event in _list(given, "order")])
        everything = [(name, k) for name, count in counts.items() for k in range(count)]
        is_complete = sorted(order) == sorted(everything)
        _need(is_complete, "the order must name every point, message, mixed vector and draw once")
        for name, k in order:
            if name == "draw":
                self._follow_draw(self.drawn[k])
            elif name == "point":
                point = self.points[k]
                self._follow(point.x, point.g, differs=not self._alike(point.kind))
            elif name == "message":
                self._follow(self.messages[k].v, self.messages[k].m)
            else:
                self._follow(gossip[k].v, gossip[k].m, has_mean=False)

    def _new(self, v: Vector) -> Unknowns:
        return [[k for k, c in v[side].items() if c and k not in self.origins[side]] for side in SIDES]

    def _settle(self, unknowns: Unknowns) -> None:
        """Those that have no origin yet are not random."""
        for k in unknowns[MEAN]:
            self.origins[MEAN].setdefault(k, Origin(k, None, Past(0, 0), None))
        for k in unknowns[DEVIATION]:
            self.origins[DEVIATION].setdefault(k, Origin(None, k, Past(0, 0), None))

    def _origins_in(self, v: Vector) -> list[Origin]:
        return [self.origins[side][k] for side in SIDES for k, c in v[side].items() if c and k in self.origins[side]]

    def past(self, *vectors: Vector) -> Past:
        """Of the known unknowns in vectors.  What was communicated brings the own draws of all others."""
        own = 0
        everyone = 0
        for v in vectors:
            for origin in self._origins_in(v):
                stays_local = _is_whole(v, origin.mean, origin.deviation)
                own = max(own, origin.past.own)
                everyone = max(everyone, origin.past.everyone if stays_local else origin.past.own)
        return Past(own, everyone)

    def _introduce(self, new: Unknowns, vectors: Iterable[Vector], past: Past, draw: int | None = None) -> None:
        mean = next(iter(new[MEAN]), None)
        deviation = next(iter(new[DEVIATION]), None)
        if not all(_is_whole(v, mean, deviation) for v in vectors):
            past = Past(past.own, past.own)
        for side in SIDES:
            for k in new[side]:
                self.origins[side][k] = Origin(mean, deviation, past, draw)

    def _follow(self, question: Vector, answer: Vector, differs: bool = False, has_mean: bool = True) -> None:
        """The new unknown of an answer depends on the question, and on the rest of the answer."""
        past = self.past(question, answer)
        if past.own:
            new = self._new(answer)
            has_deviation = bool(differs or question[DEVIATION] or answer[DEVIATION])
            fits = len(new[MEAN]) == has_mean and len(new[DEVIATION]) == has_deviation
            _need(fits, "an answer to a random vector must be one new unknown, and what is known")
            self._introduce(new, (question, answer), past)
        self._settle(self._new(question))
        self._settle(self._new(answer))

    def _follow_draw(self, draw: Drawn) -> None:
        """A draw depends on the vector at which it is made, and on the earlier draws."""
        self._settle(self._new(draw.at))
        new = self._new(draw.z)
        is_one = len(new[MEAN]) == 1 and len(new[DEVIATION]) <= 1
        _need(is_one and draw.z == [dict.fromkeys(numbers, 1) for numbers in new], "a draw must be one new unknown")
        is_shared = not draw.z[DEVIATION]
        _need(self.n or is_shared, "draws of the workers need their number")
        number = len(self.shared)
        self.shared.append(is_shared)
        self.heard = number + 1 if is_shared else max(self.heard, self.past(draw.at).everyone)
        self._introduce(new, [draw.z], Past(number + 1, self.heard), number)

    # --- the Gram forms ---

    def _settled_block(self, side: int) -> Block:
        """The expectations of the means, or of the deviations.  They keep their numbers."""
        sides = [Side(1, {}), Side(1, {})]
        sides[side] = Side(1, {k: k for k, origin in self.origins[side].items() if origin.draw is None})
        return Block(self.sizes[side], sides)

    def _block_of_draw(self, draw: int) -> Block:
        """The terms of one draw in all unknowns."""
        weights = (1, 1) if self.shared[draw] else (1 / self.n, 1 - 1 / self.n)
        sides = [Side(weight, {}) for weight in weights]
        columns: dict[tuple[Origin, int | None], int] = {}
        for side in SIDES:
            for k, origin in sorted(self.origins[side].items()):
                depends = origin.draw == draw or (origin.draw is None and origin.past.own > draw)
                if depends:
                    is_local = not self.shared[draw] and origin.past.everyone <= draw
                    sides[side].columns[k] = columns.setdefault((origin, None if is_local else side), len(columns))
        return Block(len(columns), sides)

    def family(self) -> str:
        text = super().family() + ", all workers drawing independently given the past, "
        text += "by laws that read only their own points and draws"
        if self.zeta2_sup is not None:
            text += f", with mean |grad f_i(x) - grad f(x)|^2 <= {self.zeta2_sup} for every x"
        if self.G2 is not None:
            text += f", with mean |grad f_i|^2 <= {self.G2} at the points of the run"
        return text

    # --- the inequalities ---

    def inequality(self, total: Sum, w: Number, name: object, *numbers: object) -> None:
        """Add w times (smaller side - larger side)."""
        if name in ("runs", "across") and len(numbers) == 3:
            i, j, agreed = numbers
            self._two_runs(cast(Blocks, total), w, self._at(i), self._at(j), agreed, across=name == "across")
        elif name == "variance" and len(numbers) == 1:
            draw = self.drawn[_index(numbers[0], len(self.drawn), "a draw")]
            total.product(w, draw.z, draw.z)
            total.form(-w, draw.most)
        elif name == "gradient" and len(numbers) == 1:
            total.form(w, self._gradient(_index(numbers[0], len(self.points), "a point")))
        elif name == "spread" and len(numbers) == 1:
            total.form(w, self._spread(self._at(numbers[0])))
        else:
            super().inequality(total, w, name, *numbers)

    def _gradient(self, k: int) -> Form:
        point = self.points[k]
        _need(point.kind == 0 and k < self.evaluated, "nothing bounds this gradient")
        return Form(-_stated(self.G2, "G2"), {}, [(1, point.g)])

    def _spread(self, point: Point) -> Form:
        _need(point.kind == 0 and not point.x[DEVIATION], "nothing bounds this gradient")
        return Form(-_stated(self.zeta2_sup, "zeta2_sup"), {}, [(1, [{}, point.g[DEVIATION]])])

    def _two_runs(self, total: Blocks, w: Number, i: Point, j: Point, agreed: object, across: bool) -> None:
        """An inequality is affine in the factor with which its two points meet.

        So it is a mixture of the factors 1 and -1.
        """
        _need(not across or (self._alike(j.kind) and self.n > 1), "these workers need not have the same function")
        first_apart = SETTLED_BLOCKS + _index(agreed, len(self.drawn) + 1, "a number of draws")
        common = slice(first_apart)
        independent = slice(first_apart, None)
        opposite = self.n / (2 * self.n - 2) if across else Fraction(0)
        mixture = [  # a share, the signs of the second point's mean and deviation, and the Gram forms
            (1 - opposite, (1, 1), common),
            (opposite, (1, -1), common),
            (Fraction(1, 2), (1, 1), independent),
            (Fraction(1, 2), (-1, -1), independent),
        ]
        for share, signs, where in mixture:
            if not share:
                continue
            for term in self._pair(i, Point(j.kind, _signed(j.x, signs), _signed(j.g, signs), j.f)):
                if isinstance(term, Product):
                    total.product(w * share * term.c, term.a, term.b, where)
        total.form(w, j.f)
        total.form(-w, i.f)

    def _infimum(self, point: Point) -> Terms:
        if self._alike(point.kind):
            return super()._infimum(point)
        _need(not point.x[DEVIATION], "the infimum bounds the average function at shared points only")
        return super()._infimum(point._replace(g=[point.g[MEAN], {}]))


def check_random(certificate: object, expected: Expected = None) -> str:
    """The proved sentence; Refused if the certificate does not prove it, or states something else than expected."""
    fields = _sealed(certificate, [*FIELDS, "expectation"], FORMAT, "a certificate of many random steps")
    with _reading("the statement"):
        statement = Expectation(fields)
    names_coins = "coins" in _about(fields["about"])
    _need(names_coins or not statement.has_coins, "it does not say that it holds in expectation over coins")
    return _proved(fields, statement, Blocks(statement.blocks, statement.values), expected)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], check_random))
