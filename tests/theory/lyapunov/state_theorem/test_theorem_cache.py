"""A theorem that was found is kept, and the checker accepts it again whenever it is read."""

import json
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check.checker import seal
from verify_rates.solvers._caching.result_cache import _checksum
from verify_rates.solvers.method import REGISTRY
from verify_rates.theory._lyapunov.state_theorem import answer

pytestmark = pytest.mark.slow


@pytest.fixture
def searches(tmp_path, monkeypatch):
    """The list of the searches, with an empty place for theorems."""
    made, search = [], answer.search
    monkeypatch.delenv("VERIFY_RATES_KEEP_THEOREMS")
    monkeypatch.setattr("verify_rates.solvers._caching.result_cache.folder", lambda: tmp_path)
    monkeypatch.setattr(answer, "search", lambda *arguments: made.append(arguments) or search(*arguments))
    return made


def formula(method="gd", seconds=None, **more):
    return vr.rate(method, {"gamma": 0.1}, **{"functions": "smooth", "sigma2": 1, "n": 4} | more).formula(seconds)


def texts(theorem):
    return str(theorem), theorem._short(), theorem.to_dict(), str(theorem.latex()), theorem.latex().markdown


@pytest.mark.exhaustive
def test_a_second_call_gives_the_same_texts_without_a_search(searches):
    first = texts(formula())
    again = formula()
    assert texts(again) == first
    assert len(searches) == 1
    assert again.theorem is not None  # the proof in SymPy is not kept
    assert len(searches) == 2


@pytest.mark.exhaustive
@pytest.mark.parametrize("damage", ["smaller floor", "no certificate", "cut off"])
def test_a_damaged_theorem_is_sought_again(searches, tmp_path, damage):
    true = formula().inequality
    (file,) = (tmp_path / "theorems").iterdir()
    record = json.loads(file.read_text())
    certificate = record["kept"]["certificate"]
    if damage == "smaller floor":
        certificate["bound"]["floor"] = {name: f"({term})/2" for name, term in certificate["bound"]["floor"].items()}
        certificate["sha256"] = seal(certificate)
    if damage == "no certificate":
        record["kept"]["certificate"] = []
    record["checksum"] = _checksum(file.stem, record["kept"])  # so that only the checker can notice
    file.write_text(json.dumps(record)[: 100 if damage == "cut off" else None])
    assert formula().inequality == true
    assert len(searches) == 2


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def with_factor(factor):
    @vr.method(state=State, hyper=Hyper)
    def edited(s, w, h, t):
        return State(x=s.x - factor * h.gamma * vr.mean(w, vr.grad(w, s.x)))

    return edited


@pytest.mark.exhaustive
def test_an_edited_method_or_another_question_gets_its_own_theorem(searches):
    try:
        limits = {str(formula(with_factor(factor)).limit) for factor in (1, 2)}
    finally:
        REGISTRY.pop("edited", None)
    assert len(limits) == 2
    assert "/n" in formula().inequality and "/n" not in formula(n=1).inequality
    formula(seconds=30)
    assert len(searches) == 5
