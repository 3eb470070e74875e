"""The options with which the Makefile runs these tests: parts, resuming, times, and listed skips."""

from pathlib import Path

import case_seconds
import pytest
from resuming import PARTS

TESTS = Path(__file__).parents[1]
pytestmark = pytest.mark.slow


@pytest.fixture
def run(pytester):
    pytester.makeconftest((TESTS / "conftest.py").read_text())
    folders = f"{(TESTS / 'support').as_posix()} {(TESTS.parent / 'website').as_posix()}"
    pytester.makeini(f"[pytest]\npythonpath = {folders}\nmarkers =\n slow\n exhaustive\n search")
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


@pytest.mark.parametrize("processes", [0, 1])
def test_a_case_pays_for_its_processes_and_for_its_part_of_a_fixture(pytester, run, processes):
    pytester.makepyfile(
        work="""
            import time

            began = time.process_time()
            while time.process_time() < began + 0.4: pass
        """,
        test_cases="""
            import subprocess, sys, time, pytest

            @pytest.fixture(scope="module")
            def shared(): import work

            def test_first(shared): pass
            def test_second(shared): pass
            def test_waiting(): time.sleep(0.4)
            def test_child(): subprocess.check_call([sys.executable, "work.py"])
            def test_wrong(): assert False
        """,
    )
    run("--outcomes=outcomes.jsonl", f"-n={processes}")
    first, second, waiting, child = case_seconds.recorded(pytester.path / "outcomes.jsonl").values()
    assert min(first, second) >= 0.2 and child >= 0.35
    assert waiting < 0.2


def test_a_release_leaves_out_nine_tenths_of_an_unchanged_search(pytester, run):
    pytester.makepyfile("""
        import pytest, releasing

        releasing.Changes._has_changed = lambda self, path: False

        @pytest.mark.exhaustive
        @pytest.mark.parametrize("k", range(20))
        def test_a_true_claim_survives(k, request): assert request.node.get_closest_marker("search")

        @pytest.mark.exhaustive
        def test_new(): pass
    """)
    run("--release").assert_outcomes(passed=3, deselected=18)
