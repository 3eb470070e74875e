"""The proof of a claim for all parameters, or for all at some values of a count such as H or tau.

``scope_of`` reads the claim as a rate, and covers its region of parameters with parts.  Each part needs a certificate,
which is a proof in fractions.  It comes from the search, or from the folder ``kept``.  Either way the independent
checker accepts it, the method is traced again, and its theorem is shown to imply the claim.  A part without one may be
halved.  A face, on which one parameter is at an end of its range, gets its own proof if the certificate leaves it out.
"""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

import sympy as sp
from sympy.polys.polyerrors import BasePolynomialError

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.points.summands import with_strict_conditions
from verify_rates.checks._base.arithmetic import hides_a_constant
from verify_rates.checks._base.records import Json
from verify_rates.checks._by_theorem.assumptions import ANY, Claimed, not_implied
from verify_rates.checks._by_theorem.claim_as_rate import (
    COUNTS,
    LEAST,
    UNITS,
    ClaimInParts,
    Numbers,
    has_form_of_a_rate,
    numbers_of,
    read,
    unit_of,
)
from verify_rates.checks._by_theorem.parts import Bound, Part
from verify_rates.checks._by_theorem.proposals import proposals, rounded_up
from verify_rates.checks._by_theorem.signs import GAMMA
from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._checker.algebra.region import parameters_of
from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check._checker.sentence import Accepted
from verify_rates.proofs_check._checker.steps.problem import ERRORS
from verify_rates.proofs_check._writers.theorem_fields import expression
from verify_rates.proofs_check._writers.theorems import certificate_of, require_subject
from verify_rates.proofs_check.checker import Refused
from verify_rates.proofs_check.checker import read as read_certificate
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.prover import prove
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, NoProof, Range, substituted, symbol
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory.claims import Claim

KEPT = Path(__file__).with_name("stored_proofs")
MAX_HALVINGS = 5  # of a part
SHARE_OF_A_TRY = 1 / 3  # of the time that is left
SHARE_OF_VALUES = 1 / 2  # of the whole time, for single values of H or tau
LEAST_SECONDS = 1.0  # with less, no search begins
SHARES = (0.25, 0.03125)  # that are tried for the constant which O(...) hides in an upper limit
GUESS = 4.0  # at an unknown constant
# These say that there is no proof.  A TypeError is a fault, and the answer names it.
FAILURES = (NoProof, Unsupported, UsageError, ValueError, ArithmeticError, BasePolynomialError)


class Proved(NamedTuple):
    """A part, a certificate that is about it, and that certificate's bound."""

    part: Part
    certificate: Json
    bound: Bound


class Scope(NamedTuple):
    """Where a claim is proved.

    Attributes
    ----------
    is_whole : no parameter has to keep a value, and every N of the claim is covered.
    certificates : by the names of their parts.
    """

    text: str
    is_whole: bool
    certificates: Mapping[str, Json]


@dataclass
class Source:
    """The certificates of a claim's parts: the kept ones, and those that a search finds within so many seconds."""

    kept: Mapping[str, Path]
    seconds: float = 0.0
    faults: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._budget = work_budget.Budget(self.seconds)

    @property
    def left(self) -> float:
        """Seconds."""
        return self._budget.left

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """One that may fail.  If it breaks, the others go on, and the fault is kept for the answer."""
        try:
            with suppress(*FAILURES):
                yield
        except TypeError as fault:
            self.faults.append(f"TypeError: {fault}")

    def candidates(self, part: Part) -> Iterator[Json]:
        """Certificates that may serve."""
        if part.name in self.kept:
            yield read_certificate(self.kept[part.name].read_bytes())
        if self.left < LEAST_SECONDS or self.has_smaller(part):
            return
        guesses = dict.fromkeys(part.claim.unknown_constants, GUESS)
        for bound in proposals(part):
            with self.attempt():
                yield certificate_of(prove(part.statement(bound, guesses), self.left * SHARE_OF_A_TRY))

    def has(self, *names: str) -> bool:
        """Whether one of these parts is kept, or a smaller part of one."""
        return any(name.startswith(names) for name in self.kept)

    def has_smaller(self, part: Part) -> bool:
        """Whether a half of this part is kept."""
        return self.has(f"{part.name}-0", f"{part.name}-1")


def kept_of(claim: Claim) -> dict[str, Path]:
    """The files of a claim of the catalogue, by the names of their parts."""
    folder = next((folder for folder in KEPT.iterdir() if folder.name == claim.id), None)
    return {path.stem: path for path in folder.glob("*.json")} if folder else {}


