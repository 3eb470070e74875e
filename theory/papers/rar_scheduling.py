"""Scheduling ring-all-reduce jobs under contention (arXiv 2207.07817).  Times are in slots.
The scheduler returns the limit theta~.

The checks cover contention, the time of an iteration, and the scheduler SJF-BCO.  An exact search gives the optimum.

Servers hold GPUs, numbered server by server.  A job asks for G GPUs at once and keeps them until its
F iterations are done.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory.claims import Claim, Paper, claim, product
from verify_rates.theory.protocols._cluster import (
    Cluster,
    Job,
    Placed,
    bandwidth,
    contention,
    estimate,
    iteration_slots,
    play,
)
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    from verify_rates.theory.protocols._messages import RankClocks
    from verify_rates.theory.protocols._streams import ring_all_reduce
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "On Scheduling Ring-All-Reduce Learning Jobs in Multi-Tenant GPU Clusters with Communication Contention",
    "arXiv 2207.07817",
    rows=("000-19",),
    kind="schedule, cost model (contention)",
    distributed=False,
)
TEXT = Source("Ring-all-reduce scheduling", "", Reading.PAPER, "the authors' copy for MobiHoc 2022")
STATED: dict[str, Any] = {"source": TEXT}
THREE: dict[str, Any] = {
    "sizes": ((1, 1), (1, 1), (1, 2)),
    "gpus": 2,
}  # (GPUs, slots): one job too long for the order of arrival


class Schedule(NamedTuple):
    """Jobs with their GPUs in the order of decision; a GPU works through its jobs in that order."""

    makespan: Any
    placed: tuple[Placed, ...]
    loads: tuple[Any, ...] = ()  # U: estimated slots per GPU
    theta: int = 0
    kappa: int = 0


def sjf_bco(jobs: Sequence[Job], cluster: Cluster, T: int) -> Schedule:
    """Run the paper's scheduler.  It places the smallest jobs first, bisects the limit theta and scans kappa.

    T is the largest limit.  The paper's lambda is 1, and :func:`estimate` gives the slots rho_hat/u of each job.

    Errors: UsageError where no limit up to T admits all jobs.

    >>> sjf_bco([Job(1, 3), Job(1, 2)], Cluster((2,)), 8).makespan
    3
    """
    whole(T, "T")
    rho = [estimate(j, cluster) for j in jobs]
    best: Schedule | None = None
    left, right = 1, T
    while left <= right:
        theta = (left + right) // 2
        found = _over_kappa(jobs, cluster, theta, rho)
        if found is not None and (best is None or found.makespan < best.makespan):
            best, right = found, theta - 1
        else:
            left = theta + 1
    if best is None:
        raise UsageError(f"no limit up to T = {T} admits all jobs; take a larger one.")
    return best


def _over_kappa(jobs: Sequence[Job], cluster: Cluster, theta: int, rho: Sequence[Any]) -> Schedule | None:
    best: Schedule | None = None
    order = sorted(range(len(jobs)), key=lambda j: jobs[j].G)
    for kappa in range(1, max(j.G for j in jobs) + 1):
        placed, loads = [], [0 for _ in cluster.home]
        for j in order:
            gpus = _least_loaded(jobs[j].G, _candidates(jobs[j], cluster, loads, kappa), loads, theta, rho[j])
            if gpus is None:  # loads never fall, so waiting for a job to end admits nothing more
                break
            for g in gpus:
                loads[g] += rho[j]
            placed.append((j, gpus))
        else:
            made = Schedule(play(jobs, cluster, placed)[0], tuple(placed), tuple(loads), theta, kappa)
            if best is None or made.makespan < best.makespan:
                best = made
    return best


def _candidates(job: Job, cluster: Cluster, loads: Sequence[Any], kappa: int) -> list[int]:
    """A small job may use any GPU.  A large job uses the least loaded servers that together have enough GPUs."""
    home = cluster.home
    if kappa >= job.G:
        return list(range(len(home)))
    on = [[g for g, s in enumerate(home) if s == server] for server in range(len(cluster.servers))]
    chosen: list[int] = []
    for server in sorted(range(len(on)), key=lambda s: Fraction(sum(loads[g] for g in on[s])) / len(on[s])):
        if len(chosen) >= job.G:
            break
        chosen += on[server]
    return chosen


def _least_loaded(
    G: int, candidates: Sequence[int], loads: Sequence[Any], theta: Any, rho: Any
) -> tuple[int, ...] | None:
    idle = [g for g in candidates if loads[g] + rho <= theta]
    return tuple(sorted(sorted(idle, key=lambda g: (loads[g], g))[:G])) if len(idle) >= G else None


def brute_force(jobs: Sequence[Job], cluster: Cluster) -> Schedule:
    """The least makespan over all orders and placements (a few jobs on a few GPUs)."""
    gpus = range(len(cluster.home))
    best: Schedule | None = None
    for order in itertools.permutations(range(len(jobs))):
        for sets in itertools.product(*(itertools.combinations(gpus, jobs[j].G) for j in order)):
            made = Schedule(
                play(jobs, cluster, tuple(zip(order, sets, strict=True)))[0], tuple(zip(order, sets, strict=True))
            )
            if best is None or made.makespan < best.makespan:
                best = made
    if best is None:
        raise UsageError("a job asks for more GPUs than the cluster has.")
    return best


def _plain(sizes: Sequence[Sequence[int]]) -> list[Job]:
    """Jobs (G, slots) without communication: an iteration is a slot."""
    return [Job(g, f) for g, f in sizes]


def _instances(gpus: int, most: int, lengths: Sequence[int]) -> Iterator[list[Job]]:
    """All lists of up to ``most`` jobs in the scheduler's order."""
    kinds = [(g, f) for g in range(1, gpus + 1) for f in lengths]
    for count in range(1, most + 1):
        for chosen in itertools.product(kinds, repeat=count):
            if list(chosen) == sorted(chosen, key=lambda c: c[0]):
                yield _plain(chosen)


