"""The traced step, run with letters for its parameters: the linear identity that every proof has to satisfy.

Positions count from x*, which all workers share.  Gradients and values are divided by L.  So the letter mu stands for
mu/L, and gamma for gamma*L.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method
from verify_rates.solvers.traced.graph import Graph, Hyper, State, interpret
from verify_rates.solvers.words import World
from verify_rates.theory.formulas.field import ONE, Combination, Quotient, combine, nullspace, total
from verify_rates.theory.formulas.forms import Atom, Form, Part, Source, Vector, inner, part_of
from verify_rates.theory.symbolic.vectors.algebra import exact, literal

MINIMISER = -1  # the number of the point x*
MODEL = Atom(Part.MEAN, Source.FIELD, "x")
ROUNDS_FOR_LAWS = 3  # besides the delay


@dataclass(frozen=True)
class Problem:
    """A method with its numbers.  ``letters`` maps the hyper-parameters that become letters to those letters.

    Attributes
    ----------
    steps : those of a round, or of the worst case.
    is_worst_case : the question is the last gap over the first squared distance, and not a factor.
    constants : mu/L, epsilon and s, each as its letter or as a number.
    """

    method: Method
    hyper: Hyper
    letters: Mapping[str, str]
    constants: Mapping[str, Quotient]
    L: Fraction
    steps: int
    is_worst_case: bool
    one_worker: bool

    @property
    def graphs(self) -> list[Graph]:
        return [path.graph for t in range(self.steps) for path in self.method.program.exact_paths(self.hyper, t)]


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


class LetterWorld(World):
    """The words on exact vectors.  Every answer of an oracle is a new vector."""

    reading = "a formula"

    def __init__(self, problem: Problem, constants: Mapping[str, Quotient], origin: Vector | None = None) -> None:
        self.parts = (Part.MEAN,) if problem.one_worker else (Part.MEAN, Part.DEVIATION)
        self.L = problem.L
        self.constants = constants
        self.answers: list[Answer] = []
        self.facts: dict[Fact, Form] = {}
        self.points = {MINIMISER: Sample(origin or Combination(), Combination(), Combination())}

    @staticmethod
    def literal(number: float) -> Quotient:
        return Quotient.of(exact(literal(number)))

    def _answer(self, source: Source, argument: Vector, parts: Sequence[Part]) -> tuple[int, Vector]:
        atom = Atom(Part.MEAN, source, number=sum(answer.atom.source is source for answer in self.answers))
        self.answers.append(Answer(atom, argument))
        return atom.number, Combination({atom._replace(part=part): ONE for part in parts})

    def point(self, x: Vector) -> int:
        """The number of a point."""
        for number, known in self.points.items():
            if not known.x - x:
                return number
        number, g = self._answer(Source.GRADIENT, x, self.parts)
        value = Atom(Part.VALUE, Source.GRADIENT, number=number)
        self.points[number] = Sample(x, g, Combination({(value, value): ONE}))
        return number

    def grad(self, x: Vector) -> Vector:
        return self.points[self.point(x)].g * self.L

    full_grad = grad

    def mean(self, v: Vector) -> Vector:
        return part_of(v, Part.MEAN)

    def spread(self, v: Vector) -> Vector:
        return v

    def delay(self, q: tuple[Vector, ...], v: Vector) -> tuple[tuple[Vector, ...], Vector]:
        return ((*q[1:], v), q[0]) if q else (q, v)

    def compress(self, v: Vector) -> Vector:
        epsilon = self.constants["epsilon"]
        if not (epsilon and v):
            return v
        number, message = self._answer(Source.MESSAGE, v, self.parts)
        self.facts[Fact("C", (number,))] = inner(v, v) * epsilon**2 - inner(message - v, message - v)
        return message

    def gossip(self, v: Vector) -> Vector:
        deviation = part_of(v, Part.DEVIATION)
        if not (deviation and self.constants["s"]):
            return self.mean(v)
        number, mixture = self._answer(Source.MIXTURE, deviation, (Part.DEVIATION,))
        room = inner(deviation, deviation) * self.constants["s"] ** 2 - inner(mixture, mixture)
        self.facts[Fact("W", (number,))] = room
        return self.mean(v) + mixture

    def between(self, j: int, k: int) -> Form:
        """The inequality of two points (Taylor, Hendrickx and Glineur 2017, Theorem 4)."""
        p, q, mu = self.points[j], self.points[k], self.constants["mu"]
        move = p.x - q.x
        excess = p.g - q.g - move * mu
        return p.f - q.f - inner(q.g, move) - inner(move, move) * mu / 2 - inner(excess, excess) / (2 - 2 * mu)

    def all_facts(self) -> dict[Fact, Form]:
        """Those of the calls, and those of all pairs of points."""
        facts = dict(self.facts)
        for k, j in itertools.combinations(self.points, 2):
            facts[Fact("M", (j, k))] = (self.between(j, k) + self.between(k, j)) * (1 - self.constants["mu"])
        return facts | {Fact("I", pair): self.between(*pair) for pair in itertools.permutations(self.points, 2)}


class Role(enum.Enum):
    """What a coefficient of a proof weighs."""

    PRODUCT = enum.auto()  # of two features in V
    GAP = enum.auto()  # an inequality between the model and x*, as a part of V
    FACT = enum.auto()  # an inequality that the proof uses


class Unknown(NamedTuple):
    """One coefficient of a proof.  It adds ``factor*before - after`` to the remainder."""

    role: Role
    before: Form
    after: Form
    pair: tuple[Atom, Atom] | None = None
    fact: Fact | None = None


def unchanged(function: Quotient) -> Quotient:
    return function


class LetterRound:
    """One round from any state that runs reach, or the steps of a worst case.  ``put`` replaces some letters."""

    def __init__(self, problem: Problem, put: Callable[[Quotient], Quotient] = unchanged) -> None:
        self.problem = problem
        self.constants = {name: put(value) for name, value in problem.constants.items()}
        numbers = {name: Quotient.of(c) for name, c in problem.hyper._asdict().items() if isinstance(c, Fraction)}
        letters = {name: put(Quotient.of(letter)) for name, letter in problem.letters.items()}
        if "gamma" in letters:
            letters["gamma"] /= problem.L
        self.hyper = problem.hyper._replace(**numbers | letters)
        self.world = LetterWorld(problem, self.constants)
        self.laws = {} if problem.is_worst_case else self._laws()
        self.first = self._start(self.world) if problem.is_worst_case else self._state(self._lawful)
        self.last = self._run(self.first, self.world)
        self.moved = self._flat(self.last)
        self.kept = [MODEL] if problem.is_worst_case else [atom for atom in self.moved if atom not in self.laws]
        if any(combine(law, self.moved) for law in self.laws.values()):
            raise Unsupported("a formula for this method: a later round leaves the states of its first rounds")
        models = (self.first.x, self.world.mean(self.last.x) if problem.is_worst_case else self.last.x)
        self.ends = [self.world.point(model) for model in models]
        self.unknowns = list(self._unknowns())

    # --- states ------------------------------------------------------------------------------------------------------

    @cached_property
    def _tau(self) -> int:
        return int(getattr(self.problem.hyper, "tau", 0))

    def _state(self, vector: Callable[[Atom], Vector]) -> State:
        """A state whose vectors are made from the atoms of their means."""
        fields = []
        for name, kind in self.problem.method.kinds.items():
            items = tuple(vector(MODEL._replace(name=name, number=k)) for k in range(self._tau if kind.is_queue else 1))
            fields.append(items if kind.is_queue else items[0])
        return self.problem.method.state(*fields)

    def _flat(self, state: State) -> dict[Atom, Vector]:
        """The mean and the deviation of every vector of a state.  The model goes first, so that no law removes it."""
        fields = sorted(state._asdict().items(), key=lambda pair: pair[0] != MODEL.name)
        return {
            Atom(part, Source.FIELD, name, k): part_of(v, part)
            for name, field in fields
            for k, v in enumerate(field if isinstance(field, tuple) else [field])
            for part in self.world.parts
        }

    def _start(self, world: LetterWorld) -> State:
        model = Combination({MODEL: ONE})
        return self._state(lambda atom: model if atom.name in self.problem.method.start else Combination())

    def _run(self, state: State, world: LetterWorld) -> State:
        method = self.problem.method
        for t in range(self.problem.steps):
            paths = method.program.exact_paths(self.problem.hyper, t)
            state = method.state(*interpret(paths, state, world, self.hyper, t))
        return state

    def _laws(self) -> dict[Atom, Vector]:
        """The linear relations of all states in the first rounds, each by an atom that it fixes."""
        world = LetterWorld(self.problem, self.constants)
        states = [self._start(world)]
        for _ in range(ROUNDS_FOR_LAWS + self._tau):
            states.append(self._run(states[-1], world))
        directions = [
            Combination.of({atom: v[source] for atom, v in flat.items()})
            for flat in map(self._flat, states)
            for source in sorted({source for v in flat.values() for source in v})
        ]
        return nullspace(directions, list(self._flat(states[0]))[::-1])

    def _lawful(self, mean: Atom) -> Vector:
        atoms = [mean._replace(part=part) for part in self.world.parts]
        return total(Combination({atom: ONE}) - self.laws.get(atom, Combination()) for atom in atoms)

    @property
    def rests_anywhere(self) -> bool:
        """Whether a run that starts at x* stays there, wherever x* is.  Only then may positions count from x*."""
        world = LetterWorld(self.problem, self.constants, origin=Combination({MODEL: ONE}))
        first = self._start(world)
        before, after = self._flat(first), self._flat(self._run(first, world))
        return not world.answers and not any(before[atom] - after[atom] for atom in before)

    # --- the identity ------------------------------------------------------------------------------------------------

    def features(self, end: int) -> dict[Atom, Vector]:
        """What V may read before the round (0) or after it (1): the state, and the gradient at the model."""
        state = self._flat((self.first, self.last)[end])
        g = self.world.points[self.ends[end]].g
        gradient = {Atom(part, Source.GRADIENT, "x"): part_of(g, part) for part in self.world.parts}
        return {atom: state[atom] for atom in self.kept} | gradient

    def _unknowns(self) -> Iterator[Unknown]:
        world = self.world
        if self.problem.is_worst_case:
            yield Unknown(Role.PRODUCT, inner(self.first.x, self.first.x), world.points[self.ends[1]].f, (MODEL, MODEL))
        else:
            old, new = self.features(0), self.features(1)
            for a, b in itertools.combinations_with_replacement(old, 2):
                if a.part is b.part:
                    yield Unknown(Role.PRODUCT, inner(old[a], old[b]), inner(new[a], new[b]), (min(a, b), max(a, b)))
            for order in (1, -1):
                before, after = (world.between(*(point, MINIMISER)[::order]) for point in self.ends)
                yield Unknown(Role.GAP, before, after, fact=Fact("I", (self.ends[0], MINIMISER)[::order]))
        for fact, form in world.all_facts().items():
            yield Unknown(Role.FACT, Combination(), form, fact=fact)

    def remainders(self, factor: Quotient) -> dict[int, Form]:
        """What each unknown adds to the remainder."""
        return {k: unknown.before * factor - unknown.after for k, unknown in enumerate(self.unknowns)}

    def on_quadratic(self, part: Part, slopes: Mapping[Source, Quotient]) -> dict[Atom, Vector]:
        """Every vector of one part over the state, if each oracle in ``slopes`` multiplies by a number."""
        known: dict[Atom, Vector] = {atom: Combination({atom: ONE} if atom.part is part else {}) for atom in self.kept}
        for mean, argument in self.world.answers:
            atom = mean._replace(part=part)
            known |= {mean._replace(part=other): Combination() for other in (Part.MEAN, Part.DEVIATION)}
            if mean.source is not Source.MIXTURE or part is Part.DEVIATION:
                is_linear = mean.source in slopes
                known[atom] = combine(argument, known) * slopes[mean.source] if is_linear else Combination({atom: ONE})
        return known
