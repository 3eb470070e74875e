"""A question with what it leaves open to the tuner.

``"slowmo(H=8, beta=[0, 0.9])"`` is an experiment with H = 8, and lists two values among which beta is tuned.  The step
size, the length of a round and the delay are tuned unless the experiment has them.  So are the values that the method
declares, such as a momentum.
"""

import itertools
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, cast, get_type_hints

from verify_rates._job.experiment.question import Question
from verify_rates._job.experiment.record import Experiment, with_method
from verify_rates._job.pricing.sample_time import Samples
from verify_rates._job.pricing.settings import (
    Setting,
    delay_setting,
    listed_setting,
    local_steps_setting,
    outer_rate_setting,
)
from verify_rates._job.tuning.question.deco_options import HINDSIGHT, OWN_RULE, TITLES, Control
from verify_rates._job.tuning.question.error_measures import gradient_spread
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._data_paths import without_options
from verify_rates.solvers._epochs import has_epochs
from verify_rates.solvers._hyper.open_values import open_values, values_without_default
from verify_rates.solvers._step_inspection import words_in
from verify_rates.solvers._tracing.declarations import COMPRESSING
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._tunable import Tunable
from verify_rates.solvers._word_traits import draws
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._timeline.participation.rule import PARTICIPATION
from verify_rates.theory.claims import Claim

MAX_LISTED = 30  # characters of a list in a label
DELAY = "tau"  # the length of every queue, so no method can rename it
LONG_ROUND = 420  # steps; many small counts divide it


class TargetLoss(NamedTuple):
    """A loss to be reached in place of a fraction.  A run may have set it, with this peak step size and length."""

    value: float
    set_by: str = ""
    gamma: float = 0.0
    steps: int = 0


