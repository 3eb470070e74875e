"""Write the lines that end an answer: what the winner costs on real exchanges, and how to train with it.

They need the winner's ``Entrant``, which a stored comparison lacks.  So they are written once, and stored as text.
"""

import json
import math
from collections.abc import Iterator, Sequence

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.records import tuned_values
from verify_rates._job.compare.answer.result import Study
from verify_rates._job.compare.answer.winner import choose_winner
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.settings import BATCHES, DELTA, Choice, hyper_parameters
from verify_rates._job.tuning.question.open_question import DELAY
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lists import join_with_and
from verify_rates._support.screen import COLUMNS, wrapped
from verify_rates._training.coverage import obstacle_to_training
from verify_rates._training.probes import stable_outer_step
from verify_rates.solvers._hyper.client_optimiser import without_client
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._wire.formats import Formats
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.method import _is_built_in, _taken_names
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._notation import units
from verify_rates.theory._time_complexity.step_price import OTHER_PRICE
from verify_rates.theory._timeline.transports import DIRECT, TRANSPORTS
from verify_rates.theory._timeline.wire_formats import WIRE_DTYPES, sent_bits, wire_bits

CANNOT_ADAPT = "the optimiser cannot adapt its staleness and its compression ratio"
ONLY_THE_LIMIT = "its runs have the least ratio that this problem allows, which says nothing about your model"
ON_ONE_NETWORK = "Next, compare on one network, for the times of real exchanges and a call of vr.torch_optimizer."


def advise_on_comparison(result: Comparison, entrants: Sequence[Entrant]) -> list[str]:
    """Write the next step for the first problem's winner."""
    if any(study.is_claim for study in result.studies) or (winner := choose_winner(result)) is None:
        return []
    if winner.record.setting.of_network:
        return [ON_ONE_NETWORK]
    entrant = entrants[[study.method for study in result.studies].index(winner.study.method)]
    return advise(entrant, entrant.scope.links[0], winner.study, names_problem=bool(winner.record.setting.of_task))


def advise(entrant: Entrant, link: Link, study: Study, *, names_problem: bool) -> list[str]:
    """Write the lines for the settings of a study that has this one network."""
    settings, batches, gamma = tuned_values(study, study.points[0])
    if entrant.adapts:  # its settings are only means over its runs
        return wrapped(f"{study.title} has no call of vr.torch_optimizer: {CANNOT_ADAPT}.", later="  ").splitlines()
    choice = Choice({**settings, BATCHES: batches})
    has_least_ratio = _has_least_ratio(entrant, link, choice)
    sentences = []
    if batches >= entrant.full_pass > 1:
        sentences.append(
            f"Here {batches} batches are all of a worker's data and have no noise, unlike in large training."
        )
    method = entrant.method
    hyper = method.hypers(gamma=gamma, **hyper_parameters(entrant.complete(choice)))
    reason = ONLY_THE_LIMIT if has_least_ratio and entrant.control else _why_no_optimiser(entrant, hyper)
    stable = None if reason else stable_outer_step(method, hyper)
    if stable:
        changes = join_with_and([f"{name} = {value:g}" for name, value in stable.items()])
        sentences.append(f"The outer step of these runs is unstable on a parabola, so the call has {changes}.")
    elif stable is not None:
        reason = "its outer step is unstable on a parabola"
    if reason:
        sentences.append(f"{study.title} has no call of vr.torch_optimizer: {reason}.")
        call = []
    else:
        arguments = list(_list_arguments(entrant, choice, gamma, stable or {}))
        network, costs = entrant.scope.network, entrant.costs
        bits = wire_bits(8 * units.number_bytes(network.size), str(network.collective))
        if bits in WIRE_DTYPES and not Formats(method, hyper, bits).obstacle:
            arguments.append(f"wire_dtype=torch.{WIRE_DTYPES[bits]}")
        real = costs.seconds_in_training(link, choice)
        is_slower = real > OTHER_PRICE * costs.seconds_per_step(link, choice)
        is_unpriced = bits in WIRE_DTYPES and math.isnan(real) and network.collective not in TRANSPORTS
        if is_unpriced and (entrant.messages or round(sent_bits(method, hyper, bits, DIRECT)) > bits):
            sentences.append(f"The call below may send more than the {bits} bits a number that these times assume.")
        sentences += _warn_of_call(entrant)
        if has_least_ratio:
            sentences.append(f"The ratio {choice[DELTA]:.3g} is the least that this problem allows, so tune it again.")
        problem = study.problem if names_problem else ""
        sentences.append(
            _introduce_call(entrant, choice, problem, is_slower=is_slower, has_least_ratio=has_least_ratio)
        )
        call = _wrap_call(arguments)
    prices = "" if entrant.has_ledger else entrant.costs.on_real_exchanges(link, choice)
    text = "\n".join(wrapped(sentence, later="  ") for sentence in (prices, *sentences) if sentence)
    return [*text.splitlines(), *call]


