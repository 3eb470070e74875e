"""Read and check the methods of a comparison, with the values that the user has fixed or listed.

An ``Entry`` is one method as the user has written it.  ``"slowmo(H=8, beta=[0, 0.9])"`` fixes H, and lists two values
among which beta is tuned.  The comparison tunes the step size, the length of a round and the delay, unless they are
fixed.  So it does with the values that the method declares, such as a momentum.

``read_entry`` reads one method.  ``read_entries`` reads all, and gives them the compressor and their claims.  A claim
is a published or proposed bound, which takes the place of the method's own theorem.
"""

import itertools
import math
import zlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from numbers import Real
from pathlib import Path
from typing import cast, get_type_hints

from verify_rates._arguments import userfile
from verify_rates._arguments.spellings import read_delta, split_method, with_quotient, without_share
from verify_rates._job.experiment.parts import is_pair, list_methods
from verify_rates._job.experiment.record import Experiment, in_numbers, is_schedule, with_own_values
from verify_rates._job.experiment.runs import TRIAL_RATE, missing_values
from verify_rates._job.pricing.axes import Range, read_values
from verify_rates._job.pricing.messages import CONTRACTIVE, MASK, Messages
from verify_rates._job.pricing.network import rule_of
from verify_rates._job.pricing.settings import (
    Setting,
    delay_setting,
    listed_setting,
    local_steps_setting,
    outer_rate_setting,
)
from verify_rates._job.pricing.values import as_list, as_numbers, require_an_exchange
from verify_rates._job.tuning.question.deco_options import (
    BASE_METHOD,
    HINDSIGHT,
    OWN_RULE,
    TITLES,
    Control,
    read_control,
)
from verify_rates._job.tuning.question.reserved_names import find_clashes
from verify_rates._job.tuning.question.task import Task
from verify_rates.errors import Unsupported, UsageError, found, whole
from verify_rates.solvers._epochs import added_names, as_named, for_values, has_epochs, value_names, with_read_epochs
from verify_rates.solvers._hyper.client_optimiser import CLIENT_OPTIONS
from verify_rates.solvers._hyper.learning_rate import with_gamma
from verify_rates.solvers._hyper.open_values import open_values, values_without_default
from verify_rates.solvers._sampling import SAMPLING_WORDS, own_share, sampling_variant
from verify_rates.solvers._step_inspection import words_in
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers._tracing.declarations import COMPRESSING
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers._tunable import Tunable
from verify_rates.solvers._word_traits import draws
from verify_rates.solvers.compressors._wrapped_compressor import wrap_compressor
from verify_rates.solvers.method import REGISTRY, Method, _BuiltIn, get_method
from verify_rates.solvers.oracle import Compressor, Oracle
from verify_rates.theory._timeline.participation.rule import read_rule
from verify_rates.theory.claims import Claim, _refuse_namesake, claims

MAX_LISTED = 30  # characters of a list in a label
MAX_COMBINATIONS = 64  # of the values that are listed for one method
DELAY = "tau"  # the length of every queue, so no method can rename it
LONG_ROUND = 420  # steps; many small counts divide it
ONE_RATE = "compare takes one constant learning rate above 0; leave it out to have it tuned, or list some in over."

Given = float | str | Sequence[float] | Callable[..., object]
MethodSpec = str | Method | Experiment | tuple[str | Method, Mapping[str, Given]]


