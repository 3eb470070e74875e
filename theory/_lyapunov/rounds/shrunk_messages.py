"""A method whose compressed vectors are multiplied by k/d.  Its name holds that share, so a certificate can name it."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from fractions import Fraction

from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import World
from verify_rates.theory._lyapunov.rounds.unchanged_entries import SUFFIX, with_unchanged_entries

NAME = re.compile(r"(.+)_with_randk_([1-9]\d{0,11})_of_([1-9]\d{0,11})")


@dataclass(frozen=True)
class _Shrunk:
    """A world whose compressed vectors are multiplied by a share."""

    world: World
    share: Fraction

    def __getattr__(self, word: str) -> object:
        return getattr(self.world, word)

    def compress(self, v: object) -> object:
        return self.share * self.world.compress(v)


def shrunk(method: Method, share: Fraction) -> Method:
    name = f"{method.name}_with_randk_{share.numerator}_of_{share.denominator}"
    meaning = f"{name} is {method.name} with ({share}) C in place of its compressor; rand-k has this form"
    return replace(
        method,
        name=name,
        title="",  # a theorem must not name the original
        step=lambda s, w, h, t: method.step(s, _Shrunk(w, share), h, t),
        read=f"{method.read} {meaning}".strip(),
    )


def is_rewritten(name: str) -> bool:
    """Return whether this is the name of a method that a proof has rewritten for rand-k or top-k."""
    return bool(NAME.fullmatch(name)) or name.endswith(SUFFIX)


def method_named(name: str, given: str | Method | None) -> str | Method:
    """Return the method that a certificate names.  A user who gives their own need not rewrite it."""
    if not is_rewritten(name) or (given and get_method(given).name == name):
        return given or name
    if (parts := NAME.fullmatch(name)) is None:
        return with_unchanged_entries(get_method(given or name.removesuffix(SUFFIX)))
    return shrunk(get_method(given or parts[1]), Fraction(int(parts[2]), int(parts[3])))
