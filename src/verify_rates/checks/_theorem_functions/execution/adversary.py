"""The words of ``let`` that stand for "for all"."""

import math
from collections.abc import Callable, Sequence
from itertools import combinations, pairwise, permutations, product
from typing import cast

import numpy as np

from verify_rates.checks._theorem_functions.execution import cases
from verify_rates.checks._theorem_functions.execution.cases import Index, Range
from verify_rates.checks._theorem_functions.execution.curves import choose_curve
from verify_rates.checks._theorem_functions.execution.digits import to_doubles
from verify_rates.checks._theorem_functions.execution.functions import Box, Curve, Function, Skip, norm, sq
from verify_rates.checks._theorem_functions.execution.trial import Path, Trial
from verify_rates.checks._theorem_functions.execution.values import to_data
from verify_rates.errors import UsageError

RATE_MARGIN = 1e-5  # nearer to 0 or 1, an eigenvalue in doubles has too few digits

Name = str | tuple[str | int, ...]  # "eta", or with indices ("delay", i, t)
Constant = float | Sequence[float] | None  # of all functions, or of each
_LISTS = (list, tuple, np.ndarray)


def split(name: Name) -> tuple[str, Index]:
    if isinstance(name, str):
        return name, ()
    if not (isinstance(name, tuple) and name and isinstance(name[0], str)):
        raise UsageError(f"a choice begins with its name, such as 'eta' or ('delay', t), not with {name!r}")
    return name[0], tuple([k if isinstance(k, str) else int(k) for k in name[1:]])


def _require(condition: bool, name: str) -> None:
    if not condition:
        raise Skip(f"no {name} lies within its limits")


