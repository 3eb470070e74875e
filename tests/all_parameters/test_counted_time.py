"""The tests' searches count their work, and a user's search reads the real clock."""

import subprocess
import sys
import time

import counted_time
import pytest
from waiting import HUNG

from verify_rates.checks._by_theorem.scope import Source
from verify_rates.theory.formulas.field import OutOfTime, Quotient, check_time, time_limit
from verify_rates.theory.lyapunov._find_theorem.clock import Clock

SECONDS = 0.01


def use_the_cpu(seconds):
    until = time.process_time() + seconds
    while time.process_time() < until:
        pass


def test_only_a_look_at_the_clock_moves_it():
    for begin in (lambda: Clock(SECONDS), lambda: Source({}, SECONDS)):
        clock = begin()
        use_the_cpu(2 * SECONDS)
        assert clock.left == pytest.approx(SECONDS - counted_time.OTHER_WORK)


def test_arithmetic_ends_after_a_fixed_number_of_quotients():
    gamma = Quotient.of("gamma").numerator
    with time_limit(3.5 * counted_time.QUOTIENT):
        for _ in range(3):
            Quotient(gamma, gamma)
        with pytest.raises(OutOfTime):
            Quotient(gamma, gamma)


def test_a_process_that_a_test_starts_counts_too(tmp_path):
    code = "import time; print(type(time.process_time).__name__)"
    printed = subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True, timeout=HUNG)
    assert printed.strip() == "CountedTime"


def test_the_real_clock_ends_a_search(monkeypatch):
    monkeypatch.setattr(time, "process_time", counted_time.real_time)
    clock = Clock(SECONDS)
    with pytest.raises(OutOfTime), clock.limit():
        use_the_cpu(2 * SECONDS)
        check_time()
    assert clock.cut_short
