"""Hosts on a slow network, made of Linux network namespaces.  No link or route leads anywhere else.

Each host has a link to one switch, and tbf limits both its directions.  The switch passes every packet through a
process that holds it for the latency, so the kernel needs no netem.  TCP is CUBIC with the kernel's own settings.
The namespaces have no names, so the kernel removes them with their last process, however that ends.
"""

import ctypes
import fcntl
import json
import os
import re
import select
import struct
import subprocess
import time
from collections import deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from processes import LIBC, forked

CLONE_NEWNET, TUNSETIFF, TUN_WITHOUT_HEADER = 0x40000000, 0x400454CA, 0x1001
OWN_NAMESPACE = "/proc/thread-self/ns/net"
MTU = 1500


class Link(NamedTuple):
    latency: float  # seconds, one way
    bandwidth: float  # bit/s


def shell(commands: str) -> str:
    return subprocess.check_output(["timeout", "60", "sh", "-ec", commands], text=True)


def require_success(status: int) -> None:
    if status:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace; this part needs root on Linux")


@contextmanager
def inside(namespace: int | None) -> Iterator[None]:
    """Processes that start in this block live in the namespace with this file descriptor, or in a new one."""
    with open(OWN_NAMESPACE) as outer:
        require_success(LIBC.unshare(CLONE_NEWNET) if namespace is None else LIBC.setns(namespace, CLONE_NEWNET))
        try:
            yield
        finally:
            require_success(LIBC.setns(outer.fileno(), CLONE_NEWNET))


@contextmanager
def new_namespace() -> Iterator[int]:
    with inside(None):
        namespace = os.open(OWN_NAMESPACE, os.O_RDONLY)
    try:
        yield namespace
    finally:
        os.close(namespace)


def delay_packets(line: int, latency: float) -> None:
    queue = deque()  # of (time of release, packet)
    while True:
        now = time.monotonic()
        while queue and queue[0][0] <= now:
            os.write(line, queue.popleft()[1])
        if select.select([line], [], [], queue[0][0] - now if queue else None)[0]:
            queue.append((time.monotonic() + latency, os.read(line, MTU)))


class Network(NamedTuple):
    """Host i has the address 10.77.i.2 on its interface ``wan``."""

    namespaces: list[int]

    def host(self, rank: int) -> AbstractContextManager[None]:
        return inside(self.namespaces[rank])

    def probe(self) -> Link:
        """What ping and iperf3 measure from host 0 to host 1.  The shortest round trip owes least to the load."""
        with self.host(1), forked(os.execvp, "iperf3", ["iperf3", "-s", "-1", "--logfile", os.devnull]), self.host(0):
            round_trips_ms = re.findall(r"time=([\d.]+)", shell("ping -n -c 9 -i 0.2 10.77.1.2"))
            transfer = json.loads(shell("iperf3 -c 10.77.1.2 --time 5 --omit 2 --json"))
        return Link(min(map(float, round_trips_ms)) / 2000, transfer["end"]["sum_received"]["bits_per_second"])


@contextmanager
def slow_network(n: int, link: Link) -> Iterator[Network]:
    limit = f"root tbf rate {link.bandwidth:.0f}bit burst {2 * MTU} limit 16mb"
    with ExitStack() as stack:
        switch, *hosts = [stack.enter_context(new_namespace()) for _ in range(n + 1)]
        with inside(switch), open("/dev/net/tun", "r+b", buffering=0) as line:
            shell("sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0")
            fcntl.ioctl(line, TUNSETIFF, struct.pack("16sH22x", b"line", TUN_WITHOUT_HEADER))
            shell("ip link set line txqueuelen 20000 up; ip route add 10.77.0.0/16 dev line table 7")
            stack.enter_context(forked(delay_packets, line.fileno(), link.latency))
        for i, host in enumerate(hosts):
            with inside(switch):
                shell(f"""
                    ip link add port{i} type veth peer name wan netns /proc/{os.getpid()}/fd/{host}
                    ip address add 10.77.{i}.1/24 dev port{i}
                    ip link set port{i} up
                    ip rule add iif port{i} table 7
                    tc qdisc add dev port{i} {limit}""")
            with inside(host):
                shell(f"""
                    ip link set lo up
                    ip address add 10.77.{i}.2/24 dev wan
                    ip link set wan gso_max_segs 1 up
                    ip route add 10.77.0.0/16 via 10.77.{i}.1 congctl cubic
                    tc qdisc add dev wan {limit}""")
        yield Network(hosts)


def sent_bytes() -> int:
    """The counter of this host's interface, with all headers and acknowledgements."""
    counters = Path("/proc/net/dev").read_text().partition("wan:")[2].split()
    return int(counters[8])