@claim(
    "rar_scheduling.2",
    "Our reading of Lemma 2: the largest execution time of a GPU equals the limit theta~ at which the bisection"
    " finds its best schedule. If theta~ is the least feasible limit visited, our example is no violation.",
    kind="property",
    relation="==",
    grid=({"sizes": ((1, 1),), "gpus": 1, "T": 4},),
    expect="fails",
    domain={"T": (1, 32)},
    printed="max execution time = theta~",
    source="our reading of Lemma 2",
)
def lemma_2(sizes: Sequence[Sequence[int]], gpus: int, T: int) -> Found:
    """Compare the largest load with the limit that the bisection returns."""
    found = sjf_bco(_plain(sizes), Cluster((gpus,)), T)
    top = float(max(found.loads))
    told = f"the largest execution time of a GPU is {top:g}, the bisection returns the limit {found.theta}"
    return Found.exact(top, found.theta, "==", proves=True, message=told)


@claim(
    "rar_scheduling.2.repaired",
    "The largest load of a GPU never exceeds the limit that the bisection returns.",
    kind="property",
    grid=product(gpus=(1, 2, 3), most=3),
    domain={"gpus": (1, 4), "most": (1, 4)},
)
def lemma_2_repaired(gpus: int, most: int) -> Found:
    """The largest load never exceeds the returned limit, over all small instances."""
    wrong = []
    for jobs in _instances(gpus, most, (1, 2)):
        found = sjf_bco(jobs, Cluster((gpus,)), sum(j.F for j in jobs))
        wrong.append(max(found.loads) > found.theta)
    return Found.among(wrong, proves=True)


