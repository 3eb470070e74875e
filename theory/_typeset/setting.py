"""The first part of a theorem: the method, its parameters, and what is assumed of the problem.

A ``Statement`` is the record of what an answer is about: the method, its hyper-parameters, the class of functions and
the measure.  ``Setting`` writes it as *blocks*, which are paragraphs, lists and displayed formulas.  It also names
quantities in LaTeX, such as the distance after t steps.  ``rule_latex`` writes the update rule alone, from the step
function.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property

from verify_rates.errors import UsageError
from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers._hyper.learning_rate import with_gamma
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers._tracing.graph import Untraceable
from verify_rates.solvers._tracing.latex import (
    PER_WORKER,
    USUAL_NAMES,
    Names,
    messages_in,
    parameter_symbol,
    symbol,
    update_rule,
)
from verify_rates.solvers._tracing.messages import Message
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import Method, get_method, methods
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.assumptions.statement import Assumption, Statement
from verify_rates.theory._symbolic.vectors.statement_names import Named
from verify_rates.theory._typeset.numbers import as_typed
from verify_rates.theory._typeset.text import Block, Display, Heading, Items, Latex, Paragraph, Verbatim

# @ stands for the model.
QUANTITIES = {
    "distance": r"\|@ - x^\star\|^2",
    "function_gap": r"f(@) - f^\star",
    "grad_norm": r"\|\nabla f(@)\|^2",
}
GAP_OF_SUM = r"F(@) - F^\star"
ITEM_WIDTH = 105  # characters in a row of the list of assumptions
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

    Parameters
    ----------
    method : a method or its name.
    hyper : needed only where the step tests a hyper-parameter.  The text names the case that it shows, unless a
        switch at its default chooses it.

    Returns
    -------
    The LaTeX, as a string.  It needs the packages amsmath and amssymb.

    Examples
    --------
    >>> import verify_rates as vr
    >>> print(vr.rule_latex("gd").blocks[0].rows[0])
    x^{t+1} &= x^t - \gamma\,\tfrac1n \textstyle\sum_i \nabla f_i(x^t)
    """
    method = for_client(get_method(method), hyper)
    whole_numbers = {name for name, kind in method.hyper.__annotations__.items() if "int" in str(kind)}
    missing = (name for name in method.hyper._fields if name not in method.hyper._field_defaults)
    examples = {name: EXAMPLE_VALUES[int if name in whole_numbers else float] for name in missing}
    try:
        return Latex.of(_rule(method, examples | with_gamma(method, hyper or {}), noisy=False))
    except Untraceable as reason:
        raise UsageError(f"{method.name} has no update rule in LaTeX: {reason}.") from None


def _untouched_switches(method: Method, hyper: Hyperparameters) -> frozenset[str]:
    """Those at their defaults.  The method's name stands for these, so a reader need not learn of them."""
    defaults = {name: value for name, value in method.hyper._field_defaults.items() if name in method._switches}
    return frozenset(name for name, value in defaults.items() if hyper.get(name, value) == value)


def _rule(method: Method, hyper: Hyperparameters, noisy: bool, names: Names = USUAL_NAMES) -> list[Block]:
    schedules = {name: value for name, value in hyper.items() if isinstance(value, (list, tuple))}
    first = {name: value[0] if isinstance(value, (list, tuple)) else value for name, value in hyper.items()}
    names = names._replace(kept=tuple(method.start), untouched=_untouched_switches(method, hyper))
    rule = update_rule(method.program, method.hypers(**first), noisy, schedules, names)
    legend = [Paragraph(f"Here {'; '.join(rule.meanings)}.")] if rule.meanings else []
    return [Display(rule.rows), *legend]