@dataclass(frozen=True)
class Entry:
    """A method, the hyper-parameters that the user has fixed, and the claims that are held against it.

    Attributes
    ----------
    compressor : the one that the user has asked for.
    names_compressor : it was given for this method alone, and is part of its name.
    lists : the values among which further hyper-parameters are tuned.
    buffers : the buffer sizes that the user has given to an asynchronous method.
    control : DeCo's rule, if that chooses its delay and its compression ratio on a bandwidth trace.
    is_in_hindsight : it is the tuned rival of such a rule.
    is_reference : the user has not asked for it, so it is shown but names no winner.
    reweights : its server weighs each update by how seldom that worker arrives.
    rule : its own options on who takes part in a round, such as a quorum.
    delta : the compression ratio that was given for this method alone.
    deltas : those among which it is tuned, if several were given.
    gamma : a given learning rate, which may be a formula such as "1/L".  The declared values then keep their defaults.
    """

    method: Method
    hyper: Mapping[str, float]
    claims: tuple[Claim, ...] = ()
    compressor: str | Compressor | None = None
    names_compressor: bool = False
    lists: Mapping[str, tuple[float, ...]] = field(default_factory=dict)
    buffers: tuple[int, ...] = ()
    control: Control | None = None
    is_in_hindsight: bool = False
    reweights: bool = False
    rule: Mapping[str, object] = field(default_factory=dict)
    delta: float | None = None
    deltas: tuple[float, ...] = ()
    gamma: float | str | None = None
    is_reference: bool = field(default=False, compare=False)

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
    def adapts(self) -> bool:
        """Whether its delay and its compression ratio change during a run."""
        return bool(self.control and self.control.adapts)

    @property
    def _options_text(self) -> str:
        """What the user has given in the method's brackets, in a fixed order."""
        given = [f"{name}={value:g}" for name, value in self.hyper.items()]
        if self.gamma is not None:
            given.append(f"lr={self.gamma if isinstance(self.gamma, str) else format(self.gamma, 'g')}")
        given += self.control.given if self.control else []
        for name, values in {**self.lists, **({"delta": self.deltas} if self.deltas else {})}.items():
            texts = ", ".join(f"{value:g}" for value in values)
            given.append(f"{name}=[{texts}]")
        if self.buffers:
            given.append(f"buffer={list(self.buffers) if len(self.buffers) > 1 else self.buffers[0]}")
        if self.delta:
            given.append(f"delta={self.delta:g}")
        if self.reweights:
            given.append("reweight=true")
        if self.names_compressor:
            given.append(f"compressor={self.compressor}")
        given += [f"{name}={_label_option(value)}" for name, value in self.rule.items()]
        return ", ".join(given)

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

    def claim_on(self, task: Task) -> Claim | None:
        """Return its claim about the task's class of functions, if it has one."""
        return next((claim for claim in self.claims if is_convex(claim) == task.convex), None)


def is_convex(claim: Claim) -> bool:
    """Return whether the claim is about convex functions."""
    return claim.setting.functions != "smooth"


def read_claims(given: str | Claim | Iterable[str | Claim] | None) -> list[Claim]:
    """Return the claims, of which some may be given by their ids."""
    chosen = as_list(given)
    known = {} if all(isinstance(claim, Claim) for claim in chosen) else claims(*userfile.loaded_modules())
    return [claim if isinstance(claim, Claim) else known[found(claim, known, "claim")] for claim in chosen]


def read_entries(
    given: MethodSpec | Iterable[MethodSpec],
    claimed: list[Claim],
    compressor: str | Compressor | None = None,
    shared: Mapping[str, object] | None = None,
    opened: Collection[str] = (),
) -> list[Entry]:
    """Read the named methods, and those of the claims.  The compressor is for all that compress and name none."""
    opened = [*opened, *(["compressor"] if compressor is not None else [])]
    specs = list_methods(given)
    entries = [read_entry(spec, _shared_with(spec, specs, shared or {}), opened) for spec in specs]
    for claim in claimed:
        if not (claim.method and claim.bound) or claim.check or claim.not_checkable:
            raise UsageError(f"the claim {claim.id} gives no bound on the runs of a method; choose one that does.")
        if all(entry.method.name != claim.method for entry in entries):
            entries.append(read_entry(getattr(claim.method, "given", claim.method)))
        for entry in entries:
            _refuse_namesake(claim, entry.method)

    if not entries:
        raise UsageError("compare needs a method, such as local_sgd or gd.")
    entries = _add_static_rivals(entries)

    entries = [
        replace(entry, claims=tuple(claim for claim in claimed if claim.method == entry.method.name))
        for entry in entries
    ]
    entries = _assign_compressor(entries, wrap_compressor(compressor))
    entries = list(_number_namesakes(entries))
    _require_consistent(entries)
    return entries


def with_each_compressor(entries: list[Entry], compressors: Sequence[object]) -> list[Entry]:
    """Enter each method that compresses once for every one of these compressors."""
    varied = [entry for entry in entries if entry.compresses and entry.compressor is None]
    if not varied:
        raise UsageError("to vary the compressor, give a method such as ef_sgd that has none yet.")
    copies = [
        replace(entry, compressor=wrap_compressor(cast("str | Compressor", one)), names_compressor=True)
        for entry in varied
        for one in compressors
    ]
    entries = [entry for entry in entries if entry not in varied] + copies
    _require_consistent(entries)
    return entries


