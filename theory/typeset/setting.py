"""The first part of a theorem: the method, its parameters, and what is assumed of the problem."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from verify_rates.errors import UsageError
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import Method, get_method, methods
from verify_rates.solvers.traced.graph import Untraceable
from verify_rates.solvers.traced.latex import NOISY_GRADIENT, PER_WORKER, parameter_symbol, symbol, update_rule
from verify_rates.theory.symbolic.assumptions.statement import Assumption, Statement
from verify_rates.theory.symbolic.vectors.named import Named
from verify_rates.theory.typeset.numbers import as_typed
from verify_rates.theory.typeset.text import Block, Display, Items, Latex, Paragraph, Verbatim

# @ stands for the model.
QUANTITIES = {
    "distance": r"\|@ - x^\star\|^2",
    "function_gap": r"f(@) - f^\star",
    "grad_norm": r"\|\nabla f(@)\|^2",
}
GAP_OF_SUM = r"F(@) - F^\star"
LIMITS = ("delta", "Delta2", "omega", "G2", "zeta2_sup", "zeta2_star")  # their LaTeX is one formula
SCOPES = {
    "zeta2_sup": " for every $x$",
    "G2": " along the run",
    "omega": ", given the past, and independently for all workers and all calls",
}
EXAMPLE_VALUES = {int: 2, float: 0.5}  # of hyper-parameters without a value; they decide only the tests on them
Hyperparameters = Mapping[str, float | Sequence[float]]


def method_of(statement: Statement) -> Method | None:
    """The method that was analysed.  A name alone is enough only for ours, since a user may define a name again."""
    name = statement.data["method"]
    if isinstance(name, Named) and isinstance(name.thing, Method):
        return name.thing
    method = methods().get(name)
    return method if method and method.program.ours else None


def measure_of_ours(name: str) -> bool:
    """Whether a name does not stand for a user's function."""
    return not isinstance(name, Named) or MEASURES.get(name) is name.thing


def rule_latex(method: str | Method, hyper: Hyperparameters | None = None) -> Latex:
    r"""The update rule of a method in LaTeX, from its traced step.  A notebook shows it typeset.

    ``hyper`` is needed only where the step tests a hyper-parameter; the text names the case that it shows.

    >>> print(rule_latex("gd").blocks[0].rows[0])
    x^{t+1} &= x^t - \gamma\,\tfrac1n \textstyle\sum_i \nabla f_i(x^t)
    """
    method = get_method(method)
    whole_numbers = {name for name, kind in method.hyper.__annotations__.items() if "int" in str(kind)}
    missing = (name for name in method.hyper._fields if name not in method.hyper._field_defaults)
    examples = {name: EXAMPLE_VALUES[int if name in whole_numbers else float] for name in missing}
    try:
        return Latex.of(_rule(method, examples | dict(hyper or {}), noisy=False))
    except Untraceable as reason:
        raise UsageError(f"{method.name} has no update rule in LaTeX: {reason}.") from None


def _rule(method: Method, hyper: Hyperparameters, noisy: bool) -> list[Block]:
    schedules = {name: value for name, value in hyper.items() if isinstance(value, (list, tuple))}
    first = {name: value[0] if isinstance(value, (list, tuple)) else value for name, value in hyper.items()}
    rule = update_rule(method.program, method.hypers(**first), noisy, schedules)
    legend = [Paragraph(f"Here {'; '.join(rule.meanings)}.")] if rule.meanings else []
    return [Display(rule.rows), *legend]


def listed(texts: Sequence[str]) -> str:
    """The texts with commas, and "and" before the last."""
    return " and ".join(filter(None, [", ".join(texts[:-1]), *texts[-1:]]))


