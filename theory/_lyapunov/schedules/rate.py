"""From a question whose step changes with t to its answer.

``scheduled_rate`` writes the round in ``u = shift/(k + shift)`` (``round.py``), and searches for a proof
(``search.py``).  Its bound is a polynomial in u, which ``_parts`` rewrites in 1/(k + shift): with the shift 40,
``0.5 sigma2 u`` is ``20 sigma2/(k + 40)``.  The answer then goes to the independent checker.  If there is no proof,
``growth.py`` looks for a quadratic that diverges.
"""

from collections.abc import Mapping
from decimal import ROUND_FLOOR
from fractions import Fraction

import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.theory._lyapunov.answers import Status
from verify_rates.theory._lyapunov.checker_gate import through_the_checker
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.rounds.round_question import statement_of
from verify_rates.theory._lyapunov.rounds.rounding import DIGITS, at_least
from verify_rates.theory._lyapunov.schedules.answer import ScheduledRate
from verify_rates.theory._lyapunov.schedules.growth import late_growth
from verify_rates.theory._lyapunov.schedules.round import ScheduledRound, scheduled_round
from verify_rates.theory._lyapunov.schedules.search import ScheduleProof, ScheduleSearch
from verify_rates.theory._lyapunov.schedules.steps import Schedules
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._symbolic.vectors.algebra import ZERO
from verify_rates.theory._typeset.numbers import rounded
from verify_rates.theory._worst_case.question import WorstCaseQuestion

POWERS = range(3)  # of 1/k, in the terms of noise and heterogeneity


def scheduled_rate(
    question: WorstCaseQuestion, schedules: Schedules, hyper: Mapping[str, object], rounds: float | None
) -> ScheduledRate:
    """The question has the hyper-parameters of step 0."""
    try:
        return _answer(scheduled_round(question, schedules), hyper, rounds)
    except OverflowError:
        raise UsageError("a number of the step or of its proof is larger than a float; take shorter steps.") from None


def _answer(scripted: ScheduledRound, hyper: Mapping[str, object], rounds: float | None) -> ScheduledRate:
    question, schedules = scripted.question, scripted.schedules
    statement = statement_of(question, Take.LAST)
    texts = {name: str(sp.factor(formula)).replace("**", "^") for name, formula in schedules.items()}
    statement["hyper"] = question.statement["hyper"] | texts
    try:
        proof = ScheduleSearch(scripted, rounds).proof()
    except NoProof as why:
        if growth := late_growth(scripted):
            status = Status.DIVERGES if growth.is_seen else Status.NO_BOUND
            return ScheduledRate(status, str(growth), statement, dict(hyper))
        return ScheduledRate(Status.NO_BOUND, str(why), statement, dict(hyper))
    ((power, multiple),) = proof.levels()[Letter.D].items()
    parts = _parts(proof)
    terms = [at_least(sum((own[j] for own in parts.values()), ZERO)) for j in POWERS]
    proposed = ScheduledRate(
        status=Status.SOLVED,
        why="a Lyapunov function whose weights change with k proves it; it was checked in fractions, for all k",
        statement=statement,
        hyper=dict(hyper),
        constant=at_least(multiple * scripted.shift**power),
        floor=terms[0],
        floor_parts={letter: at_least(own[0]) for letter, own in parts.items() if own[0]},
        shift=float(rounded(scripted.shift, DIGITS, ROUND_FLOOR)),
        power=power,
        terms=terms,
        term_parts={letter: list(map(at_least, own)) for letter, own in parts.items()},
        induction=proof,
    )
    return through_the_checker(proposed)


def _parts(proof: ScheduleProof) -> dict[str, list[Fraction]]:
    """What each constant adds, as multiples of the powers of 1/(k + shift)."""
    letters, shift = proof.induction.program.letters, proof.induction.round.shift
    levels = proof.levels().items()
    return {
        str(one): [own.get(j, ZERO) * letters[one] * shift**j for j in POWERS] for one, own in levels if one != Letter.D
    }
