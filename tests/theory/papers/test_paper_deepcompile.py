"""DeepCompile: the checks notice broken rules; the passes keep programs valid; bad input is one sentence."""

from fractions import Fraction

import pytest

from verify_rates.errors import UsageError
from verify_rates.theory.papers import deepcompile as dc
from verify_rates.theory.papers.deepcompile import Op


def test_another_fuse_rule_is_noticed(monkeypatch):
    monkeypatch.setattr(dc, "FUSE", Fraction(4, 5))
    assert dc.fuse_rule().lower > 0


def test_another_simulator_is_noticed(monkeypatch):
    honest = dc.play

    def other(ops, sizes, time):
        done = honest(ops, sizes, time)
        return done._replace(makespan=done.makespan - 1, gathers=done.gathers[1:], memory=[m + 9 for m in done.memory])

    monkeypatch.setattr(dc, "play", other)
    assert dc.exposed(1).lower > 0 and dc.makespan_bound_repaired(1).lower > 0
    assert dc.prefetch_memory((0,), 1, 5, True).lower > dc.prefetch_memory((0,), 1, 5, True).bound
    monkeypatch.setattr(
        dc,
        "play",
        lambda ops, sizes, time: honest(ops, sizes, time)._replace(gathers=honest(ops, sizes, time).gathers[::2]),
    )
    assert dc.saving(2).lower > 0


def test_other_passes_are_noticed(monkeypatch):
    monkeypatch.setattr(dc, "persistent", lambda sizes, *a: sorted(sizes, reverse=True))
    assert dc.order_of_sizes((2, 2)).lower > 0
    monkeypatch.setattr(dc, "prefetch", lambda ops, sizes, *a, **k: [op for op in ops for _ in (0, 1)])
    assert dc.prefetch_makespan_all(1).lower > 0
    assert dc.prefetch_memory_all(1, True).lower == 0  # twice the program needs no more memory
    monkeypatch.setattr(dc, "prefetch", lambda ops, sizes, *a, **k: [op._replace(base=99) for op in ops])
    assert dc.prefetch_memory_all(1, True).lower > 0


def test_the_released_check_misses_and_the_second_one_does_not():
    assert dc.prefetch_memory_all(2, False).lower > 0 == dc.prefetch_memory_all(2, True).lower


def test_prefetch_shortens_a_program():
    sizes = {"a": 2, "b": 1, "c": 3}
    ops = [op for p, t in (("a", 3), ("b", 1), ("c", 2)) for op in (Op("gather", (p,)), Op("compute", (p,), t))]
    plain = dc.play(ops, sizes, dc.gather_seconds).makespan
    moved = dc.play(dc.prefetch(ops, sizes, dc.gather_seconds, 100), sizes, dc.gather_seconds).makespan
    assert dc.time_bound(ops, sizes, printed=False) <= moved < plain


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (lambda: dc.play([Op("compute", ("a",), 1)], {"a": 1}, dc.gather_seconds), "'a', which is not gathered"),
        (lambda: dc.play([Op("gather", ("a",))], {}, dc.gather_seconds), "'a' has no size"),
        (lambda: dc.play([Op("reduce")], {}, dc.gather_seconds), "not 'reduce'"),
        (lambda: dc.prefetch([], {}, dc.gather_seconds, 0), "device_bytes must be positive"),
        (
            lambda: dc.prefetch([Op("gather", ("a",))] * 2, {"a": 1}, dc.gather_seconds, 9),
            "'a' is gathered more than once",
        ),
        (lambda: dc.saving(0), "accumulate must be an integer"),
    ],
)
def test_bad_input_is_one_sentence(call, words):
    with pytest.raises(UsageError, match=words):
        call()