@claim(
    "rar_scheduling.3",
    "Lemma 3 with exact estimates and no contention: the makespan is at most n_g times the largest load.",
    kind="property",
    grid=(
        {"servers": (2,), "most": 4},
        {"servers": (3,), "most": 3},
        {"servers": (1, 2), "most": 3},
        {"servers": (2, 2), "most": 3},
    ),
    printed="makespan <= n_g*theta~",
    domain={"servers": [(2,), (3,), (4,), (1, 2), (2, 2)], "most": (1, 5)},
    source=TEXT.at("Lemma 3"),
)
def lemma_3(servers: Sequence[int], most: int) -> Found:
    """Compare the makespan with n_g times the largest load (the smaller reading).
    Try all small instances with exact estimates.
    """
    wrong, cases, worst = 0, 0, Fraction(0)
    for jobs in _instances(sum(servers), most, (1, 3)):
        found = sjf_bco(jobs, Cluster(tuple(servers)), 24)
        ratio = Fraction(found.makespan, max(j.G for j in jobs) * max(found.loads))
        worst, cases, wrong = max(worst, ratio), cases + 1, wrong + (ratio > 1)
    return Found.count(wrong, cases, proves=True)


def _real_cluster(servers: Sequence[int], alpha: int = 0) -> Cluster:
    """Return a cluster in which nothing is free.  The paper's prose asks for a positive overhead xi2."""
    return Cluster(
        tuple(servers), b_i=Fraction(100), b_e=Fraction(1), C=Fraction(100), xi2=Fraction(1, 720), alpha=alpha
    )


def _model_premises(jobs: Sequence[Job], cluster: Cluster, found: Schedule) -> dict[str, bool]:
    """Test what Sections 4 and 5 assume of every instance and schedule."""
    order = [jobs[j].G for j, _ in found.placed]
    return {
        "xi1 and xi2 lie in (0, 1]": 0 < cluster.xi1 <= 1 and 0 < cluster.xi2 <= 1,
        "links within a server are faster than those between servers": cluster.b_e < cluster.b_i < math.inf,
        "every job gets the GPUs that it asks for": sorted((j, len(set(gpus))) for j, gpus in found.placed)
        == [(j, job.G) for j, job in enumerate(jobs)],
        "jobs are placed by their number of GPUs (the paper leaves ties open)": order == sorted(order),
    }


def _contending(servers: Sequence[int], alpha: int) -> tuple[list[Job], Cluster]:
    job = Job(2, 8, m=Fraction(1, 9), compute=Fraction(1, 72))
    return [job, job], _real_cluster(servers, alpha)


def _contention_premises(servers: Sequence[int], alpha: int) -> dict[str, bool]:
    """The premises of Lemma 3.  Both jobs start at once, so a job's end is its true time."""
    jobs, cluster = _contending(servers, alpha)
    found = sjf_bco(jobs, cluster, 24)
    _, ends = play(jobs, cluster, found.placed)
    alone, shared = bandwidth(cluster, 2, 1), bandwidth(cluster, 2, 2)
    return _model_premises(jobs, cluster, found) | {
        "f(alpha, 1) = 1, and f grows with contention": shared < alone == cluster.b_e,
        "estimates lie between l > 0 and u = 1 times the true time": all(
            0 < estimate(job, cluster) <= end for job, end in zip(jobs, ends, strict=True)
        ),
    }


@claim(
    "rar_scheduling.3.contention",
    "Lemma 3: the makespan is at most n_g times the largest estimated load, also with contention. Here a job's"
    " estimate is the time that it takes alone.",
    kind="property",
    grid=({"servers": (1, 2, 1), "alpha": 1},),
    expect="fails",
    printed="makespan <= n_g*theta~",
    domain={"alpha": (0, 4)},
    source=TEXT.at("Lemma 3"),
    erratum=Erratum(
        Flaw.MISSING_CONDITION, "Ask that no estimate is below the true time.", "rar_scheduling.3", _contention_premises
    ),
)
def lemma_3_contention(servers: Sequence[int], alpha: int) -> Found:
    """Run two jobs of two GPUs that share the middle server's link.
    A job that runs alone needs one slot.
    """
    jobs, cluster = _contending(servers, alpha)
    found = sjf_bco(jobs, cluster, 24)
    bound = 2 * max(found.loads)
    said = f"the jobs, placed as {found.placed}, end after {found.makespan}, n_g times the largest load is {bound}"
    return Found.exact(found.makespan, bound, proves=True, message=said)


