"""``O(...)`` as papers mean it: C may depend on the problem's constants that the bound never names, and N may be large.

Under the bound O(1/N), a run should not need a larger C just because L grows.  So ``OrderReading`` adds a condition,
such as ``L == 1`` or ``sigma2 <= 1``, for each constant that the bound hides.  It takes them in this order: those of
the function classes, the sizes of the start and of the errors, and, if the start is hidden too, the method's
parameters.  ``large_n`` is a further condition that skips the early steps.

Since the reading only adds conditions, a run that refutes it refutes the claim with an absolute constant too.
"""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import get_type_hints

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.growth.formulas import compact, expand_terms, symbols_used_by
from verify_rates.checks._attacks.upper_limits import as_upper_limit, nearly_reached
from verify_rates.checks._base.arithmetic import (
    comparisons,
    hides_a_constant,
    names_in,
    tree,
    truth_of,
    with_known_definitions,
)
from verify_rates.checks._base.ignored_symbols import letters_of
from verify_rates.checks._base.loops import loop_counts
from verify_rates.checks._base.pieces.assumption_constants import has_own_noise
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.paper_notation import ROUNDS, asks_for_whole_rounds, quantifiers_in
from verify_rates.theory._notation.printed_theorem import ACCURACY, LOGS
from verify_rates.theory._notation.worker_constants import KINDS, factor_of
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory.claims import COMPRESSORS, Claim

READ = "O(...) was read"
START = ("R2", "F0", "G0", "V0")
NOISE = ("sigma2", "sigma", "sigma2_star", "sigma2_sup")
HETEROGENEITY = ("zeta2_star", "zeta2_sup", "zeta2", "zeta2_affine", *(factor_of("gap_i", kind) for kind in KINDS))
OWN_CONSTANTS = ("c", "a", "b", "u", "eta", "alpha", "theta")  # as in gamma = c/sqrt(N)
SMALL = tuple(10.0**-power for power in range(1, 13))
LARGE = tuple(10.0**power for power in range(1, 13))
PLAIN_VALUES = (1, 0.5, 2, 0.25, 4, *SMALL, *LARGE)  # a constant is held at the first that the conditions allow
CURVATURE_RATIOS = (0.25, *SMALL)  # the same for mu/L
# For each parameter: a formula for how hard it makes the task, which is 1 in the easiest case; and values to hold it
# at, from a moderate one to extreme ones.
HARDNESS = {
    **{name: (name, (4, *LARGE)) for name in ("n", "H")},
    **{name: (f"(1 + {name})", (2, *LARGE)) for name in ("tau", "omega", "noise_growth", "dissimilarity")},
    **{name: (f"(1/{name})", (0.5, *SMALL)) for name in ("delta", "p")},
    **{name: (f"(1/(1 - {name}))", (0.5, 0.9, 0.99, 0.999, 0.9999)) for name in ("beta", "rho")},
}
# Published transients last up to n^3 H^4, n^3/(1 - rho)^4 or kappa^2 steps.
WORKERS_POWER, PARAMETER_POWER, CONSTANT_POWER = 3, 4, 2


