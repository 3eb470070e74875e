"""The parts of a question that a step never uses, such as a compressor for a step that does not compress."""

from collections.abc import Collection, Iterable
from typing import NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers._start_and_rounds import possible_words
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.declarations import NEED_A_COMPRESSOR, NOISY_GRADIENTS
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method, is_schedule


class Use(NamedTuple):
    """The words that use a part, and what a step without them does not do."""

    words: frozenset[str]
    lack: str


USES = {
    "compressor": Use(NEED_A_COMPRESSOR, "never compresses"),
    "graph": Use(frozenset({"gossip", "push"}), "never gossips"),
    "noise": Use(NOISY_GRADIENTS, "takes no stochastic gradient"),
}
PART_OF_OPTION = dict.fromkeys(("compressor", "bytes_share", "delta"), "compressor") | {"topology": "graph"}


def unused_parts(given: Collection[str], method: Method, hyper: Hyper | None = None) -> list[str]:
    """The given parts that no step uses, at these hyper-parameters or else at any.

    >>> from verify_rates.solvers.method import get_method
    >>> unused_parts(["compressor", "noise"], get_method("gd"))
    ['compressor']
    """
    if not given:
        return []
    words = set() if hyper is None else every_word(method, hyper)
    lacking = [part for part in given if USES[part].words.isdisjoint(words)]
    if not lacking or (hyper is not None and _is_read_whole(method, hyper)):
        return lacking
    possible = possible_words(method)  # none for a faulty step, whose own error must be the one that is shown
    return [part for part in lacking if possible and USES[part].words.isdisjoint(possible)]


def unused_options(names: Iterable[str], method: Method) -> list[str]:
    """Those of the named options that the step uses at no hyper-parameters."""
    return [name for name in names if name in PART_OF_OPTION and unused_parts([PART_OF_OPTION[name]], method)]


def require_used(names: Iterable[str], method: Method) -> None:
    """Refuse the first of the given options that the step cannot follow."""
    for name in unused_options(names, method):
        lack = USES[PART_OF_OPTION[name]].lack
        raise UsageError(f"{method.name} {lack}; leave {name} out, or take a method that uses it.")


def _is_read_whole(method: Method, hyper: Hyper) -> bool:
    return not any(map(is_schedule, hyper)) and clock_of(method.program, hyper).complete


def unused_in_words(parts: Iterable[str]) -> str:
    """Empty without such parts."""
    return "; ".join(f"the {part} is unused, since this step {USES[part].lack}" for part in parts)
