"""A refutation is certain, and a pass says what it is worth."""

import io
import math
from contextlib import redirect_stdout
from random import Random

import numpy as np
import pytest
import theorem_traps as traps

import verify_rates as vr
from verify_rates import norm, sq
from verify_rates.checks._theorem_functions.answer import explain, judge
from verify_rates.checks._theorem_functions.execution.trial import Sides, Statement
from verify_rates.checks._theorem_functions.search.confirmation import confirm
from verify_rates.checks._theorem_functions.search.findings import WHOLE, Finding
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch, note
from verify_rates.checks._theorem_functions.search.long_runs import LongRuns
from verify_rates.checks._theorem_functions.search.orders import Ray
from verify_rates.checks._theorem_functions.search.runner import Runner
from verify_rates.checks._theorem_functions.search.samples import bound_mean
from verify_rates.checks._theorem_functions.source import is_users

pytestmark = pytest.mark.slow


def checked(function, seconds=0.2, **options):
    return vr.check([vr.theorem(function, seconds=seconds)], jobs=1, **options)


def confirmed(function, name="it", case=None):
    return confirm(Runner(vr.theorem(function)), case or {}, name, seed=0)


@pytest.mark.thinned(4)
@pytest.mark.parametrize("seconds", [0.2, pytest.param(4, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("name", [name for name in vars(traps) if name.startswith("true_")])
def test_a_true_statement_is_never_refuted_and_never_grows(name, seconds):
    report = checked(getattr(traps, name), seconds)
    assert not report.errors and not report.mistakes
    assert [result.claim.id for result in report if result.witness or "keeps growing" in result.message] == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("function", [traps.false_only_for_many_workers, traps.false_only_in_long_runs])
def test_a_fault_of_large_sizes_is_refuted(function):
    assert vr.check([function], jobs=1).counts["refuted"] == 1


@pytest.mark.parametrize(
    ("function", "name", "case"),
    [
        (traps.true_gossip, "contraction", {"n": 1, "W": 0.5000132467532468, ("x", 0): 1, ("x", 1): -1000}),
        (traps.true_cancellation_in_doubles, "a root", {"n": 1, "x": 1}),
        (traps.true_cancellation_in_doubles, "a Laplacian", {"n": 2, "x": 1}),
        (traps.true_cancellation_in_doubles, "a root", {"n": 7999, "x": 1}),
        (traps.true_normalised_step, "it stays", {"x": 1}),
        (
            traps.true_pl_with_corners,
            "PL",
            {
                ("f.centre", 1): 1,
                ("f.corner", 0): 8,
                "f.corner": 4,
                "f.bends": 1,
                "f.bend0": 0,
                "f.width0": 4,
                "x": 0.99,
            },
        ),
    ],
)
def test_a_case_that_only_seems_to_break_a_statement_is_not_confirmed(function, name, case):
    keys = [(key, ()) if isinstance(key, str) else (key[0], key[1:]) for key in case]
    assert confirmed(function, name, dict(zip(keys, case.values(), strict=True))) is None


def test_an_estimated_supremum_is_named_as_a_premise():
    found = confirmed(traps.true_supremum_on_a_ridge, "a value is at most the supremum", {("x", ()): 1})
    assert "only estimated" in found.doubt


@pytest.mark.parametrize("coupled", [False, True])
@pytest.mark.parametrize(("size", "expected"), [(sq, 2), (norm, 2**0.5), (np.linalg.norm, 2**0.5)])
def test_the_supremum_of_a_difference_of_gradients_is_exact(size, expected, coupled):
    def hubers(let):
        f, g = let.functions("f", 2, 2, smooth=1, lipschitz=10, coupled=coupled)
        let.claim("it", 3, let.sup(lambda x: size(f.grad(x) - g.grad(x)), 2))

    found = confirmed(hubers, case={("f.centre", (1,)): 1, (".axes", ()): 2})
    assert (found.doubt, found.sides.right) == ("", pytest.approx(expected))


def test_samples_refute_only_what_cannot_be_negative():
    def walk(let):
        total, means = 0, []
        for _ in range(12):
            total += sq(1 + let.sample(2))
            means.append(let.E(total))
        let.claim("it", min(means) / 2, 0.4)

    assert confirmed(walk).doubt == ""
    assert "samples only" in confirmed(traps.true_doubling_bet, "a fair game").doubt
    assert "samples only" in confirmed(traps.true_rare_branch, "one outcome pays for all").doubt
    assert "samples only" in confirmed(traps.true_rare_assumption, "it follows", {("x", ()): 4}).doubt
    assert "samples only" in confirmed(traps.true_difference_of_means, "a mean with a minus").doubt


def test_the_bound_on_a_mean_keeps_its_level():
    rng = np.random.default_rng(0)
    bounds = np.array([bound_mean(rng.exponential(size=100), level=0.05) for _ in range(100)])
    assert np.mean(bounds > 1) <= 0.05 and np.median(bounds) > 0.6


def test_everyday_numpy_runs_with_many_digits():
    def idioms(let):
        a, x, A = let.real("a") * 1.5, let.vector("x", 2) + np.array([1, 2]), let.matrix("A", 2, 1, 2)
        numbers = [np.linalg.norm(A, 2), float(x @ x), math.ceil(a), a % 2, math.log(a, 2), x.std(), np.log1p(a)]
        arrays = [np.linalg.eigh(A)[0], np.clip(x, -a, a), np.tanh(x), x.astype(float), np.median(A, axis=0)]
        let.claim("it", sum(numbers) + sq(sum(arrays) + np.zeros(2, float) + np.sign(x)), 1)

    assert confirmed(idioms).doubt == ""
    assert "float" not in globals() and type(np) is type(math) is type(pytest)


def test_a_step_size_that_does_not_exist_is_flagged_but_not_refuted():
    def too_good(let):
        eta = let.exists("eta", at_most=1)
        let.claim("it", 1 / eta + 9 * eta, 5)

    found = confirmed(too_good)
    assert found.sides.left == pytest.approx(6) and "some values of eta" in found.doubt
    assert confirmed(traps.true_step_size_exists, "a balance") is None


def test_a_statement_before_exists_can_be_refuted(capsys):
    def early(let):
        let.claim("before", let.E(let.sample(2)), 0.25)
        let.claim("after", 2, let.exists("eta", at_most=1))

    before, after = checked(early)
    assert before.replay().reproduced and "some values of eta" in after.message
    with pytest.raises(SystemExit, match="0"):
        exec(before.script(), {"__name__": "__main__"})
    assert "before fails" in capsys.readouterr().out


def test_a_mean_carries_the_value_of_exists_to_other_outcomes():
    def hidden(let):
        coin = let.sample(2)
        mean = let.E(let.exists("eta", at_most=1) if coin else 0)
        if not coin:
            let.claim("it", mean, 0.1)

    assert confirmed(hidden) is None


def test_a_growing_constant_is_inconclusive_and_has_a_plot():
    def wrong_order(let):
        T = let.integer("T")
        let.order("it", 1 / T, 1 / T**2, over="T")

    report = checked(wrong_order, seconds=2)
    (result,) = report
    assert result.verdict.value == "inconclusive" and result.looks_false and "Family   T = " in str(report)
    assert result.plot().axes[0].get_xlabel() == "T"


def test_a_weak_search_gives_no_pass():
    def weak(let):
        n, x = let.integer("n", 1, 9), let.real("x")
        let.claim("loose", x, 1000 * x)
        let.order("huge", 1e8 * x, x, over="x")
        let.claim("idle", x, [x, x**2])
        if n == 1:
            let.claim("alone", x, x)
        let.claim("never finite", x, math.inf)

    report = checked(weak, seconds=1)
    reasons = ["only 0.001 times", "exceed 1e+08", "term 2 never mattered", "no case with n > 1", "only 0 cases"]
    for result, reason in zip(report, reasons, strict=True):
        assert reason in result.message
        assert (result.verdict.value == "consistent") == (result.claim.id == "weak.idle")
    assert "Constant about 1e+08" in str(report) and "looks false" not in report.details()


def test_unstable_first_steps_give_no_pass_and_no_accusation():
    def unstable_start(let):
        T, x = let.integer("T"), 1
        for t in range(1, T + 1):
            x *= 1 - 16 * t**-0.6
        let.order("it", x**2, T**-0.6, over="T")

    report = checked(unstable_start, seconds=1)
    (result,) = report
    assert result.verdict.value == "inconclusive" and result.tightness > 1e6 and not result.looks_false
    assert "needs a very large constant" in str(report) and "false" not in report.details()


@pytest.mark.parametrize(("floor", "grows"), [(0, False), (1, True)])
def test_a_slow_start_is_told_from_a_floor(floor, grows):
    def decay(let):
        T = let.integer("T")
        let.order("it", floor + 1 / (1 + (T**0.5 / 200 if not floor else T)), T**-0.5, over="T")

    runner = Runner(vr.theorem(decay))
    runs, findings = [runner.attempt({("T", ()): T - 1}, 10_000) for T in (16, 64, 256, 1024, 4096)], {}
    note(findings, runs[0])
    ray = Ray(LocalSearch(runner, findings, "it", Random(0), seconds=1), runs)
    assert min(ray.exponents) > 0.3 and ray.grows_steadily == grows and ray.is_gathering_speed != grows


def test_an_excess_from_an_unseen_outcome_is_measured_exactly():
    def rare(let):
        let.claim("it", 2, 1 + let.E(30_000 * let.sample(2, p=[1 - 1e-4, 1e-4])))

    runner, findings = Runner(vr.theorem(rare)), {}
    samples = runner.run({}, 1000, 0, seeds=(1, 2))
    note(findings, samples)
    LocalSearch(runner, findings, "it", Random(0), seconds=1).record(samples)
    assert samples.worst("it").ratio == 2 and findings["it"].reach(WHOLE) == pytest.approx(0.5)


@pytest.mark.parametrize(
    ("ratio", "verdict", "words"),
    [
        (2, "inconclusive", "could not be confirmed"),
        (1.2, "consistent", "no excess was confirmed"),
        (0.4, "consistent", "without any one of terms 1, 2"),
    ],
)
def test_samples_say_only_what_they_show(ratio, verdict, words):
    statement = Statement("it", None, False, "", 1)
    finding = Finding(statement, cases=100, estimated={WHOLE: ratio}, terms=2, has_positive_bound=True)
    assert judge(finding).value == verdict and words in explain(finding)


def test_a_bound_that_was_exceeded_at_both_precisions_gives_no_pass():
    finding = Finding(Statement("it", None, False, "", 1), cases=100, needed={WHOLE: 1.5})
    assert "could not be confirmed" in finding.weakness


def test_the_answer_reports_what_was_typed():
    def renamed(adversary):
        real, assume = adversary.real, adversary.assume
        limit = real("limit", at_most=2)
        assume(limit > 1)
        steps = [adversary.real("step", at_most=limit * k) for k in (1, 2)]
        adversary.claim("it", steps[0], 3)
        adversary.claim("it", steps[1], 1)

    report = checked(renamed)
    text = " ".join(report.details().split())
    assert "Assumed limit <= 2; limit > 1; step <= limit*k" in text
    assert report.results[0].claim.statement == "steps[0] <= 3 and steps[1] <= 1"
    assert "step (at its first use) = " in text


def test_a_slip_at_one_step_is_told_from_a_fault_at_all_sizes():
    def two_faults(let):
        T = let.integer("T")
        let.claim("slip", 2, T)
        let.claim("fault", T + 1, T)

    slip, fault = checked(two_faults)
    assert "but one may exist" in slip.counterexample and "Larger: at T = 4" in fault.counterexample


def divides_by_zero(let):
    let.claim("it", 0, 1 / (let.integer("n") - 1))


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (traps.false_with_a_slip_for_several_workers, r"line \d+ of theorem_traps.py fails at n = \d+: ValueError"),
        (divides_by_zero, "fails at n = 1: ZeroDivisionError"),
        (lambda let: let.claim("it", np.random.default_rng(0).normal(), 0), "draws random numbers"),
        (lambda let: let.assume(let.real("x") < 0), "no case reached a statement .the assumption in line"),
        (lambda let: let.order("it", 1, let.integer("T"), over="N"), "unknown choice in `over` 'N'"),
        (lambda let: let.claim("it", let.vector("x", 2), 1), "must be one number"),
        (lambda let: let.real("x") + let.integer("x"), "choices of two kinds"),
        (lambda let: let.E(let.sample(2), given=let.sample(2)), "what let.now.. has returned"),
        (lambda let: let.assume(x > 0 for x in let.vector("x", 2)), "true or false"),
        (lambda let: let.assume("eta <= 1/L"), "true or false"),
        (lambda let: let.functions("f", 2, 1, smooth=True), "smooth takes a constant"),
        (lambda let: let.functions("f", 2, 1, strongly=[1, 2, 3]), "one for each function"),
        (lambda let: let.functions("f", 2, 1, convex=let.real("mu")), "goes into `strongly`"),
        (lambda let: let.noise("xi", (2, 2), 1), "one dimension and one variance"),
        (lambda let: let.noise("xi", 1, -1), "variance of at least 0"),
        (lambda let: let.order("it", 1, let.vector("x - y", 1), over=["x - z"]), "unknown choice in `over` 'x - z'"),
        (lambda let: let.claim("it", 1 / let.E(let.sample(2)), 2), "no case reached .*a division by let.E"),
        (lambda let: let.function("f", 1, 1), "let has no 'function'; it has E, arrivals"),
        (lambda let: let.real("x", 0, 1), r"do not fit let.real\(name, above=, at_least=, below=, at_most=\)"),
        (lambda let: let.claim("it", None, 1), "must be one number"),
        (lambda let: let.claim("two\nlines", 0, 1), "a line of text"),
        (lambda let: let.sample([1, 2]), "a number of indices"),
        (lambda let: let.claim("it", let.exists("eta", at_most=-1), 0), "no eta lies within its limits"),
        (lambda let: let.sample(2) and let.E(1), r"must reach the let.E in line \d+"),
        (lambda let, T: None, "one required argument"),
    ],
)
def test_a_mistake_is_one_sentence(function, message):
    with pytest.raises(vr.UsageError, match=message):
        checked(function)


def test_an_overflow_only_drops_its_case():
    runner = Runner(vr.theorem(lambda let: let.claim("it", 1, math.exp(let.real("x")))))
    assert runner.attempt({("x", ()): 1e6}, limit=100) is None
    assert runner.dropped == {"a number overflows": 1}


def test_an_infinite_limit_is_no_limit():
    def unlimited(let):
        let.claim("it", let.real("x", at_most=math.inf) + let.integer("n", 1, math.inf), 9)

    assert checked(unlimited).counts["refuted"] == 1


def test_a_script_copies_data_exactly_or_is_refused():
    missing, empty, sides = math.nan, np.zeros((0, 2)), Sides(2, 1, (), 0)

    def with_data(let):
        let.claim("Encoding: λ", empty.shape[1] + math.isnan(missing), 2)

    def with_a_named_tuple(let):
        let.claim("it", sides.left, 1)

    script, screen = checked(with_data).results[0].script(), io.TextIOWrapper(io.BytesIO(), "ascii")
    with pytest.raises(SystemExit, match="0"), redirect_stdout(screen):
        exec(script.encode(), {"__name__": "__main__"})
    screen.seek(0)
    assert "the left side is 3, the bound 2" in screen.read()
    with pytest.raises(vr.Unsupported, match="no Sides"):
        checked(with_a_named_tuple).results[0].script()


def test_a_wrong_linear_factor_is_refuted_before_both_sides_sink_into_rounding():
    def too_fast(let):
        T, q = let.integer("T"), let.real("q", at_least=0.8, at_most=0.8)
        let.claim("it", q**T, 1e7 * (0.9 * q) ** T)  # false from T = 153, and below 1e-20 from T = 207

    runner, findings = Runner(vr.theorem(too_fast)), {}
    note(findings, runner.attempt({}, limit=100))
    LongRuns(LocalSearch(runner, findings, "it", Random(0), seconds=1), "T")._double({}, steps=16)
    assert findings["it"].is_refuted


def orders_and_subsets(let):
    n = let.integer("n", 2, 3)
    order = let.sample(n, n)
    let.equal("true", [let.E(order[0] > order[1]), let.E(0 in let.subset(n, 2))], [1 / 2, 2 / n])
    let.equal("false", order, sorted(order))


def graphs(let):
    n = let.integer("n", 1, 5)
    A, B = let.graph("A", n), let.graph("B", n, directed=True)
    reachable = min(np.linalg.matrix_power(M + np.eye(n), n).min() for M in (A, B))
    let.claim("true", 1 + sq(A - A.T) + np.trace(A + B), reachable)
    let.equal("false", B, B.T)


def arrivals(let):
    n = let.integer("n", 1, 4)
    tau, started = let.integer("tau", n - 1), [0] * n
    for t, (worker, delay) in enumerate(let.arrivals("who", n, 8, tau)):
        let.claim("true", t - min(started) + 100 * abs(t - delay - started[worker]), tau)
        let.claim("false", delay, n - 1)
        started[worker] = t + 1


def constraints(let):
    box, (f,) = let.box("X", 2, coupled=True), let.functions("f", 1, 2, smooth=1, coupled=True)
    y = let.vector("y", 2)
    x, best = box.project(y), box.argmin(f)
    let.claim("true", f(best), f(x))
    let.claim("true", sq(x - best) + sq(x - y), sq(y - best))
    let.claim("true", y @ box.lmo(y), y @ x)
    let.claim("true", sq(box.project(np.array([y, best])) - [x, best]), 1e-9 * sq(y))
    let.equal("false", f(best), f.min)


def two_blocks(let):
    a, h = let.functions("f", 2, 1, smooth=1, convex=True)
    B, mu, x, y = let.matrix("B", 1, -1, 1), let.real("mu"), let.vector("x", 1), let.vector("y", 1)
    value, largest = (a(x) + x @ B @ v - h(v) - mu * sq(v) / 2 for v in (y, h.prox(B @ x / mu, 1 / mu)))
    let.claim("true", value, largest)
    let.claim("false", value, a(x))


@pytest.mark.parametrize("function", [orders_and_subsets, graphs, arrivals, constraints, two_blocks])
def test_a_choice_keeps_its_promise_and_no_more(function, capsys):
    true, false = checked(function, seconds=0.8)
    assert not true.looks_false and false.replay().reproduced
    with pytest.raises(SystemExit, match="0"):
        exec(false.script(), {"__name__": "__main__"})
    assert "false fails" in capsys.readouterr().out


def test_alternating_choices_are_written_shortly():
    from verify_rates.checks._theorem_functions.execution.values import write_choices

    assert write_choices({f"a[{i}]": i % 2 for i in range(100)})[1] == "a[1] = a[3] = ... = a[99] = 1"
    assert "..." not in write_choices({f"a[{i}]": int(i == 4) for i in range(9)})[0]


def test_a_short_answer_keeps_all_its_assumptions(monkeypatch):
    assumptions = [f"assumption {number} {'is long ' * 7}" for number in range(30)]
    report = checked(lambda let: let.claim("it", let.real("eta", at_most=4), 1))
    monkeypatch.setattr("verify_rates.checks._theorem_functions.answer.Answer.assumptions", assumptions)
    assert str(report).count("is long " * 6) == 30


@pytest.mark.parametrize(("folder", "is_own"), [("site-packages", False), ("paper", True)])
def test_a_library_of_another_environment_is_not_the_users_code(folder, is_own, tmp_path):
    def helper():
        pass

    helper.__code__ = helper.__code__.replace(co_filename=str(tmp_path / folder / "helper.py"))
    assert is_users(helper) == is_own
