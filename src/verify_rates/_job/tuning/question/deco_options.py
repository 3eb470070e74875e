"""The options of the two methods whose delay and compression ratio come from DeCo's rule, and not from tuning.

Both take the steps of ``dd_ef_sgd``: SGD with error feedback, whose messages keep the fraction delta of the entries and
arrive tau steps late.  The rule picks tau and delta from the bandwidth and the latency, so that no step waits for a
message.

``deco_sgd`` applies the rule again and again, to the link that it has measured.  ``deco_static`` applies it once, to
the means of the whole bandwidth trace.  No step function can change its delay and its compressor, so they are not among
the built-in methods, and their options are read here.  The option ``rule`` puts a user's function in place of DeCo's.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from verify_rates._arguments import userfile
from verify_rates._job.pricing.values import as_number
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, found, nearest
from verify_rates.solvers.method import _BuiltIn

with later():
    from verify_rates.theory._planning import closed_loop

BASE_METHOD = _BuiltIn("dd_ef_sgd")
ADAPTIVE, STATIC = "deco_sgd", "deco_static"
TITLES = {ADAPTIVE: "DeCo-SGD", STATIC: "DeCo's choice for the mean"}
OWN_RULE = "Delayed EF-SGD"  # the title beside a user's rule
HINDSIGHT = "Best static choice in hindsight"  # their rival, whose tau and delta are tuned by runs on the trace


class Control(NamedTuple):
    """How DeCo's rule is applied.

    ``every`` counts the steps between two choices, and ``objective`` names the function that the rule minimises.

    The default, "phi_B", is ``(1 - delta)/(delta (1 - delta/2)^tau)``.
    """

    name: str
    every: int = 10
    objective: str = "phi_B"
    rule: Callable[..., object] | None = None
    namesake: int = 1  # tells apart the rules of one name, such as two lambdas

    @property
    def rule_name(self) -> str:
        name = getattr(self.rule, "__name__", type(self.rule).__name__).strip("<>")
        return name if self.namesake == 1 else f"{name} {self.namesake}"

    @property
    def adapts(self) -> bool:
        return self.name == ADAPTIVE

    @property
    def given(self) -> list[str]:
        """The options that differ from their defaults, as the user writes them."""
        if self.rule:
            return [f"rule={self.rule_name}", *([f"every={self.every}"] if self.every > 1 else [])]
        return [
            f"{name}={getattr(self, name)}"
            for name, usual in self._field_defaults.items()
            if getattr(self, name) != usual
        ]

    @property
    def static(self) -> Control:
        """The same rule, applied once."""
        return Control(STATIC, objective=self.objective)


def read_control(name: str, options: Mapping[str, object]) -> Control:
    """Check the options that the user has given to such a method.  Its compressor is read elsewhere.

    >>> read_control("deco_sgd", {"every": "5"})
    Control(name='deco_sgd', every=5, objective='phi_B', rule=None, namesake=1)
    """
    rule = _read_rule(options["rule"]) if "rule" in options else None
    default = Control(name, every=1) if rule else Control(name)
    known = ["every", "objective", "compressor", "rule"] if default.adapts else ["objective", "compressor"]
    if rule and "objective" in options:
        raise UsageError("the objective belongs to DeCo's rule, which yours replaces; leave one of them out.")
    for option in options:
        if option in ("tau", "delta", "gamma"):
            raise UsageError(
                f"{option} of {name} is chosen for you; leave it out, or fix the choices of {BASE_METHOD}."
            )
        if option not in known:
            raise nearest(option, known, f"option of {name}")
    every = as_number(options.get("every", default.every), "every")
    if not (every >= 1 and every % 1 == 0):
        raise UsageError(f"every counts the steps between two choices, from 1 on, and cannot be {every:g}.")
    objective = found(options.get("objective", default.objective), closed_loop.OBJECTIVES, "objective")
    return Control(name, int(every), objective, rule)


def _read_rule(given: object) -> Callable[..., object]:
    """A text names a function in a file that the user has loaded."""
    rule = userfile.measure(given, userfile.loaded_modules()) if isinstance(given, str) else given
    if not callable(rule):
        raise UsageError(
            f"rule is a function of the step, the bandwidth and the latency, or names one in --from FILE; "
            f"{given!r:.40} is neither."
        )
    return rule
