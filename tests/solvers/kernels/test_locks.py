"""Processes that share a cache folder do each piece of work once."""

import pytest
from filelock import FileLock, Timeout
from numba import types
from numba.core import event

from verify_rates.solvers._kernels import cache_keys
from verify_rates.solvers._kernels.kernel_cache import _part, kept
from verify_rates.solvers._kernels.locks import in_turn


def first(memory):
    return memory[0]


@pytest.mark.slow
def test_a_kernel_is_locked_while_it_compiles(tmp_path, monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path))
    locked = []

    class Rival(event.Listener):
        def on_start(self, _):
            (lock,) = (tmp_path / "kernels").iterdir()
            with pytest.raises(Timeout):
                FileLock(lock).acquire(timeout=0)
            locked.append(lock.stem)

        on_end = on_start

    with event.install_listener("numba:compile", Rival()):
        assert kept()(first)((3.0,)) == 3.0
    (code,) = (tmp_path / "kernels").iterdir()
    assert locked == [code.name] * 2


def test_a_suspended_process_holds_nobody_up_for_ever(tmp_path):
    result = tmp_path / "result"
    with FileLock(tmp_path / "result.lock"), in_turn(result, patience=0):
        result.touch()
    assert result.exists()


def test_failed_work_gives_up_its_turn(tmp_path):
    with pytest.raises(OSError, match="of the work"), in_turn(tmp_path / "result", patience=0):
        raise OSError("of the work")
    assert not any(tmp_path.iterdir())


@pytest.mark.slow
@pytest.mark.parametrize("kind, is_wrapped", [(types.CPointer(types.float64), False), (types.float64[::1], True)])
def test_only_what_python_can_call_gets_a_wrapper(tmp_path, monkeypatch, kind, is_wrapped):
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path))
    assert ("cpython" in kept((kind,))(first).inspect_llvm((kind,))) == is_wrapped


def test_the_options_of_a_part_count_for_the_key():
    keys = {cache_keys.kernel_key(_part(error_model=model)(lambda x: 1 / x)) for model in ("numpy", "python")}
    assert len(keys) == 2
