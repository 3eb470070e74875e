"""Check the arguments of a worst case, and turn their numbers into fractions.

``exact_hypers`` does that for the method's hyper-parameters.  ``setting_of`` makes the ``Setting`` of the assumptions:
the functions (*terms*) with their classes, L and mu, the number of workers, the compressor, gossip, and the bound
zeta2_star on the workers' mean squared gradient at x*.  A compressor C is known by one or more constants:

    delta    ||C(v) - v||^2 <= (1 - delta) ||v||^2
    Delta2   ||C(v) - v||^2 <= Delta2
    omega    E C(v) = v  and  E ||C(v) - v||^2 <= omega ||v||^2

``with_chance`` adds noise and sampled workers.  ``kept_apart`` gives every worker its own unknown vectors, in place of
a mean and a deviation for all, as a given mixing matrix needs.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple, SupportsFloat, cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError, is_truth, nearest
from verify_rates.solvers._sampling import sample_size, samples_means
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import UNBIASED
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass, Further, get_class
from verify_rates.theory._symbolic.assumptions.mixing import Mixing, is_matrix, matrix_of, spectrum_of
from verify_rates.theory._symbolic.assumptions.setting import MAX_WORKERS_APART, Downlink, Setting, Term
from verify_rates.theory._symbolic.vectors.rationals import (
    ONE,
    Typed,
    at_least_zero,
    exact,
    finite_number,
    is_fraction,
    typed,
)
from verify_rates.theory._symbolic.vectors.records import Hyper, delay_of

with later():
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.solvers.compressors._two_way import two_way
    from verify_rates.solvers.oracle import Compressor

MAX_L = 1e100  # in double precision, with room for its powers
MAX_DELAY = 10_000

type OneClass = str | Sequence[object]  # a name, (name, L) or (name, L, mu)
type Functions = OneClass | Mapping[str, OneClass]
type Compressors = str | Compressor | Mapping[str, SupportsFloat | None] | None


class CompressorClass(NamedTuple):
    """The constants of a class of compressors; None where one is not known."""

    delta: Fraction | None = None
    Delta2: Fraction | None = None
    omega: Fraction | None = None


CONSTANTS = CompressorClass._fields

# --- hyper-parameters ------------------------------------------------------------------------------------------------


def exact_hypers(method: Method, hyper: Mapping[str, object]) -> Hyper:
    """The checked hyper-parameters as fractions.  Terms that cancel on paper then cancel here too."""
    checked = method.hypers(**hyper)
    has_queue = any(kind.is_queue for kind in method.kinds.values())
    if has_queue and delay_of(checked) > MAX_DELAY:
        raise UsageError(
            f"the limit of a delay in an exact analysis is {MAX_DELAY} steps, not {checked.tau}; simulate takes more."
        )
    if has_queue and "tau" in checked._fields:  # whole, whatever its annotation
        if checked.tau != delay_of(checked):
            raise UsageError(f"the delay tau must be an integer, not {checked.tau}.")
        checked = checked._replace(tau=delay_of(checked))
    values = [_with_fractions(value, hyper.get(name, value)) for name, value in checked._asdict().items()]
    return checked._make(map(typed, values))


def _with_fractions(checked: object, original: object) -> object:
    """The check makes doubles of all numbers.  Take the caller's fractions back."""
    if isinstance(checked, list) and isinstance(original, Iterable):
        return [_fraction_or(double, number) for double, number in zip(checked, original, strict=True)]
    return checked if isinstance(checked, int) else _fraction_or(checked, original)


def _fraction_or(double: object, original: object) -> object:
    if isinstance(original, Typed):  # tests in the step read its double
        return original
    return exact(original) if is_fraction(original) else double


def check_schedules(method: Method, hyper: Mapping[str, object], steps: int) -> None:
    """Every schedule must give an allowed value for every step."""
    listed = {name: list(map(value, range(steps))) if callable(value) else value for name, value in hyper.items()}
    for name, values in method.hypers(**listed)._asdict().items():
        if isinstance(values, list) and len(values) < steps:
            raise UsageError(f"{name} of {method.name} has {len(values)} values but the worst case has {steps} steps.")


def whole(value: object, name: str, least: int) -> int:
    """A whole number of at least ``least``."""
    if is_truth(value) or exact(value).denominator != 1 or exact(value) < least:
        raise UsageError(f"{name} must be an integer of at least {least}, not {value!r}.")
    return int(exact(value))


# --- assumptions -----------------------------------------------------------------------------------------------------