def scope_of(claim: Claim, source: Source) -> Scope | None:
    """None if the claim has no proof for all parameters.  That refutes nothing."""
    if not (source.kept or source.seconds) or not has_form_of_a_rate(claim):
        return None
    if not any(map(hides_a_constant, claim.when)):
        return _scope(claim, source, [])
    for share in SHARES:
        with suppress(UsageError):
            strict = with_strict_conditions(claim, share)
            if scope := _scope(strict, source, [text for text in strict.when if text not in claim.when]):
                return scope
    return None


def _scope(claim: Claim, source: Source, conditions: Sequence[str]) -> Scope | None:
    """The conditions stand for those that hide a constant."""
    numbers = None
    with source.attempt():
        count, numbers = numbers_of(claim)
    if numbers is None:
        return None
    proof = _over_count(claim, source, count, numbers)
    readings = proof.readings.values()
    if not readings:
        return None
    places = [*proof.places, *(f"{name} = {value}" for name, value in numbers.items())]
    further = [text for reading in readings for text in reading.further]
    ranges = list(dict.fromkeys([*(text for reading in readings for text in reading.ranges), *further]))
    has_rounds = any(reading.steps_per_round != 1 for reading in readings)
    has_every_n = all(reading.has_every_n for reading in readings)
    text = (
        "for all parameters"
        + f" with {join_with_and(ranges)}" * bool(ranges)
        + f" at {', '.join(places)}" * bool(places)
    )
    if choices := [*conditions, *(f"{name} = {float(value):g}" for name, value in proof.constants.items())]:
        text += f", where {join_with_and(choices)} will do"
    text += ", after whole rounds" * has_rounds
    certificates = {one.part.name: one.certificate for one in proof.proved}
    return Scope(text, has_every_n and not (places or further), certificates)


@dataclass
class _Proof:
    """The theorems that cover a claim at some values of its count.  ``places`` names these, unless they are all."""

    claim: Claim
    source: Source
    numbers: Numbers
    proved: list[Proved] = field(default_factory=list)
    readings: dict[str, ClaimInParts] = field(default_factory=dict)
    constants: dict[str, sp.Expr] = field(default_factory=dict)
    places: list[str] = field(default_factory=list)

    def covers(self, name: str, **counts: int) -> bool:
        """Add the theorems for these values, if there are any.  Values that the claim excludes need none."""
        with self.source.attempt():
            values = {count: sp.Integer(value) for count, value in counts.items()}
            reading = read(self.claim, {**self.numbers, **values}, name)
            if all(part.is_empty for part in reading.parts):
                return True
            own = [one for part in reading.parts for one in _covered(part, reading, self.source)]
            self.constants = _constants([*self.proved, *own])
            self.proved += own
            self.readings[name] = reading
            return True
        return False


def _over_count(claim: Claim, source: Source, count: str, numbers: Numbers) -> _Proof:
    """Single values of H or tau come first, since their proofs are quicker and exist more often."""
    every = _Proof(claim, source, numbers)
    if not count:
        every.covers("all")
        return every
    listed = _Proof(claim, replace(source, seconds=source.seconds * SHARE_OF_VALUES), numbers)
    name, least = f"every_{count}", LEAST[count]
    for value in () if source.has(name) else COUNTS[count]:
        if not listed.covers(f"{count}{value}", **{count: value}):
            break
    listed.places = [f"{count} = {join_with_and([part.removeprefix(count) for part in listed.readings])}"]
    if not (source.has(name) or source.left >= LEAST_SECONDS) or not every.covers(name):
        return listed
    if not every.covers(f"{count}{least}", **{count: least}):
        every.places = [f"every {count} >= {least + 1}"]
    return every


def _covered(part: Part, reading: ClaimInParts, source: Source, depth: int = 0) -> list[Proved]:
    """Theorems that imply the claim on this part.  NoProof if there are none."""
    if part.is_empty:
        return []
    is_tried = False
    for certificate in source.candidates(part):
        is_tried = True
        with source.attempt():
            proved = _accepted(part, reading, certificate)
            faces = _faces_left_out(proved.part, certificate)
            return [proved, *(one for face in faces for one in _covered(face, reading, source, depth))]
    may_gain = source.has_smaller(part) or (source.left >= LEAST_SECONDS and not is_tried and any(proposals(part)))
    halves = list(part.halves(depth)) if may_gain and depth < MAX_HALVINGS else []
    if not halves:
        raise NoProof(f"no certificate was found for the part {part.name}")
    return [one for half in halves for one in _covered(half, reading, source, depth + 1)]


