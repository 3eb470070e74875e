"""Numbered exchanges between the ranks, and the detection of faults.

All ranks begin the same exchanges in the same order.  Every message carries the number of its exchange, and a label
that says what its sender was doing.  No message is used unless that label equals the reader's own.

A rank sends heartbeats while it steps or waits.  So the rank that is silent is the one at fault, and not another one
that waits for it.  Silence counts only while this rank waits, so a common pause is no fault.
"""

import atexit
import enum
import os
import queue
import sys
import threading
import time
import warnings
import weakref
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple, cast

import torch
import torch.distributed as dist
from torch import Tensor

from verify_rates._training.exchange.channel import NOTHING, Channel, Header
from verify_rates._training.exchange.connection import connect, disconnect

MOST_ADDERS = 4  # threads that round and add up; they leave half of the cores to the training
HEARTBEATS = 10  # within one timeout
POLL_SECONDS = 0.1
LONGEST_TICK = 1.0  # seconds; after a longer one this process itself was suspended, and cannot blame the others
FAREWELL_SECONDS = 3.0  # for the news of a fault to leave
EXIT_SECONDS = 10.0  # without any frame, after which a rank that exits without ``finish`` waits no longer

Messages = dict[int, Tensor]  # bytes by rank
Payloads = Iterable[tuple[int, Tensor]]  # each with its target


class RankError(RuntimeError):
    """A rank is lost or silent, or the ranks do different things.  The run cannot go on."""


class Topic(enum.IntEnum):
    """What a message is."""

    DATA = 0
    HEARTBEAT = 1
    FAULT = 2


class Activity(enum.IntEnum):
    START = 0
    STEP = 1
    AVERAGE = 2
    FINISH = 3


DOINGS = ("starts", "trains on", "calls averaged()", "finishes")


class Label(NamedTuple):
    activity: int = Activity.START
    calls: int = 0  # of ``step`` so far
    digest: int = 0  # of the run, and of all its hyper-parameters so far


@dataclass(eq=False)
class Exchange:
    """``use`` takes the messages as soon as all are there, in a thread of the mailbox and outside its lock."""

    number: int = -1  # until this rank reserves it
    sources: Sequence[int] = ()
    use: Callable[[Messages], None] | None = None
    labels: dict[int, Label] = field(default_factory=dict)  # of this rank, and of those whose message has come
    messages: Messages = field(default_factory=dict)
    has_begun: bool = False

    @property
    def has_all_messages(self) -> bool:
        return self.has_begun and all(source in self.labels for source in self.sources)

    @property
    def is_complete(self) -> bool:
        return self.has_all_messages and not self.use


def text_bytes(text: str) -> Tensor:
    return NOTHING.new_tensor(list(text.encode()))


def text_of(payload: Tensor) -> str:
    return payload.numpy().tobytes().decode(errors="replace")


