"""The attack term by term, orders, and claims without points."""

import itertools
import math
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._attacks.faces.terms import take_turn
from verify_rates.checks._attacks.faces.terms import testable_faces as faces_of
from verify_rates.checks._attacks.points.arenas import NoisyWorkers
from verify_rates.checks._attacks.points.point_trials import candidates, tried
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_runs import signs
from verify_rates.checks._by_runs.parabolas import check_parabolas
from verify_rates.checks._by_runs.runs import NotApplicable
from verify_rates.checks.reports.witness import replay, stored
from verify_rates.cli import main
from verify_rates.errors import UsageError
from verify_rates.solvers.measures import distance
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._quadratic.parabolas import Parabolas, Run, sample, scout
from verify_rates.theory._quadratic.radius import radius_of
from verify_rates.theory._quadratic.spans import rounds_of_run
from verify_rates.theory._quadratic.transfer import quadratic
from verify_rates.theory._quadratic.two_group_moments import enclose
from verify_rates.theory.claims import claims

NO_SAMPLING = "F0/(gamma*N) + L*gamma*sigma2/(p*n) + L**2*gamma**2*H*sigma2 + L**2*gamma**2*H**2*zeta2_sup"
FEDAVG = vr.Claim(
    "mine.1",
    "FedAvg without its sampling term.",
    method="fedavg",
    measure="grad_norm",
    take="mean",
    bound=f"8*({NO_SAMPLING})",
    lets={"alpha": "1"},
    when=("gamma <= 1/(8*L*H)", "gamma <= p*n/(8*L*H)"),
    setting=vr.Setting(functions="smooth", noise=True, per_worker=True),
    source="derived",
)
GD = vr.Claim(
    "mine.2", "A rate.", method="gd", measure="function_gap", bound="O(L*V0/N)", lets={"gamma": "1/L"}, source="derived"
)


