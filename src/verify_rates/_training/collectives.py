"""Sums and gathers over the ranks.  A call starts its exchange, and returns a function that waits for the result."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TypeVar

import torch.distributed as dist
from torch import Tensor

from verify_rates._training.channel import FOREVER, NOTHING
from verify_rates._training.mailbox import Exchange, Mailbox, Phase, as_bytes, text_bytes, text_of

POLL_SECONDS = 1e-3  # PyTorch's collectives do not wake the mailbox

Messages = dict[int, Tensor]  # bytes by rank, in the order of the ranks
Result = TypeVar("Result")


class Direct:
    """Every message goes straight to its readers, and many can be under way."""

    def __init__(self, mailbox: Mailbox) -> None:
        self.mailbox = mailbox
        self.rank, self.n, self.others = mailbox.rank, mailbox.n, mailbox.others

    @property
    def bytes_sent(self) -> float:
        return sum(channel.bytes_sent for channel in self.mailbox.channels.values())

    def swap(self, message: Tensor, targets: Sequence[int], sources: Sequence[int]) -> Callable[[], Messages]:
        """The messages of the sources and of this rank.  Their lengths may differ."""
        payload = as_bytes(message) if targets else NOTHING
        exchange = self.mailbox.begin([(target, payload) for target in targets], sources)
        return lambda: dict(sorted((self.mailbox.collect(exchange) | {self.rank: message}).items()))

    def gather(self, message: Tensor) -> Callable[[], Messages]:
        return self.swap(message, self.others, self.others)

    def gather_data(self, data: Result) -> list[Result]:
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

    def total(self, v: Tensor) -> Callable[[], Tensor]:
        """The sum of a vector, which is overwritten.  Rank j adds up piece j, and returns it to all."""
        if self.n == 1:
            return lambda: v
        host = v.cpu()
        if self.n == 2:  # a whole vector is as many bytes as two halves, and saves a latency
            swap = self.mailbox.begin([(self.others[0], _unless_zero(host))], self.others)
            return lambda: _add(host, self.mailbox.collect(swap)).to(v.device)
        pieces = host.tensor_split(self.n)

        def reply(exchange: Exchange) -> None:
            self.mailbox.send_reply(exchange, as_bytes(_add(pieces[self.rank], exchange.messages[Phase.FIRST])))

        exchange = self.mailbox.begin([(j, _unless_zero(pieces[j])) for j in self.others], self.others, reply)

        def wait() -> Tensor:
            for j, payload in self.mailbox.collect(exchange, Phase.REPLY).items():
                as_bytes(pieces[j]).copy_(payload)
            return host.to(v.device)

        return wait


def _unless_zero(v: Tensor) -> Tensor:
    """A worker that is not sampled has only zeros, and sends nothing.  The first entry mostly settles that."""
    return as_bytes(v) if v[:1].any() or v.any() else NOTHING


def _add(total: Tensor, messages: Messages) -> Tensor:
    """Use the messages up in the order of the ranks, so that the bits do not depend on the order of their arrival."""
    for rank in sorted(messages):
        payload = messages.pop(rank)
        if len(payload):
            total += payload.view(total.dtype)
    return total


class Stock:
    """PyTorch's all_reduce and all_gather on gloo.  An empty direct message carries the label of each."""

    def __init__(self, direct: Direct) -> None:
        self.direct = direct
        self.group = direct.mailbox.new_group()
        self.group.set_timeout(FOREVER)
        self.bytes_sent = 0.0  # as a ring sends them

    def total(self, v: Tensor) -> Callable[[], Tensor]:
        host = v.cpu()
        self.bytes_sent += 2 * (1 - 1 / self.direct.n) * v.nbytes
        return self._after(self.group.allreduce([host]), lambda: host.to(v.device))

    def gather(self, message: Tensor) -> Callable[[], Messages]:
        """All messages must have the same length."""
        messages = [NOTHING.new_empty(len(message)) for _ in range(self.direct.n)]
        self.bytes_sent += (self.direct.n - 1) * len(message)
        work = self.group.allgather([messages], [message.cpu()])
        return self._after(work, lambda: dict(enumerate(messages)))

    def _after(self, work: dist.Work, result: Callable[[], Result]) -> Callable[[], Result]:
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
