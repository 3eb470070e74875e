"""What a counterexample consists of, whichever check has found it."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates.solvers._tracing.measure import Measure
from verify_rates.solvers.method import Method


class ProblemText(NamedTuple):
    """The part of a script that depends on the problem.

    Attributes
    ----------
    code : it sets N_WORKERS and X0 or START, and defines words.
    runs : the number of runs, if the problem or the method draws; 0 if the code lists ``OUTCOMES``.
    """

    code: str
    runs: int


@dataclass(frozen=True)
class Example:
    """A run that beats a bound.

    Attributes
    ----------
    problem : its workers, functions, compressor and start, as the words after "Take".
    hyper : each hyper-parameter as a number, or as a list with a number for every step.
    delta : what a measure reads as the compressor's contraction.
    text : writes the problem for a script that calls these words.  Raises Unsupported.
    renamed : the words of the step that the script calls by another name.
    constants : the values of the claim's letters, as far as they follow from the problem.
    """

    problem: str
    method: Method
    hyper: Mapping[str, float | list[float]]
    steps: int
    take: str
    measure: Measure
    delta: float
    text: Callable[[set[str]], ProblemText]
    renamed: Mapping[str, str] = field(default_factory=dict)
    constants: Mapping[str, float] = field(default_factory=dict)