def _accepted(part: Part, reading: ClaimInParts, certificate: Json) -> Proved:
    """Refused unless the certificate proves a theorem that implies the claim on this part, for every L."""
    said = accepted(certificate)
    steps_per_round = symbol(said.every_H.count) if said.every_H else int(said.steps)
    begins_at_once = said.first_rounds <= (said.take != Take.LAST)  # a mean is one over at least one round
    if not begins_at_once or said.choices > 1 or steps_per_round != reading.steps_per_round:
        raise Refused("it counts its rounds in another way")
    parameters = {one.name: one for one in said.parameters}
    part = part.in_roots([one.name for one in part.parameters if f"root_{one.name}" in parameters])
    if STEP_SIZE not in parameters or any(one.unit != UNITS.get(one.name, 0) for one in parameters.values()):
        raise Refused("its parameters scale differently with L")
    units = ((letter, unit_of(term)) for letter, terms in reading.scaled.items() for term in terms)
    if any(unit is None or unit != said.units.get(letter, unit) for letter, unit in units):
        raise Refused("the claim's bound does not scale with L")
    symbols = {name: symbol(name) for name in parameters} | {"L": sp.S.One}
    if further := not_implied(Claimed(part.claim.setting, part.values, part.sizes), _assumed(said, symbols)):
        raise Refused(f"it assumes more of {further[0]} than the claim does")
    start, floor = (
        {Letter(name): expression(text, symbols) for name, text in side.items()} for side in (said.start, said.floor)
    )
    limits = tuple(expression(high.formula, symbols) for high in parameters[STEP_SIZE].highs)
    proved = Proved(part, certificate, Bound(expression(said.factor, symbols), start, floor, limits))
    require_subject(certificate, lambda: part.statement(proved.bound))
    _constants([proved])
    return proved


def _assumed(said: Accepted, symbols: Mapping[str, sp.Expr]) -> dict[str, sp.Expr]:
    def value(name: str, text: str | list[str]) -> sp.Expr:
        if name in ("functions", "picked", "downlink"):
            return text
        if isinstance(text, list):
            return tuple(value(name, one) for one in text)
        return ANY if name in ERRORS and text == name else expression(text, symbols)

    assumed = {name: value(name, text) for name, text in said.problem.items() if name != "L"}
    return assumed | ({"one_matrix": True} if said.one_matrix else {})


def _faces_left_out(part: Part, certificate: Json) -> Iterator[Part]:
    """Those that the step treats apart."""
    parameters = parameters_of(certificate["parameters"])
    step_size = parameters[STEP_SIZE]
    is_one_step = step_size.low in step_size.highs and STEP_SIZE not in part.values
    if is_one_step or not all(high.is_included for high in step_size.highs):
        raise Refused("it leaves out some step sizes")
    for one in part.parameters:
        own = parameters[one.name]
        if not (own.highs[0] if one.range is Range.SHARE else own.low).is_included:
            yield part.where(one.name, one.value(sp.S.One), label=f"-{one.name}")


def _constants(proved: Sequence[Proved]) -> dict[str, sp.Expr]:
    """Values of the claim's unknown constants.  Refused unless all theorems imply the claim with them."""
    each = list(map(_own_constants, proved))
    largest = {name: rounded_up(max(own[name] for own in each)) for name in itertools.chain(*each[:1])}
    checked = proved if largest or len(proved) == 1 else ()
    if not all(one.part.follows_from(one.bound, largest) for one in checked):
        raise Refused("its theorem is not shown to imply the claim")
    return largest


def _own_constants(proved: Proved) -> dict[str, sp.Expr]:
    """Those at which the claim's bound is the theorem's."""
    part, _, bound = proved
    unknowns = list(map(symbol, part.claim.unknown_constants))
    if not unknowns:
        return {}
    sides = ((part.bound.start, bound.start), (part.bound.floor, bound.floor))
    differences = [term - theirs.get(letter, 0) for own, theirs in sides for letter, term in own.items()]
    variables = [GAMMA, *(one.symbol for one in part.parameters)]
    tops = (sp.Poly(sp.numer(sp.cancel(difference)), *variables) for difference in differences)
    for values in sp.linsolve([c for top in tops for c in top.coeffs()], unknowns):
        free = dict.fromkeys(part.claim.unknown_constants, 1)
        return {one.name: substituted(value, free) for one, value in zip(unknowns, values, strict=True)}
    raise Refused("its bound is not the claim's, whatever the constants are")
