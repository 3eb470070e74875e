"""Run a round with rational functions as coefficients, and collect the inequalities that its proof may use.

The prover of rates writes a step as a *script*: a list of oracle calls, whose arguments are linear in the vectors of
the state (its *places*) and in earlier answers.  ``Steps`` writes the scripts, and ``NamedWorld`` runs them.  It names
the mean and the deviation of every new answer as *atoms*, so that a proof can be printed.  Positions count from x*, and
gradients and values are divided by L.  ``all_facts`` returns the quantities that are never negative:

    I   the interpolation inequality of two points
    M   <v - mu u, u - v>, where two points differ by u, and their gradients by v
    C   epsilon^2 ||v||^2 - ||C(v) - v||^2, for a compressor C
    W   s^2 ||v||^2 - ||W v||^2, for gossip on a deviation v
"""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.solvers._tracing.graph import Hyper, Path, interpret
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import World
from verify_rates.theory._closed_forms.field import ONE, Combination, Quotient, total
from verify_rates.theory._closed_forms.forms import Atom, Form, Part, Source, Vector, inner
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.reachable.states import vectors_of
from verify_rates.theory._symbolic.scripts.places import Places, are_shared, state_of
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, Products, RandomRound
from verify_rates.theory._symbolic.scripts.script import Call, Oracle, Script, Word, Writer
from verify_rates.theory._symbolic.vectors.algebra import Vec

MINIMISER = -1  # the number of the point x*
TAKEN = {"grad", "full_grad", "mean", "spread", "gathered", "delay", "compress", "gossip", "push", "flip", "part"}
SOURCES = {Word.FULL_GRAD: Source.GRADIENT, Word.COMPRESS: Source.MESSAGE, Word.GOSSIP: Source.MIXTURE}
FACT_LETTERS = {Source.MESSAGE: "C", Source.MIXTURE: "W"}


class Answer(NamedTuple):
    """A call: the mean of what it returned, and its argument."""

    atom: Atom
    argument: Vector


class Sample(NamedTuple):
    """A point, with its gradient and its value."""

    x: Vector
    g: Vector
    f: Form


class Fact(NamedTuple):
    """The name of a form that is never negative.  Its letter is I or M for two points, and C or W for a call."""

    letter: str
    numbers: tuple[int, ...]


def setting_in_letters(constants: Mapping[str, Quotient], one_worker: bool) -> Setting:
    """Smooth convex functions with L = 1 and one minimiser.  The constants are mu, epsilon and s."""
    mu, epsilon, s = (cast(Fraction, constants[name]) for name in ("mu", "epsilon", "s"))
    return Setting(
        functions=get_class("smooth_strongly_convex"),
        L=Fraction(1),
        mu=mu,
        n=1 if one_worker else None,
        delta=1 - epsilon**2,
        Delta2=None,
        mixing=(-s, s),
        zeta2_star=Fraction(0),
    )


class _Writer(Writer):
    reading = "a formula"


class Steps(Places):
    """The scripts of some steps, each given by the paths of its graph."""

    def __init__(self, method: Method, hyper: Hyper, paths: Sequence[Sequence[Path]], setting: Setting) -> None:
        self._method = method
        self._hyper = hyper
        self.setting = setting
        self.scripts = [self._written(of_step, t) for t, of_step in enumerate(paths)]

    def _written(self, paths: Sequence[Path], t: int) -> Script:
        writer = _Writer(self.setting, are_shared(self.method, self.names))
        for word in sorted({word for path in paths for word in path.graph.words if hasattr(World, word)} - TAKEN):
            writer.refuse(word, "it knows gradients, means, delays, the workers' compressor and gossip")
        fields = interpret(paths, state_of(self.method, self.names, writer.places), writer, self._hyper, t)
        return writer.script(vectors_of(fields))

    @property
    def method(self) -> Method:
        return self._method

    @property
    def tau(self) -> int:
        return int(getattr(self._hyper, "tau", 0))

    def world(self) -> RandomRound:
        return RandomRound(self.setting)

    def ends(self, origin: Vec, places: Sequence[Vec], answer: Oracle) -> list[list[Vec]]:
        for script in self.scripts:
            places = script.run(origin, places, answer)
        return [list(places)]

    def _beginnings(self) -> Iterable[Sequence[Script]]:
        return ()

    @property
    def rests_anywhere(self) -> bool:
        """Whether a run that starts at x* stays there, wherever x* is."""
        world = self.world()
        first = self.first_state(world.origin)
        (last,) = self.ends(world.origin, first, world.answer)
        asks_elsewhere = len(world.points) > 1 or bool(world.conditions)
        return not asks_elsewhere and all(before.key == after.key for before, after in zip(first, last, strict=True))


