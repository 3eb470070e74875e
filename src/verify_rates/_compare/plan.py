"""What the studies of a comparison share, and what the three answers of one study share."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np

from verify_rates._compare.judge import Judge
from verify_rates._compare.kept import Kept
from verify_rates._compare.lattice import COUNTS, Choice, CountedPaces, Lattice, Link, Paces
from verify_rates._compare.messages import Messages
from verify_rates._compare.question import Axis, Entry
from verify_rates._compare.rates import suited_measure
from verify_rates._compare.runner import Runner
from verify_rates._compare.testbeds import Testbed
from verify_rates.errors import whole
from verify_rates.solvers._operators.measures import size_of
from verify_rates.theory._seconds.law import Law
from verify_rates.theory._seconds.network import Network
from verify_rates.theory.letters import units
from verify_rates.theory.lyapunov._job import NONLINEAR_WORDS

RANDOM_WORDS = frozenset({"chance", "sample", "each"})
GRADIENT_WORDS = frozenset({"grad", "grad_pair", "uneven_grad", "full_grad"})
NARROW_LINK = Link(latency=0.0, bandwidth=1.0)  # on it, the seconds of a step count its bits
SHORTER = 0.95  # a share is worth trying if its message is shorter than this share of the last one


@dataclass(frozen=True)
class Plan:
    """The arguments of a comparison beside its methods and problems.

    Attributes
    ----------
    axes : one or two ranges of networks.
    network : arguments of a time line, but for the latency, the bandwidth and the workers.
    runs : arguments of the runs: the engine, and the topology or the sample.
    worst_case : bounds are wanted.
    rates : ``rate`` is wanted for the parameter values of every point.
    formula_seconds : for the search of a theorem that is not stored.
    """

    axes: tuple[Axis, ...]
    network: Mapping[str, object] = field(default_factory=dict)
    runs: Mapping[str, object] = field(default_factory=dict)
    seeds: int = 8
    seed: int = 0
    worst_case: bool = True
    rates: bool = False
    formula_seconds: float | None = None

    @property
    def sampled(self) -> int | None:
        """The workers that a step draws."""
        return whole(self.runs["sampled"], "sampled") if "sampled" in self.runs else None

    def runs_of(self, entry: Entry) -> dict[str, object]:
        """The arguments that mean something to this method."""
        unused = {"topology"} if "gossip" not in entry.words else set()
        return {name: value for name, value in self.runs.items() if name not in unused}

    def workers_of(self, entry: Entry) -> dict[str, object]:
        """Its topology and its sample, where it has them."""
        return {name: given for name, given in self.runs_of(entry).items() if name != "engine"}

    def network_of(self, entry: Entry, bed: Testbed) -> Network:
        """The first network."""
        costs = dict(self.network)
        if (batches := batches_per_gradient(entry, bed)) > 1:
            costs["compute"] = batches * units.seconds(costs["compute"], "compute")
        return self._any_network.replace(**costs, **self.workers_of(entry), n=bed.problem.n)

    @cached_property
    def _any_network(self) -> Network:
        """Its copies share the rounds that they have read."""
        first = self.axes[0].links[0]
        return Network(**self.network, latency=first.latency, bandwidth=first.bandwidth)


def batches_per_gradient(entry: Entry, bed: Testbed) -> float:
    """The compute time is that of one batch.  A method that takes only full gradients reads all samples for each."""
    batch = getattr(bed.problem, "batch", None)
    if not batch or entry.words & GRADIENT_WORDS != {"full_grad"}:
        return 1.0
    samples = getattr(bed.problem, "_sizes", getattr(bed.problem, "m", batch))  # of each worker
    return max(1.0, float(np.max(samples)) / batch)


@dataclass(frozen=True)
class Subject:
    """One method on one testbed, with its compressor and its bound for all parameters.

    ``constants`` are the letters of that bound which describe the compressor and the graph.
    """

    entry: Entry
    bed: Testbed
    plan: Plan
    kept: Kept
    messages: Messages | None = None
    law: Law | None = None
    constants: Mapping[str, float] = field(default_factory=dict)

    @cached_property
    def runner(self) -> Runner:
        """It measures the task's error at the last iterate."""
        options = self.plan.runs_of(self.entry)
        return Runner(
            self.entry.method,
            self.bed.measure,
            "last",
            messages=self.messages,
            tosses_coins=bool(RANDOM_WORDS & self.entry.words or {"sampled", "topology"} & options.keys()),
            options=options,
            seeds=self.plan.seeds,
            seed=self.plan.seed,
            kept=self.kept,
        )

    @cached_property
    def judge(self) -> Judge:
        """Its runs measure what the bound is on."""
        runner = self.runner if self.bed.convex else replace(self.runner, take="mean")
        if self.law:
            runner = replace(runner, measure=self._at_threshold(self.law.measure), take=self.law.take)
        elif self.plan.worst_case and NONLINEAR_WORDS & self.entry.words and not self.bed.convex:
            mildest = {"H": 1, "tau": 0}
            settings = {**{name: mildest[name] for name in self.entry.counts}, **self.entry.fixed}
            runner = replace(runner, measure=suited_measure(runner, self.bed, settings) or runner.measure)
        return Judge(runner, self.law, self.entry.fixed, self.constants)

    def _at_threshold(self, measure: str) -> str:
        """A theorem may name the threshold of a clipped gradient by a hyper-parameter, whose value is known here."""
        size = size_of(measure)
        if not (size and size.threshold):
            return measure
        values = {**self.entry.method.hyper._field_defaults, **self.entry.fixed}
        return f"{measure.partition('.')[0]}(c={values[size.threshold]!r})"

    @cached_property
    def paces(self) -> Paces:
        """Where the length of a message depends on the data, these are the paces of whole vectors."""
        return Paces(self.entry.method, self._network, self.complete)

    @cached_property
    def paces_of_runs(self) -> Paces:
        if self.messages and self.messages.is_counted:
            return CountedPaces(self.entry.method, self._network, self.complete)
        return self.paces

    @cached_property
    def _network(self) -> Network:
        network = self.plan.network_of(self.entry, self.bed)
        return network.with_messages(self.messages.timed) if self.messages else network

    def complete(self, choice: Choice) -> dict[str, float]:
        """The choice with the other hyper-parameters, as the user and the bound fix them."""
        return self.judge.complete(self.bed.values, choice.settings)

    def lattice(self, link: Link, paces: Paces | None = None) -> Lattice:
        """The choices that runs have on this network."""
        values: dict[str, list[float]] = dict(self._counts)
        if self.messages and self.messages.is_sparse:
            shares = self._shares if link.delta is None else self.messages.shares(self.bed.problem.d, [link.delta])
            values = {"delta": shares} | values
        return Lattice(values, paces or self.paces, link)

    def line(self, axis: Axis, steps: Mapping[Choice, float]) -> list[tuple[float, float]]:
        """The fewest seconds that these steps give, also between the networks of the axis."""
        line = []
        for value in axis.between:
            lattice = self.lattice(axis.link_at(value))
            best = lattice.best_of(steps)
            line.append((value, np.inf if best is None else steps[best] * lattice.pace(best)))
        return line

    @cached_property
    def _counts(self) -> dict[str, list[float]]:
        free: dict[str, list[float]] = {"H": [*COUNTS], "tau": [0, *COUNTS]}
        fixed = {**(self.law.numbers if self.law else {}), **self.entry.fixed}
        return {name: [fixed[name]] if name in fixed else free[name] for name in self.entry.counts}

    @cached_property
    def _shares(self) -> list[float]:
        """With their indices, large shares are as long as whole vectors.  These are left out."""
        assert self.messages is not None
        shares = self.messages.shares(self.bed.problem.d, [1 / count for count in COUNTS])
        mildest = Lattice({"delta": shares[:1], **self._counts}, self.paces, NARROW_LINK).mildest
        lengths = [self.paces(NARROW_LINK, mildest._replace(delta=share)) for share in shares]
        return [shares[0], *(share for share, own in zip(shares, lengths, strict=True) if own < SHORTER * lengths[0])]
