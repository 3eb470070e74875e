"""Messages of any length between two ranks, over gloo's send and receive.

gloo sends only after the reader has said that it is ready, which costs a second latency.  So the reader keeps receives
posted in advance, and a message travels in frames that fit them.  A frame holds integers and raw bytes, never a pickle.
"""

from __future__ import annotations

import queue
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta

import torch
import torch.distributed as dist
from torch import Tensor

FRAME_BYTES = 2**18
POSTED_FRAMES = 96  # so many can be under way in a round trip: 24 MiB, which is more than TCP's usual window
FOREVER = timedelta(days=365)  # a pause of all ranks is no fault, so the mailbox keeps the time and gloo does not
HEADER_NUMBERS = 5
PREFIX_BYTES = 8 * (1 + HEADER_NUMBERS)  # the length of the message, and its header
END = -1  # in place of a length
NOTHING = torch.empty(0, dtype=torch.uint8, device="cpu")

Header = tuple[int, ...]


class Channel:
    """One thread reads, and calls ``deliver`` with each message or ``lose`` with the peer.  Sending never blocks."""

    def __init__(
        self,
        group: dist.ProcessGroup,
        peer: int,
        deliver: Callable[[int, Header, Tensor], None],
        lose: Callable[[int], None],
    ) -> None:
        self.group = group
        self.peer = peer
        self.silence = 0.0  # seconds of waiting since its last frame
        self.bytes_sent = 0
        self._deliver = deliver
        self._lose = lose
        self._sending = threading.Lock()
        self._outgoing: queue.SimpleQueue[dist.Work | None] = queue.SimpleQueue()
        self.threads = [threading.Thread(target=job, daemon=True) for job in (self._read, self._await_sends)]

    def send(self, header: Header, payload: Tensor = NOTHING) -> None:
        with self._sending:
            for piece in payload.split(FRAME_BYTES):
                self._send_frame(len(payload), header, piece)

    def close(self) -> None:
        """A posted receive cannot be withdrawn, so each gets an empty frame."""
        with self._sending:
            for _ in range(POSTED_FRAMES):
                self._send_frame(END, HEADER_NUMBERS * (0,), NOTHING)
            self._outgoing.put(None)

    def _send_frame(self, length: int, header: Header, piece: Tensor) -> None:
        prefix = torch.tensor([length, *header], device="cpu").view(torch.uint8)
        self.bytes_sent += len(prefix) + len(piece)
        with suppress(RuntimeError):  # the reader reports a lost peer, after it has delivered that peer's last words
            self._outgoing.put(self.group.send([torch.cat([prefix, piece])], self.peer, 0))

    def _await_sends(self) -> None:
        """A frame must stay in memory until it has left."""
        while work := self._outgoing.get():
            with suppress(RuntimeError):
                work.wait(FOREVER)

    def _read(self) -> None:
        posted: deque[tuple[Tensor, dist.Work]] = deque()

        def post(frame: Tensor) -> None:
            with suppress(RuntimeError):  # the frames that came before the connection broke are still read
                posted.append((frame, self.group.recv([frame], self.peer, 0)))

        for _ in range(POSTED_FRAMES):
            post(NOTHING.new_empty(PREFIX_BYTES + FRAME_BYTES))
        message, filled, length = NOTHING, 0, 0
        while posted:
            frame, work = posted.popleft()
            try:
                work.wait(FOREVER)
            except RuntimeError:
                break
            self.silence = 0.0
            length, *header = frame[:PREFIX_BYTES].view(torch.int64).tolist()
            if length == END:
                continue
            if not filled:
                message = NOTHING.new_empty(length)
            piece = frame[PREFIX_BYTES:][: length - filled]
            message[filled : filled + len(piece)] = piece
            filled += len(piece)
            post(frame)
            if filled == length:
                self._deliver(self.peer, tuple(header), message)
                message, filled = NOTHING, 0
        if length != END:
            self._lose(self.peer)


def disconnect(group: dist.ProcessGroup) -> None:
    """End a group and all waiting in it.  gloo closes its connections when any receive times out."""
    unused_tag = 1
    for peer in set(range(group.size())) - {group.rank()}:
        with suppress(RuntimeError):
            group.recv([NOTHING.new_empty(1)], peer, unused_tag).wait(timedelta(milliseconds=1))
    with suppress(ValueError):  # the user may have destroyed all groups
        dist.destroy_process_group(group)
