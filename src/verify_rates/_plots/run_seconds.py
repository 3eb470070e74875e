"""The seconds of a run's recorded steps, at the price of ``compare``.

A run may stand for that of a larger model.  Its messages then keep the same share of that model's entries.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np

from verify_rates._compare.question.messages import Messages
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.compressors._by_tensor import ByTensor
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.theory._notation import units
from verify_rates.theory._time_complexity.step_price import Network
from verify_rates.theory._timeline.exchange import table
from verify_rates.theory._timeline.line import is_simulated, timeline
from verify_rates.theory._timeline.random_pace import of_each_worker
from verify_rates.theory._timeline.symbolic_timeline import entries_of
from verify_rates.theory._timeline.tasks.periods import SOME_STEP


def seconds_of(history: History, network: object) -> np.ndarray:
    """Return when each recorded step is done.  ``network`` is a time line, or the arguments of one."""
    if hasattr(network, "seconds_per_step"):
        return history.steps * network.seconds_per_step
    setup = history.setup
    if not isinstance(network, Mapping) or setup is None:
        raise UsageError("an axis of seconds needs a network: the time of a gradient, the latency and the bandwidth.")
    method = setup.as_it_ran().method
    hyper = {name: SOME_STEP if name == "gamma" else value for name, value in setup.hyper.items()}
    given = _arguments(setup, network)
    if is_simulated(method, hyper, given):
        return history.steps * timeline(method, hyper, **given).seconds_per_step
    given.pop("steps", None)
    priced = Network(**given)
    if given["sampled"] and isinstance(given["compute"], list | tuple):  # a round waits only for the drawn workers
        priced = priced.with_random_times(of_each_worker(given["compute"], priced.given["n"]))
    return priced.seconds_until(method, hyper, history.steps)


def charged_in_words(history: History, network: object) -> str:
    """Name the size and the collective, for the label of an axis.  A given time line has named its own."""
    if not isinstance(network, Mapping) or history.setup is None:
        return ""
    size = units.size_bytes(network.get("size", units.FLOAT_BYTES * history.setup.problem.d))
    usual = "ring" if any(np.ndim(network.get(name, 0)) for name in ("latency", "bandwidth")) else "ideal server"
    way = network.get("collective") or ("gossip" if history.setup.topology else usual)
    return f" ({units.with_prefix(size, 'B')} model, {way.partition('(')[0]})"


def _arguments(setup: Setup, network: Mapping[str, Any]) -> dict[str, Any]:
    """Complete the arguments of a time line from the run."""
    d, compressor = setup.problem.d, setup.compressor
    given = {
        "n": setup.problem.n,
        "size": units.FLOAT_BYTES * d,
        "topology": setup.topology,
        "sampled": setup.options.get("sampled"),
        "shapes": (),  # low-rank messages keep the share that they had in the run
        **network,
    }
    if compressor is None or given.keys() & {"compressor", "bytes_share"}:
        return given
    if isinstance(compressor, TwoWay) or compressor.bits(d) is None:  # the time line says what it needs for these
        return given | {"compressor": compressor}

    entries = entries_of(given["size"])
    if is_own(compressor) or isinstance(compressor, ByTensor):
        # It is defined for d entries only, so a larger model is sent in pieces of that length.
        if entries != d and "bandwidth" in given:
            given["bandwidth"] = table(given["bandwidth"], "bandwidth", units.bits_per_second) * d / entries
            given["size"] = units.ModelSize.of(d, 8 * units.number_bytes(given["size"]))
        return given | {"compressor": compressor}
    messages = Messages.of(compressor, d)
    (share,) = messages.nearest_deltas(d, wanted=[]) if messages.is_sparse else (1.0,)
    return given | {"compressor": messages.for_time_line(entries, share) or "identity"}
