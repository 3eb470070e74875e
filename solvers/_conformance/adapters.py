"""PyTorch optimisers, Optax transformations and Flower strategies as loops, in this process or in several.

A loop is a generator that asks for gradients and yields its model.  A script has the start and the gradients that it
will get, and a record has the points at which it asked and the models that it gave.  ``records`` wraps the user's code
as a loop and runs it once for each script.  For ``in_processes`` it starts a process for each worker and joins their
records.
"""

import inspect
import io
import os
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import FIRST_EXCEPTION, wait
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, real, whole
from verify_rates.solvers._conformance.flower import strategy_loop
from verify_rates.solvers._conformance.loops import Code as Code
from verify_rates.solvers._conformance.loops import Loop, Record, Script, record
from verify_rates.solvers._conformance.model import Layout
from verify_rates.solvers._conformance.optax import transformation_loop
from verify_rates.solvers._conformance.pytorch import casts_of_torch, optimiser_loop
from verify_rates.solvers._tracing.side_effects import of_library

with later():
    import cloudpickle
    import torch.distributed as dist
    from joblib.externals import loky
    from joblib.externals.loky import ProcessPoolExecutor

    from verify_rates.solvers._caching.copies import Packer

_PATIENCE = 120  # seconds that a process waits for another
MOST_PROCESSES = 8


@dataclass(frozen=True)
class in_processes:
    """Code that uses ``torch.distributed``.

    Every worker runs it in a process of its own, on gloo over the loopback interface.

    Parameters
    ----------
    code : a function that makes the optimiser, or a loop, as :func:`verify_rates.conforms` takes them.
    """

    code: Code


@dataclass(frozen=True)
class with_clients:
    """A Flower strategy whose clients take ``H`` gradient steps of size ``gamma`` in a round.  No server is started.

    Parameters
    ----------
    strategy : a strategy of ``flwr.serverapp`` or ``flwr.server``.
    gamma : the clients' step size.
    H : the number of their steps in a round.
    """

    strategy: Code
    gamma: float
    H: int = 1

    def __post_init__(self) -> None:
        whole(self.H, "H")
        real(self.gamma)


def is_strategy(code: Code) -> bool:
    return hasattr(code, "aggregate_fit") or hasattr(code, "aggregate_train")


class _Failed(UsageError):
    """The code itself raised an error."""


def averages_first(code: Code) -> bool:
    """Whether the code gets only the mean gradient, so that the number of workers cannot matter to it."""
    return not (isinstance(code, (in_processes, with_clients)) or inspect.isgeneratorfunction(code))


def has_model(code: Code) -> bool:
    """Whether the code gets named tensors.  A loop gets one vector."""
    return not inspect.isgeneratorfunction(code.code if isinstance(code, in_processes) else code)


def is_pytorch(code: Code) -> bool:
    """Whether the code makes a PyTorch optimiser."""
    loop = _loop_of(code.code if isinstance(code, in_processes) else code)
    return getattr(loop, "func", None) is optimiser_loop


def records(code: Code, scripts: Sequence[Script]) -> list[Record]:
    """Run the code once for every script.  An error of the code raises UsageError.

    Code that fails on the model of the scripts gets the first other model on which it runs, and a remark says so.
    """
    try:
        return _records(code, scripts)
    except _Failed as failure:
        for model in scripts[0].model.fallbacks() if has_model(code) else ():
            with suppress(_Failed):
                played = _records(code, [script._replace(model=model) for script in scripts])
                remark = f"Here {model.layout.value}, because otherwise {failure}"
                more = () if model.layout is Layout.LISTED else (remark,)
                return [own._replace(remarks=(*own.remarks, *more)) for own in played]
        raise


def _records(code: Code, scripts: Sequence[Script]) -> list[Record]:
    if not isinstance(code, in_processes):
        return _played(code, scripts, None)
    played: dict[int, Record] = {}
    for n in dict.fromkeys(script.gradients.shape[1] for script in scripts):
        alike = {k: script for k, script in enumerate(scripts) if script.gradients.shape[1] == n}
        played.update(zip(alike, _in_processes(code.code, list(alike.values())), strict=True))
    return [played[k] for k in range(len(scripts))]


