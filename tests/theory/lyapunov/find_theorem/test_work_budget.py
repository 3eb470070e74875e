"""A search counts its work, so its theorem does not depend on the speed of the machine."""

from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

import verify_rates as vr
from verify_rates.checks._by_theorem.scope import Source
from verify_rates.solvers._kernels.cache_keys import kernel_key
from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._closed_forms.field import OutOfTime, Quotient, check_time, time_limit
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock


@pytest.fixture
def cpu(monkeypatch):
    fake = SimpleNamespace(now=0.0, thread_time=lambda: fake.now)
    monkeypatch.setattr(work_budget, "time", fake)
    return fake


def test_only_its_own_work_moves_a_clock(cpu):
    clocks = Clock(3), Source({}, 3)
    cpu.now += 20
    with ThreadPoolExecutor() as pool:
        pool.submit(work_budget.count, work_budget.SECOND)
    work_budget.count(work_budget.SECOND)
    assert [clock.left for clock in clocks] == [2, 2]


def test_arithmetic_ends_after_a_fixed_number_of_quotients():
    gamma = Quotient.of("gamma").numerator
    with time_limit(3.5 * work_budget.QUOTIENT / work_budget.SECOND):
        for _ in range(3):
            Quotient(gamma, gamma)
        with pytest.raises(OutOfTime):
            Quotient(gamma, gamma)


def test_a_very_slow_machine_ends_a_search_and_says_so(cpu):
    clock = Clock(1)
    with pytest.warns(match="a faster machine"), pytest.raises(OutOfTime), clock.limit():
        cpu.now += 71
        check_time()
    assert clock.cut_short


def test_a_reserve_is_there_when_the_time_is_over():
    clock = Clock(60)
    assert clock.with_reserve().left == 60
    work_budget.count(60 * work_budget.SECOND)
    assert (clock.left, clock.with_reserve().left) == (0, 15)


@pytest.mark.exhaustive
def test_a_search_that_is_cut_short_repeats_exactly():
    def searched():
        budget = work_budget.Budget(100)
        formula = vr.rate("ef_sgd", {"gamma": 0.01}, functions="smooth", delta=0.5, sigma2=1, n=1).formula(1)
        assert formula.cut_short
        return str(formula), budget.left

    assert searched() == searched()


def test_the_order_of_a_set_of_options_does_not_change_a_kernels_key():
    class Backwards(set):
        def __iter__(self):
            return reversed(list(super().__iter__()))

    def twice(x):
        return 2 * x

    flags = {"reassoc", "contract"}
    same, reordered, other = (kernel_key(kept(fastmath=one)(twice)) for one in (flags, Backwards(flags), {"reassoc"}))
    assert same == reordered != other
