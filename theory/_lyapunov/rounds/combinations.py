"""Which kind of rate refuses which feature, and why.  The refusals and the manual's table follow from :data:`FEATURES`.

A feature is something that a question or its step has.  What is no refusal may still get no bound.  Whether a step has
the form that a lemma needs, such as equal local steps, is tested where that lemma is used.
"""

import enum
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.builtin_operators import Normalise, OnBall, Polar, RobustMean, Share, Sign, Vote
from verify_rates.solvers._operators.declaration import Operator
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.graph import Graph
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._lyapunov.answers import QUANTITIES
from verify_rates.theory._symbolic.scripts.classes import has_outside_functions, terms_of
from verify_rates.theory._symbolic.scripts.script import (
    COMPRESSIONS,
    GRADIENTS,
    MIXINGS,
    SAMPLES,
    STATING,
    Script,
    Word,
)
from verify_rates.theory._worst_case.question import WorstCaseQuestion

SMOOTH = ("smooth", "smooth_strongly_convex")
IN_LETTERS = (Sign, Normalise, Polar, Vote, OnBall, RobustMean, Share)  # the operators of theorems
OF_ALL_KINDS = frozenset({*GRADIENTS, *COMPRESSIONS, *MIXINGS, *SAMPLES, Word.LOCAL_REST, Word.DELAY})


class RateKind(enum.Enum):
    """A kind of rate: its heading in the manual, its name in a sentence, and what to do if it refuses."""

    NUMBERS = "given values", "a rate with noise or a certificate", "Ask worst-case for a given number of steps."
    LETTERS = "all parameters", "a theorem for all parameters", "The rate for these values still holds."
    SCHEDULE = "schedules", "the rate of a step that changes with t", "Give a constant step size, or ask worst-case."
    LONG = "long rounds", "the rate of a long round", "A round of at most 32 steps is solved as a whole."
    EVERY_H = "every H", "a bound for every number H of local steps", "Ask for one H of at most 32."
    EVERY_TAU = "every tau", "a bound for every delay tau", "Ask for one tau of at most 64."
    STALE = "stale models", "a rate with stale models", "Ask simulate for runs."

    def __init__(self, heading: str, subject: str, instead: str) -> None:
        self.heading = heading
        self.subject = subject
        self.instead = instead

    def refusal(self, what: str, why: str = "") -> Unsupported:
        """In whole sentences."""
        return Unsupported(f"{self.subject} does not support {what}{why and f': {why}'}. {self.instead}")


class ScriptsOfRound(Protocol):
    """What the scripts of a round show."""

    @property
    def words(self) -> Collection[Word]: ...

    @property
    def words_of_all_rounds(self) -> Collection[Word]: ...

    @property
    def first_steps(self) -> Sequence[Script]: ...

    @property
    def has_coins(self) -> bool: ...

    @property
    def copies(self) -> Sequence[str]: ...

    @property
    def operators(self) -> Sequence[tuple[Operator, int]]: ...


class Feature(NamedTuple):
    """It shows in the question and its take, or in the round, or by one of its words."""

    name: str
    refused: Mapping[RateKind, str]
    in_question: Callable[[WorstCaseQuestion, str | None], object] = lambda *_: False
    in_round: Callable[[ScriptsOfRound], object] = lambda _: False
    words: tuple[Word, ...] = ()


def _has_changing_coins(question: WorstCaseQuestion, _: str | None) -> bool:
    setting = question.setting
    changes = setting.consensus or (setting.any_delays and not setting.any_coins)
    return bool(changes) and "chance" in every_word(question.method, question.hyper)


def _has_other_sum(question: WorstCaseQuestion, _: str | None) -> bool:
    setting = question.setting
    own, *others = terms_of(setting)
    are_plain = all(one.functions.name == "convex" and not of_each_worker(one.name) for one in others)
    return bool(others) and not (are_plain and own.name == "f" and not has_outside_functions(setting))


def _has_own_measure(question: WorstCaseQuestion, _: str | None) -> bool:
    return not (question.measure in QUANTITIES or any(question.measure is MEASURES[name] for name in QUANTITIES))


