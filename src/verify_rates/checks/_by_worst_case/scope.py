"""Whether one worst case covers all the starts that a claim speaks of.

A worst case starts at step 0, with an initial measure V0 of size 1.  That stands for every size if the question scales:
when positions and gradients grow by s, all squared sizes (``SQUARES``) and the bound grow by s^2, and the method's
parameters stay.  A clipping threshold breaks this, and so does any operation (a "word") with a size of its own.  A
claim about any state (``claim.free``) also needs steps that repeat in time.

``uncovered`` tests these points, and that the solved class is as wide as the claim's.  It returns what limits the
answer, in words.  The other functions say how the bound changes with the size of the start.
"""

import functools
import math
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple, SupportsFloat

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.checks._base.ignored_symbols import letters_in_texts, letters_of, symbols_in
from verify_rates.checks._base.letters import bound_at, define, hyper_of, words_of, words_with
from verify_rates.checks._base.records import NotApplicable, Values
from verify_rates.checks._base.verdicts import RTOL_RUN, RTOL_SDP
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._operators.declaration import name_of
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers._step_inspection import repeats
from verify_rates.solvers._word_traits import traits_of
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.numbers import number
from verify_rates.theory._sdp.backends import clarabel_dual
from verify_rates.theory._sdp.rows import RowKind
from verify_rates.theory._symbolic.assembly import deviations_idle
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.reachable.invariants import period, require_repeating
from verify_rates.theory._symbolic.vectors.algebra import Form
from verify_rates.theory._worst_case.program import program_of
from verify_rates.theory._worst_case.question import question_of
from verify_rates.theory._worst_case.symbols import Symbols, symbols_of
from verify_rates.theory.claims import COMPRESSORS, Claim, Point, letters_in

START_LETTERS = {"V0", "R2", "F0", "G0"}
NOISE = {"sigma2", "sigma2_star", "sigma2_sup"}
# These letters grow with the squared size of an instance.
SQUARES = START_LETTERS | NOISE | {"E0", "G2", "Delta2", "zeta2", "zeta2_star", "zeta2_sup", "zeta2_affine"}
# Squared sizes of a start.  A claim's conditions may allow only the near ones.
SIZES = (1e-12, 1e-4, 0.1, 0.99, 1.01, 10.0, 1e4, 1e12)
TRIED_SIZES = (1e-4, 1e-2, 1e2, 1e4)  # at which a worst case looks for a refutation
FREE_CONSTANTS = {"a", "b", "c", "u", "alpha", "eta", "theta", "R"}
CLEARLY = 1e-6  # an unverified solve of a normalised program is far more accurate than this
UNSCALED = "for a start of size 1 only, because {} does not scale with it"
FIXED_SIZE = UNSCALED.format("the class")


def uncovered(claim: Claim, values: Point, problem: Point, upper: float) -> str:
    """Why the worst case covers a part of the claim only; empty where size and time of the start do not matter."""
    if smaller := smaller_class(claim, values):
        return smaller
    if _allows_larger_starts(claim, values):
        return "for a start of size 1 only, but the conditions allow larger ones; write the bound with V0"
    has_start = bool(START_LETTERS & letters_of(claim))
    fixed_size = _lengths(claim, values).fixed
    if has_start and not fixed_size and (unscaled := _unscaled(claim, values, problem)):
        return UNSCALED.format(unscaled)
    if _fails_below_zero(claim, values, problem, upper):
        return "for V0 = 1 only; the bound seems to fail where V0 is smaller or negative"
    if reason := _without_noise(claim, values, problem) or _at_some_times(claim, values, problem):
        return reason
    return FIXED_SIZE if has_start and fixed_size else ""  # last, because a proof for every size lifts this limit alone


# --- the class ---


def smaller_class(claim: Claim, values: Point) -> str:
    """Name a constant of the claim that allows more functions than its class has; empty if there is none."""
    loose = (letters_of(claim) & values.keys()) - claim.setting.letters
    for _, kind, options in claim.setting.terms:
        for letter, text in _letters_of_length(kind).items():
            if letter not in loose:
                continue
            of_the_class = number(str(options.get("L", 1)), values)
            if of_the_class * (1 + RTOL_RUN) < number(text, values):
                return f"for {text} = {of_the_class:g} only; write {kind}(L={text}) in the claim's Setting"
    for letter, name, sign in (("L_max", "L", 1), ("mu_min", "mu", -1)):
        wider = letter in loose and name in values and sign * (values[letter] - values[name]) > 0
        if claim.setting.per_worker and wider:
            return f"for {letter} = {name} only, because per_worker=True gives {name} to every worker"
    return ""