class _AroundZero(RandomRound):
    """Its x* is 0."""

    def _place_minimiser(self) -> None:
        self.origin = NOTHING
        super()._place_minimiser()


class NamedWorld:
    """Runs scripts on vectors whose parts have names, as the page needs them.  Every new answer is a new atom."""

    def __init__(self, setting: Setting, L: Fraction) -> None:
        self.parts = (Part.MEAN,) if setting.n == 1 else (Part.MEAN, Part.DEVIATION)
        self.L = L
        self.answers: list[Answer] = []
        self.facts: dict[Fact, Form] = {}
        self.points = {MINIMISER: Sample(Combination(), Combination(), Combination())}
        self._world = _AroundZero(setting)
        self._of_atom: dict[Atom, Vec] = {}
        self._of_unknown: dict[tuple[int, int], Vector] = {}  # by its side and its number

    def unnamed(self, v: Vector) -> Vec:
        """An atom that is met for the first time becomes an unknown."""
        for atom in v:
            if atom not in self._of_atom:
                unknown = self._world.unknown(mean=atom.part is Part.MEAN, deviation=atom.part is Part.DEVIATION)
                self._name(atom, unknown)
        return sum((self._of_atom[atom] * c for atom, c in v.items()), NOTHING)

    def named(self, v: Vec) -> Vector:
        """Over the atoms."""
        return total(self._of_unknown[side, k] * c for side, part in enumerate(v.sides) for k, c in part.items())

    def _name(self, atom: Atom, v: Vec) -> None:
        """One side of v becomes an atom.  It has the latest unknown with the factor 1."""
        *earlier, latest = sorted(v.sides[atom.part].items())
        known = total(self._of_unknown[atom.part, k] * c for k, c in earlier)
        self._of_unknown[atom.part, latest[0]] = Combination({atom: ONE}) - known
        self._of_atom[atom] = Vec(v.mean, {}, False) if atom.part is Part.MEAN else Vec({}, v.dev, False)

    def _form(self, products: Products) -> Form:
        of_vectors = total(inner(self.named(u), self.named(v)) * c for c, u, v in products.terms)
        return of_vectors + total(self.points[MINIMISER + k].f * c for c, k in products.values)

    def answer(self, call: Call, v: Vec) -> Vec:
        """The result of a call of a script."""
        source = SOURCES[call.word]
        result = self._world.answer(call, v)
        new_parts = [p for p in self.parts if any((p, k) not in self._of_unknown for k in result.sides[p])]
        if new_parts:
            self._enter(source, self.named(v), result, new_parts)
        return self.L * result if source is Source.GRADIENT else result

    def _enter(self, source: Source, argument: Vector, result: Vec, parts: Sequence[Part]) -> None:
        number = sum(answer.atom.source is source for answer in self.answers)
        atom = Atom(Part.MEAN, source, number=number)
        self.answers.append(Answer(atom, argument))
        for part in parts:
            self._name(atom._replace(part=part), result)
        if source is Source.GRADIENT:
            value = atom._replace(part=Part.VALUE)
            self.points[number] = Sample(argument, self.named(result), Combination({(value, value): ONE}))
        else:
            self.facts[Fact(FACT_LETTERS[source], (number,))] = -self._form(self._world.conditions[-1].form)

    def run(self, steps: Steps, places: Sequence[Vector]) -> list[Vector]:
        """The places after these steps."""
        (last,) = steps.ends(NOTHING, list(map(self.unnamed, places)), self.answer)
        return list(map(self.named, last))

    def point(self, x: Vector) -> int:
        """The number of a point."""
        v = self.unnamed(x)
        self.answer(Call(Word.FULL_GRAD, v), v)
        return MINIMISER + self._world.point(v)

    def all_facts(self) -> dict[Fact, Form]:
        """Those of the calls, and those of all pairs of points."""
        between = {}
        for name, form, *_ in self._world.interpolation(band=len(self.points)):
            _, j, k = cast("tuple[str, int, int]", name)
            between[MINIMISER + j, MINIMISER + k] = -self._form(form)
        facts = dict(self.facts)
        for k, j in itertools.combinations(self.points, 2):
            facts[Fact("M", (j, k))] = (between[j, k] + between[k, j]) * (1 - self._world.mu)
        return facts | {Fact("I", pair): form for pair, form in between.items()}
