"""Rates of steps with signs, clipping, Muon and Adam: reference values, statements, and faults that were once seen."""

from dataclasses import dataclass
from typing import NamedTuple

import bounded_steps as steps
import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.solvers._operators.builtin_operators import AdamQuotient
from verify_rates.solvers.method import Method

ONE = {"n": 1, "sigma2": 1}
ALIKE = {"n": 8, "sigma2": 1, "zeta2_sup": 0}
APART = ALIKE | {"zeta2_sup": 1}
SMALL = {"gamma": 1e-3, "beta": 0.9}
NESTEROV = {"gamma": 1e-3, "beta": 0.95, "look": 0.95, "rows": 2}
FEDADAM = {"gamma": 1e-3, "H": 2, "eta": 1e-3, "theta": 0.95, "eps": 2e-11}
PRIVATE = {"gamma": 0.01, "H": 2, "c": 0.02, "std": 0.01}
SLOW = pytest.mark.slow


@dataclass(frozen=True)
class Scaled(vr.Operator):
    """A symmetric matrix with eigenvalues in [low, 1], which may depend on the latest noise."""

    low: float
    repeats = False

    def apply(self, v):
        return v * np.clip(1 / (1 + abs(v)), self.low, 1)

    def near(self, v):
        return (1 + self.low) / 2 * v

    def each(self, a):
        yield (a.u - self.low * a.v) @ (a.v - a.u)


scaled = steps.along(lambda w, m, h: Scaled(h.c)(w, m), "scaled")


def rate(method, hyper, **problem):
    return vr.rate(method, hyper, **{"functions": "smooth", "rounds": 10**6} | problem)


def case(name, *values, marks=()):
    return pytest.param(*values, id=name, marks=marks)


@pytest.mark.thinned(10)
@pytest.mark.exhaustive(in_ci=["clip 1", "entries", "lion"])
@pytest.mark.parametrize(
    ("method", "hyper", "problem", "constant", "floor", "reached"),
    [  # the last number is reached by long runs on searched instances, or by a fixed point
        case("normalised", steps.normalised, {"gamma": 0.01}, ONE, 100, 1.005, 0.999),
        case("momentum", steps.normalised, SMALL, ONE, 1035, 0.440, 0.211),
        case("no noise", steps.normalised, {"gamma": 0.01, "beta": 0.9}, {"n": 1}, 685, 0.0468, 0.005),
        case("lion", steps.signum, {"gamma": 1e-3, "beta": 0.99, "look": 10 / 11}, ONE | {"d": 2}, 2030, 0.350, 0.098),
        case("scion", steps.scion, NESTEROV, ONE | {"d": 4}, 1142, 0.462, 0.204),
        case("scion with eps", steps.soft_scion, NESTEROV, ONE | {"d": 4}, 1142, 0.4627, 0.07),
        case("muon", steps.muon, NESTEROV, ONE | {"d": 4}, 1666, 0.659, 0.157),
        case("ef21", steps.ef21_sign, SMALL, APART | {"d": 1, "delta": 0.1}, 1221, 1.023, 0.295),
        case("muloco", "muloco", {"gamma": 1e-3, "H": 4, "rows": 2}, ALIKE | {"d": 4}, 69.9, 1.445, 0.260),
        case("clip 1", steps.clipped, {"gamma": 1e-3, "c": 1}, ONE, 1414, 0.302, 0.062),
        case("clip 4", steps.clipped, {"gamma": 1e-3, "c": 4}, ONE, 2855, 0.0124, 0.0038),
        case("entries", steps.clipped_entries, {"gamma": 1e-3, "c": 4}, ONE | {"d": 3}, 2855, 0.0124, 0.0038),
        case("two thresholds", steps.rescaled, SMALL | {"c": 4}, ONE, 2728, 0.5315, 0.03),
        case("local clip", steps.local_clip, {"gamma": 1e-3, "H": 4}, APART, 354, 0.604, 0.173),
        case("dp fedavg", steps.dp_fedavg, PRIVATE, APART | {"G2": 100, "d": 1}, 72.5, 0.497, 0.114),
        case("adam", "adam", SMALL | {"theta": 0.95, "corrected": 0}, ONE | {"d": 1}, 1061, 0.874, 0.105),
        case("adam 0.999", "adam", SMALL | {"corrected": 0}, ONE | {"d": 1}, 2504, 0.984, 0.019),
        case("corrected adam", "adam", SMALL | {"theta": 0.95}, ONE | {"d": 1}, 1383, 0.903, 0.105),
        case("diloco", "diloco", {"gamma": 1e-3, "H": 4}, ALIKE | {"d": 1}, 61.8, 1.012, 0.115, marks=SLOW),
        case(
            "diloco, uncorrected",
            steps.diloco,
            {"gamma": 1e-3, "H": 4},
            ALIKE | {"d": 1},
            52.5,
            0.947,
            0.115,
            marks=SLOW,
        ),
        case("acco", "acco_adam", SMALL, ALIKE | {"d": 1}, 1533, 0.232, 0.010),
        case("acco, uncorrected", steps.acco, {"gamma": 1e-3}, ALIKE | {"d": 1}, 1274, 0.225, 0.010),
        case("fedadam", "fedadam", FEDADAM, APART | {"d": 1, "G2": 100}, 1253, 0.230, 0.008),
        case("preconditioned", scaled, {"gamma": 1e-3, "c": 0.1}, ONE, 10989, 2.027, 2.025),
        case("robust", steps.robust, {"gamma": 0.01, "beta": 0.9, "c": 0.1}, APART, 219, 0.107, 0.103),
        case("majority", steps.majority, {"gamma": 1e-3}, ALIKE | {"d": 1}, 1000, 1.987, 0.67),
    ],
)
def test_reference_values_have_certificates(method, hyper, problem, constant, floor, reached):
    answer = rate(method, hyper, **problem)
    assert (answer.constant, answer.floor) == pytest.approx((constant, floor), rel=5e-3)
    assert reached <= answer.floor
    assert "for every k >= 1" in confirm_rate(certificate_of(answer), method)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["streaming_diloco", "hierarchical_diloco", "diloco", "muloco", "fedadam"])