def _played(code: Code, scripts: Sequence[Script], rank: int | None) -> list[Record]:
    loop = _loop_of(code)
    try:
        return [_with_casts(loop, script, rank) for script in scripts]
    except UsageError:
        raise
    except Exception as error:
        raise _Failed(f"the code failed with {type(error).__name__}: {str(error).rstrip('.')}.") from error


def _with_casts(loop: Loop, script: Script, rank: int | None) -> Record:
    had_torch = "torch" in sys.modules
    with casts_of_torch(script.lifted) as formats:
        played = record(loop, script, rank)
    if "torch" in sys.modules and not had_torch:  # the code imported it, so its casts were not watched
        return _with_casts(loop, script, rank)
    return played._replace(casts=frozenset(formats))


def _loop_of(code: Code) -> Loop:
    if inspect.isgeneratorfunction(code):
        return code
    if isinstance(code, with_clients):
        return partial(strategy_loop, code)
    if is_strategy(code):
        raise UsageError("a Flower strategy needs its clients; write vr.with_clients(strategy, gamma=0.1, H=4).")
    if hasattr(code, "init") and hasattr(code, "update"):
        return partial(transformation_loop, code)
    if callable(code):
        return partial(optimiser_loop, code)
    raise UsageError(
        "code is a function like lambda p: torch.optim.SGD(p, lr=0.1), an Optax transformation, a Flower strategy, "
        f"or a loop(x0, w) that yields; not {type(code).__name__}."
    )


def _pickled(code: Code) -> bytes:
    """A user's module is sent by value, because a new process may not find its file."""
    module = inspect.getmodule(getattr(code, "func", code))
    with ExitStack() as stack:
        if module is not None and not of_library(getattr(module, "__file__", None) or "notebook"):
            cloudpickle.register_pickle_by_value(module)
            stack.callback(cloudpickle.unregister_pickle_by_value, module)
        try:
            Packer(buffer := io.BytesIO()).dump(code)
            return buffer.getvalue()
        except Exception as error:  # every object has its own way to refuse
            hint = "import or make that object inside the function"
            raise UsageError(f"the code cannot be sent to another process ({error}); {hint}.") from error


def _in_processes(code: Code, scripts: Sequence[Script]) -> list[Record]:
    n = scripts[0].gradients.shape[1]
    if n > MOST_PROCESSES:
        raise UsageError(f"code runs in at most {MOST_PROCESSES} processes, not {n}.")
    pickled = _pickled(code)
    pool = ProcessPoolExecutor(n)
    with tempfile.TemporaryDirectory() as folder:
        try:
            futures = [pool.submit(_as_a_rank, pickled, scripts, rank, folder) for rank in range(n)]
            finished, running = wait(futures, 5 * _PATIENCE, FIRST_EXCEPTION)
            ranks = [future.result() for future in finished]
        except loky.BrokenProcessPool:
            raise UsageError("a process of the code was killed or ended itself.") from None
        finally:
            pool.shutdown(kill_workers=True)
    if running:
        raise UsageError(f"a process of the code did not end within {5 * _PATIENCE} s.")
    joined = [sorted(point for part in parts for point in part.points.items()) for parts in zip(*ranks, strict=True)]
    return [own._replace(points=dict(points)) for points, own in zip(joined, ranks[0], strict=True)]


def _as_a_rank(pickled: bytes, scripts: Sequence[Script], rank: int, folder: str) -> list[Record]:
    os.environ["GLOO_SOCKET_IFNAME"] = "lo0" if sys.platform == "darwin" else "lo"
    n = scripts[0].gradients.shape[1]
    dist.init_process_group("gloo", f"file://{folder}/store", timedelta(seconds=_PATIENCE), n, rank)
    played = _played(cloudpickle.loads(pickled), scripts, rank)
    dist.barrier()
    return played