def _letters_of_length(kind: str) -> dict[str, str]:
    """The letters that may name the constant of a class, each with that constant as a formula."""
    if get_class(kind).bounded:
        return {"D": "D"}
    return {"M": "M", "G2": "sqrt(G2)"} if get_class(kind).lipschitz else {}


def _without_noise(claim: Claim, values: Point, problem: Point) -> str:
    if not claim.setting.noise and any(values.get(letter) for letter in NOISE & letters_of(claim)):
        return "without noise only; write noise=True in the claim's Setting"
    words = words_of(claim, values) if "sigma2" in problem else ()
    if "grad_of" in words and "grad" not in words:
        return "without noise only, because the gradient of a named function is exact; write grad(w, x) for a noisy one"
    return ""


def _symbols(claim: Claim, values: Point, problem: Point, first: int = 0) -> Symbols:
    """The run on symbols that begins at step ``first``."""
    question = question_of(claim.method, hyper_of(claim, values), **problem)

    def shifted_step(s, w, h, t):
        return question.method.step(s, w, h, first + t)

    return symbols_of(replace(question, method=replace(question.method, step=shifted_step)))


def mixes_twice(claim: Claim, values: Point, problem: Point) -> bool:
    """Whether two independent vectors are mixed.  Then the worst case uses that the matrix is symmetric."""
    return len(_symbols(claim, values, problem).world.mixed) > 1


def forced_alike(claim: Claim, values: Point, problem: Point) -> bool:
    """Whether only mu = L keeps the workers alike.  Their curvatures may differ although their average has just one."""
    wider = dict(problem)
    if isinstance(problem["functions"], Mapping):
        terms = problem["functions"].items()
        wider["functions"] = {name: (kind, L, L / 2 if mu == L else mu) for name, (kind, L, mu) in terms}
    if problem["mu"] == problem["L"]:
        wider["mu"] = problem["L"] / 2
    if wider == problem:
        return False
    symbols = _symbols(claim, values, wider)
    return not deviations_idle(symbols.world, symbols.aim)


# --- the time of the start ---


def _at_some_times(claim: Claim, values: Point, problem: Point) -> str:
    """A claim about any state is about any time, too."""
    if not claim.free:
        return ""
    question = question_of(claim.method, hyper_of(claim, values), **problem)
    try:
        steps_per_round = period(question.method, question.hyper)
        whole_rounds = question.steps % steps_per_round == 0
        if not whole_rounds and not (claim.free == "any" and _same_at_all_times(claim, values, problem)):
            return "from the first step of a round only"
        require_repeating(question.method, question.hyper, question.setting, steps_per_round)
    except UsageError, Unsupported:
        return "from step 0 only, because later steps may differ"
    return ""


def _same_at_all_times(claim: Claim, values: Point, problem: Point) -> bool:
    """Whether every first step gives the same program.  A measure of the mean model sees no averaging, for one."""

    def program(first: int) -> list[object]:
        symbols = _symbols(claim, values, problem, first)
        return [symbols.aim.key, symbols.world.key]

    method = get_method(claim.method)
    return repeats(method, method.hypers(**hyper_of(claim, values)), program, 1, span=problem["steps"])


# --- the bound at other sizes of the start ---


def _scaled(claim: Claim, values: Point, factors: Mapping[str, float]) -> Values:
    """The values with some letters multiplied."""
    scaled = {name: values[name] * factor for name, factor in factors.items() if values.get(name) is not None}
    other_definitions = {name: text for name, text in claim.lets.items() if name not in scaled}
    return define(replace(claim, lets=other_definitions), {**values, **scaled})


def _bound(claim: Claim, values: Point, factors: Mapping[str, float]) -> float:
    """The bound with some letters multiplied; nan where the claim says nothing then."""
    try:
        return bound_at(claim, _scaled(claim, values, factors))
    except NotApplicable, UsageError:
        return math.nan


def _bound_at_size(claim: Claim, values: Point, size: float) -> float:
    return _bound(claim, values, dict.fromkeys(START_LETTERS, size))


def with_start_of_size(claim: Claim, values: Point, size: float) -> Values:
    """The letters at another size of the start; NotApplicable if the claim says nothing there."""
    return _scaled(claim, values, dict.fromkeys(START_LETTERS, size))


def falls_with_start(claim: Claim, values: Point) -> bool:
    """Whether a tiny start has a larger bound, as for ``-V0``."""
    return claim.initial != "gap_to_last" and _bound_at_size(claim, values, 1e-6) > _bound(claim, values, {})