def with_each_rule(entries: list[Entry], name: str, values: Sequence[object]) -> list[Entry]:
    """Enter each method once for every value of an option such as the quorum.  None leaves the option out."""
    entries = [replace(entry, rule=rule_of({**entry.rule, name: value})) for entry in entries for value in values]
    _require_consistent(entries)
    return entries


def _label_option(value: object) -> str:
    """A label shows neither the folder of a recording nor its rows."""
    text = str(value)
    if isinstance(value, str | Path):
        return Path(text).name
    return text if len(text) <= MAX_LISTED else f"table {zlib.crc32(text.encode()):08x}"


def for_its_rule(entry: Entry, rule: Mapping[str, object], sampled: object, n: int) -> Entry:
    """Check who takes part.  If some do not, SCAFFOLD and EF21 become their published variants."""
    rule = {**rule, **entry.rule}
    if not (rule or sampled) or entry.claims or read_rule({**rule, "sampled": sampled}, n).takes_everybody:
        return entry
    given = {*entry.hyper, *entry.lists}
    if rule and (own := own_share(entry.method, entry.variants[0])) and own.name in given:
        raise UsageError(f"the network says who takes part in a round; leave {own.name} out of {entry.label}.")
    return replace(entry, method=sampling_variant(entry.method, given))


def _assign_compressor(entries: list[Entry], compressor: str | Compressor | None) -> list[Entry]:
    takers = [entry for entry in entries if _can_use(entry, compressor) and not entry.names_compressor]
    if compressor is not None and not takers:
        raise UsageError("the compressor has no effect, since no method is left to use it; add one, such as ef_sgd.")
    return [replace(entry, compressor=compressor) if entry in takers else entry for entry in entries]


def _number_namesakes(entries: Sequence[Entry]) -> Iterator[Entry]:
    """Different rules may have one name, as if one function has made them."""
    rules: dict[str, list[object]] = {}
    for entry in entries:
        if not (entry.control and entry.control.rule):
            yield entry
            continue
        known = rules.setdefault(entry.control.rule_name, [])
        known += [] if entry.control.rule in known else [entry.control.rule]
        yield replace(entry, control=entry.control._replace(namesake=known.index(entry.control.rule) + 1))


def _require_consistent(entries: list[Entry]) -> None:
    """Refuse a method that is given twice, and claims or a compressor that do not fit their method."""
    for entry in entries:
        if sum(other.label == entry.label for other in entries) > 1:
            raise UsageError(f"{entry.label} is given twice; give every method once.")
        if entry.claims and entry.is_asynchronous:
            raise UsageError(
                f"the claim {entry.claims[0].id} is not about the arrivals of a time line, which compare gives to "
                f"{entry.method.name}; test it with check."
            )
        if entry.claims and entry.gamma is not None:
            raise UsageError(f"the claim {entry.claims[0].id} chooses the learning rate; to give one, use guarantee.")
        if (entry.names_compressor or entry.delta or entry.deltas) and not entry.compresses:
            unused = "delta" if entry.delta or entry.deltas else "compressor"
            raise UsageError(f"{entry.method.name} does not compress; leave its {unused} out.")
        if len({is_convex(claim) for claim in entry.claims}) < len(entry.claims):
            raise UsageError(f"{entry.method.name} has two claims about the same functions; compare one at a time.")


def _add_static_rivals(entries: list[Entry]) -> list[Entry]:
    """Give DeCo-SGD two rivals: its own choice for the mean of the trace, and the best choice in hindsight."""
    entries = list(entries)
    for entry in [entry for entry in entries if entry.adapts]:
        assert entry.control is not None
        static, tuned = replace(entry, control=entry.control.static), replace(entry, control=None)
        in_hindsight = replace(tuned, is_in_hindsight=True)
        # If the user has named the tuned method too, that becomes the rival in hindsight.
        entries = [in_hindsight if other == tuned else other for other in entries]
        entries += [replace(rival, is_reference=True) for rival in (static, in_hindsight) if rival not in entries]
    return entries


def _can_use(entry: Entry, compressor: str | Compressor | None) -> bool:
    """Return whether the method can use this compressor.  A mask must be drawn at random, or it would never move."""
    is_random_mask = str(getattr(compressor, "name", compressor)).casefold().startswith("randk")
    return "compress" in entry.operations or ("masked" in entry.operations and is_random_mask)


