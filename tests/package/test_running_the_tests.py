"""The options with which the Makefile runs these tests: marks, shares, limits of work and listed skips."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest
import shares

TESTS = Path(__file__).parents[1]
pytestmark = pytest.mark.slow


@pytest.fixture
def run(pytester):
    pytester.makeconftest((TESTS / "conftest.py").read_text())
    folder = (TESTS / "support").as_posix()
    pytester.makeini(f"[pytest]\npythonpath = {folder}\nmarkers =\n slow\n exhaustive\n thinned\n in_turns")
    return lambda *options: pytester.runpytest_subprocess("-p", "no:verify_rates", *options)


SWEEP = """
import pytest

@pytest.mark.exhaustive(in_ci=["1", "{}"])
@pytest.mark.parametrize("k", range(5))
def test_sweep(k): pass

@pytest.mark.exhaustive
def test_long(): pass

def test_quick(): pass
"""


@pytest.mark.parametrize(("marks", "count"), [("not slow", 1), ("not exhaustive", 3), ("exhaustive", 4)])
def test_a_sweep_leaves_only_its_named_cases_in_ci(pytester, run, marks, count):
    pytester.makepyfile(SWEEP.format(2))
    run("-m", marks).assert_outcomes(passed=count)


@pytest.mark.parametrize(("options", "count"), [((), 5), (("-m", "exhaustive"), 2), (("-k", "test_sweep"), 5)])
def test_a_thinned_sweep_keeps_its_cases_of_ci(pytester, run, options, count):
    pytester.makepyfile(SWEEP.format(2).replace("def test_sweep", "@pytest.mark.thinned(1)\ndef test_sweep"))
    run(*options).assert_outcomes(passed=count)


def test_the_turns_together_hold_every_exhaustive_case_once():
    cases = [SimpleNamespace(nodeid=f"test_a.py::test[{k}]", get_closest_marker=bool) for k in range(1200)]
    turns = [list(cases) for _ in range(shares.TURNS)]
    for number, turn in enumerate(turns, 1):
        shares.Turn(str(number), TESTS).pytest_collection_modifyitems(turn)
    assert sorted(case.nodeid for turn in turns for case in turn) == sorted(case.nodeid for case in cases)
    assert all(0 < len(turn) < 2 * len(cases) / shares.TURNS for turn in turns)


def test_a_turn_leaves_out_only_exhaustive_cases(pytester, run):
    pytester.makepyfile(SWEEP.format(2).replace("range(5)", "range(600)"))
    listed = run("--turn=7", "--collect-only", "-q").stdout.str()
    assert all(name in listed for name in ("test_quick", "test_sweep[1]", "test_sweep[2]", "This was turn 7 of"))
    assert 3 < listed.count("test_sweep") < 30


def test_a_named_case_must_exist(pytester, run):
    file = pytester.makepyfile(SWEEP.format(7))
    assert "test_sweep[7]" in run().stderr.str()
    run(f"{file}::test_sweep[3]").assert_outcomes(passed=1)


def test_the_checker_soundness_and_the_releases_never_leave_ci():
    files = [*TESTS.glob("proofs_check/*.py"), *TESTS.glob("soundness/*.py"), *TESTS.glob("package/test_released*.py")]
    marked = {file.name for file in files if re.search(r"mark\.exhaustive", file.read_text(encoding="utf-8"))}
    assert marked == {"test_lean.py", "test_lean_library.py"}


CASES = """
import pytest

def test_quick(): pass

@pytest.mark.slow
def test_slow(): pass

@pytest.mark.slow
@pytest.mark.in_turns
def test_in_turns(): pass

