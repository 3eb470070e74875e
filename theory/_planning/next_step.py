"""The advice as code: the call that trains with it, and the comparison that holds it against other methods."""

from __future__ import annotations

import math
import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from verify_rates._support.screen import COLUMNS
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import Advice
from verify_rates.theory._planning.step_times import Network
from verify_rates.theory._timeline.transports import GLOO
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES, wire_bits

# Outer learning rates and momenta for neural networks.  docs/findings/outer.md has the runs from which they come.
USUAL_OUTER = (0.7, 0.9)
OUTER_IF_LATE = ((0.3, 0.5), (0.5, 0.0))
SHORT_ROUND = 8  # with fewer local steps, the outer momentum and Adam's together are unstable on a parabola
PROBLEM = "network(shards=iid,batch=8)"  # IID data and minibatches, as in the training of a large model
ROUNDS = 16  # of DiLoCo set the comparison's target; with fewer, its outer momentum hardly acts
LEAST_STEPS = 256  # compare's own budget
MOST_LOCAL_STEPS = 64  # in the comparison; a longer round accumulates gradients, so that the runs stay short
MOST_BATCHES = 1024  # that compare accumulates
FORMATS = WIRE_DTYPES | {32: "float32", 64: "float64"}


@dataclass(frozen=True)
class NextStep:
    """What to do with the advice.

    Attributes
    ----------
    command : the ``compare`` command that picks the method.
    optimizer : the call of ``torch_optimizer`` that runs the advice.
    real_prices, changes : always empty, since the advice has the price and the settings of that call.
    """

    real_prices: str
    command: str
    optimizer: str
    changes: str = ""


def next_step(network: Network, advice: Advice, accumulate: int, *, may_overlap: bool) -> NextStep:
    """For the advice on this network.  The user's loop averages ``accumulate`` batches for each gradient."""
    return NextStep(
        real_prices="",
        command=_command(network.in_training, advice, accumulate, may_overlap),
        optimizer=_optimizer(network.in_training, advice, advice.batches // accumulate),
    )


def _count(entries: int) -> str:
    return f"{entries // 10**6}M" if entries % 10**6 == 0 else str(entries)


def _round_settings(H: int, overlaps: bool) -> dict[str, float]:
    """DiLoCo's round, with an outer step of which ``torch_optimizer`` does not warn."""
    with_momentum, without = OUTER_IF_LATE if overlaps else (USUAL_OUTER, (1.0, 0.0))
    alpha, beta = without if H < SHORT_ROUND else with_momentum
    return {"H": H, "tau": int(overlaps), "alpha": alpha, "beta": beta}


def _command(network: Network, advice: Advice, accumulate: int, may_overlap: bool) -> str:
    batches = min(MOST_BATCHES, max(accumulate, math.ceil(advice.batches / MOST_LOCAL_STEPS)))
    H = min(MOST_LOCAL_STEPS, math.ceil(advice.batches / batches))
    diloco = ",".join(f"{name}={value}" for name, value in _round_settings(H, advice.overlaps).items())
    if quantiser := _quantiser(network, advice):
        diloco += f",compressed=1,compressor={quantiser}"
    bits = _format_bits(network, advice)
    co2 = f"H={H * bits // advice.bits},alpha={OUTER_IF_LATE[0][0]}"  # it takes no quantiser
    latency, bandwidth = network.slowest_link  # compare takes no table of links
    options = {
        "problem": PROBLEM,
        "budget": max(LEAST_STEPS, ROUNDS * H),
        "accumulate": batches,
        "workers": network.n,
        "size": f"{_count(network.entries)}:{FORMATS[bits]}",
        "compute": f"{network.compute:g}s",
        "latency": f"{1000 * latency:g}ms",
        "bandwidth": units.with_prefix(bandwidth, "bit/s").replace(" ", ""),
        "collective": network.collective,
    }
    # DiLoCo takes local steps of AdamW, so CO2 gets Adam too.  The first method sets the target.
    rivals = [f"co2_adam({co2})", "dd_ef_sgd"] if may_overlap else [f"co2_adam({co2},tau=0)", "ef_sgd"]
    methods = [f"diloco({diloco})", *rivals]
    methods = ["adam", *methods] if _is_synchronous(advice, H) else [*methods, "adam"]
    flags = [f"--{name} {shlex.quote(str(value))}" for name, value in options.items()]
    return _in_lines(["verify-rates compare", *map(shlex.quote, methods), *flags], ending=" \\")


def _format_bits(network: Network, advice: Advice) -> int:
    return wire_bits(max(advice.bits, min(FORMATS)), network.collective)


def _quantiser(network: Network, advice: Advice) -> str | None:
    """The compressor for bits that the exchange cannot add up."""
    return f"rounded:{advice.bits}" if advice.bits < _format_bits(network, advice) else None


def _is_synchronous(advice: Advice, H: int) -> bool:
    """Whether DiLoCo has nothing to save.  Adam's gradients need at least 16 bits."""
    return H == 1 and not advice.overlaps and advice.bits >= 16


def _optimizer(network: Network, advice: Advice, H: int) -> str:
    is_synchronous = _is_synchronous(advice, H)
    method, hyper = ("adam", {}) if is_synchronous else ("diloco", _round_settings(H, advice.overlaps))
    options = []
    if quantiser := _quantiser(network, advice):
        hyper["compressed"] = 1
        options.append(f'compressor="{quantiser}"')
    elif advice.bits in WIRE_DTYPES:
        options.append(f"wire_dtype=torch.{FORMATS[advice.bits]}")
    if network.collective == GLOO:
        options.append(f'collective="{GLOO}"')
    settings = ", ".join(f'"{name}": {value}' for name, value in {"lr": "lr", **hyper}.items())
    arguments = [f'vr.torch_optimizer("{method}"', "model.parameters()", "{" + settings + "}", *options]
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
