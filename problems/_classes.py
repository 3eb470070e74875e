"""What the classifiers compute from their scores, which have a row for each sample and a column for each class."""

import math
from types import ModuleType

import numpy as np

from verify_rates.errors import UsageError


def numbered_labels(labels: np.ndarray, most: int, model: str, data: str) -> tuple[np.ndarray, int]:
    """Return the labels as 0, 1, ... in their order, and how many there are."""
    values, places = np.unique(labels, return_inverse=True)
    if not 2 <= len(values) <= most:
        raise UsageError(f"{model} needs 2 to {most} labels, but {data} has {len(values)}.")
    return places.astype(float), len(values)


def shares_of(scores: np.ndarray, xp: ModuleType = np) -> np.ndarray:
    """The softmax along the last axis."""
    powers = xp.exp(scores - xp.max(scores, axis=-1, keepdims=True))
    return powers / xp.sum(powers, axis=-1, keepdims=True)


def cross_entropies(scores: np.ndarray, labels: np.ndarray) -> np.ndarray:
    """The loss of each sample.  The scores may have further axes between those of the samples and the classes."""
    top = scores.max(axis=-1)
    masses = np.sum(np.exp(scores - top[..., None]), axis=-1)
    return top + np.log(masses) - scores[np.arange(len(labels)), ..., labels.astype(int)]


def right_answers(scores: np.ndarray, labels: np.ndarray) -> float:
    """How many rows have their largest score at their label; NaN after an overflow.  The first class wins a tie.

    A single score for each sample stands for the labels -1 and 1, by its sign.

    >>> right_answers(np.array([[0.0, 0.0], [1.0, 2.0], [1.0, 2.0]]), np.array([0, 1, 0]))
    2
    """
    guesses = np.where(scores > 0, 1, -1) if scores.ndim == 1 else scores.argmax(axis=1)
    return int(np.count_nonzero(guesses == labels)) if np.isfinite(scores).all() else math.nan
