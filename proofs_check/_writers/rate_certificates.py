"""Certificates of rates: the proof that :func:`verify_rates.rate` found, as data for the independent checker.

A certificate holds the method's steps as *scripts* (lists of oracle calls with linear arguments), Lyapunov functions,
the multipliers of the inequalities, and the bound, all in fractions.  ``certify_rate`` finds a rate, and
``certificate_of`` writes its proof and has the checker accept it.  The checker knows only the scripts.  So
``confirm_rate`` also traces the named method again, and refuses a certificate whose scripts are not its steps.
"""

from dataclasses import replace
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._checker.formats import kind_of
from verify_rates.proofs_check._writers.adam_fields import without_squares
from verify_rates.proofs_check._writers.fields import Data, Measure, _question, _rounded_up, _stated
from verify_rates.proofs_check._writers.rates import written_rate
from verify_rates.proofs_check._writers.retracing import UNREADABLE, OtherMethod, _named_as_in, also_in_earlier_readings
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.long_rounds.long_contraction import LongContraction
from verify_rates.theory._lyapunov.long_rounds.long_phases import PhasedRound
from verify_rates.theory._lyapunov.noiseless.contraction import rate_of_chain
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.copies import copies_in
from verify_rates.theory._lyapunov.rounds.fixed_point import CentredRound
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.schedules.answer import ScheduledRate

with later():
    from verify_rates.proofs_check._writers.schedules import confirm_schedule, written_schedule
    from verify_rates.proofs_check._writers.theorems import confirm_theorem

WHOLE_ROUND_STEPS = 32  # up to here a contraction is certified on the whole round, which Lean takes too
MAX_WHOLE_ROUND_STEPS = 200  # and up to here if a chain cannot do it; the time grows with their fourth power
OPTIONAL_FIELDS = (  # of a statement
    "coins",
    "choices",
    "first",
    "first coins",
    "initial",
    "norm of x_0",
    "of the move",
    "summed",
    "squares",
)


def certify_rate(method: str | Method, hyper: dict[str, Any] | None = None, **problem: Any) -> Data:
    """An accepted certificate of the bound of :func:`verify_rates.rate`, which takes the same arguments.

    Parameters
    ----------
    method, hyper : a method or its name, and a dictionary of its hyper-parameters.
    problem : the assumptions and the other arguments of :func:`verify_rates.rate`.

    Returns
    -------
    The certificate, as a dictionary that can be saved as JSON.  ``verify-rates check-certificate FILE`` checks it
    again.  Its key "bound" has the numbers of the bound, as fractions.

    Raises
    ------
    Refused where there is no bound, or one without a certificate; UsageError and Unsupported as there.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.certify_rate("gd", {"gamma": 0.5}, sigma2=1, n=1)["bound"]["floor"]
    '250001/1000000'
    """
    return certificate_of(rate(method, hyper, **problem))


def certificate_of(answer: Rate) -> Data:
    """The certificate of an answer, accepted by the checker.  It states the numbers that the answer prints."""
    if not answer.ok:
        raise Refused(f"there is no rate to prove: {answer.why}")
    if isinstance(answer, ScheduledRate):
        certificate = written_schedule(answer, _rounded_up)
    elif answer.proof is None:
        raise Refused("this rate is verified numerically, by worst cases")
    else:
        certificate = written_rate(answer.proof, *map(_rounded_up, (answer.constant, answer.offset, answer.floor)))
    check_rate(certificate)
    return certificate


def certificate_of_contraction(search: LongContraction) -> Data | None:
    """The certificate of the rate that a long round's contraction gives.  None where the whole round is certified."""
    steps = search.question.steps
    if steps <= WHOLE_ROUND_STEPS:
        return None
    if chained := rate_of_chain(search):
        return certificate_of(chained)
    if steps <= MAX_WHOLE_ROUND_STEPS:
        return None
    if search.proof and search.proof.factor < 1:
        obstacle = "a common minimiser; rate certifies a bound if you give a number for zeta2_star"
    else:
        obstacle = "a factor below 1; a smaller step size or outer rate may give one"
    raise Refused(f"above {MAX_WHOLE_ROUND_STEPS} steps a round, the certificate of a contraction needs {obstacle}")


@also_in_earlier_readings
def confirm_rate(certificate: Data, method: str | Method | None = None, measure: Measure | None = None) -> str:
    """Check a certificate, and trace the method again to see that the scripts are its steps.

    Returns the proved sentence.
    """
    if kind_of(certificate) == "parameters":
        return confirm_theorem(certificate, method, measure)
    if kind_of(certificate) == "shift":
        return confirm_schedule(certificate, method)
    sentence = check_rate(certificate)
    is_centred = certificate.keys() & {"initial", "of the move"}
    kind = PhasedRound if "run" in certificate else CentredRound if is_centred else ScriptedRound
    try:
        scripted = kind(_question(certificate, method, measure), as_one_sum="potentials" in certificate)
        if certificate.keys() & {"initial", "norm of x_0"}:
            scripted = replace(scripted, copies=copies_in(scripted))
        if len(certificate["start"]) > len(scripted.names):
            scripted = replace(scripted, long_run=True)
        traced = _named_as_in(certificate, _stated(scripted))
    except UNREADABLE as error:
        raise Refused(f"the method it names cannot be traced again: {error}") from None
    lacks_squares = "squares" in traced and "squares" not in certificate
    expected = without_squares(traced) if lacks_squares else traced
    for name in (*expected, *OPTIONAL_FIELDS):
        if certificate.get(name) != expected.get(name):
            raise OtherMethod(f"its field {name!r} is not that of {traced['about']['method']}")
    return _with_squares(certificate, traced) if lacks_squares else sentence


def _with_squares(earlier: Data, traced: Data) -> str:
    """The sentence of an earlier certificate of Adam, once it says what its quotients stand for."""
    completed = earlier | traced
    try:
        return check_rate(completed | {"sha256": seal(completed)})
    except Refused as why:
        raise Refused(f"its proof takes two of Adam's quotients for one ({why}); ask rate for a new one") from None