NUMBERS, LETTERS, SCHEDULE, LONG, EVERY_H, EVERY_TAU, STALE = RateKind
ONE_SMOOTH_FUNCTION = "its inequalities are those of one smooth function"
NO_INEQUALITIES = "its search has no inequalities for them"
ALL_ROUNDS_ALIKE = "its proof takes all rounds to be alike"
EQUAL_STEPS = "its proof takes the local steps to be equal"
ONE_MESSAGE = "its lemma needs one message in every round"
NEEDS_MU = "mu must be positive, since each local step has to contract"
FEATURES = (
    Feature(
        "groups of different workers",
        dict.fromkeys(RateKind, "its proof needs workers of one kind"),
        lambda question, _: question.setting.groups,
    ),
    Feature(
        "a sum of functions",
        dict.fromkeys((SCHEDULE, LONG), "its search knows one function for each worker"),
        lambda question, _: question.setting.others,
    ),
    Feature(
        "a sum other than f plus convex terms that all workers share",
        {LETTERS: "its only constants are the L and mu of f"},
        _has_other_sum,
    ),
    Feature(
        "nonsmooth functions, operators and the other classes",
        dict.fromkeys((LETTERS, LONG, EVERY_H), ONE_SMOOTH_FUNCTION),
        lambda question, _: question.setting.functions.name not in SMOOTH,
    ),
    Feature(
        "nonconvex functions",
        {
            SCHEDULE: "it bounds the last state, by the distance to a minimiser",
            LONG: "mu must be positive, and only the mean over the rounds has a proof for every H",
        },
        lambda question, _: not question.setting.minimiser,
    ),
    Feature("convex functions without mu", {LONG: NEEDS_MU}, lambda question, _: not question.setting.mu),
    Feature(
        "a mean over the rounds",
        dict.fromkeys((SCHEDULE, LONG), "only the last state is bounded"),
        lambda _, take: take not in (None, "last"),
    ),
    Feature(
        "noise with expected smoothness",
        {LETTERS: "its lemmas bound the noise by sigma2 and noise_growth alone"},
        lambda question, _: question.setting.expected_smoothness,
    ),
    Feature(
        "workers with weights",
        {LETTERS: "its lemmas need weights=equal"},
        lambda question, _: question.setting.weight_range,
    ),
    Feature("a measure of your own", {SCHEDULE: "it bounds the distance, the gap or the gradient"}, _has_own_measure),
    Feature(
        "graphs that change",
        dict.fromkeys((SCHEDULE, LONG, EVERY_TAU, STALE), ALL_ROUNDS_ALIKE),
        lambda question, _: question.setting.consensus,
    ),
    Feature(
        "directed graphs",
        dict.fromkeys((SCHEDULE, LONG, EVERY_H, EVERY_TAU), "their lemma needs equal rounds, each written out"),
        lambda question, _: question.setting.is_directed,
        words=(Word.PUSH_SUM,),
    ),
    Feature(
        "a directed graph with a linear rate, or with gossip or push of more than push-sum's totals",
        {LETTERS: "its search knows the gain of push-sum alone, for a mean over the rounds"},
        lambda question, _: question.setting.directed or question.setting.fade,
        words=(Word.PULL, Word.PUSH),
    ),
    Feature(
        "graphs that mix only over several rounds",
        {EVERY_H: "its lemma is about one round"},
        lambda question, _: question.setting.window > 1,
    ),
    Feature(
        "any delays or any coins",
        {SCHEDULE: ALL_ROUNDS_ALIKE, LONG: EQUAL_STEPS, STALE: ALL_ROUNDS_ALIKE},
        lambda question, _: question.setting.adversary,
    ),
    Feature(
        "random shared coins together with changing graphs or delays",
        dict.fromkeys(RateKind, "a coin leaves open how long a round is"),
        _has_changing_coins,
    ),
    Feature(
        "a shared random mask",
        dict.fromkeys((SCHEDULE, LONG, EVERY_H, EVERY_TAU, STALE), "its lemma needs every step and item written out"),
        lambda question, _: question.setting.mask,
        words=(Word.MASKED,),
    ),
    Feature(
        "shared coins",
        {LONG: EQUAL_STEPS, EVERY_H: EQUAL_STEPS, EVERY_TAU: ONE_MESSAGE, STALE: ONE_MESSAGE},
        in_round=lambda round: round.has_coins,
    ),
    Feature(
        "a first round that differs from the others",
        dict.fromkeys((LONG, EVERY_H, EVERY_TAU, STALE), ALL_ROUNDS_ALIKE),
        in_round=lambda round: round.first_steps,
    ),
    Feature(
        "copies of the model that start at 0",
        dict.fromkeys(
            (LETTERS, SCHEDULE, LONG, EVERY_H, EVERY_TAU, STALE), "name them in start=, so that they start at x_0"
        ),
        in_round=lambda round: round.copies,
    ),
    Feature("stale models", {SCHEDULE: ALL_ROUNDS_ALIKE, LONG: NO_INEQUALITIES}, words=(Word.STALE,)),
    Feature("proximal steps", {LONG: "its inequalities know gradients alone"}, words=(Word.PROX,)),
    Feature(
        "two gradients of one sample (grad_pair)",
        dict.fromkeys((LONG, EVERY_H), "every gradient of its proof has a noise of its own"),
        words=(Word.SAME_GRAD,),
    ),
    Feature(
        "signs, clipping or other operators",
        dict.fromkeys((SCHEDULE, LONG, EVERY_H), NO_INEQUALITIES),
        words=(Word.OPERATE,),
    ),
    Feature(
        "Adam, inexact orthogonalising, added noise, a lower threshold or your own operators",
        {LETTERS: "its checker does not know how they scale"},
        in_round=lambda round: not all(isinstance(operator, IN_LETTERS) for operator, _ in round.operators),
    ),
    Feature(
        "L in the max norm or the spectral norm",
        {LETTERS: "its bound counts the dimension in every term of a sign"},
        lambda question, _: question.setting.norm,
    ),
    Feature(
        "inexact or implicit steps, line searches or stated conditions",
        dict.fromkeys((SCHEDULE, LONG, EVERY_H), NO_INEQUALITIES),
        words=STATING,
    ),
)