def setting_of(
    functions: Functions = "smooth_strongly_convex",
    L: object = 1,
    mu: object = 0,
    n: object = "any",
    compressor: Compressors = None,
    d: int | None = None,
    mixing: Mixing = None,
    zeta2_star: object = 0,
    objective: Sequence[str] | None = None,
    random: bool = False,
) -> Setting:
    """Check the assumptions.  Unbiased compressors are allowed only if ``random`` is true."""
    terms, block_L = _terms_of(functions, L, mu)
    unit = next((term.L for term in terms if term.functions.takes_L and not term.functions.bounded), ONE)
    terms = [term if term.functions.takes_L else term._replace(L=max(unit, term.mu)) for term in terms]
    minimised = _objective_of(objective, [term.name for term in terms])
    _check_classes(terms, one_worker=n == 1)
    first, *others = terms
    heterogeneity = _heterogeneity_of(zeta2_star, first.functions)
    spectrum, workers = spectrum_of(mixing, None if n == "any" else whole(n, "n", 1))
    shares_minimiser = workers == 1 or heterogeneity == 0
    links = _links_of(compressor)
    classes = [compressor_class(one, d) for one in links]
    compressors = classes[0]
    if any(one.omega is not None for one in classes) and (workers is None or not random):
        raise Unsupported(UNBIASED)
    if any(one.Delta2 is not None for one in classes[1:]):
        raise Unsupported("a downlink with an absolute error; give its delta or its omega")
    return Setting(
        functions=first.functions if shares_minimiser else first.functions.with_own_minimisers,
        L=first.L,
        mu=first.mu,
        n=workers,
        delta=compressors.delta,
        Delta2=compressors.Delta2,
        mixing=spectrum,
        zeta2_star=heterogeneity,
        name=first.name,
        others=tuple(others),
        objective=minimised,
        unit=unit,
        omega=compressors.omega,
        block_L=block_L,
        random_compressor=any(kind.omega is None and _draws(one) for kind, one in zip(classes, links, strict=True)),
        downlink=Downlink(classes[1].delta, classes[1].omega) if classes[1:] else None,
    )


def _terms_of(functions: Functions, L: object, mu: object) -> tuple[list[Term], tuple[Fraction, ...]]:
    """The functions, of which the first one takes L and mu, and the constants of its blocks."""
    classes = functions if isinstance(functions, Mapping) else {"f": functions}
    if not classes:
        raise UsageError(
            "functions names no function; give a class, or a dictionary such as {'f': 'convex', 'h': 'indicator'}."
        )
    (name, first), *others = classes.items()
    class_name, L, mu = _unpacked(first, L, mu)
    block_L: tuple[Fraction, ...] = ()
    constants = np.array(L, object)
    if constants.ndim == 1 and constants.size and get_class(class_name).further is Further.BLOCKS:
        block_L = tuple(_term(name, class_name, constant, 0).L for constant in constants)
        L = min(block_L)
    terms = [_term(name, class_name, L, mu)]
    terms += [_term(other, *_unpacked(written, None, 0)) for other, written in others]
    return terms, block_L


def _unpacked(written: OneClass, L: object, mu: object) -> tuple[str, object, object]:
    """The name of a class, L and mu.  A bare name takes the constants that are passed."""
    if not isinstance(written, (tuple, list)):
        return str(written), L, mu
    match written:
        case [name]:
            return name, None, 0
        case [name, L]:
            return name, L, 0
        case [name, L, mu]:
            return name, L, mu
    raise UsageError("a class with constants is written (name, L) or (name, L, mu).")


def _term(name: str, class_name: str, smoothness: object, convexity: object) -> Term:
    """A function with its constants, checked.  Without a smoothness, L is 1."""
    functions = get_class(class_name)
    L = ONE if smoothness is None else finite_number("L", smoothness)
    mu = finite_number("mu", convexity)
    if not functions.takes_L:
        if L != 1:
            raise UsageError(f"the class {functions.name!r} has no L; leave it out.")
        L = max(L, mu)  # a unit
    if L <= 0:
        raise UsageError(f"L must be positive, not {float(L):g}.")
    if not 1 / MAX_L <= L <= MAX_L:
        raise UsageError(f"L must lie between {1 / MAX_L:g} and {MAX_L:g}; choose other units.")
    if mu < 0:
        raise UsageError(f"mu must be at least 0, not {float(mu):g}.")
    if mu > L:
        raise UsageError(f"mu = {float(mu):g} exceeds L = {float(L):g}; no function is more convex than it is smooth.")
    if mu and not functions.takes_mu:
        raise UsageError(f"the class {functions.name!r} has no mu; leave it out.")
    return Term(name, functions, L, mu)


def _objective_of(objective: Sequence[str] | None, names: list[str]) -> tuple[str, ...]:
    minimised = tuple(names if objective is None else objective)
    for name in minimised:
        if name not in names:
            raise nearest(str(name), names, "function")
    return minimised