class OrderReading:
    """A claim with conditions that keep the constants hidden in ``O(...)`` moderate.

    Attributes
    ----------
    claim, conditions : the claim with the added conditions, and these alone.
    hidden : what C may depend on, in words.
    named : the symbols that the bound names.  They stay free.
    fixed : those that the claim sets or limits itself.  They are left alone too.
    values : the numbers that are known so far, from definitions and added conditions.

    >>> stated = Claim("a.1", "A bound.", "gd", measure="distance", bound="O(R2)", source="derived")
    >>> OrderReading(stated).hidden
    ['L', 'the heterogeneity']
    """

    def __init__(self, stated: Claim) -> None:
        self.stated = stated
        self.hyper = get_method(stated.method).hyper._fields
        self.hidden: list[str] = []
        self.conditions: list[str] = []
        self.claim = stated
        self.hides_start = False
        self.named = self._symbols_of_bound()
        self.used = letters_of(stated) | {*self.hyper, "n", COMPRESSORS.get(stated.setting.compressor, "n")}
        self.stated_conditions = comparisons(stated.when)
        in_equations = (text.partition(" == ")[0] for text in self.stated_conditions)
        self.fixed = {*stated.lets, *stated.domain, *stated.exists, *in_equations}
        if not hides_a_constant(stated.bound):
            return

        self.values = with_known_definitions(stated.lets, {})
        # The diameter of a bounded set limits the start too.
        diameters = [str(term.options["L"]) for term in stated.setting.terms if get_class(term.kind).bounded]
        self.hides_start = self.named.isdisjoint([*START, *diameters])
        self._hold_class_constants()
        self._hold_sources_of_error()
        if self.hides_start:
            self._hold_parameters()
        self.conditions += self._positive_logarithms()
        self.claim = replace(stated, when=(*stated.when, *self.conditions))

    def _symbols_of_bound(self) -> set[str]:
        """Return the symbols that the bound names.  For a count of steps, these are the symbols of the count."""
        stated = self.stated
        bound = stated.bound
        if ROUNDS in stated.letters.values():  # a bound in rounds, N/H, does not name H
            bound = bound.replace(f"({ROUNDS})", "N")
        texts = [bound]
        # Such a theorem says how many steps reach a given accuracy.
        if stated.steps:
            texts += [text for text in stated.when if ACCURACY in names_in(text)]
        if "N" in stated.lets and ACCURACY in names_in(stated.bound):
            texts.append(stated.lets["N"].removeprefix("H*"))

        # Definitions are written out, except those of hyper-parameters and of the logarithms that O-tilde hides.
        abbreviations = {name: text for name, text in stated.lets.items() if name not in (*self.hyper, LOGS)}
        names = symbols_used_by(replace(stated, lets=abbreviations), texts)
        names -= {LOGS, *quantifiers_in(stated.letters).constants}
        return {"N" if name == ACCURACY else name for name in names}

    def _first_allowed(self, name: str, values: Sequence[float]) -> float | None:
        """Return the first value that the claim's conditions allow.  Those that need further symbols count as met."""

        def allows(text: str, value: float) -> bool:
            return truth_of(text, {"L": 1, **self.values, name: value}) is not False

        on_name = [text for text in self.stated_conditions if name in names_in(text)]
        return next((value for value in values if all(allows(text, value) for text in on_name)), None)

    def _hold(self, name: str, relation: str, values: Sequence[float] = PLAIN_VALUES) -> None:
        """Add the condition ``name relation value``, unless the bound names the symbol or the claim fixes it."""
        if name not in (*self.named, *self.fixed) and (value := self._first_allowed(name, values)):
            self.values[name] = value
            self.hidden.append(name)
            self.conditions.append(f"{name} {relation} {value:g}")

    def _hold_class_constants(self) -> None:
        """Fix L and the like, and keep the condition number moderate."""
        names = (self.stated.setting.letters | (self.used & {"M", "D"})) - {"mu"}
        for name in sorted(names - ({"L"} if "L_max" in self.named else set())):
            self._hold(name, "==")
        if self.named.isdisjoint({"kappa", "mu", "mu_min"}):
            if "mu" in self.used:
                self._hold("mu", ">=", [ratio * self.values.get("L", 1) for ratio in CURVATURE_RATIOS])
            if "kappa" in self.used:
                self._hold("kappa", "<=", [1 / ratio for ratio in CURVATURE_RATIOS])

    def _hold_sources_of_error(self) -> None:
        """Limit the start, the claim's own constants, the noise, the heterogeneity and the compressor's error."""
        setting = self.stated.setting
        if self.hides_start:
            self._limit_source("the start", START, self._sizes_of_the_start())
        for name in sorted(self.stated.own_constants - self.stated.exact_letters):
            if name in self.stated.assume:
                self._limit_source(name, [name], [name])
            else:
                self._hold(name, "==", (2, *PLAIN_VALUES))
        if "G2" in self.named:  # it covers the noise and the heterogeneity
            return
        if "G2" in self.used:
            self._limit_source("G2", ["G2"], [])
        if setting.noise and not has_own_noise(self.stated):
            self._limit_source("the noise", NOISE, ["sigma2"])
        if setting.n != 1 and not setting.shared_minimiser:
            self._limit_source("the heterogeneity", HETEROGENEITY, ["zeta2_star"])
        if setting.compressor == "absolute":
            self._limit_source("Delta2", ["Delta2"], ["Delta2"])

    def _sizes_of_the_start(self) -> list[str]:
        """Return the measures of the start to limit.  Nonconvex theorems know no distance, and operators no gap."""
        classes = [get_class(term.kind) for term in self.stated.setting.terms]
        sizes = {
            "R2": classes[0].minimiser or self.stated.measure == "distance",
            "F0": all(one.values or one.indicator for one in classes),
            "G0": self.stated.measure == "grad_norm" and "L" in self.named,
        }
        return [name for name, applies in sizes.items() if applies]

    def _limit_source(self, words: str, symbols: Sequence[str], sizes: Sequence[str]) -> None:
        """Limit a source of error from above, unless the bound or the claim deals with one of its symbols.

        ``sizes`` are the symbols that get a limit even if the claim never uses them.
        """
        if not (self.named | self.fixed).isdisjoint(symbols):
            return
        self.hidden.append(words)
        in_definitions = symbols_used_by(self.stated, self.stated.lets.values())
        for name in symbols:
            if name in (*sizes, *self.used) and (value := self._first_allowed(name, PLAIN_VALUES)):
                condition = f"{name} <= {value:g}"
                if name in in_definitions:  # a step size that reads it would become extreme as it vanishes
                    condition = f"{value / 10:g} <= {condition}"
                self.conditions.append(condition)

    def _hold_parameters(self) -> None:
        """Hold the step size, for a bound that hides even the start.  One in N alone also hides H, tau and the like."""
        if self.named == {"N"}:
            for name in sorted(self.used & HARDNESS.keys()):
                if name != "n" or "n" in letters_of(self.stated):
                    self._hold(name, ">=" if name in ("delta", "p") else "<=", HARDNESS[name][1])
            for name in loop_counts(get_method(self.stated.method)):
                if name not in HARDNESS:
                    self._hold(name, "<=", HARDNESS["H"][1])
        in_the_bound = symbols_used_by(self.stated, [self.stated.bound])
        without_n = [text for text in self.stated_conditions if "N" not in symbols_used_by(self.stated, [text])]
        for name in OWN_CONSTANTS:
            if name in self.used and name not in (*self.hyper, *in_the_bound):
                self._hold_step(name, without_n)
        for name in self._step_sizes():
            self._hold_step(name, self.stated_conditions)

    def _hold_step(self, name: str, conditions: Sequence[str]) -> None:
        """Keep a step size near the least of its upper limits or, without one, at a number.

        Otherwise the needed constant would grow as the step size falls, and refute a true order.
        """
        if name in (*self.named, *self.fixed):
            return
        if limits := [limit for text in conditions if (limit := as_upper_limit(text, name))]:
            self.hidden.append(name)
            self.conditions.append(nearly_reached(limits))
        elif self._has_known_limits(name, conditions):
            self._hold(name, "==")

    def _step_sizes(self) -> list[str]:
        """Return gamma.  A method without it may mean any real parameter that has no default and no other meaning."""
        if "gamma" in self.hyper:
            return ["gamma"]
        hyper = get_method(self.stated.method).hyper
        others = {*HARDNESS, *hyper._field_defaults, *self.stated.setting.letters}
        return [name for name, kind in get_type_hints(hyper).items() if kind is float and name not in others]

    def _has_known_limits(self, name: str, conditions: Sequence[str]) -> bool:
        """Return whether the conditions on a symbol read only values that are known by now."""
        behind = (symbols_used_by(self.stated, [text]) for text in conditions if name in names_in(text))
        return all(symbols <= {name, "L", *self.values} for symbols in behind)

    def _positive_logarithms(self) -> Iterator[str]:
        """Yield ``x >= 2`` for each log(x) in the bound that depends on N, since log(1) = 0 leaves no bound."""
        for node in ast.walk(tree(self.stated.bound)):
            match node:
                case ast.Call(ast.Name("log"), [argument, *_]):
                    text = compact(ast.unparse(argument))
                    if "N" in symbols_used_by(self.stated, [text]):
                        yield f"{text} >= 2"

    @property
    def large_n(self) -> str:
        """A condition on N, for a bound that states its leading term alone and does not say from when; else empty."""
        sets_n = "N" in (*self.stated.lets, *self.stated.domain)
        if not self.hides_start or sets_n or len(expand_terms(self.stated)) > 1:
            return ""
        conditions = [text for text in self.stated_conditions if not asks_for_whole_rounds(text)]
        elsewhere = symbols_used_by(self.stated, [*conditions, *exponents_in(self.stated.bound)])
        if "N" not in self.named or "N" in elsewhere:
            return ""  # the bound lacks N, has its own condition on it, or is a linear rate
        return f"N >= {self.transient}" if self.transient else ""

    @property
    def transient(self) -> str:
        """A formula for the most steps after which a published bound begins to hold; empty if that is a number."""
        free = (self.used & HARDNESS.keys()) - {*self.fixed, *self.hidden}
        sizes = [f"n**{WORKERS_POWER}"] if "n" in free and self.stated.setting.n == "any" else []
        sizes += [f"{HARDNESS[name][0]}**{PARAMETER_POWER}" for name in sorted(free - {"n"})]
        constants = self.named & {"L", "mu", "kappa", "G2", "M", *NOISE, *HETEROGENEITY, *START, *self.stated.assume}
        sizes += [f"Max({name}, 1/{name})**{CONSTANT_POWER}" for name in sorted(constants - self.fixed)]
        return "*".join(sizes)

    @property
    def in_words(self) -> str:
        """A clause that tells the reader of the added conditions; empty if there are none."""
        if not self.conditions:
            return ""
        hidden = f" so that C may depend on {join_with_and(self.hidden)}," if self.hidden else ""
        return f"{READ}{hidden} with {join_with_and(self.conditions).replace('==', '=')} in the search"

    @property
    def for_large_n(self) -> Claim:
        return replace(self.claim, when=(*self.claim.when, self.large_n)) if self.large_n else self.claim


def exponents_in(text: str) -> Iterator[str]:
    """Yield the exponents of a formula's powers, and the arguments of its exponentials."""
    for node in ast.walk(tree(text)):
        match node:
            case ast.BinOp(_, ast.Pow(), exponent) | ast.Call(ast.Name("exp"), [exponent]):
                yield ast.unparse(exponent)
