"""The words of ``let`` that draw.  Laws have few outcomes, so that an expectation can be an exact sum."""

import math
from collections.abc import Callable, Sequence
from functools import partial

import numpy as np

from verify_rates.checks._theorem_functions.execution.adversary import Adversary, Name, split
from verify_rates.checks._theorem_functions.execution.cases import share
from verify_rates.errors import UsageError

SUM_TOLERANCE = 1e-9  # of probabilities that were computed in doubles
_SKEWS = share(without_0=True, without_1=True)
_NOISE_FORMS = ("in all entries at once", "in each entry independently", "times sqrt(d), in the first entry")


class Chance(Adversary):
    """Every call is a new, independent draw."""

    def sample(
        self, n: int, size: int | None = None, *, p: Sequence[float] | None = None, replace: bool = False
    ) -> int | list[int]:
        """Draw an index below n, or a list of ``size`` indices in random order."""
        if not isinstance(n, (int, np.integer)) or n < 1:
            raise UsageError("sample takes a number of indices, which is at least 1")
        self._spend((1 + n // 8) * (size or 1))
        if p is not None and (len(p) != n or min(p) < -SUM_TOLERANCE or abs(sum(p) - 1) > SUM_TOLERANCE):
            raise UsageError("p must be n probabilities with the sum 1")
        chances = self._uniform(n) if p is None else p
        if size is None:
            return self._path.draw(chances)
        if replace:
            return [self._path.draw(chances) for _ in range(size)]
        if p is not None or size > n:
            raise UsageError("without replace=True, a sample is uniform and has at most n members")
        rest = list(range(n))
        return [rest.pop(self._path.draw(self._uniform(len(rest)))) for _ in range(size)]

    def subset(self, n: int, size: int) -> list[int]:
        """Draw ``size`` different indices below n, and sort them.  This has fewer outcomes than ``sample``."""
        self._spend(n)
        if not 0 <= size <= n:
            raise UsageError(f"a subset of {n} indices cannot have {size} members")
        chosen: list[int] = []
        for i in range(n):
            missing = size - len(chosen)
            if self._path.flip(self._number(missing) / (n - i)):
                chosen.append(i)
        return chosen

    def noise(self, name: Name, d: int, variance: float, *, surely: bool = False, gaussian: bool = False) -> np.ndarray:
        """Draw noise with the mean 0 and E|noise|^2 <= variance.  With ``surely``, the bound needs no E."""
        stem, index = split(name)
        if isinstance(d, tuple) or getattr(variance, "size", 1) != 1 or variance < 0:
            raise UsageError("noise takes one dimension and one variance of at least 0; call it once for each worker")
        self._spend(1 + d // 4)
        if surely and gaussian:
            raise UsageError("Gaussian noise is unbounded; leave out `surely` or `gaussian`")
        if not variance or not (gaussian or self._pick(f"{stem}.on", index, 2)):
            return np.array([self._number(0)] * d)
        self._spend(1)
        size = (self._number(variance) / d) ** 0.5
        if gaussian:
            return np.array([size * self._draw_normal() for _ in range(d)])

        p = self._ask(f"{stem}.skew", index[:1], _SKEWS)
        down, up = (p / (1 - p)) ** 0.5, ((1 - p) / p) ** 0.5
        if surely:
            size = size / max(down, up)
        values = (-size * down, size * up)
        form = self._pick(f"{stem}.form", index[:1], len(_NOISE_FORMS)) if d > 1 else 0
        if self._trial.shows:
            law = f"{values[1]:.6g} with probability {p:.6g}, else {values[0]:.6g}"
            self._show(name, f"{law}, {_NOISE_FORMS[form]}" if d > 1 else law)
        if form == 1:
            return np.array([self._draw_either(values, p) for _ in range(d)])
        entry = self._draw_either(values, p)
        return np.array([entry] * d if form == 0 else [entry * self._number(d) ** 0.5] + [0 * entry] * (d - 1))

    def compress(
        self, name: Name, x: np.ndarray, error: float, *, unbiased: bool = False, surely: bool = False
    ) -> np.ndarray:
        """Return C(x) with E|C(x) - x|^2 <= error*|x|^2.  With ``surely``, the bound needs no E."""
        stem, index = split(name)
        if getattr(x, "ndim", 0) != 1 or error < 0:
            raise UsageError("compress takes one NumPy vector, and an error of at least 0")
        self._spend(3 + len(x) // 2)
        error, flip = self._number(error), partial(self._draw_either, (0, 1))
        r = error**0.5
        kept = 1 / (1 + error) if unbiased else max(0, 1 - error)
        gain = 1 + error if unbiased else 1

        forms: dict[str, Callable[[], np.ndarray]] = {"x": x.copy}
        if unbiased:
            forms["(1 +- {r:.6g}) x"] = lambda: x * (1 + r * (2 * flip(0.5) - 1))
            forms["x +- {r:.6g} (x reversed)"] = lambda: x + x[::-1] * r * (2 * flip(0.5) - 1)
        else:
            forms["(1 - {r:.6g}) x"] = lambda: x * (1 - r)
            forms["(1 + {r:.6g}) x"] = lambda: x * (1 + r)
            forms["x - {r:.6g} abs(x)"] = lambda: x - abs(x) * r
            forms["x - {r:.6g} (x reversed)"] = lambda: x - x[::-1] * r
            forms["its ceil({kept:.6g} d) largest entries"] = lambda: _keep_largest(x, math.ceil(kept * len(x)))
        if not surely:
            coin = "{gain:.6g} x with probability {kept:.6g}, else 0"
            forms[coin] = lambda: x * gain * flip(kept)
            forms[f"{coin}, entry by entry"] = lambda: x * np.array([gain * flip(kept) for _ in x])
        form = list(forms)[self._pick(f"{stem}.form", index, len(forms))]
        if self._trial.shows:
            self._show(name, "x -> " + form.format(r=r, kept=kept, gain=gain))
        return forms[form]() if error else x.copy()

    def _draw_either(self, values: tuple[float, float], chance: float) -> float:
        return values[self._path.flip(chance)]

    def _draw_normal(self) -> float:
        return self._path.draw_normal()

    def _uniform(self, n: int) -> list[float]:
        return [self._number(1) / n] * n


def _keep_largest(x: np.ndarray, k: int) -> np.ndarray:
    ranks = np.argsort(np.argsort(-abs(x), kind="stable"))
    return x * (ranks < k)