class Setting:
    """A statement in the words of a paper.

    A theorem leaves open the problem's constants in ``letters``, and the hyper-parameters in ``parameters``.
    """

    def __init__(self, statement: Statement, letters: Iterable[str] = (), parameters: Iterable[str] = ()) -> None:
        self.statement = statement
        self.data = statement.data
        self.letters = frozenset(letters)
        self.parameters = frozenset(parameters)
        self.method = method_of(statement)

    def model(self, time: str) -> str:
        """The model after so many steps; the mean model if every worker has its own."""
        return (r"\bar x" if self._has_own_models else "x") + f"^{{{time}}}"

    def after_rounds(self, rounds: str) -> str:
        """The steps of so many rounds."""
        steps = self.statement.steps_per_round
        if steps == 1:
            return rounds
        return f"{steps}{rounds}" if rounds.isalpha() else f"{steps}({rounds})"

    def quantity(self, measure: str, time: str, model: str | None = None) -> str:
        """A measure after so many steps."""
        if measure in QUANTITIES and measure_of_ours(measure):
            of_sum = measure == "function_gap" and not isinstance(self.data["functions"], str)
            return (GAP_OF_SUM if of_sum else QUANTITIES[measure]).replace("@", model or self.model(time))
        return rf"{symbol(measure)}(\text{{state}}^{{{time}}})"

    @property
    def _has_own_models(self) -> bool:
        return self.method is None or self.method.kinds.get("x") in PER_WORKER

    def blocks(self) -> Iterator[Block]:
        """The rule and the assumptions."""
        yield from self._rule()
        yield Paragraph(self._start(), "Assume:")
        yield Items([self._assumption(assumption) for assumption in self.statement.assumptions])

    def _rule(self) -> Iterator[Block]:
        opening = ("Consider the method ", Verbatim(self.data["method"]), self._values())
        try:
            rule = _rule(self.method, self.data["hyper"], bool(self.data.get("sigma2"))) if self.method else []
        except (Untraceable, UsageError):
            rule = []
        yield Paragraph(*opening, r". Its step $t = 0, 1, \dots$ is" if rule else ".")
        yield from rule

    def _values(self) -> str:
        def equation(name: str, value: float | Sequence[float]) -> str:
            if isinstance(value, Sequence):
                steps = ", ".join(f"${as_typed(item)}$" for item in value)
                return f"${parameter_symbol(name)} =$ {steps} in turn"
            return f"${parameter_symbol(name)} = {as_typed(value)}$"

        values = [equation(*pair) for pair in self.data["hyper"].items() if pair[0] not in self.parameters]
        return f" with {listed(values)}" if values else ""

    def _start(self) -> str:
        mean = r"Let $\bar x$ be the mean of the workers' models. " if self._has_own_models else ""
        if self.method is None or self.data.get("start", "standard") != "standard":
            return mean
        at_model = [f"${symbol(name)}$" for name in self.method.start]
        at_zero = [f"${symbol(name)}$" for name in self.method.kinds if name not in self.method.start]
        if not at_zero and len(at_model) == 1 and not mean:
            return ""
        zeros = f", and {listed(at_zero)} at $0$" if at_zero else ""
        return f"All workers start with {listed(at_model)} at one point ${self.model('0')}${zeros}. {mean}"

    def _constant(self, name: str) -> str:
        return symbol(name) if name in self.letters else f"{symbol(name)} = {as_typed(self.data[name])}"

    def _assumption(self, assumption: Assumption) -> Paragraph:
        sentence = self._in_symbols(assumption)
        return Paragraph(sentence) if sentence else Paragraph(Verbatim(assumption.text))

    def _in_symbols(self, assumption: Assumption) -> str | None:
        """The common assumptions as a paper has them."""
        name, data = assumption.name, self.data
        is_plain = isinstance(data["functions"], str) and not data.get("groups")
        if name == "n" and is_plain and not data.get("sampled"):
            n = data.get("n", "any")
            count = "any number $n$ of workers" if n == "any" else f"$n = {n}$ worker{'s' * (n != 1)}"
            minimiser = r", with a minimiser $x^\star$ and the least value $f^\star$" * self.statement.has_minimiser
            return rf"there {'is' if n in (1, 'any') else 'are'} {count}, and $f = \frac1n \sum_i f_i${minimiser}"
        if name == "objective" and self.statement.has_minimiser:
            objective = " + ".join(map(symbol, data["functions"]["objective"]))
            return rf"$x^\star$ minimises $F = {objective}$, where the workers' own functions are averaged"
        if name == "functions" and is_plain:
            return self._functions()
        if name == "sigma2":
            variance = rf"\mathbb E\|{NOISY_GRADIENT}(x) - \nabla f_i(x)\|^2 \le \sigma^2 = {as_typed(data[name])}"
            return f"given the past, the workers' gradients are independent and unbiased, with ${variance}$"
        if name == "zeta2_star" and self.statement.shares_minimiser:
            return r"$x^\star$ minimises every $f_i$" if is_plain else None
        if name == "delta" and self.letters & {"delta", "epsilon"}:
            return r"$\|\mathcal C(v) - v\|^2 \le \epsilon^2 \|v\|^2$, so that $\delta = 1 - \epsilon^2$"
        if name == "mixing" and "s" in self.letters:
            return "$W$ is symmetric and keeps the mean, and on deviations its eigenvalues lie in $[-s, s]$"
        if name not in LIMITS:
            return None
        return re.sub(r"(\d)e([-+])0*(\d+)", r"\1 \\cdot 10^{\2\3}", assumption.latex) + SCOPES.get(name, "")

    def _functions(self) -> str | None:
        smooth = f"every $f_i$ is $L$-smooth with ${self._constant('L')}$"
        if self.data["functions"] == "smooth":
            return f"{smooth}, and $f$ is bounded below"
        if self.data["functions"] != "smooth_strongly_convex":
            return None
        if not self.data["mu"]:
            return f"{smooth}, and convex"
        return rf"{smooth}, and $\mu$-strongly convex" + f" with ${self._constant('mu')}$" * ("mu" not in self.letters)