def _check_classes(terms: list[Term], one_worker: bool) -> None:
    """Refuse a class in a place in which its inequalities do not hold."""
    for term in terms:
        name, functions = term.name, term.functions
        if len(terms) > 1 and functions.at_minimiser:
            raise Unsupported(
                f"the worst case of {name!r}: the class {functions.name!r} works only for a single function"
            )
        if functions.further is Further.BLOCKS and term is not terms[0]:
            raise UsageError(f"a block-smooth function must be the first of a sum; put {name} first.")
        if functions.further and not one_worker:
            raise Unsupported(f"the worst case of {name!r}: the class {functions.name!r} needs one worker; give n=1")


def _heterogeneity_of(zeta2_star: object, functions: FunctionClass) -> Fraction | None:
    if zeta2_star is None:
        return None
    limit = at_least_zero("zeta2_star", zeta2_star)
    if functions.minimiser:
        return limit
    if limit:
        raise UsageError(
            "zeta2_star speaks of the gradients at a minimiser, which functions of that class need not have; "
            f"leave it out. (The class is {functions.name!r}.)"
        )
    return None


def compressor_class(compressor: Compressors, d: int | None) -> CompressorClass:
    """The class of a compressor in dimension d, or that of some constants, checked."""
    if compressor is None:
        return CompressorClass()
    constants = _constants_of(get_compressor(compressor) if isinstance(compressor, str) else compressor, d)
    for name in constants:
        if name not in CONSTANTS:
            raise nearest(name, CONSTANTS, "compressor constant")
    if not constants:
        raise UsageError("a compressor is given by delta, Delta2 or omega; an empty class cannot be used.")
    numbers = {name: finite_number(name, value) for name, value in constants.items() if value is not None}
    for name, number in numbers.items():
        if name == "delta" and not 0 < number <= 1:
            raise UsageError(f"delta must lie in (0, 1], not {float(number):g}.")
        at_least_zero(name, number)
    return CompressorClass(**numbers)


def _links_of(compressor: Compressors) -> list[Compressors]:
    """The one compressor, or those of the uplink and of the downlink."""
    links = None if compressor is None else two_way(compressor, exact={"delta": 1})
    return cast("list[Compressors]", [links.uplink, links.downlink]) if links else [compressor]


def _draws(compressor: Compressors) -> bool:
    """Whether a compressor that is given by its name, or as an object, is random."""
    if compressor is None or isinstance(compressor, Mapping):
        return False
    return bool(getattr(get_compressor(compressor) if isinstance(compressor, str) else compressor, "random", True))


def _constants_of(compressor: Compressor | Mapping[str, SupportsFloat | None], d: int | None) -> Mapping[str, object]:
    if not hasattr(compressor, "constants"):
        return dict(compressor)
    if d is None:
        raise UsageError(
            f"the constants of compressor {getattr(compressor, 'name', '')!r} depend on the dimension; give d."
        )
    constants = compressor.constants(whole(d, "d", 1))
    if "delta" in constants or "Delta2" in constants:  # these are read for any number of steps
        return {name: value for name, value in constants.items() if name != "omega"}
    return constants


def with_chance(setting: Setting, sigma2: object, sampled: object) -> Setting:
    """Add noise and sampled workers to the setting.  :func:`with_sample_read` fits the sample to the method."""
    n = setting.n
    noise = at_least_zero("sigma2", sigma2)
    if noise and n is None:
        raise UsageError("independent noise leaves a term sigma2/n; give the number n of workers.")
    if sampled is None:
        return replace(setting, sigma2=noise)
    return replace(setting, sigma2=noise, sampled=sample_size(sampled, n))


def with_sample_read(setting: Setting, method: Method, hyper: Hyper) -> Setting:
    """The setting that says which words see the drawn workers."""
    if not setting.sampled:
        return setting
    return replace(setting, sampled_means=samples_means(method, hyper, setting.sampled, setting.n))


def kept_apart(setting: Setting, mixing: Mixing, apart: bool) -> Setting:
    """Keep the workers apart if the caller asks for it or gives a mixing matrix."""
    if not (apart or is_matrix(mixing)):
        return setting
    n = setting.n
    if n is None or n == 1:
        raise UsageError("workers are kept apart where there are several; give their number n.")
    if n > MAX_WORKERS_APART:
        raise UsageError(f"at most {MAX_WORKERS_APART} workers are kept apart, not {n}: the problem grows with n.")
    if setting.others or setting.functions.linear or setting.functions.at_minimiser or setting.random:
        raise Unsupported(
            "the worst case of workers kept apart: "
            "they have one class of functions each, and nothing random of their own"
        )
    return replace(setting, apart=True, W=matrix_of(mixing, n))