@pytest.mark.parametrize(
    "question", [lambda t: (t + 1) % 6 == 0, lambda t: (t < 17, t % 4 < 2), lambda t: t == 9, lambda t: t // 5]
)
def test_stretches_are_the_steps(question):
    rounds = [
        [answer for answer, times in r.stretches for _ in range(times)] * r.count for r in rounds_of_run(question, 50)
    ]
    assert list(itertools.chain(*rounds)) == [question(t) for t in range(50)]


def test_halves_agree_with_the_moments_of_one_hessian():
    method, problem = get_method("scaffold"), Parabolas(n=3, x0=2.0, sigma2=0.7, zeta2_star=1.3)
    offsets = np.repeat(problem.offsets(), problem.sizes)[:, None]
    known = quadratic("scaffold", gamma=0.1, H=3).moments(
        20, [1.0], 2.0, sigma2=0.7, n=3, offsets=offsets, measures=["distance"]
    )
    lower, _, _ = enclose(Run(method, method.hypers(gamma=0.1, H=3), problem, 20, distance, "mean"))
    assert lower == pytest.approx(known.means["distance"], rel=1e-12)


def test_a_shared_field_called_u_is_not_the_offset_of_the_gradients():
    method = get_method("co2")
    run = Run(method, method.hypers(gamma=0.1, H=3), Parabolas(n=2, low=0.25, x0=1.0, zeta2_star=1.0), 30, distance)
    assert enclose(run)[0] == pytest.approx(sample(run, 1, 0, 1e9).values[0, 0], rel=1e-12)


class WithMomenta(NamedTuple):
    x: vr.PerWorker
    u: vr.PerWorker


def test_a_field_of_the_workers_called_u_is_not_the_offset_of_the_gradients():
    def step(s, w, h, t):
        u = 0.5 * s.u + vr.grad(w, s.x)
        return WithMomenta(s.x - h.gamma * u, u)

    method = Method("with_momenta", step, WithMomenta, get_method("gd").hyper)
    moments = quadratic(method, gamma=0.1).moments(
        2, [1.0], 0.0, n=2, offsets=[[1.0], [-1.0]], measures=["consensus_error"]
    )
    assert moments.values["consensus_error"][-1] == pytest.approx((0.1 + 0.1 * (0.5 + 0.9)) ** 2)


def test_halves_with_coins_agree_with_a_sample():
    method, problem = get_method("fedavg"), Parabolas(n=3, low=0.3, x0=1.0, sigma2=0.7, zeta2_star=1.3)
    run = Run(method, method.hypers(gamma=0.2, H=3, p=0.5), problem, 9, distance)
    assert sample(run, 200_000, 0, 1e9).values.mean() == pytest.approx(enclose(run)[0], rel=0.02)


@pytest.mark.exhaustive
def test_the_missing_sampling_term_is_found_and_replays():
    found = attack(FEDAVG, points=30, explain=False)
    assert "zeta2_sup*L*gamma*H" in found.sentence
    assert replay(stored(FEDAVG.id, found.check.witness), FEDAVG).reproduced


@pytest.mark.exhaustive
def test_a_true_order_gets_its_constant():
    result = vr.check([GD])[GD.id]
    assert result.verdict is Verdict.CONSISTENT
    assert result.message.startswith("C must be at least 0.249")  # the worst case is N/(4*N + 2), on Huber's function


@pytest.mark.slow
def test_a_false_order_is_refuted_with_a_large_constant_only():
    false = replace(GD, bound="O(L*V0/N**2)")
    result = vr.check([false])[false.id]
    assert result.message.startswith("no C works")
    assert result.replay().reproduced
    small = {**result.witness, "point": {**result.witness["point"], "C": 1.0}}
    with pytest.raises(UsageError, match="at least 10000"):
        replay(stored(false.id, small), false)


@pytest.mark.exhaustive
def test_a_run_is_a_text():
    claim = replace(GD, bound="L*V0/N", runs=("quadratic(n=2, d=3)",))
    result = vr.check([claim])[claim.id]
    assert result.verdict is Verdict.CONSISTENT
    assert "chosen points: (problem = (name = quadratic, n = 2, d = 3), N = 200)" in result.message


def changed(claim_id, old, new):
    claim = claims()[claim_id]
    assert old in claim.bound
    return replace(claim, bound=claim.bound.replace(old, new))


def refutation_at_a_kink(claim):
    (face,) = [face for face in faces_of(claim) if face.name == "noise alone, with a kink"]
    return take_turn(face, 0, 4, []).refutation


@pytest.mark.parametrize("x", [-3.0, -0.7, -0.1, 0.4, 2.5])
def test_the_slope_at_a_knee_is_that_of_the_gap_and_of_the_run(x):
    problem = Parabolas(low=0.25, kinked=True, knee=0.5, box=2.0, outside=0.1, x0=x)
    gd = get_method("gd")
    after_a_step = sample(Run(gd, gd.hypers(gamma=0.5), problem, 1, distance), 1, 0, 1e6).values[0, 0]
    assert problem.slope(x) == pytest.approx((problem.gap(x + 1e-6) - problem.gap(x - 1e-6)) / 2e-6)
    assert after_a_step == pytest.approx((x - 0.5 * problem.slope(x)) ** 2)


def test_two_rows_stand_for_many_workers():
    method, problem = get_method("local_sgd"), Parabolas(n=1000, low=0.3, sigma2=1.0)
    run = Run(method, method.hypers(gamma=0.2, H=4), problem, 60, distance, "mean")
    assert scout(run).values.mean() == pytest.approx(enclose(run)[0], rel=0.15)


@pytest.mark.parametrize(
    ("name", "hyper", "options"),
    [
        ("local_sgd", {"gamma": 0.4, "H": 3}, {"kinked": True}),
        ("scaffold", {"gamma": 0.2, "H": 2}, {"zeta2_star": 2.0}),
        ("ef_sgd", {"gamma": 0.3}, {"sent": 0.5}),
        ("ef_sgd", {"gamma": 0.3}, {"scale": 0.2, "one_sided": True}),
    ],
)
def test_no_trial_leaves_the_radius(name, hyper, options):
    method, problem = get_method(name), Parabolas(n=3, low=0.3, x0=0.5, sigma2=1.0, box=1e9, **options)
    run = Run(method, method.hypers(**hyper), problem, 7, distance)
    reach = sample(run, 5000, 0, 1e9).reach
    assert reach <= radius_of(run) < 10 * reach


def test_gradients_of_a_strongly_convex_function_are_bounded_within_a_radius_only():
    claim = changed("li_2020.thm1", "sigma2/n", "sigma2/n**2")
    problem, point = Parabolas(n=100, sigma2=1.0, radius=1.0), {"H": 1, "N": 50}
    assert outcome(check_parabolas(claim, problem, point)) is Verdict.REFUTED
    with pytest.raises(NotApplicable, match="may leave the radius"):
        check_parabolas(claim, replace(problem, radius=0.5), point)
    with pytest.raises(NotApplicable, match="G2 is not known"):
        check_parabolas(claim, replace(problem, radius=math.inf), point)


@pytest.mark.parametrize(
    ("measure", "never_negative"),
    [
        (lambda s, w, h: 2 * w.gap(s.x) + w.sqnorm(s.x - w.optimum()) / 3, True),
        (lambda s, w, h: w.inner(s.x, w.optimum()) ** 2, True),
        (lambda s, w, h: w.gap(s.x) - w.sqnorm(s.x), False),
        (lambda s, w, h: w.gap(s.x) + np.float64(-1) * w.sqnorm(s.x), False),
        (lambda s, w, h: w.gap(s.x) + w.inner(s.x, w.optimum()), False),
        (lambda s, w, h: -1 + w.gap(s.x), False),
    ],
)
def test_only_sums_of_squares_are_never_negative(measure, never_negative):
    gd = get_method("gd")
    assert signs.never_negative(measure, gd, gd.hypers(gamma=1), 1, 1.0) is never_negative


@pytest.mark.exhaustive
def test_a_one_sided_compressor_shows_that_its_error_does_not_fall_with_the_workers():
    claim = changed("deco.5", "2*(1-delta)*sigma2/delta", "2*(1-delta)*sigma2/delta/n")
    witness = refutation_at_a_kink(claim).witness
    assert witness["point"]["problem"]["one_sided"]
    assert replay(stored(claim.id, witness), claim).reproduced


@pytest.mark.exhaustive
def test_a_wrong_power_of_H_is_found_in_long_rounds():
    claim = changed("wang_2021.thm1", "4*H*gamma**2*L*sigma2", "4*gamma**2*L*sigma2")
    witness = refutation_at_a_kink(claim).witness
    assert witness["point"]["H"] > 256
    assert replay(stored(claim.id, witness), claim).reproduced


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("claim_id", "drift"),
    [
        ("khaled_2020.thm2", "4*gamma**2*L*(H-1)*sigma2"),
        pytest.param("khaled_2020.thm5", "16*gamma**2*L*(H-1)**2", marks=pytest.mark.slow),
    ],
    ids=["one function", "different functions"],
)
def test_a_noisy_worst_case_of_several_workers_finds_a_dropped_drift(claim_id, drift):
    claim = changed(claim_id, drift, "0")
    arena, front = NoisyWorkers(claim), Front("", "")
    checks = (tried(arena, front, point) for point in itertools.islice(candidates(arena.domain, front, 0), 1))
    witness = next(filter(None, checks)).witness
    assert witness["point"]["n"] > 1
    assert replay(stored(claim.id, witness), claim).reproduced


@pytest.mark.exhaustive
def test_an_attack_says_which_terms_were_ever_the_largest():
    found = attack(changed("rates.55", "gamma**2*sigma2/n", "gamma**2*sigma2/n + gamma**2*sigma2/(9*n)"), points=6)
    assert not found.beaten
    assert "gamma**2*sigma2/n (0.9)" in found.sentence
    assert "never the largest, so not tested: gamma**2*sigma2/(9*n)" in found.sentence


@pytest.mark.exhaustive
def test_a_new_theorem_is_checked_as_it_is_written_and_refuted_without_a_term(tmp_path):
    path = tmp_path / "sampled.py"
    command = ["check", "--from", str(path), "--jobs", "1"]
    assert "check --from" in CliRunner().invoke(main, ["new", "--theorem", str(path)]).output
    true = CliRunner().invoke(main, command)
    assert true.exit_code == 0
    assert "C must be at least 1." in " ".join(true.output.split())

    path.write_text(path.read_text().replace(" + L*gamma*H*(1-p)*zeta2_sup/(p*n)", ""))
    false = CliRunner().invoke(main, command)
    assert false.exit_code == 1
    assert "no C works" in " ".join(false.output.split())
