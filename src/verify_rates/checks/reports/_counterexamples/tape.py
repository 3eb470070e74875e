"""The answers of a problem along a run, for a script that has no formula for that problem."""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import cast

import numpy as np

from verify_rates.checks.reports._counterexamples.words import COMMON, OPERATE, name_in_script
from verify_rates.errors import Unsupported

MOST_NUMBERS = 400_000  # in a script

LOOKUP = '''\
def numbers_in(value):
    if isinstance(value, (tuple, list, dict)):
        items = value.values() if isinstance(value, dict) else value
        return [number for item in items for number in numbers_in(item)]
    return [] if isinstance(value, str) else list(np.ravel(value))


def recorded(word, *arguments):
    """The listed answer to this call.  Each serves once, and the method must ask what is listed."""
    asked = np.array(numbers_in(arguments), float)
    calls = [call for call in answers[word] if len(call["asked"]) == len(asked)]
    call = min(calls, key=lambda call: np.abs(call["asked"] - asked).max(initial=0))
    assert np.allclose(call["asked"], asked, rtol=1e-6, atol=1e-6 * np.abs(asked).max(initial=1e-6)), word
    answers[word].remove(call)
    parts = tuple(np.array(part) for part in call["answer"])
    return parts if len(parts) > 1 else parts[0]'''


def _numbers_in(value: object) -> Iterator[float]:
    if isinstance(value, (tuple, list, Mapping)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _numbers_in(item)
    elif not isinstance(value, str):
        yield from np.asarray(value, float).ravel().tolist()


@dataclass
class Tape:
    """The calls of one run by their words, and the probability of its shared coins."""

    calls: dict[str, list[dict[str, object]]] = field(default_factory=dict)
    probability: float = 1.0
    size: int = 0

    def note(self, word: str, arguments: Sequence[object], answer: object) -> None:
        asked = list(_numbers_in(arguments))
        parts = [np.asarray(0 if part is None else part) for part in (answer if type(answer) is tuple else (answer,))]
        self.calls.setdefault(word, []).append({"asked": asked, "answer": [part.tolist() for part in parts]})
        self.size += len(asked) + sum(part.size for part in parts)
        require_small(self.size)
        if word == "chance":
            self.probability *= asked[0] if answer else 1 - asked[0]


def require_small(numbers: int) -> None:
    if numbers > MOST_NUMBERS:
        raise Unsupported(f"a script that lists more than {MOST_NUMBERS:,} numbers")


@dataclass(frozen=True)
class Recorder:
    """A world that notes on a tape what another one answers.  A measure's gradients are the full ones."""

    world: object
    tape: Tape
    measures: bool = False

    def __getattr__(self, name: str) -> object:
        word = getattr(self.world, name)
        if name in COMMON or not callable(word):
            return word

        def noted(*arguments: object) -> object:
            answer = word(*arguments)
            called = name_in_script(cast(str, arguments[1])) if name == OPERATE else name
            self.tape.note("full_grad" if self.measures and name == "grad" else called, arguments, answer)
            return answer

        return noted


def taped(words: set[str]) -> list[str]:
    """The definitions of words that read the tape."""
    return [LOOKUP, *(f'def {word}(*arguments):\n    return recorded("{word}", *arguments)' for word in sorted(words))]


def outcomes(tapes: Sequence[Tape], weights: Sequence[float]) -> str:
    """The line of a script that lists every run with its probability."""
    require_small(sum(tape.size for tape in tapes))
    listed = [[weight / sum(weights), tape.calls] for weight, tape in zip(weights, tapes, strict=True)]
    return f"OUTCOMES = json.loads({json.dumps(listed)!r})"


def array_text(value: object) -> str:
    """An array, or a queue of them, as text."""
    if isinstance(value, tuple):
        return f"({''.join(array_text(item) + ', ' for item in value)})"
    return f"np.array({np.asarray(value, float).tolist()})"
