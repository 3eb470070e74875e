"""Which cases `make test`, CI and a release run."""

import json
import subprocess
from collections import Counter
from types import SimpleNamespace

import case_seconds
import pytest
from case_seconds import EXHAUSTIVE, JOBS_OF_THE_README, SLOW, marks
from releasing import ROOT, SEARCHES, Case, Changes, chosen, files_of

from verify_rates.theory.claims import claims

QUICK, IN_CI, BEYOND_CI = set(), {"slow"}, {"slow", "exhaustive"}
ATTACK = "tests/checks/test_planted_faults.py::test_a_true_claim_survives"


@pytest.mark.parametrize(
    ("name", "seconds", "own", "expected"),
    [
        ("any", SLOW / 2, set(), QUICK),
        ("any", SLOW, set(), IN_CI),
        ("any", EXHAUSTIVE, set(), BEYOND_CI),
        ("any", SLOW / 2, {"slow"}, IN_CI),
        ("any", SLOW / 2, {"exhaustive"}, IN_CI),
        ("any", None, set(), QUICK),
        ("any", None, {"exhaustive"}, BEYOND_CI),
        (JOBS_OF_THE_README, 100, set(), QUICK),
        ("tests/soundness/", 100, set(), IN_CI),
        ("tests/soundness/", 100, {"exhaustive"}, BEYOND_CI),
    ],
)
def test_two_thresholds_give_the_marks(name, seconds, own, expected):
    assert marks(name, seconds, own) == expected


def test_a_run_renews_the_times_of_what_has_passed(tmp_path):
    (tmp_path / "f.py").write_text("def test_a(): ...\ndef test_b(): ...")
    lines = [
        {"case": "f.py::test_a[x[0]]", "outcome": "passed", "seconds": 1, "shared": {"data": 4}, "commit": ""},
        {"case": "f.py::test_a[y]", "outcome": "passed", "seconds": 0, "shared": {"data": 4}, "commit": ""},
        {"case": "f.py::test_b", "outcome": "failed", "seconds": 0, "shared": {}, "commit": ""},
    ]
    cut = json.dumps(lines[2]).partition(', "commit"')[0]
    (tmp_path / "outcomes").write_text("\n".join([*map(json.dumps, lines), cut]))
    old = {"f.py::test_a[y]": 9, "f.py::test_b": 9, "f.py::test_deleted": 9, "deleted.py::test_a": 9}
    file = tmp_path / "seconds.json"
    case_seconds.store(case_seconds.renewed(old, [tmp_path / "outcomes"], tmp_path), file)
    assert case_seconds.stored(file) == {"f.py::test_a[x[0]]": 3, "f.py::test_a[y]": 2, "f.py::test_b": 9}


def changes(*paths):
    return SimpleNamespace(has_changed=paths.__contains__)


@pytest.mark.parametrize(
    ("test", "seconds", "times"),
    [
        (ATTACK, 2, 3),
        (ATTACK, None, 3),
        ("tests/all_parameters/test", 5, 3),
        ("tests/all_parameters/test", 2, 30),
        ("tests/proofs/test", 100, 30),
        ("tests/package/test", 100, 30),
        ("tests/fuzz/test", 100, 15),
        ("tests/engine/test", 100, 10),
        ("tests/engine/test", None, 30),
    ],
)
def test_over_thirty_releases_every_case_has_its_turns(test, seconds, times):
    cases = [Case(f"{test}[{k}]", seconds) for k in range(30)]
    releases = [chosen(cases, changes(), f"1.{minor}.0") for minor in range(30)]
    assert {len(names) for names in releases} == {times}
    assert Counter(name for names in releases for name in names) == {case.name: times for case in cases}


def test_a_changed_search_runs_all_its_cases_and_a_changed_claim_its_own():
    attacks = [Case(f"{ATTACK}[{k}]", 9, frozenset({f"paper_{k}.py"})) for k in range(20)]
    theorems = [Case(f"tests/all_parameters/test[{k}]", 9) for k in range(20)]
    assert len(chosen(attacks + theorems, changes(*SEARCHES["counterexamples"].code))) == 22
    for k, case in enumerate(attacks):
        names = chosen(attacks, changes(f"paper_{k}.py"))
        assert case.name in names and len(names) <= 3


def test_the_searches_lie_where_they_are_looked_for():
    assert all((ROOT / folder / "__init__.py").exists() for search in SEARCHES.values() for folder in search.code)


@pytest.mark.slow
def test_a_claim_changes_with_its_paper_and_its_method():
    assert files_of(claims()["scaffnew.1"]) == {"theory/papers/scaffnew.py", "solvers/methods/scaffnew.py"}
    assert all(map(files_of, claims().values()))


@pytest.mark.slow
def test_only_code_that_changed_after_the_last_release_counts(tmp_path):
    def commit(heading, **files):
        (tmp_path / "docs" / "changelog.md").write_text(f"{heading}\n\n## 1.0.0 (2027-01-02)\n")
        for name, text in files.items():
            (tmp_path / "search" / f"{name}.py").write_text(text)
        author = ["-c", "user.name=A", "-c", "user.email=a@example.org"]
        for command in (["init", "--quiet"], ["add", "."], [*author, "commit", "--quiet", "-m", "Edit"]):
            subprocess.run(["git", *command], cwd=tmp_path, check=True)

    for folder in ("docs", "search"):
        (tmp_path / folder).mkdir()
    commit("## 1.1.0 (not yet released)", early="x = 0")
    commit("## 1.1.0 (2027-02-03)", early="x = 1", worded='"""Old."""\nx = 1', mended="x = 1")
    commit("## 1.2.0 (not yet released)\n\n## 1.1.0 (2027-02-03)", worded='"""New."""\nx = 1  # why')
    assert not Changes(tmp_path).has_changed("search")
    commit("## 1.2.0 (not yet released)\n\n## 1.1.0 (2027-02-03)", mended="x = 2", added="x = 1")
    has_changed = Changes(tmp_path).has_changed
    assert has_changed("search") and has_changed("search/mended.py") and has_changed("search/added.py")
    assert not has_changed("search/early.py")
