"""What the classifiers compute from their scores, which have a row for each sample and a column for each class."""

from __future__ import annotations

import math

import numpy as np


def right_answers(scores: np.ndarray, labels: np.ndarray) -> float:
    """How many rows have their largest score at their label; NaN after an overflow.  The first class wins a tie.

    >>> right_answers(np.array([[0.0, 0.0], [1.0, 2.0], [1.0, 2.0]]), np.array([0, 1, 0]))
    2
    """
    return int(np.count_nonzero(scores.argmax(axis=1) == labels)) if np.isfinite(scores).all() else math.nan
