"""Which keys of a grid choose the colour, the line style and the panel of a cell."""

import itertools
from collections.abc import Mapping, Sequence

from verify_rates._job.grids.members import Member, Shown
from verify_rates._job.guarantees.grid import changes_task
from verify_rates._job.race.layout import MOST_STYLES, Roles, read_roles
from verify_rates._support.plain_data import no_formula

type Values = tuple[Shown, ...]


def assign_roles(
    members: Sequence[Member], axes: Sequence[str], x: str, asked: Mapping[str, str | None], *, has_bounds: bool
) -> Roles:
    """Keys without a role take those that are left.  Rivals share a panel, and each task has its own.

    Bounds are dashed, so beside them a key gets the line style only on request.
    """
    given, cells = read_roles(axes, [x], asked), [one.cell for one in members]
    free = [key for key in axes if key not in {x, *itertools.chain(*given)} and len(list_values(members, [key])) > 1]
    rivals = [key for key in free if not changes_task(key, cells)]
    rivals.sort(key=lambda key: not any("method" in cell.effects[key] for cell in cells))
    hue = given.hue or tuple((rivals or free)[:1])
    few = [key for key in rivals if key not in hue and len(list_values(members, [key])) <= MOST_STYLES]
    style = given.style or tuple([] if has_bounds else few[:1])
    rest = [key for key in free if key not in (*hue, *style)]
    col = given.col or tuple(rest[-1:])
    return Roles(hue, style, (*given.row, *(key for key in rest if key not in col)), col)


def list_values(members: Sequence[Member], keys: Sequence[str]) -> dict[Values, Member]:
    """Return the combinations of these keys, each with a cell that has it.  An idle key is left out where it can be."""
    active = [one for one in members if one.cell.idle.isdisjoint(keys)]
    lone = [one for one in members if one not in active and not any(agrees(one, other, keys) for other in active)]
    combinations: dict[Values, Member] = {}
    for member in sorted([*active, *lone], key=lambda one: one.place):
        combinations.setdefault(member.at(keys), member)
    return combinations


def agrees(member: Member, other: Member, keys: Sequence[str]) -> bool:
    """A cell in which a key is idle belongs to each value of that key."""
    return all(key in member.cell.idle or member.shown[key] == other.shown[key] for key in keys)


def name_values(member: Member, keys: Sequence[str], glue: str = ", ") -> str:
    """A method or a bundle speaks for itself, and a number needs its key."""

    def name(key: str) -> str:
        is_name = key in member.named or (isinstance(member.shown[key], str) and member.text(key)[:1].isalpha())
        return member.text(key) if is_name and key not in member.cell.idle else f"{key}={member.text(key)}"

    return no_formula(glue.join(map(name, keys)))
