"""A rate for all parameters of a region: the inequalities of ``rates.py``, with formulas in place of numbers.

    E measure(round k) <= factor^(k - lag - first rounds) * start + floor,   or in the mean  start/k + floor,

where start and floor are sums of D and of the errors, each times a formula.  SGD, for 0 < gamma <= 1/L, has

    "bound": {"factor": "1 - gamma*mu", "start": {"D": "1"}, "floor": {"sigma2": "gamma/(mu*n)"}}.

The checker sees that all formulas scale with L (``steps/units.py``), so that it may take L = 1.  With "summed" it sees
that H scales away too (``steps/every_h.py``).  The pieces must cover the region (``algebra/region.py``).  On each piece
it makes the sums (``symbolic_inequalities.py``), and compares the multiples of D and of each error with those
of the bound.

A "scale", such as a threshold, is taken to be 1 too.  The constants of operators count like one more error, "1" or "d".
So normalised SGD has, for every r > 0 and 0 < gamma <= r/L,

    "bound": {"factor": "1", "start": {"D": "1/gamma"}, "floor": {"1": "2*r", "sigma2": "1/(n*r)"}}.
"""

import itertools
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.formulas import Values, value_of
from verify_rates.proofs_check._checker.algebra.region import (
    Parameter,
    Piece,
    covers,
    parameters_of,
    piece_of,
    scale_of,
    steps_of,
)
from verify_rates.proofs_check._checker.algebra.scalars import Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import MEAN
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.formats import PROOF
from verify_rates.proofs_check._checker.rates import Rate
from verify_rates.proofs_check._checker.steps.every_h import EveryH, Scaling, scaling_of
from verify_rates.proofs_check._checker.steps.operators import SQUARED_NOISE
from verify_rates.proofs_check._checker.steps.problem import ASSUMPTIONS, COMPRESSORS, ERRORS, _present
from verify_rates.proofs_check._checker.steps.scripts import ALL_WORDS, COMPRESSIONS, WORDS, Script
from verify_rates.proofs_check._checker.steps.units import OF_LENGTHS, Units
from verify_rates.proofs_check._checker.subject import Subject
from verify_rates.proofs_check._checker.symbolic_inequalities import (
    DeferredRun,
    Remainder,
    check_remainders,
    evaluated,
    script_at,
    scripts_at,
)
from verify_rates.proofs_check.checker import _keys, _list, _need

MAX_PIECES = 64


def _at(certificate: dict, values: Values) -> dict:
    """The statement with the value of every formula but those of the problem.  A summed round has H = 1."""
    data = certificate | {"measure": script_at(certificate["measure"], values)}
    data |= {name: evaluated(data[name], values) for name in _present(data, ("lag", "coins", "first coins"))}
    if "summed" in data:
        H, share = _list(data["summed"], "summed", 2)
        _need(H == "H", "with parameters, the length of a summed round is H")
        data["summed"] = ["1", value_of(share, values)]
        values = {**values, "H": Fraction(1)}
    return data | {name: scripts_at(data[name], values) for name in _present(data, ("steps", "first"))}


# --- the statement: L and H scale away --------------------------------------------------------------------------------


class Scaled(NamedTuple):
    """A statement that holds for every L and H, if it does for L = H = 1.

    ``units`` has the power of L in the multiple of D and of each error.
    """

    subject: Subject
    parameters: dict[str, Parameter]
    units: dict[str, int]
    every_H: EveryH | None
    scaling: Scaling | None
    scale: str | None = None


def units_of_bound(certificate: dict, units: Units) -> dict[str, int]:
    """The unit that the multiple of D and of each error must have.  Refused unless the step scales with L."""
    data, problem = _at(certificate, units.values), certificate["problem"]
    places = len(data["start"])
    steps = [Script(step, places, ALL_WORDS) for step in (*data["steps"], *data.get("first", []))]
    units.follow(data["start"], steps)
    stretch = units.stretch
    of_letters = {"D": stretch.value if problem["functions"] == "smooth" else 2 * stretch.point}
    if "scale" in certificate:
        of_letters |= {"d" if problem.get("d") == "d" else "1": 0, SQUARED_NOISE: 4 * stretch.gradient}
    for name in ERRORS:
        if problem.get(name) == name:
            of_letters[name] = units.of_errors() if name == "Delta2" else ASSUMPTIONS[name].unit * stretch.gradient
    of_measure = units.of_measure(Script(data["measure"], places, ("full_grad", "value", "operate")), places)
    return {name: of_measure - unit for name, unit in of_letters.items()}


