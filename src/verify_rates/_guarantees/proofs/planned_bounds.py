"""The tests of the premises for a bound of ``plan``, which lies in a lower layer and has no experiment."""

from __future__ import annotations

import numpy as np

from verify_rates._guarantees.assumptions import Refuted
from verify_rates._guarantees.premises.gate import require_fit
from verify_rates.problems._gradient_accumulation import accumulated
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._planning.rows import Row


def find_fault(proved: Rate, row: Row, problem: Oracle, x0: np.ndarray) -> str:
    """Name a premise of the bound that this row's run on the problem does not meet; nothing if none is found."""
    compressor = row.compression.compressor(problem.d) or ("identity" if "compress" in row.words else None)
    setup = Setup(
        method=row.method,
        hyper=row.method.hypers(**proved.hyper)._asdict(),
        problem=accumulated(problem, row.B),
        compressor=get_compressor(compressor, problem.d) if compressor else None,
        topology=get_topology(row.topology, problem.n) if row.topology else None,
        x0=x0,
        options={},
        standard=frozenset(),
    )
    try:
        require_fit([proved], setup)
    except Refuted as fault:
        return str(fault)
    return ""
