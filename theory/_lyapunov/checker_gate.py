"""The one way from a proof to a rate that is handed out: the independent checker must accept it first.

A search proposes a :class:`Rate`.  Its proof is written as a certificate with exactly the proposed numbers.  What the
checker then says replaces what the search said: the numbers, the length of a round, the first round, the states that a
mean counts, D, the values of the hyper-parameters and every assumed constant.

The classes of the functions stay those of the question.  A certificate may state wider ones, as for ``mu = L``.
"""

from collections.abc import Mapping
from dataclasses import replace
from decimal import ROUND_FLOOR
from fractions import Fraction
from typing import cast

from verify_rates._support import progress
from verify_rates._support.lazy_imports import later
from verify_rates.theory._lyapunov.answers import Status, steps_in_k_rounds
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.rounding import at_least, printed
from verify_rates.theory._notation.result_base import ACCEPTED
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.assumptions.table import CONSTANTS, ROWS
from verify_rates.theory._symbolic.vectors.records import PlainData

with later():
    from verify_rates.proofs_check import checker
    from verify_rates.proofs_check._checker.check import accepted
    from verify_rates.proofs_check._checker.sentence import Accepted
    from verify_rates.proofs_check._writers import fields
    from verify_rates.proofs_check._writers.rates import written_rate
    from verify_rates.proofs_check._writers.schedules import written_schedule

TO_FIXED_POINT = "the squared distance of the first state to the fixed point"
WITH_NORM, GAP_WITH_NORM = "||x_0 - x*||^2 + ||x_0||^2", "f(x_0) - inf f + L/2 ||x_0||^2"
OF_THE_CLASSES = ("functions", "L", "mu", "name", "others", "objective")
OF_THE_METHOD = ("tau", "stale", "d", "operators")  # its hyper-parameters and its operators state these
OF_THE_COMPRESSOR = ("delta", "omega", "Delta2")
COUNTS = ("n", "sampled")


def through_the_checker[SomeRate: Rate](proposed: SomeRate) -> SomeRate:
    """The bound as the checker accepts it, and no bound if it refuses.

    A proof that no certificate can state keeps its bound, which then says that it is not independently checked.
    """
    progress.doing("asking the independent checker")
    try:
        certificate = _written(proposed)
        said = accepted(certificate)
        statement = _statement(said, certificate, proposed.statement)
    except fields.NoCertificate as why:
        return replace(proposed, why=f"{proposed.why}, but {why}")
    except checker.Refused as why:
        reason = f"the independent checker refuses the proof that was found ({why}); please report this."
        return type(proposed)(Status.NO_BOUND, reason, proposed.statement, proposed.hyper)
    verified = f"{proposed.why}, and {ACCEPTED}"
    return replace(_with_numbers(proposed, said), why=verified, statement=statement, checked=True)


def _written(proposed: Rate) -> PlainData:
    def exactly(number: float) -> str:
        return str(Fraction(number))

    if proposed.proof is None:
        return written_schedule(proposed, exactly)  # type: ignore[arg-type]  # only a schedule has another proof
    return written_rate(proposed.proof, *map(exactly, (proposed.constant, proposed.offset, proposed.floor)))


def _with_numbers[SomeRate: Rate](proposed: SomeRate, said: Accepted) -> SomeRate:
    def above(text: str) -> float:
        return at_least(Fraction(text))

    rate = replace(proposed, constant=above(said.start["D"]), first_round=int(said.first))
    if said.decay:
        shift, power = float(printed(Fraction(said.decay.shift), ROUND_FLOOR)), said.decay.power
        terms = list(map(above, said.decay.terms))
        return replace(rate, floor=terms[0], shift=shift, power=power, terms=terms)  # type: ignore[call-arg]
    return replace(rate, factor=above(said.factor), offset=above(said.start["1"]), floor=above(said.floor["1"]))


# --- the statement ---------------------------------------------------------------------------------------------------


def counted_states(take: str, lag: int, steps: int) -> PlainData:
    """The entry of a mean that is taken after the steps, and not before them."""
    if take == Take.LAST or not lag:
        return {}
    return {Key.MEAN_OVER: "0<j<=k" if take == Take.MEAN else f"0<t<={steps_in_k_rounds(steps)}"}


def _statement(said: Accepted, certificate: PlainData, proposed: PlainData) -> PlainData:
    steps = int(said.steps)
    statement = {key: value for key, value in proposed.items() if key != Key.MEAN_OVER}
    statement |= {"take": said.take, Key.STEPS_PER_ROUND: steps, "hyper": _hyper(said.hyper, proposed["hyper"])}
    statement |= counted_states(said.take, int(said.lag), steps)
    for name, entry in said.problem.items():
        statement |= _assumed(name, entry, statement)
    if said.states_conditions:
        statement[Key.STATED] = True
    if "initial" in certificate:
        statement.setdefault("D", TO_FIXED_POINT)
    if "norm of x_0" in certificate:
        statement["D"] = WITH_NORM if Statement(statement).has_minimiser else GAP_WITH_NORM
    return statement


def _hyper(said: Mapping[str, str], proposed: PlainData) -> PlainData:
    """A whole number stays one, and a schedule keeps its text."""

    def value(name: str) -> object:
        kind = type(proposed[name])
        return kind(Fraction(said[name])) if kind in (int, float) else proposed[name]

    return {name: value(name) for name in said}


def _assumed(name: str, entry: object, statement: PlainData) -> PlainData:
    """The entries of a statement that print a field of the certificate's problem.  Refused if there are none."""

    def number(text: object) -> float:
        return float(Fraction(cast(str, text)))

    match name, entry:
        case _ if name in (*OF_THE_CLASSES, *OF_THE_METHOD):
            return {}
        case "n", "any":
            return {"n": "any"}
        case _, str(count) if name in COUNTS:
            return {name: int(count)}
        case _ if name in OF_THE_COMPRESSOR:
            return {"compressor": (statement["compressor"] or {}) | {name: number(entry)}}
        case "sigma2", "0":  # a statement names noise only where there is some
            return {}
        case "downlink", dict(constants):
            return {name: {field: number(text) for field, text in constants.items()}}
        case "mixing" | "weight_range", [low, high]:
            return {name: [number(low), number(high)]}
        case "consensus", [share, _]:
            return {name: number(share)}
        case "directed", dict(pairs):
            return {name: {field: list(map(number, pair)) for field, pair in pairs.items()}}
        case "norm", [norm, _]:
            return {name: norm}
        case "picked", [*picked]:
            return {ROWS[str(one)].key: True for one in picked}
        case _ if name in CONSTANTS:
            return {ROWS[name].key: number(entry)}
    raise checker.Refused(f"it assumes {name}, which the answer would not print")