def test_catalogue_methods_have_a_rate_at_their_defaults(name):
    answer = rate(name, {"gamma": 1e-3}, d=4, **ALIKE)
    assert answer.ok
    assert confirm_rate(certificate_of(answer))


def test_sign_sgd_has_its_closed_form():
    answer = rate(steps.sign_sgd, {"gamma": 0.01}, n=1, sigma2=4, d=9)
    assert answer.floor == pytest.approx(2 * 3 + 0.01 * 9 / 2, rel=1e-4)
    assert answer.floor_lower is None


@pytest.mark.parametrize(
    ("method", "hyper", "text", "latex"),
    [
        (steps.signum, {}, "E||grad f(x_j)||_1 <=", r"\|\nabla f(x^{j})\|_1"),
        (steps.muon, {"rows": 2}, "a 2 by 2 matrix", r"\|_{\mathrm{nuclear}}"),
        (steps.clipped, {"c": 3}, "min(||grad f(x_j)||^2, 3 ||grad f(x_j)||)", r"\mathrm{rescale}(v, a, b)$ scales"),
        (steps.private_sgd, {"std": 1}, "the operators' draws", r"\mathrm{add\_noise}("),
        (steps.robust, {"c": 0.1}, "the honest ones", r"\gamma\,\mathrm{robust\_mean}(m_i^{t+1}, c)"),
        ("adam", {}, "the dimension is 4", r"\sqrt{"),
    ],
)
@pytest.mark.slow
def test_the_answer_names_the_measure_that_follows_from_the_word(method, hyper, text, latex):
    answer = rate(method, SMALL | hyper, d=4, **ALIKE)
    assert text in str(answer)
    assert latex in str(answer.latex())
    assert "declared" not in str(answer)


@pytest.mark.slow
def test_the_threshold_of_the_measure_is_in_units_of_the_gradient():
    answer = rate(steps.dp_fedavg, PRIVATE | {"c": 0.06}, G2=100, d=1, **APART)
    assert answer.statement["measure"] == "grad_clipped(c=3)"