def _with_units(certificate: dict, units: Units) -> tuple[Subject, dict[str, int]]:
    """Refused unless all formulas have their units.  Also returns those of the bound's multiples."""
    earlier = list(scale_of(certificate))
    for name, _, low, highs in parameters_of(certificate["parameters"]).values():
        for limit in (low, *highs):
            units.require(limit.formula, units.of_names[name], f"a limit of {name}", earlier)
        earlier.append(name)
    for formula in certificate["about"]["hyper"].values():
        value_of(formula, units.values)
    subject = Subject(_at(certificate, units.values), units.values)
    _require_compressors(subject)
    for name, formula, unit in subject.problem.formulas:
        units.require(formula, unit * units.stretch.L, name)
    bound = _keys(certificate["bound"], ("factor", "start", "floor"), "bound")
    coins = [*certificate.get("coins", ()), *certificate.get("first coins", ())]
    for formula in (*coins, *certificate.get("summed", ())[1:], bound["factor"]):
        units.require(formula, 0, "a share")
    needed = units_of_bound(certificate, units)
    for name, formula in (*bound["start"].items(), *bound["floor"].items()):  # type: ignore[attr-defined]
        _need(name in needed, "the bound has a constant that is not assumed")
        units.require(formula, needed[name], f"the bound's multiple of {name}")
    return subject, needed


def _require_compressors(subject: Subject) -> None:
    """Refuse a compressor of which nothing is assumed.  It may turn 0 into any vector, and that has no unit."""
    words = {call.word for step in (*subject.steps, *subject.first_steps) for call in step.calls}
    for word in words.intersection(COMPRESSIONS):
        constants = subject.problem.of_compressor(shared=word == "compress_shared")
        _need(constants.keys() & {*COMPRESSORS, "Delta2"}, "a theorem's compressor has delta, omega or Delta2")


def scaled(certificate: dict) -> Scaled:
    """Refused unless all formulas of the statement have their units, and their degrees.  No proof is read."""
    parameters, scales = parameters_of(certificate["parameters"]), scale_of(certificate)
    of_names = {name: parameter.unit for name, parameter in parameters.items()} | dict.fromkeys(scales, 1)
    letters = (*ERRORS, *_present(certificate["problem"], ("d",)))
    _need(of_names.keys().isdisjoint(letters), "a parameter needs a name of its own, not that of an error")
    subject, needed = _with_units(certificate, Units(of_names))
    for name, degrees in scales.items():
        _with_units(certificate, Units(degrees | {name: 1}, OF_LENGTHS))
    if "summed" not in certificate:
        return Scaled(subject, parameters, needed, None, None, next(iter(scales), None))
    scaling = _scaling(certificate, subject, list(parameters))
    m = scaling.layout.fading
    local_step = certificate["steps"][0]
    fade = dict(local_step["vectors"][m - 1][MEAN]).get(m, "0") if m else "0"
    every_H = EveryH(scaling.letter, certificate["summed"][1], fade, scaling.powers)
    return Scaled(subject, parameters, needed, every_H, scaling)


def _scaling(certificate: dict, subject: Subject, names: Sequence[str]) -> Scaling:
    """The way in which H scales away from a summed round.  Refused if it does not."""
    _need({"H", "W"}.isdisjoint(names) and "gamma" in names, "gamma is a parameter, and H and W are none")
    _need(subject.usual_measure, "it needs a usual measure")
    values = Units(dict.fromkeys((*names, "H", "W"), 0)).values

    def steps_at(H: Scalar, gamma: Scalar) -> list[Script]:
        own = {name: values[name] for name in (*names, "L")} | {"H": H, "gamma": gamma}
        words = (*WORDS, "delay", "stale")
        return [Script(step, subject.places, words) for step in scripts_at(certificate["steps"], own)]

    return scaling_of(steps_at, values, subject.start, absolute="Delta2" in subject.problem.constants)


# --- the proof on one piece -------------------------------------------------------------------------------------------


class FunctionsOnPiece(Rate):
    """The method and its Lyapunov functions on one piece.  Their numbers are functions on its box."""

    def __init__(self, certificate: dict, proof: dict, piece: Piece) -> None:
        self.piece = piece
        self.variables = piece.values | piece.variables  # the statement may not use the latter
        data = _at(certificate, piece.values)
        data |= {name: evaluated(proof[name], self.variables) for name in ("spans", "functions")}
        data |= {name: script_at(proof[name], self.variables) for name in _present(proof, ("features", "potentials"))}
        super().__init__(data, piece.values)

    def _check_factors(self) -> None:
        """Refuse unless 0 <= r <= q <= 1 on the whole piece."""
        _need(len(self.factors) in (1, 2), "a proof has one function or two")
        q, r = self.factors[0], self.factors[-1]
        _need(0 <= r <= q <= 1, "the factors lie between 0 and 1, and the second is not above the first")


