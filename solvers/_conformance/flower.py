"""A Flower strategy as a loop: a generator that asks ``w`` for gradients and yields the model after each round.

The strategy picks the clients and says what they get; no server is started.  ``_Clients`` take their local steps with
the prepared gradients of ``w`` (its "script").  ``strategy_loop`` serves both of Flower's interfaces, ``flwr.server``
and ``flwr.serverapp``, with stand-ins for what a server would provide.
"""

import copy
import logging
import random
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.loops import Code, Tensors, Workers, silenced

with later():
    from unittest.mock import patch

    from flwr import common
    from flwr.app import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
    from flwr.server import SimpleClientManager
    from flwr.supercore import task_identity

_MINIMA = ("min_available_nodes", "min_train_nodes", "min_available_clients", "min_fit_clients")
_EXAMPLES = 32  # of every client, unless the script says otherwise; with 1 a lost weight would not show
_LOSS = 1.0  # that every client reports
_PATIENCE = 3.0  # seconds for which a strategy may ask for more nodes
_FREE_POLLS = 3  # of the nodes in a round; Flower's own strategies make two
Arrays = list[np.ndarray]


def _layers(strategy: Code) -> Iterator[Code]:
    """A strategy, and those that it wraps."""
    while strategy is not None:
        yield strategy
        strategy = getattr(strategy, "strategy", None)


def least_clients(strategy: Code) -> int:
    """The clients for which a strategy waits."""
    return max(getattr(layer, name, 1) for layer in _layers(strategy) for name in _MINIMA)


@dataclass
class _Clients:
    """They take H steps of size gamma from the model that they get."""

    w: Workers
    gamma: float
    H: int

    def examples(self, i: int) -> int:
        return _EXAMPLES if self.w.script.examples is None else self.w.script.examples[i]

    def train(self, i: int, model: Arrays, config: Iterable[str]) -> Arrays:
        if unused := sorted(set(config) - {"server-round"}):
            self.w.remark("config", f"The strategy sends {', '.join(unused)}, which these clients do not use.")
        for _ in range(self.H):
            model = [p - self.gamma * g for p, g in zip(model, self.w.grad(model, i), strict=True)]
        return model

    def end_round(self, number: int) -> None:
        """Clients that were not asked pass over their gradients."""
        w, end = self.w, number * self.H
        if max(w.done) > end:
            raise UsageError(f"the strategy asks a client twice in round {number}.")
        if (asked := w.done.count(end)) < w.n:
            w.remark("sample", f"The strategy samples: {asked} of {w.n} clients take part in round {number}.")
        w.done = [end] * w.n


def strategy_loop(code: Code, x0: np.ndarray, w: Workers) -> Iterator[Tensors]:
    """``code`` is a strategy with its clients."""
    strategy, clients = copy.deepcopy(code.strategy), _Clients(w, code.gamma, code.H)
    _lower_minima(strategy, w)
    rounds = _server_rounds if hasattr(strategy, "aggregate_fit") else _serverapp_rounds
    with _without_a_server():
        for number, model in enumerate(rounds(strategy, w.tensors(x0), clients), 1):
            clients.end_round(number)
            yield model


def _lower_minima(strategy: Code, w: Workers) -> None:
    if (least := least_clients(strategy)) <= w.n:
        return
    w.remark("minimum", f"The strategy would wait for {least} clients; that minimum was lowered to {w.n}.")
    for layer in _layers(strategy):
        for name in _MINIMA:
            if getattr(layer, name, 1) > w.n:
                setattr(layer, name, w.n)


@contextmanager
def _without_a_server() -> Iterator[None]:
    """Flower's messages name the task that sends them, which its server would set.

    Strategies draw from the global generators, so these get a seed.
    """
    python, numpy = random.getstate(), np.random.get_state()  # noqa: NPY002
    random.seed(0)
    np.random.seed(0)  # noqa: NPY002
    identity = patch.multiple(task_identity.TaskIdentity, _task_id=1, _run_id=1, _node_id=1)
    try:
        with identity, silenced(logging.getLogger("flwr")):
            yield
    finally:
        random.setstate(python)
        np.random.set_state(numpy)  # noqa: NPY002


def _too_few(n: int) -> UsageError:
    return UsageError(f"the strategy waits for more than {n} clients; give more workers.")


