"""The adversary's choices as plain data, and in words."""

import math
from collections.abc import Mapping
from itertools import pairwise

import numpy as np

from verify_rates.checks._theorem_functions.execution.functions import Box, Curve, Function, Piece
from verify_rates.checks._theorem_functions.execution.trial import Trial


def to_data(value: object) -> object:
    if isinstance(value, Function):
        curves = [{"knots": to_data(curve.knots), "pieces": to_data(curve.pieces)} for curve in value.curves]
        return {"curves": curves, "axes": to_data(value.axes)}
    if isinstance(value, Box):
        return {"low": to_data(value.low), "high": to_data(value.high), "axes": to_data(value.axes)}
    if isinstance(value, (list, tuple)):
        return [to_data(item) for item in value]
    return value.tolist() if isinstance(value, (np.ndarray, np.generic)) else value


def read_choices(trial: Trial) -> dict[str, object]:
    return {
        f"{name} (at its first use)" if name in trial.varying else name: to_data(value)
        for name, value in trial.shown.items()
    }


def write_choices(values: Mapping[str, object]) -> list[str]:
    """Return a text for each choice.  Those of one name that are equal share it."""
    groups: dict[tuple[str, str], list[str]] = {}
    for name, value in values.items():
        groups.setdefault((name.partition("[")[0], write_value(value)), []).append(name)
    texts = []
    for (stem, text), names in groups.items():
        is_uniform = len(names) > 3 and sum(other == stem for other, _ in groups) == 1
        indices = [name.removeprefix(stem).strip("[]") for name in names]
        if len(names) > 4 and not is_uniform and all(map(str.isdigit, indices)):
            is_progression = len({int(b) - int(a) for a, b in pairwise(indices)}) == 1
            names = [*names[:2], "...", names[-1]] if is_progression else names
        texts.append(f"{names[0]} = ... = {names[-1]} = {text}" if is_uniform else " = ".join([*names, text]))
    return texts


def write_value(value: object) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(write_value, value))}]"
    if not isinstance(value, dict):
        return f"{value + 0.0:.6g}" if isinstance(value, float) else str(value)
    axes = f" along the rows of {write_value(value['axes'])}" if value["axes"] else ""
    if "low" in value:
        return f"the box from {write_value(value['low'])} to {write_value(value['high'])}{axes}"
    curves = [Curve(**curve) for curve in value["curves"]]
    if len(curves) == 1:
        return _write_curve(curves[0], "x")
    return " + ".join(f"({_write_curve(curve, f'x_{j}')})" for j, curve in enumerate(curves)) + axes


def _write_curve(curve: Curve, x: str) -> str:
    parts = []
    for _, high, piece in curve.spans():
        end = f" up to {high + 0.0:.6g}" if high < math.inf else ""
        parts.append(_write_piece(piece, x) + end)
    return ", then ".join(parts)


def _write_piece(piece: Piece, x: str) -> str:
    a, b, c = piece
    terms = [f"{factor:.6g}{power}" for factor, power in ((a / 2, f" {x}^2"), (b, f" {x}"), (c, "")) if factor]
    text = " + ".join(terms).replace("+ -", "- ") or "0"
    return f" {text}".replace(" 1 x", " x").replace("-1 x", "-x").lstrip()
