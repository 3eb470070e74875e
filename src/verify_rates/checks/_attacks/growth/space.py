"""The parameters of a search as powers of ten, inside the claim's conditions.

A log point gives each parameter of a problem family as log10(value/plain value), in decades, so that 2 stands for 100
times the plain value.  For the step size, the plain value is the longest one that the conditions allow.  Errors and
bounds are about products of powers, so a multiple of a log point keeps its trend.

``Space.point`` turns a log point into parameter values.  Where a condition fails, it moves one parameter until the
condition holds, and it sets the step size last.  ``log_point_of`` goes the other way.  A local search stays in a box of
a few decades around the plain values.

The search for a counterexample moves in this space, so that all its runs meet the claim's conditions.  The family (a
``Face``) gives each parameter's range (``axes``) with a simple, plain value such as n = 1, and the equations that set
some parameters (``ties``).  ``last`` is a bisection for the last value at which a test holds.
"""

import ast
import math
from decimal import Decimal
from functools import partial
from typing import NamedTuple

from verify_rates.checks._attacks.faces.axes import Scale
from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.faces.face import SOURCES, Face
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.points.domain import START, last
from verify_rates.checks._base.arithmetic import names_in, tree
from verify_rates.checks._base.loops import TURNS_ON_PARABOLAS, loop_counts
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._notation.paper_notation import asks_for_whole_rounds

LogPoint = dict[str, float]  # decades for the parameters that move, and the values of those that are chosen

BOX, STEP_BOX, STEPS_BOX = 4.0, 6.0, 10.0  # decades of a climb: for a parameter, the step size, and a searched N
FURTHEST, FURTHEST_COUNT, FURTHEST_ODDS = 40.0, 15.0, 12.0  # of a path; doubles hold no larger count, and no 1 - 1e-16
LONGEST_DELAY = 12  # with exact expectations; the second moments of a queue grow like its square
FRACTIONS = ("mu", "p", "delta")  # they are at most 1
OF_ALL_SOURCES = ("G2", "zeta2", "zeta2_sup", "zeta2_affine", "sigma")  # constants that follow from the sources
MANY_ROUNDS = 2**30  # the rounds at which conditions are tested, if one run serves every N
REPAIRS = (0.3, 1, 2, 4, 8, 16, 32)  # decades by which a parameter moves to meet a condition


class Ends(NamedTuple):
    """The range of a parameter, in decades.  ``is_cut`` says that the search sets the upper end, and not the claim."""

    low: float
    high: float
    is_cut: bool = False