def read_entry(spec: MethodSpec, shared: Mapping[str, object] | None = None, opened: Collection[str] = ()) -> Entry:
    """Read and check one method with its values, such as ``"slowmo(H=8, beta=[0, 0.9])"``.

    It takes those ``shared`` values that it has, unless its brackets give others.  An experiment's values yield to
    these, and to the ``opened`` ones.
    """
    taken = {name: shared[name] for name in list_value_names(spec) if shared and name in shared}
    if isinstance(spec, Experiment):
        of_cells = dict.fromkeys(added_names(spec.question.method).intersection(opened, CLIENT_OPTIONS))
        own = with_own_values(spec.replace(**of_cells | taken))
        values = fixed_values(own, with_gamma(own.question.method, dict.fromkeys(opened)).keys())
        if own.compressor is not None and "compressor" not in opened:
            values["compressor"] = own.question.compressor
        return read_entry((own.question.method, values))
    name, options = _split_spec(spec)
    if method_of(spec) is None:
        assert isinstance(name, str)
        for_step = {option: value for option, value in options.items() if option == "compressor"}
        return replace(
            read_entry((BASE_METHOD, cast(Mapping[str, Given], for_step))), control=read_control(name, options)
        )

    taken, options = (with_read_epochs(get_method(name), values) for values in (taken, options))
    method = for_values(get_method(name), taken | options)
    _require_tunable(method)
    options = with_gamma(method, taken) | with_gamma(method, options)
    gamma = _read_rate(options.pop("gamma")) if "gamma" in options else None

    # Four options belong to the comparison, unless the method has a hyper-parameter of that name.
    own = method.hyper._fields
    compressor = None if "compressor" in own else options.pop("compressor", None)
    reweight = False if "reweight" in own else options.pop("reweight", False)
    deltas = read_values("delta", cast(Range, options.pop("delta"))) if "delta" in options else []
    sizes = as_numbers(options.pop("buffer"), "buffer") if "buffer" in options and "buffer" not in own else ()
    buffers = {whole(int(size) if size % 1 == 0 else size, "buffer") for size in sizes}

    hyper = _read_hyper_parameters(method, options)
    entry = Entry(
        method,
        {parameter: values[0] for parameter, values in hyper.items() if len(values) == 1},
        compressor=cast("str | Compressor | None", wrap_compressor(compressor)),
        names_compressor=compressor is not None,
        lists={parameter: values for parameter, values in hyper.items() if len(values) > 1},
        delta=deltas[0] if len(deltas) == 1 else None,
        deltas=tuple(deltas) if len(deltas) > 1 else (),
        gamma=gamma,
        buffers=tuple(sorted(buffers)),
        reweights=found(str(reweight).lower(), ("true", "false"), "value of reweight") == "true",
    )
    if entry.reweights and not (entry.is_asynchronous and SAMPLING_WORDS.isdisjoint(entry.operations)):
        raise UsageError(f"reweight is for a step that calls stale and neither sample nor each, unlike {method.name}.")
    if buffers and not entry.is_asynchronous:
        raise UsageError(f"{method.name} waits for all workers, so it has no buffer; a method with stale has one.")
    for variant in entry.variants:
        delay = 0 if entry.is_asynchronous else getattr(variant, DELAY, 0)
        require_an_exchange(entry.label, getattr(variant, entry.round_length or "", 1), delay)
    return entry


def _read_rate(given: object) -> float | str:
    """A formula waits for its problem."""
    rate = with_quotient(given) if isinstance(given, str) else given
    if isinstance(rate, str):
        return rate
    if not isinstance(rate, Real) or not 0 < float(rate) < math.inf:
        raise UsageError(ONE_RATE)
    return float(rate)


def fixed_values(experiment: Experiment, opened: Collection[str] | None = None) -> dict:
    """Return the values of an experiment that no search changes.  Its defaults stay, unless the method tunes them.

    With ``opened``, the search is the wider one of ``compare``, which also tunes these, the local steps and the delay.
    """
    method = experiment.question.method
    hyper = {name: value for name, value in experiment.hyper.items() if name not in (opened or ())}
    given, at_other_rate = (in_numbers(experiment, {"gamma": k * TRIAL_RATE, **hyper}) for k in (1, 2))
    for name, value in given.items():
        if is_schedule(value):
            raise UsageError(f"the tuner needs constant values, and {name} has a schedule.")
        if name != "gamma" and value != at_other_rate[name]:
            raise UsageError(f"the tuner needs fixed values, and {name} follows the learning rate.")

    defaults = method.hyper._field_defaults | missing_values(experiment)
    if opened is None:  # a given learning rate was chosen for the values that stand beside it
        named = {*method.usual, *method.tuned, *(name for name, value in defaults.items() if isinstance(value, int))}
        kept = named if "gamma" in hyper else named - method.tuned.keys()
    else:  # what the comparison would take anyway stays out of the method's name
        usual = {name for name, value in method.usual.items() if not isinstance(value, str)}
        kept = {name for name in usual & method.hyper._field_defaults.keys() if method.usual[name] != defaults[name]}
        kept -= {*method.tuned, *opened, "H", DELAY}
    return {name: defaults[name] for name in defaults if name in kept} | {name: given[name] for name in hyper}


