"""Groups of workers.  Each group has its own L, mu and compressor.

Inside a group every vector is a mean plus a deviation.  Groups interact only through their means, with the weights
n_j/n.  So the size of the program does not depend on the numbers of workers.  A group of one worker has no deviations.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

from verify_rates.errors import Unsupported, UsageError, nearest
from verify_rates.theory._sdp.rows import RowKind
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass
from verify_rates.theory._symbolic.assumptions.inputs import compressor_class, whole
from verify_rates.theory._symbolic.assumptions.setting import Group, Setting, Term
from verify_rates.theory._symbolic.interpreters.points import Answer, Part, point_at_level_zero
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart, ApartWorld
from verify_rates.theory._symbolic.vectors.algebra import ONE, Form, Vec, sqnorm, unshared
from verify_rates.theory._symbolic.vectors.rationals import finite_number
from verify_rates.theory._symbolic.vectors.records import PlainData


def with_groups(setting: Setting, groups: Sequence[Mapping[str, object]] | None) -> Setting:
    """Check the groups and add them to the setting."""
    if groups is None:
        return setting
    if setting.n is not None:
        raise UsageError("groups say how many workers there are; leave out n.")
    if setting.delta is not None or setting.Delta2 is not None:
        raise UsageError("every group has its own delta; leave out the compressor.")
    if setting.L != 1 or setting.mu:
        raise UsageError("every group has its own L and mu; leave out those of all.")
    if not isinstance(groups, (list, tuple)) or not groups:
        raise UsageError(
            "groups is a list of at least one dictionary such as {'n': 3, 'L': 1, 'mu': 0.1, 'delta': 0.5}."
        )
    functions = setting.functions
    one_plain_class = not (setting.others or functions.linear or functions.at_minimiser)
    if not one_plain_class or setting.random or setting.mixing is not None or setting.apart:
        raise Unsupported(
            "the worst case of groups of workers: "
            "they have one class of functions each, exact means, and nothing random of their own; "
            "give all workers one class"
        )
    if not functions.minimiser or not functions.takes_L:
        raise Unsupported(
            f"groups of workers with functions {functions.name!r}: they are read of classes with an L and a minimiser"
        )
    checked = tuple(_group(entries, functions) for entries in groups)
    deltas = {group.delta for group in checked}
    return replace(
        setting,
        L=max(group.L for group in checked),
        mu=min(group.mu for group in checked),
        delta=deltas.pop() if len(deltas) == 1 else None,
        groups=checked,
    )


def _group(entries: object, functions: FunctionClass) -> Group:
    if not isinstance(entries, dict):
        raise UsageError(f"a group is a dictionary with {', '.join(Group._fields)}, not {entries!r}.")
    for key in entries:
        if key not in Group._fields:
            raise nearest(str(key), Group._fields, "entry of a group")
    if "n" not in entries:
        raise UsageError("a group says how many workers it has, as n.")
    L = finite_number("L", entries.get("L", 1))
    mu = finite_number("mu", entries.get("mu", 0))
    if L <= 0 or not 0 <= mu <= L:
        raise UsageError(f"a group needs L > 0 and 0 <= mu <= L, not L = {float(L):g}, mu = {float(mu):g}.")
    if mu and not functions.takes_mu:
        raise UsageError(f"the class {functions.name!r} has no mu; leave it out.")
    delta = compressor_class({"delta": entries.get("delta")}, None).delta
    return Group(whole(entries["n"], "n of a group", 1), L, mu, delta)


def told(setting: Setting) -> PlainData:
    """The groups in plain data, where there are any."""

    def plain(group: Group) -> PlainData:
        delta = None if group.delta is None else float(group.delta)
        return {"n": group.n, "L": float(group.L), "mu": float(group.mu), "delta": delta}

    return {"groups": [plain(group) for group in setting.groups]} if setting.groups else {}


@dataclass
class GroupWorld(ApartWorld):
    """A world of groups.  A per-worker value is a vector of every group, each with its mean and its deviation."""

    def __post_init__(self) -> None:
        self.groups = self.setting.groups
        self.count = len(self.groups)
        workers = sum(group.n for group in self.groups)
        self.shares = [Fraction(group.n, workers) for group in self.groups]
        terms = [Term(f"f{j + 1}", self.setting.functions, group.L, group.mu) for j, group in enumerate(self.groups)]
        self.number = {term.name: j for j, term in enumerate(terms)}
        self._take_apart(terms)
        self.plain = False
        for part in self.parts.values():
            part.each = True

    def _of_group(self, j: int, unit: float, mean: bool = True) -> Vec:
        """A new vector of a group."""
        vector = self.basis(unit) if mean else Vec()
        if self.groups[j].n > 1:
            vector.dev = {len(self.dev_units): ONE}
            self.dev_units.append(unit)
        return vector

    def _gradient(self, part: Part, unit: float, local: bool) -> Vec:
        return unshared(self._of_group(self.number[part.name], unit))

    def _place_minimiser(self) -> None:
        """The mean gradients at x* cancel, weighted by the shares.  That of the largest group follows from the rest."""
        largest = self.shares.index(max(self.shares))
        parts = list(self.parts.values())
        total = Vec()
        for j, group in enumerate(self.groups):
            if j != largest:
                g = self._of_group(j, float(group.L))
                total += Vec(g.mean) * self.shares[j]
                parts[j].store(point_at_level_zero(self.minimiser, unshared(g)))
        deviation = self._of_group(largest, float(self.groups[largest].L), mean=False)
        g = deviation - total / self.shares[largest]
        parts[largest].store(point_at_level_zero(self.minimiser, unshared(g)))

    def of_groups(self, v: Apart) -> list[tuple[Vec, Vec]]:
        """Mean and deviation of every group."""
        return [(Vec(u.mean), Vec(dev=u.dev)) for u in v.each]

    # --- words -------------------------------------------------------------------------------------------------------

    def prox(self, v, gamma):
        return self.refuse("prox", "groups of workers cannot take proximal steps; give all workers one class")

    def mean(self, v):
        if not isinstance(v, Apart):
            return v
        return sum((Vec(u.mean) * share for share, u in zip(self.shares, v.each, strict=True)), Vec())

    def compress(self, v):
        if not isinstance(v, Apart):
            return self.refuse(
                "compress",
                "of a shared value: groups of workers have their own compressors; give all workers one class",
            )
        return super().compress(v)

    def _sent_by(self, j: int, v: Vec) -> Vec:
        delta = self.groups[j].delta
        if delta is None:
            raise UsageError("this method compresses; give every group its delta.")
        if delta == 1 or v.is_zero:
            return v
        unit = math.sqrt(1 - delta) * (self.size(v) or 1.0)
        error = self.once((j, v.key), lambda: self._of_group(j, unit))
        k = len(self.answers)
        self.constrain(f"compressor {k}", sqnorm(error) - sqnorm(v) * (1 - delta), RowKind.COMPRESSOR, (k,))
        self.answers.append(Answer(v, v + error))
        return v + error

    def gossip(self, v):
        return self.refuse("gossip", "of groups of workers: they meet in exact means alone; give all workers one class")

    def gap(self, x: Vec) -> Form:
        self.asked_for_minimiser = True
        points = self._evaluated(x)
        return sum((point.f * share for share, point in zip(self.shares, points, strict=True)), Form())

    def sqnorm(self, v: Vec | Apart) -> Form:
        if not isinstance(v, Apart):
            return sqnorm(v)
        return sum((sqnorm(u) * share for share, u in zip(self.shares, v.each, strict=True)), Form())

    def unknown(self, unit, shared):
        return self.basis(unit) if shared else Apart([self._of_group(j, unit) for j in range(self.count)])
