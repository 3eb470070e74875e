"""The theorem with the most parameters that is proved in time.

First comes the plain theorem, which keeps all numbers but gamma, L, mu, the noise and n.  It is cheap, and no later
failure takes it away.  If it fails, a crude one stands in (``last_resort.py``).

Then come sketches with ever fewer parameters, until one has a theorem.  That is widened again before anything is
sharpened: by a conjecture that had failed, now with a limit for each memory (``storages.py``) or for shorter steps, or
by one more parameter.  Shorter steps are tried even if the other proofs have used up the time.

For example, the conjecture ``gamma <= delta/tau`` may have no proof.  A theorem in delta at tau = 2 follows, and then
perhaps one in both letters for ``gamma <= delta^2/tau``.

A *sketch* is one choice of the parameters.  ``Attempts.best`` goes through these until one has a theorem,
and ``Attempts.wider`` widens it.  ``Attempts.kept`` says why each other number has kept its value.
"""

from __future__ import annotations

import itertools
import logging
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._formulas.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.clock import GAVE_UP, Clock
from verify_rates.theory._lyapunov.find_theorem.last_resort import crude_theorem, require_short_steps
from verify_rates.theory._lyapunov.find_theorem.parameters import (
    MAX_OWN,
    TOO_MANY,
    Freed,
    Viability,
    freedoms,
    numbers_of,
    with_parameters,
)
from verify_rates.theory._lyapunov.find_theorem.search import Finding, conjecture_for, decided, with_floor
from verify_rates.theory._lyapunov.find_theorem.sketch import Sketch
from verify_rates.theory._lyapunov.find_theorem.step_law import StepLaw
from verify_rates.theory._lyapunov.find_theorem.storages import stores_noise, with_storages
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.script import Word

MOST_AT_FIRST = 2  # parameters besides the step size, mu and n; each further one costs about ten times the time
SHARE_OF_SKETCH = 0.8  # of the time that is left
SHARE_OF_PLAIN = 0.3  # of the time, for the first try at the plain theorem
SHARE_IN_RESERVE = 0.6  # once less of the time is left, a theorem with one parameter is sought before all others
SHARE_OF_SHORTER = 0.6  # of the time that is left, for each law with shorter steps
FOR_FEWER = "no theorem was found for every number of workers"
_log = logging.getLogger(__name__)


def _variants(sketch: Sketch) -> Iterator[Sketch]:
    """The quickest first.  A method such as EF21 makes its progress in the gap, and not in the distance."""
    question, setting = sketch.question, sketch.question.setting
    radius = max(map(abs, setting.mixing)) if setting.consensus and setting.mixing else None
    any_matrices = replace(sketch, question=question.assuming(mixing=None))
    if radius == 1:  # such a spectrum says little, and the theorem without it covers more graphs
        yield any_matrices
    mixes = Word.GOSSIP in ScriptedRound(question).words and not setting.consensus
    for one_matrix in sorted({sketch.one_matrix, mixes}):
        own = replace(sketch, one_matrix=one_matrix)
        yield own
        if sketch.take is Take.LAST:
            measure = "function_gap" if question.measure == "distance" else question.measure
            yield replace(own, question=replace(question, measure=measure), scales_mu=True)
    if radius is not None and radius < 1:  # their symmetry may be in the way
        yield any_matrices


def _shorter(law: StepLaw) -> Iterator[StepLaw]:
    """With the next whole power of one parameter.  A root comes first, since it is often measured too small."""
    for name in sorted(law.exponents, key=lambda name: law.exponents[name].q == 1):
        yield replace(law, exponents={**law.exponents, name: sp.floor(law.exponents[name]) + 1})


def _from_storages(guess: Finding, clock: Clock) -> Finding | None:
    """The theorem with a limit for each memory, if it is proved."""
    try:
        finding = with_storages(guess, clock)
    except (NoProof, OutOfTime, Unsupported) as why:
        _log.debug("no storages: %r", why)
        return None
    return finding if finding.certificate else None


def _for_shorter_steps(guess: Finding, clock: Clock) -> Finding | None:
    """The last way to these letters, and the easiest proof.  So each law has a reserve, whatever others have spent."""
    for law in _shorter(guess.law):
        own = clock.share_of_rest(SHARE_OF_SHORTER).with_reserve()
        with suppress(NoProof, OutOfTime, Unsupported):
            shorter = decided(with_floor(guess.sketch, law, own), own, 1)
            if shorter.certificate:
                return shorter
    return None