def _on_one_server(sizes: Sequence[Sequence[int]], gpus: int) -> tuple[list[Job], Cluster]:
    """Return jobs (G, slots) that complete one iteration in a slot, with all overheads."""
    return [Job(G, slots, m=Fraction(1), compute=Fraction(3, 4)) for G, slots in sizes], _real_cluster((gpus,))


def _optimum_premises(sizes: Sequence[Sequence[int]], gpus: int, what: str) -> dict[str, bool]:
    """The premises of Lemma 4 and Theorem 5, with phi = u = l = 1.  One server has no contention."""
    jobs, cluster = _on_one_server(sizes, gpus)
    times = [
        {play([job], cluster, [(0, chosen)])[0] for chosen in itertools.combinations(range(gpus), job.G)}
        for job in jobs
    ]
    return _model_premises(jobs, cluster, sjf_bco(jobs, cluster, 32)) | {
        "no time depends on the schedule, so phi = 1": all(len(own) == 1 for own in times),
        "estimates are exact, so u = l = 1": times == [{estimate(job, cluster)} for job in jobs],
    }


GREEDY = Erratum(
    Flaw.WRONG_RESULT,
    "The scheduler is greedy. For jobs on one GPU each, multiply the bound by 2 - 1/N, where N counts the GPUs.",
    "rar_scheduling.5.repaired",
    _optimum_premises,
)


@claim(
    "rar_scheduling.4",
    "Lemma 4: the largest load is at most phi*(u/l)*theta*, "
    "where theta* is its least possible value (here phi = u = l = 1).",
    kind="property",
    grid=({**THREE, "what": "load"},),
    expect="fails",
    printed="theta~ <= phi*(u/l)*theta*",
    domain={"gpus": (1, 4)},
    source=TEXT.at("Lemma 4"),
    erratum=GREEDY,
)
@claim(
    "rar_scheduling.5",
    "Theorem 5: the makespan is within n_g*phi*u/l of the optimum (here n_g = phi = u = l = 1).",
    kind="property",
    grid=({**THREE, "what": "makespan"},),
    expect="fails",
    printed="approximation ratio n_g*phi*u/l",
    domain={"gpus": (1, 4)},
    source=TEXT.at("Theorem 5"),
    erratum=GREEDY,
)
def against_optimum(sizes: Sequence[Sequence[int]], gpus: int, what: str) -> Found:
    """Compare the scheduler with a full search.  Estimates are exact on one server, so phi = u = l = 1."""
    jobs, cluster = _on_one_server(sizes, gpus)
    found, best = sjf_bco(jobs, cluster, 32), brute_force(jobs, cluster)
    n_g = max(j.G for j in jobs)
    value, bound = (
        (max(found.loads), least_load(jobs, gpus)) if what == "load" else (found.makespan, n_g * best.makespan)
    )
    told = f"the schedule found has {what} {value}, the claim says at most {bound}"
    return Found.exact(value, bound, proves=True, message=told)


def least_load(jobs: Sequence[Job], gpus: int) -> int:
    """The smallest possible largest load over all placements (theta*)."""
    return min(
        max(sum(j.F for j, s in zip(jobs, sets, strict=True) if g in s) for g in range(gpus))
        for sets in itertools.product(*(itertools.combinations(range(gpus), j.G) for j in jobs))
    )


@claim(
    "rar_scheduling.5.repaired",
    "For single-GPU jobs with exact estimates, the scheduler is greedy and stays within 2 "
    "- 1/N of the optimum (Graham's bound).",
    kind="property",
    grid=({"gpus": 2, "most": 5}, {"gpus": 3, "most": 4}),
    source="derived from Graham 1966",
    domain={"gpus": (1, 4), "most": (1, 4)},
)
def graham(gpus: int, most: int) -> Found:
    """Single-GPU jobs with exact estimates stay within 2 - 1/N of the optimum, over all small instances."""
    wrong = []
    for count in range(1, most + 1):
        for lengths in itertools.product((1, 2, 3), repeat=count):
            jobs = [Job(1, f) for f in lengths]
            wrong.append(
                sjf_bco(jobs, Cluster((gpus,)), 16).makespan > (2 - Fraction(1, gpus)) * least_load(jobs, gpus)
            )
    return Found.among(wrong, proves=True)