@pytest.mark.exhaustive(in_ci=["0"])
@pytest.mark.parametrize("k", range(2))
def test_sweep(k): pass
"""


def cases_in(run, share):
    listed = run("-m", "not exhaustive", f"--share={share}", "--collect-only", "-q").stdout.lines
    return {line for line in listed if "::" in line}


def test_the_six_shares_together_hold_every_slow_case(pytester, run):
    files = {f"theory/test_{k}": CASES for k in range(12)} | {"soundness/test_guard": CASES}
    files |= {f"theory/test_slow_{k}": f"{CASES}\npytestmark = pytest.mark.slow" for k in range(6)}
    pytester.makepyfile(**files)
    everything, by_share = cases_in(run, "all"), [cases_in(run, share) for share in range(1, 7)]
    assert len(everything) == 4 * len(files) and set.union(*by_share) == everything
    always = {f"theory/test_{k}.py::test_quick" for k in range(12)}
    always |= {f"soundness/test_guard.py::test_{name}" for name in ("quick", "slow", "sweep[0]")}
    assert set.intersection(*by_share) == always
    assert sum(len(cases - always) for cases in by_share) == len(everything - always)


def test_every_file_of_ours_has_a_share_and_the_guards_always_run():
    files = [file.relative_to(TESTS).as_posix() for file in TESTS.rglob("test_*.py")]
    turns = {file: sum(shares.is_due(file, share) for share in range(1, 7)) for file in files}
    assert set(turns.values()) == {1, 6}
    guards = ("proofs_check/", "soundness/", "fuzz/", "package/test_released", "training/test_released", "job/")
    assert all(turns[file] == 6 for file in files if file.startswith(guards))
    assert all(any(re.fullmatch(pattern.replace("*", ".*"), file) for file in files) for pattern in shares.ALWAYS)


def test_only_the_job_waits_for_its_two_shares_while_its_source_stays():
    for file in (file.relative_to(TESTS).as_posix() for file in TESTS.rglob("test_*.py")):
        usual, now = (sum(shares.is_due(file, k, whole_job=whole) for k in range(1, 7)) for whole in (True, False))
        assert now == (2 if file.startswith("job/") else usual)


def test_a_commit_to_the_source_of_the_job_is_noticed(pytester):
    git = ["git", "-c", "user.name=x", "-c", "user.email=x@example.org"]
    assert (TESTS.parent / shares.SOURCE_OF_THE_JOB).is_dir()
    pytester.run(*git, "init")
    for folder, is_of_the_job in (("tests/", False), (shares.SOURCE_OF_THE_JOB, True)):
        pytester.makepyfile(**{f"{folder}one": ""})
        pytester.run(*git, "add", folder)
        pytester.run(*git, "commit", "--message", "x")
        assert shares.job_has_changed.__wrapped__(pytester.path / "tests") == is_of_the_job


def test_a_changed_file_runs_in_every_share_and_the_commits_choose_one(pytester, run):
    pytester.makepyfile(**{"theory/test_old": CASES})
    git = ["git", "-c", "user.name=x", "-c", "user.email=x@example.org"]
    commit = [*git, "commit", "--allow-empty", "--message", "x"]
    for command in ([*git, "init"], [*git, "add", "theory"], *shares.LAST_COMMITS * [commit]):
        assert pytester.run(*command).ret == 0
    other = 1 + shares.share_of("theory/test_old.py") % 6
    assert len(cases_in(run, other)) == 4
    pytester.run(*commit)
    assert len(cases_in(run, other)) == 1
    assert "This was share 2 of 6" in run("--share=next").stdout.str()
    assert "from 1 to 6" in run("--share=7").stderr.str()


def test_a_quick_test_may_not_do_the_work_of_a_slow_one(pytester, run):
    pytester.makepyfile("""
        import pytest
        import verify_rates as vr
        import work_limits

        def make_runs():
            for _ in range(work_limits.QUICK[work_limits.RUNS] + 1):
                vr.simulate("gd", "quadratic", {"gamma": 0.1}, steps=1)

        def test_quick(): make_runs()

        @pytest.mark.slow
        def test_slow(): make_runs()
    """)
    result = run("--work-limits")
    result.assert_outcomes(passed=1, failed=1)
    assert "mark it slow" in result.stdout.str()


def test_a_skip_fails_unless_its_reason_is_listed(pytester, run):
    pytester.makepyfile(
        test_cases="""
            import pytest

            def test_listed(): pytest.skip("needs AVX-512")
            def test_not_listed(): pytest.skip("it is awkward")
        """,
        test_module="import pytest\npytest.importorskip('no_such_library')",
    )
    run("--listed-skips", "--continue-on-collection-errors").assert_outcomes(skipped=1, failed=1, errors=1)


def test_an_expected_failure_fails_the_run(pytester, run):
    pytester.makepyfile("import pytest\n\n@pytest.mark.xfail\ndef test_broken(): assert False")
    assert run("--listed-skips").ret == pytest.ExitCode.TESTS_FAILED


@pytest.mark.slow
def test_our_plugin_loads_no_numerical_library_into_other_projects(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile("import sys\ndef test_modules(): assert not {'numpy', 'sympy', 'joblib'} & set(sys.modules)")
    pytester.runpytest_subprocess("-p", "verify_rates.pytest_plugin").assert_outcomes(passed=1)
