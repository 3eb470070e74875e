"""A claim as a rate with formulas for its parameters, in the form that the prover takes:

    error after k rounds <= factor^k * start + floor,   or in the mean  start/k + floor.

Start and floor are linear in the sizes: the initial error, the noise, the heterogeneity and the like.  ``read`` writes
out the claim's definitions, splits its bound in this way, gives each parameter a range, and sets L = 1 after it has
seen that the formulas scale.  A count, such as H or tau, has a given value or stays a letter.  For every H at once, a
round counts as one step of size gamma*H.  The result is a list of parts that together cover the region of parameters.

Whatever is left out here, such as a condition, makes the statement stronger.  Where the parts assume more than the
claim, the ``ClaimInParts`` says so.
"""

import typing
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

import sympy as sp

from verify_rates.checks._base.ignored_symbols import LIMITS, free_names, letters_of
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.stated_ranges import FAR, excludes
from verify_rates.checks._by_theorem.assumptions import NONCONVEX, Sizes
from verify_rates.checks._by_theorem.parts import SUMMED, Bound, Part, Terms
from verify_rates.checks._by_theorem.signs import GAMMA, PICKS, Condition, Signs, is_root, is_small
from verify_rates.checks._by_worst_case.every_n import JENSEN, STARTS
from verify_rates.checks._by_worst_case.question import STARTS_AT_ONE, initial_of
from verify_rates.checks._by_worst_case.scope import SQUARES
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    STEP_SIZE,
    NoProof,
    Parameter,
    Range,
    substituted,
    symbol,
)
from verify_rates.theory._notation.claim_parser import parse, parse_condition
from verify_rates.theory._notation.paper_notation import asks_for_whole_rounds
from verify_rates.theory._symbolic.reachable.invariants import period
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._tightness.means import MEANS_AFTER_STEPS
from verify_rates.theory.claims import COMPRESSORS, CONTRACTION, Claim, letters_in

N, L, H = symbol("N"), symbol("L"), symbol("H")
ERRORS = (Letter.SIGMA2, Letter.ZETA2_STAR, Letter.ZETA2_SUP, Letter.G2, Letter.DELTA2)
OF_THE_PROBLEM = {"n": Range.RECIPROCAL, "mu": Range.SHARE, "delta": Range.SHARE, "omega": Range.ODDS}
OF_THE_PROBLEM |= dict.fromkeys(("noise_growth", "dissimilarity"), Range.ODDS)
SHARE = "sampled_share"  # with a sample of a fixed size, n is that size over this
OF_A_SAMPLE = {SHARE: Range.SHARE, "sampled": Range.RECIPROCAL}
OF_THE_METHOD = {"beta": Range.COMPLEMENT, "p": Range.SHARE, "tau": Range.RECIPROCAL}  # others are positive
IN_WORDS = {Range.COMPLEMENT: "0 <= {} < 1", Range.SHARE: "0 < {} <= 1", Range.ODDS: "{} > 0"}
UNITS = {STEP_SIZE: -1, "L": 1, "mu": 1}  # the powers of L with which they grow; all other parameters have none
COUNTS = {"H": (2, 4, 8), "tau": (1, 2, 4)}  # the values that are tried one by one
LEAST = {"H": 1, "tau": 0}  # a proof for every value of a count leaves out this one
HALF_OF_H = Parameter("half_H", Range.RECIPROCAL)
SOME_COUNT = 2
RADIUS = Parameter("s", Range.COMPLEMENT)  # of the mixing matrix's spectrum: the root of rho
LOSS = Parameter("loss", Range.COMPLEMENT)  # the root of 1 - delta
SOME_NUMBER = 0.25
JUST_OUTSIDE = 1e-12  # of a range
NEVER_ZERO = (STEP_SIZE, "L", "N", "n", "delta")

Numbers = Mapping[str, sp.Expr]