@pytest.mark.slow
def test_a_users_operator_gives_a_conditional_bound():
    answer = rate(scaled, {"gamma": 1e-3, "c": 0.1}, **ONE)
    assert str(answer).splitlines()[0].endswith("if Scaled(0.1) is as declared")
    assert "Scaled: <u - 0.1 v, v - u> >= 0" in answer.assumptions
    assert "tested but not proved" in str(answer.latex())
    assert "Scaled(1/10) is ASSUMED" in confirm_rate(certificate_of(answer), scaled)


def test_signs_need_the_dimension():
    with pytest.raises(vr.Unsupported, match="give d"):
        rate(steps.sign_sgd, {"gamma": 0.01}, n=1)
    with pytest.raises(vr.UsageError, match="d must"):
        rate(steps.sign_sgd, {"gamma": 0.01}, n=1, d=0)


@pytest.mark.slow
def test_pl_lies_between_a_quadratic_and_the_classical_factor():
    answer = vr.rate("gd", {"gamma": 1}, functions="smooth", n=1, pl=0.1)
    assert 0.81 <= answer.factor < 0.86
    assert any("2 * 0.1" in line for line in answer.assumptions)
    assert "||grad f||^2 >= 2 * (1/10) * (f - inf f)" in confirm_rate(certificate_of(answer))


# --- what a bound is worth -------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_smoothness_in_the_max_norm_takes_the_dimension_out_of_a_floor_without_noise():
    floors = [rate(steps.sign_sgd, {"gamma": 0.01}, n=1, d=10**4, norm=norm).floor for norm in (None, "max")]
    assert floors == pytest.approx([0.01 * 10**4 / 2, 0.01 / 2], rel=1e-3)


@pytest.mark.parametrize(("method", "norm"), [(steps.signum, "max"), (steps.muon, "spectral"), ("adam", "max")])
@pytest.mark.slow
def test_the_own_norm_lowers_a_floor_and_is_stated(method, norm):
    hyper = SMALL | ({"theta": 0.95} if method == "adam" else {"rows": 100})
    euclidean, own = (rate(method, hyper, n=1, d=10**4, norm=one) for one in (None, norm))
    assert own.floor < euclidean.floor / 5
    assert f"<= L ||x - y||_{norm} for all x and y" in " ".join(own.assumptions)
    assert f"||x - y||_{norm} for all x and y" in confirm_rate(certificate_of(own), method)


@pytest.mark.parametrize(("method", "norm"), [(steps.signum, "spectral"), ("gd", "max"), (steps.signum, "l1")])
def test_a_norm_that_no_word_has_is_refused(method, norm):
    with pytest.raises(vr.UsageError, match="norm"):
        rate(method, {"gamma": 0.01}, n=1, d=4, norm=norm)


@pytest.mark.slow
def test_a_trivial_bound_gets_a_warning():
    of_demo = rate("demo_sign", SMALL, d=4, G2=9, delta=0.5, **ALIKE)
    assert "the bound 6 that G2 gives" in of_demo.warning == of_demo.to_dict()["warning"]
    assert "never moves" in dict(rate("adam", SMALL, d=1, rounds=1000, **ONE).facts())["warning"]
    assert not rate(steps.signum, SMALL, d=1, **ONE).warning


@pytest.mark.slow
def test_a_run_on_a_hard_instance_comes_near_a_tight_floor():
    answer = rate(steps.normalised, {"gamma": 0.01}, **ONE)
    reached = float(dict(answer.facts())["floor"].rpartition("about ")[2])
    assert 0.7 < reached <= answer.floor


# --- words in a row --------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_clipping_and_sampling_commute():
    def clip(w, g):
        return vr.rescale(w, g, 0, 4)

    first = steps.of_gradients(lambda w, g, h: 2 * vr.mean(w, vr.sample(w, clip(w, g), 0.5)))
    second = steps.of_gradients(lambda w, g, h: 2 * vr.mean(w, clip(w, vr.sample(w, g, 0.5))))
    answers = [rate(method, {"gamma": 1e-3}, **APART) for method in (first, second)]
    assert answers[1].floor == pytest.approx(answers[0].floor, rel=0.01)
    assert confirm_rate(certificate_of(answers[1]), second)


