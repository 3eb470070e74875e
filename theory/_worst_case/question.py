"""Stage 1 of a worst case: the question says what is assumed, measured and bounded.

A worst case is the largest ``measure`` after ``steps`` steps of a method, over all problems of a ``Setting`` and all
starts with ``initial <= initial_value``.  ``take`` says which states are measured, such as the last or the best one.

``question_of`` checks a caller's arguments and returns a ``WorstCaseQuestion``; ``assumed`` builds its setting.
``WorstCaseQuestion.statement`` writes the question as plain data, which results and stored instances keep.  Some of its
entries depend on the *words* of the step, which are the operations that it calls, such as ``grad`` or ``chance``.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from inspect import signature
from typing import Any, SupportsFloat

from verify_rates.errors import Unsupported, UsageError, nearest
from verify_rates.solvers._sampling import SAMPLING_WORDS, keeps_own_fields
from verify_rates.solvers._step_inspection import check_kinds, check_measures, every_word, require_downlink
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._symbolic.assumptions.inputs import (
    CONSTANTS,
    Compressors,
    Functions,
    check_schedules,
    exact_hypers,
    kept_apart,
    setting_of,
    whole,
    with_chance,
    with_sample_read,
)
from verify_rates.theory._symbolic.assumptions.letters import Letters
from verify_rates.theory._symbolic.assumptions.mixing import Mixing, is_topology
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.setting import Matrix, Setting, Term
from verify_rates.theory._symbolic.assumptions.statement import coins_in
from verify_rates.theory._symbolic.assumptions.table import Analysis, parsed, plain_data, refuse_others, taken_by
from verify_rates.theory._symbolic.interpreters.initial_conditions import Fall, Initial
from verify_rates.theory._symbolic.interpreters.steps import Take
from verify_rates.theory._symbolic.interpreters.worker_groups import told, with_groups
from verify_rates.theory._symbolic.reachable.invariants import Start
from verify_rates.theory._symbolic.vectors.rationals import finite_number
from verify_rates.theory._symbolic.vectors.records import Hyper, Measure, PlainData
from verify_rates.theory._symbolic.vectors.statement_names import Named, _NamedMethod

MIN_ACCURACY = 1e-11  # the ends are doubles, with an allowance for rounding
EXACT_WORDS = frozenset({"full_grad", "grad_of", "prox", "prox_of", "implicit", "line_search"})  # they have no noise
MAX_STEPS_READ = 2000  # a chain takes so many; a worst case and a round take fewer


@dataclass(frozen=True)
class WorstCaseQuestion:
    """The arguments of :func:`worst_case`, checked.

    Later stages set the last three fields to ask for a part of the instances.
    """

    method: Method
    hyper: Hyper
    setting: Setting
    steps: int
    of_topology: bool  # its own matrix need not be the worst one of its spectrum
    initial: Initial = "distance"
    initial_value: SupportsFloat = 1.0
    measure: str | Measure = "function_gap"
    take: str = Take.LAST
    start: str = Start.STANDARD
    solver: str = "CLARABEL"
    low_rank: bool = False
    accuracy: float | None = None
    narrowed: bool = False  # it gives the lower end of a wider question
    moves: Matrix | None = None  # of every search, along its directions
    size: float | None = None  # bounds the squared size of an instance, in normalised units

    @property
    def statement(self) -> PlainData:
        """The question in plain data, as an :class:`Instance` has it."""
        return _statement(self)

    def assuming(self, **changes: Any) -> WorstCaseQuestion:
        """The same question with other fields of the setting."""
        return replace(self, setting=replace(self.setting, **changes))


def question_of(
    method: str | Method,
    hyper: Mapping[str, object],
    *,
    steps: int,
    initial: Initial = "distance",
    initial_value: SupportsFloat = 1.0,
    measure: str | Measure = "function_gap",
    take: str = Take.LAST,
    start: str = Start.STANDARD,
    solver: str = "CLARABEL",
    low_rank: bool = False,
    accuracy: float | None = None,
    **assumptions: Any,
) -> WorstCaseQuestion:
    """Check the arguments of :func:`worst_case`; UsageError on bad input.  :func:`assumed` takes the assumptions."""
    refuse_others(assumptions, ARGUMENTS)
    method = get_method(method)
    question = WorstCaseQuestion(
        method=method,
        hyper=exact_hypers(method, hyper),
        setting=assumed(method, **assumptions),
        steps=whole(steps, "steps", 1),
        of_topology=is_topology(assumptions.get("mixing")),
        initial=initial,
        initial_value=initial_value,
        measure=measure,
        take=_one_of(Take, take, "take"),
        start=_one_of(Start, start, "start"),
        solver=solver,
        low_rank=low_rank,
        accuracy=accuracy,
    )
    _check_limits(question)
    if method.origin:
        method.origin.require_workers(question.setting.n)
    _check_step_and_measures(question, hyper)
    return _with_sample(question)


def _with_sample(question: WorstCaseQuestion) -> WorstCaseQuestion:
    """The question that says which words see the drawn workers.  Coins of ``each`` may fall among sampled means."""
    method, hyper = question.method, question.hyper
    if not question.setting.sampled or not (keeps_own_fields(method) or "sample" in every_word(method, hyper)):
        return question
    setting = with_sample_read(question.setting, method, hyper)
    return replace(question, setting=replace(setting, mean_square=not setting.sampled_means))


def _one_of(choices: type[Take] | type[Start], value: object, name: str) -> str:
    for choice in choices:
        if value == choice:
            return choice
    raise nearest(str(value), [choice.value for choice in choices], name)


def _check_limits(question: WorstCaseQuestion) -> None:
    accuracy = question.accuracy
    if accuracy is not None and not MIN_ACCURACY <= finite_number("accuracy", accuracy) < 1:
        raise UsageError(f"accuracy must be at least {MIN_ACCURACY:g} and below 1, not {accuracy}.")
    if question.steps > MAX_STEPS_READ:
        raise UsageError(
            f"the limit of an exact analysis is {MAX_STEPS_READ} steps, not {question.steps}; "
            "rate bounds every number of steps."
        )


def _check_step_and_measures(question: WorstCaseQuestion, hyper: Mapping[str, object]) -> None:
    method = question.method
    check_schedules(method, hyper, question.steps)
    get_measure(question.measure)
    in_doubles = method.hypers(**hyper)
    check_kinds(method, in_doubles, question.steps, symbols=True)
    if question.setting.downlink:
        require_downlink(method, in_doubles)
    check_measures(method, in_doubles, question.initial)
    states_read = question.steps + 1 if question.take == Take.RUN else 0
    check_measures(method, in_doubles, question.measure, states_read)


def assumed(
    method: Method,
    *,
    functions: Functions = "smooth_strongly_convex",
    L: object = 1.0,
    mu: object = 0.0,
    n: object = "any",
    compressor: Compressors = None,
    d: int | None = None,
    mixing: Mixing = None,
    zeta2_star: object = 0.0,
    objective: Sequence[str] | None = None,
    sigma2: object = 0.0,
    sampled: object = None,
    apart: bool = False,
    groups: Sequence[Mapping[str, object]] | None = None,
    G2: object = None,
    zeta2_sup: object = None,
    **declared: object,
) -> Setting:
    """What a worst case assumes, from the arguments of :func:`worst_case`.  The table parses the ``declared`` ones."""
    setting = setting_of(functions, L, mu, n, compressor, d, mixing, zeta2_star, objective, random=True)
    setting = parsed(replace(setting, d=d), {"G2": G2, "zeta2_sup": zeta2_sup, **declared}, method.name)
    setting = with_chance(setting, sigma2, sampled)
    setting = kept_apart(setting, mixing, apart)
    if setting.downlink and (setting.apart or groups):
        raise Unsupported("a compressor for each link, with groups, a mixing matrix or workers kept apart")
    return with_groups(setting, groups)


# All that a question may name, for the message about a misspelt argument.
ARGUMENTS = [
    name
    for function in (assumed, question_of)
    for name, parameter in signature(function).parameters.items()
    if parameter.kind is parameter.KEYWORD_ONLY
]
ARGUMENTS += [name for name, row in taken_by(Analysis.WORST_CASE).items() if row.parse and name not in ARGUMENTS]


# --- a question in plain data ----------------------------------------------------------------------------------------


def statement_of(method: str | Method, hyper: Mapping[str, object], **problem: Any) -> PlainData:
    """The problem that :func:`worst_case` solves for these arguments, as plain data; nothing is solved."""
    return question_of(method, hyper, **problem).statement


def _statement(question: WorstCaseQuestion) -> PlainData:
    method = question.method
    setting = question.setting

    def listed(value: object) -> object:
        return list(map(value, range(question.steps))) if callable(value) else value

    statement: PlainData = {
        "method": _NamedMethod.at(method, question.hyper),
        "hyper": {name: _plain(listed(value)) for name, value in question.hyper._asdict().items()},
        "steps": question.steps,
        "functions": functions_told(setting),
        "L": _number(setting.L),
        "mu": _number(setting.mu),
        "n": "any" if setting.n is None else setting.n,
        "compressor": _known(setting, *CONSTANTS) or None,
        "mixing": _plain(setting.W or setting.mixing),
        "zeta2_star": _plain(setting.zeta2_star),
        "initial": _plain(question.initial),
        "initial_value": float(question.initial_value),
        "measure": _plain(question.measure),
        "take": str(question.take),
        "start": str(question.start),
    }
    if setting.sigma2:
        statement["sigma2"] = _number(setting.sigma2)
    if setting.downlink:
        statement["downlink"] = _known(setting.compressing(shared=True), *CONSTANTS)
    if setting.random_compressor:
        statement[Key.RANDOM_COMPRESSOR] = True
    statement |= plain_data(setting)
    statement |= told_by_words(setting, check_kinds(method, question.hyper, question.steps))
    if setting.block_L:
        statement["block_L"] = _plain(setting.block_L)
    if setting.apart:
        statement["apart"] = True
    if method.read:
        statement["read"] = method.read
    if method._rewrite:
        statement[Key.REWRITTEN] = method._rewrite.to_dict()
    return statement | told(setting)


def told_by_words(setting: Setting, words: Collection[str]) -> PlainData:
    """The entries that follow from the words of the steps."""
    no_coins = ({"chance"} if setting.any_coins else set()) | (set() if setting.sampled_means else set(SAMPLING_WORDS))
    entries: PlainData = {**coins_in(set(words) - no_coins)}
    if setting.noisy and not EXACT_WORDS.isdisjoint(words):
        entries[Key.EXACT_CALLS] = True
    if "stale" in words:
        entries[Key.STALE] = True
    return entries


def _number(value: SupportsFloat | Letters) -> float | Letters:
    return value if isinstance(value, Letters) else float(value)


def _known(setting: Setting, *names: str) -> dict[str, float | Letters]:
    constants = {name: getattr(setting, name) for name in names}
    return {name: _number(value) for name, value in constants.items() if value is not None}


def functions_told(setting: Setting) -> str | PlainData:
    """The class, or every function's name, class and constants."""
    if not setting.others and setting.name == "f":
        return setting.functions.name
    terms: PlainData = {term.name: _plain_term(term) for term in setting.terms}
    return terms | {"objective": list(setting.objective)}


def _plain_term(term: Term) -> PlainData:
    plain: PlainData = {"class": term.functions.name}
    if term.functions.takes_L:
        plain["L"] = _number(term.L)
    if term.functions.takes_mu:
        plain["mu"] = _number(term.mu)
    return plain


def _plain(value: Any) -> object:
    if isinstance(value, Fall):
        return f"{_plain(value.measure)} falls"
    if isinstance(value, (list, tuple)):
        return [_plain(item) for item in value]
    if callable(value):
        return Named.of(getattr(value, "__name__", "callable"), value)
    if value is None or isinstance(value, (str, int)):
        return value
    return float(value)