def _has_least_ratio(entrant: Entrant, link: Link, choice: Choice) -> bool:
    """Return whether a message keeps a single entry, without the user having asked for it.  A model may want less."""
    messages = entrant.messages
    is_given = "delta" in entrant.options or link.delta is not None
    if is_given or not (messages and messages.is_sparse and messages.is_tuned and DELTA in choice):
        return False
    (least,) = messages.nearest_deltas(entrant.problem.d, wanted=[0])
    return choice[DELTA] <= least < 1


def _why_no_optimiser(entrant: Entrant, hyper: Hyper) -> str:
    """Say why the optimiser could not repeat these runs; empty if it can."""
    if entrant.question.sampled or entrant.rule or has_weights(entrant.problem):
        return "the optimiser averages over all workers, with equal weights"
    topology = entrant.run_options.get("topology")
    if topology is not None and len(get_topology(topology, entrant.problem.n).members) > 1:
        return "the optimiser needs a topology that does not change over time"
    return obstacle_to_training(entrant.method, hyper)


def _warn_of_call(entrant: Entrant) -> Iterator[str]:
    """Say where the call may not be what the user takes it for."""
    method = without_client(entrant.method)
    if not _is_built_in(method):
        yield f"Your training script must import or define your {method.name}."
    elif method.name in _taken_names():
        yield f"This is the built-in {method.name}, so your training script must not import your own."


def _introduce_call(entrant: Entrant, choice: Choice, problem: str, *, is_slower: bool, has_least_ratio: bool) -> str:
    """Say what the training loop must add, and which settings carry over to another model."""
    sentence = f"Next, train as tuned for {problem}" if problem else "Next, train with the call below"
    if choice[BATCHES] > 1:
        sentence += f", averaging {choice[BATCHES]} batches a step"
    if entrant.scope.schedule != CONSTANT:
        sentence += ", with a warm-up and a linear decay"
    # These settings set the time of a step, which depends on the model only by its size and its compute time.
    names = [name for name in (entrant.round_length, DELAY, DELTA) if name and name in choice]
    names = [name for name in names if name != DELTA or not has_least_ratio]
    if not names:
        return f"{sentence}. The learning rate gamma does not carry over to another model, so tune it again."
    if is_slower:
        settings = join_with_and([*names, "the learning rate gamma"])
        return f"{sentence}. Its exchange is slower than the one modelled here. On your model, tune {settings} again."
    carry = f"{join_with_and(names)} {'carries' if len(names) == 1 else 'carry'}"
    return (
        f"{sentence}. As a start, {carry} over to a model of this size and speed. "
        "The learning rate gamma does not, so tune it again."
    )


def _list_arguments(entrant: Entrant, choice: Choice, gamma: float, outer: dict[str, float]) -> Iterator[str]:
    """Yield the text of the call's arguments, in the pieces between which a line may end."""
    method, scope = entrant.method, entrant.scope
    yield json.dumps(method.name)
    yield "model.parameters()"
    hyper = {"gamma": float(f"{gamma:.3g}"), **hyper_parameters(entrant.complete(choice)), **outer}
    yield from json.dumps(hyper).split(", ")
    if entrant.messages:
        yield f"compressor={_write_compressor(entrant, choice)}"
    if (topology := entrant.run_options.get("topology")) is not None:
        yield f"topology={json.dumps(topology) if isinstance(topology, str) else 'topology'}"
    if scope.network.collective == "gloo":
        yield 'collective="gloo"'


def _write_compressor(entrant: Entrant, choice: Choice) -> str:
    """Write the compressor as Python.  A sparsifier gets its k in per cent, which fits a model of any size."""
    messages = entrant.messages
    assert messages is not None
    if not messages.is_sparse:
        given = entrant.asked.compressor or entrant.method.compressor
        return json.dumps(given) if isinstance(given, str) else "compressor"
    if choice[DELTA] == 1 and not messages.is_mask:
        return '"identity"'
    name, _, options = split_spec(str(messages.compressor), "compressor")
    k = f"{100 * choice[DELTA]:.3g}%"
    others = [f"{option}={value}" for option, value in options.items() if option != "k"]
    return json.dumps(f"{name}(k={k}, {', '.join(others)})" if others else f"{name}:{k}")


def _wrap_call(pieces: Sequence[str]) -> list[str]:
    lines = [f"  vr.torch_optimizer({pieces[0]},"]
    for piece in pieces[1:]:
        if len(longer := f"{lines[-1]} {piece},") <= COLUMNS:
            lines[-1] = longer
        else:
            lines.append(f"      {piece},")
    return [*lines[:-1], f"{lines[-1].removesuffix(',')})"]