def stated(condition):
    def step(s, w, h, t):
        m = h.beta * s.m + (1 - h.beta) * vr.grad(w, s.x)
        honest = vr.mean(w, m)
        result = vr.free(w, honest)
        condition(w, result - honest, m - vr.spread(w, honest))
        return steps.OwnMomentum(x=s.x - h.gamma * result, m=m)

    return Method("stated", step, steps.OwnMomentum, steps.Hyper)


@pytest.mark.slow
def test_a_robust_mean_may_be_stated_with_free_and_require():
    method = stated(lambda w, error, spread: vr.require(w, vr.sqnorm(w, spread), ">=", 2.5 * vr.sqnorm(w, 2 * error)))
    answer = rate(method, {"gamma": 0.01, "beta": 0.9}, **APART)
    assert answer.floor == pytest.approx(0.107, rel=5e-3)
    assert confirm_rate(certificate_of(answer), method)


@pytest.mark.slow
def test_a_vote_with_a_minus_is_no_majority_vote():
    against = steps.of_gradients(lambda w, g, h: vr.sign(w, -1 * vr.mean(w, vr.sign(w, g))))
    assert not rate(against, {"gamma": 1e-3}, d=1, **ALIKE).ok


# --- bounds that an instance once beat -------------------------------------------------------------------------------


@steps.in_rounds
def pushed(s, w, h, t):
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x) + 0.1 * vr.sign(w, vr.mean(w, x) - y)
        x = vr.spread(w, y)
    return steps.Local(x=x, y=y)


@pytest.mark.parametrize("H", [2, 40])
def test_a_contraction_takes_no_sign_since_its_steps_never_shrink(H):
    with pytest.raises(vr.Unsupported):
        vr.contraction(pushed, {"gamma": 0.05, "H": H}, mu=0.1, n=2, d=1)


@dataclass(frozen=True)
class HalfwayToFirst(vr.Operator):
    pools = True

    def apply(self, v):
        return (v.mean(axis=0) + v[0]) / 2

    def near(self, v):
        return v

    def each(self, a):
        yield 1.5 * ((a.v - a.v.mean) @ (a.v - a.v.mean)) - (a.u - a.v.mean) @ (a.u - a.v.mean)


@pytest.mark.slow
def test_a_pooled_result_keeps_no_deviation_of_its_argument():
    method = steps.of_gradients(lambda w, g, h: HalfwayToFirst()(w, g))
    answer = vr.rate(method, {"gamma": 0.5}, mu=0.9, n=2, zeta2_star=1)
    assert 0.5**2 <= answer.floor < np.inf  # with f_i = x^2/2 +- x, the run stops at -1/2


@pytest.mark.slow
def test_the_workers_draws_need_their_number_and_are_stated_in_expectation():
    method = steps.of_gradients(lambda w, g, h: vr.mean(w, vr.add_noise(w, g, 1)))
    with pytest.raises(vr.UsageError, match="number n of workers"):
        vr.rate(method, {"gamma": 0.1}, mu=0.9, d=1)
    answer = vr.rate(method, {"gamma": 0.1}, mu=0.9, d=1, n=4)
    assert answer.floor == pytest.approx(0.1**2 / 4 / (1 - 0.91**2), rel=0.02)
    assert "in expectation over the operators' draws" in str(answer)


@dataclass(frozen=True)
class Attacked(vr.Operator):
    repeats = False

    def apply(self, v):
        return v

    def near(self, v):
        return v

    def each(self, a):
        yield 0.25 - (a.u - a.v) @ (a.u - a.v)


@pytest.mark.slow
def test_an_attacker_sees_the_sample():
    method = steps.of_gradients(lambda w, g, h: vr.mean(w, vr.sample(w, g, 0.5)) + Attacked()(w, vr.mean(w, g) / 2))
    answer = vr.rate(method, {"gamma": 1}, mu=0.99, n=2, zeta2_star=1, sampled=1)
    assert 1 <= answer.floor < np.inf  # with f_i = x^2/2 +- x, the attacker copies the sampled worker's sign
    assert confirm_rate(certificate_of(answer), method)


