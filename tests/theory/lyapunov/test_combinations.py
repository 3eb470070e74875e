"""Which kind of rate takes which feature.  Every pair is refused in whole sentences, or has a checked certificate."""

import re
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.theory._lyapunov.rounds.combinations import FEATURES, RateKind, limits_in_markdown, require_words


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    H: int = 1


@cache
def local_steps(word):
    def step(s, w, h, t):
        if word == "pair":
            new, old = vr.grad_pair(w, s.x, vr.spread(w, s.y))
            g = new - old + vr.full_grad(w, s.y)
        else:
            g = vr.grad(w, s.x)
        x = s.x - h.gamma * g
        if (t + 1) % h.H:
            return State(x=x, y=s.y)
        if word == "gossip":
            x = vr.gossip(w, x)
            return State(x=x, y=vr.mean(w, x))
        move = x - vr.spread(w, s.y)
        if word == "compress":
            move = vr.compress(w, move)
        if word == "clip":
            move = vr.clip(w, move, 1.0)
        y = s.y + vr.mean(w, move)
        if word == "prox":
            y = vr.prox(w, y, h.gamma, "h")
        return State(x=vr.spread(w, y), y=y)

    name = f"local_steps_with_{word}"
    return vr.method(state=State, hyper=Hyper, name=name, start=("x", "y"), rounds=lambda h: h.H)(step)


CONVEX = {"sigma2": 1, "n": 4}
STRONG = CONVEX | {"mu": 0.1}
SMOOTH = CONVEX | {"functions": "smooth", "zeta2_sup": 1}
KINDS = ("numbers", "letters", "schedules", "long rounds")
CASES = {  # the word of the step, the problem, and the kinds that refuse it
    "strongly convex": ("nothing", STRONG, ()),
    "convex": ("nothing", CONVEX, ("long rounds",)),
    "nonconvex": ("nothing", SMOOTH, ("schedules",)),
    "pl": ("nothing", SMOOTH | {"pl": 0.1}, KINDS[2:]),
    "compressor": ("compress", STRONG | {"omega": 1}, ()),
    "gossip": ("gossip", STRONG | {"mixing": 0.5}, ()),
    "changing graphs": ("gossip", STRONG | {"consensus": 0.5}, KINDS[2:]),
    "sampled": ("nothing", STRONG | {"sampled": 2}, ()),
    "grad_pair": ("pair", STRONG, ("long rounds",)),
    "clip": ("clip", SMOOTH | {"d": 4}, KINDS[1:]),
    "prox": ("prox", CONVEX | {"functions": "f: smooth_strongly_convex(mu=0.1) + h: convex"}, KINDS[2:]),
    "operator": ("nothing", CONVEX | {"functions": "lipschitz_monotone", "mu": 0.5}, ("letters", "long rounds")),
    "any delays": (None, STRONG | {"delays": "any"}, ("schedules",)),
}
PAIRS = [(case, kind) for case, (word, _, _) in CASES.items() for kind in KINDS if word or kind != "long rounds"]
REFUSED = [(case, kind) for case, kind in PAIRS if kind in CASES[case][2]]
WITHOUT_A_BOUND = [("convex", "schedules")]  # steps like 1/t give no order without mu
PROVED = [pair for pair in PAIRS if pair not in (*REFUSED, *WITHOUT_A_BOUND)]


def answer(case, kind):
    word, problem, _ = CASES[case]
    method = local_steps(word) if word else "delayed_sgd"
    hyper = {"schedules": {"gamma": "20/(t + 400)"}, "long rounds": {"gamma": 0.0005, "H": 200}}
    found = vr.rate(method, hyper.get(kind, {"gamma": 0.01}), **problem)
    return found.formula() if kind == "letters" else found


def test_most_pairs_are_proved():
    assert len(PAIRS) == 51
    assert len(PROVED) >= 34


@pytest.mark.slow
@pytest.mark.parametrize(("case", "kind"), REFUSED)
def test_a_refusal_says_what_is_not_supported_and_what_to_do(case, kind):
    with pytest.raises(vr.Unsupported) as refusal:
        answer(case, kind)
    assert re.fullmatch(r".+ (does not support|has no rate with) .+: .+\. [A-Z].+\.", str(refusal.value))


@pytest.mark.thinned(6)
@pytest.mark.exhaustive(in_ci=["grad_pair-numbers", "operator-numbers", "prox-numbers"])
@pytest.mark.parametrize(("case", "kind"), PROVED)
def test_every_other_pair_has_a_checked_certificate(case, kind):
    found = answer(case, kind)
    assert found.ok, found.why
    certificate = found.certificate if kind == "letters" else certificate_of(found)
    word = CASES[case][0]
    assert confirm(certificate, local_steps(word) if word else None)


@pytest.mark.parametrize(("case", "kind"), WITHOUT_A_BOUND)
def test_a_pair_without_a_bound_says_why(case, kind):
    assert "strongly convex functions only" in answer(case, kind).why


def test_the_command_names_the_way_on():
    arguments = ["rate", "fista", "gamma=1/L", "beta=t/(t+3)", "--functions", "f: smooth_convex + h: convex"]
    done = CliRunner().invoke(main, [*arguments, "--workers", "1"])
    assert done.exit_code == 2
    assert "does not support a sum of functions" in done.stderr and "ask worst-case" in done.stderr


def test_no_kind_inherits_a_new_word():
    with pytest.raises(vr.Unsupported, match="does not support the operation 'new'"):
        require_words(RateKind.LONG, ["new"])


def test_the_manual_has_the_table():
    assert limits_in_markdown() in (Path(__file__).parents[3] / "docs" / "reference" / "limits.md").read_text(
        encoding="utf-8"
    )
    assert all(feature.refused for feature in FEATURES)


@pytest.mark.exhaustive
def test_changing_graphs_mix_over_a_round_of_every_length():
    theorem = vr.rate(local_steps("gossip"), {"gamma": 0.005, "H": 2}, consensus=0.5, **SMOOTH).formula()
    assert "1 <= H" in theorem.region
    assert all("a round of H steps" in text and "2 steps" not in text for text in (str(theorem), theorem.latex()))