def method_of(spec: MethodSpec) -> Method | None:
    """DeCo's rule is no method, but a user's method keeps its name."""
    name = spec.method if isinstance(spec, Experiment) else _split_spec(spec)[0]
    return None if isinstance(name, str) and name in TITLES and name not in REGISTRY else get_method(name)


def list_value_names(spec: MethodSpec) -> list[str]:
    return ["lr", *value_names(method)] if (method := method_of(spec)) else []


def _shared_with(spec: MethodSpec, specs: Sequence[MethodSpec], shared: Mapping[str, object]) -> dict[str, object]:
    """A client's option that some methods have as their own goes to these alone, as the penalty to FedProx."""

    def own_options(one: MethodSpec) -> set[str]:
        method = method_of(one)
        fields = for_values(as_named(method), {"H": 1}).hyper._fields if method else ()
        return set(fields).intersection(CLIENT_OPTIONS)

    of_others = set().union(*map(own_options, specs)) - own_options(spec)
    return {name: value for name, value in shared.items() if name not in of_others}


def _split_spec(spec: MethodSpec) -> tuple[str | Method, dict[str, object]]:
    """Separate a method or its name from its options."""
    if is_pair(spec):
        return spec[0], dict(spec[1])
    if isinstance(spec, str) and "=" in spec and not {"(", ":"} & set(spec):
        raise UsageError(f"write {spec} inside its method, as in 'local_sgd(H=8)'.")
    if isinstance(spec, str) and not isinstance(spec, _BuiltIn):
        name, options = split_method(spec)
        return name, dict(options)
    return cast("str | Method", spec), {}


def _require_tunable(method: Method) -> None:
    """Refuse a method whose gamma, delta, H or tau does not mean what the comparison takes it for.

    It takes them for the step size, the fraction of the entries that is sent, the local steps and the delay.
    """
    if "gamma" not in method.hyper._fields:
        raise UsageError(f"compare tunes the learning rate gamma, and {method.name} has none.")
    clashes = find_clashes(method)
    if "delta" in clashes:
        raise UsageError(f"delta is both the compression ratio and a parameter of {method.name}; rename the parameter.")
    if clashes:
        raise UsageError(
            f"compare takes {min(clashes)} for a count of steps; make it an int of {method.name}, or rename it."
        )


def _read_hyper_parameters(method: Method, options: Mapping[str, object]) -> dict[str, tuple[float, ...]]:
    """Return the distinct values of each hyper-parameter, after the method has checked every combination."""
    numbers = {name: as_numbers(given, name) for name, given in options.items()}
    count = math.prod(len(values) for values in numbers.values())
    if count > MAX_COMBINATIONS:
        raise UsageError(f"the lists of {method.name} have {count} combinations; give at most {MAX_COMBINATIONS}.")
    variants = Entry(method, {}, lists=numbers).variants
    return {name: tuple(sorted({getattr(variant, name) for variant in variants})) for name in numbers}


def choose_compressor(entry: Entry, problem: Oracle) -> Messages | None:
    """Return the user's compressor, or else the method's own, or else top-k; None if the method does not compress."""
    if not entry.compresses:
        return None
    is_mask = "masked" in entry.operations
    given = entry.compressor or entry.method.compressor or (MASK if is_mask else CONTRACTIVE)
    asked: dict = {"method": entry.method, "compressor": given, "delta": entry.delta or max(entry.deltas, default=None)}
    read_delta(asked, None if shapes_of(problem) or entry.deltas else problem.d)
    if entry.deltas:  # it is a sparsifier, whose k the tuner chooses
        asked["compressor"] = without_share(asked["compressor"])
    messages = Messages.of(asked["compressor"], problem.d, is_mask, shapes_of(problem))
    return replace(messages, meant=entry.delta or messages.meant, listed=entry.deltas)
