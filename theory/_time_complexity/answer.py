"""A convergence bound in seconds: the rounds that it needs, times the seconds of a round on a network.

A ``Law`` is the bound after k rounds, as a formula in symbols ("letters"), with the limit of its step size.  Its
"settings" may be chosen: the local steps H, the delay tau, and the share delta that a message keeps.  The network has
three costs: T_comp for a gradient, T_lat for latency, and T_bw for sending.

``InSeconds.order`` gives the least time to reach eps up to constants, as a maximum of terms.  ``regimes`` groups these
by their cost, and ``rule`` gives settings that reach the order.  ``best`` searches the settings at given constants.
"""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
import sympy as sp

from verify_rates._support.plain_data import Plain
from verify_rates._support.views import Printer
from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol
from verify_rates.theory._notation.units import bits_per_second, seconds
from verify_rates.theory._time_complexity.best_time import OCTAVES, Best, Choices, least_seconds
from verify_rates.theory._time_complexity.law import COUNTS, Law
from verify_rates.theory._time_complexity.order import COSTS, Order
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory._time_complexity.wording import Wording
from verify_rates.theory._timeline.arguments import INSTANT
from verify_rates.theory._timeline.exchange import MOST_IN_FORMULA, table
from verify_rates.theory._timeline.symbolic_round import LEAST
from verify_rates.theory._timeline.symbolic_timeline import TimeLineInLetters
from verify_rates.theory._typeset.text import Latex

FEW = (1, 2, 4, 8, 16, 32, 64)