@claim(
    "rar_scheduling.7",
    "Contention (6): at each server that j's ring leaves, count the jobs whose rings leave it. "
    "p_j is the largest count. It is 0 for a job within one server.",
    grid=(
        {"servers": (2, 2), "sizes": (2, 2)},
        {"servers": (1, 2, 2), "sizes": (2, 2, 1)},
        {"servers": (2, 2, 2), "sizes": (2, 3)},
        {"servers": (2, 2, 2), "sizes": (2, 2, 2)},
    ),
    **STATED,
    domain={"servers": [(2, 2, 2), (1, 2, 4), (3, 3), (1, 1, 1, 3)], "sizes": [(2, 2), (1, 5), (3, 3), (2, 2, 2)]},
    printed="p_j[t] = max_s 1(0 < y_js < G_j) * sum over active j' of 1(0 < y_j's < G_j')",
)
@claim(
    "rar_scheduling.13",
    "Contention is at most the number of GPUs of the largest server.",
    kind="property",
    grid=({"servers": (1, 3), "sizes": (2, 2)}, {"servers": (3, 3), "sizes": (2, 2, 2)}),
    **STATED,
    printed="k_j <= max_s O_s",
    domain={"servers": [(2, 2, 2), (1, 2, 4), (3, 3), (1, 1, 1, 3)], "sizes": [(2, 2), (1, 5), (3, 3), (2, 2, 2)]},
)
def contention_of_rings(servers: Sequence[int], sizes: Sequence[int]) -> Found:
    """Lay the rings of every placement, and count the jobs on each link."""
    home = Cluster(tuple(servers)).home
    jobs = [Job(g, 1) for g in sizes]
    wrong = []
    for sets in itertools.product(*(itertools.combinations(range(len(home)), g) for g in sizes)):
        if len(set().union(*map(set, sets))) < sum(sizes):
            continue
        rings = [
            {(home[a], home[b]) for a, b in zip(s, (*s[1:], s[0]), strict=True) if home[a] != home[b]} for s in sets
        ]
        leaving = [{a for a, _ in ring} for ring in rings]  # servers whose link the job's ring takes
        said = contention([[sum(home[g] == s for g in gpus) for s in range(len(servers))] for gpus in sets], jobs)
        counted = [max((sum(s in other for other in leaving) for s in mine), default=0) for mine in leaving]
        wrong.append(said != counted or max(said) > max(servers))
    return Found.among(wrong, proves=True)


@claim(
    "rar_scheduling.9.below",
    "The bandwidth b_e/f(alpha, k) never exceeds b_e, where f = k + alpha*(k-1) and k = xi1*p in (0, ..].",
    kind="property",
    grid=({"alpha": 1, "xi1": 0.5, "p": 1, "least_one": False},),
    expect="fails",
    source="our question: does the definition make sense for xi1*p < 1?",
    domain={"alpha": (0, 20), "xi1": (0.01, 1.0), "p": (1, 32)},
)
@claim(
    "rar_scheduling.9.repaired",
    "With k = max(1, xi1*p) the bandwidth b_e/(k + alpha*(k-1)) never exceeds b_e.",
    kind="property",
    grid=product(alpha=(0, 1, 5), xi1=(0.25, 0.5, 1.0), p=(1, 2, 8), least_one=True),
    domain={"alpha": (0, 20), "xi1": (0.01, 1.0), "p": (1, 32)},
)
def bandwidth_falls(alpha: int, xi1: float, p: int, least_one: bool) -> Found:
    """Compare the bandwidth of a job on several servers with b_e.  p = 1 means that the job is alone."""
    value = bandwidth(Cluster((1, 1), b_e=1.0, alpha=alpha, xi1=xi1), 2, p, least_one)
    top = 1e300 if math.isinf(value) or value < 0 else float(value)
    told = f"with k = {xi1 * p:g} the formula gives a bandwidth of {value} where the link has b_e = 1"
    return Found.exact(top, 1.0, proves=True, message=told)


