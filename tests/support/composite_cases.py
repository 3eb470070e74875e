"""Questions about sums of functions, for the tests of worst cases and of their certificates."""

from typing import NamedTuple

from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import Method

COMPOSITE = "f: smooth_strongly_convex + h: convex"


class One(NamedTuple):
    x: vr.Shared


class Step(NamedTuple):
    gamma: float = 1.0


def moving(step):
    return Method("moving", lambda s, w, h, t: One(step(w, s.x, h.gamma)), One, Step, ("x",))


def command(*words, code=0):
    result = CliRunner().invoke(main, list(map(str, words)))
    assert result.exit_code == code, result.output
    return result.stdout
