"""Run tasks on a dask cluster, and say in one sentence why a cluster cannot do them."""

import hashlib
import logging
import os
import time
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import AbstractContextManager, nullcontext
from functools import partial

from verify_rates._support.extras import optional
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, quoted
from verify_rates.solvers._caching.code_digests import package_digest, versions

with later():
    import distributed
    from distributed.deploy import Cluster


type Scheduler = str | distributed.Client | Cluster | None

PATIENCE = 3600.0  # seconds without any worker; a cluster that starts them on demand may wait in a batch queue
_SILENCE = 10.0  # seconds of such a wait before the user is told; a killed worker restarts within a few
_GREETING = 3.0  # seconds in which a scheduler must answer, if the work can do without it
_POLL = 0.05  # seconds between two looks for results
_ROLL_CALL = 1.0  # seconds between two counts of the workers
_MISSING = "missing"

# The user's clients and clusters by their addresses.  Only they know their security.
_given: weakref.WeakValueDictionary[str, distributed.Client | Cluster] = weakref.WeakValueDictionary()


def address_of(scheduler: Scheduler) -> str | None:
    """Return the address of a cluster.  Unlike a client, it can be kept in a result and sent to a worker."""
    if scheduler is None:
        return None
    optional("distributed", "cluster")
    if isinstance(scheduler, str):
        return scheduler
    of_client = getattr(getattr(scheduler, "scheduler", None), "address", None)
    address = getattr(scheduler, "scheduler_address", of_client)
    if not isinstance(address, str):
        raise UsageError(f"scheduler is an open dask client, a cluster or its address, not {quoted(scheduler)}.")
    _given[address] = scheduler
    return address


def _client_for(address: str, **options: float) -> AbstractContextManager[distributed.Client]:
    """Return the user's own client, which stays open, or else a new one."""
    given = _given.get(address)
    if isinstance(given, distributed.Client) and _is_running(given):
        return nullcontext(given)
    try:
        return distributed.Client(address, security=getattr(given, "security", None), set_as_default=False, **options)
    except TypeError:  # dask has no certificate
        raise ValueError("it uses TLS, so give its client, or name the certificates in dask's settings") from None


def on_cluster[Task, Common, Answer](
    work: Callable[[Task, Common], Answer], tasks: Sequence[Task], common: Common, address: str, files: Sequence[str]
) -> Iterator[tuple[Task, Answer | None]]:
    """Yield ``(task, work(task, common))`` as the tasks finish; the answer is None for a task that kills its worker.

    The workers must see the same ``files`` as this process.
    """
    try:
        connection = _client_for(address)
    except (OSError, ValueError) as error:
        raise UsageError(f"cannot reach a dask scheduler at {address!r}: {error}.") from None
    with connection as client:
        try:
            yield from _answers(client, work, tasks, common, files)
        except CancelledError, distributed.comm.CommClosedError:
            raise _lost(address) from None
        except Exception:  # the error of a closed client has another class in each version of dask
            if _is_running(client):  # the task's own error
                raise
            raise _lost(address) from None


def is_open(address: str) -> bool:
    """Return whether the cluster takes tasks.  It may start its workers only once it has some."""
    try:
        with _client_for(address, timeout=_GREETING):
            return True
    except ImportError, OSError, ValueError:  # a result may be read where dask is not installed
        return False


def _is_running(client: distributed.Client) -> bool:
    return client.status == "running"


def _lost(address: str) -> UsageError:
    return UsageError(
        f"the dask scheduler at {address!r} was lost; finished results are kept, so run the command again."
    )


def _answers[Task, Common, Answer](
    client: distributed.Client,
    work: Callable[[Task, Common], Answer],
    tasks: Sequence[Task],
    common: Common,
    files: Sequence[str],
) -> Iterator[tuple[Task, Answer | None]]:
    here, known = _surroundings(files), set[str]()

    def test_new_workers() -> None:
        if new := sorted(client.nthreads().keys() - known):
            for worker, there in client.run(_surroundings, files, workers=new, on_error="return").items():
                if not isinstance(there, OSError):  # the worker has left meanwhile
                    _require_same(worker, here, there)
            known.update(new)

    test_new_workers()
    suspects = []
    # It is sent once.  Unlike scattered data, it needs no worker yet, and outlives one.
    sent = client.submit(partial(_itself, common), pure=False)
    futures = dict(
        zip(client.map(work, tasks, [sent] * len(tasks), pure=False, key="verify-rates"), tasks, strict=True)
    )
    try:
        for future in _finished(client, list(futures)):
            test_new_workers()
            try:
                yield futures[future], future.result()
            except distributed.KilledWorker:
                suspects.append(futures[future])
            future.release()  # or dask computes it again when its worker dies
    finally:
        for future in futures:  # the user's client stays open, and would go on after an interrupt
            future.release()
    for task in suspects:  # dask blames all tasks of a dead worker; each runs alone, to find the one that kills
        (future,) = _finished(client, [client.submit(work, task, sent, pure=False)])
        try:
            yield task, future.result()
        except distributed.KilledWorker:
            yield task, None


def _itself[Common](common: Common) -> Common:
    return common


def _finished(client: distributed.Client, futures: list[distributed.Future]) -> Iterator[distributed.Future]:
    completed = distributed.as_completed(futures, loop=client.loop)
    last_roll_call = time.monotonic()
    while not completed.is_empty():
        if completed.has_ready():
            yield next(completed)
            continue
        time.sleep(_POLL)
        if time.monotonic() - last_roll_call > _ROLL_CALL:
            _wait_for_a_worker(client)
            last_roll_call = time.monotonic()


def _wait_for_a_worker(client: distributed.Client) -> None:
    began, has_told = time.monotonic(), False
    while True:
        if not _is_running(client):
            raise CancelledError
        if client.nthreads():
            return
        waited, advice = time.monotonic() - began, f"start one with: dask worker {client.scheduler.address}"
        if waited > PATIENCE:
            raise UsageError(f"the dask cluster has had no worker for {PATIENCE:g} s; {advice}")
        if waited > _SILENCE and not has_told:
            logging.getLogger("verify_rates").warning("verify-rates: waiting for a dask worker; %s", advice)
            has_told = True
        time.sleep(_POLL)


def _surroundings(files: Sequence[str]) -> dict[str, str]:
    """All that must be equal on both sides, by its name in a sentence."""
    facts = {f"version of {name}": version for name, version in versions().items()}
    facts["code of verify-rates"] = package_digest()[:12]
    for name in files:
        facts[f"file {name}"] = _MISSING
        if os.path.isfile(name):
            with open(name, "rb") as file:
                facts[f"file {name}"] = hashlib.file_digest(file, "sha256").hexdigest()[:12]
    return facts


def _require_same(worker: str, here: Mapping[str, str], there: Mapping[str, str] | Exception) -> None:
    if isinstance(there, Exception):
        raise UsageError(f"the dask worker {worker} cannot run verify-rates ({there}); install the same version there.")
    for name in sorted({*here, *there}, reverse=True):  # versions first, since they explain the rest
        ours, theirs = here.get(name, _MISSING), there.get(name, _MISSING)
        if ours != theirs:
            is_file = name.startswith("file")
            advice = "give an absolute path that every worker can read" if is_file else "make them equal"
            raise UsageError(f"the {name} is {theirs} on the dask worker {worker}, but {ours} here; {advice}.")
