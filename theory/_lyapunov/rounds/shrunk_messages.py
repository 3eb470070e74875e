"""A method whose compressed vectors are multiplied by k/d.  A certificate states that share."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import cast

from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers._words.interpreter import Forwarding
from verify_rates.solvers.method import REGISTRY, Method, _Rewrite, get_method
from verify_rates.theory._lyapunov.rounds.unchanged_entries import SUFFIX, with_unchanged_entries
from verify_rates.theory._symbolic.assumptions.record import Key

NAME = re.compile(r"(.+)_with_randk_([1-9]\d{0,11})_of_([1-9]\d{0,11})")


@dataclass
class _Shrunk(Forwarding):
    """A world whose compressed vectors are multiplied by a share."""

    share: Fraction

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
        _rewrite=_Rewrite(method.name, share),
    )


def method_named(about: Mapping[str, object], given: str | Method | None) -> Method:
    """Return the method that a certificate is about.  A user who gives their own need not rewrite it."""
    name = str(about.get("method"))
    rewritten = cast("Mapping[str, str] | None", about.get(Key.REWRITTEN)) or _as_earlier_releases_named_it(name)
    if rewritten is None or (given and get_method(given).name == name):
        return for_client(get_method(given or name), about.get("hyper"))
    original = for_client(get_method(given or rewritten["of"]), about.get("hyper"))
    return shrunk(original, Fraction(rewritten["share"])) if "share" in rewritten else with_unchanged_entries(original)


def _as_earlier_releases_named_it(name: str) -> dict[str, str] | None:
    """Certificates before 1.10 lack the field.  A method that really has such a name is not rewritten."""
    if name in REGISTRY:
        return None
    if parts := NAME.fullmatch(name):
        return {"of": parts[1], "share": f"{parts[2]}/{parts[3]}"}
    return {"of": name.removesuffix(SUFFIX)} if name.endswith(SUFFIX) else None
