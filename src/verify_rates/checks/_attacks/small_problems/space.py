"""Turn the search's random proposals into problems and parameter values at which a claim applies.

The search looks for a run above a claimed bound, on small piecewise quadratic problems.  Only a run that meets the
claim's conditions can refute it.  Take a claim on SGD with the conditions gamma <= 1/L and N == 10*H.  Its symbols get
their values in three ways:

    free       the search proposes them, with the numbers that shape the problem: gamma, L, H
    equations  they follow from the free ones: N
    measured   they are read from the problem once it is built: sigma2, F0

A candidate is one proposal.  Many are handled at once: each name maps to an array with one column for each candidate.

``Space.admit`` first repairs the conditions, for example by lowering gamma to 1/L.  It builds the problems, measures
their constants, and repairs the conditions on those without changing the problems.  Of the candidates that now meet the
claim, it returns the largest group that one vectorised run can take, since they agree in n, d and the like.
"""

import math
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, get_type_hints

import numpy as np
from numpy import ndarray

from verify_rates.checks._attacks.faces.axes import AXES, WIDE, Axis, Scale, axis_of
from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.points.arenas import NO_LIMIT
from verify_rates.checks._attacks.small_problems.parameters import Candidates, Parameter, columns_of, round_to_digits
from verify_rates.checks._attacks.small_problems.problems import SHARED, WEIGHT, build_problems, problem_parameters
from verify_rates.checks._base.arithmetic import NO_VALUE, comparisons, formula, hides_a_constant, names_in
from verify_rates.checks._base.arrays import on_arrays
from verify_rates.checks._base.pieces.problem import MOST_COORDINATES, MOST_WORKERS, Small
from verify_rates.checks._base.records import Numbers
from verify_rates.checks._base.stated_ranges import excludes, unit_of_curvature
from verify_rates.checks._by_runs.parabolas import START_LETTER
from verify_rates.checks._by_runs.small.premises import NOISES, SPREADS, Premises
from verify_rates.errors import Unsupported
from verify_rates.solvers._sampling import SAMPLING_WORDS
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.worker_constants import factor_of
from verify_rates.theory._paper_assumptions import WEIGHT_LETTERS
from verify_rates.theory.claims import COMPRESSORS, Claim

# Bounds on the noise, the heterogeneity and the gradients.
UPPER_LIMITS = (*NOISES, *SPREADS, "zeta2_star", "G2", "M")  # a problem may stay below them
SPARE = "spare "  # begins the parameter of a limit that is declared larger than the problem needs
# An Axis is a logarithmic range: (lowest, plain, highest).  The plain value is the simplest one.
COUNTS = {"n": Axis(1, 2, 32, Scale.WHOLE), "d": Axis(1, 1, 8, Scale.WHOLE), "sampled": Axis(1, 1, 16, Scale.WHOLE)}
COUNTS |= {"tau": Axis(0, 1, 32, Scale.WHOLE), "H": Axis(1, 2, 256, Scale.WHOLE)}
REPAIRS, HALVINGS = (0.3, 1, 3, 8, 20), 9  # decades by which a symbol moves to meet a condition, and then back
MODERATE = 3.0  # what O(...) may hide stays within this factor of a plain value


class Batch(NamedTuple):
    """Candidates that can run side by side.

    Attributes
    ----------
    columns : their indices among those that were proposed.
    parameters : the proposed numbers, after their repair.
    given : the symbols that a stored counterexample (a witness) records.
    values : all symbols but the schedules, which depend on the step t.
    """

    columns: ndarray
    parameters: Candidates
    given: Candidates
    values: Candidates
    problem: Small

    def take(self, chosen: ndarray) -> Batch:
        parameters, given, values = (columns_of(one, chosen) for one in (self.parameters, self.given, self.values))
        return Batch(self.columns[chosen], parameters, given, values, self.problem.take(chosen))


