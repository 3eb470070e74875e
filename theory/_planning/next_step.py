"""The advice as code: the call that trains with it, and the race that holds it against other ways to train."""

import math
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from verify_rates._support.screen import COLUMNS
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import SHORT_ROUND, Advice
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._planning.utilisation import Utilisation
from verify_rates.theory._timeline.transports import FASTEST_LINK, GLOO
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES

# Outer learning rates and momenta for neural networks.  docs/findings/outer.md has the runs from which they come.
USUAL_OUTER = (0.7, 0.9)
OUTER_IF_LATE = ((0.3, 0.5), (0.5, 0.0))
KEPT_SHARE = 0.5  # of its own fragment, when the average arrives; the default of streaming_diloco
PROBLEM = "network(shards=iid,batch=8,held_out=0.2)"  # IID data and minibatches, as in the training of a large model
ACCURACY = "90%"  # its loss levels off near the usual target, so tuning for that would take many minutes
SEEDS = 8  # by default a noisy time gets up to 256, which would take most of the wait
MOST_LOCAL_STEPS = 32  # in the race; in a longer round a step stands for several batches, so that the runs stay short
MOST_WORKERS = 128  # in the race, whose small data must serve all; more would hardly lengthen an exchange
TABLE_OF_LINKS = "--network=links.csv"  # the command puts the user's own files in its place
FORMATS = WIRE_DTYPES | {32: "float32", 64: "float64"}
PUBLISHED_DELAY = 20  # steps, the most in Streaming DiLoCo (Douillard et al. 2025)
# Whole vectors beside the weights and their gradients, at the peak of a step on a device that fuses no operations.
VECTORS = {"adam": 6, "diloco": 8, "streaming_diloco": 8}
OF_FRAGMENTS = {1: 0.0, 2: 0.75}  # further vectors for their masks and entries; more fragments take a half


@dataclass(frozen=True)
class NextStep:
    """What to do with the advice.

    Attributes
    ----------
    command : it races the advice against its neighbours and its rivals, on a small neural network.
    optimizer : the call of ``torch_optimizer`` that runs the advice.
    memory : the bytes that this call needs on a worker's GPU, with weights and gradients but without activations.
    caveats : what the call rests on and needs, as sentences.
    torchft : the code that runs the advice in torchft; empty if the advice is not DiLoCo.
    """

    command: str
    optimizer: str
    memory: int = 0
    caveats: tuple[str, ...] = ()
    torchft: str = ""


