"""Runs of code that is to be read as a linear method, with all workers' points step by step.

The code gets prepared "answers" in place of its start, its gradients and its compressed messages.  Its "points" are its
models, the places of its gradients, and the vectors that it compresses; a ``Word`` says which of the three.
``runs_of`` runs it, and refuses code whose workers show their points at different steps.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._conformance.adapters import Code, records
from verify_rates.solvers._conformance.loops import Key, Record, Script, Word

DIMENSION = 32  # of a random run
Rows = dict[tuple[int, Word], np.ndarray]  # step and word -> the weights of x0, gradient 0, message 0, gradient 1, ...


class Run(NamedTuple):
    """``answers`` is (1 + 2 steps, n, d): the start, then every step's gradients and messages.

    Each of the ``points`` is (n, d).  Where the code yields nothing, the model is the point of the gradient.
    """

    answers: np.ndarray
    points: Rows
    record: Record

    @property
    def n(self) -> int:
        return self.answers.shape[1]

    @property
    def steps(self) -> int:
        return len(self.answers) // 2

    @property
    def yields(self) -> list[int]:
        """The steps after which the code gave its model."""
        return sorted({key.step for key in self.record.points if key.word is Word.MODEL} | {self.record.end})


def random_answers(steps: int, n: int, size: float = 1.0, seed: int = 0) -> np.ndarray:
    """Every second entry of the start is 0, so that small steps show there."""
    answers = size * np.random.default_rng(seed).normal(size=(1 + 2 * steps, n, DIMENSION))
    answers[0] = answers[0, 0]
    answers[0, :, ::2] = 0
    return answers


def runs_of(code: Code, all_answers: Sequence[np.ndarray]) -> list[Run]:
    """Run the code once for each array of answers."""
    with np.errstate(all="ignore"):
        played = records(code, [_script(answers) for answers in all_answers])
    return [Run(answers, _by_step(record), record) for answers, record in zip(all_answers, played, strict=True)]


def _script(answers: np.ndarray) -> Script:
    return Script(answers[0, 0], answers[1::2], lambda v, t, i: answers[2 + 2 * t, i])


def _by_step(record: Record) -> Rows:
    points = {key._replace(word=Word.MODEL): v for key, v in record.points.items() if key.word is Word.GRAD}
    points |= record.points
    workers = range(1 + max(key.worker for key in points))
    moments = sorted({(t, word) for t, word, _ in points})
    samples = [remark for remark in record.remarks if "samples" in remark]
    if samples or len(points) < len(moments) * len(workers):
        why = "they yield or compress at different steps"
        raise Unsupported(
            f"the reading of this code: {samples[0]} Compare it with fedavg, which has the share p"
            if samples
            else f"the reading of this code: its workers are not alike, because {why}"
        )
    return {(t, word): np.array([points[Key(t, word, i)] for i in workers]) for t, word in moments}
