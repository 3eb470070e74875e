"""The share of labels that a PyTorch model gets right in one pass.

A cross entropy has the scores and the labels as the user means them: shifted, flattened, and with padding marked.  So
its arguments are read if the pass calls exactly one.  Otherwise the module's outputs are held against the targets.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple, cast

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._torch.nested_tensors import tensors_in

with later():
    import torch

THRESHOLDS = {"binary_cross_entropy": 0.5, "binary_cross_entropy_with_logits": 0.0}
OF_CLASSES = ("cross_entropy", "nll_loss")
NO_CLASSIFIER = (
    "an accuracy needs a score for each class and whole numbers as labels, or a binary cross entropy with the labels "
    "0 and 1; for a regression, measure held_out_loss."
)


class Tally(NamedTuple):
    """``right`` is NaN if the scores have overflowed."""

    right: float
    labels: int


class CrossEntropies:
    """Notes the calls of cross entropies in a pass."""

    def __init__(self) -> None:
        self.calls: list[tuple[str, torch.Tensor, torch.Tensor, object]] = []

    def __call__(self, function: object, args: Sequence[object], named: Mapping[str, object], result: object) -> None:
        name = getattr(function, "__name__", "")
        if name in (*OF_CLASSES, *THRESHOLDS) and len(args) >= 2:
            scores, labels = cast("Sequence[torch.Tensor]", args[:2])
            self.calls.append((name, scores, labels, named.get("ignore_index")))

    def tally(self, outputs: object, targets: object) -> Tally:
        """Count the labels of the pass that had these outputs and targets."""
        if len(self.calls) != 1:
            return _by_shapes(_scores_in(outputs), targets)
        name, scores, labels, ignored = self.calls[0]
        if name in THRESHOLDS:
            if not _has_only(labels, 0, 1):
                raise UsageError(NO_CLASSIFIER)
            return _tally(scores, (scores > THRESHOLDS[name]) == (labels == 1))
        axis = min(1, scores.ndim - 1)
        if labels.is_floating_point():  # a probability for each class
            return _tally(scores, scores.argmax(axis) == labels.argmax(axis))
        return _tally(scores, (scores.argmax(axis) == labels)[labels != ignored])


def _scores_in(outputs: object) -> object:
    named = outputs.get("logits") if isinstance(outputs, Mapping) else getattr(outputs, "logits", None)
    return next((tensor for tensor in tensors_in(outputs) if tensor.ndim), None) if named is None else named


def _by_shapes(scores: object, labels: object) -> Tally:
    if not (isinstance(scores, torch.Tensor) and isinstance(labels, torch.Tensor)):
        raise UsageError(NO_CLASSIFIER)
    if scores.numel() == labels.numel():
        if _has_only(labels, -1, 1):
            return _tally(scores, (scores.ravel() > 0) == (labels.ravel() == 1))
        is_one_hot = labels.ndim == 2 and labels.shape[1] > 1 and _has_only(labels, 0, 1) and (labels.sum(1) == 1).all()
        if is_one_hot and scores.shape == labels.shape:
            return _tally(scores, scores.argmax(1) == labels.argmax(1))
    elif not labels.is_floating_point() and scores.ndim == labels.ndim + 1:
        for axis in (scores.ndim - 1, 1):
            if (guesses := scores.argmax(axis)).shape == labels.shape:
                return _tally(scores, (guesses == labels)[labels >= 0])  # a negative label marks padding
    raise UsageError(NO_CLASSIFIER)


def _has_only(labels: torch.Tensor, first: int, second: int) -> bool:
    labels = labels.float()
    return bool(((labels == first) | (labels == second)).all())


def _tally(scores: torch.Tensor, is_right: torch.Tensor) -> Tally:
    has_overflowed = bool(scores.isnan().any() or scores.isposinf().any())  # -inf may mask a class
    return Tally(math.nan if has_overflowed else int(is_right.sum()), is_right.numel())
