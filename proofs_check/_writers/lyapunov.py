"""Lyapunov functions in fractions, as certificates state them.

A Lyapunov function is a quadratic form in *features* of the state, such as x - x* or a gradient, plus weighted function
gaps.  It has one matrix for the features' means over the workers, and one for the deviations from them.  ``told``
writes the choice of features as plain data, and ``read_features`` reads it.  ``Stated`` holds the whole function in
fractions, and evaluates it like any measure, on unknown vectors or in Lean's terms.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from fractions import Fraction
from typing import Any

import numpy as np

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import inner
from verify_rates.theory._symbolic.reachable.features import Asked, Features, Lyapunov
from verify_rates.theory._symbolic.reachable.lookahead import steps_ahead
from verify_rates.theory._symbolic.vectors.records import Hyper, State

Data = Mapping[str, Any]  # a part of a certificate, as JSON has it
FLAGS = ("star", "deviations", "values", "mixing")  # of features
ROUNDING = 1e-9  # an entry this small, relative to the diagonal, is the solver's rounding of 0


def told(features: Features) -> Data:
    """The features of a state in plain data."""
    data = {name: getattr(features, name) for name in FLAGS} | {
        "iterates": _texts(features.iterates),
        "limits": _texts(features.limits),
        "fields": list(features.fields),
        "evaluated": list(features.evaluated),
        "groups": list(features.groups),
        "kept": None if features.kept is None else [list(names) for names in features.kept],
    }
    if features.own or features.ahead:
        data["slopes"] = {name: _texts(slopes) for name, slopes in features.slopes.items()}
        data["own"] = features.own
        data["ahead"] = features.ahead
        data["asked"] = [list(call) for call in features.asked]
    return data


def read_features(given: Data, method: Method) -> Features:
    """The features of a method's state from such data."""
    features = Features(
        fields={name: method.kinds[name] for name in given["fields"]},
        iterates=_fractions(given["iterates"]),
        evaluated=tuple(given["evaluated"]),
        limits=_fractions(given["limits"]),
        groups=tuple(given["groups"]),
        kept=given["kept"] and tuple(map(tuple, given["kept"])),
        **{name: given[name] for name in FLAGS},
    )
    if "ahead" not in given:
        return features
    return replace(
        features,
        slopes={name: _fractions(slopes) for name, slopes in given["slopes"].items()},
        own=given["own"],
        ahead=steps_ahead(given["ahead"]),
        step=method.step,
        asked=tuple(Asked(*call) for call in given["asked"]),
    )


class Stated:
    """A Lyapunov function from plain data, a measure of a state like any other."""

    __name__ = "V"

    def __init__(self, told: Data, method: Method) -> None:
        self.told = told
        self.features = read_features(told["features"], method)

    @classmethod
    def of(cls, V: Lyapunov, method: Method) -> Stated:
        """A function that was found in doubles, with their exact binary values."""
        data = {
            "features": told(V.features),
            "means": _triangle(V.P_mean),
            "deviations": _triangle(V.P_dev),
            "gaps": _texts(V.gaps),
        }
        return cls(data, method)

    def __call__(self, s: State, w: Any, h: Hyper) -> Any:
        """Its value in any reading of the words."""
        total: Any = 0
        for side, by_name in zip(("means", "deviations"), self.features.parts(s, w, h), strict=True):
            vectors = list(by_name.values())
            for i, j, weight in _weights(self.told[side]):
                total = total + weight * inner(w, vectors[i], vectors[j])
        for name, gap in self.features.gaps(s, w, h).items():
            total = total + Fraction(self.told["gaps"][name]) * gap
        return total


def _texts(numbers: Mapping[str, float | Fraction]) -> dict[str, str]:
    return {name: str(Fraction(number)) for name, number in numbers.items()}


def _fractions(texts: Mapping[str, str]) -> dict[str, Fraction]:
    return {name: Fraction(text) for name, text in texts.items()}


def _weights(triangle: list[list[str]]) -> Iterator[tuple[int, int, Fraction]]:
    """The weight of each product that occurs.  An entry off the diagonal stands for two."""
    for i, row in enumerate(triangle):
        for j, entry in enumerate(row):
            if entry != "0":
                yield i, j, (1 if i == j else 2) * Fraction(entry)


def _triangle(P: np.ndarray) -> list[list[str]]:
    """The lower triangle.  Tiny entries become 0, because deviations of different groups have no product."""
    sizes = np.sqrt(np.abs(np.diag(P)))
    kept = np.where(np.abs(P) > ROUNDING * np.outer(sizes, sizes), P, 0.0)
    return [[str(Fraction(entry)) for entry in row[: i + 1]] for i, row in enumerate(kept.tolist())]