def grows_with_start(claim: Claim, values: Point) -> bool:
    """Whether smaller starts belong to the claim, with no larger bound.  Only then "at most" may stand for "equal"."""
    bound = _bound(claim, values, {})
    smaller_starts = ({letter: share} for letter in START_LETTERS & values.keys() for share in (1e-6, 0.5, 0.99))
    return all(_bound(claim, values, factors) <= bound for factors in smaller_starts)


def line_in_start(claim: Claim, values: Point) -> tuple[float, float] | None:
    """a and b, if the claim is ``measure <= a*V0 + b`` and nothing else in it depends on the start."""
    bound = parse(claim.bound)
    starts = [symbol for symbol in bound.free_symbols if symbol.name in START_LETTERS]
    elsewhere = letters_of(replace(claim, bound="0"))
    if claim.relation != "<=" or START_LETTERS & elsewhere or len(starts) != 1 or not bound.is_polynomial(*starts):
        return None
    slope = bound.diff(*starts)
    return None if slope.has(*starts) else (number(slope, values), _bound_at_size(claim, values, 0))


def _allows_larger_starts(claim: Claim, values: Point) -> bool:
    """Whether the conditions limit the start to a size above 1, and the bound does not grow in proportion to it."""
    near, far = (_bound_at_size(claim, values, size) / size for size in (1 + 10 * RTOL_SDP, max(SIZES)))
    if claim.relation != "<=" or not math.isnan(far):
        return False
    bound = bound_at(claim, values)
    return near < bound and not _close(near, bound)


def bound_at_other_start(claim: Claim, point: Point) -> float | None:
    """The bound at some size of the start that meets the conditions; None if size 1 does, or no tried size."""
    free = (START_LETTERS & letters_in_texts(replace(claim, bound="0"))) - point.keys()

    def bound_at_start(size: float) -> float:
        return _bound(claim, {"V0": size, **point, **dict.fromkeys(free, size)}, {})

    if not free or not math.isnan(bound_at_start(1.0)):
        return None
    return next((bound for bound in map(bound_at_start, SIZES) if not math.isnan(bound)), None)


def _fails_below_zero(claim: Claim, values: Point, problem: Point, upper: float) -> bool:
    """Whether a bound ``a*V0 + b`` seems to fail where V0 is negative.  There a larger a is a stronger claim."""
    if not callable(claim.initial) or claim.relation != "<=":
        return False
    offset, bound, doubled = (_bound(claim, values, {"V0": factor}) for factor in (0, 1, 2))
    has_room = max(upper, offset) < bound - RTOL_SDP * abs(bound)
    if not (has_room and math.isclose(doubled + offset, 2 * bound)):
        return False
    symbols = _symbols(claim, values, problem)
    start = _initial_measure(symbols)
    if not start.f and all(weight >= 0 for weight, _ in start.squares):
        return False
    excess = symbols.aim - (bound - offset) * start - offset
    conic = program_of(replace(symbols, aim=excess, question=replace(symbols.question, size=1.0))).conic
    if conic is None:
        return False
    solution = clarabel_dual(conic, 0.0)
    return bool(solution.ok and conic.c @ solution.z + float(excess.const) / conic.unit > CLEARLY)


def _initial_measure(symbols: Symbols) -> Form:
    """V0 as a form.  The first initial condition compares it with 1."""
    return next((form + 1 for form in symbols.world.conditions_of(RowKind.INITIAL)), Form())


# --- whether everything scales with the start ---


class _Lengths(NamedTuple):
    """The constants of the classes that bound a gradient or a set.  ``fixed``: one cannot grow with the start."""

    letters: set[str]
    fixed: bool


def _lengths(claim: Claim, values: Point) -> _Lengths:
    lengths: set[str] = set()
    curvatures: set[str] = set()
    for _, kind, options in claim.setting.terms:
        (lengths if _letters_of_length(kind) else curvatures).update(map(str, options.values()))
    also_curvatures = (lengths & curvatures) - {"D", "M"}
    return _Lengths(lengths, fixed=bool(also_curvatures or lengths - values.keys()))


def other_sizes(claim: Claim, values: Point) -> tuple[float, ...]:
    """Sizes of the start that are worth a try.  In a class with a size of its own they are other problems."""
    return TRIED_SIZES if _lengths(claim, values).letters and START_LETTERS & letters_of(claim) else ()


def has_one_size(claim: Claim) -> bool:
    """Whether one letter of the start is the only size in the claim, so that all starts are multiples of each other."""
    letters = letters_of(claim)
    return len(letters & SQUARES) == len(letters & START_LETTERS) == 1 and not _lengths(claim, {}).letters