@pytest.mark.slow
def test_an_adversarys_choices_pay_for_the_dimension():
    def direction(w, g, h):
        return vr.mean(w, g if vr.chance(w, 0.5) else g + vr.sign(w, g))

    answer = vr.rate(steps.of_gradients(direction), {"gamma": 0.1}, mu=0.5, n=1, d=100, coins="any")
    assert 100 * (0.1 / 1.9) ** 2 <= answer.floor < np.inf  # on x^2/2, tails alone give a cycle


@pytest.mark.slow
def test_a_sign_in_the_first_round_alone_states_the_dimension():
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        return steps.Model(x=s.x - h.gamma * (vr.sign(w, g) if t < 1 else g))

    answer = vr.rate(Method("first", step, steps.Model, steps.Hyper), {"gamma": 0.5}, mu=0.5, n=1, d=1)
    assert "the dimension is 1" in answer.assumptions


# --- Adam as people write it -----------------------------------------------------------------------------------------


class Moments(NamedTuple):
    x: vr.Shared
    m: vr.Shared
    v: vr.Shared


def adam_with(direction, momentum=lambda w, s, g, t: 0.9 * s.m + 0.1 * g, squares=None):
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        m = momentum(w, s, g, t)
        v = squares(w, s, g, t) if squares else 0.95 * s.v + vr.times(w, g, 0.05 * g)
        return Moments(x=s.x - h.gamma * direction(w, m, v, 1 - 0.9 ** (t + 1), 1 - 0.95 ** (t + 1)), m=m, v=v)

    return Method("my_adam", step, Moments, steps.Hyper)


def plain(w, m, v, a, b):
    return vr.divide(w, m, vr.sqrt(w, v) + 1e-8)


def adding(number):
    """Squares that store a number of t too."""
    return lambda w, s, g, t: 0.95 * s.v + 0.05 * vr.times(w, g, g) + number(t)