class Setting:
    """A statement in the words of a paper.

    A theorem leaves open the problem's constants in ``letters``, and the hyper-parameters in ``parameters``.
    """

    def __init__(self, statement: Statement, letters: Iterable[str] = (), parameters: Iterable[str] = ()) -> None:
        self.letters = statement.letters | frozenset(letters)
        self.statement = Statement(statement.data, self.letters)
        self.data = statement.data
        self.parameters = frozenset(parameters)
        self.method = method_of(statement)
        self.prefix = "A"  # of the labels of the assumptions

    def model(self, time: str) -> str:
        """The model after so many steps; the mean model if every worker has its own."""
        return (r"\bar x" if self._has_own_models else "x") + f"^{{{time}}}"

    @property
    def steps(self) -> int | str:
        """Of a round."""
        return "H" if "H" in self.parameters else self.statement.steps_per_round

    def after_rounds(self, rounds: str) -> str:
        """The steps of so many rounds."""
        steps = self.steps
        if steps == 1:
            return rounds
        return f"{steps}{rounds}" if rounds.isalpha() else f"{steps}({rounds})"

    def quantity(self, measure: str, time: str, model: str | None = None) -> str:
        """A measure after so many steps."""
        if measure in QUANTITIES and measure_of_ours(measure):
            of_sum = measure == "function_gap" and not isinstance(self.data["functions"], str)
            quantity = GAP_OF_SUM if of_sum else QUANTITIES[measure]
            if not self.statement.has_minimiser:
                quantity = re.sub(r"([fF])\^\\star", r"\\inf \1", quantity)
            return quantity.replace("@", model or self.model(time))
        if size := size_of(measure):
            latex = size.latex.replace("#", parameter_symbol(size.threshold)) if size.threshold else size.latex
            return latex.replace("@", model or self.model(time))
        return rf"{symbol(measure)}(\text{{state}}^{{{time}}})"

    @property
    def _has_own_models(self) -> bool:
        return self.method is None or self.method.kinds.get("x") in PER_WORKER

    @property
    def rows(self) -> int:
        """About how many rows of a page the rule and the assumptions take."""
        of_rule = sum(len(block.rows) for block in self._rule() if isinstance(block, Display))
        return of_rule + sum(1 + len(one.text) // ITEM_WIDTH for one in self.statement.assumptions)

    @cached_property
    def messages(self) -> dict[str, Message]:
        """The letters under which the rule writes the items of queues."""
        try:
            method = self.method
            return messages_in(method.program, method.hypers(**self.data["hyper"]), kept=method.start) if method else {}
        except Untraceable, UsageError:
            return {}

    def blocks(self) -> Iterator[Block]:
        """The rule and the assumptions."""
        yield from self._rule()
        yield Paragraph(self._mean_model, "Assume:")
        yield Items([_in_a_paper(assumption) for assumption in self.statement.assumptions])

    def before_theorem(self) -> Iterator[Block]:
        """The same as an appendix has them: under headings, and with a number for each assumption."""
        yield from self.algorithm()
        yield from self.assumptions()

    def algorithm(self) -> Iterator[Block]:
        """The rule under a heading and the method's title, to stand before a theorem."""
        opening, *rule = self._rule(self.method.title if self.method else "")
        assert isinstance(opening, Paragraph)
        yield Heading("Algorithm.", *opening.pieces)
        yield from rule
        yield Paragraph(self._mean_model)

    def assumptions(self) -> Iterator[Block]:
        """The assumptions under a heading, each with its label."""
        yield Heading("Assumptions.", "We assume that")
        yield Items([_in_a_paper(assumption) for assumption in self.statement.assumptions], self.labels())

    def labels(self, *names: str) -> list[str]:
        """Those of the assumptions with these names, or of all."""
        numbered = enumerate(self.statement.assumptions, 1)
        return [f"({self.prefix}{number})" for number, assumption in numbered if not names or assumption.name in names]

    @property
    def _mean_model(self) -> str:
        return r"Let $\bar x$ be the mean of the workers' models. " if self._has_own_models else ""

    def _rule(self, title: str = "") -> Iterator[Block]:
        data = self.data
        names = Names(self.statement.own_function, "downlink" in data, "any_delays" in data)
        names = names._replace(has_values=not self.parameters, has_weights="weight_range" in data)
        if (size := data.get("sampled")) and not data.get(Key.OWN_SAMPLE):
            names = names._replace(drawn=symbol(size) if isinstance(size, str) else as_typed(size))
        try:
            rule = _rule(self.method, data["hyper"], self.statement.noisy, names) if self.method else []
        except Untraceable, UsageError:
            rule = []
        opening = ("Consider the method ", Verbatim(title or data["method"]), self._values(str(Latex.of(rule))))
        yield Paragraph(*opening, r". Its step $t = 0, 1, \dots$ is" if rule else ".")
        yield from rule

    def _is_read(self, name: str, rule: str) -> bool:
        """Whether the theorem may depend on a hyper-parameter.  A user's measure may read any."""
        if self.method and name in _untouched_switches(self.method, self.data["hyper"]):
            return parameter_symbol(name) in rule
        measures = [self.data.get(key, "distance") for key in ("measure", "initial")]
        are_plain = all(isinstance(one, str) and one in QUANTITIES and measure_of_ours(one) for one in measures)
        return not (rule.strip() and are_plain) or name == "tau" or parameter_symbol(name) in rule

    def _values(self, rule: str) -> str:
        def equation(name: str, value: float | Sequence[float]) -> str:
            if isinstance(value, Sequence):
                steps = ", ".join(f"${as_typed(item)}$" for item in value)
                return f"${parameter_symbol(name)} =$ {steps} in turn"
            is_switch = self.method is not None and name in self.method._switches
            return "the option " * is_switch + f"${parameter_symbol(name)} = {as_typed(value)}$"

        fixed = [name for name in self.data["hyper"] if name not in self.parameters and self._is_read(name, rule)]
        values = [equation(*pair) for pair in self.data["hyper"].items() if pair[0] in fixed]
        return f" with {listed(values)}" if values else ""


def _in_a_paper(assumption: Assumption) -> Paragraph:
    return Paragraph(Verbatim(assumption.text) if assumption.is_in_words else assumption.latex)
