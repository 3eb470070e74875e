"""The proof of a rate at given parameter values, as data for the independent checker.  Nothing is checked here.

The proof has Lyapunov functions V, made of *features* of the state, and multipliers for three kinds of inequality: V is
"above" the measure, V is bounded at the "start", and V has a "descent" in each round.  The *spans* describe the states
that runs reach.  ``written_rate`` writes all that in fractions, and *seals* it with a hash.  A round of very many local
steps also has a *storage*: a second function, which carries the descent from each local step to the next (a *link*).
"""

import itertools
from collections import defaultdict
from collections.abc import Mapping
from fractions import Fraction

from verify_rates.proofs_check._checker.formats import FORMAT
from verify_rates.proofs_check._checker.steps.scripts import MAX_PLACES
from verify_rates.proofs_check._checker.subject import MAX_FIRST_STEPS, MAX_STEPS
from verify_rates.proofs_check._writers.fields import (
    Data,
    NoCertificate,
    _as_relations,
    _combination,
    _function,
    _multipliers,
    _script,
    _stated,
)
from verify_rates.proofs_check.checker import seal
from verify_rates.theory._lyapunov.long_rounds.long_program import LongProof
from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.interpreters.sample import IDENTITIES
from verify_rates.theory._symbolic.scripts.random_round import Name


def written_rate(proof: Proof, constant: str, offset: str, floor: str) -> Data:
    """The sealed certificate of the bound with these fractions.  NoCertificate if no format holds it."""
    scripted = proof.program.round
    shape = proof.program.shape
    count = len(shape.factors)
    above, *others = (_multipliers(_as_relations(by_name, scripted.setting)) for by_name in _named(proof))
    certificate = {
        "format": FORMAT,
        **_stated(scripted),
        "spans": _spans(scripted),
        "features": _script(scripted.features),
        "functions": [_function(proof, k) for k in range(count)],
        "lag": shape.lag,
        "take": str(shape.take),
        "multipliers": {"above": above, "start": others[:count], "descent": others[count:]},
        "bound": {"factor": str(proof.factor), "constant": constant, "offset": offset, "floor": floor},
    }
    if scripted.one_matrix:
        certificate["one matrix"] = True
    if isinstance(proof, LongProof):
        certificate |= _of_long_round(proof)
    _require_size(certificate)
    certificate["sha256"] = seal(certificate)
    return certificate


def _named(proof: Proof) -> list[dict[Name, Fraction]]:
    """The multipliers of each inequality, for the checker's calls."""
    if isinstance(proof, LongProof):
        return proof.multipliers
    pairs = zip(proof.multipliers, proof.program.inequalities, strict=True)
    return [_of_plain_samples(by_name, inequality.world.centred_calls) for by_name, inequality in pairs]


def _of_plain_samples(
    by_name: Mapping[Name, Fraction], centred: Mapping[int, Mapping[int, Fraction]]
) -> dict[Name, Fraction]:
    """The identities of a sample are bilinear in their two calls, so a combination of calls can be multiplied out."""
    plain: dict[Name, Fraction] = defaultdict(Fraction)
    for name, multiplier in by_name.items():
        kind, *calls = name
        if kind not in IDENTITIES:
            plain[name] = multiplier
            continue
        first, second = (centred.get(int(call), {int(call): Fraction(1)}) for call in calls)
        for (j, a), (k, b) in itertools.product(first.items(), second.items()):
            plain[kind, j, k] += a * b * multiplier
    return plain


def _spans(scripted: ScriptedRound) -> list[list[list[list[int | str]]]]:
    """The search's directions count from a state whose copies equal the model, and the checker's from the first state.

    If the model itself is a copy that starts at 0, the direction between these two states is not among them yet.
    """
    of_means, of_deviations = map(list, scripted.spans)
    if scripted.names[scripted.model] in scripted.copies:
        of_means.append({k: Fraction(1) for k, name in enumerate(scripted.names) if name in scripted.copies})
    return [list(map(_combination, span)) for span in (of_means, of_deviations)]


def _require_size(certificate: Data) -> None:
    limits = (
        ("start", MAX_PLACES, "vectors in a state"),
        ("steps", MAX_STEPS, "steps in all outcomes of a round"),
        ("first", MAX_FIRST_STEPS, "steps in all outcomes of the first rounds"),
    )
    for name, most, what in limits:
        if len(certificate.get(name, ())) > most:
            raise NoCertificate(f"a certificate holds at most {most} {what}")


def _of_long_round(proof: LongProof) -> Data:
    """The fields in which the certificate of a long round differs."""
    storage = proof.program.tables.storage
    remaining = map(_multipliers, proof.completed)
    above = next(remaining)
    starts = [next(remaining) for _ in proof.weights]
    descents = []
    for coefficients in proof.storages:
        closing = next(remaining)
        pieces = [
            {"length": piece.length, "links": [next(remaining) for _ in range(piece.inequalities)]}
            for piece in proof.program.pieces
        ]
        weights = [list(map(str, coefficient)) for coefficient in coefficients]
        descents.append({"storage": weights, "closing": closing, "pieces": pieces})
    return {
        "rate": str(proof.program.shape.factors[0]),
        "storage": {"products": list(map(list, storage.pairs)), "settled": list(map(list, storage.settled_pairs))},
        "multipliers": {"above": above, "start": starts, "descent": descents},
    }