@dataclass(frozen=True)
class OpenQuestion:
    """An experiment, and beside it only what ``compare`` can ask and an experiment cannot.

    Attributes
    ----------
    asked : the method with its given values, the problem, the timed measure, and the options of the runs.  A given
        learning rate may be a formula such as "1/L".  The declared values then keep their defaults.
    lists : the values among which further hyper-parameters are tuned.
    options : the rest of this method's name: its buffers, deltas, reweighting, compressor, and who takes part.
    claims : published or proposed bounds, which take the place of the method's own.
    control : DeCo's rule, if that chooses its delay and its compression ratio on a bandwidth trace.
    is_in_hindsight : it is the tuned rival of such a rule.
    is_reference : the user has not asked for it, so it is shown but names no winner.
    timed : the samples to which the user's compute time belongs, if a sweep has changed the problem.
    remark : what tells its problem from another of the same name.
    may_be_convex : False if all claims of the call are about nonconvex functions.
    """

    asked: Experiment
    lists: Mapping[str, tuple[float, ...]] = field(default_factory=dict)
    options: Mapping[str, object] = field(default_factory=dict)
    claims: tuple[Claim, ...] = ()
    control: Control | None = None
    is_in_hindsight: bool = False
    is_reference: bool = field(default=False, compare=False)
    loss: TargetLoss | None = None
    timed: Samples | None = None
    remark: str = ""
    may_be_convex: bool = True

    def on(self, other: OpenQuestion) -> OpenQuestion:
        """Return this method with its values on the other's problem, goal and network."""
        asked = with_method(other.asked, self.method, self.asked.hyper, self.asked.compressor)
        of_problem: dict = {name: getattr(other, name) for name in ("loss", "timed", "remark", "may_be_convex")}
        return replace(self, asked=asked, **of_problem)

    @property
    def question(self) -> Question:
        return self.asked.question

    @property
    def method(self) -> Method:
        return self.question.method

    @property
    def problem(self) -> Oracle:
        return self.question.problem

    @cached_property
    def hyper(self) -> dict[str, float]:
        """The numbers that the user has fixed, beside the learning rate."""
        values = cast(Mapping[str, float], self.asked.hyper)
        return {name: value for name, value in values.items() if name != "gamma" and name not in self.lists}

    @property
    def gamma(self) -> float | str | None:
        return cast("float | str | None", self.asked.hyper.get("gamma"))

    def listed(self, option: str) -> tuple[float, ...]:
        """Return the buffers or the deltas that were given for this method alone."""
        return cast(tuple[float, ...], self.options.get(option, ()))

    @property
    def allocates(self) -> bool:
        """Whether the workers keep the sum of their vectors, and the task is to make their gradients equal."""
        return self.question.goal.measure is gradient_spread

    @property
    def is_convex(self) -> bool:
        """Whether its bounds are about strongly convex functions, and not about smooth ones."""
        return self.may_be_convex and self.question.is_convex

    @property
    def claim(self) -> Claim | None:
        """Its claim about this class of functions."""
        return next((claim for claim in self.claims if is_about_convex(claim) == self.is_convex), None)

    # --- its names ---

    @property
    def problem_name(self) -> str:
        data, _ = without_options(getattr(self.problem, "data", None))
        name = f"{self.problem.name} on {Path(data).name}" if isinstance(data, str | Path) else self.problem.name
        return f"{name} ({self.remark})" if self.remark else name

    @property
    def label(self) -> str:
        """The name as the user writes it, such as ``local_sgd(H=8)``."""
        name = self.control.name if self.control else self.method._label
        return f"{name}({self._options_text})" if self._options_text else name

    @property
    def title(self) -> str:
        """The name as a paper has it, such as ``Local SGD (H=8)``."""
        if self.control:
            name = OWN_RULE if self.control.rule else TITLES[self.control.name]
        elif self.is_in_hindsight:
            name = HINDSIGHT
        else:
            name = self.method.title or self.method.name
        return f"{name} ({self._options_text})" if self._options_text else name

    @property
    def _options_text(self) -> str:
        """What the user has given in the method's brackets, in a fixed order."""
        given = [f"{name}={value:g}" for name, value in self.hyper.items()]
        if self.gamma is not None:
            given.append(f"lr={self.gamma if isinstance(self.gamma, str) else format(self.gamma, 'g')}")
        given += self.control.given if self.control else []
        given += [f"{name}={_write_option(name, value)}" for name, value in {**self.lists, **self.options}.items()]
        return ", ".join(given)

    # --- its step, and what may be tuned ---

    @property
    def adapts(self) -> bool:
        """Whether its delay and its compression ratio change during a run."""
        return bool(self.control and self.control.adapts)

    @property
    def fixed(self) -> dict[str, float]:
        """The user's values, and the method's usual ones."""
        usual = {name: value for name, value in self._usual.items() if not isinstance(value, str)}
        return usual | dict(self.hyper)

    @property
    def derived(self) -> dict[str, str]:
        """The hyper-parameters that follow from the compressor or the sample, each with the name of what it follows."""
        return {name: value for name, value in self._usual.items() if isinstance(value, str)}

    @property
    def _usual(self) -> dict[str, float | str]:
        """The values that the method recommends in its ``usual``, unless the user has given others.

        A text in place of a number names what the value follows from, such as "delta".
        """
        given = {*self.hyper, *self.lists}
        usual = {**values_without_default(self.method), **self.method.usual}
        if self.gamma is not None:
            given |= self.method.tuned.keys() & self.method.hyper._field_defaults.keys()
        return {name: value for name, value in usual.items() if name not in given}

    @cached_property
    def variants(self) -> list[Hyper]:
        """The hyper-parameters with every combination of the listed values.  A wrong one is refused here."""
        combinations = (
            dict(zip(self.lists, values, strict=True)) for values in itertools.product(*self.lists.values())
        )
        # The step size and the derived values are chosen later, so placeholders stand for them.
        placeholders = dict.fromkeys(self.derived.keys() - self.method.hyper._field_defaults.keys(), 1.0)
        return [self.method.hypers(gamma=0.1, **self.fixed, **placeholders, **values) for values in combinations]

    @cached_property
    def operations(self) -> frozenset[str]:
        """The operations that its step calls, such as "compress" and "gossip", with the names of its operators."""
        # The step is traced into one graph of operations for each kind of time, such as inside a round and at its end.
        graphs = [graph for hyper in self.variants for graph in clock_of(self.method.program, hyper).graphs.values()]
        operators = {
            graph.nodes[node.args[1]].value for graph in graphs for node in graph.nodes if node.op == "operate"
        }
        return frozenset(word for graph in graphs for word in words_in(graph)) | operators

    @property
    def tosses_coins(self) -> bool:
        """Whether its step draws at random.

        The operation ``stale`` reads an old model.  Its age does not count, since it follows from the workers' speeds.
        """
        return any(map(draws, self.operations - {"stale"}))

    @property
    def is_asynchronous(self) -> bool:
        """Whether its workers do not wait.  Its tau is then no delay, but the age beyond which an update is dropped."""
        return "stale" in self.operations

    @property
    def has_own_batch(self) -> bool:
        """Whether more batches in a gradient would change its local steps or the speeds that it reads."""
        return has_epochs(self.method) or "own_seconds" in self.operations

    @property
    def compresses(self) -> bool:
        return not self.operations.isdisjoint(COMPRESSING)

    @cached_property
    def round_length(self) -> str | None:
        """The name of the one hyper-parameter that counts the local steps, whatever it is called; or None."""
        method, hyper = self.method, self.variants[0]

        def lengthens_round(name: str) -> bool:
            try:
                short, long = (method.rounds(hyper._replace(**{name: k * LONG_ROUND})) for k in (1, 2))
            except UsageError, Unsupported, ArithmeticError:
                return False
            return long - short >= LONG_ROUND

        # It is the integer whose rise by LONG_ROUND lengthens a round by at least as many steps.
        integers = [name for name, kind in get_type_hints(method.hyper).items() if kind is int]
        names = [name for name in integers if lengthens_round(name)]
        return names[0] if len(names) == 1 else None

    @cached_property
    def settings(self) -> tuple[Setting, ...]:
        """What may be tuned: local steps, delay, outer rate, and listed values.  A fixed count has one value."""
        given = {name: (value,) for name, value in self.fixed.items()} | dict(self.lists)
        settings = {}
        if self.round_length and not has_epochs(self.method):
            settings[self.round_length] = local_steps_setting(self.round_length, given.get(self.round_length))
        if DELAY in self.method.hyper._fields and DELAY not in settings and not self.is_asynchronous:
            settings[DELAY] = delay_setting(DELAY, given.get(DELAY))
            if any(settings[DELAY].values) and (rate := self._late_outer_rate()):
                settings[rate] = outer_rate_setting(rate, getattr(self.variants[0], rate), DELAY)
        for name, values in self.lists.items():
            if name not in settings:
                settings[name] = listed_setting(name, values, self.method._switches.get(name, ()))
        return tuple(settings.values())

    @cached_property
    def open_values(self) -> dict[str, Tunable]:
        """The declared values that the user has left to the tuning."""
        if self.gamma is not None:  # it was chosen for the values that stand beside it
            return {}
        given = {*self.hyper, *self.lists}
        by_variant = (open_values(self.method, hyper, given) for hyper in self.variants)
        return {name: declared for values in by_variant for name, declared in values.items()}

    def _late_outer_rate(self) -> str | None:
        """Return the name of an open outer learning rate, if the averages arrive whole rounds late.

        With one round of delay, CO2's outer step is stable only if alpha + beta < 1.  The usual values break that, so
        the prediction and the choice of the delay need a few smaller rates too.
        """
        rates = [name for name, declared in self.open_values.items() if declared.scales_step and declared.low > 0]
        if not (rates and self.round_length) or rates[0] in self.derived:
            return None
        short = self.variants[0]._replace(**{self.round_length: 2, DELAY: 1})
        try:
            graphs = clock_of(self.method.program, short).graphs.values()
        except UsageError, Unsupported, ArithmeticError:  # the step needs longer rounds
            return None
        # If every step shifts the queue, the delay counts local steps, as in Streaming DiLoCo.
        return None if all("delay" in graph.words for graph in graphs) else rates[0]


def is_about_convex(claim: Claim) -> bool:
    return claim.setting.functions != "smooth"


def _write_option(name: str, value: object) -> str:
    """A label shows neither the folder of a recording nor its rows."""
    if name not in PARTICIPATION:
        if not isinstance(value, tuple):
            return str(value)
        texts = ", ".join(f"{number:g}" for number in value)
        return f"[{texts}]" if len(value) > 1 else texts
    text = str(value)
    if isinstance(value, str | Path):
        return Path(text).name
    return text if len(text) <= MAX_LISTED else f"table {zlib.crc32(text.encode()):08x}"
