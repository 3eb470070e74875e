"""What all answers about rates share: a status, and a text whose first line is the answer."""

import enum
import math
from collections.abc import Iterator, Mapping

from verify_rates._support.plain_data import Plain
from verify_rates.theory._notation.result_base import ACCEPTED, UNCHECKED, Told
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.reachable.features import Lyapunov
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory._symbolic.vectors.records import PlainData

QUANTITIES = {"distance": "||x_@ - x*||^2", "function_gap": "[f(x_@) - f*]", "grad_norm": "||grad f(x_@)||^2"}
OF_A_SUM = {"function_gap": "[F(x_@) - F*]"}


def steps_in_k_rounds(period: int | str) -> str:
    """Write the steps of k rounds, such as "4k"."""
    return "k" if period == 1 else f"{period}k"


class Status(enum.StrEnum):
    """How the search for a rate ended."""

    SOLVED = "solved"
    AT_REST = "at rest"
    DIVERGES = "diverges"
    NO_BOUND = "no bound"
    NO_CONTRACTION = "no contraction"
    NO_FIXED_POINT = "no fixed point"
    NO_V = "no V"
    NOT_VERIFIED = "not verified"
    FAILED = "failed"

    __repr__ = str.__repr__  # it is shown as the text that it equals


class Obstacle(enum.Enum):
    """What seems to stand in the way of a bound."""

    STEP_SIZE = enum.auto()
    CONSENSUS = enum.auto()  # the workers drift apart at every step size
    BOUNDED_STEP = enum.auto()  # it cannot shrink every distance by a factor
    HETEROGENEITY = enum.auto()  # nothing bounds it
    GRADIENTS = enum.auto()  # nothing bounds their size


FAILURES: Mapping[str, str] = {
    Status.DIVERGES: "the distance grows without limit on a quadratic of the class",
    Status.NO_BOUND: "none is proved",
    Status.NO_CONTRACTION: "none is proved, so no bound on the distance follows",
    Status.NO_FIXED_POINT: "a round can move the state away from x*",
    Status.NO_V: "no Lyapunov function was found",
    Status.NOT_VERIFIED: "the Lyapunov function that was found proves nothing",
    Status.FAILED: "the solver gave no answer",
}


class Answer(Told):
    """The text of a rate: the answer, then its assumptions, one a line.  Without a bound, the reason follows."""

    status: str
    why: str
    statement: PlainData
    checked: bool = False  # the independent checker has accepted the bound

    @property
    def ok(self) -> bool:
        """Whether a bound was proved."""
        return self.status not in FAILURES

    @property
    def headline(self) -> str:
        """The bound, or that there is none, in at most 100 characters."""
        return self._bound_line if self.ok else f"{self.status}: {FAILURES[self.status]}"

    @property
    def _bound_line(self) -> str:
        """The bound with its numbers."""
        raise NotImplementedError

    def _lines(self) -> Iterator[str]:
        """What follows the first line of a bound."""
        raise NotImplementedError

    def __str__(self) -> str:
        details = [*self._lines(), *[UNCHECKED] * (not self.checked)] if self.ok else [self.why]
        return "\n  ".join([self.headline, *details])

    @property
    def _of_the_checker(self) -> PlainData:
        """What plain data say of it."""
        return {"checker": ACCEPTED if self.checked else UNCHECKED} if self.ok else {}


class LyapunovAnswer(Answer):
    """An answer that shows its Lyapunov function."""

    lyapunov: Lyapunov | None

    def _assumptions(self) -> Iterator[str]:
        statement = Statement(self.statement)
        for name, text, _ in statement.assumptions:
            is_overlooked = name == "zeta2_star" and statement.shares_minimiser
            yield f"{text} (zeta2_star=0; {Hint.ANY_MINIMISERS})" if is_overlooked else text

    def _lines(self) -> Iterator[str]:
        yield from self._assumptions()
        yield f"verified: {self.why}"

    def facts(self) -> Iterator[tuple[str, str]]:
        """The statement, and V row by row."""
        yield from super().facts()
        if self.lyapunov:
            yield from self.lyapunov.facts()

    def to_dict(self) -> PlainData:
        """Plain data, without a rate; infinities are None."""
        left_out = ("checks", "rate", "checked")
        data = {name: _plain(value) for name, value in super().to_dict().items() if name not in left_out}
        return data | {"assumptions": Statement(self.statement).lines} | self._of_the_checker if self.ok else data


def _plain(value: object) -> object:
    if isinstance(value, Plain | Lyapunov):
        return value.to_dict()
    if isinstance(value, Status):
        return str(value)
    return None if isinstance(value, float) and not math.isfinite(value) else value
