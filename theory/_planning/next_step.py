"""How a plan ends: with the comparison that picks a method, and the line that trains with DiLoCo.

The advice may rest on an exchange that these do not have, such as an all-reduce in 8 bits.  So each gets the message
and the number of local steps that keep the workers busy at its own price.
"""

from __future__ import annotations

import json
import math
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np

from verify_rates._support.screen import COLUMNS
from verify_rates.solvers.method import _BuiltIn
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import Advice
from verify_rates.theory._planning.step_times import Network
from verify_rates.theory._planning.utilisation import ALL_THE_TIME, HALF, MOSTLY, least_length
from verify_rates.theory._time_complexity import step_price as prices
from verify_rates.theory._timeline.question import USUAL_COLLECTIVE
from verify_rates.theory._timeline.symbolic_timeline import entries_of
from verify_rates.theory._timeline.transports import DIRECT

# Outer learning rates and momenta for neural networks.  docs/findings/outer.md has the runs from which they come.
USUAL_OUTER = (0.7, 0.9)
OUTER_IF_LATE = ((0.3, 0.5), (0.5, 0.0))
SHORT_ROUND = 8  # with fewer local steps, the outer momentum and Adam's together are unstable on a parabola
PROBLEM = "network(shards=iid,batch=8)"  # IID data and minibatches, as in the training of a large model
ROUNDS = 16  # of DiLoCo set the comparison's target; with fewer, its outer momentum hardly acts
LEAST_STEPS = 256  # compare's own budget
MOST_LOCAL_STEPS = 64  # in the comparison; a longer round accumulates gradients, so that the runs stay short
MOST_BATCHES = 1024  # that compare accumulates
FORMATS = {HALF: "bf16", 2 * HALF: "fp32"}  # in which torch_optimizer sends whole vectors


@dataclass(frozen=True)
class NextStep:
    """What to do with the advice.

    Attributes
    ----------
    real_prices : a sentence on what the advice costs on real exchanges; empty if that is about the same.
    command : the ``compare`` command that picks the method.
    optimizer : the call of ``torch_optimizer``.
    changes : why that call has another H or other bits than the advice; empty if it has the same.
    """

    real_prices: str
    command: str
    optimizer: str
    changes: str = ""


def next_step(network: Network, advice: Advice, accumulate: int, *, may_overlap: bool) -> NextStep:
    """For the advice on this network.  The user's loop averages ``accumulate`` batches for each gradient."""
    entries = entries_of(network._priced.given["size"])
    size = f"{_count(entries)}:{FORMATS[HALF if min(advice.bits, network.bits) <= HALF else 2 * HALF]}"
    priced = network._priced.replace(size=size, collective=network.collective)
    quantiser = f"rounded:{advice.bits}" if advice.bits < HALF else None

    def price(other: prices.Network) -> float:
        seconds = advice.seconds if other is priced else _round_seconds(other, advice, advice.batches, quantiser)
        return seconds / advice.batches

    # compare takes no table of links.  Unless the user has named an exchange, it gets the one that will train.
    has_table = any(np.ndim(priced.given[name]) for name in ("latency", "bandwidth"))
    collective = DIRECT if has_table or network.collective == USUAL_COLLECTIVE else network.collective
    compared = priced.replace(**network.slowest_link._asdict(), collective=collective)
    hyper, compressor = _busy_diloco(priced.on_transport(DIRECT), advice, quantiser)
    H = math.ceil(hyper["H"] / accumulate)
    bits = advice.bits if compressor else 8 * units.number_bytes(size)
    return NextStep(
        priced.on_real_exchanges(price, "As advised, a batch"),
        _command(compared, advice, quantiser, accumulate, may_overlap),
        _optimizer(size, hyper | _round_settings(H, advice.overlaps), compressor),
        " ".join(_explain_changes(priced, advice, H, accumulate, bits)),
    )


def _explain_changes(network: prices.Network, advice: Advice, H: int, accumulate: int, bits: int) -> Iterator[str]:
    needs = [f"{H * accumulate} batches a round, not {advice.batches}"] if H * accumulate != advice.batches else []
    if bits != advice.bits:
        needs.append(f"{bits} bits")
    if needs:
        cause = f"has no {advice.bits}-bit all-reduce" if advice.bits < HALF else "has another exchange"
        if network.region > 1:
            cause = "ignores regions"
        yield f"torch_optimizer {cause}, so it needs {', and '.join(needs)}."
    if accumulate > 1:
        yield f"In training, each step averages {accumulate} batches."


def _count(entries: int) -> str:
    return f"{entries // 10**6}M" if entries % 10**6 == 0 else str(entries)


def _round_seconds(network: prices.Network, advice: Advice, H: int, compressor: str | None) -> float:
    """H local steps take as long as one step with H batches."""
    hyper = {"tau": int(advice.overlaps), "compressed": int(bool(compressor))}
    return network.replace(compressor=compressor).with_batches(H).seconds_at(_BuiltIn("diloco"), hyper)


