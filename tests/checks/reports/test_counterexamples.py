"""A counterexample is written out, its script needs NumPy alone, and its witness replays without the claim."""

import json
import subprocess
import sys
from dataclasses import replace
from typing import NamedTuple

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.checks.reports._counterexamples import text_and_script
from verify_rates.checks.reports.witness import stored_with_claim
from verify_rates.cli import main
from verify_rates.solvers.method import REGISTRY

WITHOUT_US = "import runpy, sys; sys.modules['verify_rates'] = sys.modules['scipy'] = None; runpy.run_path(sys.argv[1])"
TERMS = "F0/(gamma*N) + L*gamma*sigma2/n + L**2*gamma**2*(sigma2/delta + zeta2_sup/delta**2)"
NOISY = vr.Setting(functions="smooth", compressor="contractive", noise=True, per_worker=True)
LOGISTIC = {"name": "logistic", "data": "breast_cancer", "n": 2, "lam": 0.1}


def claim(method, bound, measure="distance", **more):
    return vr.Claim(
        "mine.1", "A bound.\nprint('never')", method, measure=measure, bound=bound, source="a draft", **more
    )


def rate(method, terms, condition):
    return claim(method, f"O({terms})", "grad_norm", take="mean", when=(condition,), setting=NOISY)


def on_run(method, problem, setting=None, take="last", **letters):
    run = {"problem": problem, "gamma": 0.3, "N": 6, **letters}
    return claim(method, "1e-6*V0", "function_gap", take=take, runs=(run,), setting=setting or vr.Setting())


def worst(method, setting=None, take="last", measure="distance", **letters):
    grid = ({"L": 1, "mu": 0.1, "gamma": 0.5, "N": 2, **letters},)
    return claim(method, "0.001*V0", measure, take=take, grid=grid, setting=setting or vr.Setting())


def quadratic(**options):
    return {"name": "quadratic", "n": 2, "d": 3, **options}


CLAIMS = {
    "a divergent parabola": rate("dd_ef_sgd", TERMS, "gamma <= delta/(10*L)"),
    "two parabolas": claim("local_sgd", "V0", when=("gamma <= 1/L", "H == 2"), setting=vr.Setting(noise=True)),
    "a worst case": worst("gd", vr.Setting(n=1), measure="function_gap"),
    "compression": worst("ef_sgd", vr.Setting(compressor="contractive", shared_minimiser=True), "mean", delta=0.5),
    "a coin": worst("scaffnew", vr.Setting(shared_minimiser=True), p=0.5, N=1),
    "gossip": worst("gossip_sgd", vr.Setting(one_matrix=True), "best", rho=0.25, zeta2_star=1),
    "noise": worst("gd", vr.Setting(n=2, noise=True, shared_minimiser=True), sigma2=1),
    "huber": on_run("gd", {"name": "huber", "d": 2}, take="average_iterate"),
    "waves": on_run("gd", {"name": "one_minus_cos"}, vr.Setting(functions="smooth"), "best"),
    "top-k": on_run("ef_sgd", quadratic(), vr.Setting(compressor="contractive"), compressor="topk:1"),
    "rand-k": on_run(
        "ef_sgd", quadratic(sigma2=0.1), vr.Setting(compressor="contractive", noise=True), compressor="randk:2"
    ),
    "a ring": on_run("gossip_sgd", quadratic(n=4, zeta2_star=1), topology="ring"),
    "real data": on_run("local_sgd", LOGISTIC, H=2, take="mean"),
    "batches": on_run("gd", LOGISTIC | {"batch": 4}, vr.Setting(noise=True), N=2, seeds=8),
}
CATALOGUE = [
    "co2.3",
    "dpsgd.3",
    "gorbunov_2020.diana.longer",
    "lupa.1",
    "lupa.1.available",
    "tmm.docstring",
    "km.docstring",
    "scaffnew.1.longer",
    "slowmo.1",
]


def refuted(what):
    (result,) = vr.check([what], jobs=1)
    assert result.verdict.value == "refuted"
    return result


def ran(script, folder):
    (folder / "script.py").write_text(script)
    return subprocess.run([sys.executable, "-c", WITHOUT_US, folder / "script.py"], capture_output=True, text=True)


@pytest.mark.thinned(11)
@pytest.mark.exhaustive(in_ci=["a ring", "huber", "real data"])
@pytest.mark.parametrize(
    "what",
    [
        *(
            pytest.param(what, id=name, marks=[pytest.mark.slow] * (k > 3))
            for k, (name, what) in enumerate(CLAIMS.items())
        ),
        *(pytest.param(name, marks=pytest.mark.slow) for name in CATALOGUE),
    ],
)
def test_the_script_reaches_the_value_of_the_witness(what, tmp_path):
    result = refuted(what)
    assert result.counterexample.startswith("Take ")
    done = ran(result.script(), tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    left, bound = (float(done.stdout.split(words)[1].split()[0].rstrip(",.")) for words in ("side is", "bound is"))
    assert left > bound and "never" not in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("h.gamma", "0.9 * h.gamma"), ("(0.1, 1.0, np", "(0.1, 0.11, np")])
def test_a_script_fails_for_another_method_or_class(old, new, tmp_path):
    script = refuted(worst("gd", vr.Setting(n=1), gamma=1.9)).script()
    assert old in script
    assert ran(script.replace(old, new), tmp_path).returncode == 1