class Adversary:
    """The same name with the same limits gives the same choice."""

    def __init__(self, trial: Trial, path: Path) -> None:
        self._trial, self._path = trial, path
        self._ask, self._number, self._spend = trial.look_up, trial.number, trial.spend
        self._builds = 0

    def integer(self, name: Name, at_least: float = 1, at_most: float | None = None) -> int:
        """Choose a whole number."""
        stem, index = split(name)
        low = math.ceil(at_least)
        high = math.inf if at_most is None or at_most == math.inf else math.floor(at_most)
        if stem in self._trial.fixed:
            value = self._trial.fixed[stem]
            if value != int(value):
                raise UsageError(f"{stem} is a whole number, and cannot be fixed at {value}")
        else:
            value = min(high, low + self._ask(stem, index, cases.COUNT if high == math.inf else cases.CAPPED_COUNT))
            if not index and high > 1:
                self._trial.sizes[stem] = int(value)
        _require(low <= value <= high, stem)
        self._spend(1 if index else 1 + abs(int(value)) // 4)  # for arrays and while loops of that length
        self._trial.largest_integer = max(self._trial.largest_integer, int(value))
        return self._show(name, int(value))

    def real(
        self,
        name: Name,
        *,
        above: float | None = None,
        at_least: float | None = None,
        below: float | None = None,
        at_most: float | None = None,
    ) -> float:
        """Choose a number.  Without a lower limit it is positive."""
        stem, index = split(name)
        self._spend(1)
        if above is None and at_least is None:
            above = 0
        low = max([limit for limit in (above, at_least) if limit is not None])
        high = min([limit for limit in (below, at_most, math.inf) if limit is not None])
        if low == -math.inf:
            raise UsageError("for a number of any sign, write let.vector(name, 1)[0]")
        if stem in self._trial.fixed:
            value = self._number(self._trial.fixed[stem])
            _require(low <= value <= high, stem)
        elif (below is None and at_most is None) or (high == math.inf and not index):  # all indices share one range
            distance = self._ask(stem, index, cases.NONNEGATIVE if above is None else cases.POSITIVE)
            value = low + (abs(low) or 1) * distance
        else:
            _require(low <= high < math.inf, stem)
            part = self._ask(stem, index, cases.share(without_0=above is not None, without_1=below is not None))
            value = low * (1 - part) + high * part
        _require((above is None or value > above) and (below is None or value < below), stem)
        return self._show(name, value)

    def vector(self, name: Name, shape: int | tuple[int, ...], *, norm_at_most: float | None = None) -> np.ndarray:
        """Choose an array with entries of any sign."""
        stem, index = split(name)
        shape = shape if isinstance(shape, tuple) else (shape,)
        self._spend(1 + math.prod(shape))
        x = np.array([self._ask(stem, index + place, cases.SIGNED) for place in product(*map(range, shape))])
        if norm_at_most is not None:
            _require(norm_at_most >= 0, stem)
            x = x * norm_at_most / max(1, norm(x))
        return self._show(name, x.reshape(shape))

    def weights(self, name: Name, n: int) -> np.ndarray:
        """Choose positive numbers with the sum 1."""
        stem, index = split(name)
        self._spend(n)
        sizes = np.array([self._ask(stem, (*index, i), cases.POSITIVE) for i in range(n)])
        return self._show(name, sizes / sizes.sum())

    def matrix(self, name: Name, d: int, low: float, high: float) -> np.ndarray:
        """Choose a symmetric matrix with eigenvalues from low to high."""
        stem, index = split(name)
        _require(low <= high, stem)
        axes = self._choose_reflection(f"{stem}.axes", index, d)
        values = np.array([low + (high - low) * self._ask(stem, (*index, j), cases.SHARE) for j in range(d)])
        return self._show(name, (axes * values) @ axes)

    def graph(self, name: Name, n: int, *, directed: bool = False) -> np.ndarray:
        """Choose the adjacency matrix of a connected graph without loops.  A directed one is strongly connected."""
        stem, index = split(name)
        self._spend(n * n)
        shapes = ("ring", "path", "star") if directed else ("path", "ring", "star")
        shape = shapes[self._pick(f"{stem}.shape", index, len(shapes))]
        A: np.ndarray = np.zeros((n, n), dtype=int)
        for i, j in _list_edges(shape, n):
            A[j, i] = 1
            A[i, j] = shape != "ring" or n == 2
        for i, j in permutations(range(n), 2) if directed else combinations(range(n), 2):
            A[i, j] |= self._pick(f"{stem}.edge", (*index, i, j), 2)
        return self._show(name, (A if directed else A | A.T) * self._number(1))

    def mixing(self, name: Name, n: int, *, psd: bool = False) -> tuple[np.ndarray, float]:
        """Choose a symmetric doubly stochastic W with a positive diagonal.  Return it with |W - 11'/n| < 1."""
        stem, index = split(name)
        self._spend(5 + n * n)
        shape = ("complete", "ring", "path")[self._pick(f"{stem}.shape", index, 3) if n > 2 else 0]
        if psd:  # the largest eigenvalue of the Laplacian
            divisor = n if shape == "complete" else 4
        else:  # the largest degree
            divisor = n - 1 if shape == "complete" else 2
        W = np.eye(n) * self._number(1)
        for i, j in _list_edges(shape, n):
            weight = self._ask(stem, (*index, i, j), cases.share(without_0=True, without_1=not psd)) / divisor
            W[i, j] = W[j, i] = weight
            W[i, i] -= weight
            W[j, j] -= weight
        return self._show(name, W), self._measure_mixing(W - self._number(1) / n)

    def _measure_mixing(self, deviation: np.ndarray) -> float:
        rate = round(float(abs(np.linalg.eigvalsh(to_doubles(deviation))).max()), 14)
        if rate > 1 - RATE_MARGIN or 0 < rate < RATE_MARGIN:
            raise Skip("a mixing rate is too close to 0 or 1")
        if self._number is float:
            return rate
        # The stretch of an eigenvector has twice as many correct digits as the vector.
        values, vectors = np.linalg.eigh(to_doubles(deviation))
        slowest = vectors[:, abs(values).argmax()] * self._number(1)
        return norm(deviation @ slowest) / norm(slowest)

    def arrivals(self, name: Name, n: int, steps: int, delay_at_most: int) -> list[tuple[int, int]]:
        """Choose a pair (worker, delay) for each step t.  That worker delivers what it computed at x[t - delay].

        All workers start at x[0], and one that delivers goes on from x[t + 1].  So the limit must be at least n - 1.
        """
        stem, index = split(name)
        self._spend(steps * (1 + n // 8))
        _require(delay_at_most >= n - 1, stem)
        waiting = [(worker, 0) for worker in range(n)]  # with the steps at which they started, the oldest first
        arrivals = []
        for t in range(steps):
            rank = min(n - 1, int(self._ask(stem, (*index, t), cases.CAPPED_COUNT)))
            if any(t + 1 + k - start > delay_at_most for k, (_, start) in enumerate(waiting[:rank])):
                rank = 0  # an overtaken worker would be late
            worker, start = waiting.pop(rank)
            waiting.append((worker, t + 1))
            arrivals.append((worker, t - start))
        return self._show(name, arrivals)

    def box(self, name: Name, d: int, *, coupled: bool = False) -> Box:
        """Choose a compact convex set.  It is a box along the axes of the functions."""
        stem, index = split(name)
        self._spend(3 * d)
        centre = np.array([self._ask(f"{stem}.centre", (*index, j), cases.SIGNED) for j in range(d)])
        radius = np.array([self._ask(f"{stem}.radius", (*index, j), cases.POSITIVE) for j in range(d)])
        return self._show(name, Box(centre - radius, centre + radius, self._choose_axes(d, coupled)))

    def functions(
        self,
        name: Name,
        n: int,
        d: int,
        *,
        smooth: Constant = None,
        convex: bool = False,
        strongly: Constant = None,
        lipschitz: Constant = None,
        quadratic: bool = False,
        coupled: bool = False,
    ) -> list[Function]:
        """Choose n functions on R^d, each with the least value 0.  A constant may be a list of n."""
        stem, index = split(name)
        for option, given in (("smooth", smooth), ("strongly", strongly), ("lipschitz", lipschitz)):
            if isinstance(given, bool) or (isinstance(given, _LISTS) and len(given) != n):
                raise UsageError(f"{option} takes a constant, or a list with one for each function")
        if not isinstance(convex, (int, np.bool_)):
            raise UsageError("convex is True or False; the constant of strong convexity goes into `strongly`")

        def constant_of(i: int, given: Constant) -> float | None:
            own = given[i] if isinstance(given, _LISTS) else given
            return None if own is None else self._number(cast(float, own))

        def choose(i: int, j: int) -> Curve:
            def ask(part: str, values: Range) -> float:
                return self._ask(f"{stem}.{part}", (*index, i, j), values)

            L, mu, G = (constant_of(i, given) for given in (smooth, strongly, lipschitz))
            if G is not None and (quadratic or (mu or 0) > 0):
                raise UsageError("no strongly convex or quadratic function has bounded gradients; take G from the run")
            _require(G is None or G >= 0, stem)
            steepest = None if G is None else G / self._number(d) ** 0.5
            return choose_curve(ask, L, max(mu or 0, 0) if convex else mu, steepest, quadratic=quadratic)

        def build() -> list[Function]:
            self._spend(7 * n * d)
            axes = self._choose_axes(d, coupled)
            family = [Function([choose(i, j) for j in range(d)], axes, self._spend) for i in range(n)]
            self._trial.functions.append(family)
            return [self._show(name if n == 1 else (stem, *index, i), f) for i, f in enumerate(family)]

        return list(self._build_once(build))

    def _pick(self, name: str, index: Index, count: int) -> int:
        return int(self._ask(name, index, cases.one_of(count)))

    def _choose_axes(self, d: int, coupled: bool) -> np.ndarray | None:
        return self._choose_reflection(".axes", (), d) if coupled and d > 1 else None

    def _choose_reflection(self, name: str, index: Index, d: int) -> np.ndarray:
        self._spend(4 + d * d + d**3 // 8)
        v = np.array([self._number(1), *(self._ask(name, (*index, j), cases.SIGNED) for j in range(1, d))])
        return 2 * np.outer(v, v) / sq(v) - np.eye(d)

    def _show[Thing](self, name: Name, value: Thing) -> Thing:
        if self._trial.shows:
            stem, index = split(name)
            kept = value.copy() if isinstance(value, (np.ndarray, list)) else value  # the theorem may change it
            label = f"{stem}{list(index) or ''}"
            first = self._trial.shown.setdefault(label, kept)
            if first is not kept and to_data(first) != to_data(kept):
                self._trial.varying.add(label)
        return value

    def _build_once[Thing](self, build: Callable[[], Thing]) -> Thing:
        """What is built before the first draw is the same on every path."""
        if self._path.draws:
            return build()
        self._builds += 1
        number, built = self._builds, self._trial.built
        if number not in built:
            built[number] = build(), self._builds  # a build may contain others
        value, self._builds = built[number]
        return cast(Thing, value)


def _list_edges(shape: str, n: int) -> list[tuple[int, int]]:
    if shape == "complete":
        return list(combinations(range(n), 2))
    if shape == "star":
        return [(0, i) for i in range(1, n)]
    path = list(pairwise(range(n)))
    return [*path, (n - 1, 0)] if shape == "ring" and n > 2 else path
