"""The plain data that an answer keeps of its question, read by name."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from verify_rates.solvers.method import Method
from verify_rates.theory._symbolic.assumptions.classes import get_class


class Key:
    """The keys of the plain data that are no arguments.  Stored answers have these spellings."""

    STEPS_PER_ROUND: Final = "steps per round"
    WARM_UP_ROUNDS: Final = "reached after rounds"
    MEAN_OVER: Final = "mean over"
    RESIDUAL_OF: Final = "residual of"
    COPIES: Final = "copies that start at 0"
    EXACT_CALLS: Final = "exact calls"
    SUBGRADIENTS: Final = "subgradients"
    READS_OPTIMUM: Final = "reads optimum"
    ASKS_AGAIN: Final = "asks again"
    NORMALS: Final = "asks for normals of"
    REQUIRES: Final = "requires"
    UNUSED: Final = "unused"
    STATED: Final = "stated conditions"
    ONLY_AT_START: Final = "heterogeneity only at the start"
    OWN_SAMPLE: Final = "own sample"
    STALE: Final = "stale"
    BOUNDS_X: Final = "bounds x"
    RANDOM_COMPRESSOR: Final = "random_compressor"
    REWRITTEN: Final = "rewritten"


class Draw(enum.StrEnum):
    """What an expectation is taken over."""

    COINS = "the method's coins"
    NOISE = "the noise of the gradients"
    COMPRESSORS = "the unbiased compressors"
    RANDOM_COMPRESSORS = "the compressor's draws"
    WORKERS = "the sampled workers"
    MATRICES = "the mixing matrices"
    OPERATORS = "the operators' draws"
    MASKS = "the masks"


@dataclass(frozen=True)
class Record:
    """The data of a question.  A theorem for all values of some constants names them in ``letters``."""

    data: Mapping[str, Any]
    letters: frozenset[str] = frozenset()

    def constant(self, name: str) -> Any:
        """None if it is not given.  A worst case keeps the compressor's constants together, and a contraction apart."""
        return (self.data.get("compressor") or {}).get(name, self.data.get(name))

    @property
    def noisy(self) -> bool:
        """Whether the gradients have noise."""
        return bool(self.constant("sigma2") or self.constant("noise_growth") or self.constant("expected_smoothness"))

    @property
    def unbiased(self) -> bool:
        """Whether an unbiased compressor draws, on either link."""
        return bool(self.constant("omega") or self.data.get("downlink", {}).get("omega"))

    @property
    def method(self) -> Method | None:
        """The method that was analysed.  Data that were stored know only its name."""
        method = getattr(self.data.get("method"), "thing", None)
        return method if isinstance(method, Method) else None

    @property
    def is_rate(self) -> bool:
        """Whether the bound is for every number of rounds."""
        return Key.STEPS_PER_ROUND in self.data

    @property
    def steps_per_round(self) -> int:
        """The steps that a factor of contraction stands for."""
        return int(self.data.get(Key.STEPS_PER_ROUND, 1))

    @property
    def warm_up_rounds(self) -> int:
        """The first rounds of a run, which the bound does not count."""
        return int(self.data.get(Key.WARM_UP_ROUNDS, 0))

    @property
    def terms(self) -> dict[str, Mapping[str, Any]]:
        """The class and the constants of every function.  The workers' own is the first."""
        terms = self.data["functions"]
        if isinstance(terms, str):
            constants = {} if self.data.get("groups") else self.data
            return {"f": {**constants, "class": terms}}
        return {name: term for name, term in terms.items() if name != "objective"}

    @property
    def own_function(self) -> str:
        """The name of the workers' function."""
        return next(iter(self.terms)) if "functions" in self.data else "f"

    @property
    def objective(self) -> list[str]:
        """The functions whose sum x* minimises."""
        terms = self.data["functions"]
        return ["f"] if isinstance(terms, str) else terms["objective"]

    @property
    def is_sum(self) -> bool:
        """Whether there are several functions."""
        return "functions" in self.data and len(self.terms) > 1

    @property
    def has_minimiser(self) -> bool:
        """Whether there is an x*.  Every class of the objective must have minimisers."""
        classes = [get_class(self.terms[name]["class"]) for name in self.objective]
        return bool(classes) and all(functions.minimiser for functions in classes)

    @property
    def one_worker(self) -> bool:
        """Whether the bound is for a single worker alone."""
        return self.data.get("n") == 1 and "n" not in self.letters

    @property
    def shares_minimiser(self) -> bool:
        """Whether several workers are assumed to have one minimiser."""
        return not self.one_worker and self.data.get("zeta2_star") == 0 and "zeta2_star" not in self.letters
