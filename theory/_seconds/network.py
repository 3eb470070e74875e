"""A network as ``timeline`` describes it, and the seconds of a step on it for many settings at once."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory.timeline._in_letters import SHARE, TimeLineInLetters, entries_of, in_letters
from verify_rates.theory.timeline._lettered_round import BASE, LetteredRound, lettered_round
from verify_rates.theory.timeline.coins import expected_time
from verify_rates.theory.timeline.line import timeline
from verify_rates.theory.timeline.question import Question, asked

ROUNDING = 1e-12  # relative, of a share that was computed as k/d


class Network:
    """The keyword arguments of :func:`verify_rates.timeline`.  Bad ones raise UsageError at once.

    >>> network = Network(compute=1, latency=6, bandwidth=8, size=4)
    >>> network.seconds_per_step("local_sgd", {"H": 5})
    3.0
    """

    def __init__(self, **given: Any) -> None:
        self.given = {name: value for name, value in given.items() if value is not None}
        asked("gd", **{name: value for name, value in self.given.items() if name != "collective"})
        self._rounds: dict[object, LetteredRound | None] = {}

    def replace(self, **changed: Any) -> Network:
        """A copy with other arguments."""
        other = Network(**self.given | changed)
        other._rounds = self._rounds
        return other

    @property
    def least_share(self) -> float:
        """Of a message with one entry."""
        return 1 / entries_of(self.given["size"])

    def seconds_per_step(self, method: str | Method, settings: Mapping[str, ArrayLike]) -> Any:
        """What ``timeline`` says, or ``expected_time`` for a method with coins.

        ``settings`` has hyper-parameters, of which H and tau may be arrays.  With ``delta``, a message is top-k with
        that share of the entries, and with ``omega`` it is rand-k.  At the share 1 it is a whole vector.
        """
        method = get_method(method)
        hyper = {name: settings[name] for name in method.hyper._fields if name in settings and name != "gamma"}
        letters = {name: np.asarray(hyper[name]) for name in BASE if name in hyper}
        given = self._sending(settings)

        def at_numbers(*counts: float) -> float:
            numbers = hyper | dict(zip(letters, map(int, counts), strict=True))
            if "chance" in asked(method, numbers, **given).words:
                return float(expected_time(method, numbers, **given).seconds_per_step)
            return timeline(method, numbers, steps=1, **given).seconds_per_step

        question = asked(method, hyper | {name: BASE[name] for name in letters}, **given)
        round = self._round(question, tuple(letters))
        if round is not None and all((letters[name] >= least).all() for name, least in round.least.items()):
            seconds = round.seconds_per_step(question.costs, letters)
        else:
            seconds = np.vectorize(at_numbers)(*letters.values()) if letters else at_numbers()
        return seconds if np.ndim(seconds) else float(seconds)

    def in_letters(self, method: Method, hyper: Mapping[str, object], compressor: str | None) -> TimeLineInLetters:
        """The time line in the letters of ``hyper``, and in the share of a compressor."""
        return in_letters(method, hyper, self._with_compressor(f"{compressor}:{SHARE}") if compressor else self.given)

    def _sending(self, settings: Mapping[str, ArrayLike]) -> dict[str, Any]:
        if SHARE in settings:
            name, share = "topk", float(np.asarray(settings[SHARE]))
        elif "omega" in settings:
            name, share = "randk", 1 / (1 + float(np.asarray(settings["omega"])))
        else:
            return self.given
        entries = entries_of(self.given["size"])
        kept = math.ceil(share * entries * (1 - ROUNDING))
        return self._with_compressor(f"{name}:{kept}" if kept < entries else None)

    def _with_compressor(self, compressor: str | None) -> dict[str, Any]:
        value_bits = self.given.get("value_bits") if compressor else None
        return self.given | {"compressor": compressor, "bytes_share": None, "value_bits": value_bits}

    def _round(self, question: Question, letters: tuple[str, ...]) -> LetteredRound | None:
        key = (question.method.step, repr(question.hyper), letters, repr(question.workers))
        if key not in self._rounds:
            try:
                self._rounds[key] = lettered_round(question, letters)
            except Unsupported:
                self._rounds[key] = None
        return self._rounds[key]