class ClaimInParts(NamedTuple):
    """The parts that cover a claim at some values of its whole numbers.

    Attributes
    ----------
    ranges : the ranges that the parts assume and the claim does not state, in words.
    further : what they assume although the claim allows more, so that they do not cover all of it.
    steps_per_round : a number, or the letter H.
    has_every_n : whole rounds are all the runs that the claim is about.
    scaled : the bound with L, for each size; empty if the claim is about L = 1.
    """

    parts: list[Part]
    ranges: list[str]
    further: list[str]
    steps_per_round: sp.Expr
    has_every_n: bool
    scaled: Mapping[Letter, list[sp.Expr]]


def _refuse_unless(condition: object, reason: str) -> None:
    if not condition:
        raise NoProof(reason)


def _names(*expressions: sp.Expr) -> set[str]:
    return {one.name for one in sp.Tuple(*expressions).free_symbols}


def _may_jump_at_zero(expression: sp.Expr) -> bool:
    """A proof takes its parameters as positive, and reaches a face such as omega = 0 by continuity."""
    powers = (power for power in expression.atoms(sp.Pow) if power.base == 0)
    return not _names(*expression.atoms(sp.ceiling, sp.floor), *powers) <= {*NEVER_ZERO, *COUNTS}


def unit_of(expression: sp.Expr) -> sp.Expr | None:
    """The power of L with which it grows; None if its terms grow differently."""
    if not expression.args:
        return sp.Integer(UNITS.get(str(expression), 0))
    units = [unit_of(part) for part in expression.args]
    if None in units:
        return None
    if expression.is_Mul:
        return sp.Add(*units)
    if expression.is_Pow and expression.exp.is_Rational:
        return units[0] * expression.exp
    if expression.is_Add or isinstance(expression, (*PICKS, sp.Abs)):
        own = {unit for unit, part in zip(units, expression.args, strict=True) if part != 0}
        return own.pop() if len(own) == 1 else None
    return None if any(units) else sp.S.Zero


def has_form_of_a_rate(claim: Claim) -> bool:
    """Whether a rate has the claim's class, start and take.  The bound is looked at later."""
    setting = claim.setting
    start = STARTS.get(setting.functions)
    if claim.check or claim.not_checkable or claim.relation != "<=" or claim.free or claim.partial or not start:
        return False
    if claim.measure == CONTRACTION or letters_in(claim.measure) or setting.objective is not None:
        return False
    initial = initial_of(claim)
    is_taken = claim.take in ("last", "mean", MEAN_OF_ROUNDS, "best") or (claim.take, claim.measure, initial) == JENSEN
    is_taken = is_taken or (claim.take == "run" and claim.measure in MEANS_AFTER_STEPS)
    return is_taken and (setting.per_worker or setting.n == 1) and initial in (start, STARTS[NONCONVEX])


def _class_of(claim: Claim) -> str:
    """A bound in f(x_0) - f* is proved for all smooth functions.  Strongly convex ones meet the PL condition."""
    return NONCONVEX if initial_of(claim) == STARTS[NONCONVEX] else claim.setting.functions


def _relations(claim: Claim) -> list[sp.Rel]:
    parts = (part for text in claim.when for part in sp.And.make_args(parse_condition(text)))
    return [part for part in parts if part.is_Relational]


def _fixed_by_conditions(claim: Claim) -> dict[str, sp.Expr]:
    """As by ``delta == 1`` or ``mu == L/4``."""
    equations = (one.args for one in _relations(claim) if isinstance(one, sp.Eq))
    fixed = {
        name.name: substituted(value, {"L": L})
        for name, value in equations
        if name.is_Symbol and _names(value) <= {"L"}
    }
    return {name: value for name, value in fixed.items() if name not in (*claim.lets, "N")}