@dataclass(frozen=True, repr=False)
class InSeconds(Plain):
    """The rounds of a law times the seconds of a round, at the best step size, H, tau and delta.

    With ``values`` of the law's letters and an accuracy ``eps``, its text and its data include :meth:`best`.
    """

    law: Law
    network: StepPricer
    values: Mapping[str, float] | None = None
    eps: float | None = None

    # --- in letters

    @cached_property
    def line(self) -> TimeLineInLetters:
        """The seconds of a round, in the settings."""
        hyper = self.law.timed | {name: name for name in self.law.settings if name in COUNTS}
        compressor = "randk" if self.law.unbiased else "topk"
        return self.network.in_letters(self.law.method, hyper, compressor if "delta" in self.law.settings else None)

    @cached_property
    def _step(self) -> sp.Expr:
        """The seconds of a step, with one letter for each kind of cost."""
        letters = {letter: _kind_of(letter.name) for letter in self.line.formula.free_symbols}
        return sp.Add(*(way.xreplace(letters) for way in sp.Max.make_args(self.line.formula)))

    @cached_property
    def order(self) -> Order:
        """Unsupported if the bound or the time line has no order in letters."""
        if not self.law.has_plain_limit:
            raise Unsupported("an order in seconds needs a bound for all step sizes up to a limit")
        if (theorem := self.law.theorem) and (theorem.is_weighted or theorem.said.scale):
            raise Unsupported("an order in seconds for local steps with weights, or for clipping, normalising or signs")
        return Order(self.law, self._step)

    @property
    def has_order(self) -> bool:
        """If not, the text says why, and only :meth:`best` answers."""
        try:
            return bool(self.order.terms)
        except Unsupported:
            return False

    @cached_property
    def _without_local_steps(self) -> Order | None:
        """The order at H = 1, if terms of the bound vanish there."""
        law, one = self.law, {symbol("H"): 1}
        if "H" not in law.settings or not law.bound.has(symbol("H") - 1) or law.limit.has(symbol("H") - 1):
            return None
        plain = replace(law, bound=law.bound.xreplace(one), limit=law.limit.xreplace(one), conditions=())
        return Order(replace(plain, hyper={**law.hyper, "H": 1}), self._step.xreplace(one))

    @cached_property
    def costs(self) -> dict[str, float]:
        """T_comp, T_lat and T_bw on this network: of a round with the least H and tau, and with only that cost."""
        least = self.law.timed | {name: LEAST[name] for name in self.law.settings if name in COUNTS}
        idle = self.network.replace(compute=0, encode=0)
        shares = (self.network.least_share, 1) if "delta" in self.law.settings else (1,)
        is_shrinking = not self._step.xreplace({symbol("delta"): 0}).has(symbol("T_bw"))

        def of_step(network: StepPricer, share: float = 1) -> float:
            return network.seconds_per_step(self.law.method, least | self.law.message(share))

        steps = np.asarray(self.law.steps_per_round(least)).item()
        near, instant = idle.replace(latency=0), idle.replace(latency=0, bandwidth=INSTANT)  # a node keeps its links
        transfers = {share: of_step(near, share) - of_step(instant, share) for share in shares}
        sending = max(time / (share if is_shrinking else 1) for share, time in transfers.items())
        compute = self.line.question.costs
        return {
            COSTS["compute"]: float(max(compute.compute) + compute.encode),
            COSTS["latency"]: float(f"{steps * of_step(idle.replace(bandwidth=INSTANT)):.12f}"),
            COSTS["bandwidth"]: steps * sending,
        }

    @cached_property
    def _wording(self) -> Wording:
        return Wording(self.order, self._without_local_steps)

    @property
    def expression(self) -> sp.Expr:
        """The order of the seconds, in SymPy."""
        return sp.Max(*(term.expression for term in self.order.terms), evaluate=False)

    @property
    def regimes(self) -> dict[str, list[sp.Expr]]:
        """The terms of the order, by the cost that sets them."""
        return {name: [term.expression for term in terms] for name, terms in self.order.regimes().items()}

    @property
    def borders(self) -> dict[str, str]:
        """From where on the latency or the bandwidth outweighs the computation."""
        return self._wording.borders()

    @property
    def rule(self) -> dict[str, str]:
        """Settings that reach the order.  If terms vanish at delta = 1 or H = 1, :meth:`best` may be far faster."""
        return self._wording.rule()

    @property
    def formula_in_latex(self) -> str:
        """The order alone, without dollars."""
        return self._wording.formula(latex=True)

    def latex(self) -> Latex:
        """A paragraph for a paper, to follow the theorem."""
        return Latex.of(self._wording.blocks())

    # --- at numbers

    def best(self, values: Mapping[str, float], eps: float, choices: Choices | None = None) -> Best:
        """The least seconds at these constants.  ``choices`` lists the values that a setting may take."""
        choices = {**self._usual_choices, **(choices or {})}
        if "delta" in self.law.settings and "delta" not in choices and self.network.has_many_transfers:
            raise Unsupported(
                f"the best delta with a collective of over {MOST_IN_FORMULA} transfers; ask for fewer workers"
            )
        best = least_seconds(self.law, self.network, values, eps, choices)
        if math.isinf(best.seconds):
            return best
        doubled = {name: self.network.replace(**changed) for name, changed in _doubled(self.network).items()}
        slower = {name: least_seconds(self.law, one, values, eps, choices) for name, one in doubled.items()}
        return best._replace(regime=max(slower, key=lambda name: slower[name].seconds))

    def regime_at(self, values: Mapping[str, float]) -> str:
        """The cost that adds most time to a step if it doubles, at these letters and settings."""
        doubled = {name: self.network.replace(**changed) for name, changed in _doubled(self.network).items()}
        return max(doubled, key=lambda name: doubled[name].seconds_per_step(self.law.method, self.law.sent(values)))

    @cached_property
    def _usual_choices(self) -> Choices:
        """None, unless every H and tau needs a time line of its own."""
        counts = [name for name in self.law.settings if name in COUNTS]
        if self.network.has_letters(self.law.method, self.law.timed, counts):
            return {}
        return {name: sorted({LEAST[name], *FEW}) for name in counts}

    @cached_property
    def _best(self) -> Best | None:
        return None if self.values is None or self.eps is None else self.best(self.values, self.eps)

    # --- as text and as data

    def _in_letters(self) -> Iterator[str]:
        try:
            yield from list(self._wording.lines())
        except Unsupported as why:
            yield f"no formula in seconds: not supported: {str(why).rstrip('.')}"
            return
        is_limited = self.line.question.costs.transport and self.line.region  # long messages travel as whole vectors
        yield f"{self.line.sentence}, for {', '.join(self.line.region)}" if is_limited else self.line.sentence
        yield from (line.removesuffix(".") for line in self.line.question.charged() if line.startswith("charged"))
        meanings = self._wording.meanings()
        yield "here " + "; ".join(f"{name} = {value:.4g} s {meanings[name]}" for name, value in self.costs.items())

    def _at_numbers(self) -> Iterator[str]:
        if (best := self._best) is None:
            return
        values = self.values or {}
        given = ", ".join(f"{name} = {values[name]:g}" for name in self.law.letters if name in values)
        if math.isinf(best.seconds):
            yield f"at {given}, the bound does not reach {self.eps:g}"
            return
        chosen = ", ".join(f"{name} = {value:.4g}" for name, value in {"gamma": best.gamma, **best.settings}.items())
        constants = "" if self.law.has_constants else ", with 1 for every unknown constant"
        yield (
            f"at {given}{constants}: {best.seconds:.4g} s to reach {self.eps:g}, with {chosen}; "
            f"{best.steps:.0f} steps of {best.seconds_per_step:.4g} s, bound by {best.regime}"
        )
        for name, value in best.settings.items():
            last = max(self._usual_choices.get(name, [2**OCTAVES]))
            if value == (1 / last if name == "delta" else last):
                yield f"the search stops at {name} = {value:.7g}; a value beyond that may be faster"

    def __str__(self) -> str:
        return "\n  ".join([*self._in_letters(), *self._at_numbers()])

    __repr__ = __str__

    def _repr_pretty_(self, printer: Printer, cycle: bool) -> None:
        printer.text(str(self))

    def to_dict(self) -> dict[str, object]:
        """Plain data; formulas as text."""
        data: dict[str, object] = {"method": self.law.method.name, "standing": self.law.standing}
        if best := self._best:
            data["best"] = best._asdict() if math.isfinite(best.seconds) else None
        try:
            regimes = {name: list(map(str, terms)) for name, terms in self.regimes.items()}
        except Unsupported as why:
            return data | {"order": None, "why": str(why)}
        return data | {
            "order": str(self.expression),
            "up to a logarithm": self.order.has_logarithm,
            "regimes": regimes,
            "borders": self.borders,
            "rule": self.rule,
            "abbreviations": self._wording.abbreviations(),
            "seconds of a round": self.line.round_in_text,
            "costs": self.costs,
        }


def _kind_of(name: str) -> sp.Symbol:
    kinds = {"T_comp": "compute", "T_enc": "compute", "lat": "latency", "T_tx": "bandwidth"}
    return symbol(next((COSTS[kind] for start, kind in kinds.items() if name.startswith(start)), name))


def _doubled(network: StepPricer) -> dict[str, dict[str, object]]:
    """The arguments of a network with which each cost is twice as large."""
    given = network.given
    times = given["compute"] if isinstance(given["compute"], list | tuple) else [given["compute"]]
    compute = [2 * seconds(time, "compute") for time in times]
    return {
        "compute": {"compute": compute if len(compute) > 1 else compute[0]},
        "latency": {"latency": 2 * table(given["latency"], "latency", seconds)},
        "bandwidth": {"bandwidth": table(given["bandwidth"], "bandwidth", bits_per_second) / 2},
    }