def in_line(graph: Graph, node: int | None) -> str:
    """Where the step has a node, or else first uses it, as a part of a sentence.  Empty if that is not known."""
    if node is None:
        return ""
    users = [i for i, later in enumerate(graph.nodes) if node in later.args]
    line = graph.lines.get(node)
    return f" ({line})" if line else in_line(graph, min(users, default=None))


def require_covered(kind: RateKind, question: WorstCaseQuestion, take: str | None = None) -> None:
    """Unsupported for a feature of the question that this kind refuses."""
    for feature in FEATURES:
        if kind in feature.refused and feature.in_question(question, take):
            raise kind.refusal(feature.name, feature.refused[kind])


def require_words(kind: RateKind, words: Collection[Word]) -> None:
    """The same for words.  A word that the table does not know is refused, so that no kind inherits a new one."""
    unknown = set(words) - OF_ALL_KINDS
    for feature in FEATURES:
        if kind in feature.refused and not set(words).isdisjoint(feature.words):
            raise kind.refusal(feature.name, feature.refused[kind])
        unknown.difference_update(feature.words)
    for word in sorted(unknown):
        raise kind.refusal(f"the operation {str(word)!r}")


def require_round(kind: RateKind, round: ScriptsOfRound) -> None:
    """The same for all that the scripts show."""
    for feature in FEATURES:
        if kind in feature.refused and feature.in_round(round):
            raise kind.refusal(feature.name, feature.refused[kind])
    require_words(kind, round.words_of_all_rounds)


def limits_in_markdown() -> str:
    """The manual's table."""
    return "\n".join(_rows())


def _rows() -> Iterator[str]:
    yield f"| feature | {' | '.join(kind.heading for kind in RateKind)} | why not |"
    yield "| --- " * (len(RateKind) + 2) + "|"
    for feature in FEATURES:
        cells = ["no" if kind in feature.refused else "" for kind in RateKind]
        reasons = "; ".join(dict.fromkeys(feature.refused.values()))
        yield f"| {feature.name} | {' | '.join(cells)} | {reasons} |"