def counting(count, takes=lambda t: True, factor=lambda t: 1):
    """Adam that moves at the start of a round.  ``count`` gives the exponent of its bias correction."""

    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        if not takes(t):
            return s
        m, v = 0.9 * s.m + 0.1 * g, 0.95 * s.v + 0.05 * vr.times(w, g, g)
        if t % h.H != 0:
            return Moments(x=s.x, m=m, v=v)
        u = plain(w, m / (1 - 0.9 ** count(t)), v / (1 - 0.95 ** count(t)), 1, 1)
        return Moments(x=s.x - h.gamma * factor(t) * u, m=m, v=v)

    return Method("counting", step, Moments, steps.Hyper, rounds=lambda h: h.H)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "H", "reason"),
    [  # on a constant slope, runs of the first and the last kind beat the bound of Adam
        case("a number in every step", adam_with(plain, squares=adding(lambda t: 1)), 1, "first round only"),
        case("in every other", adam_with(plain, squares=adding(lambda t: 1 - t % 2)), 1, "first round only"),
        case("a count that stands", counting(lambda t: t - t + 1), 1, "running mean|same vector"),
        case("steps for squares", counting(lambda t: t + 1, lambda t: t % 2 == 0), 2, "not the usual one"),
        case("more squares later", counting(lambda t: (t + 2) // 2, lambda t: t % 2 == 0 or t > 6), 2, "alike"),
        case(
            "factors that cancel once",
            counting(lambda t: t + 1, factor=lambda t: (1 - 0.999 ** (t + 1)) / (1 - 0.999 ** (t + t + 1))),
            1,
            "not the usual one",
        ),
    ],
)
def test_what_is_adam_only_in_the_first_round_is_refused(method, H, reason):
    with pytest.raises(vr.Unsupported, match=reason):
        rate(method, {"gamma": 1e-3, "H": H}, d=1, **ONE)


@pytest.mark.slow
def test_a_correction_may_count_rounds():
    assert rate(counting(lambda t: (t + 2) // 2, lambda t: t % 2 == 0), {"gamma": 1e-3, "H": 2}, d=1, **ONE).ok


@pytest.mark.slow
def test_adam_without_eps_says_what_it_makes_of_a_zero_gradient():
    answer = rate("adam", {"gamma": 1e-3, "theta": 0.95, "eps": 0}, d=1, **ONE)
    assert "an entry 0/0 of a quotient counts as 0" in answer.assumptions


@pytest.mark.slow
@pytest.mark.parametrize(
    ("direction", "floor"),
    [
        case("plain", plain, 0.874),
        case("eps inside", lambda w, m, v, a, b: vr.divide(w, m, vr.sqrt(w, v + 1e-16)), 0.874),
        case("scaled twice", lambda w, m, v, a, b: vr.divide(w, 3 * m, 3 * vr.sqrt(w, v) + 1e-8), 0.874),
        case("PyTorch", lambda w, m, v, a, b: vr.divide(w, m, vr.sqrt(w, v) / b**0.5 + 1e-8) / a, 0.903),
        case("Kingma and Ba", lambda w, m, v, a, b: np.sqrt(b) / a * plain(w, m, v, a, b), 0.903),
    ],
)
def test_adam_is_recognised_in_its_usual_forms(direction, floor):
    assert rate(adam_with(direction), {"gamma": 1e-3}, d=1, **ONE).floor == pytest.approx(floor, rel=1e-3)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("one", "other", "is_corrected"),
    [
        (lambda w, v, b: vr.sqrt(w, v) + 0.5, lambda w, v, b: vr.sqrt(w, v + 0.25), False),
        (lambda w, v, b: vr.sqrt(w, v / b + 0.25), lambda w, v, b: vr.sqrt(w, (v + 0.25) / b), True),
    ],
)
def test_quotients_that_differ_in_the_place_of_eps_do_not_cancel(one, other, is_corrected):
    def direction(w, m, v, a, b):
        u, twin = (vr.divide(w, m / a if is_corrected else m, root(w, v, b)) for root in (one, other))
        return u + 1000 * (u - twin)

    assert rate(adam_with(direction), {"gamma": 1e-3}, d=1, **ONE).floor > 100


@pytest.mark.slow
def test_quotients_before_and_after_a_first_number_do_not_cancel():
    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        m, without = 0.9 * s.m + 0.1 * g, 0.95 * s.v + 0.05 * vr.times(w, g, g)
        v = without + 0.25 if t == 0 else without
        u, twin = (plain(w, m, squares, 1, 1) for squares in (v, without))
        return Moments(x=s.x - h.gamma * (u + 1000 * (u - twin)), m=m, v=v)

    assert rate(Method("first_number", step, Moments, steps.Hyper), {"gamma": 1e-3}, d=1, **ONE).bound(1) > 100


def quotient_in(answer):
    return next(one for one, _ in answer.proof.program.round.operators if isinstance(one, AdamQuotient))


@pytest.mark.slow
def test_an_eps_inside_the_correction_counts_as_in_the_first_step():
    def eps_of(direction):
        quotient = quotient_in(rate(adam_with(direction), {"gamma": 1e-3}, d=1, **ONE))
        return float(quotient.eps)

    assert eps_of(lambda w, m, v, a, b: vr.divide(w, m / a, vr.sqrt(w, v / b) + 1)) == 1
    assert 0.05**-0.5 <= eps_of(lambda w, m, v, a, b: b**0.5 / a * vr.divide(w, m, vr.sqrt(w, v) + 1)) < 4.5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "reason"),
    [
        case("half a correction", adam_with(lambda w, m, v, a, b: plain(w, m / a, v, a, b)), "not the usual one"),
        case("swapped", adam_with(lambda w, m, v, a, b: plain(w, m / b, v / a, a, b)), "not the usual one"),
        case("long memory", adam_with(plain, lambda w, s, g, t: 0.99 * s.m + 0.01 * g), r"beta\^2 < theta"),
        case("other vector", adam_with(plain, lambda w, s, g, t: 0.9 * s.m + vr.sign(w, g)), "same vector"),
        case("late change", adam_with(plain, lambda w, s, g, t: 0.9 * s.m + (g if t < 50 else 9 * g)), "same vector"),
        case("Adagrad", adam_with(plain, squares=lambda w, s, g, t: s.v + vr.times(w, g, g)), "running mean"),
        case("mixed", adam_with(plain, squares=lambda w, s, g, t: g + 0.9 * s.v + vr.times(w, g, g)), "running mean"),
        case("no root", adam_with(lambda w, m, v, a, b: vr.divide(w, m, 0 * vr.sqrt(w, v) + 1)), "multiplied by 0"),
        case("Yogi", "fedyogi", "sign of the squares"),
        case("averaged squares", "mt_dao", "mean of the squares"),
    ],
)
def test_what_only_looks_like_adam_is_refused(method, reason):
    with pytest.raises(vr.Unsupported, match=reason):
        rate(method, {"gamma": 1e-3}, d=1, **ONE)