class RateOnPiece(FunctionsOnPiece):
    """The inequalities on one piece."""

    def __init__(self, certificate: dict, proof: dict) -> None:
        """Make all sums, and keep their remainders for the tests of semidefiniteness."""
        parameters = parameters_of(certificate["parameters"])
        piece = piece_of(parameters, steps_of(proof["steps"]), list(scale_of(certificate)))
        super().__init__(certificate, proof, piece)
        self.remainders: list[Remainder] = []
        self.settled(proof["multipliers"])

    def _run(self) -> Run:
        return DeferredRun(self.problem, self.variables, self.remainders)

    def multiples(self, name: str, choices: Sequence[int]) -> Iterator[tuple[Scalar, Scalar, Scalar]]:
        """Proved multiples of D or of an error: in the start, in the floor, and in the first value of the bound.

        Each function takes the charge of one choice.  A charge is never negative.
        With one function, V has come only the share 1 - q^k of the way to its limit.
        """
        count = len(self.factors)
        below, *others = (remainder.charged.get(name, Fraction(0)) for remainder in self.remainders)
        start = sum(others[:count], Fraction(0))
        gains = [others[count * (1 + choice) + k] for k, choice in enumerate(choices)]
        if self.take != "last":
            yield start + below, gains[0], start + below + gains[0]
            return
        limits = [_limit(gain, factor) for gain, factor in zip(gains, self.factors, strict=True)]
        if count == 1:
            yield start, below + limits[0], start + below
            return
        q, r = self.factors
        for share in (1, limits[0] and (q - r) / (1 - r)):  # the first is larger, and its sign is easier to see
            floor = below + share * limits[0] + limits[1]
            yield start, floor, start + floor


def _limit(gain: Fraction, factor: Fraction) -> Fraction:
    """gain/(1 - factor), the limit of a function that gains so much in every round."""
    _need(not gain or factor != 1, "with the factor 1, what a round adds has no limit")
    return gain and gain / (1 - factor)


def _check_bound(bound: dict, rate: RateOnPiece) -> None:
    """Refuse unless the stated bound is at least the proved one on the whole piece, letter by letter.

    Both are affine in q^k or in 1/k.  So it is enough to compare their limits, and their starts or their first values.
    """
    values = rate.piece.values
    factor = value_of(bound["factor"], values)
    _need(is_shown(1 - factor), "the factor is at most 1")
    slower = factor - rate.factors[0]
    _need(is_shown(slower) if rate.take == "last" else not slower, "the multipliers prove a larger factor")

    errors = [name for name in ERRORS if rate.problem.constants.get(name)]
    letters = ["D", *errors, rate.problem.operators.letter, SQUARED_NOISE]
    all_choices = itertools.product(range(len(rate.laws)), repeat=len(rate.factors))
    for name, choices in itertools.product(letters, all_choices):
        start = value_of(bound["start"].get(name, "0"), values)
        floor = value_of(bound["floor"].get(name, "0"), values)
        _need(not slower or is_shown(start), "a start that may be negative needs the factor of the proof")
        is_proved = any(_is_above(start, floor, *proved) for proved in rate.multiples(name, choices))
        _need(is_proved, f"the multipliers do not prove the bound's multiples of {name}")


def _is_above(start: Scalar, floor: Scalar, proved_start: Scalar, proved_floor: Scalar, proved_first: Scalar) -> bool:
    """Whether a stated start and floor are shown to give at least the proved bound, for every k."""
    if not is_shown(floor - proved_floor):
        return False
    return is_shown(start - proved_start) or is_shown(start + floor - proved_first)


def check_pieces(certificate: dict, statement: Scaled) -> list[RateOnPiece]:
    """The inequalities of all pieces.  Refused unless these cover the region, and each proves the bound."""
    fields = ("steps", *PROOF, "bases", *["potentials"] * bool(statement.subject.problem.tau))
    proofs = [_keys(piece, fields, "a piece") for piece in _list(certificate["pieces"], "pieces")]
    _need(1 <= len(proofs) <= MAX_PIECES, f"a proof has 1 to {MAX_PIECES} pieces")
    _need(covers([steps_of(proof["steps"]) for proof in proofs]), "the pieces do not cover the region")
    rates = []
    for proof in proofs:
        rate = RateOnPiece(certificate, proof)
        if statement.scaling and rate.summed:
            _need(rate.summed.layout == statement.scaling.layout, "on a piece, a field plays another part in the round")
        _check_bound(certificate["bound"], rate)
        statement.subject.problem.used |= rate.problem.used
        check_remainders(rate.remainders, proof["bases"], rate.piece)
        rates.append(rate)
    return rates