class Mailbox:
    """Without a process group there is one rank, whose exchanges are complete at once."""

    def __init__(self, timeout: float) -> None:
        is_distributed = dist.is_available() and dist.is_initialized()
        self.rank, self.n = (dist.get_rank(), dist.get_world_size()) if is_distributed else (0, 1)
        self.others = [(self.rank + k) % self.n for k in range(1, self.n)]
        self.timeout = timeout
        self.label = Label()
        self.fault = ""
        self.is_closed = False
        self.seconds_waited = 0.0
        self._reserved = 0
        self._last_heartbeat = time.monotonic()
        self._exchanges: defaultdict[int, Exchange] = defaultdict(Exchange)
        self._changed = threading.Condition()
        self._groups: list[dist.ProcessGroup] = []
        self.channels: dict[int, Channel] = {}
        if self.others:
            group = self.new_group()
            self.channels = {peer: Channel(group, peer, self._deliver, self._lose) for peer in self.others}
            atexit.register(self._at_exit)
        self._threads = [thread for channel in self.channels.values() for thread in channel.threads]
        self.jobs: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()  # None ends all adders
        if self.others:
            adders = min(MOST_ADDERS, max(1, (os.cpu_count() or 1) // 2))
            self._threads += [threading.Thread(target=self._do_jobs, daemon=True) for _ in range(adders)]
        for thread in self._threads:
            thread.start()

    def new_group(self) -> dist.ProcessGroup:
        try:
            group = connect(self.timeout)
        except RuntimeError as error:
            reason = "every rank must call torch_optimizer, and reach the others through GLOO_SOCKET_IFNAME"
            raise RankError(f"the ranks have not connected within {self.timeout:g} s; {reason}.") from error
        self._groups.append(group)
        return cast(dist.ProcessGroup, weakref.proxy(group))  # its threads and sockets then end with ``close``

    # --- exchanges ---

    def begin(self, payloads: Payloads, sources: Sequence[int]) -> Exchange:
        """Send each target its payload, and expect one from each source."""
        exchange = self.reserve(sources)
        self.send(exchange, payloads)
        return exchange

    def reserve(self, sources: Sequence[int], use: Callable[[Messages], None] | None = None) -> Exchange:
        """The next exchange, with the present label.  Any thread may send its payloads later."""
        with self._changed:
            exchange = self._exchanges[self._reserved]
            exchange.number, exchange.sources, exchange.use = self._reserved, sources, use
            exchange.labels[self.rank] = self.label
            self._reserved += 1
        return exchange

    def send(self, exchange: Exchange, payloads: Payloads) -> None:
        for target, payload in payloads:
            self.channels[target].send((Topic.DATA, exchange.number, *exchange.labels[self.rank]), payload)
        with self._changed:
            exchange.has_begun = True
            self._advance(exchange)

    def collect(self, exchange: Exchange) -> Messages:
        """Wait for the messages."""

        def is_complete() -> bool:
            for source in exchange.sources:
                if self.channels[source].has_ended and source not in exchange.labels:
                    self.fail(f"rank {source} has left, but rank {self.rank} needs it; all ranks must call finish().")
            return exchange.is_complete

        self.wait(is_complete)
        with self._changed:
            del self._exchanges[exchange.number]
        return exchange.messages

    def _deliver(self, source: int, header: Header, payload: Tensor) -> None:
        topic, number, *label = header
        with self._changed:
            if topic == Topic.FAULT:
                self.fail(text_of(payload))
            elif topic != Topic.HEARTBEAT:
                exchange = self._exchanges[number]
                exchange.labels[source] = Label(*label)
                exchange.messages[source] = payload
                self._advance(exchange)
            self._changed.notify_all()

    def _advance(self, exchange: Exchange) -> None:
        if len(set(exchange.labels.values())) > 1:
            self.fail(_disagreement(exchange.labels))
        elif exchange.use and exchange.has_all_messages and not self.is_closed:
            self.jobs.put(partial(self._use, exchange))

    def _use(self, exchange: Exchange) -> None:
        assert exchange.use
        exchange.use(exchange.messages)
        with self._changed:
            exchange.use, exchange.messages = None, {}
            self._changed.notify_all()

    def _do_jobs(self) -> None:
        while job := self.jobs.get():
            try:
                if not self.is_closed:
                    job()
            except Exception as error:  # it would end this thread unseen, and all ranks would wait for ever
                self.fail(f"rank {self.rank} has failed to add up an average: {error}")
            del job  # it holds a whole vector
        self.jobs.put(None)

    # --- faults ---

    def wait(self, is_done: Callable[[], bool], poll: float = POLL_SECONDS) -> None:
        with self._changed:
            for channel in self.channels.values():
                channel.silence = 0.0
            while not self.fault and not is_done():
                self.heartbeat()
                before = time.monotonic()
                self._changed.wait(poll)
                self._count_silence(time.monotonic() - before)
        self.heartbeat()

    def _count_silence(self, seconds: float) -> None:
        self.seconds_waited += seconds
        for channel in self.channels.values():
            if not channel.has_ended:
                channel.silence += min(seconds, LONGEST_TICK)
        silent = [f"rank {peer}" for peer, channel in self.channels.items() if channel.silence > self.timeout]
        if silent:
            self.fail(
                f"nothing has come from {' or '.join(silent)} for {self.timeout:g} s, while rank {self.rank} waited; "
                "it hangs, is cut off, or has fewer steps. If it only pauses, give a longer timeout."
            )

    def heartbeat(self) -> None:
        """Raise a fault that is known, or else show the others that this rank is at work."""
        if self.fault:
            raise RankError(self.fault)
        if not self.is_closed and time.monotonic() - self._last_heartbeat > self.timeout / HEARTBEATS:
            self._last_heartbeat = time.monotonic()
            for channel in self.channels.values():
                channel.send((Topic.HEARTBEAT, 0, *self.label))

    def _lose(self, peer: int) -> None:
        self.fail(f"rank {peer} is lost: its connection to rank {self.rank} has closed. Resume from a checkpoint.")

    def fail(self, reason: str) -> None:
        """The first fault counts.  It is passed on, so that nobody blames this rank when it exits."""
        with self._changed:
            if self.fault or self.is_closed:
                return
            self.fault = reason
            for channel in self.channels.values():
                channel.send((Topic.FAULT, 0, *self.label), text_bytes(reason))
            self._close_channels()
            self._changed.notify_all()

    # --- the end ---

    def _close_channels(self) -> None:
        with self._changed:
            if not self.is_closed:
                self.is_closed = True
                self.jobs.put(None)
                for channel in self.channels.values():
                    channel.close()

    def close(self) -> None:
        """End all threads, since one that wakes while Python exits would crash the process."""
        atexit.unregister(self._at_exit)
        self._close_channels()
        if not self.fault:
            self._linger(lambda: not any(thread.is_alive() for thread in self._threads))
        self._join()
        for group in self._groups:
            disconnect(group)
        self._join()
        self._groups.clear()
        self._exchanges.clear()

    def _join(self) -> None:
        deadline = time.monotonic() + FAREWELL_SECONDS
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _linger(self, is_done: Callable[[], bool]) -> None:
        """Wait for as long as frames keep coming or leaving."""
        began = time.monotonic()
        while not is_done():
            if time.monotonic() - max(began, *(c.last_frame for c in self.channels.values())) > self.timeout:
                return
            time.sleep(POLL_SECONDS / 10)

    def _leave(self) -> None:
        """End without ``finish``.  This rank may have failed while the others wait elsewhere, so it waits little."""
        self.timeout = min(self.timeout, EXIT_SECONDS)
        self.label = self.label._replace(activity=Activity.FINISH)
        farewell = self.begin([(peer, NOTHING) for peer in self.others], self.others)
        self._linger(lambda: self.is_closed or farewell.is_complete)
        self.close()
        if self.fault:
            warnings.warn(self.fault, stacklevel=1)

    def _at_exit(self) -> None:
        if hasattr(sys, "last_value"):
            self.fail(f"rank {self.rank} has stopped with {sys.last_value!r}.")
            self.close()
        else:
            self._leave()

    def abandon(self) -> None:
        """Leave in a new thread, since the garbage collector may call this in one that holds our locks."""
        if self._groups and threading.main_thread().is_alive():
            threading.Thread(target=self._leave, daemon=False).start()


def _disagreement(labels: dict[int, Label]) -> str:
    (i, first), *rest = sorted(labels.items())
    j, second = next((rank, label) for rank, label in rest if label != first)
    activities = {first.activity, second.activity}
    if len(activities) == 1 and first.calls == second.calls:
        if first.activity == Activity.START:
            return f"rank {i} and rank {j} have loaded checkpoints of different runs, or of two attempts of one."
        return (
            f"rank {i} and rank {j} have used different learning rates or other hyper-parameters within their first "
            f"{first.calls + 1} steps, or have changed shared weights in different ways; a scheduler or a clamp must "
            "do the same on all ranks."
        )
    if Activity.START in activities:
        advice = "all ranks must load their checkpoints of the same step"
    else:
        advice = "all ranks must make the same calls, and take the same number of steps, as with opt.batches(loader)"
    doings = [f"rank {rank} {DOINGS[labels[rank].activity]} after {labels[rank].calls} steps" for rank in (i, j)]
    return f"{', but '.join(doings)}; {advice}."


def as_bytes(v: Tensor) -> Tensor:
    """The bytes of a tensor on the host, which gloo sends from."""
    return v.detach().cpu().contiguous().view(-1).view(torch.uint8) if v.numel() else NOTHING


def tensor_checksum(v: Tensor) -> int:
    return zlib.crc32(as_bytes(v).numpy().data)
