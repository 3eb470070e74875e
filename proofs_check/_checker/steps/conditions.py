"""The conditions that hold for every problem of the class, and the test that their sum leaves nothing negative.

A multiplier is a row [name, numbers, value].  So ["noise", 0, "1/4"] adds (E|noise of call 0|^2 - sigma2)/4 to the sum,
and charges sigma2/4 to the bound.  The sum must have no function value left, and semidefinite Gram matrices.
Here i and j are points, k and l are calls, and b is a block (``running.py``).

    pair i j          the inequality of two points of one function (Taylor, Hendrickx and Glineur 2017, Theorem 4)
    across i j        the same for two different workers, if all have one function
    noise k           E|noise of call k|^2 <= sigma2
    compressor k      E|m - v|^2 <= (1-delta) E|v|^2, or omega E|v|^2           absolute k   E|m - v|^2 <= Delta2
    gossip k b        <m - low*v, m - high*v> <= 0 for the deviations, in block b
    at minimiser      |g(x*)|^2 <= zeta2_star           heterogeneity i   |deviation of g_i|^2 <= zeta2_sup
    gradient i        |g_i|^2 <= G2 where a step asks    infimum i         inf f <= f_i - |mean g_i|^2/(2*L)
    initial           the definition of D
    sector k l b      <m_k - low*v_k, m_l - high*v_l> in block b; these multipliers must form a semidefinite matrix
    symmetry k l b    <m_k, v_l> = <v_k, m_l> in block b; it has a multiplier of any sign
    pl i              2 pl (f_i - inf f) <= |mean g_i|^2, at a point that all workers share
    strong i j        f_i >= f_j + <g_j, x_i - x_j> + mu/2 |x_i - x_j|^2, and "strong across" for two workers

Sector and symmetry need one matrix for both calls.  With parameters, "pair" has mu = 0, so that nothing divides by
L - mu.  Where n is a formula, "across" is that of any number of workers.

The classes are those of checker.py.  Operators have relations, and quadratics a linear map M with the ends low and
high.  Here u and v are the points i and j, less x*:

    relation i j r    the r-th relation of the class     relation across i j r   the same for two different workers
    spectrum i j      <M u, M v> - (low+high)/2 (<M u, v> + <u, M v>) + low*high <u, v>; a semidefinite matrix again
    adjoint i j       <M u, v> = <u, M v>, or its negative for a skew map
    trapezoid i       f_i - f* = <g* + M u/2, u>

With "consensus" p, every new_gossip draws a matrix W of norm 1, apart from all draws.  A sample gives
Z v = (b_i - p) v_i, for independent b_i or for exactly "sampled" ones.  Here u and v are the arguments of the calls:

    norm k l b            <W u, W v> - <u, v> in block b, for one matrix; these multipliers form a semidefinite matrix
    window k l b          the same for the product of a round's matrices and the factor 1 - p, if they follow u and v
    sample square k l     <Z u, Z v> = p(1-p) <u, v> + (1-2p) <u, Z v>; the last is 0 if the sample follows u and v
    sample symmetry k l   <Z u, v> = <u, Z v>
    sample mean k l       <mean Z u, mean Z v> = p(1-p)/(n-1) <deviations of u, of v>, if the sample follows u and v
    sample bound k l      the same with <= and p/n, which has no pole at n = 1; a semidefinite matrix again

A call k of same_grad takes the draw of the grad before it.  G_i is the drawn gradient at point i, which is one of these
two points or x*.  The drawn function is smooth with "L_sample", and convex if the class is:

    smooth sample k i j   |G_i - G_j|^2 <= L_sample^2 |x_i - x_j|^2
    convex sample k i j   f_j + <g_j, x_i - x_j> + |G_i - G_j|^2/(2*L_sample) <= f_i

Further conditions are in ``summed.py`` (local steps), ``queues.py`` (delays), ``operators.py`` (nonlinear words),
``masks.py`` and ``stated.py`` (those that a step states itself).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.definite import is_clearly_definite, outer_sum
from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    OWN,
    Form,
    Number,
    Point,
    Product,
    Summand,
    Vector,
    added,
    combined,
)
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.known import Inequality
from verify_rates.proofs_check._checker.steps.operators import SQUARED_NOISE
from verify_rates.proofs_check._checker.steps.problem import (
    SMOOTH,
)
from verify_rates.proofs_check._checker.steps.running import Running
from verify_rates.proofs_check._checker.steps.scripts import (
    COMPRESSIONS,
    MIXINGS,
    SAMPLES,
)
from verify_rates.proofs_check._checker.steps.summed import LOOP
from verify_rates.proofs_check.checker import (
    Refused,
    _index,
    _list,
    _need,
    fraction,
    semidefinite,
)

# The conditions whose multipliers may be negative.
OF_LINEAR_MAPS = ("spectrum", "adjoint", "trapezoid")
OF_SAMPLES = ("sample square", "sample symmetry", "sample mean")
UNSIGNED = ("sector", "symmetry", "norm", "window", "stated equal", "sample bound", *OF_SAMPLES, *OF_LINEAR_MAPS)


class Run(Running):
    """Scripts on unknown random vectors, and a sum of their products and values that must not be negative."""

    def product(self, w: Number, u: Vector, v: Vector, sides: Sequence[int] = BOTH, block: int | None = None) -> None:
        """Add ``w E mean_i <u_i, v_i>``."""
        self.vectors.update({id(u): u, id(v): v})
        for side in sides:
            self.products[side, block, id(u), id(v)] += w

    def form(self, w: Number, form: Form) -> None:
        """Add w times a form."""
        values, squares = form
        for c, point in values:
            self.values[point] += w * c
        for c, v in squares:
            self.product(w * c, v, v)

    def bounded(self, w: Number, v: Vector, name: str, sides: Sequence[int] = BOTH) -> None:
        """Add w times ``|v|^2 - constant``."""
        self.product(w, v, v, sides)
        self.charged[name] += w

    def _differences(self, i: int, j: int) -> tuple[list[Summand], list[Summand], FunctionClass]:
        """dx, dg, and the class of two points."""
        p, q = self._at(i), self._at(j)
        _need(p.function == q.function, "the points of a pair belong to one function")
        return [(1, p.x, "i"), (-1, q.x, "j")], [(1, p.g, "i"), (-1, q.g, "j")], self._class(p.function)

    def pair(self, w: Number, i: int, j: int, meeting: Number = 1, is_strong: bool = False) -> None:
        """Deviations at point i meet those at point j with this factor: 1 at one worker, -1/(n-1) between two."""
        dx, dg, functions = self._differences(i, j)
        _need(functions.has_pairs, f"the class {functions.name} has no condition 'pair'")
        mu, L = self.problem.curvatures[self._at(i).function]
        if is_strong:
            _need(self.problem.convex and self._at(i).function == OWN, "nonconvex functions are not strongly convex")
            mu, L = self.problem.mu, None
        terms: list[Product] = [(1, [(1, self._at(j).g, "j")], dx)]
        if L is None:
            terms.append((mu / 2, dx, dx))
        else:
            c = 1 / (2 * (L - mu))
            terms += [(c, dg, dg), (c * mu * L, dx, dx), (-2 * c * mu, dg, dx)]
        self._products(w, terms, meeting)
        self.values[j] += w
        self.values[i] -= w

    def _relation(self, w: Fraction, i: int, j: int, r: int, meeting: Number = 1) -> None:
        dx, dg, functions = self._differences(i, j)
        v, a, b, c = functions.relations[_index(r, len(functions.relations), "a relation")]
        if functions.of_minimiser:
            is_single = len(self.problem.classes) == 1
            _need(i == self.own_minimiser and is_single, "this relation needs x* or own minimisers, and one function")
            dg = dg[1:]  # it reads the gradient at point j alone
        self._products(w, [(a, dx, dx), (b, dg, dx), (c, dg, dg)], meeting)
        self.values[j] += w * v
        self.values[i] -= w * v

    def _products(self, w: Number, terms: Sequence[Product], meeting: Number) -> None:
        for factor, left, right in terms:
            for a, u, first in left:
                for b, v, second in right:
                    weight = w * factor * a * b
                    self.product(weight, u, v, (MEAN,))
                    self.product(weight if first == second else weight * meeting, u, v, (DEVIATION,))

    def _at(self, i: int) -> Point:
        return self.points[_index(i, len(self.points), "a point")]

    def _shared_gradient(self, i: int) -> Vector:
        """The workers' gradients at a point that they share."""
        x, g, function = self._at(i)
        _need(function == OWN and not x[DEVIATION], "this condition needs a point that all workers share")
        return g

    def _called(self, k: int, *words: str) -> tuple[Vector, Vector]:
        word, v, change = self.calls[_index(k, len(self.calls), "a call")]
        _need(word in words, f"call {k} is no {words[0]}")
        return v, change

    # Each of these adds w times (smaller side - larger side) of one condition.

    def _meeting(self, i: int) -> Number:
        """The factor with which the deviations of two different workers meet."""
        n = self.problem.n
        _need(self.problem.is_common(self._at(i).function) and n != 1, "the workers need not have one function")
        return -1 / (n - 1) if isinstance(n, Fraction) else 0  # 0 lies between, for every n

    def _across(self, w: Fraction, i: int, j: int) -> None:
        self.pair(w, i, j, self._meeting(i))

    def _strong(self, w: Fraction, i: int, j: int) -> None:
        self.pair(w, i, j, is_strong=True)

    def _strong_across(self, w: Fraction, i: int, j: int) -> None:
        self.pair(w, i, j, self._meeting(i), is_strong=True)

    def _relation_across(self, w: Fraction, i: int, j: int, r: int) -> None:
        self._relation(w, i, j, r, self._meeting(i))

    def _mapped(self, i: int, function: int) -> tuple[Vector, Vector]:
        """``x - x*``, and its image under the linear map of a function."""
        x, g, own = self._at(i)
        _need(own == function and self._class(own).ends, "this condition needs points of one linear map")
        return added((1, x), (-1, self.origin)), added((1, g), (-1, self.points[function].g))

    def _spectrum(self, w: Fraction, i: int, j: int) -> None:
        function = self._at(i).function
        (u, Mu), (v, Mv) = self._mapped(i, function), self._mapped(j, function)
        low, high = cast(tuple[Fraction, Fraction], self._class(function).ends)
        both = self._entry(w, ("spectrum", function), i, j)
        middle = (low + high) / 2
        for c, left, right in [(Fraction(1), Mu, Mv), (-middle, Mu, v), (-middle, u, Mv), (low * high, u, v)]:
            self.product(both * c, left, right)

    def _adjoint(self, w: Fraction, i: int, j: int) -> None:
        function = self._at(i).function
        (u, Mu), (v, Mv) = self._mapped(i, function), self._mapped(j, function)
        _need(self._class(function).symmetry, "the map is neither symmetric nor skew")
        self.product(w, Mu, v)
        self.product(-w * self._class(function).symmetry, u, Mv)

    def _trapezoid(self, w: Fraction, i: int) -> None:
        function = self._at(i).function
        u, Mu = self._mapped(i, function)
        _need(self._class(function).has_values, "an operator has no values")
        self.values[i] += w
        self.product(-w, added((1, self.points[function].g), (Fraction(1, 2), Mu)), u)

    def _noise(self, w: Fraction, k: int) -> None:
        self.bounded(w, self._called(k, "grad", "same_grad")[1], "sigma2")

    def _local_noise(self, w: Fraction, k: int) -> None:
        _, drift, noise = self.drifts[k]
        self.product(w, noise, noise)
        self.charged["sigma2"] += w * drift.variance

    def _drift(self, w: Fraction, k: int) -> None:
        u, (terms, variance, loop), _ = self.drifts[k]
        self.product(w * (1 - LOOP * loop * loop * self.problem.L**2), u, u)
        for c, b, v in terms:
            self.product(-w * c, v, v)
            if variance:
                self.charged["sigma2"] += w * c * b * b * variance

    def _of_drawn_function(self, k: int, i: int, j: int) -> tuple[Vector, Vector, Fraction]:
        """The change of its gradient and of the point from j to i, and its smoothness."""
        noises = self.noises.get(k, {})
        if "L_sample" not in self.problem.constants or i not in noises or j not in noises:
            raise Refused("this condition needs L_sample, and two points of one draw")
        p, q = self._at(i), self._at(j)
        change = added((1, p.g), (1, noises[i]), (-1, q.g), (-1, noises[j]))
        return change, added((1, p.x), (-1, q.x)), self.problem.constant("L_sample")

    def _smooth_sample(self, w: Fraction, k: int, i: int, j: int) -> None:
        change, move, smoothness = self._of_drawn_function(k, i, j)
        self.product(w, change, change)
        self.product(-w * smoothness * smoothness, move, move)

    def _convex_sample(self, w: Fraction, k: int, i: int, j: int) -> None:
        _need(self.problem.convex, "the samples of nonconvex functions are not convex")
        change, move, smoothness = self._of_drawn_function(k, i, j)
        self.product(w / (2 * smoothness), change, change)
        self.product(w, self._at(j).g, move)
        self.values[j] += w
        self.values[i] -= w

    def _absolute(self, w: Fraction, k: int) -> None:
        _, error = self._called(k, *COMPRESSIONS)
        _need("Delta2" in self._constants_of_call(k), "that compressor has no Delta2")
        self.bounded(w, error, "Delta2")

    def _constants_of_call(self, k: int) -> dict[str, Fraction]:
        return self.problem.of_compressor(shared=self.calls[k][0] == "compress_shared")

    def _compressor(self, w: Fraction, k: int) -> None:
        v, error = self._called(k, *COMPRESSIONS)
        constants = self._constants_of_call(k)
        relative_errors = [constants["omega"]] if "omega" in constants else []
        if "delta" in constants:
            relative_errors.append(1 - constants["delta"])
        _need(relative_errors, "the certificate has no delta and no omega")
        self.product(w, error, error)
        self.product(-w * min(relative_errors), v, v)

    def _mask(self, w: Fraction, k: int) -> None:
        v, error = self._called(k, "masked")
        self.product(w, error, error)
        self.product(-w * (1 - self.problem.constant("mask")), v, v, (DEVIATION,))

    def _of_deviations(self, w: Fraction, u: Vector, v: Vector, block: int) -> None:
        self.product(w, u, v, (DEVIATION,), _index(block, 2 + len(self.draws), "a block"))

    def _between_ends(self, w: Fraction, first: int, second: int, block: int) -> None:
        if self.problem.mixing is None:
            raise Refused("the certificate has no mixing")
        low, high = self.problem.mixing
        u, mixed_u = self._called(first, *MIXINGS)
        v, mixed_v = self._called(second, *MIXINGS)
        self._of_deviations(w, added((1, mixed_u), (-low, u)), added((1, mixed_v), (-high, v)), block)

    def _gossip(self, w: Fraction, k: int, block: int) -> None:
        self._between_ends(w, k, k, block)

    def _one_matrix(self, first: int, second: int) -> int | None:
        is_known = self.problem.one_matrix or self.problem.consensus
        _need(is_known and self.matrix_of[first] == self.matrix_of[second], "the matrix may change from call to call")
        return self.matrix_of[first]

    def _entry(self, w: Fraction, matrix: tuple, first: int, second: int) -> Fraction:
        """w is one entry of a matrix, and its mirror image.  Return their sum."""
        entries = {(first, second), (second, first)}
        for entry in entries:
            self.sectors[matrix][entry] += w
        return len(entries) * w

    def _sector(self, w: Fraction, first: int, second: int, block: int) -> None:
        both = self._entry(w, ("sector", self._one_matrix(first, second), block), first, second)
        self._between_ends(both, first, second, block)

    def _symmetry(self, w: Fraction, first: int, second: int, block: int) -> None:
        self._one_matrix(first, second)
        _need(self.problem.mixing, "the matrix need not be symmetric")
        u, mixed_u = self._called(first, *MIXINGS)
        v, mixed_v = self._called(second, *MIXINGS)
        self._of_deviations(w, mixed_u, v, block)
        self._of_deviations(-w, u, mixed_v, block)

    def _norm(self, w: Fraction, first: int, second: int, block: int) -> None:
        _need(self.problem.consensus, "the certificate has no consensus")
        _need(
            all(-1 <= end <= 1 for end in self.problem.mixing or ()), "a matrix of this spectrum may enlarge a vector"
        )
        both = self._entry(w, ("norm", self._one_matrix(first, second), block), first, second)
        (u, mixed_u), (v, mixed_v) = self._called(first, *MIXINGS), self._called(second, *MIXINGS)
        self._of_deviations(both, mixed_u, mixed_v, block)
        self._of_deviations(-both, u, v, block)

    def _window(self, w: Fraction, first: int, second: int, block: int) -> None:
        _need(first in self.closed and second in self.closed, "a window needs vectors that no matrix has touched")
        (one, mixed_u), (other, mixed_v) = self.closed[first], self.closed[second]
        _need(one == other, "a window lies in one round")
        both = self._entry(w, ("window", one, block), first, second)
        self._of_deviations(both, mixed_u, mixed_v, block)
        left = 1 - (self.problem.consensus or 0)
        self._of_deviations(-both * left, self.calls[first][1], self.calls[second][1], block)

    def _of_one_sample(self, first: int, second: int) -> tuple[Vector, Vector, Vector, Vector, Number, bool]:
        """u, Z u, v, Z v, p, and whether the sample comes after u and v."""
        (u, Zu), (v, Zv) = self._called(first, *SAMPLES), self._called(second, *SAMPLES)
        _need(self.sample_of[first] == self.sample_of[second], "the calls have different samples")
        t, p = self.sample_of[first]
        return u, Zu, v, Zv, p, self._precedes(u, t) and self._precedes(v, t)

    def _sample_square(self, w: Fraction, first: int, second: int) -> None:
        u, Zu, v, Zv, p, follows = self._of_one_sample(first, second)
        self.product(w, Zu, Zv)
        self.product(-w * p * (1 - p), u, v)
        if not follows:
            self.product(-w * (1 - 2 * p), u, Zv)

    def _sample_symmetry(self, w: Fraction, first: int, second: int) -> None:
        u, Zu, v, Zv, _, _ = self._of_one_sample(first, second)
        self.product(w, Zu, v)
        self.product(-w, u, Zv)

    def _sample_mean(self, w: Fraction, first: int, second: int) -> None:
        u, Zu, v, Zv, p, follows = self._of_one_sample(first, second)
        _need(follows and self.problem.sampled, "this needs a sample of a fixed size that comes after both vectors")
        self.product(w, Zu, Zv, (MEAN,))
        self.product(-w * p * (1 - p) / ((self.problem.n or 0) - 1), u, v, (DEVIATION,))

    def _sample_bound(self, w: Fraction, first: int, second: int) -> None:
        """A sample has at least one worker, so p(1-p)/(n-1) <= p/n."""
        u, Zu, v, Zv, p, follows = self._of_one_sample(first, second)
        _need(follows and self.problem.sampled, "this needs a sample of a fixed size that comes after both vectors")
        both = self._entry(w, ("sample", self.sample_of[first][0]), first, second)
        self.product(both, Zu, Zv, (MEAN,))
        self.product(-both * p / cast(Fraction, self.problem.n), u, v, (DEVIATION,))

    def _at_minimiser(self, w: Fraction) -> None:
        _need(self.problem.convex, "nonconvex functions have no x*")
        slopes = added(*((1, self.points[k].g) for k in self.problem.objective))
        self.bounded(w, slopes, "zeta2_star", (DEVIATION,))

    def _heterogeneity(self, w: Fraction, i: int) -> None:
        self.bounded(w, self._shared_gradient(i), "zeta2_sup", (DEVIATION,))

    def _gradient_bound(self, w: Fraction, i: int) -> None:
        g = self._at(i).g
        _need(i in self.asked, "G2 bounds only the gradients that steps ask for")
        self.bounded(w, g, "G2")

    def _infimum(self, w: Fraction, i: int) -> None:
        _need(len(self.problem.curvatures) == 1, "in a sum, x* need not minimise the workers' functions")
        _need(self._class(OWN).name in SMOOTH, "this condition needs smooth functions")
        g = self._shared_gradient(i)
        self.product(w / (2 * self.problem.L), g, g, (MEAN,))
        self.values[i] -= w

    def _pl(self, w: Fraction, i: int) -> None:
        pl = self.problem.constant("pl")
        g = self._shared_gradient(i)
        self.product(-w, g, g, (MEAN,))
        self.values[i] += 2 * w * pl

    def _stated(self, w: Fraction, inequality: Inequality, letter: str = "") -> None:
        constant, terms = inequality
        self.charged[letter or self.problem.operators.letter] += w * constant
        for c, u, v in terms:
            self.product(-w * c, u, v)

    def _one_call(self, w: Fraction, *numbers: int) -> None:
        self._stated(w, self.operated.one_call(*numbers))

    def _two_calls(self, w: Fraction, *numbers: int) -> None:
        self._stated(w, self.operated.two_calls(*numbers))

    def _noisy_call(self, w: Fraction, k: int, number: int) -> None:
        _need(not self.problem.in_letters, "a noisy call is not linear in sigma2")
        self._stated(w, self.operated.noisy_call(k, number, self.problem.constant("sigma2"), self.problem.n or 1))

    def _bias(self, w: Fraction, k: int) -> None:
        _need(self.problem.in_letters, "the condition 'bias' is one of theorems")
        self._stated(w, self.operated.bias(k, self.problem.constant("sigma2"), self.problem.n or 1), SQUARED_NOISE)

    def _value_in_norm(self, w: Fraction, i: int, j: int, side: int) -> None:
        p, q, sign = self._at(i), self._at(j), (1, -1)[_index(side, 2, "a side")]
        most = self.problem.L * self.operated.length(p.x, q.x) ** 2 / 2
        self._stated(w, (most, [(sign, q.g, added((1, p.x), (-1, q.x)))]))
        self.values[i] += sign * w
        self.values[j] -= sign * w

    def _gradient_in_norm(self, w: Fraction, i: int, j: int) -> None:
        p, q = self._at(i), self._at(j)
        change = added((1, p.g), (-1, q.g))
        self._stated(w, ((self.problem.L * self.operated.length(p.x, q.x)) ** 2, [(-1, change, change)]))

    def _required(self, w: Fraction, k: int) -> None:
        self._called(k, "require")
        form, requirement = self.required[k]
        self.form(w, form)
        self.charged[self.problem.operators.letter] += w * requirement.bound

    def _required_equal(self, w: Fraction, k: int) -> None:
        self._required(w, k)
        _need(self.required[k][1].is_equation, f"call {k} states no equation")

    def _in_flight(self, w: Fraction, *numbers: int) -> None:
        _need(numbers in self.in_flight, "there is no such condition 'in flight' here")
        self.form(w, Form([], self.in_flight[numbers]))

    def _initial(self, w: Fraction) -> None:
        if self.initial is None:
            raise Refused("there is no condition 'initial' here")
        self.form(w, self.initial)
        self.charged["D"] += w

    def condition(self, w: Fraction, name: str, *numbers: int) -> None:
        """Add w times (smaller side - larger side)."""
        rules: dict = {
            ("pair", 2): self.pair,
            ("across", 2): self._across,
            ("strong", 2): self._strong,
            ("strong across", 2): self._strong_across,
            ("relation", 3): self._relation,
            ("relation across", 3): self._relation_across,
            ("spectrum", 2): self._spectrum,
            ("adjoint", 2): self._adjoint,
            ("trapezoid", 1): self._trapezoid,
            ("noise", 1): self._noise,
            ("local noise", 1): self._local_noise,
            ("drift", 1): self._drift,
            ("smooth sample", 3): self._smooth_sample,
            ("convex sample", 3): self._convex_sample,
            ("absolute", 1): self._absolute,
            ("compressor", 1): self._compressor,
            ("mask", 1): self._mask,
            ("gossip", 2): self._gossip,
            ("sector", 3): self._sector,
            ("symmetry", 3): self._symmetry,
            ("norm", 3): self._norm,
            ("window", 3): self._window,
            ("sample square", 2): self._sample_square,
            ("sample symmetry", 2): self._sample_symmetry,
            ("sample mean", 2): self._sample_mean,
            ("sample bound", 2): self._sample_bound,
            ("at minimiser", 0): self._at_minimiser,
            ("heterogeneity", 1): self._heterogeneity,
            ("gradient", 1): self._gradient_bound,
            ("infimum", 1): self._infimum,
            ("pl", 1): self._pl,
            ("one call", 3): self._one_call,
            ("two calls", 5): self._two_calls,
            ("noisy call", 2): self._noisy_call,
            ("bias", 1): self._bias,
            ("value in norm", 3): self._value_in_norm,
            ("gradient in norm", 2): self._gradient_in_norm,
            ("stated", 1): self._required,
            ("stated equal", 1): self._required_equal,
            ("in flight", 3): self._in_flight,
            ("initial", 0): self._initial,
        }
        _need((name, len(numbers)) in rules, f"there is no condition {name!r} of {len(numbers)} numbers here")
        _need(name in UNSIGNED or w >= 0, "a multiplier is negative")
        rules[name, len(numbers)](w, *numbers)

    def _matrices(self) -> dict[tuple, dict[tuple[int, int], Fraction]]:
        """The sum of the products over the unknowns, by side and block."""
        rights = defaultdict(list)
        for (side, block, u, v), w in self.products.items():
            rights[side, block, u].append((w, self.vectors[v][side]))
        pairs = defaultdict(list)
        for (side, block, u), terms in rights.items():
            pairs[side, block].append((self.vectors[u][side], combined(terms)))
        return defaultdict(dict, {key: outer_sum(rows) for key, rows in pairs.items()})

    def _blocks(self) -> Iterator[list[tuple[Number, dict]]]:
        """For each block and side: the weight, and the column of each unknown."""
        settled = {k: k for k in range(len(self.own)) if k not in self.draws and k not in self.parts}
        yield [(1, settled), (0, {})]
        yield [(0, {}), (1, settled)]
        of_mean = 1 / (self.problem.n or Fraction(1))
        for t, draw in enumerate(self.draws):
            members = [draw, *(k for k in self.parts if self.parts[k] == t), *(k for k in settled if t in self.own[k])]
            mean_columns = {k: (k, MEAN) for k in members}
            deviation_columns = {k: (k, DEVIATION if t in self.others[k] else MEAN) for k in members}
            yield [(of_mean, mean_columns), (1 - of_mean, deviation_columns)]

    def _grams(self) -> Iterator[dict[tuple, Fraction]]:
        """The sum as a form in each block."""
        matrices = self._matrices()
        for block, sides in enumerate(self._blocks()):
            gram: dict[tuple, Fraction] = defaultdict(Fraction)
            for side, (weight, column) in enumerate(sides):
                for (k, m), c in (*matrices[side, None].items(), *matrices[side, block].items()):
                    if c and k in column and m in column:
                        gram[column[k], column[m]] += weight * c
            yield gram

    def add_conditions(self, multipliers: object, what: str) -> None:
        """Refuse unless all function values cancel."""
        for row in _list(multipliers, "multipliers"):
            if not isinstance(row, list) or len(row) < 2:
                raise Refused("a multiplier is [name, numbers, value]")
            self.condition(self._multiplier(row[-1]), *row[:-1])
        at_minimiser = len(self.problem.curvatures) if self.problem.convex else 0  # values are counted from those
        left_over = [c for point, c in self.values.items() if point >= at_minimiser]
        _need(not any(left_over), f"function values are left over in the inequality {what!r}")

    def _multiplier(self, written: object) -> Fraction:
        return fraction(written, "a multiplier")

    def forms(self) -> dict[int, dict]:
        """Those that must not be negative: the sum by its block, and the matrices of multipliers from -1 down."""
        of_multipliers = {-k: self.sectors[matrix] for k, matrix in enumerate(sorted(self.sectors), 1)}
        return dict(enumerate(self._grams())) | of_multipliers

    def settle(self, multipliers: object, what: str) -> tuple[Number, Number]:
        """Add the conditions, and refuse unless the sum cannot be negative.

        Return the multiple of D, and the constant.
        """
        self.add_conditions(multipliers, what)
        for entries in self.sectors.values():
            _need(_is_nonnegative(entries), f"the sector multipliers of {what!r} are not positive semidefinite")
        for gram in self._grams():
            _need(_is_nonnegative(gram), f"a Gram form of the inequality {what!r} is not positive semidefinite")
        return self.charges()

    def charges(self) -> tuple[Number, Number]:
        """The multiple of D, and the constant."""
        of_D = self.charged.pop("D", 0)
        plain = self.charged.pop("1", 0)
        return of_D, plain + sum(w * self.problem.constant(name) for name, w in self.charged.items())


def _is_nonnegative(form: dict[tuple, Fraction]) -> bool:
    """Whether a quadratic form, given by its entries, is."""
    columns = sorted({column for pair in form for column in pair})
    zero = Fraction(0)
    matrix = [[form.get((a, b), zero) + form.get((b, a), zero) for b in columns] for a in columns]
    return is_clearly_definite(matrix) or semidefinite(matrix)
