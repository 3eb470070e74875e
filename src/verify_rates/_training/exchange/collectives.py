"""Sums and gathers over the ranks.  A call starts its exchange, and returns a function that waits for the result."""

import json
import math
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import torch.distributed as dist
from torch import Tensor

from verify_rates._training.exchange.channel import FOREVER, LONG_FRAME_BYTES, NOTHING
from verify_rates._training.exchange.mailbox import Mailbox, Messages, as_bytes, text_bytes, text_of
from verify_rates._training.exchange.rounding import EXACT, Rounding
from verify_rates.theory._timeline.transports import FASTEST_LINK

POLL_SECONDS = 1e-3  # PyTorch's collectives do not wake the mailbox
PIECE = 250_000  # entries that are rounded at once; in 8 bits they fit one frame
WINDOW_BYTES = 2**23  # of a sum may be on their way to one rank, unless the link holds more
TIMED_ROUND_TRIPS = 3  # the shortest owes least to a busy rank


class Direct:
    """Every message goes straight to its readers, and many can be under way."""

    def __init__(self, mailbox: Mailbox) -> None:
        self.mailbox = mailbox
        self.rank, self.n, self.others = mailbox.rank, mailbox.n, mailbox.others
        self.window_bytes = WINDOW_BYTES

    def fit_window(self, vector_bytes: int) -> None:
        """Let as many bytes be under way as a round trip can hold.  A short link then takes no more memory."""
        # A rank gets one part of the vector and one of the sum.  Scales, and frames that are not full, add a little.
        most = math.ceil(1.1 * 2 * vector_bytes / self.n)
        if not self.others or most <= WINDOW_BYTES:
            return
        seconds = min(self._time_round_trip() for _ in range(TIMED_ROUND_TRIPS))
        on_link = math.ceil(FASTEST_LINK / 8 * seconds / len(self.others))
        self.window_bytes = max(WINDOW_BYTES, min(most, on_link))
        for channel in self.mailbox.channels.values():
            channel.window_bytes = self.window_bytes

    def _time_round_trip(self) -> float:
        """The others begin their second gather only once they have this rank's first message."""
        began = time.monotonic()
        for _ in range(2):
            self.gather(NOTHING)()
        return time.monotonic() - began

    @property
    def bytes_sent(self) -> float:
        return sum(channel.bytes_sent for channel in self.mailbox.channels.values())

    def swap(self, message: Tensor, targets: Sequence[int], sources: Sequence[int]) -> Callable[[], Messages]:
        """The messages of the sources and of this rank, in the order of the ranks.  Their lengths may differ."""
        payload = as_bytes(message) if targets else NOTHING
        exchange = self.mailbox.begin([(target, payload) for target in targets], sources)
        return lambda: dict(sorted((self.mailbox.collect(exchange) | {self.rank: message}).items()))

    def gather(self, message: Tensor) -> Callable[[], Messages]:
        return self.swap(message, self.others, self.others)

    def gather_data[Result](self, data: Result) -> list[Result]:
        """Wait for the JSON data of all ranks."""
        messages = self.gather(text_bytes(json.dumps(data)))()
        return [json.loads(text_of(message)) for message in messages.values()]

    def broadcast(self, tensors: Sequence[Tensor]) -> None:
        """Overwrite the tensors with those of rank 0."""
        if self.rank == 0:
            waits = [self.swap(as_bytes(tensor), self.others, ()) for tensor in tensors]
        else:
            waits = [self.swap(NOTHING, (), (0,)) for _ in tensors]
        for tensor, wait in zip(tensors, waits, strict=True):
            payload = wait()[0]
            if self.rank:
                tensor.copy_(payload.view(tensor.dtype).view(tensor.shape))

    def total(self, v: Tensor, rounding: Rounding = EXACT) -> Callable[[], Tensor]:
        """The sum of a vector, which is overwritten.  All ranks get the same bits."""
        return Sum(self.mailbox, v, rounding, self.window_bytes) if self.others else lambda: v


