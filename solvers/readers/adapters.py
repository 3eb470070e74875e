"""PyTorch optimisers, Optax transformations and Flower strategies as loops, in this process or in several."""

from __future__ import annotations

import copy
import inspect
import logging
import os
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_EXCEPTION, wait
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from types import SimpleNamespace
from typing import Any

import numpy as np

from verify_rates.errors import UsageError, real, whole
from verify_rates.solvers.readers.loops import Loop, Record, Script, Tensors, Workers, record
from verify_rates.solvers.traced.outside import of_library
from verify_rates.support.later import later

with later():
    from unittest.mock import patch

    import cloudpickle
    import jax
    import optax
    import torch
    import torch.distributed as dist
    from flwr import common
    from flwr.app import ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
    from flwr.supercore import task_identity
    from joblib.externals import loky
    from joblib.externals.loky import ProcessPoolExecutor

Code = Any  # an object of one of three libraries, none of which is imported for its types
_PATIENCE = 120  # seconds that a process waits for another
_MOST_PROCESSES = 8


@dataclass(frozen=True)
class in_processes:
    """Code that uses ``torch.distributed``.

    Every worker runs it in a process of its own, on gloo over the loopback interface.
    """

    code: Code


@dataclass(frozen=True)
class with_clients:
    """A Flower strategy whose clients take ``H`` gradient steps of size ``gamma`` in a round.  No server is started."""

    strategy: Code
    gamma: float
    H: int = 1

    def __post_init__(self) -> None:
        whole(self.H, "H")
        real(self.gamma)


def is_strategy(code: Code) -> bool:
    return hasattr(code, "aggregate_fit") or hasattr(code, "aggregate_train")


def records(code: Code, scripts: Sequence[Script]) -> list[Record]:
    """Run the code once for every script.  An error of the code raises UsageError."""
    if isinstance(code, in_processes):
        return _in_processes(code.code, scripts)
    return _played(code, scripts, None)


def _played(code: Code, scripts: Sequence[Script], rank: int | None) -> list[Record]:
    loop = _loop_of(code)
    try:
        return [record(loop, script, rank) for script in scripts]
    except UsageError:
        raise
    except Exception as error:
        raise UsageError(f"the code failed with {type(error).__name__}: {str(error).rstrip('.')}.") from error


def _loop_of(code: Code) -> Loop:
    if inspect.isgeneratorfunction(code):
        return code
    if isinstance(code, with_clients):
        return partial(_flower, code)
    if is_strategy(code):
        raise UsageError("a Flower strategy needs its clients; write vr.with_clients(strategy, gamma=0.1, H=4).")
    if hasattr(code, "init") and hasattr(code, "update"):
        return partial(_optax, code)
    if callable(code):
        return partial(_torch, code)
    raise UsageError(
        "code is a function like lambda p: torch.optim.SGD(p, lr=0.1), an Optax transformation, a Flower strategy, "
        f"or a loop(x0, w) that yields; not {type(code).__name__}."
    )


def _mean_gradient(x: Sequence[Tensors], w: Workers) -> list[Tensors]:
    gradients = [w.grad(x, i) for i in w.own]
    return [sum(parts) / len(gradients) for parts in zip(*gradients, strict=True)]


