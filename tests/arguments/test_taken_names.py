"""A user's method may have the name of a built-in one.  Neither is ever taken for the other."""

import json
import pickle
import subprocess
import sys
from dataclasses import replace
from typing import NamedTuple

import pytest
from click.testing import CliRunner
from entrants import method_on, methods_of
from waiting import HUNG

import verify_rates as vr
from verify_rates._arguments.userfile import forget, load
from verify_rates._job.plan import race
from verify_rates._job.tuning.runs.entrant import SGD
from verify_rates._work.same_code import difference_from, identity_of
from verify_rates.checks._pipeline import select
from verify_rates.checks.reports.witness import stored_with_claim
from verify_rates.cli import main
from verify_rates.errors import UsageError
from verify_rates.solvers.method import REGISTRY, _catalogue, get_method, methods
from verify_rates.solvers.methods.gd import gd as built_in_gd
from verify_rates.theory._lyapunov.stored import stored_theorem, stored_theorems
from verify_rates.theory.claims import claims
from verify_rates.theory.papers import deco

# A half step: after one step of size 1, its worst case is 1/4, and that of gradient descent is 1/6.
FILE = """
from typing import NamedTuple
import verify_rates as vr

class State(NamedTuple):
    x: vr.Shared

class Hyper(NamedTuple):
    gamma: float

@vr.method(state=State, hyper=Hyper)
def gd(s, w, h, t):
    return State(s.x - h.gamma / 2 * vr.mean(w, vr.grad(w, s.x)))

POINT = vr.product(L=1, gamma=1, N=1, n=1)
MINE = vr.Claim("mine.1", "", method="gd", measure="function_gap", bound="L*V0/6", grid=POINT, source="derived")
"""
LOAD_BUILT_INS = "from verify_rates.solvers.method import methods\nmethods()\n"
QUESTIONS = """
from dataclasses import replace
from verify_rates.theory.claims import claims
print(round(vr.worst_case("gd", {"gamma": 1}, steps=1, n=1).upper, 4))
report = vr.check([MINE, replace(claims()["rates.1"], grid=vr.product(L=1, c=1, N=1), runs=())], jobs=1)
print(*(result.verdict.value == "refuted" for result in report.results), "mine.1" in str(report))
"""
POINT = vr.product(L=1, gamma=1, N=1, n=1)
RUN = ({"problem": "quadratic", "gamma": 0.1, "N": 2},)


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def half_step(s, w, h, t):
    return State(s.x - h.gamma / 2 * vr.mean(w, vr.grad(w, s.x)))


@pytest.fixture
def named():
    """It registers the half step under a name, for one test."""
    before = dict(methods())
    yield lambda name: vr.method(state=State, hyper=Hyper, name=name)(half_step)
    REGISTRY.clear()
    REGISTRY.update(before)


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "my_descent.py"
    path.write_text(FILE)
    yield path
    forget(path)


def my_claim(method):
    return vr.Claim("mine.1", "", method=method, measure="function_gap", bound="L*V0/6", grid=POINT, source="derived")


@pytest.mark.exhaustive
@pytest.mark.parametrize("first", ["", LOAD_BUILT_INS], ids=["own method first", "built-in methods first"])
def test_the_order_of_loading_does_not_matter(first):
    script = first + FILE + QUESTIONS
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=HUNG, check=False)
    assert done.stdout.split() == ["0.25", "True", "False", "True"], done.stderr


@pytest.mark.slow
def test_a_file_of_a_command_may_take_a_name(file):
    done = CliRunner().invoke(main, ["worst-case", "gd", "gamma=1", "--steps", "1", "--from", str(file)])
    assert done.exit_code == 0 and "0.25" in done.stdout, done.output


def test_the_name_returns_when_the_file_is_forgotten(file):
    assert load(file).gd is get_method("gd")
    forget(file)
    assert get_method("gd") is methods()["gd"] is built_in_gd


@pytest.mark.slow
def test_the_claims_of_a_taken_name_are_the_users(file):
    assert list(select(["gd"], [str(file)])) == ["mine.1"]


def test_two_files_may_not_take_one_name(named, file):
    named("gd")
    with pytest.raises(UsageError, match="a method named 'gd' exists already"):
        load(file)


@pytest.mark.slow
def test_every_built_in_claim_keeps_its_method(named):
    built_in = dict(_catalogue())
    own = {name: named(name) for name in built_in}
    assert all(get_method(name) is own[name] for name in built_in)
    for claim in (claim for claim in claims().values() if claim.method):
        for name in (claim.method, replace(claim).method, pickle.loads(pickle.dumps(claim.method))):
            assert get_method(name) is methods().get(name) is built_in[str(name)], claim.id


@pytest.mark.slow
def test_a_papers_own_check_runs_the_built_in_method(named):
    named("dd_ef_sgd"), named("gtopk")
    identity = deco.virtual_sequence("quadratic", "topk(k=3)", 1, 0)
    assert identity.lower <= identity.bound
    floor = claims()["gtopk.floor"]
    error = floor.check.given(**floor.grid[0])
    assert error.lower >= error.bound


def test_a_claim_is_about_the_method_that_it_is_given(named):
    own = named("gd")
    assert get_method(my_claim(built_in_gd).method) is built_in_gd
    assert get_method(my_claim(own).method) is get_method(my_claim("gd").method) is own


@pytest.mark.slow
def test_stored_theorems_stay_with_the_built_in_method(named):
    assert not list(stored_theorems(named("gd"), "nonconvex"))
    assert stored_theorem("gd.nonconvex").complexity


@pytest.mark.slow
def test_compare_keeps_the_two_apart(named):
    own, theorem = named("gd"), claims()["rates.1"]
    assert method_on("gd").method is own and method_on(SGD).method is built_in_gd
    assert [entry.method for entry in methods_of([], [theorem])] == [built_in_gd]
    with pytest.raises(UsageError, match=r"rates\.1 is about the built-in gd, not about your method"):
        methods_of(["gd"], [theorem])
    with pytest.raises(UsageError, match=r"mine\.1 is about your gd, not about the built-in one"):
        methods_of([built_in_gd], [my_claim(own)])


@pytest.mark.slow
def test_a_plan_keeps_the_two_apart(named):
    own = named("gd")
    assert list(race.list_joining("gd", [1])) == [("your gd", (own, {}))]
    named("dd_ef_sgd")
    network = {"compute": 1, "latency": 1, "bandwidth": 1e9, "d": 100, "target": 0.01}
    with pytest.raises(UsageError, match="no claim about dd_ef_sgd"):
        vr.plan("dd_ef_sgd", **network)
    with pytest.raises(UsageError, match="is about the built-in dd_ef_sgd"):
        vr.plan("dd_ef_sgd", claim="deco.5", **network)


@pytest.mark.slow
@pytest.mark.parametrize("evidence", [{}, {"grid": (), "runs": RUN, "bound": "V0/10**6"}], ids=["worst case", "run"])
def test_a_witness_brings_its_own_method_and_takes_no_name(named, evidence):
    (result,) = vr.check([replace(my_claim(named("gd")), **evidence)], jobs=1).results
    witness = json.loads(json.dumps(stored_with_claim(result.claim, result.witness)))
    del REGISTRY["gd"]
    again = vr.replay(witness)
    assert again.reproduced and again.refutes
    assert get_method("gd") is built_in_gd


@pytest.mark.slow
def test_a_worker_refuses_if_earlier_work_has_taken_a_name(named):
    of_the_caller = identity_of([], [], [])
    assert not difference_from(of_the_caller)
    named("gd")
    assert "the name gd" in difference_from(of_the_caller)