def _round_settings(H: int, overlaps: bool) -> dict[str, float]:
    """DiLoCo's round, with an outer step of which ``torch_optimizer`` does not warn."""
    with_momentum, without = OUTER_IF_LATE if overlaps else (USUAL_OUTER, (1.0, 0.0))
    alpha, beta = without if H < SHORT_ROUND else with_momentum
    return {"H": H, "tau": int(overlaps), "alpha": alpha, "beta": beta}


def _busy_diloco(network: prices.Network, advice: Advice, quantiser: str | None) -> tuple[dict[str, float], str | None]:
    """The hyper-parameters with the shortest round that keeps the workers busy, and the quantiser if it helps."""
    share, compute = ALL_THE_TIME * (1 if advice.overlaps else MOSTLY), network.given["compute"]

    @cache
    def least(compressor: str | None) -> int:
        def is_busy(H: int) -> bool:
            return advice.batches <= H and H * compute >= share * _round_seconds(network, advice, H, compressor)

        batches = _round_seconds(network, advice, 1, compressor) / compute
        guess = batches if advice.overlaps else (batches - 1) * MOSTLY / (1 - MOSTLY)
        return least_length(is_busy, max(advice.batches, guess)) or advice.batches

    compressor = min((None, quantiser), key=least)
    hyper = _round_settings(least(compressor), advice.overlaps)
    return hyper | ({"compressed": 1} if compressor else {}), compressor


def _command(network: prices.Network, advice: Advice, quantiser: str | None, accumulate: int, may_overlap: bool) -> str:
    hyper, compressor = _busy_diloco(network, advice, quantiser)
    whole = _busy_diloco(network, advice, None)[0] if compressor else hyper  # CO2 does not compress
    given = network.given
    batches = min(MOST_BATCHES, max(accumulate, math.ceil(hyper["H"] / MOST_LOCAL_STEPS)))
    H = min(MOST_LOCAL_STEPS, math.ceil(hyper["H"] / batches))
    settings = {**hyper, **_round_settings(H, advice.overlaps), **({"compressor": compressor} if compressor else {})}
    diloco = ",".join(f"{name}={value}" for name, value in settings.items())
    co2 = f"H={math.ceil(H * whole['H'] / hyper['H'])},alpha={OUTER_IF_LATE[0][0]}"
    options = {
        "problem": PROBLEM,
        "budget": max(LEAST_STEPS, ROUNDS * H),
        "accumulate": batches,
        "workers": given["n"],
        "size": given["size"],
        "compute": f"{given['compute']:g}s",
        "latency": f"{1000 * given['latency']:g}ms",
        "bandwidth": units.with_prefix(given["bandwidth"], "bit/s").replace(" ", ""),
        "collective": given["collective"],
    }
    # DiLoCo takes local steps of AdamW, so CO2 gets Adam too.  The first method sets the target.
    rivals = [f"co2_adam({co2})", "dd_ef_sgd"] if may_overlap else [f"co2_adam({co2},tau=0)", "ef_sgd"]
    methods = [f"diloco({diloco})", *rivals]
    methods = ["adam", *methods] if _is_synchronous(hyper | {"H": H}, compressor) else [*methods, "adam"]
    flags = [f"--{name} {shlex.quote(str(value))}" for name, value in options.items()]
    return _in_lines(["verify-rates compare", *map(shlex.quote, methods), *flags], ending=" \\")


def _is_synchronous(hyper: dict[str, float], compressor: str | None) -> bool:
    """Whether DiLoCo has nothing to save."""
    return (hyper["H"], hyper["tau"], compressor) == (1, 0, None)


def _optimizer(size: str, hyper: dict[str, float], compressor: str | None) -> str:
    is_synchronous = _is_synchronous(hyper, compressor)
    method, settings = ("adam", "}") if is_synchronous else ("diloco", f", {json.dumps(hyper)[1:]}")
    arguments = [f'vr.torch_optimizer("{method}"', "model.parameters()", '{"gamma": lr' + settings]
    if compressor:
        arguments.append(f'compressor="{compressor}"')
    elif size.endswith(FORMATS[HALF]):
        arguments.append("wire_dtype=torch.bfloat16")
    return _in_lines([*(f"{argument}," for argument in arguments[:-1]), f"{arguments[-1]})"])


def _in_lines(parts: Sequence[str], ending: str = "") -> str:
    """Code that can be pasted, and fits the screen with an indent of two.  No line ends within a part."""
    lines = [parts[0]]
    for part in parts[1:]:
        if len(f"  {lines[-1]} {part}{ending}") <= COLUMNS:
            lines[-1] += f" {part}"
        else:
            lines.append(f"  {part}")
    return f"{ending}\n".join(lines)
