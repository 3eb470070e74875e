"""The optimiser's own gloo group.  The user's collectives may run in theirs while our messages are under way."""

import secrets
import time
from contextlib import suppress
from datetime import timedelta
from typing import cast

import torch
import torch.distributed as dist

POLL_SECONDS = 0.01
UNUSED_TAG = 1000


def connect(timeout: float) -> dist.ProcessGroup:
    """torchrun keeps its store over restarts, so ``dist.new_group`` would find the addresses of dead ranks in it."""
    assert dist.group.WORLD
    store = dist.PrefixStore("verify-rates", dist.group.WORLD.get_group_store())
    rank, n = dist.get_rank(), dist.get_world_size()
    fresh = dist.PrefixStore(_agree_on_prefix(store, rank, n, timeout), store)
    backend = dist.ProcessGroupGloo(fresh, rank, n, timedelta(seconds=timeout))
    return cast(dist.ProcessGroup, backend)  # it has the same methods, which PyTorch's stubs do not list


def _agree_on_prefix(store: dist.Store, rank: int, n: int, timeout: float) -> str:
    """Return rank 0's random token.  Each other rank asks for it under a new key, which no dead rank has answered."""
    token = secrets.token_hex(8)
    if rank:
        store.set(f"request{rank}", token)
        store.wait([token], timedelta(seconds=timeout))
        prefix = store.get(token).decode()
        store.add(f"{prefix}/joined", 1)
        # Until rank 0 has stopped answering, it would give this rank's next request the same token.
        store.wait([f"{prefix}/agreed"], timedelta(seconds=timeout))
        return prefix
    deadline = time.monotonic() + timeout
    while store.add(f"{token}/joined", 0) < n - 1:
        if time.monotonic() > deadline:
            raise RuntimeError("a rank has not asked for the group.")
        for peer in range(1, n):
            if store.check([f"request{peer}"]):
                store.set(store.get(f"request{peer}").decode(), token)
        time.sleep(POLL_SECONDS)
    store.set(f"{token}/agreed", "1")
    return token


def disconnect(group: dist.ProcessGroup) -> None:
    """End all waiting in a group.  gloo closes its connections when any receive times out."""
    for peer in set(range(group.size())) - {group.rank()}:
        with suppress(RuntimeError):
            group.recv([torch.empty(1, device="cpu")], peer, UNUSED_TAG).wait(timedelta(milliseconds=1))
