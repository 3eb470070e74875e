"""A linear rate for all constant steps gives one for steps that decrease like 1/k.

A theorem has the factor 1 - P and the floor F, where P is proportional to gamma.  The optional field

    "decreasing": {"growth": p, "degree": d, "times": K}

says that from gamma to gamma/R, with R = 1 + P/c and c = 2 (p + d), its functions grow by at most R^p, and F falls by
at most R^d.  Then the steps gamma_k = gamma/(1 + k P/c) have

    E measure(round k) <= (gamma_k/gamma)^(p + 2 d) * start + K * F(gamma_k).

SGD has V = |x - x*|^2 and F = gamma sigma2/(mu n).  So p = 0 and d = 1, and the steps are 2/(mu (k + a)).
This is Lemma K of ``_checker/README.md``.

The *floor* is the term of a bound that does not fade, and "its functions" are the theorem's Lyapunov functions.
``check_decreasing`` tests the form of the theorem in ``_check_statement``.  On each piece of its region, it then
compares the functions at gamma and at gamma/R (``_check_growth``), the constants (``_check_charges``), and the floors.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.formulas import names_in, value_of
from verify_rates.proofs_check._checker.algebra.matrices import Matrix, matrix_of
from verify_rates.proofs_check._checker.algebra.region import Limit, Piece, steps_of
from verify_rates.proofs_check._checker.algebra.scalars import Scalar, is_shown
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.shapes import DECREASING, require_covered
from verify_rates.proofs_check._checker.theorems import FunctionsOnPiece, RateOnPiece, Scaled
from verify_rates.proofs_check.checker import _index, _keys, _need

STEP_SIZE, LATER_STEP_SIZE = "gamma", "gamma_k"
MAX_POWER = 8
MAX_TIMES = 100
TIMES_OF_FLOOR = (2, 6)  # with one function, and with two


class Decreasing(NamedTuple):
    """The numbers of the field."""

    growth: int
    degree: int
    times: int

    @property
    def slowness(self) -> int:
        """The c of ``gamma_k = gamma/(1 + k P/c)``."""
        return 2 * (self.growth + self.degree)

    @property
    def power(self) -> int:
        """That of gamma_k/gamma beside the start."""
        return self.slowness - self.growth


def decreasing_of(certificate: dict) -> Decreasing | None:
    """The field, if the certificate has it."""
    if "decreasing" not in certificate:
        return None
    data = _keys(certificate["decreasing"], Decreasing._fields, "decreasing")
    growth, degree = (_index(data[name], MAX_POWER + 1, f"the {name}") for name in ("growth", "degree"))
    _need(degree, "the degree is at least 1")
    return Decreasing(growth, degree, _index(data["times"], MAX_TIMES + 1, "the multiple of the floor"))


def check_decreasing(certificate: dict, statement: Scaled, rates: Sequence[RateOnPiece]) -> None:
    """Refuse unless the lemma's hypotheses hold on all pieces.  Their inequalities must have been accepted."""
    decreasing = decreasing_of(certificate)
    if decreasing is None:
        return
    _check_statement(certificate, statement)
    for proof, rate in zip(certificate["pieces"], rates, strict=True):
        progress = 1 - value_of(certificate["bound"]["factor"], rate.piece.values)
        _need(progress == 1 - rate.factors[0], "decreasing steps need the factor of the proof")
        ratio = 1 + progress / decreasing.slowness
        later = FunctionsOnPiece(certificate, proof, _with_shorter_step(rate.piece, proof, ratio))
        _need(1 - later.factors[0] == progress / ratio, "the progress is not proportional to the step size")
        _check_growth(rate, later, _power(ratio, decreasing.growth))
        _check_charges(certificate["bound"], rate, decreasing.times)
        for formula in certificate["bound"]["floor"].values():
            floor, later_floor = (value_of(formula, one.piece.values) for one in (rate, later))
            _need(is_shown(floor), "a term of the floor is not shown to be at least 0")
            _need(is_shown(_power(ratio, decreasing.degree) * later_floor - floor), "the floor has a higher degree")