class Space:
    """The parameters of the search for one claim.  Raises Unsupported if small problems cannot test it.

    Attributes
    ----------
    parameters : the range of each number of the problem, and of each free symbol.  Those in ``fixed`` have one value.
    hidden : the parameters on which the constant of ``O(...)`` may depend.  They stay moderate.
    whole : the symbols that are whole numbers.
    problem_inputs : the parameters from which the problem is built.
    """

    def __init__(self, claim: Claim, fixed: Numbers) -> None:
        self.claim, self.premises = claim, Premises(claim)
        self.hyper = get_method(claim.method).hyper
        # ``claim.lets`` has the definitions, such as gamma = 1/(2*L), and ``claim.when`` the conditions.
        self.schedules = {name: text for name, text in claim.lets.items() if "t" in names_in(text)}
        self.definitions = {name: text for name, text in claim.lets.items() if name not in self.schedules}
        self.conditions = comparisons(claim.when)
        self.measured = self._measured_symbols()
        self.equations = self._find_equations(fixed)

        has_no_heterogeneity = any("0" in (self.equations.get(name), self.definitions.get(name)) for name in SPREADS)
        has_equal_workers = claim.setting.n == 1 or (has_no_heterogeneity and not claim.setting.dissimilarity)
        of_problems = problem_parameters(self.premises, may_differ=not has_equal_workers)
        self.parameters = of_problems | {name: self._choose_range(name) for name in sorted(self._free_symbols())}

        # A paper may declare a larger sigma2 than the problem has.  That matters if a step size or condition reads it.
        in_formulas = symbols_used_by(claim, [*self.conditions, *self.hyper._fields])
        spare = sorted((self.measured & in_formulas & {*UPPER_LIMITS, *claim.assume}) - self.equations.keys())
        self.parameters |= {SPARE + name: Parameter(Axis(1e-4, 1, 1e4), vanishes=True) for name in spare}

        self.hidden = self._hidden_parameters()
        self.parameters |= {
            name: _narrow_to_moderate(self.parameters[name]) for name in self.hidden if name not in claim.domain
        }

        integers = [name for name, kind in get_type_hints(self.hyper).items() if kind is int]
        self.whole = ["n", "d", "sampled", *(name for name in integers if name not in self.schedules)]
        # What the assumptions read decides which problem is built.  ``_growths`` are factors as in strong growth.
        keywords = [text for assumption in claim.assume.values() for text in assumption.keywords.values()]
        of_classes = ["n", "d", "L", "mu", "rho", *COMPRESSORS.values(), *claim.setting.letters, *keywords]
        of_classes += claim.setting._growths
        self.problem_inputs = self.symbols_read_by(of_classes) | of_problems.keys()

    def symbols_read_by(self, texts: Collection[str]) -> set[str]:
        """Return the symbols of some formulas, with those of the definitions and equations that they read."""
        names = symbols_used_by(self.claim, texts)
        return names | symbols_used_by(self.claim, [text for name, text in self.equations.items() if name in names])

    def shared(self, symbols: Collection[str]) -> list[str]:
        """Return the parameters in which the candidates of a batch must agree, for them to agree in these symbols."""
        names = {*SHARED, *self.symbols_read_by(symbols)}
        # A parameter in units of L has one value only if L has.
        names |= {"L" for name in names if name in self.parameters and self.parameters[name].axis.unit}
        return [name for name in self.parameters if name in names]

    # --- the parameters ---

    def _measured_symbols(self) -> set[str]:
        """Return the symbols whose values are read from the problem, or from the start of its run."""
        claim = self.claim
        symbols = {*UPPER_LIMITS, *START_LETTER.values(), "E0", "L_max", "mu_min", "kappa", *claim.assume}
        symbols.update(claim.exact_letters)
        if claim.setting.noise and "sigma2" not in claim.lets:
            symbols.add("sigma")
        read_before_the_run = symbols_used_by(claim, [*self.conditions, *claim.lets.values()])
        if "V0" in read_before_the_run and claim.initial not in START_LETTER:
            raise Unsupported("the search on small problems needs V0 before the run, and it is a measure of your own")
        return (symbols & self.premises.assumed) | {"V0"}

    def _find_equations(self, fixed: Numbers) -> dict[str, str]:
        """Return the formula of each symbol that an equation sets, or the caller."""
        sides = [text.split(" == ") for text in self.conditions if " == " in text]
        equations = {name: text for name, text in sides if name.isidentifier() and name not in self.claim.lets}
        # ``premises.words`` are the operations that the step calls.
        has_sample = "sampled" in {*self.premises.used, *self.claim.domain} and "sampled" not in self.hyper._fields
        if has_sample and self.premises.words & SAMPLING_WORDS and "p" in self.hyper._fields:
            equations.setdefault("p", "sampled/n")  # the chance of a worker to be in the sample
        if self.claim.setting.n != "any":
            equations["n"] = str(self.claim.setting.n)
        return equations | {name: repr(float(value)) for name, value in fixed.items()}

    def _free_symbols(self) -> set[str]:
        """Return the symbols that are neither measured nor defined, so that the search must propose them."""
        claim, setting = self.claim, self.claim.setting
        symbols = {*self.premises.used, *claim.domain, *setting.letters, "N", "n", "d", "L"}
        symbols |= {COMPRESSORS[setting.compressor]} if setting.compressor else set()
        defined = {name for name, text in claim.lets.items() if name not in names_in(text)}
        return symbols - {*self.measured, *defined, *claim.unknown_constants, "t"}

    def _choose_range(self, name: str) -> Parameter:
        """Choose the range of a free symbol.

        The author's own range, in ``claim.domain``, comes before the usual one in ``AXES``.  A parameter that
        ``vanishes`` may also be 0, and one that ``is_limited`` stays in its range even in a repair.
        """
        claim, default = self.claim, self.hyper._field_defaults.get(name)
        if name in self.equations and not names_in(self.equations[name]):
            return Parameter(options=(formula(self.equations[name])({}),))
        if isinstance(claim.domain.get(name), list):
            return Parameter(options=claim.domain[name])
        axis = axis_of(claim, name)
        if name in claim.domain:
            return Parameter(axis, vanishes=axis.scale is Scale.ODDS, is_limited=True)
        if name == "d" and name not in self.premises.used:
            return Parameter(options=(1, 1, 2))
        if name == "mu":
            if name not in self.premises.used:
                return Parameter(options=(0,))
            return Parameter(axis, vanishes=True, is_limited=True)
        if name == "L" and name not in self.premises.used:
            return Parameter(options=(1,)) if name not in claim.setting.letters else Parameter(axis)

        is_switch = axis.scale is Scale.WHOLE and name in get_method(claim.method)._switches
        # For a symbol without a usual range, see whether its own conditions forbid 1.01 and allow 0.9.
        alone = replace(claim, when=tuple(text for text in self.conditions if names_in(text) == {name}))
        if name not in AXES and excludes(alone, name, 1.01) and not excludes(alone, name, 0.9):
            axis = axis if axis.scale is Scale.WHOLE else AXES["beta"]  # it is at most 1, so it moves like a momentum
        elif axis.scale is Scale.REAL and name not in AXES and axis.low > 0:
            plain = default if default and 0 < default < NO_LIMIT else 1
            axis = replace(WIDE, low=WIDE.low * plain, plain=plain, high=WIDE.high * plain)
        is_limited = is_switch or name in ("p", "delta")
        return Parameter(COUNTS.get(name, axis), vanishes=axis.scale is Scale.ODDS, is_limited=is_limited)

    def _hidden_parameters(self) -> list[str]:
        """Return the parameters of the method, and the weights, on which the constant of ``O(...)`` may depend."""
        if not hides_a_constant(self.claim.bound):
            return []
        named = symbols_used_by(self.claim, [self.claim.bound])
        standard = {*STEP_SIZES, *named, *self._standard_symbols}
        own = [name for name in self.parameters if name.isidentifier() and name not in standard]
        hides_weights = WEIGHT in self.parameters and named.isdisjoint((*WEIGHT_LETTERS, factor_of("w_i", 1)))
        return [*own, WEIGHT] if hides_weights else own

    @property
    def _standard_symbols(self) -> set[str]:
        """Symbols such as L and n.  Where ``O(...)`` hides one, the claim already has a condition such as L == 1."""
        return {"N", "L", "mu", *COUNTS, *self.claim.setting.letters, *self.claim.setting._growths}

    # --- symbols from parameters ---

    def _compute_symbols(self, parameters: Candidates, constants: Candidates) -> tuple[Candidates, Candidates]:
        """Return the symbols that a witness records, and all symbols, as far as they are known yet."""
        given = {name: values for name, values in parameters.items() if name.isidentifier()}
        # Parameters are proposed in units of L: a step size of 0.5 means 0.5/L.
        L = unit_of_curvature(self.claim, given)
        for name in given.keys() - self.equations.keys():
            if (unit := self.parameters[name].axis.unit) and not self.parameters[name].options:
                given[name] = round_to_digits(given[name] * L**unit, 6)
        # A measured constant, such as sigma2, may be declared larger than it is.
        given |= {name: np.maximum(value, parameters.get(SPARE + name, -math.inf)) for name, value in constants.items()}
        values = self.with_definitions(given)
        for name, text in self.equations.items():
            if names_in(text) <= values.keys():
                values[name] = given[name] = _evaluate(text, values)
            elif name in names_in(text) or name in self.measured:
                continue
            else:
                given.pop(name, None)
        return given, self.with_definitions(given) if self.equations else values

    def with_definitions(self, given: Candidates) -> Candidates:
        """Add the claim's definitions whose symbols have values."""
        values = dict(given)
        for name, text in self.definitions.items():
            if names_in(text) <= values.keys():
                values[name] = _evaluate(text, values)
            else:
                values.pop(name, None)
        return values

    def _declared_constants(self, constants: Mapping[str, ndarray | float], values: Candidates) -> Candidates:
        """Return the constants of the problem as the claim gets them.  Upper limits are rounded up to four digits."""
        zeros = np.zeros_like(values["n"])
        symbols = {name: zeros + value for name, value in constants.items() if name in self.measured}
        for name in symbols.keys() & {*UPPER_LIMITS, *self.claim.assume}:
            symbols[name] = round_to_digits(symbols[name] * (1 - 1e-12), 4, np.ceil)
        if "sigma" in symbols:
            symbols["sigma"] = np.sqrt(symbols.get("sigma2", np.square(symbols["sigma"])))
        # The workers' extreme constants must cover the declared ones: L_max >= L and mu_min <= mu.
        related = {"L_max": (np.maximum, "L"), "mu_min": (np.minimum, "mu")}
        for name, (weaker, other) in related.items():
            if name in symbols and other in values:
                symbols[name] = weaker(symbols[name], values[other])
        if "kappa" in self.measured and "mu" in values:
            symbols["kappa"] = values["L"] / values["mu"]
        return symbols

    # --- the conditions ---

    def _holds(self, condition: str, parameters: Candidates, constants: Candidates) -> ndarray:
        return _evaluate(condition, self._compute_symbols(parameters, constants)[1]) == 1

    def _repair(
        self, parameters: Candidates, constants: Candidates, fixed: Collection[str], most_steps: int
    ) -> Candidates:
        """Move one symbol of each failing condition just as far as it must.  A step size moves first."""
        known = self._compute_symbols(parameters, constants)[1].keys()
        conditions = list(self.conditions)
        if "N" in self.definitions:  # a defined N has no range of its own that would keep the run short
            conditions.append(f"N <= {most_steps}")
        for condition in (text for text in conditions if names_in(text) <= known and " == " not in text):
            involved = self.symbols_read_by([condition])
            names = [name for name in self.parameters if name.removeprefix(SPARE) in involved and name not in fixed]
            names.sort(key=lambda name: (name not in STEP_SIZES, name != "N", name in self.problem_inputs))
            for name in (name for name in names if not self.parameters[name].options):
                failing = np.flatnonzero(~self._holds(condition, parameters, constants))
                if not failing.size:
                    break
                parameters = parameters | {name: parameters[name].copy()}
                moved = self._move_until_met(
                    condition, name, *(columns_of(one, failing) for one in (parameters, constants))
                )
                parameters[name][failing] = np.minimum(moved, most_steps) if name == "N" else moved
        return parameters

    def _move_until_met(self, condition: str, name: str, parameters: Candidates, constants: Candidates) -> ndarray:
        """Find the nearest values of one parameter that meet a condition, by ever longer moves and then bisection."""
        parameter, count = self.parameters[name], len(parameters[name])
        start = parameter.to_log(parameters[name])
        # A parameter that is 0 has no logarithm, so it starts two decades below its range.
        start = np.where(np.isinf(start), parameter.to_log(parameter.from_log(np.array(-1e3))) - 2, start)
        changes = np.array([sign * size for size in (0, *REPAIRS) for sign in (-1, 1)])
        # Try all moves at once.  The moves alternate in sign, so the one two before the first good one is bad.
        trials, repeated_constants = (
            columns_of(one, np.tile(np.arange(count), len(changes))) for one in (parameters, constants)
        )
        trials[name] = parameter.from_log((start + changes[:, None]).ravel(), math.inf)
        meets = self._holds(condition, trials, repeated_constants).reshape(-1, count)
        first = meets.argmax(axis=0)
        if not meets.any():
            return parameters[name]
        good, bad = changes[first], changes[np.maximum(first - 2, 0)]
        for _ in range(HALVINGS):
            middle = (good + bad) / 2
            holds = self._holds(condition, parameters | {name: parameter.from_log(start + middle, math.inf)}, constants)
            good, bad = np.where(holds, middle, good), np.where(holds, bad, middle)
        return np.where(meets.any(axis=0), parameter.from_log(start + good, math.inf), parameters[name])

    @np.errstate(all="ignore")
    def admit(self, parameters: Candidates, most_steps: int, alike: Collection[str]) -> Batch | None:
        """Return the candidates that meet the claim, perhaps after a repair, and agree in the symbols ``alike``."""
        parameters = self._repair(parameters, constants={}, fixed=(), most_steps=most_steps)
        values = self._compute_symbols(parameters, {})[1]
        if missing := sorted({"n", "d", *self.claim.setting.letters, *self.claim.setting._growths} - values.keys()):
            raise Unsupported(f"the search on small problems needs {missing[0]} before it knows the problem")
        is_small = (values["n"] <= MOST_WORKERS) & (values["d"] <= MOST_COORDINATES)
        columns = _largest_group(values, ["n", "d"], is_small & _are_whole(values, ["n", "d"], 1))
        if not columns.size:
            return None

        parameters, values = columns_of(parameters, columns), columns_of(values, columns)
        problem = build_problems(self.premises, parameters, values)
        constants = self.premises.constants(problem, values)
        declared = self._declared_constants(constants, values)
        # Conditions on sigma2 or F0 can be tested only now.  Their repair must not change the problem again.
        parameters = self._repair(parameters, declared, self.problem_inputs, most_steps)
        given, values = self._compute_symbols(parameters, declared)
        if missing := sorted(
            self.symbols_read_by(self.conditions).union(self.definitions) - {"t", *self.schedules} - values.keys()
        ):
            raise Unsupported(f"the search on small problems has no value for {missing[0]}")

        is_admitted = _are_whole(values, ["N"], 1) & (values["N"] <= most_steps) & _are_whole(values, self.whole, 0)
        tests = (
            *(holds for _, holds in (*problem.rules(), *self.premises.conditions(problem, constants, values))),
            *(_evaluate(text, values) == 1 for text in self.conditions),
            *(np.isfinite(value) for value in values.values()),
            *(values[name] >= (1 if name == "H" else 0) for name in self.hyper._fields if name in values),
        )
        for holds in tests:
            is_admitted &= holds
        chosen = _largest_group(values, alike, is_admitted)
        return Batch(columns, parameters, given, values, problem).take(chosen) if chosen.size else None


