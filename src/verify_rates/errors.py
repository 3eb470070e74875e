"""The errors that reach a user as one sentence, and the checks of arguments that raise them."""

import difflib
import numbers
from collections.abc import Iterable
from typing import Any

MOST_LISTED = 30  # names in one sentence
MOST_QUOTED = 80  # characters of a value that is no text


class _OneSentence(Exception):
    def _render_traceback_(self) -> list[str]:
        """What a notebook shows instead of our frames."""
        return [f"{type(self).__name__}: {self}"]


class UsageError(_OneSentence, ValueError):
    """Bad input; the message is one sentence that says what is wrong and what is allowed (exit code 2)."""


class UnknownArgument(UsageError, TypeError):
    """A function has no argument of that name.  Python calls this a TypeError."""


class Unsupported(_OneSentence):
    """A reading does not apply; the message is the sentence shown to the user."""

    _operation = ""  # that of the step, if one is refused
    _cause = ""  # why it is


class NoPrediction(Unsupported):
    """The quadratic model does not apply, and the message says so."""


class Nonlinear(Unsupported):
    """An exact analysis met a word that is not linear."""


def quoted(value: object, instead: str = "this {}") -> str:
    """A value as a message shows it.  One that may hold the user's data is named by its type, since logs are shared.

    >>> quoted([1, 2]), quoted([[0.5, 1.5]] * 100)
    ('[1, 2]', 'this list')
    """
    text = repr(value)
    may_be_data = getattr(value, "ndim", 0) or len(text) > MOST_QUOTED or "\n" in text
    return instead.format(type(value).__name__) if may_be_data and not isinstance(value, str) else text


def found(name: Any, known: Iterable[str], what: str) -> str:
    """Match a name to a known one, ignoring capitals, blanks, hyphens and quotes.  An unknown name raises UsageError.

    >>> found("EF-SGD", ["ef_sgd", "gd"], "method")
    'ef_sgd'
    """
    known = list(known)
    # The known name itself is returned, since its type may mark it as the user's own.
    alike = [known[known.index(name)]] if name in known else [k for k in known if _plain(k) == _plain(str(name))]
    if len(alike) == 1:
        return alike[0]
    raise nearest(str(name), known, what)


def _plain(name: str) -> str:
    return name.strip().strip("'\"").casefold().replace("-", "_").replace(" ", "_")


def nearest(name: str, known: Iterable[str], what: str) -> UsageError:
    """The error for an unknown name, with the closest known ones."""
    known = sorted(known)
    spelt = {_plain(k): k for k in known}
    close = [spelt[k] for k in difflib.get_close_matches(_plain(name), spelt, n=3, cutoff=0.5)]
    listed = ", ".join(known[:MOST_LISTED]) + (", ..." if len(known) > MOST_LISTED else "")
    hint = f"did you mean {' or '.join(map(repr, close))}?" if close else f"known are {listed or 'none'}."
    is_name = len(name) <= 4 * MOST_QUOTED and "\n" not in name  # else it is the text of an array or a table
    return UsageError(f"unknown {what}{f' {name!r}' * is_name}; {hint}")


def is_truth(value: Any) -> bool:
    """Whether the value is True or False, Python's or NumPy's."""
    return isinstance(value, bool) or str(getattr(value, "dtype", "")) == "bool"


def real(value: Any) -> float:
    """The number as a float.  True and False raise TypeError; text that is not a number raises ValueError.

    >>> real(2)
    2.0
    """
    if is_truth(value):
        raise TypeError(f"{value!r} is no number")
    return float(value)


def whole(value: Any, name: str, least: int = 1) -> int:
    """A whole number of at least ``least``.  Anything else, including True, raises UsageError.

    >>> whole(3, "steps")
    3
    """
    if isinstance(value, bool) or not isinstance(value, numbers.Integral) or value < least:
        raise UsageError(f"{name} must be an integer of at least {least}, not {quoted(value)}.")
    return int(value)
