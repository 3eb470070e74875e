"""The advice as code: the call that trains with it, and the comparison that holds it against other methods."""

from __future__ import annotations

import math
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from verify_rates._support.screen import COLUMNS
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import SHORT_ROUND, Advice
from verify_rates.theory._planning.layout import duration
from verify_rates.theory._planning.step_times import Network
from verify_rates.theory._timeline.transports import FASTEST_LINK, GLOO
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES

# Outer learning rates and momenta for neural networks.  docs/findings/outer.md has the runs from which they come.
USUAL_OUTER = (0.7, 0.9)
OUTER_IF_LATE = ((0.3, 0.5), (0.5, 0.0))
PROBLEM = "network(shards=iid,batch=8)"  # IID data and minibatches, as in the training of a large model
ROUNDS = 16  # of DiLoCo set the comparison's target; with fewer, its outer momentum hardly acts
LEAST_STEPS = 256  # compare's own budget
MOST_LOCAL_STEPS = 64  # in the comparison; a longer round accumulates gradients, so that the runs stay short
MOST_BATCHES = 1024  # that compare accumulates
FORMATS = WIRE_DTYPES | {32: "float32", 64: "float64"}
PUBLISHED_DELAY = 20  # steps, the most in Streaming DiLoCo (Douillard et al. 2025)
# Whole vectors beside the weights and their gradients, at the peak of a step on a device that fuses no operations.
VECTORS = {"adam": 6, "diloco": 8, "streaming_diloco": 8}
ROUNDING_SECONDS = 7e-9  # of one core, to round and add up an entry; 8 bits often take less


@dataclass(frozen=True)
class NextStep:
    """What to do with the advice.

    Attributes
    ----------
    command : the ``compare`` command that picks the method.
    optimizer : the call of ``torch_optimizer`` that runs the advice.
    real_prices, changes : always empty, since the advice has the price and the settings of that call.
    memory : the bytes that this call needs on a worker's GPU, with weights and gradients but without activations.
    caveats : what the call rests on and needs, as sentences.
    """

    real_prices: str
    command: str
    optimizer: str
    changes: str = ""
    memory: int = 0
    caveats: tuple[str, ...] = ()


def next_step(network: Network, advice: Advice, accumulate: int, *, may_overlap: bool) -> NextStep:
    """For the advice on this network.  The user's loop averages ``accumulate`` batches for each gradient."""
    method, hyper = _method(advice, advice.batches // accumulate)
    memory = network.entries * (2 * network.bits + VECTORS[method] * max(32, network.bits)) // 8
    network = network.in_training
    return NextStep(
        real_prices="",
        command=_command(network, advice, accumulate, may_overlap),
        optimizer=_optimizer(network, advice, method, hyper),
        memory=memory,
        caveats=tuple(_caveats(network, advice, advice.delay // accumulate, memory)),
    )


def _caveats(network: Network, advice: Advice, tau: int, memory: int) -> Iterator[str]:
    if tau:
        untried = f"; its authors tried at most {PUBLISHED_DELAY}" if tau > PUBLISHED_DELAY else ""
        yield f"Streaming DiLoCo applies each average {tau:,} {'step' if tau == 1 else 'steps'} late{untried}."
    size = units.with_prefix(round_to_digits(memory, 3), "B")
    yield f"On a GPU, a worker needs about {size} beside its activations; the model cannot be sharded."
    if network.collective == GLOO or network.n == 1:
        return
    computing = advice.batches * network.compute
    exchange = advice.delay * network.compute if advice.overlaps else advice.seconds - computing
    rounding = ROUNDING_SECONDS * network.entries
    if advice.bits in WIRE_DTYPES and rounding > exchange:
        yield f"Rounding can take one core {duration(rounding)} a round, so the workers may wait longer."
    elif network.slowest_link.bandwidth > FASTEST_LINK:
        limit = units.with_prefix(FASTEST_LINK, "bit/s")
        yield f"The optimiser is made for links of up to {limit}, so the workers may wait longer."


def _count(entries: int) -> str:
    return f"{entries // 10**6}M" if entries % 10**6 == 0 else str(entries)


def _diloco(advice: Advice, H: int) -> tuple[str, dict[str, float]]:
    """The advised round in H steps, with an outer step of which ``torch_optimizer`` does not warn."""
    if advice.overlaps:
        return "streaming_diloco", {"H": H, "tau": math.ceil(H * advice.delay / advice.batches), "parts": 1}
    alpha, beta = (1.0, 0.0) if H < SHORT_ROUND else USUAL_OUTER
    return "diloco", {"H": H, "tau": 0, "alpha": alpha, "beta": beta}


def _method(advice: Advice, H: int) -> tuple[str, dict[str, float]]:
    return ("adam", {}) if _is_synchronous(advice, H) else _diloco(advice, H)


def _command(network: Network, advice: Advice, accumulate: int, may_overlap: bool) -> str:
    batches = min(MOST_BATCHES, max(accumulate, math.ceil(advice.batches / MOST_LOCAL_STEPS)))
    H = min(MOST_LOCAL_STEPS, math.ceil(advice.batches / batches))
    diloco, hyper = _diloco(advice, H)
    settings = ",".join(f"{name}={value}" for name, value in hyper.items())
    co2 = f"H={hyper['tau'] or H},alpha={OUTER_IF_LATE[0][0]}"  # it overlaps a whole round
    latency, bandwidth = network.slowest_link  # compare takes no table of links
    options = {
        "problem": PROBLEM,
        "budget": max(LEAST_STEPS, ROUNDS * H),
        "accumulate": batches,
        "workers": network.n,
        "size": f"{_count(network.entries)}:{FORMATS[advice.bits]}",
        "compute": f"{network.compute:g}s",
        "latency": f"{1000 * latency:g}ms",
        "bandwidth": units.with_prefix(bandwidth, "bit/s").replace(" ", ""),
        "collective": network.collective,
    }
    # DiLoCo takes local steps of AdamW, so CO2 gets Adam too.  The first method sets the target.
    rivals = [f"co2_adam({co2})", "dd_ef_sgd"] if may_overlap else [f"co2_adam({co2},tau=0)", "ef_sgd"]
    methods = [f"{diloco}({settings})", *rivals]
    methods = ["adam", *methods] if _is_synchronous(advice, H) else [*methods, "adam"]
    flags = [f"--{name} {shlex.quote(str(value))}" for name, value in options.items()]
    return _in_lines(["verify-rates compare", *map(shlex.quote, methods), *flags], ending=" \\")


def _is_synchronous(advice: Advice, H: int) -> bool:
    """Whether DiLoCo has nothing to save.  Adam's gradients need at least 16 bits."""
    return H == 1 and not advice.overlaps and advice.bits >= 16


def _optimizer(network: Network, advice: Advice, method: str, hyper: dict[str, float]) -> str:
    options = []
    if advice.bits in WIRE_DTYPES:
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
