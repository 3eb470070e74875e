"""The door of the checker: a certificate of any format of rates goes in, and what it proves comes out.

``accepted(certificate)`` checks the seal, migrates an older format, reads the statement and checks its proof.  It
raises Refused, or returns plain data with a ``sentence`` such as

    E distance <= (19/20)^k (D + 0) + 5/4 after k steps, for every k >= 0, of the method written in it, called gd, ...

That the scripts are the steps of the named method is not checked here.  ``certificates.confirm`` traces it again.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager

from verify_rates.proofs_check._checker.decreasing_steps import check_decreasing
from verify_rates.proofs_check._checker.formats import LEMMAS, kind_of, migrated, opened
from verify_rates.proofs_check._checker.lemmas.theorem import NO_BOUND, check_lemmas
from verify_rates.proofs_check._checker.long_rounds import LongRate
from verify_rates.proofs_check._checker.rates import Rate, check_at_numbers
from verify_rates.proofs_check._checker.schedules import check_schedule
from verify_rates.proofs_check._checker.sentence import LABEL, Accepted, described
from verify_rates.proofs_check._checker.steps.problem import ERRORS
from verify_rates.proofs_check._checker.subject import Subject
from verify_rates.proofs_check._checker.theorems import check_pieces, scaled
from verify_rates.proofs_check.checker import Expected, Refused, _keys, _need, _reading


def accepted(certificate: object, expected: Expected = None) -> Accepted:
    """What a certificate proves.  Refused if it does not prove it, or states something else than expected."""
    fields = opened(certificate)
    kind = kind_of(fields)
    with _strictly():
        _check_about(fields)
        if kind == "parameters" and "pieces" not in fields:
            return _by_lemmas_alone(fields, expected)
        _agree(fields, expected)
        if kind == "parameters":
            statement = scaled(fields)
            check_decreasing(fields, statement, check_pieces(fields, statement))
            said = described(fields, statement.subject, statement)
            return said._replace(by_lemmas=accepted_lemmas(fields)) if LEMMAS in fields else said
        if kind == "shift":
            return described(fields, check_schedule(fields))
        rate = LongRate(fields) if kind == "run" else Rate(fields)
        check_at_numbers(rate, fields)
        return described(fields, rate)


def check_rate(certificate: object, expected: Expected = None) -> str:
    """The same, as one sentence."""
    return accepted(certificate, expected).sentence


def accepted_lemmas(fields: dict) -> Accepted:
    """What the lemmas of a theorem's certificate prove.  Neither its seal nor its first proof is read."""
    with _strictly():
        _check_about(fields | fields[LEMMAS].get("wider", {}))
        return check_lemmas(fields)


def _by_lemmas_alone(fields: dict, expected: Expected) -> Accepted:
    """Without pieces, no field may state what only these could prove, or a second method."""
    _need(LEMMAS in fields, "a theorem has pieces or lemmas")
    states_more = (fields["bound"], fields["lag"]) != (NO_BOUND, 0) or "decreasing" in fields
    _need(not states_more and "wider" not in fields[LEMMAS], "without pieces, only the lemmas state a theorem")
    _agree(fields | {"bound": fields[LEMMAS]["bound"]}, expected)
    return check_lemmas(fields)


def unproved(statement: dict) -> Accepted:
    """What the fields of a rate or a theorem would state.  Its units are checked, but no seal and NO PROOF."""
    with _strictly():
        fields = migrated(statement)
        if kind_of(fields) == "parameters":
            in_letters = scaled(fields)
            return described(fields, in_letters.subject, in_letters, is_proved=False)
        return described(fields, Subject(fields), is_proved=False)


@contextmanager
def _strictly() -> Iterator[None]:
    """Data of the wrong shape are refused, and so are numbers that cannot be computed with."""
    try:
        with _reading("the certificate"):
            yield
    except ZeroDivisionError:
        raise Refused("the certificate divides by 0") from None
    except (IndexError, OverflowError) as error:
        raise Refused(f"the certificate is malformed ({type(error).__name__})") from None


def _check_about(fields: dict) -> None:
    """Refuse a theorem whose names are not plain.  The sentence of any other certificate puts such names in quotes."""
    is_rewritten = isinstance(fields["about"], dict) and "rewritten" in fields["about"]
    about = _keys(fields["about"], ("method", "hyper", "measure", *["rewritten"] * is_rewritten), "about")
    _need(not is_rewritten or _is_rewrite(about["rewritten"]), "rewritten names a method, and top-k or rand-k's share")
    _need(isinstance(about["hyper"], dict), "it does not name its hyper-parameters")
    if "parameters" in fields:
        labels: tuple = (about["method"], about["measure"], *fields["about"]["hyper"])
        _need(
            all(re.fullmatch(LABEL, label) for label in labels), "a method, a measure and a parameter have plain names"
        )


def _is_rewrite(field: object) -> bool:
    """The field serves to trace the method again.  The proof is about the scripts, whatever it says."""
    if not (isinstance(field, dict) and isinstance(field.get("of"), str)):
        return False
    if field.get("for") == "rand-k" and field.keys() == {"of", "for", "share"}:
        return re.fullmatch(r"[1-9]\d{0,11}(/[1-9]\d{0,11})?", str(field["share"])) is not None
    return field == {"of": field["of"], "for": "top-k"}


def _agree(fields: dict, expected: Expected) -> None:
    """Refuse unless the certificate has the expected values.  An error that is its own letter is "any"."""
    problem = fields["problem"]
    stated = {**fields["about"], **problem, **fields["bound"], "take": fields["take"], "shift": fields.get("shift")}
    stated |= {f"{name}_down": value for name, value in problem.get("downlink", {}).items()}
    for key, value in (expected or {}).items():
        own = str(stated.get(key, "nothing"))
        is_any = own == key and value == "any" and key in ERRORS
        _need(own == str(value) or is_any, f"it states {key} = {own}, not {value}")
