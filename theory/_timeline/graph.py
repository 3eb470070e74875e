"""The event graph of one round, and the cycle that sets its pace.

A task, such as a gradient or an average, holds a "stream" (a processor or a link), and its result may arrive later.  An
edge says that one task waits for the result of another, or for its stream.  Its "tokens" are the rounds that it spans.
In the long run a round takes

    max over the cycles of (sum of the edges' seconds) / (sum of their tokens).

``pace`` finds that cycle, and ``words`` describes it.  ``formula`` gives the time of a step in named costs: T_comp for
a gradient, T_tx for the bytes of a transfer (its "load"), and lat for the latency.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory._notation.units import with_prefix
from verify_rates.theory._timeline import formulas
from verify_rates.theory._timeline.arguments import Number
from verify_rates.theory._timeline.question import Costs
from verify_rates.theory._timeline.tasks.cycles import CycleRatio, cycle_ratio
from verify_rates.theory._timeline.tasks.periods import MOST_STEPS
from verify_rates.theory._timeline.tasks.rounds import Task, task_names
from verify_rates.theory._timeline.tasks.simulate import Cost
from verify_rates.theory._timeline.transports import GLOO, GLOO_THREADS

with later():
    from sympy import Expr

Names = dict[str, Number]  # how often every cost occurs


@dataclass(frozen=True)
class EventGraph:
    """The tasks of one round.

    An edge has the time from one start to the next, and one token for each round that it spans.
    """

    tasks: Sequence[Task]
    costs: Costs

    def edges(self) -> list[tuple[int, int, float, int, bool]]:
        """``(from, to, seconds, tokens, needs the result)``.

        An edge that needs no result waits only for the stream.
        """
        out = []
        for i, task in enumerate(self.tasks):
            out += [(j, i, sum(self._each[j]), k, True) for j, k in sorted(task.after)]
            # a wait for the result includes the wait for the stream
            out += [(j, i, self._each[j].occupies, k, False) for j, k in task.behind if (j, k) not in task.after]
        return out

    @cached_property
    def _each(self) -> list[Cost]:
        return [self.costs(task.word, task.stream, task.load, task.copies) for task in self.tasks]

    @cached_property
    def _sizes(self) -> list[float]:
        """The distinct transfer times of whole loads.  Each gets its own name in the formula."""
        return sorted({self.costs.transfer(t.load.whole, t.copies) for t in self.tasks if t.load})

    def _names(self, j: int, arrives: bool) -> list[Names]:
        task, load = self.tasks[j], self.tasks[j].load
        if load is None:
            alike = len(set(self.costs.compute)) == 1
            return [
                {"T_enc" if task.word == "compress" else "T_comp" if alike else f"T_comp_{task.stream[1]}": task.copies}
            ]
        number = (
            "" if len(self._sizes) == 1 else f"_{self._sizes.index(self.costs.transfer(load.whole, task.copies)) + 1}"
        )
        if self.costs.is_on_table(task.word, load):
            held: Names = {f"T_mean{number}": load.part or 1}
            return [held | {f"lat_mean{number}": 1} if arrives else held]
        if task.word == "mean" and (times := self.costs.transported(load, arrives)):
            return [{f"T_tx{number}": copies * (load.part or 1), "lat": latencies} for copies, latencies in times]
        if self.costs.exchange and task.word == "mean":
            return self.costs.exchange_of(load).counts(
                f"T_tx{number}", f"T_mean{number}", f"lat_mean{number}", arrives, load.part or 1
            )
        if load.between and load.share is None:  # the uploads of a gossip on a table
            pairs = [f"_{load.between[0]}to{reader}" for reader in load.between[1:]]
            uploads: Names = {f"T_tx{pair}{number}": 1 for pair in pairs}
            return [uploads | {f"lat{pair}": 1} for pair in pairs] if self.costs.blocking else [uploads]
        near = "_local" if load.local else ""
        if self.costs.links and load.between:
            near = f"_{load.between[0]}to{load.between[1]}"
        share = 1 if load.share is None else load.share * self.costs.growth(load)
        sent: Names = {f"T_tx{near}{number}": share * (load.part or 1)}
        return [sent | {f"lat{near}": 1} if arrives or self.costs.blocking else sent]

    def pace(self) -> CycleRatio:
        """Seconds per round, and the cycle that attains them."""
        edges = self.edges()
        if not edges:
            raise UsageError("the method computes and sends nothing, so nothing sets its pace.")
        source, target, time, tokens, _ = zip(*edges, strict=True)
        return cycle_ratio(len(self.tasks), source, target, time, tokens, task_names(self.tasks))

    def ways(self) -> tuple[list[str], list[formulas.Way]]:
        """The names of all costs, and the edges as sums of these costs."""
        edges = self.edges()
        named = {(j, arrives): self._names(j, arrives) for j, _, _, _, arrives in edges}
        names = sorted({name for sums in named.values() for each in sums for name in each})
        sums = {
            key: [tuple(Fraction(each.get(name, 0)) for name in names) for each in found]
            for key, found in named.items()
        }
        return names, [formulas.Way(j, i, tokens, sums[j, arrives]) for j, i, _, tokens, arrives in edges]

    @cached_property
    def _sums(self) -> tuple[list[str], list[formulas.Form] | None]:
        names, ways = self.ways()
        return names, formulas.pace(len(self.tasks), ways)

    def formula(self, steps: int, as_text: bool = False) -> tuple[Expr | str | None, str]:
        """Seconds per step as a SymPy expression or as text, or None with the reason."""
        names, found = self._sums
        if found is None:
            return None, f"{len(names)} costs and {len(self.tasks)} tasks a round are too many for a formula"
        return (formulas.text if as_text else formulas.expression)(found, names, steps), ""

    def letters(self) -> dict[str, str]:
        """The value and the meaning of the letters that a formula may have."""
        return _meanings(self.costs, self._sizes)

    def words(self, found: CycleRatio) -> tuple[str, str, int]:
        """The limit, a sentence about it, and the rounds under way on the cycle."""
        edges = self.edges()
        rounds = sum(edges[e][3] for e in found.edges)
        streams = {self.tasks[i].stream[0] for i in found.nodes}
        names = task_names(self.tasks)
        shown = [names[i] for i in found.nodes]
        way = " -> ".join([*(shown if len(shown) <= 6 else [*shown[:2], "...", *shown[-2:]]), shown[0]])
        if streams == {"compute"}:
            return "compute", f"compute: a worker's compute stream is never idle ({way}).", rounds
        waits = any((edges[e][0], edges[e][3]) in self.tasks[edges[e][1]].after for e in found.edges)
        if streams <= {"link", "node"} and (not waits or self.costs.blocking):
            return "link", f"link: a link is never idle ({way}).", rounds
        if streams == {"link"} and self.costs.transport and self.costs.transport.name == GLOO:
            return "link", f"link: gloo runs only {GLOO_THREADS} collectives at once ({way}).", rounds
        overlap = f"with {rounds} rounds under way at once" if rounds > 1 else "and this chain repeats every round"
        return "feedback loop", f"feedback loop: each task waits for the one before it ({way}), {overlap}.", rounds


def _meanings(c: Costs, transfers: Sequence[float]) -> dict[str, str]:
    """Of the letters for these costs, and for transfers that take so many seconds."""

    def lasting(time: float, what: str) -> str:
        return f"{float(time):.6g} s {what}"

    told = {"T_comp": lasting(c.compute[0], "for a gradient"), "T_enc": lasting(c.encode, "to compress")}
    told |= {f"T_comp_{i}": lasting(time, f"for a gradient of worker {i}") for i, time in enumerate(c.compute)}
    if c.links:
        told |= {"T_mean": "the time for which an average holds the links", "lat_mean": "its further wait"}
    links = {"": ("", (c.latency, c.bandwidth))} | ({"_local": (" within a node", c.local)} if c.local else {})
    links |= {
        f"_{i}to{j}": (f" from {i} to {j}", link)
        for i, row in enumerate(c.links or ())
        for j, link in enumerate(row)
        if i != j
    }
    for near, (place, (latency, bandwidth)) in links.items():
        for k, time in enumerate(transfers, 1):
            bits, number = float(time * c.bandwidth), f"_{k}" if len(transfers) > 1 else ""
            told[f"T_tx{near}{number}"] = lasting(bits / bandwidth, f"to send {with_prefix(bits / 8, 'B')}{place}")
        told[f"lat{near}"] = lasting(latency, f"of latency{place}")
    return told


def steps_shown(steps: int | None, per_round: int, tau: int) -> int:
    if steps is None:
        return max(per_round * 3, 2 * tau + 4)
    if whole(steps, "steps") > 10 * MOST_STEPS:
        raise UsageError(
            f"the events show at most {10 * MOST_STEPS} steps, not {steps}; the pace does not depend on them."
        )
    return int(steps)