def numbers_of(claim: Claim) -> tuple[str, dict[str, sp.Expr]]:
    """A count such as H, and the parameters of the method that keep one value although they may vary.

    Those are further whole numbers, what the claim never mentions, and what its domain gives one value.
    """
    hyper = get_method(claim.method).hyper
    kinds = typing.get_type_hints(hyper)
    points = (*claim.grid, *claim.runs)
    single = {name: own[0] for name, own in claim.domain.items() if isinstance(own, list) and len(own) == 1}
    varying = letters_of(claim).union(claim.domain, *points) - single.keys()
    free = [name for name in hyper._fields if name not in (STEP_SIZE, *claim.lets, *_fixed_by_conditions(claim))]
    count = next((name for name in COUNTS if name in free and name in varying), "")
    numbers = {}
    for name in free:
        if name != count and (name not in varying or kinds.get(name) is not float):
            value = next((point[name] for point in (single, *points, hyper._field_defaults) if name in point), None)
            if not isinstance(value, (int, float)):
                raise NoProof(f"{name} has no number")
            numbers[name] = sp.Rational(str(+value))
    return count, numbers


def _has_sample(claim: Claim) -> bool:
    """Whether the claim is about so many drawn workers.  Its bound need not name their number."""
    names = letters_of(claim).union(claim.lets, claim.domain, *claim.grid, *claim.runs)
    return "sampled" in names and "sampled" not in get_method(claim.method).hyper._fields


