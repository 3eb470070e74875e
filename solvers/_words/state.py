"""The kinds of the fields of a state: shared or per-worker, and a vector or a queue."""

from __future__ import annotations

import enum
from typing import Annotated, Any


class Kind(enum.Enum):
    """What a state field is: the shape follows from it."""

    SHARED = "shared"  # (d,)
    PER_WORKER = "per worker"  # (n, d)
    SHARED_QUEUE = "queue of shared"  # (tau, d)
    PER_WORKER_QUEUE = "queue of per worker"  # (tau, n, d)

    @property
    def item(self) -> Kind:
        """The kind of one message of a queue."""
        return Kind.SHARED if self is Kind.SHARED_QUEUE else Kind.PER_WORKER

    @property
    def is_queue(self) -> bool:
        return self in (Kind.SHARED_QUEUE, Kind.PER_WORKER_QUEUE)

    def shape(self, n: int, d: int, tau: int) -> tuple[int, ...]:
        """The array shape of a field of this kind."""
        return {
            Kind.SHARED: (d,),
            Kind.PER_WORKER: (n, d),
            Kind.SHARED_QUEUE: (tau, d),
            Kind.PER_WORKER_QUEUE: (tau, n, d),
        }[self]


Shared = Annotated[Any, Kind.SHARED]
PerWorker = Annotated[Any, Kind.PER_WORKER]
SharedQueue = Annotated[Any, Kind.SHARED_QUEUE]
PerWorkerQueue = Annotated[Any, Kind.PER_WORKER_QUEUE]
