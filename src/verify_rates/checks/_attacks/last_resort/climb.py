"""An evolutionary search for the small problems and parameters that come closest to a bound, at about one run length.

A gene is a number that the search moves, and a candidate has a value for each gene.  A scout runs many candidates at
once and estimates their ratios.  The ratio is measured/bound or, if the bound has unknown constants, the least constant
that covers the run.  A niche groups the candidates with the same largest term of the bound, the same kind of start, and
runs that are random or not.  Its best candidate is its top.

``Climb.rounds`` first lengthens the tops of shorter runs, then draws fresh candidates, and then tries neighbours of the
most promising top.  ``simplest`` resets the genes of a counterexample to plain values while its ratio stays high.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace

import numpy as np

from verify_rates.checks._attacks.faces.axes import Axis, Scale
from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.last_resort.genes import Candidate, Gene, Genes, as_genes, with_digits
from verify_rates.checks._attacks.last_resort.problems import NOISY, ON_THE_RIDGE, START
from verify_rates.checks._attacks.last_resort.scout import Estimate, Niche, Pace, Scout

CANDIDATES = 256  # that are proposed at once
LONGER = 8  # each length of run is so many times the one before
LENGTHENED, EXPLORED = 0.25, 0.55  # shares of the work: for the best shorter runs, and until fresh draws end
NICHES = 4  # of the shorter runs, that are lengthened
GAIN, STALL = 1.15, 1.5  # an attempt that raises the ratio by less than this factor lowers the promise by this much
STRIDES = (0.03, 0.2, 0.6, 2.0)  # in decades
CHANGED = 3  # genes of a neighbour, on average
SHARED_CHANGE = 0.35  # the chance that the neighbours get another number of workers, length of a round, or the like
SIMPLER_ROUNDS = 3


class Climb:
    """A plateau near one term of the bound would hide the others, so each niche has its own best candidate.

    ``shorter`` is the climb of the runs before.  ``stalls`` counts a niche's last attempts that gained nothing.
    """

    def __init__(self, scout: Scout, most_steps: int, shorter: Climb | None = None) -> None:
        self.scout, self.most_steps, self.shorter, self.rng = scout, most_steps, shorter, scout.rng
        self.genes = dict(scout.space.genes)
        for name, least in (("N", most_steps // LONGER + (most_steps > LONGER)), ("H", 1)):
            if name in self.genes:
                self.genes[name] = _up_to(self.genes[name], least, most_steps, name == "N")
        self.tops: dict[Niche, Estimate] = {}
        self.stalls: Counter[Niche] = Counter()

    @property
    def ranked(self) -> list[Estimate]:
        return sorted(self.tops.values(), key=lambda top: -top.ratio)

    def forget(self, top: Estimate) -> None:
        self.tops.pop(top.niche, None)

    def promise(self, top: Estimate) -> float:
        """About the logarithm of the ratio that longer runs may reach, less a fine for a plateau."""
        before = self.shorter.tops.get(top.niche) if self.shorter else None
        growth = min(max(top.ratio / before.ratio, 1.0), LONGER) if before else LONGER**0.5
        return math.log(top.ratio * growth**2) - STALL * self.stalls[top.niche]

    def _tried(self, genes: Genes, parent: Estimate | None = None) -> None:
        """The parent is the first column.  A random one is judged anew, so that its luck does not last."""
        estimates = self.scout.estimates(genes, self.most_steps)
        if parent:
            gains = any(one.ratio > GAIN * parent.ratio and one.niche == parent.niche for one in estimates.values())
            self.stalls[parent.niche] = 0 if gains else self.stalls[parent.niche] + 1
        if parent and parent.is_random and 0 in estimates and estimates[0].genes == parent.genes:
            self.forget(parent)
        for estimate in estimates.values():
            if estimate.niche not in self.tops or estimate.ratio > self.tops[estimate.niche].ratio:
                self.tops[estimate.niche] = estimate

    def _fresh(self) -> Iterator[Genes]:
        """The kinds of start take turns, with and without noise."""
        noises = self.genes[NOISY].options[::-1] if NOISY in self.genes else (0,)
        kinds = [(start, noise) for start in self.genes[START].options[::-1] for noise in noises]
        for start, noise in itertools.cycle(kind for kind in kinds if kind != (ON_THE_RIDGE, 0) or len(noises) == 1):
            shared = self.scout.space.shared(self.scout.alike)
            genes = {
                name: gene.drawn(self.rng, 1).repeat(CANDIDATES) if name in shared else gene.drawn(self.rng, CANDIDATES)
                for name, gene in self.genes.items()
            }
            chosen = {START: start, NOISY: noise}
            if start == ON_THE_RIDGE:  # a few workers part soonest, and short rounds allow long steps
                chosen |= {name: self.genes[name].plain for name in ("n", "d", "H") if name in genes}
            yield genes | {name: np.full(CANDIDATES, float(value)) for name, value in chosen.items() if name in genes}

    def neighbours(self, parent: Candidate, kept: Collection[str] = (), reach: float = 1.0) -> Genes:
        """The first of them is the parent, unless a gene has changed in which all must agree."""
        rng, shared = self.rng, self.scout.space.shared(self.scout.alike)
        movable = [name for name, gene in self.genes.items() if name not in kept and len(gene.options) != 1]
        genes = {name: np.full(CANDIDATES, value) for name, value in parent.items()}
        strides = reach * rng.choice(STRIDES, CANDIDATES)
        own = [name for name in movable if name not in shared]
        for name in own:
            changes = rng.random(CANDIDATES) < CHANGED * (2 if name in STEP_SIZES else 1) / len(own)
            changes[0] = False
            decades = (strides * rng.standard_normal(CANDIDATES))[changes]
            genes[name][changes] = self.genes[name].near(parent[name], decades, rng, reach)
        chance = SHARED_CHANGE * (1 if self.scout.pace is Pace.ANY else 2)
        if (common := [name for name in movable if name in shared]) and rng.random() < chance:
            name = common[rng.integers(len(common))]
            genes[name][:] = self.genes[name].near(parent[name], 0.5 * rng.standard_normal(1), rng, reach)
        return genes

    def _lengthened(self, shorter: Estimate) -> Genes:
        """Its neighbours with longer runs.  Some have shorter steps, which may reach a lower floor."""
        genes = self.neighbours(shorter.genes, kept=self.scout.space.shared(self.scout.alike))
        if "N" in genes and not self.genes["N"].options:
            genes["N"] = self.genes["N"].at(self.genes["N"].places(genes["N"]) + math.log10(LONGER))
        for name in (name for name in STEP_SIZES if name in genes and not self.genes[name].options):
            lower = math.log10(LONGER) * self.rng.choice([0, 0.5, 1], CANDIDATES) * (np.arange(CANDIDATES) > 0)
            genes[name] = self.genes[name].at(self.genes[name].places(genes[name]) - lower, math.inf)
        return genes

    def rounds(self, work: float) -> Iterator[None]:
        """Use so much work, with a pause after each run.  It ends early if no candidate meets the claim."""
        scout, began, fresh = self.scout, self.scout.work, self._fresh()
        earlier = sorted(self.shorter.tops.values(), key=self.shorter.promise, reverse=True) if self.shorter else []
        for top in earlier[:NICHES]:
            if scout.work < began + LENGTHENED * work:
                self._tried(self._lengthened(top))
                yield
        while scout.work < began + (EXPLORED if self.tops else 0.8) * work:
            self._tried(next(fresh))
            yield
        while self.tops and scout.work < began + work:
            parent = max(self.tops.values(), key=self.promise)
            self._tried(self.neighbours(parent.genes), parent)
            yield

    # --- a simple counterexample ---

    def simplest(self, top: Estimate, least: float, work: float, plain: Candidate | None = None) -> Estimate:
        """A candidate with as many plain genes as keep its ratio above ``least``."""
        scout, until = self.scout, self.scout.work + work
        shared = scout.space.shared(scout.alike)
        is_shortened = plain is None
        plain = plain or {name: gene.plain for name, gene in scout.space.genes.items()}
        for name in (name for name in shared if top.genes[name] != plain[name]):
            if scout.work < until:
                top = self._passing([top.genes | {name: plain[name]}], least).get(0, top)
        for _ in range(SIMPLER_ROUNDS):
            changes = self._changes(top.genes, plain, shared, is_shortened)
            if not changes or scout.work >= until:
                break
            singly = self._passing([top.genes | change for change in changes], least)
            distinct = {next(iter(changes[k])): changes[k] for k in sorted(singly, reverse=True)}
            together = self._passing(
                list(itertools.accumulate(distinct.values(), dict.__or__, initial=top.genes)), least
            )
            if len(together) <= 1:
                break
            top = together[max(together)]
        return top

    def _changes(self, genes: Candidate, plain: Candidate, shared: Collection[str], shortens: bool) -> list[Candidate]:
        """For each gene the boldest change comes first."""
        changes = []
        for name in (name for name in genes if name not in shared and genes[name] != plain[name]):
            values = [plain[name]]
            if shortens and name == "N" and not self.genes[name].options:
                values += [math.ceil(genes[name] / factor) for factor in (30, 8, 2)]
            elif shortens and not self.genes[name].options and not self.genes[name].is_limited:
                values += [float(with_digits(np.array(genes[name]), 1))]
            changes += [{name: value} for value in dict.fromkeys(values) if value != genes[name]]
        return changes

    def _passing(self, candidates: list[Candidate], least: float) -> dict[int, Estimate]:
        estimates = self.scout.estimates(as_genes(candidates), self.most_steps)
        return {column: estimate for column, estimate in estimates.items() if estimate.ratio >= least}


def _up_to(gene: Gene, least: int, most: int, prefers_most: bool) -> Gene:
    """A count with a narrower axis."""
    axis = gene.axis
    if gene.options or axis.scale is not Scale.WHOLE:
        return gene
    low = max(axis.low, min(least, axis.high))
    high = max(low, min(axis.high, most))
    return replace(gene, axis=Axis(low, high if prefers_most else min(axis.plain, high), high, Scale.WHOLE, 0, False))
