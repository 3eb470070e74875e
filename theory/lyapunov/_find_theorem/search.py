"""Conjecture a theorem, prove it, and let the independent checker decide."""

from __future__ import annotations

import itertools
import logging
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._writers.theorems import Data, Refused, certificate_of
from verify_rates.support._progress import doing
from verify_rates.theory.formulas.field import OutOfTime, time_limit
from verify_rates.theory.lyapunov._find_theorem.floor_law import Term, conjecture, floor_terms
from verify_rates.theory.lyapunov._find_theorem.parameters import freedoms, with_parameters
from verify_rates.theory.lyapunov._find_theorem.sketch import Sketch
from verify_rates.theory.lyapunov._find_theorem.step_law import StepLaw, Steps
from verify_rates.theory.lyapunov._prove_theorem.proof import LetterProof
from verify_rates.theory.lyapunov._prove_theorem.prover import ladder
from verify_rates.theory.lyapunov._prove_theorem.statement import NoProof, NoProofAtPoint, RateStatement
from verify_rates.theory.lyapunov.proof.rate_program import Take
from verify_rates.theory.lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory.symbolic._scripts.script import Word

DIVISORS = (1, 2, 4, 8)  # of the conjectured limit
SHARE_OF_PROOF = 0.6  # of the time that is left; another sketch may need the rest
CHECKED = "the independent checker accepted its certificate, in exact arithmetic"
_log = logging.getLogger(__name__)


class Clock:
    """The CPU time of a search."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self._end = time.process_time() + seconds
        self._whole = self

    @property
    def left(self) -> float:
        """In seconds."""
        return max(0.0, self._end - time.process_time())

    def part(self, share: float) -> Clock:
        """For a part of the search, which gets at most this share of the whole time."""
        part = Clock(min(self.left, share * self.seconds))
        part._whole = self._whole
        return part

    def report(self, what: str) -> None:
        """For the progress bar."""
        doing(what, 1 - self._whole.left / self._whole.seconds)


class Finding(NamedTuple):
    """A conjecture, whose statement has unknown constants, or a theorem with its certificate."""

    sketch: Sketch
    law: StepLaw
    terms: Sequence[Term]
    statement: RateStatement
    why: str
    proof: LetterProof | None = None
    certificate: Data | None = None


def with_roots(sketch: Sketch, limits: Sequence[sp.Expr]) -> Sketch:
    """The variables are such that these limits are rational."""
    under_roots = {s for power in sp.Tuple(*limits).atoms(sp.Pow) if power.exp.q > 1 for s in power.free_symbols}
    return sketch.with_roots({s.name for s in under_roots})


def decided(finding: Finding, clock: Clock, share: float = SHARE_OF_PROOF) -> Finding:
    """The conjecture with its proof, or with the reason why it has none.  NoProofAtPoint if it does not even fit."""
    clock.report("proving a conjecture for all parameters")
    _log.debug("%s if gamma <= %s", finding.statement.floor, finding.statement.limits)
    seconds = share * clock.left
    try:
        with time_limit(seconds):
            proof = ladder(finding.statement, DIVISORS)
        clock.report("checking the certificate")
        certificate = certificate_of(proof)
    except NoProofAtPoint:
        raise
    except OutOfTime:
        why = f"the search for a proof gave up after {seconds:.0f} s"
    except NoProof as reason:
        why = str(reason)
    except (Refused, Unsupported) as reason:
        why = f"the independent checker does not accept a proof: {str(reason).rstrip('.')}"
    else:
        return finding._replace(statement=proof.statement, why=CHECKED, proof=proof, certificate=certificate)
    return finding._replace(why=f"it was fitted to solves at numbers; {why}")


def finding_for(sketch: Sketch, clock: Clock, like: Finding | None = None) -> Finding:
    """With the parameters of this sketch.  NoProof or OutOfTime if there is not even a conjecture."""
    _log.debug("in %s", [one.name for one in sketch.scaled])
    with time_limit(clock.left):
        clock.report("searching for the longest step")
        law = Steps(sketch, like=like.law if like else None).law()
        limits = (law.limit(sketch),)
        sketch = with_roots(sketch, limits)
        _log.debug("%s", law)
        clock.report("fitting the floor")
        terms = floor_terms(sketch, law, like.terms if like else None)
    return decided(Finding(sketch, law, terms, conjecture(sketch, limits, terms), ""), clock)


def _variants(sketch: Sketch) -> Iterator[Sketch]:
    """The quickest first.  A method such as EF21 makes its progress in the gap, and not in the distance."""
    question = sketch.question
    mixes = Word.GOSSIP in ScriptedRound(question).words and not question.setting.consensus
    for one_matrix in sorted({sketch.one_matrix, mixes}):
        own = replace(sketch, one_matrix=one_matrix)
        yield own
        if sketch.take is Take.LAST:
            measure = "function_gap" if question.measure == "distance" else question.measure
            yield replace(own, question=replace(question, measure=measure), scales_mu=True)
    setting = question.setting
    if setting.consensus and setting.mixing and max(map(abs, setting.mixing)) <= 1:  # their symmetry may be in the way
        yield replace(sketch, question=question.assuming(mixing=None))


def _findings(first: Sketch, clock: Clock) -> Iterator[Finding | NoProof]:
    """If the hyper-parameters stand in the way, they keep their numbers, and then further constants do."""
    tried = []
    for variant, freed in itertools.product(_variants(first), freedoms(first)):
        try:
            with time_limit(clock.left):
                clock.report("choosing the parameters")
                sketch = with_parameters(variant, freed)
            if sketch not in tried:
                tried.append(sketch)
                yield finding_for(sketch, clock)
        except NoProof as why:
            _log.debug("%s", why)
            yield why
        except Unsupported as why:
            yield NoProof(f"not supported: {why}")


def best_finding(first: Sketch, clock: Clock) -> Finding:
    """The first theorem, or else the first conjecture.  NoProof if there is neither."""
    failures = []
    conjectures = []
    try:
        for outcome in _findings(first, clock):
            if isinstance(outcome, NoProof):
                failures.append(outcome)
            elif outcome.certificate:
                return outcome
            else:
                conjectures.append(outcome)
    except OutOfTime:
        failures.insert(0, NoProof(f"the search gave up after {clock.seconds:g} s"))
    if not conjectures:
        raise failures[0]
    return conjectures[0]