@dataclass
class Attempts:
    """What has been tried for one question, and why it failed."""

    first: Sketch
    tried: list[Sketch] = field(default_factory=list)
    theorems: list[tuple[Sketch, Finding]] = field(default_factory=list)
    conjectures: list[Finding] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    reasons: dict[str, str] = field(default_factory=dict)  # the latest failure with each parameter
    last_failure: str = "no time was left"
    _viability: Viability = field(default_factory=Viability)
    _proved: tuple[Sketch, Freed] | None = None

    def _failed(self, sketch: Sketch, why: str) -> None:
        _log.debug("%s", why)
        self.last_failure = why
        tied = [name for name in sketch.question.hyper._fields if name in sketch.values]
        self.reasons |= dict.fromkeys((*(one.name for one in sketch.own), *tied), why)
        self.reasons = {**sketch.kept, **self.reasons}

    def _known(self, sketch: Sketch) -> Finding | None:
        """The theorem of an earlier try."""
        self.reasons = {**sketch.kept, **self.reasons}
        return next((theorem for known, theorem in self.theorems if known == sketch), None)

    def _theorem(self, variant: Sketch, freed: Freed, most: int, clock: Clock) -> Finding | None:
        sketch = variant
        if self.failures and clock.stops():
            return None
        try:
            clock.report("choosing the parameters")
            with clock.limit():
                sketch = with_parameters(variant, freed, most, self._viability)
            if sketch in self.tried:
                return self._known(sketch)
            self.tried.append(sketch)
            guess = conjecture_for(sketch, clock)
            stored = _from_storages(guess, clock) if stores_noise(guess) else None
            finding = stored or decided(guess, clock)
        except OutOfTime:
            self.failures.insert(0, clock.gave_up)
            self._failed(sketch, clock.gave_up)
            return None
        except (NoProof, Unsupported) as why:
            self.failures.append(str(why) if isinstance(why, NoProof) else f"not supported: {why}")
            self._failed(sketch, str(why))
            return None
        if finding.certificate:
            self._proved = variant, freed
            self.theorems.append((sketch, finding))
            return finding
        self.conjectures.append(finding)
        self._failed(sketch, finding.why.partition("; ")[2])
        return None

    def _first_of_variants(self, most: int, clock: Clock) -> Finding | None:
        freed = Freed.HYPERS if most else Freed.NOTHING
        for variant in _variants(self.first):
            if theorem := self._theorem(variant, freed, most, clock.share_of_rest(SHARE_OF_SKETCH)):
                return theorem
        return None

    def _crude(self, clock: Clock) -> Finding | None:
        """For all n, or else at the given one.  A summed round has none, since one H may have a better theorem."""
        setting = self.first.question.setting
        if setting.summed is not None or self.first.scale:
            return None
        sketches = list(_variants(self.first))
        if self.first.frees_n and not setting.sampled:
            sketches += [replace(one.keeping("n", FOR_FEWER), keeps_n=True) for one in sketches]
        with suppress(OutOfTime, Unsupported):
            return next(filter(None, (crude_theorem(sketch, clock) for sketch in sketches)), None)
        return None

    def _early_plain(self, clock: Clock) -> Finding | None:
        """If its time is too short, it may be tried again."""
        share = SHARE_OF_PLAIN if numbers_of(self.first) else SHARE_OF_SKETCH
        plain = self._first_of_variants(0, clock.share_of_rest(share))
        reasons = (*self.failures, *(conjecture.why for conjecture in self.conjectures))
        if not plain and share == SHARE_OF_PLAIN and any(GAVE_UP in why for why in reasons):
            self.tried, self.conjectures, self.failures = [], [], []
        return plain

    def best(self, first: Clock, whole: Clock) -> Finding:
        """The theorem with the most parameters, or else the widest conjecture.  NoProof if there is neither.

        Once the plain theorem is secured within the ``first`` time, no fallback needs the rest of the ``whole``.
        """
        plain = self._early_plain(first)
        clock = whole if plain else first
        crude = None if plain else self._crude(clock.share_of_rest(SHARE_OF_SKETCH))
        narrow = None
        for variant, freed in itertools.product(_variants(self.first), freedoms(self.first)):
            theorem = self._theorem(variant, freed, MOST_AT_FIRST, clock.share_of_rest(SHARE_OF_SKETCH))
            if theorem and theorem.sketch.own:
                return theorem
            if theorem:
                plain = theorem
                break
            if not narrow and clock.left < SHARE_IN_RESERVE * clock.seconds:
                narrow = self._first_of_variants(MOST_AT_FIRST - 1, clock)
        narrow = narrow or self._first_of_variants(MOST_AT_FIRST - 1, clock)
        if theorem := narrow or plain or self._first_of_variants(0, clock) or crude:
            return theorem
        require_short_steps(self.first)
        if self.conjectures:
            return max(self.conjectures, key=lambda one: len(one.sketch.own))
        raise NoProof(self.failures[0])

    def conjecture_beyond(self, theorem: Finding) -> Finding | None:
        """The first with more parameters."""
        return next((one for one in self.conjectures if len(one.sketch.own) > len(theorem.sketch.own)), None)

    def wider(self, finding: Finding, clock: Clock) -> Finding | None:
        """A theorem with more parameters than this one, or in place of this conjecture."""
        conjecture = self.conjecture_beyond(finding) if finding.certificate else finding
        if conjecture:
            is_untried = len(conjecture.sketch.own) > 1 and not stores_noise(conjecture)
            stored = _from_storages(conjecture, clock) if is_untried else None
            if theorem := stored or _for_shorter_steps(conjecture, clock):
                return theorem
        if finding.certificate and self._proved and TOO_MANY in finding.sketch.kept.values():
            for failed in (sketch for sketch in self.tried if len(sketch.own) > len(finding.sketch.own)):
                self._viability.reject(failed, self.reasons.get(failed.own[-1].name, self.last_failure))
            count = len(finding.sketch.own)
            theorem = self._theorem(*self._proved, min(count + 1, MAX_OWN), clock)
            return theorem if theorem and len(theorem.sketch.own) > count else None
        return None

    def kept(self, finding: Finding) -> dict[str, str]:
        """Why each of the numbers that could be parameters has stayed."""
        sketch = finding.sketch
        letters = {*sketch.values, *(one.name for one in sketch.own)}
        reasons = dict.fromkeys(numbers_of(self.first), TOO_MANY) | {**sketch.kept, **self.reasons}
        return {name: why for name, why in reasons.items() if name not in letters}