@claim(
    "rar_scheduling.11",
    "Iteration time (8): (m/w)*2*(w-1)/B + (m/w)*(w-1)/C + gamma + forward + backward.",
    grid=product(w=(1, 2, 3, 8)),
    **STATED,
    printed="tau_j = (m_j/w_j)*2*(w_j-1)/B_j + (m_j/w_j)*(w_j-1)/C + gamma_j + Df_j*M_j + Db_j",
    domain={"w": (1, 32), "m": (0, 99), "compute": (1, 9), "b_e": (1, 99), "C": (1, 99), "p": (1, 8)},
)
def ring_slots(w: int, m: int = 12, compute: int = 3, b_e: int = 5, C: int = 7, p: int = 1) -> Found:
    """Play the ring message by message, and add the computation and the overhead."""
    job = Job(w, 1, m=Fraction(m), compute=Fraction(compute))
    cluster = Cluster((1,) * w, b_e=Fraction(b_e), C=Fraction(C), xi2=Fraction(1, 9))
    played = ring_all_reduce(w, Fraction(m), 1 / bandwidth(cluster, w, p), add=lambda x: x / C).seconds
    return Found.count(int(iteration_slots(job, cluster, w, p) != played + Fraction(w, 9) + compute), 1)


@claim(
    "rar_scheduling.11.monotone",
    "If b_i >= b_e, an iteration never gets shorter with more contention or more servers.",
    kind="property",
    grid=product(w=(2, 8), alpha=(0, 1), b_i=100, b_e=2),
    domain={
        "w": (1, 32),
        "alpha": (0, 20),
        "b_i": (1, 100),
        "b_e": (1, 100),
        "m": (0, 99),
        "xi1": (0.01, 1.0),
        "xi2": (0.0, 1.0),
    },
    when=("b_i >= b_e",),
)
def monotone_slots(w: int = 8, alpha: int = 1, b_i: int = 100, b_e: int = 2, **letters: float) -> Found:
    """An iteration never gets shorter with contention or with servers, over small parameters."""
    wrong = []
    for m, xi1, xi2 in each_case(letters, m=(1, 5), xi1=(Fraction(1, 2), 1), xi2=(0, Fraction(1, 4))):
        cluster = Cluster((1,) * w, b_i=Fraction(b_i), b_e=Fraction(b_e), C=Fraction(7), alpha=alpha, xi1=xi1, xi2=xi2)
        job = Job(w, 1, m=Fraction(m))
        table = [[iteration_slots(job, cluster, used, p) for p in (1, 2, 3, 6)] for used in range(1, w + 1)]
        wrong.append(
            any(row != sorted(row) for row in table) or any(list(c) != sorted(c) for c in zip(*table, strict=True))
        )
    return Found.among(wrong, proves=True)


@claim(
    "rar_scheduling.12",
    "For tau <= 1 a job completes floor(1/tau) iterations a slot, and ends with the first slot that reaches F.",
    grid=(*product(G=(1, 3)), {"G": 1, "tau": 0.3}),
    **STATED,
    domain={"G": (1, 32), "F": (1, 100), "tau": (0.01, 2.0)},
    printed="phi_j[t] = floor(1/tau_j[t]) iterations per slot",
    when=("tau <= 1",),
)
def completion(G: int, **letters: float) -> Found:
    """A job alone ends after ceil(F/floor(1/tau)) slots, played slot by slot."""
    wrong = []
    for F, compute in each_case(letters, F=(1, 5, 9), tau=(Fraction(1, 3), Fraction(2, 5), Fraction(1))):
        tau = iteration_slots(Job(G, F, compute=compute), Cluster((G,)), 1, 0)
        played, _ = play([Job(G, F, compute=compute)], Cluster((G,)), [(0, tuple(range(G)))])
        per_slot, slots, done = math.floor(1 / tau), 0, 0
        while done < F:
            slots, done = slots + 1, done + per_slot
        wrong.append(played != slots)
    return Found.among(wrong)