def _unscaled(claim: Claim, values: Point, problem: Point) -> str:
    """What keeps a start of size 1 from standing for all starts; empty if nothing does."""
    if word := _unscaled_word(claim, values, problem):
        return word
    of_classes = _lengths(claim, values).letters
    lengths = of_classes | ({"D", "M"} - claim.lets.keys())
    unscaled = _left_behind(claim, values, problem, lengths)
    if not unscaled:
        return ""
    # In a step size such as c/L, where L bounds the gradients, c is a length too.
    hyper = hyper_of(claim, values).keys()
    in_steps = {letter for name in hyper & claim.lets.keys() for letter in symbols_in(claim.lets[name])}
    free = (in_steps & FREE_CONSTANTS) - claim.lets.keys() - hyper - claim.setting.letters
    if of_classes & in_steps and free and not _left_behind(claim, values, problem, lengths | free):
        return ""
    return unscaled


def _unscaled_word(claim: Claim, values: Point, problem: Point) -> str:
    """A word of the step or of a measure that has a size of its own; empty if there is none."""
    words = list(words_with(lambda word: not word.scales, claim, values))
    if any(callable(measure) or size_of(measure) for measure in (claim.measure, claim.initial)):
        operators = _symbols(claim, values, problem).world.operator_calls.operators
        words += [one.name for one, count in operators if not traits_of(name_of(one), one.numbers, count).scales]
    return next(iter(words), "")


def _left_behind(claim: Claim, values: Point, problem: Point, lengths: set[str]) -> str:
    """What does not follow when positions, gradients and ``lengths`` grow by one factor; empty if everything does."""
    bound = bound_at(claim, values)
    forms = _own_measures(claim, values, problem, values)
    of_the_run = {*hyper_of(claim, values), *claim.setting.letters, COMPRESSORS.get(claim.setting.compressor), "N", "n"}
    in_measures = (*letters_in(claim.measure), *letters_in(claim.initial))
    for size in SIZES:
        factors = dict.fromkeys(SQUARES, size) | dict.fromkeys(lengths, math.sqrt(size))
        scaled_back = _bound(claim, values, factors) / size
        if math.isnan(scaled_back):
            continue
        weaker = {"<=": scaled_back > bound, ">=": scaled_back < bound, "==": False}[claim.relation]
        if not (weaker or _close(scaled_back, bound)):
            return "the bound"
        scaled = _scaled(claim, values, factors)
        for name in claim.lets:
            if name in of_the_run and name not in factors and not _close(scaled[name], values[name]):
                return name
        measures_move = any(scaled[name] != values[name] for name in in_measures)
        scaled_forms = _own_measures(claim, values, problem, scaled) if measures_move else forms
        if not _close(_coefficients(scaled_forms, size), _coefficients(forms, 1)):
            return "a number in the measure"
    return _error_of_fixed_size(claim, values, problem)


def _error_of_fixed_size(claim: Claim, values: Point, problem: Point) -> str:
    """An error that the bound does not follow; empty if there is none."""
    errors = {**problem, **(problem.get("compressor") or {})}
    for letter in ("sigma2", "Delta2", "zeta2_star"):
        if errors.get(letter) and letter not in letters_of(claim):
            return letter
    if "require" not in words_of(claim, values):
        return ""
    required = _symbols(claim, values, problem).world.conditions_of(RowKind.REQUIRED)
    return "a number in require" if any(form.const for form in required) else ""


def _own_measures(claim: Claim, values: Point, problem: Point, letters: Point) -> list[Form]:
    """The claim's own measures as forms, with other values for the letters that they ask for."""
    if not (callable(claim.measure) or callable(claim.initial)):
        return []
    measures = {name: _with_other_letters(problem[name], letters) for name in ("measure", "initial")}
    symbols = _symbols(claim, values, {**problem, **measures})
    forms = [symbols.aim] if callable(claim.measure) else []
    return [*forms, _initial_measure(symbols)] if callable(claim.initial) else forms


def _with_other_letters(measure: object, letters: Point) -> object:
    """A measure, or a list of conditions on measures."""
    if isinstance(measure, functools.partial):
        other = functools.partial(measure, **{name: letters[name] for name in measure.keywords})
        return functools.wraps(measure)(other)
    if isinstance(measure, (list, tuple)):
        return type(measure)(_with_other_letters(part, letters) for part in measure)
    return measure


def _coefficients(forms: list[Form], size: float) -> list[float]:
    """The constants of the forms are divided by the size."""
    coefficients: list[SupportsFloat] = []
    for form in forms:
        coefficients += [form.const / size, *form.f.values()]
        for weight, vector in form.squares:
            coefficients += [weight, *vector.mean.values(), *vector.dev.values()]
    return list(map(float, coefficients))


def _close(a: ArrayLike, b: ArrayLike) -> bool:
    return np.shape(a) == np.shape(b) and np.allclose(a, b, rtol=RTOL_RUN, atol=0)
