"""Set the normal vectors of sets to 0 where nothing reads them.

A step may ask for a normal vector only to say that a point lies in the set.  If that point lies between other points
of the set, the program has no interior, and the solvers fail.  Since 0 is always a normal vector, no run is lost.
"""

from collections import Counter
from collections.abc import Iterator

from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import ONE, Form, Vec


def drop_unread_normals(world: PepWorld, aim: Form) -> None:
    """A normal vector is unread if its newest basis vector occurs nowhere else.  That one is chosen to cancel it."""
    sets = [part for part in world.parts.values() if part.functions.indicator]
    if not sets:
        return
    uses = Counter(k for v in _vectors(world, aim) for k in world.reduced(v).mean)
    normals = [world.reduced(point.g) for part in sets for point in part.points]
    for normal in normals:
        if normal.dev or not normal.mean:
            continue
        newest = max(normal.mean)
        if uses[newest] == 1:
            world.replaced[newest] = Vec({newest: ONE}) - Vec(normal.mean) / normal.mean[newest]


def _vectors(world: PepWorld, aim: Form) -> Iterator[Vec]:
    """The vectors of the program, and those by which a replay finds its implicit steps."""
    yield world.minimiser
    for pair in (*world.mixed, *world.linear, *world.found):
        yield from pair
    for part in world.parts.values():
        for point in part.points:
            yield from (point.x, point.g)
        for minorant in part.minorants:
            yield from (minorant.x, minorant.g)
    for form in (aim, *world.forms):
        yield from (v for _, v in form.squares)