class _Texts:
    """The claim's formulas without its definitions, in terms of the step size."""

    def __init__(self, claim: Claim, numbers: Numbers) -> None:
        self.claim = claim
        self.hyper = get_method(claim.method).hyper._fields
        self.step_sizes = [name for name in self.hyper if STEP_SIZE in (name, claim.lets.get(name))]
        if self.step_sizes and STEP_SIZE not in self.hyper:  # the method has another name for it
            self.hyper += (STEP_SIZE,)
        self.taken = {*self.hyper, *OF_THE_PROBLEM, *SQUARES, "L", "rho", "N"}
        self.known = {**_fixed_by_conditions(claim), **numbers}
        if claim.setting.n != "any":
            self.known["n"] = sp.Integer(claim.setting.n)
        if _has_sample(claim):
            self._draw_workers()
        _refuse_unless(self.known.get("L", 1) == 1, "the claim is about one value of L")
        self.is_scaled = "L" not in self.known
        self.known = {name: substituted(value, self.known) for name, value in self.known.items()}
        for name, text in claim.lets.items():
            self.known[name] = self.read(parse(text))
        of_problem = {"L", "N", "t", "rho", "pl", "mixing", *OF_THE_PROBLEM, *SQUARES, *LIMITS}
        _refuse_unless(STEP_SIZE in self.hyper and of_problem.isdisjoint(self.hyper), "the method's names differ")
        _refuse_unless({"L", "N", *SQUARES}.isdisjoint(claim.lets), "the claim defines L, N or a size")
        _refuse_unless("t" not in _names(*self.known.values()), "the claim has a schedule")
        others = letters_of(claim) & {*SQUARES, *LIMITS} - {*ERRORS, "V0", self.start} - free_names(claim)
        _refuse_unless(not others, f"a rate does not know {min(others, default='')}")
        self._free_step_size()

    def _draw_workers(self) -> None:
        """The size of the sample and its share are parameters, so the size runs from 1 to n."""
        claim = self.claim
        _refuse_unless(SHARE not in {*letters_of(claim), *claim.lets, *self.hyper}, f"the claim uses the name {SHARE}")
        _refuse_unless("n" not in {*self.known, *claim.lets}, "a sample needs any number of workers")
        self.taken |= OF_A_SAMPLE.keys()
        if "sampled" in claim.lets:
            self.known["sampled"] = self.read(parse(claim.lets["sampled"]))
        size = self.known.get("sampled", symbol("sampled"))
        _refuse_unless(size.is_Integer or size == symbol("sampled"), "the size of the sample is a formula")
        self.known["n"] = size / symbol(SHARE)

    @property
    def start(self) -> str:
        return STARTS_AT_ONE[STARTS[_class_of(self.claim)]]

    def read(self, expression: sp.Expr) -> sp.Expr:
        """Parameters and sizes get the symbols of a statement, which are positive.  A free letter has any sign."""
        _refuse_unless(not _may_jump_at_zero(expression), "a formula may jump where a parameter is 0")
        own = {name: symbol(name) for name in (*self.taken, *self.claim.unknown_constants)}
        value = substituted(expression, own | self.known)
        _refuse_unless(is_small(value), "a formula is too long")
        return value

    def _free_step_size(self) -> None:
        """Solve ``gamma = c*G`` for the free constant c, or ``gamma = G*N^a`` for N."""
        step_size = self.known.get(STEP_SIZE, GAMMA)
        free = sorted((one for one in step_size.free_symbols if one.name not in self.taken), key=str)
        for letter in [N] if step_size.has(N) else free:
            rest, own = sp.factor_terms(step_size).as_independent(letter, as_Add=False)
            base, power = own.as_base_exp()
            if base == letter and power.is_Rational and (power == 1 or letter == N):
                solved = {letter.name: (GAMMA / rest) ** (1 / power)}
                self.known = {name: substituted(value, solved) for name, value in self.known.items()}
                self.known |= solved | {STEP_SIZE: GAMMA}
                return

    def conditions(self) -> Iterator[Condition]:
        for relation in _relations(self.claim):
            if not isinstance(relation, sp.Eq):
                larger, smaller = self.read(relation.gts), self.read(relation.lts)
                yield Condition(larger - smaller, relation.rel_op in ("<", ">"))

    def multiples(self) -> dict[Letter, sp.Expr]:
        """The multiple of each size in the bound."""
        bound = self.read(parse(self.claim.bound)).xreplace({symbol(self.start): symbol("V0")})
        sizes = {Letter.D: symbol("V0")} | {letter: symbol(letter) for letter in ERRORS}
        multiples = {letter: bound.diff(size) for letter, size in sizes.items() if bound.has(size)}
        is_linear = not any(multiple.has(*sizes.values()) for multiple in multiples.values())
        _refuse_unless(is_linear and bound.xreplace(dict.fromkeys(sizes.values(), 0)) == 0, "the bound is not linear")
        return multiples

    def sizes(self) -> Sizes:
        """A constant that the claim names may have any value.  One that it does not name bounds nothing."""
        setting = self.claim.setting
        named = letters_of(self.claim) | ({Letter.SIGMA2} if setting.noise else set())
        _refuse_unless(setting.noise or Letter.SIGMA2 not in named, "the claim has no noise, but names it")
        named = named - {Letter.DELTA2} | ({Letter.DELTA2} if setting.compressor == "absolute" else set())
        _refuse_unless(all(self.known.get(letter, 0) == 0 for letter in SQUARES), "the claim fixes a size")
        bounded = {str(letter) for letter in ERRORS if letter in named}
        zero = bounded & self.known.keys()
        if not setting.noise:
            zero.add(Letter.SIGMA2)
        if setting.shared_minimiser or setting.n == 1 or Letter.ZETA2_SUP in zero:
            zero.add(Letter.ZETA2_STAR)
        return Sizes(frozenset(bounded - zero), frozenset(zero))

    def assumed(self) -> dict[str, object]:
        """The arguments of a question that asks for all of the claim's problems."""
        bounded, zero = self.sizes()
        assumed: dict[str, object] = {Letter.ZETA2_STAR: None, **dict.fromkeys(bounded, 1), **dict.fromkeys(zero, 0)}
        if _class_of(self.claim) == NONCONVEX:
            del assumed[Letter.ZETA2_STAR]
        measure = MEANS_AFTER_STEPS[self.claim.measure] if self.claim.take == "run" else self.claim.measure
        return assumed | {"functions": _class_of(self.claim), "measure": measure}


