"""The contraction of a long round: the least q that is found with  V(next round) <= q V  and  V >= |x - x*|^2.

Nothing is drawn here, so the inequality holds for every run, and has no floor.  For a fixed q, the search for V is the
semidefinite program of ``long_program.py``.  Its matrices are affine in q, and so form a *pencil*.  The *margin* says
how far inside the cones a solution can lie, and the least q is where the margin is 0.

The workers' minimisers may differ, if the method can rest at x*.  For example, a control variate then holds the
worker's gradient at x*.  From that state the method moves as it does with a common minimiser, which is the case solved.

``long_contraction`` decides whether the round counts as long.  ``LongContraction.rest`` finds the state of rest.
``proof`` starts at the factor that quadratics attain, lets ``_towards_least_factor`` move q by Newton's method, and
checks the best point in fractions.  ``lyapunov`` writes V in the form that a short round gives.
"""

import math
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.words import Kind
from verify_rates.theory._lyapunov.long_rounds.long_program import LongProgram, Mesh, Tables
from verify_rates.theory._lyapunov.long_rounds.long_quadratics import LongQuadratics
from verify_rates.theory._lyapunov.long_rounds.long_round import ChainedRound
from verify_rates.theory._lyapunov.numerical.programs import MAX_ROUND_STEPS
from verify_rates.theory._lyapunov.proof.rate_program import Proof, Shape, Take
from verify_rates.theory._sdp.margin_choice import Pencil
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.reachable.features import Features, Lyapunov
from verify_rates.theory._symbolic.scripts.script import COMPRESSIONS, GRADIENTS, Word
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Coefficients, combination
from verify_rates.theory._worst_case.question import WorstCaseQuestion

LONGEST_SHORT_ROUND = 20  # steps; up to here the whole round is solved, which gives a closer lower end
_WORDS = frozenset({Word.FULL_GRAD, Word.GOSSIP, *COMPRESSIONS})  # nothing is drawn
MESH = Mesh(growth=1, degree=3)
RESOLUTION = 1e-4  # of a factor; where that is less, RELATIVE_RESOLUTION of its distance to 1
RELATIVE_RESOLUTION = 1e-2
LEAST_RESOLUTION = 1e-7
MAX_SOLVES = 14
LARGEST_MOVE = 0.5  # of a factor from one solve to the next


@dataclass(frozen=True)
class _AtModel(ChainedRound):
    """V reads gradients at the model alone, as that of a short round does."""

    @cached_property
    def virtual(self) -> Coefficients:
        return {self.model: ONE}


