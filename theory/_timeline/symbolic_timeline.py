"""``timeline`` with H, tau or the compression as symbols ("letters"): the seconds of a round as a formula.

H counts local steps, tau is the delay, and delta is the share that a message keeps.  The tasks of a round wait for each
other in cycles, and the round lasts as long as the largest ratio of a cycle's seconds to the rounds that it spans.
``in_letters`` writes each ratio in the letters (``_ratios``), and drops those that another one always exceeds
(``_largest``).  For local SGD, ``H*T_comp + T_tx + lat`` remains: H gradients, one transfer and its latency.
"""

import itertools
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import ROUND_FLOOR
from fractions import Fraction
from functools import cached_property
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates._support.significant_digits import round_towards
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._notation.units import number_bytes, size_bytes
from verify_rates.theory._timeline.exchange import too_long
from verify_rates.theory._timeline.graph import EventGraph, _meanings
from verify_rates.theory._timeline.question import TimeQuestion, asked
from verify_rates.theory._timeline.stragglers import varies
from verify_rates.theory._timeline.symbolic_round import BASE, Edge, LetteredRound, lettered_round

with later():
    import sympy as sp

SHARE = "delta"
MOST_SUMS = 300  # that are compared in pairs


def symbol(name: str) -> sp.Symbol:
    """As in the formula of a time line at numbers."""
    return sp.Symbol(name, nonnegative=True)


@dataclass(frozen=True)
class TimeLineInLetters(Told):
    """The pace of a method for all values of some letters.

    Attributes
    ----------
    per_round : the seconds of a round are the largest of these sums.
    steps_per_round : a number, or H.
    region : where the formula holds.
    meanings : of its costs.  T_tx is always the time of a whole vector.
    """

    method: str
    per_round: tuple[sp.Expr, ...]
    steps_per_round: sp.Expr
    region: tuple[str, ...]
    meanings: dict[str, str]
    notes: tuple[str, ...]
    question: TimeQuestion = field(repr=False)

    @cached_property
    def formula(self) -> sp.Expr:
        """Seconds per step, in SymPy."""
        return sp.Max(*(way / self.steps_per_round for way in self.per_round), evaluate=False)

    @property
    def round_in_text(self) -> str:
        """The seconds of a round."""
        ways = ", ".join(map(str, self.per_round))
        return f"Max({ways})" if len(self.per_round) > 1 else ways

    @property
    def sentence(self) -> str:
        """The formula in words."""
        lasts = "a step takes" if self.steps_per_round == 1 else f"a round of {self.steps_per_round} steps takes"
        return f"{lasts} {self.round_in_text} seconds"

    def __str__(self) -> str:
        lines = [f"{self.method}: {self.sentence}" + f", for all {', '.join(self.region)}" * bool(self.region)]
        lines.append("  with " + "; ".join(f"{name} = {meaning}" for name, meaning in self.meanings.items()) + ".")
        charged = [line for line in self.question.charged() if not line.startswith("size: ")]
        return "\n".join([*lines, *charged, *(f"note: {note}" for note in self.notes)])

    def to_dict(self) -> dict[str, Any]:
        """Plain data; the formulas as text."""
        texts = {"formula": self.formula, "per_round": self.round_in_text, "steps_per_round": self.steps_per_round}
        return super().to_dict() | {name: str(value) for name, value in texts.items()}


def entries_of(size: Any) -> int:
    """The numbers in a vector."""
    return max(1, int(size_bytes(size, "size", exact=True) / number_bytes(size)))


def in_letters(method: str | Method, hyper: Mapping[str, Any], given: Mapping[str, Any]) -> TimeLineInLetters:
    """The arguments are those of ``timeline``.  A value that is its own name is a letter."""
    if varies(given.get("compute")) or given.get("link") == "fair":
        raise UsageError("a formula for the time needs fixed compute times, and a fifo or a blocking link.")
    letters = [name for name in BASE if str(hyper.get(name)) == name]
    sent, least_share = _least_message(given)
    question = asked(get_method(method), {**hyper, **{name: BASE[name] for name in letters}}, **sent, exact=True)
    check_kinds(question.method, question.hyper)
    exchange = question.with_fixed_group().costs.exchange
    if exchange and not exchange.forms:
        if too_long(exchange.transfers):
            raise Unsupported(
                f"a formula for the time of {exchange.name}: it has too many transfers; give values for all parameters"
            )
        question = question.by_transfers()
    round = lettered_round(question, letters)
    steps = round.counts({name: symbol(name) for name in letters}, sp.Rational)[0]
    ways = _largest(list(_ratios(round, question, least_share)), round.least)
    used = {letter.name for way in ways for letter in way.free_symbols}
    region = [f"{name} >= {least}" for name, least in round.least.items()]
    if least_share and SHARE in used:
        region.append(f"0 < {SHARE} <= {_largest_share(question, round, least_share):g}")
    whole_vector = question.costs.dense_bits / question.costs.bandwidth
    meanings = _meanings(question.costs, [whole_vector]) | {SHARE: "the share that a message keeps"}
    return TimeLineInLetters(
        method=question.method._label,
        per_round=tuple(ways),
        steps_per_round=steps,
        region=tuple(region),
        meanings={name: meaning for name, meaning in meanings.items() if name in used},
        notes=tuple(_notes(question, round, least_share)),
        question=question,
    )