def factors_of_assumptions(claim: Claim) -> set[str]:
    """Return the symbols, such as the B of a growth condition, that widen the class of problems.

    They do nothing to a run, so varying them tests nothing unless some problem needs them.
    """
    equations = (text.split(" == ") for text in comparisons(claim.when) if " == " in text)
    fixed = {**dict(equations), **claim.lets}
    own = claim.own_constants - {*claim.assume, *claim.exact_letters, *fixed, *get_method(claim.method).hyper._fields}
    growths = {name for name in claim.setting._growths if fixed.get(name) != "0"}
    if claim.setting.n == 1:
        growths.discard("dissimilarity")
    return growths | {name for name in own if len(set(claim.domain.get(name, ()))) != 1}


def _narrow_to_moderate(parameter: Parameter) -> Parameter:
    """Narrow a range to the values that O(...) may hide."""
    axis = parameter.axis
    if parameter.options or axis.scale is Scale.WHOLE:
        return parameter
    if axis.scale is Scale.ODDS:
        low, high = axis.low, min(axis.high, 0.9)
    else:
        low, high = max(axis.low, axis.plain / MODERATE), min(axis.high, axis.plain * MODERATE)
    return replace(parameter, axis=replace(axis, low=low, high=high))


def _evaluate(text: str, values: Candidates) -> ndarray:
    """Evaluate a formula for each candidate; NaN where it has no value."""
    numbers = np.full(len(next(iter(values.values()))), math.nan)
    with suppress(*NO_VALUE):
        return np.zeros_like(numbers) + on_arrays(text)(values)
    for k in range(len(numbers)):
        with suppress(*NO_VALUE):
            numbers[k] = formula(text)({name: values[name][k] for name in names_in(text)})
    return numbers


def _are_whole(values: Candidates, names: Collection[str], least: int) -> ndarray:
    columns = np.array([values[name] for name in names if name in values])
    return ((columns >= least) & (columns == np.rint(columns))).all(axis=0)


def _largest_group(values: Candidates, names: Collection[str], among: ndarray) -> ndarray:
    """Return the indices of the largest group of columns that have the same values for these names."""
    columns = np.flatnonzero(among)
    keys = np.array([values[name][columns] for name in names if name in values])
    if not columns.size or (keys == keys[:, :1]).all():
        return columns
    _, groups, sizes = np.unique(keys, axis=1, return_inverse=True, return_counts=True)
    return columns[groups.ravel() == sizes.argmax()]