@pytest.mark.slow
def test_weight_decay_is_refused_since_it_leaves_any_gradient():
    with pytest.raises(vr.Unsupported, match="weight decay"):
        rate("adam", {"gamma": 1e-3, "wd": 0.1}, d=1, **ONE)
    far = 1000  # the minimiser of (x - far)^2/2, where the run starts
    x, m, v = far, 0.0, 0.0
    for _ in range(3000):
        m, v = 0.9 * m + 0.1 * (x - far), 0.95 * v + 0.05 * (x - far) ** 2
        x -= 0.1 * (m / (v**0.5 + 1e-8) + 0.1 * x)
    assert x == pytest.approx(1 / 0.1)


@pytest.mark.slow
@pytest.mark.parametrize(("beta", "theta"), [(0.9, 0.95), (0.9, 0.999), (0.5, 0.3), (0, 0.9)])
@pytest.mark.parametrize("corrected", [0, 1])
def test_adams_own_steps_obey_what_the_proof_takes_of_them(beta, theta, corrected):
    hyper = {"gamma": 1e-3, "beta": beta, "theta": theta, "corrected": corrected, "eps": 1e-3}
    quotient = quotient_in(rate("adam", hyper, d=1, **ONE))
    rng = np.random.default_rng(0)
    m, v, a, z = np.zeros((4, 2000))
    growth = np.append(rng.uniform(0.7, 1.3, 1999), theta / beta if beta else 9)  # the last reaches the largest step
    noise = np.append(10 ** rng.uniform(-2, 1, 1999), 0)
    size = np.append(np.ones(1999), 1e30)
    for t in range(80):
        g = size * growth**t * (1 + noise * rng.normal(size=2000))
        m, v = beta * m + (1 - beta) * g, theta * v + (1 - theta) * g * g
        a, z = theta * a + (1 - theta) * g, np.sqrt(theta * z * z + theta * (1 - theta) * (g - a) ** 2)
        of_m, of_v = (1 - memory ** (t + 1) if corrected else 1 for memory in (beta, theta))
        u = m / of_m / (np.sqrt(v / of_v) + 1e-3)
        assert abs(u).max() <= quotient.most
        assert (u * m >= abs(m) * (1 - 1e-9) - float(quotient.bend) * z - abs(a - m) - 1e-3).all()
    assert corrected or abs(u[-1]) > 0.95 * quotient.most


@pytest.mark.slow
@SLOW
@pytest.mark.parametrize(
    ("gamma", "beta", "corrected", "floor"),
    [(1e-5, 0.999, 0, 0.197), (1e-7, 0.9999, 0, 0.105), (1e-7, 0.9999, 1, 0.108)],
)
def test_the_floor_of_adam_falls_as_its_memories_grow(gamma, beta, corrected, floor):
    hyper = {"gamma": gamma, "beta": beta, "theta": beta, "corrected": corrected}
    answer = rate("adam", hyper, d=1, rounds=10**11, **ONE)
    assert answer.floor == pytest.approx(floor, rel=0.02)
    assert "for every k >= 1" in confirm_rate(certificate_of(answer), "adam")