# --- flwr.server -----------------------------------------------------------------------------------------------------


@dataclass(eq=False)
class _Proxy:
    """What a strategy knows of a client."""

    cid: str
    node_id: int
    properties: dict[str, object]


def _manager(n: int) -> Code:
    def wait_for(num_clients: int, timeout: int = 0) -> bool:
        if num_clients > n:
            raise _too_few(n)
        return True

    manager: Code = SimpleClientManager()
    manager.wait_for = wait_for
    for i in range(n):
        manager.register(_Proxy(str(i), i, {}))
    return manager


def _server_rounds(strategy: Code, start: dict[str, np.ndarray], clients: _Clients) -> Iterator[Arrays]:
    """Our start replaces the strategy's initial parameters."""
    manager, parameters = _manager(clients.w.n), common.ndarrays_to_parameters(list(start.values()))
    for layer in _layers(strategy):
        for name, value in (("initial_parameters", parameters), ("current_weights", list(start.values()))):
            if hasattr(layer, name):
                setattr(layer, name, value)
    getattr(strategy, "initialize_parameters", lambda _: None)(manager)
    configure = getattr(strategy, "configure_fit", _ask_all)
    status = common.Status(common.Code.OK, "")
    for number in range(1, clients.w.steps + 1):
        results = []
        for client, request in configure(number, parameters, manager):
            model = clients.train(client.node_id, common.parameters_to_ndarrays(request.parameters), request.config)
            reply = common.FitRes(status, common.ndarrays_to_parameters(model), clients.examples(client.node_id), {})
            results.append((client, reply))
        if results:
            parameters = strategy.aggregate_fit(number, results, [])[0] or parameters
        yield common.parameters_to_ndarrays(parameters)


def _ask_all(server_round: int, parameters: Code, client_manager: Code) -> list[tuple[_Proxy, Code]]:
    return [(client, common.FitIns(parameters, {})) for client in client_manager.all().values()]


# --- flwr.serverapp --------------------------------------------------------------------------------------------------


def _nodes(n: int) -> Callable[[], list[int]]:
    """The ids of the nodes in one round.  A strategy that wants more of them asks again and again."""
    polls: list[float] = []

    def get_node_ids() -> list[int]:
        polls.append(time.monotonic())
        if len(polls) > _FREE_POLLS and polls[-1] - polls[_FREE_POLLS] > _PATIENCE:
            raise _too_few(n)
        return list(range(n))

    return get_node_ids


def _record(names: Iterable[str], model: Iterable[np.ndarray]) -> ArrayRecord:
    return ArrayRecord({name: Array(np.asarray(part)) for name, part in zip(names, model, strict=True)})


def _reply(strategy: Code, clients: _Clients, request: Message) -> Message:
    i, content = request.metadata.dst_node_id, request.content
    if not content.array_records:
        raise UsageError("the strategy sends its clients no ArrayRecord.")
    key = getattr(strategy, "arrayrecord_key", "arrays")
    key = key if key in content.array_records else next(iter(content.array_records))
    sent = content.array_records[key]
    config = [name for record in content.config_records.values() for name in record]
    model = clients.train(i, sent.to_numpy_ndarrays(), config)
    *_, inner = _layers(strategy)
    metrics: dict[str, Code] = {getattr(inner, "weighted_by_key", "num-examples"): clients.examples(i)}
    metrics[getattr(inner, "train_loss_key", "train_loss")] = _LOSS
    return Message(RecordDict({key: _record(sent, model), "metrics": MetricRecord(metrics)}), reply_to=request)


def _serverapp_rounds(strategy: Code, start: dict[str, np.ndarray], clients: _Clients) -> Iterator[Arrays]:
    arrays, config = _record(start, start.values()), ConfigRecord()
    for number in range(1, clients.w.steps + 1):
        grid = SimpleNamespace(get_node_ids=_nodes(clients.w.n))
        requests = strategy.configure_train(number, arrays, config, grid)
        aggregated = strategy.aggregate_train(number, list(map(partial(_reply, strategy, clients), requests)))[0]
        arrays = arrays if aggregated is None else aggregated
        yield [arrays[name].numpy() for name in (start if set(arrays) == set(start) else arrays)]