class Sum:
    """Rank j adds up part j of a vector, and returns it to all.  The mailbox's threads do that in place.

    Each piece that arrives lets a later one leave, so a rank that lags holds only a few of the others' pieces.
    Two ranks both add up everything: a whole vector is as many bytes as two halves, and saves a latency.
    """

    def __init__(self, mailbox: Mailbox, v: Tensor, rounding: Rounding, window_bytes: int) -> None:
        self.mailbox = mailbox
        self.rounding = rounding
        self.host, self.device = v.cpu(), v.device
        self.is_pair = mailbox.n == 2
        parts = 2 * [self.host] if self.is_pair else self.host.tensor_split(mailbox.n)
        longest = PIECE if rounding.dtype else LONG_FRAME_BYTES // v.itemsize
        count = max(1, math.ceil(len(parts[0]) / longest))
        self.pieces = list(zip(*(part.tensor_split(count) for part in parts), strict=True))
        places = range(count)
        self.terms = [mailbox.reserve(mailbox.others, partial(self._add, k)) for k in places]
        self.sums = [] if self.is_pair else [mailbox.reserve(mailbox.others, partial(self._copy, k)) for k in places]
        self.window = window_bytes // (longest * (rounding.dtype or v.dtype).itemsize)
        self._send_terms(0)
        for k in places[1 : self.window]:
            mailbox.jobs.put(partial(self._send_terms, k))

    def __call__(self) -> Tensor:
        for exchange in self.terms + self.sums:
            self.mailbox.collect(exchange)
        return self.host.to(self.device)

    def has_arrived(self) -> bool:
        return all(exchange.is_complete for exchange in self.terms + self.sums)

    def _encode(self, k: int, j: int) -> Tensor:
        """A rank goes on with its own piece as the others will read it."""
        piece = self.pieces[k][j]
        is_zero = not (piece.numpy()[:1].any() or piece.any())  # a worker that is not sampled sends nothing
        payload = NOTHING if is_zero else self.rounding.encode(piece, k, j)
        is_own = self.is_pair or j == self.mailbox.rank
        if is_own and (self.rounding.dtype or is_zero):
            self.rounding.decode_into(payload, piece)
        return payload

    def _send_terms(self, k: int) -> None:
        self.mailbox.send(self.terms[k], ((j, self._encode(k, j)) for j in self.mailbox.others))

    def _add(self, k: int, messages: Messages) -> None:
        """In the order of the ranks, so that the bits do not depend on the order of arrival."""
        piece = self.pieces[k][self.mailbox.rank]
        for j in sorted(messages):
            self.rounding.decode_into(messages[j], piece, adds=True)
        if not self.is_pair:
            payload = self._encode(k, self.mailbox.rank)
            self.mailbox.send(self.sums[k], [(j, payload) for j in self.mailbox.others])
        if k + self.window < len(self.pieces):
            self._send_terms(k + self.window)

    def _copy(self, k: int, messages: Messages) -> None:
        for j, payload in messages.items():
            piece = self.pieces[k][j]
            self.rounding.decode_into(payload, piece)


class Stock:
    """PyTorch's all_reduce and all_gather on gloo.  An empty direct message carries the label of each."""

    def __init__(self, direct: Direct) -> None:
        self.direct = direct
        self.group = direct.mailbox.new_group()
        self.group.set_timeout(FOREVER)
        self.bytes_sent = 0.0  # as a ring sends them

    def total(self, v: Tensor, rounding: Rounding = EXACT) -> Callable[[], Tensor]:
        """gloo adds in the format of the messages, and rounds to the nearest number."""
        host, device, dtype = v.to(rounding.dtype).cpu(), v.device, v.dtype
        self.bytes_sent += 2 * (1 - 1 / self.direct.n) * host.nbytes
        return self._after(self.group.allreduce([host]), lambda: host.to(device, dtype))

    def gather(self, message: Tensor) -> Callable[[], Messages]:
        """All messages must have the same length."""
        messages = [NOTHING.new_empty(len(message)) for _ in range(self.direct.n)]
        self.bytes_sent += (self.direct.n - 1) * len(message)
        work = self.group.allgather([messages], [message.cpu()])
        return self._after(work, lambda: dict(enumerate(messages)))

    def _after[Result](self, work: dist.Work, result: Callable[[], Result]) -> Callable[[], Result]:
        compare_labels = self.direct.gather(NOTHING)
        mailbox = self.direct.mailbox

        def wait() -> Result:
            compare_labels()
            mailbox.wait(work.is_completed, POLL_SECONDS)
            with suppress(RuntimeError):
                work.wait()
                return result()
            self.direct.gather(NOTHING)()  # gloo names an address, whereas this names the rank that is lost
            work.wait()
            return result()

        return wait
