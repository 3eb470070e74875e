"""The order of the least seconds in which a convergence bound (a "law") reaches eps, up to constant factors.

The step size gamma and the "settings" may be chosen: the local steps H, the delay tau, and the share delta that a
message keeps.  "These settings reach eps in t seconds" is a list of conditions ``monomial <= 1``: each term of the
bound is at most eps, the step size is within its limit, and k rounds last at most t.  Eliminating k, gamma and the
settings leaves the lower bounds on t.  Their largest is the order, and it is attained.  A factor ``(1 - progress)^k``
needs ``k >= 1/progress``, up to a logarithm.

For example, ``F0/(gamma k) <= eps``, ``gamma L <= 1`` and ``k T_comp <= t`` leave ``t >= L F0 T_comp/eps``.
"""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor
from verify_rates.theory._time_complexity.law import ROUNDS, Law, renamed
from verify_rates.theory._time_complexity.monomials import ONE, Sizes, bounds_on, implies, largest, needed, without

SECONDS = "t"
COSTS = {"compute": "T_comp", "latency": "T_lat", "bandwidth": "T_bw"}
DECAY = "decay"  # stands for a factor that falls geometrically
EPS = factor("eps")
Rule = Mapping[str, Sequence[Monomial]]  # delta is the least of its terms, and H or tau the largest


@dataclass(frozen=True)
class Order:
    """``step`` is the seconds of a step, in the letters of COSTS and the settings."""

    law: Law
    step: sp.Expr

    @cached_property
    def _decays(self) -> list[sp.Expr]:
        powers = self.law.bound.atoms(sp.Pow, sp.exp)
        return [power for power in powers if power.as_base_exp()[1].has(symbol(ROUNDS))]

    @property
    def has_logarithm(self) -> bool:
        """Whether the order leaves one out."""
        return bool(self._decays)

    @property
    def has_cost_of_compression(self) -> bool:
        """Whether terms have the factor 1 - delta.  It counts as 1, so the order is the best for delta <= 1/2."""
        return "delta" in self.law.settings and self.law.bound.has(1 - symbol("delta"))

    @cached_property
    def unit(self) -> Monomial:
        """The steps of gradient descent, by which all terms are divided."""
        if self.has_logarithm:
            return factor("L") / factor("mu") if "mu" in self.law.letters else ONE
        starts = [name for name in ("F0", "D") if name in self.law.letters]
        return factor("L") * factor(starts[0]) / EPS if starts else ONE

    @cached_property
    def known(self) -> list[Monomial]:
        """What is at most 1 among the constants.  An accuracy that gradient descent has at once is left out."""
        known = [factor("n", -1), factor("mu") / factor("L"), self.unit**-1]
        for condition in self.law.conditions:
            if condition.rel_op != "==" and all(side.is_Symbol or side == 1 for side in condition.args):
                (ratio,) = Sizes([], ()).above(condition.lts / condition.gts)
                known += [ratio] * set(ratio.powers).isdisjoint(self.law.settings)
        for name in self.law.letters:
            known += [factor(f"1 - {name}"), factor(f"1 + {name}", -1)]
        return known

    @property
    def _ranges(self) -> list[Monomial]:
        return [factor(name, 1 if name == "delta" else -1) for name in (*self.law.settings, ROUNDS)]

    @cached_property
    def _sizes(self) -> Sizes:
        return Sizes([*self.known, *self._ranges], (*self.law.settings, ROUNDS))

    @cached_property
    def conditions(self) -> list[Monomial]:
        """Under which the settings reach eps in t seconds, with some step size."""
        law, above = self.law, self._sizes.above
        rounds = symbol(ROUNDS)
        bound = law.bound.xreplace(dict.fromkeys(self._decays, symbol(DECAY)))
        small = [term / EPS for term in above(bound) if term.power(DECAY) <= 0]
        for base, exponent in (decay.as_base_exp() for decay in self._decays):
            progress = exponent.diff(rounds) * (-1 if base is sp.E else sp.factor(1 - base))
            small += above(1 / (progress * rounds))
        steps = rounds * law.steps_per_round({"H": symbol("H")})
        for ratio in (symbol(STEP_SIZE) / law.limit, law.first / rounds, steps * self.step / symbol(SECONDS)):
            small += above(ratio)
        for condition in law.conditions:
            if {letter.name for letter in condition.free_symbols} & set(law.settings):
                if condition.rel_op == "==":
                    raise Unsupported(f"an order in seconds needs free settings, and {condition} fixes one")
                small += above(renamed(condition.lts / condition.gts, {}))
        small = needed([*small, *self._ranges], self.known)
        return without(STEP_SIZE, without(ROUNDS, small, self.known), self.known)

    @cached_property
    def _eliminated(self) -> list[list[Monomial]]:
        """The conditions before each setting is eliminated, and after the last."""
        stages = [self.conditions]
        for name in self.law.settings:
            stages.append(without(name, stages[-1], self.known))
        return stages

    @cached_property
    def terms(self) -> list[Monomial]:
        """The least seconds are of the order of the largest of these."""
        return bounds_on(SECONDS, self._eliminated[-1])[0]

    @property
    def provisos(self) -> list[Monomial]:
        """What must be small for any settings to reach eps."""
        return [one for one in self._eliminated[-1] if not one.power(SECONDS)]

    @cached_property
    def hiding(self) -> Rule | None:
        """The mildest settings with which a step lasts about as long as its computation, if there are such."""
        small = [term / factor(COSTS["compute"]) for term in self._sizes.above(self.step)]
        small = needed([*small, *self._ranges[:-1]], [])
        rule = {}
        for name in self.law.settings[::-1]:  # a condition on several settings is left to the last of them
            lower, upper = bounds_on(name, small)
            rule[name] = upper if name == "delta" else lower
            small = [one for one in small if not one.power(name)]
        return None if small or not rule else dict(reversed(rule.items()))

    def is_reached_by(self, rule: Rule) -> bool:
        """Whether these settings have the best order for all constants and networks."""
        granted = [*self._eliminated[-1], *self.known]
        return all(implies([*case, *granted], one) for case in _cases(rule) for one in self.conditions)

    @cached_property
    def mildest(self) -> Rule:
        """The mildest settings with the best order, in terms of the seconds t and of the settings before them."""
        rule = {}
        for name, conditions in reversed(list(zip(self.law.settings, self._eliminated, strict=False))):
            lower, upper = bounds_on(name, conditions)
            rule[name] = upper if name == "delta" else largest(lower, self.known)
        return rule

    def regimes(self) -> dict[str, list[Monomial]]:
        """The terms by the cost that is in them.  One with a latency counts for that."""
        regimes: dict[str, list[Monomial]] = {name: [] for name in COSTS}
        for term in self.terms:
            names = [name for name in ("latency", "bandwidth") if term.power(COSTS[name]) > 0]
            regimes[names[0] if names else "compute"].append(term)
        return regimes


def _cases(rule: Rule) -> Iterator[list[Monomial]]:
    """For each choice of the terms that decide the settings, the conditions that say so."""
    for deciding in itertools.product(*rule.values()):
        case = []
        for (name, terms), value in zip(rule.items(), deciding, strict=True):
            sign = -1 if name == "delta" else 1
            case += [factor(name) / value, value / factor(name), *((term / value) ** sign for term in terms)]
        yield case