def _bound(texts: _Texts, steps_per_round: sp.Expr) -> tuple[sp.Expr, Terms, Terms]:
    """The factor, the start and the floor."""
    multiples = texts.multiples()
    if "N" in texts.known:
        _refuse_unless(texts.claim.take != "last" and Letter.D in multiples, "the step size depends on N")
        return sp.S.One, {Letter.D: multiples.pop(Letter.D) * texts.known["N"] / steps_per_round}, multiples
    falling = sp.Dummy(positive=True)  # 1/k, or factor^k
    factor, replacements = sp.S.One, {N: steps_per_round / falling}
    if texts.claim.take == "last":
        powers = [power for power in sp.Tuple(*multiples.values()).atoms(sp.Pow, sp.exp) if power.exp.has(N)]
        _refuse_unless(len(powers) == 1, "the bound of the last state has no single factor")
        base, exponent = powers[0].base, powers[0].exp
        per_round = exponent.diff(N) * steps_per_round
        _refuse_unless(not sp.Tuple(base, per_round).has(N), "the bound of the last state has no single factor")
        factor = base**per_round
        replacements = {powers[0]: base ** exponent.xreplace({N: 0}) * falling}
    start, floor = {}, {}
    for letter, multiple in multiples.items():
        line = multiple.xreplace(replacements)
        start[letter] = line.diff(falling)
        floor[letter] = line.xreplace({falling: 0})
        _refuse_unless(not sp.Tuple(start[letter], floor[letter]).has(N, falling, sp.nan, sp.zoo), "no form of a rate")
    start, floor = ({letter: term for letter, term in terms.items() if term != 0} for terms in (start, floor))
    return factor, start, floor


def read(claim: Claim, numbers: Numbers, name: str) -> ClaimInParts:
    """With these values of some parameters of the method.  NoProof if the claim is no such rate.

    A count without a value stays a letter, above its least value.
    """
    texts = _Texts(claim, numbers)
    method = get_method(claim.method)
    values = {field: texts.read(symbol(field)) for field in texts.hyper}
    counts = {field for field in COUNTS if values.get(field) == symbol(field)}
    sample = {field: int(value) if value.is_Integer else SOME_NUMBER for field, value in values.items()}
    sample = {field: sample[field] for field in method.hyper._fields}
    hyper = method.hypers(**sample | dict.fromkeys(counts, SOME_COUNT))
    words = check_kinds(method, hyper, period(method, hyper))
    steps_per_round = H if "H" in counts else sp.Integer(period(method, hyper))
    factor, start, floor = _bound(texts, steps_per_round)
    conditions = list(texts.conditions())
    used = _names(factor, *start.values(), *floor.values(), *values.values(), *(one.value for one in conditions))

    of_problem = ["n", *({COMPRESSORS.get(claim.setting.compressor, "")} & OF_THE_PROBLEM.keys())]
    of_problem += claim.setting._growths
    if claim.setting.functions != NONCONVEX and "mu" in {*used, *texts.known}:
        of_problem.append("mu")
    values |= {field: texts.read(symbol(field)) for field in of_problem}
    ranges = {field: OF_THE_PROBLEM[field] for field in of_problem}
    if _has_sample(claim):
        values["sampled"] = texts.read(symbol("sampled"))
        ranges |= OF_A_SAMPLE
    ranges |= {field: OF_THE_METHOD.get(field, Range.ODDS) for field in texts.hyper if field != STEP_SIZE}
    if "H" in counts:
        ranges["H"] = Range.RECIPROCAL
    further = []
    if "gossip" in words:
        further += ["symmetric mixing matrices that each meet rho"] * (not claim.setting.one_matrix)
        _refuse_unless("rho" not in free_names(claim), "the claim's rho is not that of the mixing matrix")
        radius = sp.sqrt(texts.read(symbol("rho")))
        values["mixing"] = (-radius, radius)
        ranges["rho"] = Range.COMPLEMENT
    parameters = tuple(Parameter(field, own) for field, own in ranges.items() if field not in texts.known)

    known = {STEP_SIZE, "L", *(one.name for one in parameters)}
    needed = _names(factor, *start.values(), *floor.values(), *values.values()) - {*claim.unknown_constants}
    _refuse_unless(needed <= known, f"{min(needed - known, default='')} is no parameter of the method or the problem")
    conditions = [one for one in conditions if _names(one.value) <= known]
    scaled: dict[Letter, list[sp.Expr]] = {}
    if texts.is_scaled:
        conditions = [one for one in conditions if unit_of(one.value) is not None]
        units = UNITS | dict.fromkeys(texts.step_sizes, UNITS[STEP_SIZE])
        shares = [(factor, 0), *((value, units.get(field, 0)) for field, value in values.items() if field != "mixing")]
        shares += [(value, 0) for value in values.get("mixing", ())]
        _refuse_unless(all(unit_of(value) == unit or value == 0 for value, unit in shares), "it does not scale with L")
        scaled = {letter: [terms[letter] for terms in (start, floor) if letter in terms] for letter in Letter}
    if values[STEP_SIZE] == GAMMA:
        del values[STEP_SIZE]
    if "mu" in values and _class_of(claim) == NONCONVEX:
        values["pl"] = values.pop("mu")
    take = Take.LAST if claim.take == "last" else Take.MEAN_OF_STEPS
    if claim.take == MEAN_OF_ROUNDS:
        stride = stride_of(claim.take, method, hyper._asdict())
        _refuse_unless(stride == period(method, hyper), "the method does not repeat after H steps")
        take = Take.MEAN
    bound = Bound(factor, start, floor)
    whole = Part(claim, name, take, parameters, values, texts.assumed(), texts.sizes(), tuple(conditions), bound)
    whole = whole.where("L", sp.S.One)
    assumed_ranges = list(_assumed_ranges(whole, texts.hyper))
    further += _narrower_ranges(whole, texts.hyper)
    whole = _summed(whole) if "H" in counts else whole
    divisor_of_n = texts.read(H) if any(map(asks_for_whole_rounds, claim.when)) else sp.S.One
    has_every_n = steps_per_round == 1 or (divisor_of_n / steps_per_round).is_Integer
    return ClaimInParts(_simplest(whole, texts.hyper), assumed_ranges, further, steps_per_round, has_every_n, scaled)