class Space:
    """The map between log points and the parameter values of one problem family.

    Attributes
    ----------
    names, ends : the parameters that move, and their ranges.
    choices : those that have a list of values.
    one_run_for_all_n : the run does not depend on N, so one long run gives every shorter one, and N is no parameter.
    lower_limits_on_n : the conditions such as ``N >= n``, which then select among those lengths.
    settles : the start is not searched, but set to the distance at which the run settles.
    """

    def __init__(self, family: Face, settles: bool, searches_steps: bool = False) -> None:
        """With ``searches_steps``, N is a parameter even if the run does not depend on it."""
        self.family = family
        claim = family.claim
        free = [name for name in family.axes if name not in family.ties or name == "mu" or _limits_itself(family, name)]
        self.step_size = next((name for name in STEP_SIZES if name in free and name not in claim.domain), "")
        self.symbols_by_condition = {text: symbols_used_by(claim, [text]) for text in family.conditions}
        self.step_conditions = [text for text in family.conditions if self.step_size in self.symbols_by_condition[text]]

        ties = [text for name, text in family.ties.items() if name != "N"]
        read_by_run = symbols_used_by(claim, [*family.method.hyper._fields, "n", "sampled", "L", "mu", *ties])
        on_n = [
            text
            for text in family.conditions
            if "N" in self.symbols_by_condition[text] and not asks_for_whole_rounds(text)
        ]
        self.lower_limits_on_n = [
            text for text in on_n if text not in self.step_conditions and self._is_lower_limit_on_n(text)
        ]
        is_n_free = "N" in free and "N" not in (*read_by_run, *claim.domain)
        self.one_run_for_all_n = is_n_free and on_n == self.lower_limits_on_n and not searches_steps

        # The start can be set afterwards only if neither the run nor a condition with further symbols reads it.
        coupled = [symbols for symbols in self.symbols_by_condition.values() if len(symbols) > 1]
        self.settles = settles and read_by_run.union(*coupled).isdisjoint(START)

        self.choices = {name: options for name, options in family.choices.items() if name != "side"}
        self.choices |= {name: self._switch_values(name) for name in free if self._is_switch(name)}
        not_moved = set(self.choices)
        if self.one_run_for_all_n:
            not_moved.add("N")
        if self.settles:
            not_moved.add("R2")
        self.names = [name for name in free if name not in not_moved]
        self.ends = {name: self._choose_ends(name) for name in self.names}
        self.idle: set[str] = set()  # names on which no ratio depends

        self.condition_tests = 0  # counted as work
        self.points: dict[tuple[object, ...], tuple[Numbers | None, int]] = {}  # by log point, each with its tests
        self.longest_steps: dict[tuple[float, ...], float] = {}  # by the values that the limit reads
        self.read_by_step_limit = self._parameters_of_step_limit()

    def _parameters_of_step_limit(self) -> list[str]:
        """Return the parameters that the longest step size may depend on.

        That is every one if a limit reads a constant of the problem, or a parameter that an equation sets.
        """
        family = self.family
        read = set().union(*(self.symbols_by_condition[text] for text in self.step_conditions))
        parameters = {*family.axes, *family.choices}
        is_direct = read <= {*parameters, *family.claim.lets} and read.isdisjoint(family.ties)
        return sorted({"L", *(parameters & read if is_direct else parameters)})

    def _is_lower_limit_on_n(self, condition: str) -> bool:
        """Return whether N stands only on the larger side of an inequality."""
        match tree(condition):
            case ast.Compare(small, [ast.Lt() | ast.LtE()], _) | ast.Compare(_, [ast.Gt() | ast.GtE()], [small]):
                return "N" not in symbols_used_by(self.family.claim, [ast.unparse(small)])
        return False

    def _is_switch(self, name: str) -> bool:
        axis = self.family.axes[name]
        return axis.scale is Scale.WHOLE and (axis.low, axis.high) == (0, 1)

    def _switch_values(self, name: str) -> list[float]:
        """Return the two values of a switch, its default first."""
        return [1, 0] if self.family.method.hyper._field_defaults.get(name) else [0, 1]

    def _choose_ends(self, name: str) -> Ends:
        axis = self.family.axes[name]
        if name == self.step_size:
            return Ends(-FURTHEST, 0.0)
        if name in FRACTIONS:
            return Ends(-FURTHEST, -math.log10(axis.plain or 1))
        if name in self.family.claim.domain:  # ``value`` clips it to the claim's range
            return Ends(-FURTHEST, FURTHEST)
        if name == "tau" and name in self.family.method.hyper._fields:
            return Ends(-0.5, math.log10(LONGEST_DELAY), is_cut=True)  # 10**-0.5 is rounded to no delay
        if name in loop_counts(self.family.method):
            return Ends(0.0, math.log10(TURNS_ON_PARABOLAS), is_cut=True)
        if axis.scale is Scale.ODDS:
            return Ends(-FURTHEST, FURTHEST_ODDS, is_cut=True)
        if axis.scale is Scale.WHOLE:
            return Ends(0.0, FURTHEST if name == "N" else FURTHEST_COUNT, is_cut=True)
        return Ends(-0.5 if name == "ratio" else -FURTHEST, FURTHEST, is_cut=True)

    @property
    def origin(self) -> LogPoint:
        plain = {name: max(0.0, self.ends[name].low) for name in self.names}
        return plain | {name: options[0] for name, options in self.choices.items()}

    @property
    def moving(self) -> list[str]:
        return [name for name in self.names if name not in self.idle]

    def width(self, name: str) -> float:
        """Return how many decades a local search may move a parameter."""
        if name == self.step_size:
            return STEP_BOX
        return STEPS_BOX if name == "N" else BOX

    def is_in_box(self, log_point: LogPoint) -> bool:
        return all(abs(log_point[name]) <= self.width(name) for name in self.names)

    def moved(self, log_point: LogPoint, decades: Numbers, in_box: bool = True) -> LogPoint:
        """Set some entries of a log point, clipped to their ranges and, with ``in_box``, to the box."""
        log_point = dict(log_point)
        for name, wanted in decades.items():
            width = self.width(name) if in_box else math.inf
            log_point[name] = round(min(max(wanted, self.ends[name].low, -width), self.ends[name].high, width), 3)
        return log_point

    def value(self, name: str, decades: float) -> float:
        """Convert one entry of a log point to a value with two digits."""
        axis = self.family.axes[name]
        if name in self.family.claim.domain:
            return axis.moved(axis.plain, decades)
        if axis.scale is Scale.ODDS:
            smaller = _two_digits(1 / (1 + 10 ** abs(decades)))
            return smaller if decades < 0 else round(1 - smaller, 14)
        if axis.scale is Scale.WHOLE:
            return round(Decimal(f"{max(axis.plain, 1) * 10**decades:.2g}"))
        return _two_digits(axis.plain * 10**decades)

    def point(self, log_point: LogPoint) -> Numbers | None:
        """Convert a log point to values, moved if a condition fails there; None if no such move is found."""
        key = (*log_point.items(), self.ends.get("N"))
        if key not in self.points:
            before = self.condition_tests
            self.points[key] = (self._compute_point(log_point), self.condition_tests - before)
        else:  # the work is counted as if nothing were remembered
            self.condition_tests += self.points[key][1]
        return self.points[key][0]

    def _compute_point(self, log_point: LogPoint) -> Numbers | None:
        """Repair one failing condition after the other, and then set the step size."""
        for _ in range(len(self.family.conditions) + 1):
            point = self._raw_point(log_point)
            unmet = self._failed_conditions(point)
            if not unmet:
                return None if unmet is None else self._set_step_size(point, log_point)
            repaired = self._repair(log_point, unmet[0])
            if repaired is None:
                return None
            log_point = repaired
        return None

    def log_point_of(self, point: Numbers) -> LogPoint:
        """Convert values to a log point.  This inverts ``point``, up to rounding."""
        point = self.family.plain | point
        log_point = self.origin | {name: point[name] for name in self.choices}
        return self.moved(log_point, {name: self._to_decades(name, point) for name in self.names}, in_box=False)

    def _to_decades(self, name: str, point: Numbers) -> float:
        """Return log10(value/plain value) for one parameter.  For a momentum and the like, these are odds."""
        value, unit = point[name], self.value(name, 0)
        if name == self.step_size:
            unit = self.longest_step(point)
        elif self.family.axes[name].scale is Scale.ODDS:
            value, unit = value * (1 - unit), unit * (1 - value)
        elif name == "N" and name not in self.family.claim.domain:
            unit *= self.period(point)
        return math.log10(value / unit) if value * unit > 0 else -FURTHEST

    def _raw_point(self, log_point: LogPoint) -> Numbers:
        """Convert a log point to values, with a tiny step size and without a look at the conditions."""
        point = self.family.plain | {name: log_point[name] for name in self.choices}
        point |= {name: self.value(name, log_point[name]) for name in self.names}
        if "sampled" in self.names:
            point["sampled"] = min(point["sampled"], point["n"])
        if self.step_size:
            # This meets every upper limit.  The real step size is set last, since its limit reads the others.
            point[self.step_size] = 1e-30
        if self.one_run_for_all_n:
            point["N"] = MANY_ROUNDS * self.period(point)
        elif "N" in self.names and "N" not in self.family.claim.domain:
            point["N"] *= self.period(point)
        return point

    def period(self, point: Numbers) -> int:
        """Return the steps of a round, as far as H tells."""
        if "H" in self.family.ties:
            return max(int(self.family.free_letters(point).get("H", 1)), 1)
        return int(point.get("H", 1))

    def _failed_conditions(self, point: Numbers) -> list[str] | None:
        """Return the failing conditions besides those on the step size; None if the point has no values."""
        self.condition_tests += 1
        unmet = self.family._failed_conditions(point)
        return unmet and [text for text in unmet if text not in self.step_conditions]

    def _repair(self, log_point: LogPoint, condition: str) -> LogPoint | None:
        """Move one parameter until the condition holds; None if none helps."""

        def meets(name: str, change: float) -> bool:
            unmet = self._failed_conditions(
                self._raw_point(self.moved(log_point, {name: log_point[name] + change}, in_box=False))
            )
            return unmet is not None and condition not in unmet

        symbols = self.symbols_by_condition[condition]
        involved = symbols | symbols_used_by(self.family.claim, symbols & self.family.ties.keys())
        if not involved.isdisjoint(START):
            involved.add("R2")
        if not involved.isdisjoint({*OF_ALL_SOURCES, *self.family.claim.assume}):
            involved.update(self.family.sources)

        # N moves first, and last what sets the units: L and the sizes of the errors.
        names = sorted(involved.intersection(self.names), key=lambda name: (name in ("L", *SOURCES), name != "N", name))
        for name in names:
            for change in (sign * size for size in REPAIRS for sign in (1, -1)):
                if meets(name, change):
                    if abs(change) > 1:  # go back as far as the condition allows
                        change = last(partial(meets, name), change, 0.0, whole=False, digits=2)
                    return self.moved(log_point, {name: log_point[name] + change}, in_box=False)
        return None

    def _set_step_size(self, point: Numbers, log_point: LogPoint) -> Numbers | None:
        """Give the point its step size, as a fraction of the longest one; None if the conditions allow none."""
        if not self.step_size:
            return point
        key = tuple(point[name] for name in self.read_by_step_limit)
        if key not in self.longest_steps:
            self.longest_steps[key] = self.longest_step(point)
        longest = self.longest_steps[key]
        if not longest:
            return None
        decades = log_point[self.step_size]
        return point | {self.step_size: _two_digits(longest * 10**decades) if decades else longest}

    def longest_step(self, point: Numbers) -> float:
        """Return the longest step size with three digits that the conditions allow; 0 if there is none."""

        def is_allowed(size: float) -> bool:
            unmet = self.family._failed_conditions(point | {self.step_size: size})
            return unmet is not None and not any(text in self.step_conditions for text in unmet)

        # Find the power of ten first, and then the digits.
        highest = round(math.log10(self.family.axes[self.step_size].high))
        powers = range(highest, -int(3 * FURTHEST), -1)
        if is_allowed(10.0 ** powers[-1]):
            power = last(lambda power: is_allowed(10.0**power), powers[-1], highest + 1, whole=True, digits=2)
        else:  # there is a lower limit too, so a bisection has no safe end to start from
            power = next((power for power in powers[:30] if is_allowed(10.0**power)), highest + 1)
            if power > highest:
                size = self._longest_below_the_limits(point, powers)
                return size if is_allowed(size) else 0.0
        size = float(f"1e{power}")
        return size if power == highest else last(is_allowed, size, 10 * size, whole=False, digits=3)

    def _longest_below_the_limits(self, point: Numbers, powers: range) -> float:
        """Return the longest step size under the upper limits alone, for a range that holds no power of ten.

        The lower limits are those that a tiny step breaks.
        """
        lower = self.family._failed_conditions(point | {self.step_size: 10.0 ** powers[-1]}) or ()

        def is_short_enough(size: float) -> bool:
            unmet = self.family._failed_conditions(point | {self.step_size: size})
            return unmet is not None and all(text in lower for text in unmet if text in self.step_conditions)

        power = last(lambda power: is_short_enough(10.0**power), powers[-1], powers[0] + 1, whole=True, digits=2)
        size = float(f"1e{power}")
        return last(is_short_enough, size, 10 * size, whole=False, digits=3)


def _limits_itself(family: Face, name: str) -> bool:
    """Return whether the parameter's equation reads the parameter, as R2 = Max(R2, 1) does.  Then it still moves."""
    return name in names_in(family.ties[name])


def _two_digits(value: float) -> float:
    return float(f"{value:.2g}")