@claim(
    "rar_scheduling.12.progress",
    "Every job makes progress in every slot: floor(1/tau) >= 1.",
    kind="property",
    relation=">=",
    grid=product(compute=2),
    source="our question: what if an iteration is longer than a slot?",
    expect="fails",
    domain={"compute": (1, 9)},
)
def progress(compute: int) -> Found:
    """Count the iterations per slot if one iteration takes ``compute`` slots.  Every job must make progress."""
    per_slot = math.floor(1 / iteration_slots(Job(1, 1, compute=Fraction(compute)), Cluster((1,)), 1, 0))
    told = (
        f"a job whose iteration takes {compute} slots makes floor(1/{compute}) = {per_slot} iterations a slot, for ever"
    )
    return Found.exact(per_slot, 1.0, ">=", proves=True, message=told)


@claim(
    "rar_scheduling.14",
    "In a ring a worker sends 2*m*(w-1)/w. With a parameter server the whole system moves 2*w*m.",
    grid=product(w=(1, 2, 8), per_worker=False),
    **STATED,
    domain={"w": (1, 32), "m": (0, 100)},
    printed="ring all-reduce: 2*m*(w-1)/w per worker; parameter server: 2*w*m in the whole system",
)
@claim(
    "rar_scheduling.14.repaired",
    "A worker of a parameter server sends m and receives m, so it moves 2*m.",
    grid=product(w=(1, 2, 8), per_worker=True),
    domain={"w": (1, 32), "m": (0, 100)},
    printed="one worker sends d and receives d",
    source=TEXT,
)
def volumes(w: int, per_worker: bool, m: int = 12) -> Found:
    """Play a ring and a parameter server.  Count the words of the whole server system,
    or those of one of its workers.
    """
    net, server = RankClocks(w + 1, 0, 1), w
    for worker in range(w):
        net.together([(worker, server, m)])
        net.together([(server, worker, m)])
    moved, said = (net.words[0] + Fraction(net.words[server], w), 2 * m) if per_worker else (sum(net.words), 2 * w * m)
    ring = ring_all_reduce(w, Fraction(m), 1).words[0]
    return Found.among([moved != said, ring != Fraction(2 * m * (w - 1), w)], proves=True)


CLAIMS = [
    Claim(
        "rar_scheduling.8",
        "Contention (7): k_j = xi1*p_j.",
        not_checkable="a definition",
        **STATED,
        printed="k_j = xi1*p_j, xi1 in (0,1]",
    ),
    Claim(
        "rar_scheduling.9",
        "The bandwidth between servers is b_e/f(alpha, k), for example with f = k + alpha*(k-1).",
        not_checkable="a definition",
        **STATED,
        printed="B_j = b_e/f(alpha,k_j), f(alpha,1) = 1, f increasing in k",
    ),
    Claim(
        "rar_scheduling.10",
        "The overhead is gamma_j = xi2 times the number of servers used.",
        not_checkable="a definition",
        **STATED,
        printed="gamma_j = xi2*(number of servers used), xi2 in (0,1]",
    ),
    Claim(
        "rar_scheduling.1",
        "Theorem 1: approximating the makespan within O(log(n_g)/2^sqrt(log log n_g)) is NP-hard.",
        not_checkable="a hardness statement (and its printed form is ambiguous)",
        **STATED,
        printed="log n_g over 2 sqrt(log log n_g)",
    ),
    Claim(
        "rar_scheduling.6",
        "Theorem 6: the scheduler runs in O(n_g*|J|*N*log N*log T).",
        not_checkable="a running time of the scheduler, not a bound on the error of a method",
        **STATED,
        printed="O(n_g*|J|*N*log N*log T)",
    ),
]