def _summed(whole: Part) -> Part:
    """The part for every H from 2 on, where a round is one step.

    That step has the size ``gamma H`` and the variance ``sigma2/H``.
    """
    others = sp.Tuple(*(value for name, value in whole.values.items() if name not in ("H", STEP_SIZE)))
    _refuse_unless(not others.has(H, GAMMA), "another parameter depends on H or on the step size")
    values = {**whole.values, "H": sp.S.One, SUMMED: 1 - 1 / H}
    if STEP_SIZE in values:
        values[STEP_SIZE] *= H
    own = whole.bound
    start, floor = (
        {letter: term * H if letter is Letter.SIGMA2 else term for letter, term in terms.items()}
        for terms in (own.start, own.floor)
    )
    part = replace(whole, values=values, bound=Bound(_below_power(own.factor), start, floor))
    if part.bound.factor != own.factor:
        _require_nonnegative_start(part)
    return part.where(STEP_SIZE, GAMMA / H).where("H", 2 * HALF_OF_H.symbol, HALF_OF_H)


def _below_power(factor: sp.Expr) -> sp.Expr:
    """``1 + m (q - 1) <= q^m`` by Bernoulli's inequality.  A theorem's factor is never negative, so neither is q."""
    if not factor.is_Pow or not (factor.exp / H).is_Integer or factor.exp / H < 1:
        return factor
    return 1 + factor.exp * (factor.base - 1)


def _assumed_ranges(whole: Part, hyper: tuple[str, ...]) -> Iterator[str]:
    """The ranges of the method's parameters, and the faces of the problem's that the claim may include."""
    if whole.bounds_noise_by_G2(whole.bound):
        yield "G2 as a bound on the noisy gradients"
    for one in whole.parameters:
        if one.name in hyper and one.name not in COUNTS:
            yield IN_WORDS[one.range].format(one.name)
        face, others = {"mu": (0, "mu > 0"), "rho": (1, "rho < 1")}.get(one.name, (None, ""))
        if others:
            terms = sp.Tuple(*whole.bound.start.values(), *whole.bound.floor.values()).xreplace({one.symbol: face})
            conditions = [(value.xreplace({one.symbol: face}), is_strict) for value, is_strict in whole.conditions]
            signs = Signs([other for other in whole.parameters if other != one])
            is_excluded = any(signs.is_positive(-sp.S.One * v) or (strict and v == 0) for v, strict in conditions)
            if not (is_excluded or terms.has(sp.zoo, sp.nan)):
                yield others