@dataclass(frozen=True)
class LongContraction:
    """The search for the contraction of a checked question.  Unsupported if its round is no long one."""

    question: WorstCaseQuestion

    @cached_property
    def round(self) -> ChainedRound:
        """The round at a common minimiser.  A method that rests at x* moves alike where there is none."""
        setting = replace(self.question.setting, zeta2_star=ZERO)
        chained = _AtModel(replace(self.question, setting=setting, measure="distance", initial_value=1.0))
        chained.check(Take.LAST)
        chained.require_words(_WORDS, "a contraction, which holds for every run,")
        if any(chained.model in direction for direction in chained.spans[1]):
            raise chained.refusal("the workers must share their model between the rounds")
        return chained

    @property
    def any_minimisers(self) -> bool:
        """Whether the workers' gradients at x* may differ."""
        return self.question.setting.n != 1 and self.question.setting.zeta2_star is None

    @cached_property
    def rest(self) -> Coefficients:
        """The multiple of its gradient at x* that a worker holds in each place, so that no step moves anything."""
        chained = self.round
        if not self.any_minimisers:
            return {}
        size = len(chained.names)
        changes: list[Coefficients] = []  # over the deviations of the places, and under the key -1 over that gradient
        for step, _ in chained.runs:
            gradients = {k for k, call in enumerate(step.calls, 1 + size) if call.word in GRADIENTS}
            for place, v in [*enumerate(step.vectors), *((None, call.argument) for call in step.calls)]:
                change = {k: v.dev.get(k + 1, ZERO) - (k == place) for k in range(size)}
                changes.append(change | {-1: sum((v.dev.get(k, ZERO) for k in gradients), ZERO)})
        span = chained.spans[1]
        columns = [{j: sum((c * row[k] for k, c in d.items()), ZERO) for j, row in enumerate(changes)} for d in span]
        shares = combination({j: -row[-1] for j, row in enumerate(changes)}, columns)
        if shares is None:
            raise chained.refusal("x* must be a fixed point of every step; rate takes a number for zeta2_star")
        rest = {k: sum((c * span[j].get(k, ZERO) for j, c in shares.items()), ZERO) for k in range(size)}
        if any(c and self.question.method.kinds[chained.names[k]].is_queue for k, c in rest.items()):
            raise chained.refusal("no queue may hold the workers' gradients at the fixed point")
        return {k: c for k, c in rest.items() if c}

    @cached_property
    def quadratics(self) -> LongQuadratics:
        """The quadratics of the class.  The search starts at their factor."""
        return LongQuadratics(self.round)

    @cached_property
    def proof(self) -> Proof | None:
        """The proof with the least factor that was found.  It was checked in fractions."""
        below = self.quadratics.state_factor
        if not math.isfinite(below):
            return None
        program = LongProgram(self.round, Shape(Take.LAST), tables=Tables(self.round), mesh=MESH)
        points = _towards_least_factor(program.pencil(), below)
        for factor in sorted(points):
            proof = replace(program, shape=Shape(Take.LAST, (Fraction(repr(factor)),))).proof_at(points[factor])
            if proof.holds:
                return proof
        return None

    def lyapunov(self, proof: Proof) -> Lyapunov:
        """V over the features of a short round: the places that matter, and the gradient at the model."""
        chained = self.round
        kinds = self.question.method.kinds
        heard = {chained.names[k] for k in chained.heard}
        places = [k for k, name in enumerate(chained.names) if name in heard]
        limits = {chained.names[k]: c for k, c in self.rest.items() if k in places}
        features = Features(
            fields={name: kind for name, kind in kinds.items() if name in heard},
            iterates=dict.fromkeys(self.question.method.start, ONE),
            evaluated=("x",),
            limits=limits,
            star=self.any_minimisers,
            deviations=chained.setting.n != 1,
            values=True,
        )
        world = PepWorld(self.question.setting)
        mean_names, dev_names = features.parts(chained.state_at(world.minimiser), world)
        script = chained.features
        gradients = [k for k, call in enumerate(script.calls, 1 + len(chained.names)) if 0 not in call.argument.mean]
        columns = [*([k + 1] for k in places), gradients]
        per_worker = [kinds[chained.names[k]] not in (Kind.SHARED, Kind.SHARED_QUEUE) for k in places] + [True]
        own_columns = [column for column, own in zip(columns, per_worker, strict=True) if own and dev_names]
        weights = np.zeros((len(script.vectors),) * 2)
        pairs = proof.program.pairs
        weights[tuple(zip(*pairs, strict=True))] = [float(c) for c in proof.weights[0][: len(pairs)]]
        matrices = []
        for side, used in enumerate((columns, own_columns)):
            rows = [[sum(v.sides[side].get(k, ZERO) for k in column) for column in used] for v in script.vectors]
            change = np.array(rows, float)
            matrices.append(change.T @ (weights + weights.T) / 2 @ change)
        gap = float(sum(proof.weights[0][len(pairs) :]))
        return Lyapunov(features, tuple(mean_names), tuple(dev_names), matrices[0], matrices[1], {"x": gap})


def long_contraction(question: WorstCaseQuestion, ahead: int | None = None) -> LongContraction | None:
    """The finished search, or None where the round is treated step by step.  Unsupported if neither way works."""
    setting = question.setting
    is_of_a_rate = setting.zeta2_star or setting.Delta2 or setting.unbiased or setting.downlink
    if question.steps <= LONGEST_SHORT_ROUND or is_of_a_rate or ahead:
        return None
    search = LongContraction(question)
    try:
        if question.steps <= MAX_ROUND_STEPS and not search.round.run_ends_anywhere:
            return None
        _ = search.rest, search.proof
    except Unsupported:
        if question.steps > MAX_ROUND_STEPS:
            raise
        return None
    return search


def _resolution(factor: float) -> float:
    return max(LEAST_RESOLUTION, min(RESOLUTION, RELATIVE_RESOLUTION * abs(1 - factor)))


def _towards_least_factor(pencil: Pencil, below: float) -> dict[float, np.ndarray]:
    """Points inside the cones, by their factors.  Newton's method seeks the margin 0, within a bracket."""
    points = {}
    overshoot = _resolution(below) / 2
    factor = below + overshoot
    for _ in range(MAX_SOLVES):
        factor = float(f"{factor:.10g}")
        x, margin, slope, is_inside = pencil.widest(factor)
        root = factor - margin / slope if slope > 0 else factor
        resolution = _resolution(factor)
        if is_inside:
            points[factor] = x
        else:
            below = factor
        proved = min(points, default=math.inf)
        if proved - below <= resolution or (is_inside and factor - resolution < root < factor):
            break
        if is_inside:
            factor = root + resolution / 2
        else:
            factor = min(max(root, factor) + overshoot, factor + LARGEST_MOVE * max(1, factor))
            overshoot *= 2
        if not below < factor < proved:
            factor = (below + proved) / 2 if points else below + overshoot
    return points
