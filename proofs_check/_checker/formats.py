"""The fields of the format ``rate 3``, and the migration of the older formats.

Every certificate has a STATEMENT and a PROOF.  One more field may say what its numbers are:

    (none)        fractions
    run           fractions; one step stands for many equal ones (``long_rounds.py``)
    parameters    formulas in these; each of the "pieces" of their region has a PROOF (``theorems.py``).
                  Without "pieces", the field "lemmas" holds the only theorem, with its limits and its bound.
    shift         formulas in the number of the round (``schedules.py``)

The formats ``rate`` and ``long rate`` only change their name.  So {"format": "verify-rates rate 1", ...} is checked
for its seal, and is then read as {"format": "verify-rates rate 3", ...}.
"""

from collections.abc import Mapping
from typing import cast

from verify_rates.proofs_check._checker.steps.problem import COMPRESSORS, ERRORS, _present
from verify_rates.proofs_check.checker import _keys, _need, _reading, seal

FORMAT = "verify-rates rate 3"
THEOREM, SCHEDULE = "verify-rates theorem 1", "verify-rates schedule 1"
OLDER = {  # and the field that says what the numbers are
    "verify-rates rate 1": None,
    "verify-rates rate 2": None,
    "verify-rates long rate 1": "run",
    "verify-rates long rate 2": "run",
    THEOREM: "parameters",
    SCHEDULE: "shift",
}
FORMATS = (FORMAT, *OLDER)
STATEMENT = ("format", "about", "problem", "start", "steps", "measure", "take", "lag", "bound", "sha256")
PROOF = ("spans", "features", "functions", "multipliers")
LEMMAS = "lemmas"  # a second theorem, with a proof in lines (``lemmas/``)
ROUNDS = ("coins", "choices", "first", "first coins", "one matrix")
FIELDS = {  # of each kind: those that it must have beside the statement, and those that it may have
    "parameters": (("parameters",), ("pieces", *ROUNDS, "summed", "scale", "decreasing", LEMMAS)),
    "shift": (("shift", "bases", *PROOF), ("coins",)),
    "run": (("run", "rate", "storage", *PROOF), (*ROUNDS, "initial")),
    None: (PROOF, (*ROUNDS, "summed", "potentials", "initial", "norm of x_0", "of the move", "squares")),
}


def kind_of(certificate: Mapping[str, object]) -> str | None:
    """The field that says what its numbers are."""
    return next((kind for kind in FIELDS if kind in certificate), None)


def opened(certificate: object) -> dict:
    """The fields of an unchanged certificate of any format of rates, as those of today's.  The old seal stays."""
    _need(isinstance(certificate, dict), "a certificate of a rate must have fields")
    stored = cast(dict, certificate)
    _need(stored.get("format") in FORMATS, f"the format must be {FORMAT!r}, or an older one of rates")
    with _reading("the certificate"):
        _need(stored.get("sha256") == seal(stored), "the sha256 does not match the content")
        fields = migrated(stored)
    needed, optional = FIELDS[kind_of(fields)]
    return _keys(fields, (*STATEMENT, *needed, *_present(fields, optional)), "a certificate of a rate")


def migrated(stored: dict) -> dict:
    """The same statement and proof in today's format.  Nothing is changed in place."""
    named = stored.get("format", FORMAT)
    if named == FORMAT:
        return stored
    _need(kind_of(stored) == OLDER[named], f"it does not have the fields of the format {named!r}")
    fields = stored | {"format": FORMAT}
    if named == SCHEDULE:
        return {"take": "last", "lag": 0} | fields
    if named == THEOREM:
        fields["problem"] = _problem_of_theorem(stored["problem"])
        if "summed" in stored:
            fields["summed"] = ["H", stored["summed"]]
    return fields


def _problem_of_theorem(stored: dict) -> dict:
    """It had no L, "any" for an error, and plain formulas for the downlink and for consensus."""
    problem = {"L": "L"} | stored | {name: name for name in ERRORS if stored[name] == "any"}
    of_server = {name: problem.pop(f"{name}_down", None) for name in COMPRESSORS}
    if downlink := {name: formula for name, formula in of_server.items() if formula is not None}:
        problem["downlink"] = downlink
    if (consensus := problem.pop("consensus", None)) is not None:
        problem["consensus"] = [consensus, "1"]
    return problem
