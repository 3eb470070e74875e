"""Simulate ring all-reduce jobs that share a cluster, slot by slot."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole

with later():
    from verify_rates.theory.protocols._streams import positive

Placed = tuple[int, tuple[int, ...]]  # (job, GPUs)


@dataclass(frozen=True)
class Job:
    """A training job.

    Attributes
    ----------
    G, F : GPUs and iterations.
    m : size of the gradient.
    compute : slots of an iteration without communication, forward (per-sample times batch) plus backward.
    """

    G: int
    F: int
    m: Any = 0
    compute: Any = 1

    def __post_init__(self) -> None:
        whole(self.G, "G")
        whole(self.F, "F")
        positive(self.m, "m", zero=True)
        positive(self.compute, "compute")


@dataclass(frozen=True)
class Cluster:
    """Servers and their links; times in slots.

    Attributes
    ----------
    servers : GPUs of every server.
    b_i, b_e, C : the size that one slot moves within a server, moves between servers without contention, and adds.
    xi1 : the share of contending jobs that count.
    xi2 : slots of overhead for each server that a job uses.
    alpha : the constant in the example f = k + alpha*(k-1).
    """

    servers: tuple[int, ...]
    b_i: Any = math.inf
    b_e: Any = 1
    C: Any = math.inf
    xi1: Any = 1
    xi2: Any = 0
    alpha: Any = 0

    def __post_init__(self) -> None:
        if not self.servers:
            raise UsageError("a cluster needs at least one server.")
        for o in self.servers:
            whole(o, "the GPUs of a server")
        if not 0 < self.xi1 <= 1:
            raise UsageError(f"xi1 must be in (0, 1], not {self.xi1!r}.")
        positive(self.xi2, "xi2", zero=True)
        positive(self.alpha, "alpha", zero=True)
        positive(self.b_e, "b_e")

    @property
    def home(self) -> list[int]:
        """Server of every GPU."""
        return [s for s, o in enumerate(self.servers) for _ in range(o)]


def contention(counts: Sequence[Sequence[int]], jobs: Sequence[Job]) -> list[int]:
    """Return the contention p_j of every active job (rar_scheduling.7).

    A job is spread if it uses several servers.  p_j is the largest number of spread jobs on a server of job j,
    including j.
    It is 0 for a job within one server.

    Parameters
    ----------
    counts : per job its GPUs on every server.

    >>> contention([[1, 1], [1, 1], [2, 0]], [Job(2, 1), Job(2, 1), Job(2, 1)])
    [2, 2, 0]
    """
    spread = [[0 < y < job.G for y in row] for row, job in zip(counts, jobs, strict=True)]
    heard = [sum(column) for column in zip(*spread, strict=True)]
    return [max((h for used, h in zip(row, heard, strict=True) if used), default=0) for row in spread]


def bandwidth(cluster: Cluster, servers_used: int, p: int, least_one: bool = True) -> Any:
    """Size per slot of a job's ring (rar_scheduling.9): b_i within a server, else ``b_e/f(k)``, ``k = xi1*p``.

    ``least_one`` keeps k at least 1, unlike the source.  With xi1 < 1 and no other job, the source has k < 1.
    The bandwidth would then be above b_e, infinite or negative.

    >>> bandwidth(Cluster((1, 1), b_e=8, alpha=1), 2, 2)
    2.6666666666666665
    """
    if servers_used == 1:
        return cluster.b_i
    k = cluster.xi1 * p
    k = max(1, k) if least_one else k
    slowed = k + cluster.alpha * (k - 1)
    return cluster.b_e / slowed if slowed else math.inf


def iteration_slots(job: Job, cluster: Cluster, servers_used: int, p: int) -> Any:
    """Add the slots of the ring, the additions, the overhead and the computation of one iteration (rar_scheduling.11).

    >>> iteration_slots(Job(2, 1, m=4, compute=1), Cluster((1, 1), b_e=8), 2, 1)
    1.5
    """
    w, m = job.G, job.m
    exchange = m * 2 * (w - 1) / w / bandwidth(cluster, servers_used, p) if w > 1 else 0
    return exchange + (m * (w - 1) / w / cluster.C if w > 1 else 0) + cluster.xi2 * servers_used + job.compute


def play(jobs: Sequence[Job], cluster: Cluster, placed: Sequence[Placed]) -> tuple[Any, list[int]]:
    """Simulate the jobs, and return the makespan and the end of every job in slots (rar_scheduling.12).

    A job starts when every earlier job on its GPUs has ended.

    Errors: UsageError where no running job completes an iteration in a slot (its iteration is longer than a slot).
    """
    home = cluster.home
    counts = {j: [sum(home[g] == s for g in gpus) for s in range(len(cluster.servers))] for j, gpus in placed}
    ends: dict[int, int] = {}
    left = {j: jobs[j].F for j, _ in placed}
    now = 0
    while len(ends) < len(placed):
        active = [
            j
            for i, (j, gpus) in enumerate(placed)
            if j not in ends and all(other in ends or not set(gpus) & set(theirs) for other, theirs in placed[:i])
        ]
        heard = contention([counts[j] for j in active], [jobs[j] for j in active])
        speed = {
            j: 1 / iteration_slots(jobs[j], cluster, sum(c > 0 for c in counts[j]), p)
            for j, p in zip(active, heard, strict=True)
        }
        whole_speed = {j: math.floor(v) for j, v in speed.items()}
        if not any(whole_speed.values()):
            raise UsageError("no job completes an iteration in a slot; take longer slots.")
        # Nothing changes until the first job ends, so that many slots pass at once.
        slots = min(-(-left[j] // v) for j, v in whole_speed.items() if v)
        now += slots
        for j, v in whole_speed.items():
            left[j] -= v * slots
            if left[j] <= 0:
                ends[j] = now
    return now, [ends[j] for j in range(len(jobs)) if j in ends]


def estimate(job: Job, cluster: Cluster) -> Any:
    """Count the slots of a job that runs alone on as few servers as possible.
    This is the lower bound rho_hat/u on its time.
    """
    per_slot = math.floor(1 / iteration_slots(job, cluster, fewest_servers(job, cluster), 1))
    if not per_slot:
        raise UsageError("a job's iteration is longer than a slot; take longer slots.")
    return -(-job.F // per_slot)


def fewest_servers(job: Job, cluster: Cluster) -> int:
    total = 0
    for used, size in enumerate(sorted(cluster.servers, reverse=True), 1):
        total += size
        if total >= job.G:
            return used
    raise UsageError(f"a job asks for {job.G} GPUs, the cluster has {total}.")
