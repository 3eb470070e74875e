"""An independent checker of theorems for all parameters: standard library and the checker of rates, no solver.

The certificate is that of a rate, with formulas in place of numbers.  For all parameters of a region it states

    E measure(round k) <= factor^(k - lag) * start + floor      for k >= lag, or
    the mean of E measure over k rounds <= start/k + floor      for k >= 1,

where start and floor are sums of D and of the constants of noise and heterogeneity, each times a formula.
The checker sees that all formulas scale with L (units.py), and that the pieces cover the region (region.py).  On each
piece it runs the scripts itself, on rational functions whose denominators keep their sign (scalars.py).  It adds up
the inequalities of rate_checker.py, and shows that what is left is semidefinite on the whole piece (matrices.py).
These conditions differ from those at numbers, so that none divides by L - mu or by n - 1:

    pair i j        that of smooth convex functions, whatever mu is; or that of smooth nonconvex ones
    strong i j      f_i >= f_j + <g_j, x_i - x_j> + mu/2 |x_i - x_j|^2
    across i j      a pair at two different workers, and "strong across" likewise; where n is a formula, that of any n
    pl i            2 pl (f_i - inf f) <= |mean g_i|^2, at a point that all workers share
    sample bound k l    <mean Z u, mean Z v> - p/n <deviations of u, of v>; the multipliers form a semidefinite matrix.
                    It follows from "sample mean", since a sample has at least one worker: p(1-p)/(n-1) <= p/n
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.formulas import Values, value_of
from verify_rates.proofs_check._checker.algebra.matrices import is_shown_semidefinite, matrix_of
from verify_rates.proofs_check._checker.algebra.region import (
    Parameter,
    Piece,
    covers,
    parameters_of,
    piece_of,
    steps_of,
)
from verify_rates.proofs_check._checker.algebra.scalars import Quotient, Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import DEVIATION, MEAN, Coefficients, Vector, combined
from verify_rates.proofs_check._checker.rates import Rate, _measure_in_words
from verify_rates.proofs_check._checker.sentence import told
from verify_rates.proofs_check._checker.steps.conditions import Run
from verify_rates.proofs_check._checker.steps.every_h import require_scaling
from verify_rates.proofs_check._checker.steps.problem import CONSTANTS, SMOOTH, Problem, _present
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, GRADIENTS, MIXINGS, SAMPLES, Script, sum_up
from verify_rates.proofs_check._checker.steps.summed import Summed
from verify_rates.proofs_check._checker.steps.units import GRADIENT, POINT, VALUE, Units
from verify_rates.proofs_check.checker import (
    Expected,
    Number,
    _keys,
    _list,
    _need,
    _reading,
    _sealed,
)

FORMAT = "verify-rates theorem 1"
FIELDS = "format about parameters problem start steps measure lag take bound pieces sha256".split()  # noqa: SIM905
OPTIONAL_FIELDS = ("coins", "choices", "first", "one matrix", "summed")
WITHOUT_FORMULAS = ("start", "lag", "take", "choices", "one matrix")
OF_A_PIECE = ("steps", "spans", "features", "functions", "multipliers", "bases")
OPTIONAL_FORMULAS = {"pl": 1, "L_sample": 1, "sampled": 0, "consensus": 0, "delta_down": 0, "omega_down": 0, "tau": 0}
OF_THE_PROBLEM = {"mu": 1, "n": 0, "delta": 0, "omega": 0} | OPTIONAL_FORMULAS  # formulas, and their units
ERRORS = ("sigma2", "zeta2_star", "zeta2_sup", "G2", "Delta2")  # the bound is linear in these, and in D
ANY, NONE = "any", "0"  # what is assumed of such a constant, if anything
WORDS = (*GRADIENTS, "prox", *COMPRESSIONS, *MIXINGS, *SAMPLES, "delay")  # those whose units are known
MAX_PIECES = 64

Charges = dict[str, Scalar]  # multiples of D and of the constants


def evaluated(data: object, values: Values) -> object:
    """Nested lists and fields, with the value of every formula."""
    if isinstance(data, dict):
        return {name: evaluated(part, values) for name, part in data.items()}
    if isinstance(data, list):
        return [evaluated(part, values) for part in data]
    return value_of(data, values) if isinstance(data, str) else data


def _script(script: object, values: Values) -> dict[str, object]:
    data = _keys(script, ("calls", "vectors", "forms"), "a script")
    calls = []
    for call in _list(data["calls"], "calls"):
        word, *details = _list(call, "a call")
        _need(word in WORDS, f"a call here must be one of {', '.join(WORDS)}")
        calls.append([word, *(evaluated(detail, values) for detail in details)])
    return {"calls": calls} | {name: evaluated(data[name], values) for name in ("vectors", "forms")}


def scripts_at(scripts: object, values: Values) -> list[dict[str, object]]:
    """Scripts with the value of every formula."""
    return [_script(script, values) for script in _list(scripts, "steps")]


def _at_one_step(certificate: dict, values: Values) -> Values:
    return {**values, "H": Fraction(1)} if "summed" in certificate else values


def check_every_H(certificate: dict, names: Sequence[str]) -> bool:
    """Refuse unless H scales away.  Returns whether the sum W of the weights takes its place."""
    _need({"H", "W"}.isdisjoint(names) and "gamma" in names, "gamma is a parameter, and H and W are none")
    _need(_measure_in_words(certificate) == certificate["about"]["measure"], "it needs a usual measure")
    values = Units(dict.fromkeys((*names, "H", "W"), 0)).values
    start, one = certificate["start"], Fraction(1)

    def summed(H: Scalar, W: Scalar, count: Scalar) -> tuple[Summed, Script]:
        scripts = scripts_at(certificate["steps"], {**values, "H": H, "gamma": values["gamma"] / count})
        steps = [Script(step, len(start), WORDS) for step in scripts]
        return sum_up(steps, start, H, one, W), steps[1]

    is_weighted = summed(values["H"], values["W"], one)[0].is_weighted
    count = values["W" if is_weighted else "H"]
    (any_H, its_round), (at_one, own_round) = summed(values["H"], values["W"], count), summed(one, one, one)
    _need(any_H.fade == at_one.fade, "the factor by which a field fades depends on H or on gamma")
    require_scaling(its_round, own_round, start, count, certificate["problem"]["Delta2"] is not None)
    return is_weighted


# --- units ------------------------------------------------------------------------------------------------------------


def units_of_bound(certificate: dict, units: Units) -> dict[str, int]:
    """The unit that the multiple of D and of each constant must have.  Refused unless the step scales with L."""
    problem = certificate["problem"]
    places = len(certificate["start"])
    steps = scripts_at([*certificate["steps"], *certificate.get("first", [])], _at_one_step(certificate, units.values))
    units.follow(certificate["start"], [Script(step, places, WORDS) for step in steps])
    of_constants = dict.fromkeys(ERRORS, 2 * GRADIENT) | {"D": VALUE if problem["functions"] == "smooth" else POINT}
    if problem["Delta2"] == ANY:
        of_constants["Delta2"] = units.of_errors()
    of_measure = units.of_measure(Script(_script(certificate["measure"], units.values), places, GRADIENTS), places)
    return {name: of_measure - unit for name, unit in of_constants.items() if name == "D" or problem[name] == ANY}


def _check_units(certificate: dict, parameters: dict[str, Parameter]) -> None:
    units = Units({name: parameter.unit for name, parameter in parameters.items()})
    for number, (name, unit, low, highs) in enumerate(parameters.values()):
        for limit in (low, *highs):
            units.require(limit.formula, unit, f"a limit of {name}", list(parameters)[:number])
    problem, bound = certificate["problem"], certificate["bound"]
    for name, unit in OF_THE_PROBLEM.items():
        if problem.get(name) is not None:
            units.require(problem[name], unit, name)
    shares = (*(problem["mixing"] or ()), *certificate.get("coins", ()), certificate.get("summed", "1"))
    for formula in (*shares, bound["factor"]):
        units.require(formula, 0, "a share")
    for formula in certificate["about"]["hyper"].values():
        value_of(formula, units.values)
    needed = units_of_bound(certificate, units)
    for name, formula in (*bound["start"].items(), *bound["floor"].items()):
        _need(name in needed, "the bound has a constant that is not assumed")
        units.require(formula, needed[name], f"the bound's multiple of {name}")


# --- one piece --------------------------------------------------------------------------------------------------------


def _problem(stated: dict, values: Values) -> dict[str, object]:
    """As the checker of rates reads it.  There mu is left out, and so is n."""
    _need(stated["functions"] in SMOOTH, "a theorem is about smooth functions")
    problem: dict[str, object] = dict.fromkeys(CONSTANTS)
    problem |= {"functions": stated["functions"], "L": "1", "mu": "0", "n": "any"}
    problem |= {name: evaluated(stated[name], values) for name in ("delta", "omega", "mixing")}
    for name in ERRORS:
        _need(stated[name] in (None, ANY, NONE), f"{name} is '{ANY}', '{NONE}' or null")
        problem[name] = "1" if stated[name] == ANY else stated[name]
    _need(stated["delta"] is None or stated["omega"] is None, "a compressor has delta or omega")
    given = {name: value_of(stated[name], values) for name in OPTIONAL_FORMULAS if stated.get(name) is not None}
    if downlink := {name: given[f"{name}_down"] for name in ("delta", "omega") if f"{name}_down" in given}:
        _need(len(downlink) == 1, "a downlink has delta or omega")
        problem["downlink"] = downlink
    problem |= {name: given[name] for name in ("pl", "L_sample", "tau") if name in given}
    if "picked" in stated and "tau" in given:  # without tau, the choices spell out what is picked
        _need(stated["picked"] == ["delays"], "an adversary picks only delays, up to tau")
        problem["picked"] = stated["picked"]
    if "consensus" in given:
        problem["consensus"] = [given["consensus"], "1"]  # it is that of a whole round
    return problem


def _count(formula: str, values: Values, what: str) -> Fraction:
    """A number of workers.  A formula stands for its whole values."""
    count = value_of(formula, values)
    _need(count >= 1 and (isinstance(count, Quotient) or count.denominator == 1), f"{what} is a number of workers")
    return cast(Fraction, count)


class _Run(Run):
    """The sum of one inequality.  It leaves its matrices and its charges with the proof."""

    def __init__(self, problem: Problem, proof: _Proof) -> None:
        super().__init__(problem)
        self.proof = proof

    def _across(self, w: Fraction, i: int, j: int) -> None:
        """Where n is a formula, it is the condition for any number of workers.  For one it is a pair."""
        n = self.problem.n
        self.problem.n = None if isinstance(n, Quotient) else n
        super()._across(w, i, j)
        self.problem.n = n

    def _new_sample(self, p: Number) -> None:
        """Its conditions hold for p = 0 and p = 1 too."""
        with self.proof.box.inside():
            super()._new_sample(p)

    def _blocks(self) -> Iterator[list[tuple[Number, dict]]]:
        """Where means and deviations have no column in common, each is shown to be semidefinite without its weight."""
        for sides in super()._blocks():
            (_, of_means), (_, of_deviations) = sides
            are_apart = set(of_means.values()).isdisjoint(of_deviations.values())
            yield [(1, of_means), (1, of_deviations)] if are_apart else sides

    def _sample_bound(self, w: Fraction, first: int, second: int) -> None:
        u, Zu, v, Zv, p, follows = self._of_one_sample(first, second)
        _need(follows and self.problem.sampled, "this needs a sample of a fixed size that comes after both vectors")
        both = self._entry(w, ("sample", self.sample_of[first][0]), first, second)
        self.product(both, Zu, Zv, (MEAN,))
        self.product(-both * p / cast(Fraction, self.problem.n), u, v, (DEVIATION,))

    def condition(self, w: Fraction, name: str, *numbers: int) -> None:
        if name == "sample bound":
            self._sample_bound(w, *numbers)
            return
        plain = {"strong": "pair", "strong across": "across"}.get(name)
        if plain is None:
            super().condition(w, name, *numbers)
            return
        _need(self.problem.convex, "nonconvex functions are not strongly convex")
        smooth, self.problem.curvatures = self.problem.curvatures, [(cast(Fraction, self.proof.mu), None)]
        super().condition(w, plain, *numbers)
        self.problem.curvatures = smooth

    def _multiplier(self, written: object) -> Fraction:
        return cast(Fraction, value_of(written, self.proof.values))

    def settle(self, multipliers: object, what: str) -> tuple[Number, Number]:
        self.add_conditions(multipliers, what)
        self.proof.forms.append((what, self.forms()))
        charges = {name: w for name, w in self.charged.items() if name == "D" or self.problem.constant(name)}
        self.proof.charges.append(defaultdict(Fraction, charges))
        return 0, 0


class _Proof(Rate):
    """The inequalities on one piece.  Their numbers are functions on its box."""

    takes_delay = True

    def __init__(self, certificate: dict, data: dict, piece: Piece) -> None:
        self.box = piece.box
        self.values = values = piece.values | piece.variables
        self.forms: list[tuple[str, dict[int, dict]]] = []  # of each inequality: by block, and multipliers from -1 down
        self.charges: list[Charges] = []
        stated = certificate["problem"]
        read = {name: certificate[name] for name in _present(certificate, WITHOUT_FORMULAS)}
        read |= {name: evaluated(data[name], values) for name in ("spans", "functions")}
        of_steps = _at_one_step(certificate, piece.values)
        read |= {name: scripts_at(certificate[name], of_steps) for name in _present(certificate, ("steps", "first"))}
        if "summed" in certificate:
            read["summed"] = ["1", value_of(certificate["summed"], piece.values)]
        read |= {name: evaluated(certificate[name], piece.values) for name in _present(certificate, ("coins",))}
        read["lag"] = evaluated(read["lag"], piece.values)
        read["measure"] = _script(certificate["measure"], piece.values)
        read |= {name: _script(data[name], values) for name in _present(data, ("features", "potentials"))}
        super().__init__(read | {"problem": _problem(stated, piece.values)})
        self.mu = value_of(stated["mu"], piece.values)
        _need(self.mu >= 0 and (self.problem.convex or not self.mu), "it needs mu >= 0, and convex functions for a mu")
        self.problem.n = _count(stated["n"], piece.values, "n")
        if stated.get("sampled") is not None:
            self.problem.sampled = _count(stated["sampled"], piece.values, "sampled")
            _need(self.problem.sampled <= self.problem.n, "at most n workers are sampled")

    def _run(self) -> Run:
        return _Run(self.problem, self)

    def _outcomes(self, coins: list | None) -> list[tuple[Fraction, list[Script]]]:
        if coins is None:
            return super()._outcomes(None)
        are_shares = all(p >= 0 for p in coins) and sum(coins) == 1
        _need(are_shares, "the probabilities must not be negative, and have the sum 1")
        return [(p, [step]) for p, step in zip(coins, self.steps, strict=True)]

    def _check_shape(self) -> None:
        _need(self.first_rounds <= (self.take == "last"), "only the last state may have a first round, and only one")
        is_short = self.lag <= 1 and len(self.outcomes) == 1
        _need(is_short or not self.problem.consensus, "matrices that change go with the lag 0 or 1, and with no coins")
        if self.take != "last":
            super()._check_shape()
            return
        _need(len(self.factors) in (1, 2), "a proof has one function or two")
        q, r = self.factors[0], self.factors[-1]
        _need(0 <= r <= q <= 1, "the factors lie between 0 and 1, and the second is not above the first")

    def _inside(self, places: Sequence[Vector]) -> None:
        """The pivots are numbers where they can be, since the spans must not collapse anywhere."""
        start = {k: Fraction(c) for k, c in enumerate(self.start)}
        for side, span in enumerate(([start, *self.spans[MEAN]], self.spans[DEVIATION])):
            pivots: dict[int, Coefficients] = {}
            for direction in span:
                if row := _reduced(direction, pivots):
                    numbers = [k for k, c in row.items() if not isinstance(c, Quotient)]
                    pivots[min(numbers or row)] = row
            for k in {k for v in places for k in v[side]}:
                move = {j: v[side][k] for j, v in enumerate(places) if k in v[side]}
                _need(not _reduced(move, pivots), "a round leaves the stated spans")

    def add_up(self, multipliers: object) -> None:
        """Make the sums: above, the start of each function, and the descents."""
        data = _keys(multipliers, ("above", "start", "descent"), "multipliers")
        self.above(data["above"])
        for k, rows in enumerate(_list(data["start"], "start", len(self.factors))):
            self.at_start(k, rows)
        for k, rows in enumerate(_list(data["descent"], "descent", len(self.factors) * len(self.laws))):
            choice, function = divmod(k, len(self.factors))
            self.descent(function + 1, rows, choice)

    def bounds(self, name: str, choices: Sequence[int]) -> Iterator[tuple[Scalar, Scalar, Scalar]]:
        """Proved multiples of a constant: in the start, in the floor, and in the first value of the bound.

        Each function takes the charge of one choice.
        A charge is never negative.  With one function, V has come only the share 1 - q^k of the way to its limit.
        """
        count = len(self.factors)
        below, *others = (charges[name] for charges in self.charges)
        start = sum(others[:count], Fraction(0))
        gains = [others[count * (1 + choice) + k] for k, choice in enumerate(choices)]
        if self.take != "last":
            yield start + below, gains[0], start + below + gains[0]
            return
        limits = [gain and gain / (1 - q) for gain, q in zip(gains, self.factors, strict=True)]
        if count == 1:
            yield start, below + limits[0], start + below
            return
        q, r = self.factors
        for share in (1, limits[0] and (q - r) / (1 - r)):  # the first is larger, and its sign is easier to see
            floor = below + share * limits[0] + limits[1]
            yield start, floor, start + floor


def _reduced(row: Coefficients, pivots: Mapping[int, Coefficients]) -> Coefficients:
    row = combined([(1, row)])
    for k, known in pivots.items():
        if k in row:
            row = combined([(1, row), (-row[k] / known[k], known)])
    return row


def sums_of(certificate: dict, data: dict) -> tuple[Piece, _Proof]:
    """One piece, and its inequalities as the checker reads them."""
    piece = piece_of(parameters_of(certificate["parameters"]), steps_of(data["steps"]))
    proof = _Proof(certificate, data, piece)
    proof.add_up(data["multipliers"])
    return piece, proof


def _check_piece(certificate: dict, data: dict) -> None:
    piece, proof = sums_of(certificate, data)
    _check_bound(certificate["bound"], piece, proof)
    check_forms(proof.forms, data["bases"], piece)


def check_forms(sums: Sequence[tuple[str, dict[int, dict]]], bases: object, piece: Piece) -> None:
    """Refuse unless every form of every inequality is semidefinite on the whole piece."""
    rows = (_list(row, "a basis", 3) for row in _list(bases, "bases"))
    ways = {(inequality, block): way for inequality, block, way in rows}
    for number, (what, forms) in enumerate(sums):
        for block, form in forms.items():
            is_semidefinite = is_shown_semidefinite(matrix_of(form)[1], ways.get((number, block)), piece)
            _need(is_semidefinite, f"a Gram form of the inequality {what!r} is not shown to be positive semidefinite")


def _check_bound(bound: dict, piece: Piece, proof: _Proof) -> None:
    """Both bounds are affine in q^k or 1/k, so it is enough to compare their first values and their limits."""
    factor = value_of(bound["factor"], piece.values)
    _need(is_shown(1 - factor), "the factor is at most 1")
    slower = factor - proof.factors[0]
    _need(is_shown(slower) if proof.take == "last" else not slower, "the multipliers prove a larger factor")
    all_choices = itertools.product(range(len(proof.laws)), repeat=len(proof.factors))
    for name, choices in itertools.product(("D", *ERRORS), all_choices):
        start, floor = (value_of(bound[part].get(name, "0"), piece.values) for part in ("start", "floor"))
        _need(not slower or is_shown(start), "a start that may be negative needs the factor of the proof")
        is_proved = any(
            is_shown(floor - own_floor) and (is_shown(start - own_start) or is_shown(start + floor - first))
            for own_start, own_floor, first in proof.bounds(name, choices)
        )
        _need(is_proved, f"the multipliers do not prove the bound's multiples of {name}")


def check_theorem(certificate: dict, expected: Expected = None) -> str:
    """The proved sentence; Refused if the certificate does not prove it, or states something else than expected."""
    _sealed(certificate, [*FIELDS, *_present(certificate, OPTIONAL_FIELDS)], FORMAT, "a certificate of a theorem")
    about = _keys(certificate["about"], ("method", "hyper", "measure"), "about")
    formulas = [name for name in OF_THE_PROBLEM if name not in OPTIONAL_FORMULAS]
    formulas += _present(certificate["problem"], (*OPTIONAL_FORMULAS, "picked"))
    problem = _keys(certificate["problem"], ("functions", "mixing", *formulas, *ERRORS), "the problem")
    bound = _keys(certificate["bound"], ("factor", "start", "floor"), "bound")
    of_a_piece = (*OF_A_PIECE, *["potentials"] * ("tau" in problem))
    pieces = [_keys(piece, of_a_piece, "a piece") for piece in _list(certificate["pieces"], "pieces")]
    _need(1 <= len(pieces) <= MAX_PIECES, f"a proof has 1 to {MAX_PIECES} pieces")
    stated = {**about, **problem, "factor": bound["factor"], "take": certificate["take"]}
    for key, value in (expected or {}).items():
        own = str(stated.get(key, "nothing"))
        _need(own == str(value), f"it states {key} = {own}, not {value}")
    with _reading("the certificate"):
        parameters = parameters_of(certificate["parameters"])
        _need(covers([steps_of(piece["steps"]) for piece in pieces]), "the pieces do not cover the region")
        _check_units(certificate, parameters)
        is_weighted = "summed" in certificate and check_every_H(certificate, list(parameters))
        for piece in pieces:
            _check_piece(certificate, piece)
        return told(certificate, list(parameters.values()), is_weighted)
