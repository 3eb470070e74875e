"""The theorems of the catalogue's methods, as certificates.  They are checked when they are read, and not searched.

A file is called ``METHOD.KIND.json``, or ``METHOD.VARIANT.KIND.json``.  ``website/complexities.py`` writes them.
"""

import json
from collections.abc import Iterator
from pathlib import Path

from verify_rates.solvers._caching.step_cache import cached_by_step
from verify_rates.solvers._hyper.client_optimiser import options_in
from verify_rates.solvers.method import Method, _BuiltIn, get_method
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Refused
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem, theorem_of

FOLDER = Path(__file__).parent
CLASSES: dict[str, dict[str, object]] = {  # by the kind; the numbers are those of a question that leads to its theorem
    "nonconvex": {"functions": "smooth", "zeta2_sup": 1},
    "strong": {"mu": 0.1, "zeta2_star": 1},
}


def stored_names() -> list[str]:
    """Such as "gd.strong".  A method's plain theorem stands before its variants."""
    return sorted((path.stem for path in FOLDER.glob("*.json")), key=lambda name: (name.count("."), name))


def stored_theorem(name: str, method: Method | None = None) -> Theorem:
    """Refused unless the checker accepts the certificate, and the method's traced step is the one in it.

    >>> stored_theorem("gd.nonconvex").complexity
    'O(L F0/eps + L sigma2 F0/(n eps^2))'
    """
    return _checked(method or get_method(_BuiltIn(name.partition(".")[0])), name)


def stored_theorems(method: Method, kind: str) -> Iterator[Theorem]:
    """Those of a method, for one kind of functions.  Another step under the same name has none."""
    for name in () if options_in(method) else stored_names():
        first, *_, last = name.split(".")
        if (first, last) == (method.name, kind):
            try:
                yield stored_theorem(name, method)
            except Refused:
                continue


@cached_by_step
def _checked(method: Method, name: str) -> Theorem:
    return theorem_of(json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8")), method)
