"""The options with which the Makefile runs these tests: parts, resuming, and listed skips."""

import sys
from pathlib import Path

import choosing
import pytest
from resuming import PARTS

TESTS = Path(__file__).parents[1]
pytestmark = pytest.mark.slow


@pytest.fixture
def run(pytester):
    pytester.makeconftest((TESTS / "conftest.py").read_text())
    support = (TESTS / "support").as_posix()
    pytester.makeini(f"[pytest]\npythonpath = {support} {support}/at_start\nmarkers =\n slow\n exhaustive")
    return lambda *options: pytester.runpytest_subprocess("-p", "no:verify_rates", *options)


@pytest.mark.parametrize("processes", [0, 2])
def test_a_second_run_repeats_only_what_has_not_passed(pytester, run, processes):
    pytester.makepyfile("""
        import os, pytest

        @pytest.fixture
        def cleans_up_badly():
            yield
            assert os.path.exists("mended")

        def test_right(): pass
        def test_wrong(): assert os.path.exists("mended")
        def test_wrong_afterwards(cleans_up_badly): pass
    """)
    options = ("--outcomes=outcomes.jsonl", f"-n={processes}")
    run(*options).assert_outcomes(passed=2, failed=1, errors=1)
    with (pytester.path / "outcomes.jsonl").open("a") as file:
        file.write('\n{"case": "cut by an interr')
    (pytester.path / "mended").touch()
    run(*options).assert_outcomes(passed=2)
    last = run(*options)
    assert last.ret == 0
    assert "records 3 passed, 0 skipped, 0 failed" in last.stdout.str()


def test_the_parts_hold_each_case_once_and_do_not_shift_as_cases_pass(pytester, run):
    pytester.makepyfile(f"""
        import pytest

        @pytest.mark.exhaustive
        @pytest.mark.parametrize("k", range({2 * PARTS}))
        def test_dear(k): pass
    """)
    for part in range(1, PARTS + 1):
        run("--outcomes=outcomes.jsonl", f"--part={part}").assert_outcomes(passed=2)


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


def test_a_measured_case_has_the_lines_of_its_fixtures_and_processes(pytester, run):
    pytester.makepyfile(
        test_cases="""
            import subprocess, sys, pytest
            from verify_rates.errors import whole

            @pytest.fixture(scope="module")
            def shared(): whole(1, "n")

            def test_first(shared): pass
            def test_second(shared): pass
            def test_none(): pass
            def test_child():
                subprocess.check_call([sys.executable, "-c", "from verify_rates.errors import whole; whole(1, 'n')"])
        """
    )
    ran = run("--measure=measured")
    if sys.version_info < (3, 12):
        assert "needs Python 3.12" in ran.stderr.str()
        return
    first, second, none, child = (set(case.lines) for case in choosing.measured("measured", {}).values())
    assert first == second > none
    assert first - none <= child
