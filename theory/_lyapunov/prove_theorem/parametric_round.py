"""Run one round of a method on symbolic vectors, with formulas such as ``gamma = t delta`` in place of its numbers.

The result is the raw material of a Lyapunov proof: the state after the round, the inequalities that the assumptions
give, and the vectors from which the Lyapunov function V may be built.  ``matrices.py`` turns them into matrices.

As in performance estimation, each gradient, noise or compression error is an *unknown* vector, of which only some
inequalities are known.  A *world* makes these unknowns while the step runs, and lists the inequalities as *conditions*.
A compressor, for example, adds an unknown error e and the condition ``E|e|^2 <= (1 - delta) |v|^2``.  Each ``Vec``
combines unknowns, and has two parts: its ``mean`` over the workers, and their deviations ``dev`` from that mean.

The base classes do all this for fixed parameter values: ``RandomRound`` is the world, and ``ScriptedRound`` holds the
recorded *calls* of a round, such as a gradient or a compression.  An *operator* is a nonlinear map, such as clipping.
The two subclasses here only override what does not carry over to a proof for all parameters, for two reasons:

1. An inequality must be a polynomial of low degree in mu, 1/n and sigma2.  So weaker ones replace some exact ones.
2. An independent checker runs the round again, and the certificate refers to the checker's unknown vectors.  So the
   world makes the same unknowns, although other ones would keep more digits in floating point.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

from verify_rates.solvers._operators.builtin_operators import Normalise, OnBall, Polar, Sign, Vote
from verify_rates.solvers._operators.declaration import Operator
from verify_rates.theory._lyapunov.prove_theorem.sample import ParametricSample
from verify_rates.theory._lyapunov.prove_theorem.scalars import RationalFunction, Scalar, vanishing_factor
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound, Spans
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.interpreters.operator_calls import Unknown as OperatorVector
from verify_rates.theory._symbolic.interpreters.sample import SampleMap
from verify_rates.theory._symbolic.scripts.classes import Relation, relations_of
from verify_rates.theory._symbolic.scripts.random_round import (
    NOTHING,
    Condition,
    Letter,
    Point,
    Products,
    RandomRound,
    product,
)
from verify_rates.theory._symbolic.scripts.script import FREEING, OWN, Call, Script, Word, Writer, means, substituted
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, unshared
from verify_rates.theory._symbolic.vectors.elimination import added, scaled

# For the projection P onto the unit ball:  E<c, P(c + noise)> >= CLIPPING_GAIN <c, P(c)> - CLIPPING_BIAS variance^2.
CLIPPING_GAIN, CLIPPING_BIAS = Fraction(1, 2), 2


class ParametricWorld(RandomRound):
    """The unknown vectors of a round and their inequalities, where the constants may be rational functions."""

    strong_convexity: Fraction = ZERO  # mu; the base class sees mu = 0, and ``interpolation`` adds it
    sample_type: type[ParametricSample] = ParametricSample

    # --- the checker's unknowns --------------------------------------------------------------------------------------

    def _new_gradient(self, at: Vec, function: int) -> Vec:
        """Make each gradient an unknown of its own.  So a point that no inequality uses adds no column to a matrix."""
        return self.unknown(at, deviation=bool(at.dev) or not self._is_common(function))

    def _other_noise(self, first: Vec) -> Vec:
        """Make the noise of one sample at a second point an unknown of its own, and not a change of the first."""
        return self.unknown()

    def _for_operator(self, wanted: OperatorVector) -> Vec:
        """Make one unknown for a vector of an operator, even if it may depend on all earlier random draws."""
        if not wanted.sees_all:
            return super()._for_operator(wanted)
        with self.past.knowing_all():
            return self.unknown(deviation=not wanted.common)

    def _stated(self, number: int, call: Call, v: Vec) -> Vec:
        """Answer a call by which a step states a condition of its own, or asks for an arbitrary ("free") vector.

        The base class writes a free gradient as the gradient at x* plus an unknown.  Here it is the unknown alone.
        """
        return super()._stated(number, call._replace(word=Word.FREE) if call.word in FREEING else call, v)

    # --- clipping ----------------------------------------------------------------------------------------------------

    def _latest_noise(self, v: Vec, more: Sequence[Vec]) -> None:
        """Switch off the usual inequalities for an operator at a noisy point.  They are not linear in sigma2^k."""

    def _operated(self, number: int, call: Call, v: Vec) -> Vec:
        """Apply an operator.  If it clips a noisy vector, bound its bias by a multiple of sigma2^2.

        The inequality is the one above ``CLIPPING_GAIN``, for ``v = centre + noise``.  It needs the clipped centre,
        so it is only added if an earlier call has clipped that too.
        """
        noise = super()._latest_noise(v, call.more)
        result = super()._operated(number, call, v)
        if noise and isinstance(call.operator, OnBall):
            centre, variance = noise
            if without_noise := self.operator_calls.earlier(call.operator, centre):
                bias = CLIPPING_GAIN * product(centre, without_noise) - product(centre, result)
                bound = CLIPPING_BIAS * (variance / self.setting.sigma2) ** 2
                self.conditions.append(Condition(("bias", number), bias, Letter.UNIT, size=bound))
        return result

    # --- samples of workers ------------------------------------------------------------------------------------------

    def _new_sample(self, p: Fraction) -> SampleMap:
        """Draw a sample of workers.  If it has a fixed size and n is a parameter, see ``sample.py``."""
        next(self.unknowns)  # the checker gives a sample a number among the unknowns
        n = self.setting.n
        if self.setting.sampled and isinstance(n, RationalFunction):
            return self.sample_type(self.past, p, n, lambda like, has_mean: self.unknown(like, mean=has_mean))
        return super()._new_sample(p)

    def _sampled(self, call: int, v: Vec) -> Vec:
        """Return v on the sampled workers and 0 on the others."""
        if not isinstance(self.sample, ParametricSample):
            return super()._sampled(call, v)
        image, identities = self.sample.applied(call, v)
        self.matrix_conditions += self.sample.conditions(identities)
        return image

    # --- the class of functions --------------------------------------------------------------------------------------

    def _across(self, relation: Relation, p: Point, q: Point) -> Products:
        """Return the interpolation inequality between the points of two different workers.

        The exact one has the factor 1/(n - 1).  If n is a parameter, the one for any number of workers replaces it.
        """
        setting = self.setting
        if isinstance(setting.n, RationalFunction):
            self.setting = replace(setting, n=None)
        inequality = super()._across(relation, p, q)
        self.setting = setting
        return inequality

    def interpolation(self, band: int) -> Iterator[Condition]:
        """Yield the interpolation inequalities, each point with ``band`` neighbours.

        That of a smooth strongly convex function divides by L - mu.  So two weaker ones replace it: "pair" for smooth
        convex functions, and "strong" for strongly convex ones.
        """
        clips = any(isinstance(operator, OnBall) for operator, _ in self.operator_calls.operators)
        for condition in super().interpolation(band):
            if not (clips and condition.letter is Letter.UNIT):  # with clipping, the bias alone adds a constant error
                yield condition
        if not self.strong_convexity:
            return

        smooth = self.relations
        strongly_convex = self.terms[0]._replace(functions=get_class("strongly_convex"), mu=self.strong_convexity)
        self.relations = [relations_of(strongly_convex)]
        conditions = list(super().interpolation(band))
        self.relations = smooth
        new_kinds = {"pair": "strong", "across": "strong across"}
        for condition in conditions:
            kind, *points = condition.name
            if kind in new_kinds:
                yield condition._replace(name=(new_kinds[str(kind)], *points))


@dataclass(frozen=True)
class ParametricRound(ScriptedRound):
    """A round whose numbers are rational functions.

    ``places`` are the vectors of the state, such as the model, a momentum and an error memory.  *Features* are the
    vectors that V may use: V is a weighted sum of their inner products, and of function values.

    Attributes
    ----------
    strong_convexity : mu.  The question's setting has mu = 0.
    divides_features : the vectors of V lose factors that vanish at an end of a range, as ``beta m`` becomes m.
    """

    strong_convexity: Fraction = ZERO
    divides_features: bool = False
    sample_type: type[ParametricSample] = ParametricSample

    @property
    def period(self) -> int:
        """The number of steps in a round."""
        return self.question.steps

    def world(self) -> RandomRound:
        """Return a new world, in which nothing has been computed yet."""
        world = ParametricWorld(self.setting, self.one_matrix)
        world.strong_convexity = self.strong_convexity
        world.sample_type = self.sample_type
        return world

    @cached_property
    def clipping_bias(self) -> Fraction:
        """The multiple of sigma2^2 that clipping costs.  It is 0 unless a round is one step, with one such bound."""
        world = self.world()
        state, _ = self.any_state(world)
        world.read(self.measure, state)
        for step in self.all_steps:
            world.run(step, state)
        sizes = [condition.size for condition in world.conditions if condition.name[0] == "bias"]
        calls = sum(isinstance(call.operator, OnBall) for step in self.all_steps for call in step.calls)
        return sizes[0] if len(sizes) == calls == self.period == 1 else ZERO

    # --- the checker's unknowns --------------------------------------------------------------------------------------

    @property
    def _counts_from_offsets(self) -> bool:
        """False, so a stored gradient is an unknown, and not the worker's own gradient plus an unknown.

        The search finds that change of basis by itself.
        """
        return False

    @property
    def steady(self) -> None:
        """None, so the unknowns are not shifted by the values at which the state settles for a constant gradient."""

    @property
    def centred_spans(self) -> Spans:
        """The directions in which the state may vary, at a fixed virtual model: for its means, and its deviations.

        The *virtual model* is the combination of the state's means that moves by gradients alone.  In error feedback,
        it is the model with the stored errors applied.  Each direction shifts all models so as to undo its move.
        """
        shift_of_models = {k: ONE for k, is_model in enumerate(self.start) if is_model}
        mean_directions, _ = self._directions
        centred = []
        for direction in mean_directions:
            move = sum((c * direction.get(k, ZERO) for k, c in self.virtual.items()), ZERO)
            centred.append(added(direction, scaled(shift_of_models, move), -1))
        return centred, self.spans[1]

    # --- the vectors that V may use ----------------------------------------------------------------------------------

    def _candidate_features(self) -> Script:
        """Return the features, with the calls that compute them."""
        script = super()._candidate_features()
        if not self.divides_features:
            return script
        return script._replace(vectors=tuple(v / _vanishing_factor(v) for v in script.vectors))

    @property
    def has_vanishing_features(self) -> bool:
        """Whether a feature is 0 at an end of a parameter's range, as beta times a momentum is."""
        return not self.divides_features and any(_vanishing_factor(v) != 1 for v in self.features.vectors)

    def _fields(self, writer: Writer, places: Sequence[Vec]) -> list[Vec]:
        """Return the features from the state.  If a momentum m is clipped or normalised, V uses ``m - c grad f``.

        Here ``c grad f`` is the value at which m would settle.
        """
        settled = super().steady or {}
        if any(settled.values()):
            gradient = means(writer.full_grad(self._centre(places)))
            places = [v - settled[k] * gradient for k, v in enumerate(places)]
        return super()._fields(writer, places)

    def _to_mix(self, writer: Writer, vectors: list[Vec]) -> list[Vec]:
        """Return the vectors whose product with the mixing matrix V may use: those that the step itself mixes.

        Mixing a vector that is not 0 at the fixed point would leave multipliers that the solver cannot tell from 0.
        """
        minimiser_and_state = [NOTHING, *map(unshared, writer.places)]  # the step's vectors are written in these
        return [substituted(v, minimiser_and_state) for v in self.mixed_by_step] or vectors

    def _probes(self, writer: Writer) -> list[Vec]:
        """Return the results of operators that V may use, which are none."""
        return []

    # --- how far a constant gradient moves the model -----------------------------------------------------------------
    # That is the effective step, such as gamma/(1 - beta).  The base class measures it on a linear f with the slope 1.

    def _gives_slope(self, call: Call) -> bool:
        """Return whether the result of a call counts as a gradient of length 1.  A sign or a unit vector does."""
        return super()._gives_slope(call) or has_fixed_length(call.operator)

    def _has_slope(self, function: int) -> bool:
        """Return whether a proximal step on this function counts: for the workers' f, and not for a regulariser.

        The progress of a theorem comes from f alone.
        """
        return function == OWN


def _vanishing_factor(v: Vec) -> Scalar:
    return vanishing_factor([*v.mean.values(), *v.dev.values()])


def has_fixed_length(operator: Operator | None) -> bool:
    """Return whether the operator's result stays as it is when its argument is scaled up."""
    return isinstance(operator, (Sign, Normalise, Polar, Vote))