def next_step(network: Hardware, shares: Utilisation, accumulate: int, *, may_overlap: bool) -> NextStep | None:
    """For the advice, if there is one beside DDP.  The user's loop averages ``accumulate`` batches a gradient."""
    if (advice := shares.advice) is None or advice.keeps_ddp:
        return None
    method, hyper = _method(advice, advice.batches // accumulate)
    vectors = VECTORS[method] + OF_FRAGMENTS.get(advice.fragments, 0.5)
    memory = round(network.entries * (2 * network.bits + vectors * max(32, network.bits)) / 8)
    network = network.in_training
    return NextStep(
        command=_command(network, advice, accumulate, may_overlap),
        optimizer=_optimizer(network, advice, method, hyper),
        memory=memory,
        caveats=tuple(_caveats(network, advice, advice.delay // accumulate, memory)),
        torchft=_torchft(network, advice, hyper) if hyper else "",
    )


def _caveats(network: Hardware, advice: Advice, tau: int, memory: int) -> Iterator[str]:
    if tau:
        untried = f"; its authors tried at most {PUBLISHED_DELAY}" if tau > PUBLISHED_DELAY else ""
        sent = "fragment" if advice.fragments > 1 else "average"
        yield f"Streaming DiLoCo applies each {sent} {tau:,} {'step' if tau == 1 else 'steps'} late{untried}."
    size = units.with_prefix(round_to_digits(memory, 3), "B")
    yield f"On a GPU, a worker needs about {size} beside its activations; the model cannot be sharded."
    if network.collective == GLOO or network.n == 1:
        return
    rounded = network.in_bits(advice.bits)
    if rounded.rounding() > rounded.travel:
        yield "Rounding takes longer than the transfer, and the times allow for that."
    elif network.slowest_link.bandwidth > FASTEST_LINK:
        limit = units.with_prefix(FASTEST_LINK, "bit/s")
        yield f"The optimiser is made for links of up to {limit}, so the workers may wait longer."


def write_size(entries: int, bits: int) -> str:
    return f"{entries // 10**6}M:{FORMATS[bits]}" if entries % 10**6 == 0 else f"{entries}:{FORMATS[bits]}"


def _diloco(advice: Advice, H: int) -> tuple[str, dict[str, float]]:
    """The advised round in H steps, with an outer step of which ``torch_optimizer`` does not warn."""
    if advice.overlaps:
        tau = math.ceil(H * advice.delay / advice.batches)
        return "streaming_diloco", {"H": H, "tau": tau, "parts": advice.fragments}
    alpha, beta = (1.0, 0.0) if H < SHORT_ROUND else USUAL_OUTER
    return "diloco", {"H": H, "tau": 0, "alpha": alpha, "beta": beta}


def _method(advice: Advice, H: int) -> tuple[str, dict[str, float]]:
    return ("adam", {}) if _is_synchronous(advice, H) else _diloco(advice, H)


def _command(network: Hardware, advice: Advice, accumulate: int, may_overlap: bool) -> str:
    """Only the learning rates are left open, so the race takes about a minute."""
    H = min(advice.batches // accumulate, MOST_LOCAL_STEPS)
    advised, hyper = _diloco(advice, H)
    methods: list[tuple[str, Mapping[str, float | str]]] = [(advised, hyper), (advised, hyper | {"H": 2 * H})]
    if advice.bits < network.bits:  # numbers of twice the length take twice as long
        size = write_size(network.entries, 2 * advice.bits)
        methods.append((advised, {**hyper, "H": 2 * H, "tau": 2 * hyper["tau"], "size": size}))
    if advice.overlaps:
        methods.append(("diloco", {"H": H}))
    alpha, beta = OUTER_IF_LATE[0]  # CO2 overlaps a whole round, and takes steps of Adam as DiLoCo does
    methods.append(
        ("co2_adam", {"H": hyper["tau"] * advice.fragments or H, "tau": int(may_overlap), "alpha": alpha, "beta": beta})
    )
    methods.append(("adam", {"accumulate": H}))

    shared = {"alpha": USUAL_OUTER[0], "beta": USUAL_OUTER[1], "beta_1": 0.9}
    texts = [_write_method(name, {key: x for key, x in own.items() if x != shared.get(key)}) for name, own in methods]
    options = {
        "problem": PROBLEM,
        "measure": "held_out_accuracy",
        "target": ACCURACY,
        "seeds": SEEDS,
        "workers": network.n if isinstance(network.latency, np.ndarray) else min(network.n, MOST_WORKERS),
        "size": write_size(network.entries, advice.bits),
        "compute": f"{advice.batches / H * network.compute:g}s",
        "collective": network.collective,
    }
    flags = [f"--{name} {shlex.quote(str(value))}" for name, value in options.items()]
    pairs = [f"{name}={value}" for name, value in shared.items()]
    return _in_lines(["verify-rates guarantee", *texts, *pairs, *flags, *_write_links(network), "--no-prove"], " \\")


def _write_method(name: str, values: Mapping[str, float | str]) -> str:
    return shlex.quote(f"{name}({','.join(f'{key}={value}' for key, value in values.items())})")


def _write_links(network: Hardware) -> Iterator[str]:
    if isinstance(network.latency, np.ndarray):  # the workers are at places
        yield TABLE_OF_LINKS
    latency, bandwidth = network.slowest_link
    if not isinstance(network.latency, np.ndarray):
        yield f"--latency {1000 * latency:g}ms"
    if not (isinstance(network.latency, np.ndarray) and isinstance(network.bandwidth, np.ndarray)):
        yield f"--bandwidth {units.with_prefix(bandwidth, 'bit/s').replace(' ', '')}"


def _is_synchronous(advice: Advice, H: int) -> bool:
    """Whether DiLoCo has nothing to save.  Adam's gradients need at least 16 bits."""
    return H == 1 and not advice.overlaps and advice.bits >= 16


def _optimizer(network: Hardware, advice: Advice, method: str, hyper: dict[str, float]) -> str:
    options = []
    if advice.bits in WIRE_DTYPES:
        options.append(f"wire_dtype=torch.{FORMATS[advice.bits]}")
    if network.collective == GLOO:
        options.append(f'collective="{GLOO}"')
    settings = ", ".join(f'"{name}": {value}' for name, value in {"lr": "lr", **hyper}.items())
    return _call([f'vr.torch_optimizer("{method}"', "model.parameters()", "{" + settings + "}", *options])


def _torchft(network: Hardware, advice: Advice, hyper: dict[str, float]) -> str:
    """As ``torchft.local_sgd.DiLoCo`` takes it, which sends the model's own numbers or else 8 bits."""
    alpha, beta = hyper.get("alpha", USUAL_OUTER[0]), hyper.get("beta", USUAL_OUTER[1])
    momentum = f", momentum={beta}, nesterov=True" if beta else ""
    # One outer optimiser for all would also step along the inner gradients of the other fragments.
    outer = f"[SGD(part.parameters(), lr={alpha}{momentum}) for part in fragments]"
    arguments = ["DiLoCo(manager", "fragments", "adamw", outer, f"sync_every={hyper['H']}"]
    if advice.overlaps:
        arguments += [f"fragment_sync_delay={hyper['tau']}", f"fragment_update_alpha={KEPT_SHARE}"]
    return _call([*arguments, f"should_quantize={advice.bits < network.bits}"])


def _call(arguments: Sequence[str]) -> str:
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
