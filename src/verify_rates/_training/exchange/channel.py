"""Messages of any length between two ranks, over gloo's send and receive.

gloo sends only after the reader has said that it is ready, which costs a second latency.  So the reader keeps receives
posted in advance, and a message travels in frames that fit them.  A frame holds integers and raw bytes, never a pickle.

On Linux a frame may be shorter than its receive.  With libuv, which gloo uses elsewhere, the two must be equally long.
There each of several sizes has its own tag and receives, and a message is split as a sum is paid in coins.

Every frame costs time in Python.  So on Linux a long message is announced, and then follows in a few long frames.
"""

import os
import queue
import struct
import sys
import threading
import time
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import timedelta

import numpy as np
import torch
import torch.distributed as dist
from torch import Tensor

FRAME_BYTES = 2**18
EXACT_SIZES = (2**8, 2**10, 2**12, 2**14, 2**16, FRAME_BYTES)  # only the smallest is ever padded
POSTED_FRAMES = 96  # at least so many can be under way in a round trip
LONG_FRAME_BYTES, POSTED_LONG_FRAMES = 2**21, 8
LONG_MESSAGE_BYTES = 10**6
FOREVER = timedelta(days=365)  # a pause of all ranks is no fault, so the mailbox keeps the time and gloo does not
HEADER_NUMBERS = 5
PREFIX = struct.Struct(f"{1 + HEADER_NUMBERS}q")  # the length of the message, and its header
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
        self.window_bytes = 0  # that the peer may send in a round trip, if the usual receives hold less
        self.last_frame = time.monotonic()  # when one has come or left
        self.has_ended = False  # the peer has closed it, and all its messages are here
        self._is_closed = False
        self._is_exact = sys.platform != "linux" or os.environ.get("GLOO_DEVICE_TRANSPORT") == "UV"
        self._sizes = EXACT_SIZES if self._is_exact else (FRAME_BYTES, LONG_FRAME_BYTES)
        self._posted: list[deque[tuple[np.ndarray, dist.Work]]] = [deque() for _ in self._sizes]
        self._deliver = deliver
        self._lose = lose
        self._sending = threading.Lock()
        self._outgoing: queue.SimpleQueue[dist.Work | None] = queue.SimpleQueue()
        self.threads = [threading.Thread(target=job, daemon=True) for job in (self._read, self._await_sends)]

    def _frames(self, length: int) -> Iterator[tuple[int, slice]]:
        """The tag and the bytes of each frame of a message.  The first has the tag 0, since it tells the length."""
        is_long = length >= LONG_MESSAGE_BYTES and not self._is_exact
        done = 0 if is_long else self._sizes[0]
        yield 0, slice(0, done)
        while done < length:
            tag = 1 if is_long else max(0, bisect_right(self._sizes, length - done) - 1)
            yield tag, slice(done, done + self._sizes[tag])
            done += self._sizes[tag]

    def send(self, header: Header, payload: Tensor = NOTHING) -> None:
        """The payload is copied, so the caller may overwrite it at once."""
        data = payload.numpy()
        with self._sending:
            if not self._is_closed:
                for tag, span in self._frames(len(data)):
                    self._send_frame(len(data), header, data[span], tag)

    def close(self) -> None:
        """The peer answers by closing too.  Only then has it read all, so that the connection may be cut."""
        with self._sending:
            if not self._is_closed:
                self._is_closed = True
                self._send_frame(END, HEADER_NUMBERS * (0,), NOTHING.numpy(), tag=0)
                self._outgoing.put(None)

    def _send_frame(self, length: int, header: Header, piece: np.ndarray, tag: int) -> None:
        prefix = np.frombuffer(PREFIX.pack(length, *header), np.uint8)
        padding = np.zeros(self._sizes[tag] - len(piece) if self._is_exact else 0, np.uint8)
        frame = np.concatenate([prefix, piece, padding])
        self.bytes_sent += len(frame)
        with suppress(RuntimeError):  # the reader reports a lost peer, after it has delivered that peer's last words
            self._outgoing.put(self.group.send([torch.from_numpy(frame)], self.peer, tag))

    def _await_sends(self) -> None:
        """A frame must stay in memory until it has left."""
        while work := self._outgoing.get():
            with suppress(RuntimeError):
                work.wait(FOREVER)
                self.last_frame = time.monotonic()

    def _read(self) -> None:
        try:
            while not self.has_ended:
                self._fill_window()
                self._read_message()
        except ConnectionError:
            self._lose(self.peer)
        self._posted.clear()

    def _fill_window(self) -> None:
        for tag, size in enumerate(self._sizes):
            least = POSTED_LONG_FRAMES if size == LONG_FRAME_BYTES else POSTED_FRAMES
            # A message just short of FRAME_BYTES takes up to four frames of each smaller size.
            wanted = max(least, self.window_bytes // max(size, FRAME_BYTES // 4))
            for _ in range(wanted - len(self._posted[tag])):
                self._post(tag)

    def _read_message(self) -> None:
        first = self._receive(0)
        length, *header = PREFIX.unpack_from(first.data)
        if length == END:
            self.has_ended = True
            self.close()
            return
        message = np.empty(length, np.uint8)
        for k, (tag, span) in enumerate(self._frames(length)):
            frame = self._receive(tag) if k else first
            piece = frame[PREFIX.size :][: len(message[span])]
            if len(piece) == length >= LONG_MESSAGE_BYTES:  # handing the frame on saves a copy
                message = piece
                self._post(tag)
            else:
                message[span] = piece
                self._post(tag, frame)
        self._deliver(self.peer, tuple(header), torch.from_numpy(message) if length else NOTHING)

    def _post(self, tag: int, used: np.ndarray | None = None) -> None:
        frame = np.empty(PREFIX.size + self._sizes[tag], np.uint8) if used is None else used
        with suppress(RuntimeError):  # the frames that came before the connection broke are still read
            self._posted[tag].append((frame, self.group.recv([torch.from_numpy(frame)], self.peer, tag)))

    def _receive(self, tag: int) -> np.ndarray:
        try:
            frame, work = self._posted[tag].popleft()
            work.wait(FOREVER)
        except (IndexError, RuntimeError) as error:
            raise ConnectionError from error
        self.silence, self.last_frame = 0.0, time.monotonic()
        return frame