def _narrower_ranges(whole: Part, hyper: tuple[str, ...]) -> Iterator[str]:
    """The ranges of the method's parameters that end before a limit which the claim states, as ``beta >= -1``."""
    for one in whole.parameters:
        if one.name not in hyper or one.name in COUNTS:
            continue
        sides = [(-JUST_OUTSIDE, -FAR)]
        if one.range is not Range.ODDS:
            sides.append((1 + JUST_OUTSIDE, FAR))
        if any(
            excludes(whole.claim, one.name, far) and not excludes(whole.claim, one.name, near) for near, far in sides
        ):
            yield IN_WORDS[one.range].format(one.name)


def _simplest(whole: Part, hyper: tuple[str, ...]) -> list[Part]:
    """Parts that cover the whole, in parameters that leave no roots, and that are bounded or have their own scale."""
    formulas = sp.Tuple(whole.bound.factor, *whole.bound.start.values(), *whole.bound.floor.values())
    formulas += tuple(whole.values.values())
    roots = {power.base for power in formulas.atoms(sp.Pow) if is_root(power)}
    parts = [whole]
    for one in whole.parameters:
        if one.name == "rho":
            parts = [part.where(one.name, RADIUS.symbol**2, RADIUS) for part in parts]
        elif one.name == "delta" and 1 - one.symbol in roots:
            parts = [part.where(one.name, 1 - LOSS.symbol**2, LOSS) for part in parts]
        elif one.name in ("delta", "n") and one.symbol in roots:
            root = one._replace(name=f"root_{one.name}")
            parts = [part.where(one.name, root.symbol**2, root) for part in parts]
        elif one.range is Range.ODDS and one.name in hyper:
            parts = [side for part in parts for side in part.around_scale(one)]
        elif one.range is Range.ODDS:
            parts = [_without_root(_with_own_scale(part, one)) for part in parts]
    return [_without_exponential(side) for part in parts for side in _by_length_of_delay(part)]


def _by_length_of_delay(part: Part) -> list[Part]:
    """The step size is limited by the delay or by the compression, as tau is above or below 1/delta."""
    tau, delta = Parameter("tau", Range.RECIPROCAL), Parameter("delta")
    if not {tau, delta} <= {*part.parameters}:
        return [part]
    longer, shorter = (one._replace(name="tau_delta") for one in (tau, delta))
    return [
        part.where(tau.name, longer.symbol / delta.symbol, longer, "-long"),
        part.where(delta.name, shorter.symbol / tau.symbol, shorter, "-short"),
    ]


def _with_own_scale(part: Part, parameter: Parameter) -> Part:
    """Not if a number of the method follows the parameter, which would then depend on the scale too."""
    is_followed = any(name != parameter.name and parameter.name in _names(own) for name, own in part.values.items())
    scale = 1 if is_followed else part.scale_of(parameter)
    new = parameter._replace(name=f"{parameter.name}_scaled")
    return part if scale == 1 else part.where(parameter.name, scale * new.symbol, new)


def _without_root(part: Part) -> Part:
    """A condition on the root of an unbounded parameter becomes rational, so that its limit can be met exactly."""
    powers = sp.Tuple(*(one.value for one in part.conditions)).atoms(sp.Pow)
    radicands = {power.base for power in powers if is_root(power)}
    for one in (one for one in part.parameters if one.range is Range.ODDS and one.symbol in radicands):
        root = one._replace(name=f"{one.name}_root")
        part = part.where(one.name, root.symbol**2, root)
    return part


def _without_exponential(part: Part) -> Part:
    """``1 + x <= exp(x)``, so the factor may fall to it where no start is negative."""
    factor = part.bound.factor
    if not isinstance(factor, sp.exp):
        return part
    _require_nonnegative_start(part)
    return replace(part, bound=replace(part.bound, factor=1 + factor.exp))


def _require_nonnegative_start(part: Part) -> None:
    signs = Signs(part.parameters)
    starts = part.bound.start.values()
    _refuse_unless(all(term.is_positive or signs.is_nonnegative(term) for term in starts), "a start may be negative")