def _torch(make: Code, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    """``make(parameters)`` gives an optimiser, or one with its schedulers."""
    usual = torch.get_default_dtype()
    torch.set_default_dtype(getattr(torch, w.script.dtype))  # ASGD keeps its step size in the default type
    try:
        x = [torch.nn.Parameter(torch.tensor(part)) for part in w.split(x0)]
        parts = make(x)
        optimiser, *schedulers = parts if isinstance(parts, (tuple, list)) else (parts,)
        if not hasattr(optimiser, "step"):
            raise UsageError(
                f"the function returned {type(optimiser).__name__}; it must return a PyTorch optimiser, or yield."
            )
        while True:
            getattr(optimiser, "train", lambda: None)()  # schedule-free optimisers keep two points
            for parameter, gradient in zip(x, _mean_gradient(x, w), strict=True):
                parameter.grad = gradient
            for part in (optimiser, *schedulers):
                part.step()
            getattr(optimiser, "eval", lambda: None)()
            yield x
    finally:
        torch.set_default_dtype(usual)


def _optax(transformation: Code, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    with jax.enable_x64(w.script.dtype == "float64"):
        x = [jax.numpy.asarray(part) for part in w.split(x0)]
        state = transformation.init(x)
        while True:
            gradient = [jax.numpy.asarray(part) for part in _mean_gradient(x, w)]
            updates, state = transformation.update(gradient, state, x)
            x = optax.apply_updates(x, updates)
            yield x


def _flower(code: with_clients, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    strategy, x = copy.deepcopy(code.strategy), w.split(x0)
    aggregate = _aggregate_fit if hasattr(strategy, "aggregate_fit") else _aggregate_train
    for number in range(1, w.steps + 1):
        models = [x] * w.n
        for _ in range(code.H):
            models = [
                [p - code.gamma * g for p, g in zip(own, w.grad(own, i), strict=True)] for i, own in enumerate(models)
            ]
        with _without_a_server():
            x = aggregate(strategy, number, x, models)
        yield x


@contextmanager
def _without_a_server() -> Iterator[None]:
    """Flower's messages name the task that sends them, which its server would set.

    Its notes on each round are left out.
    """
    logger = logging.getLogger("flwr")
    level = logger.level
    logger.setLevel(logging.ERROR)
    try:
        with patch.multiple(task_identity.TaskIdentity, _task_id=1, _run_id=1, _node_id=1):
            yield
    finally:
        logger.setLevel(level)


def _aggregate_fit(strategy: Code, number: int, x: Tensors, models: Sequence[Tensors]) -> Tensors:
    """A round of a strategy of ``flwr.server``.  Our start replaces its initial parameters."""
    if number == 1:
        starts = {"initial_parameters": common.ndarrays_to_parameters(x), "current_weights": x}
        for name, start in starts.items():
            if hasattr(strategy, name):
                setattr(strategy, name, start)
    status = common.Status(common.Code.OK, "")
    results = [(None, common.FitRes(status, common.ndarrays_to_parameters(model), 1, {})) for model in models]
    return common.parameters_to_ndarrays(strategy.aggregate_fit(number, results, [])[0])


def _aggregate_train(strategy: Code, number: int, x: Tensors, models: Sequence[Tensors]) -> Tensors:
    """A round of a strategy of ``flwr.serverapp``.  Every client replies."""
    strategy.min_available_nodes = strategy.min_train_nodes = len(models)
    grid = SimpleNamespace(get_node_ids=lambda: range(len(models)))
    requests = strategy.configure_train(number, ArrayRecord(x), ConfigRecord(), grid)
    contents = [
        RecordDict({"arrays": ArrayRecord(model), "metrics": MetricRecord({"num-examples": 1})}) for model in models
    ]
    replies = [Message(content, reply_to=request) for content, request in zip(contents, requests, strict=True)]
    return strategy.aggregate_train(number, replies)[0].to_numpy_ndarrays()


def _pickled(code: Code) -> bytes:
    """A user's module is sent by value, because a new process may not find its file."""
    module = inspect.getmodule(getattr(code, "func", code))
    with ExitStack() as stack:
        if module is not None and not of_library(getattr(module, "__file__", None) or "notebook"):
            cloudpickle.register_pickle_by_value(module)
            stack.callback(cloudpickle.unregister_pickle_by_value, module)
        try:
            return cloudpickle.dumps(code)
        except Exception as error:  # every object has its own way to refuse
            hint = "import or make that object inside the function"
            raise UsageError(f"the code cannot be sent to another process ({error}); {hint}.") from error


def _in_processes(code: Code, scripts: Sequence[Script]) -> list[Record]:
    n = scripts[0].gradients.shape[1]
    if n > _MOST_PROCESSES:
        raise UsageError(f"code runs in at most {_MOST_PROCESSES} processes, not {n}.")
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
    return [Record(dict(points), own.roundoff) for points, own in zip(joined, ranks[0], strict=True)]


def _as_a_rank(pickled: bytes, scripts: Sequence[Script], rank: int, folder: str) -> list[Record]:
    os.environ["GLOO_SOCKET_IFNAME"] = "lo0" if sys.platform == "darwin" else "lo"
    n = scripts[0].gradients.shape[1]
    dist.init_process_group("gloo", f"file://{folder}/store", timedelta(seconds=_PATIENCE), n, rank)
    played = _played(cloudpickle.loads(pickled), scripts, rank)
    dist.barrier()
    return played