def _check_statement(certificate: dict, statement: Scaled) -> None:
    """Refuse unless one round is all that the descent speaks of, and only the method depends on the step size."""
    subject = statement.subject
    *_, step_size = statement.parameters.values()
    _need(step_size.name == STEP_SIZE and step_size.low == Limit("0", False), "all short steps must be covered")
    _need(LATER_STEP_SIZE not in (*statement.parameters, *certificate["about"]["hyper"]), "gamma_k is taken")
    _need(subject.take == "last" and not statement.scale, "decreasing steps need a linear rate, with one scale")
    _need(not (subject.lag or subject.problem.tau), "the measure comes some rounds later than the proof's function")
    _need(not subject.problem.stale, "the lemma on stale models needs equal rounds")
    _need(not subject.first_rounds, "a first round differs from the others")
    _need("masked" not in subject.problem.words, "the lemma on masks needs equal rounds")
    require_covered(certificate, subject.problem, [DECREASING])
    _need(not statement.every_H or statement.every_H.count == "H", "the local steps have weights")
    formulas = [*(formula for _, formula, _ in subject.problem.formulas), *certificate.get("summed", ())]
    _need(all(STEP_SIZE not in names_in(str(one)) for one in formulas), "an assumption depends on the step size")
    _need(STEP_SIZE not in names_in(str(certificate["measure"])), "the measure depends on the step size")


def _with_shorter_step(piece: Piece, proof: dict, ratio: Scalar) -> Piece:
    """The same point, with the step size over this ratio.  That must be a point of the same piece."""
    kind, name, *details = steps_of(proof["steps"])[-1]
    _need((kind, name) == ("from below", STEP_SIZE), "shorter steps may have another proof")
    variables = piece.variables | {details[0]: piece.variables[details[0]] / ratio}
    return Piece(piece.box, variables, piece.values | {STEP_SIZE: piece.values[STEP_SIZE] / ratio})


def _power(base: Scalar, exponent: int) -> Scalar:
    return value_of(f"r^{exponent}", {"r": base})


def _check_growth(rate: RateOnPiece, later: FunctionsOnPiece, most: Scalar) -> None:
    """Refuse unless V and V + U grow by at most this factor, at any state, as they change to the shorter step.

    A value that is left over counts by the inequality of the infimum.
    """
    for count in range(1, len(rate.factors) + 1):
        run = Run(rate.problem)
        places = rate._any_state(run)
        later._inside(places)
        rate._add(run, places, [cast(Fraction, most)] * count)
        later._add(run, places, [-1] * count)
        for point, weight in list(run.values.items()):
            if weight and point >= len(rate.problem.classes) * rate.problem.convex:
                run.condition(weight, "infimum", point)
        with rate.piece.box.inside():
            is_small = all(_is_semidefinite(matrix_of(form)[1]) for form in run.forms().values())
        _need(is_small, "the Lyapunov function may grow too fast as the step size falls")


def _is_semidefinite(matrix: Matrix) -> bool:
    """Whether an elimination shows it: each pivot is positive, or its whole row is 0."""
    while matrix:
        (pivot, *border), *rest = matrix
        if not (is_shown(pivot, strictly=True) if any(border) else is_shown(pivot)):
            return False
        shares = [c and c / pivot for c in border]
        matrix = [
            [c - share * b for c, b in zip(row[1:], border, strict=True)]
            for row, share in zip(rest, shares, strict=True)
        ]
    return True


def least_times(rate: RateOnPiece) -> int:
    """The K of the lemma.  It is larger by 1 if "above" has a constant."""
    return TIMES_OF_FLOOR[len(rate.factors) - 1] + any(rate.remainders[0].charged.values())


def _check_charges(bound: dict, rate: RateOnPiece, times: int) -> None:
    """Refuse unless the start pays for the first values, and the floor for each other inequality."""
    count = len(rate.factors)
    above, *others = (remainder.charged for remainder in rate.remainders)
    starts, descents = others[:count], others[count:]
    _need(times >= least_times(rate), "the multiple of the floor is too small")
    for name in {"D", *bound["start"], *(name for charged in (above, *others) for name in charged)}:
        start, floor = (value_of(bound[part].get(name, "0"), rate.piece.values) for part in ("start", "floor"))
        rooms = [start - sum(charged.get(name, 0) for charged in starts), floor - above.get(name, 0)]
        rooms += [(1 - rate.factors[k % count]) * floor - gain.get(name, 0) for k, gain in enumerate(descents)]
        _need(all(map(is_shown, rooms)), f"the bound does not pay for each inequality's multiple of {name}")
