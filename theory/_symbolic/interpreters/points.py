"""The records of a run on symbols: points, searches and compressed messages."""

from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates.theory._symbolic.assumptions.classes import FunctionClass
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec


class Point(NamedTuple):
    """An evaluated point x, with every worker's gradient g and the mean value f.

    The interpolation inequalities use h and v.  They are the gradient and the value of
    ``f - shift/2 ||. - first point||^2``.
    """

    x: Vec
    g: Vec
    f: Form
    h: Vec
    v: Form


def point_at_level_zero(x: Vec, g: Vec) -> Point:
    """A point whose value is 0 and whose gradient needs no shift: a first point, or one of a set."""
    return Point(x, g, Form(), g, Form())


class Minorant(NamedTuple):
    """An affine function below a convex one.

    It has the slope g and the value f at x, where it is at most eps too low.
    """

    x: Vec
    g: Vec
    f: Form
    eps: Form


@dataclass
class Part:
    """One function (or operator), its class and constants, and the points at which it was evaluated."""

    name: str
    setting: Setting
    each: bool  # every worker has its own function
    points: list[Point] = field(default_factory=list)
    known: dict[Hashable, int] = field(default_factory=dict)  # the number of a point, by its key
    members: set[int] = field(default_factory=set)  # points of a set whose normal vector nobody has asked for
    unasked: set[int] = field(default_factory=set)  # the same for per-worker points, which get a normal vector at once
    minorants: list[Minorant] = field(default_factory=list)
    images: list[tuple[Vec, Vec]] = field(default_factory=list)  # vectors, each with its image under a linear map
    adjoints: list[tuple[Vec, Vec]] = field(default_factory=list)  # the same under its adjoint
    valued: set[Hashable] = field(default_factory=set)  # the keys of points of which only the value was read
    asked_again: bool = False  # a call got a gradient that an earlier call, an implicit step or x* had fixed
    asked_anew: bool = False  # a call got the first gradient at its point

    @property
    def functions(self) -> FunctionClass:
        """Its class."""
        return self.setting.functions

    def store(self, point: Point) -> None:
        """Add a point."""
        self.known[point.x.key] = len(self.points)
        self.points.append(point)

    def note_call(self, x: Vec) -> None:
        """A step or a measure is about to ask for the gradient at x."""
        if x.key in self.known and x.key not in self.valued:
            self.asked_again = True
        else:
            self.asked_anew = True
        self.valued.discard(x.key)


class Search(NamedTuple):
    """A line or subspace search: the move that was made, and the directions."""

    move: Vec
    directions: list[Vec]


class Answer(NamedTuple):
    """A vector v and its compressed message m."""

    v: Vec
    m: Vec