def _largest_share(question: TimeQuestion, round: LetteredRound, least_share: Fraction) -> float:
    """Above it, a real exchange sends whole vectors."""
    costs = question.costs
    sizes = [
        costs.bits(task.load.whole) for task in round.tasks if task.load and task.load.messages and not task.load.dense
    ]
    if not (question.carried and costs.transport and sizes):
        return 1
    most = 2 * costs.exact_bits / (costs.transport.n * max(sizes)) * least_share
    return min(1, round_towards(float(most) * (1 - 1e-9), 3, ROUND_FLOOR))  # the border itself is on the other side


def _least_message(given: Mapping[str, Any]) -> tuple[dict[str, Any], Fraction | None]:
    """The arguments with a message of one entry if its share is a letter, and that share."""
    share = Fraction(1, entries_of(given["size"]))
    compressor = given.get("compressor")
    if given.get("bytes_share") == SHARE:
        return {**given, "bytes_share": share}, share
    if isinstance(compressor, str) and compressor.endswith(f":{SHARE}"):
        name = compressor.removesuffix(f":{SHARE}")
        if name not in ("topk", "randk"):
            raise UsageError(f"only topk and randk take the share {SHARE} as an open parameter, not {name!r}.")
        return {**given, "compressor": f"{name}:1"}, share
    return dict(given), None


def _ratios(round: LetteredRound, question: TimeQuestion, least_share: Fraction | None) -> Iterator[sp.Expr]:
    """Of every cycle, its seconds over the rounds that it spans."""
    too_many = Unsupported(
        f"a formula for the time of {question.method.name} here: it has too many cycles; give values for all parameters"
    )
    if round.cycles is None:
        raise too_many
    _, copies, tokens = round.counts({name: symbol(name) for name in round.slopes}, sp.Rational)
    graph = EventGraph(round.tasks, question.costs)
    times = [[copies[edge.source] * time for time in _times(graph, edge, least_share)] for edge in round.edges]
    ratios = set()
    for cycle in round.cycles:
        for sums in itertools.product(*(times[e] for e in cycle)):
            ratios.add(sp.expand(sum(sums)) / sum(tokens[e] for e in cycle))
            if len(ratios) > MOST_SUMS:
                raise too_many
    yield from ratios


def _times(graph: EventGraph, edge: Edge, least_share: Fraction | None) -> Iterator[sp.Expr]:
    """The sums of costs whose maximum is the time of an edge.  Transfers are multiples of that of a whole vector."""
    task, costs = graph.tasks[edge.source], graph.costs
    length = sp.S.One
    if task.load:
        length = sp.Rational(Fraction(task.copies * costs.bits(task.load.whole)) / Fraction(costs.dense_bits))
        if least_share and not task.load.dense:
            length *= symbol(SHARE) / sp.Rational(least_share)
    for names in graph._names(edge.source, edge.arrives):
        total = sp.S.Zero
        for name, times in names.items():
            is_transfer = name.startswith("T_tx")
            cost = length * symbol(re.sub(r"_\d+$", "", name)) if is_transfer else symbol(name)
            total += sp.Rational(times) * cost
        yield total


def _largest(ratios: Sequence[sp.Expr], least: Mapping[str, int]) -> list[sp.Expr]:
    """Without those that another one exceeds everywhere, since their difference has only positive terms."""
    from_least = {symbol(name): symbol(name) + value for name, value in least.items()}
    kept = sorted(ratios, key=lambda ratio: (sp.count_ops(ratio), str(ratio)))
    parts = {ratio: sp.fraction(sp.together(ratio.xreplace(from_least))) for ratio in kept}

    def is_below(low: sp.Expr, high: sp.Expr) -> bool:
        difference = sp.expand(parts[high][0] * parts[low][1] - parts[low][0] * parts[high][1])
        return all(size >= 0 for size in difference.as_coefficients_dict().values())

    for ratio in kept[::-1]:
        if any(is_below(ratio, other) for other in kept if other != ratio):
            kept.remove(ratio)
    return kept


def _notes(question: TimeQuestion, round: LetteredRound, least_share: Fraction | None) -> Iterator[str]:
    loads = [task.load for task in round.tasks if task.load and not task.load.dense]
    if least_share and not loads:
        yield f"{SHARE} has no effect: the method compresses nothing."
    if not least_share or not loads:
        return
    costs = question.costs
    entry = Fraction(costs.message_bits) / Fraction(costs.dense_bits) / least_share
    if entry != 1:
        yield f"with its index, an entry of a message is {float(entry):.6g} times as long as one of a whole vector."
    if question.carried and costs.transport:
        return
    summands = question.carried.n if question.carried and costs.sums_grow else question.workers.senders
    longest = summands * max(load.messages + load.masked for load in loads)
    if longest > 1:
        yield (
            f"above {SHARE} = {float(1 / (longest * entry)):.3g}, a sum of messages may be sent as a whole vector, "
            "and the formula is an upper bound."
        )
