"""Name the compressor and the graph of a run, and find the compression ratio that the user has asked for."""

import numpy as np

from verify_rates._arguments.spellings import has_values, read_share, split_method
from verify_rates._job.experiment.record import Experiment
from verify_rates._job.guarantees.grid import Setting
from verify_rates._job.pricing.messages import Messages
from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import Identity, RandK, TopK

with later():
    from verify_rates.solvers.topologies import fixed_graphs


def name_compressor(setup: Setup, setting: Setting) -> str:
    """Return its name as papers write it, such as "top-4" or "sign"; nothing if whole vectors are sent.

    A share stays a share, as in "top-25 %", since a timed model has far more entries than the problem.
    """
    compressor, d = setup.compressor, setup.problem.d
    if isinstance(compressor, Identity | None):
        return ""
    if not isinstance(compressor, TopK | RandK):
        return str(compressor if hasattr(compressor, "describe") else getattr(compressor, "name", "unnamed"))
    if compressor.k == d:
        return ""
    kind = "top" if isinstance(compressor, TopK) else "unbiased rand" if compressor.scaled else "rand"
    share = _find_share(setting, d)
    return f"{kind}-{100 * share:.3g} %" if share else f"{kind}-{compressor.k}"


def _find_share(setting: Setting, d: int) -> float | None:
    typed = setting.experiment.compressor
    return typed_delta(setting) or (Messages.of(typed, d).meant if isinstance(typed, str) else None)


def find_shares(setup: Setup, setting: Setting) -> tuple[float, float] | None:
    """Return the share of the entries that was asked of top-k or rand-k, and the one that it keeps."""
    compressor, d = setup.compressor, setup.problem.d
    if isinstance(compressor, TopK | RandK) and (share := _find_share(setting, d)):
        return share, compressor.k / d
    return None


def describe_compressor(setup: Setup, setting: Setting) -> str:
    """Return it as a sentence has it, where only top-k and rand-k need no noun."""
    name = name_compressor(setup, setting)
    if not isinstance(setup.compressor, TopK | RandK):
        return name and f"the compressor {name}"
    return f"{name} (k = {setup.compressor.k})" if name.endswith("%") else name


def name_graph(experiment: Experiment) -> str:
    if experiment.topology is None:
        return ""
    return f"the {without_folders(str(experiment.topology)) if isinstance(experiment.topology, str) else 'given'} graph"


def describe_mixing(setup: Setup) -> str:
    graph = setup.topology
    if graph is None or not isinstance(graph, fixed_graphs.Topology):
        return ""
    has_default_weights = np.array_equal(graph.W, fixed_graphs.metropolis(graph.graph))  # others stand in its name
    return f"{'Metropolis weights, ' if has_default_weights else ''}spectral gap {graph.spectral_gap:.2g}"


def typed_delta(setting: Setting) -> float | None:
    """Return the ratio that the sweep gives this setting, as a quantity of its own or with the method."""
    method = setting.values.get("method")
    values = split_method(str(method))[1] if has_values(method) else method[1] if isinstance(method, tuple) else {}
    delta = {**values, **setting.values}.get("delta")
    return (
        None
        if delta is None or "delta" in setting.experiment.question.method.hyper._fields
        else read_share(delta, "delta")
    )
