"""Read one of our own theorems where a claim is asked for."""

from pathlib import Path

from verify_rates._support.textfiles import decoded
from verify_rates.errors import UsageError
from verify_rates.proofs_check.checker import MAX_CHARS, read
from verify_rates.theory._lyapunov.state_theorem.answer import DAMAGED, RateFormula
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import theorems_in
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem


def read_theorem(given: object) -> Theorem:
    """Return the proved theorem of an answer of ``formula()``, or of a certificate's file."""
    if isinstance(given, str | Path):
        return _theorems_in(given)[0]
    theorem = given.stated if isinstance(given, RateFormula) else given
    if not (isinstance(theorem, Theorem) and theorem.certificate):
        raise UsageError("give a claim, or a proved bound from formula(), but no conjecture or exact factor.")
    return theorem


def read_theorems(given: object) -> list[Theorem]:
    """Return that theorem, and after it the other one if the answer or the file has two."""
    if isinstance(given, str | Path):
        return _theorems_in(given)
    theorem = read_theorem(given)
    return [theorem, given.alternative] if isinstance(given, RateFormula) and given.alternative else [theorem]


def _theorems_in(path: str | Path) -> list[Theorem]:
    text = decoded(path, "certificate", MAX_CHARS)
    try:
        return theorems_in(read(text))
    except DAMAGED as why:
        raise UsageError(
            f"{path} is refused ({str(why).rstrip('.')}); import the step that it was proved for, "
            "or write it again with rate --formula --certificate."
        ) from None