@pytest.mark.exhaustive
def test_the_counterexample_reads_as_in_a_review():
    assert refuted(CLAIMS["a divergent parabola"]).counterexample.startswith(
        "Take one worker with f(x) = 0.5 x^2, and x0 = 1. Run dd_ef_sgd with gamma = 0.1, tau = 20. After "
    )


def test_a_witness_without_a_run_has_no_script():
    result = refuted("zen.4")
    assert result.counterexample == ""
    with pytest.raises(vr.Unsupported, match="no run of a step function"):
        result.script()


@pytest.mark.exhaustive
def test_the_page_gives_the_family_and_the_missing_term(tmp_path):
    wrong = rate("ef_sgd", TERMS.replace("delta**2", "delta"), "gamma <= delta/(10*L)")
    report = vr.check([replace(CLAIMS["a worst case"], id="mine.0", bound="V0"), wrong], jobs=1)
    page = vr.write_html(report, tmp_path / "report.html").read_text()
    opening = page[page.index("<h1>") : page.index("<nav>")]
    assert "mine.1: refuted; no C works: the left side outgrows the bound as delta falls." in opening
    assert opening.index("mine.1: ") < opening.index("mine.0: ")
    for words in ("No constant works: with <math>", "lacks a term of about <math>", "Take two", "counterexample.py"):
        assert words in page
    for dialect in ("kinked", " x1", "derived", "NOT AS"):
        assert dialect not in report.details()


class State(NamedTuple):
    x: vr.PerWorker
    q: vr.PerWorkerQueue


class Hyper(NamedTuple):
    gamma: float
    H: int = 2
    tau: int = 1


@pytest.fixture
def witness_of_a_notebook(tmp_path):
    """The file of a witness whose claim and method are gone."""

    @vr.method(state=State, hyper=Hyper)
    def late_local(s, w, h, t):
        q, g = vr.delay(w, s.q, vr.grad(w, s.x))
        x = s.x - h.gamma * g
        return State(x=vr.spread(w, vr.mean(w, x)) if (t + 1) % h.H == 0 else x, q=q)

    result = refuted(replace(worst(late_local, vr.Setting(shared_minimiser=True), N=4, H=2, tau=1), id="gone.1"))
    assert ran(result.script(), tmp_path).returncode == 0
    file = tmp_path / "witness.json"
    file.write_text(json.dumps(stored_with_claim(result.claim, result.witness)))
    del REGISTRY["late_local"]
    yield file
    REGISTRY.pop("late_local", None)


@pytest.mark.slow
def test_the_witness_of_a_notebook_replays_alone(witness_of_a_notebook):
    done = CliRunner().invoke(main, ["replay", str(witness_of_a_notebook)])
    assert done.exit_code == 0, done.output
    assert "this file states: distance (last) of late_local <= 0.001*V0" in done.output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"), [('"mean"', '"__class__"'), ('"sub"', '"add"'), ('"paths"', '"other"'), ("0.001*V0", "9*V0")]
)
def test_a_changed_claim_in_a_witness_is_refused(witness_of_a_notebook, old, new):
    text = witness_of_a_notebook.read_text()
    assert old in text
    witness_of_a_notebook.write_text(text.replace(old, new))
    assert CliRunner().invoke(main, ["replay", str(witness_of_a_notebook)]).exit_code == 2


def test_a_script_that_cannot_be_written_is_named_and_an_earlier_one_goes(tmp_path):
    (tmp_path / "zen.4.counterexample.py").write_text("print('of an earlier run')")
    done = CliRunner().invoke(main, ["check", "zen.4", "--jobs", "1", "--witness-dir", str(tmp_path)])
    assert "Not written: a script for zen.4: its witness is no run" in done.output
    assert [path.name for path in tmp_path.iterdir()] == ["zen.4.json"]


FALSE_CLAIM = """
import verify_rates as vr

POINT = {"L": 1, "gamma": 1, "N": 1}
FALSE = vr.Claim("alone.1", "No.", method="gd", measure="function_gap", bound="V0/100", grid=(POINT,), source="me")
"""


@pytest.mark.exhaustive
def test_a_witness_that_states_its_claim_is_replayed_without_the_file(tmp_path):
    (tmp_path / "alone.py").write_text(FALSE_CLAIM)
    program = [sys.executable, "-m", "verify_rates.cli"]
    check = [*program, "check", "--from", "alone.py", "--jobs", "1", "--witness-dir", "."]
    told = subprocess.run(check, cwd=tmp_path, capture_output=True, text=True).stderr
    assert "replay it with: verify-rates replay alone.1.json\n" in told
    assert subprocess.run([*program, "replay", "alone.1.json"], cwd=tmp_path, capture_output=True).returncode == 0


@pytest.mark.slow
def test_a_long_script_says_so_before_it_runs(monkeypatch, tmp_path):
    result = refuted(CLAIMS["a worst case"])
    assert "Running" not in result.script()
    monkeypatch.setattr(text_and_script, "LONG_RUN", 2)
    assert ran(result.script(), tmp_path).stderr.startswith("Running 2 steps")


@pytest.mark.slow
def test_the_page_has_no_curve_of_one_point_and_no_mu_without_convexity(tmp_path):
    setting = vr.Setting(functions="smooth", noise=True, per_worker=True)
    wrong = claim("gd", "2*L*F0 + gamma*sigma2/n", "grad_norm", when=("gamma <= 1/L", "N == 1"), setting=setting)
    page = vr.write_html(vr.check([wrong], jobs=1), tmp_path / "report.html").read_text()
    assert "After 1 step " in page
    assert "shorter runs" not in page
    assert "L is that of every worker" in page
