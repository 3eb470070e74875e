"""SimGrid as a witness: collectives under all rules of the links, and time lines of methods,
event by event in another simulator.

SimGrid comes with Debian (``apt-get install python3-simgrid``) for Debian's own Python,
so it runs in a process of its own.
"""

import json
import os
import random
import subprocess
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from waiting import HUNG

from verify_rates.theory._timeline.collectives.algorithms import ALGORITHMS
from verify_rates.theory._timeline.one_collective.answer import collective
from verify_rates.theory._timeline.question import asked as question
from verify_rates.theory._timeline.tasks import simulate
from verify_rates.theory._timeline.tasks.events import EventWorld

PYTHON = "/usr/bin/python3"
WITNESS = Path(__file__).parent / "simgrid_witness.py"
RTOL = 1e-9  # SimGrid rounds sizes to bytes (1e-12 s) and solves its shares to 1e-12
METHODS = [("gd", {}), *(("dd_ef_sgd", {"tau": tau}) for tau in (0, 3, 12)), ("local_sgd", {"H": 4}), ("acco", {})]


@cache
def there() -> bool:
    try:
        return subprocess.run([PYTHON, "-c", "import simgrid"], capture_output=True).returncode == 0
    except OSError:
        return False


@pytest.fixture(autouse=True)
def simgrid():
    if not there():
        is_required = "1" in (os.environ.get("REQUIRE_SIMGRID"), os.environ.get("REQUIRE_ALL"))
        (pytest.fail if is_required else pytest.skip)("SimGrid is not installed; apt-get install python3-simgrid")


def replayed(cases):
    """Seconds of every case by SimGrid."""
    done = subprocess.run([PYTHON, WITNESS], input=json.dumps(cases), capture_output=True, text=True, timeout=HUNG)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def case_of(found):
    q, places = found.question, {}
    moves = [
        [*(places.setdefault(side, len(places)) for side in t.sides), tx, late, t.after, f"{t.source} {t.target}"]
        for t, tx, late in zip(q.transfers, q.tx, q.late, strict=True)
    ]
    return {"rule": q.link, "n": len(places), "transfers": moves}


def asked(name, rng, link, alike):
    even = name in ("doubling_all_gather", "gossip", "pairwise", "hierarchical")
    workers = rng.choice([4, 8]) if even else rng.choice([3, 4, 5, 7, 8])
    latency, bandwidth = rng.uniform(0, 3), rng.uniform(5, 80)
    if not alike:
        draw = np.random.default_rng(rng.randrange(10**6))
        latency, bandwidth = draw.uniform(0, 3, (workers, workers)), draw.uniform(5, 80, (workers, workers))
    options = {"chunks": 3} if "chunks" in ALGORITHMS[name].options else {}
    options |= {"topology": "hypercube"} if "matchings" in ALGORITHMS[name].options else {}
    if name == "hierarchical" and not alike:  # SimGrid's latency is that of a link, which the workers of a node share
        latency = latency[::2, ::2].repeat(2, axis=0).repeat(2, axis=1)
    near = {"local_latency": rng.uniform(0, 1), "local_bandwidth": rng.uniform(50, 800)}
    options |= near if name == "hierarchical" and alike else {}
    return collective(
        name, n=workers, size=rng.uniform(1, 100), latency=latency, bandwidth=bandwidth, link=link, **options
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("link", "alike"), [("fifo", True), ("blocking", True), ("fair", True), ("fifo", False), ("blocking", False)]
)
def test_collectives_agree(link, alike):
    rng = random.Random(f"{link} {alike}")
    found = [
        asked(name, rng, link, alike) for name in ALGORITHMS for _ in range(2) if alike or not ALGORITHMS[name].hubs
    ]
    np.testing.assert_allclose(replayed([case_of(f) for f in found]), [f.seconds for f in found], rtol=RTOL)


@dataclass
class Written(EventWorld):
    """Writes down a run of the step function, every transfer of its averages too:
    a moment is the tasks that are to be waited for.
    """

    costs: Any = None
    moves: list = field(default_factory=list)
    places: dict = field(default_factory=dict)

    def join(self, moments):
        return frozenset().union(*moments)

    def queue(self, work, ready):
        word, stream, load, copies, also = work
        sides = [
            self.places.setdefault(side, len(self.places))
            for side in (stream, *(also or [(f"into {stream[0]}", stream[1])]))
        ]
        self.moves.append([*sides, *self.costs(word, stream, load, copies), sorted(ready), str(sides)])
        return frozenset({len(self.moves) - 1})


def written(q, steps):
    """The first steps as a case, transfer by transfer,
    and when the last result is there where an average is one task.
    """
    parts = q.by_transfers()
    world = Written(parts.workers, costs=parts.costs)
    s = world.start(q.method, q.hyper, frozenset())
    for t in range(steps):
        s = q.method.state(*map(world.settle, q.method.step(s, world, q.hyper, t)))
    seconds = max(e.arrives for e in simulate.run(q.method, q.hyper, steps, q.costs, q.workers))
    return {"rule": "fifo", "n": len(world.places), "transfers": world.moves}, seconds


NEAR = "hierarchical(per_node=2, local_latency=0.2, local_bandwidth=99)"


@pytest.mark.parametrize(
    "collective", [None, "ring", "recursive_doubling", NEAR], ids=lambda spec: str(spec).partition("(")[0]
)
def test_time_lines_agree(collective):
    """Pipelines and delayed updates: compute streams and links as queues, averages by their transfers."""
    rng = random.Random(9)
    cases, expected = [], []
    for method, hyper in METHODS:
        given = {
            "compute": rng.uniform(0.1, 9),
            "latency": rng.uniform(0, 5),
            "bandwidth": 8,
            "size": rng.uniform(0.1, 9),
            "n": 6,
        }
        case, seconds = written(question(method, hyper, collective=collective, **given), 20)
        cases.append(case)
        expected.append(seconds)
    np.testing.assert_allclose(replayed(cases), expected, rtol=RTOL)


def test_a_time_that_is_wrong_is_seen():
    found = collective("ring", n=4, size=5, latency=0.5, bandwidth=8)
    case = case_of(found)
    case["transfers"][3][3] += 1e-6
    (seconds,) = replayed([case])
    assert abs(seconds - found.seconds) > 1e-7
