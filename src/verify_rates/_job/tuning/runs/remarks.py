"""Write the notes on what is unusual about the runs of one method on one problem.

The answer of a comparison prints them, so that no reader takes a time for something that was not run.  An
``Entrant`` is that method on that problem, and a ``Choice`` has its tuned settings, such as H and delta.  ``Tuned``
is the run at the best step size.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from verify_rates._job.experiment.caveats import Caveat, Kind, find_rounded_ratio
from verify_rates._job.pricing.number_formats import (
    MEAN_MODEL,
    UNCOMPRESSED,
    format_number,
    format_percent,
    format_range,
)
from verify_rates._job.pricing.settings import DELTA, Choice
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.probes import keeps_models_apart
from verify_rates._job.tuning.runs.step_size_search import Ending, Tuned
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import join_with_and
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.problems._gradient_accumulation import is_noisy
from verify_rates.solvers._engine.batched_measures import may_have_rough_errors
from verify_rates.solvers._hyper.open_values import declaring_line, undeclared_values
from verify_rates.theory._timeline.symbolic_timeline import entries_of

with later():  # it needs NetworkX
    from verify_rates.solvers.topologies import get_topology

BRIEF_LAGS = 4  # a run is brief within this many times the steps that a gradient is under way
TOO_FEW_STEPS = "too few to tell methods apart"


def describe_runs(entrant: Entrant, chosen: Collection[Choice]) -> Iterator[str]:
    """Yield a sentence for each unusual thing about the task, the costs and the messages of the ``chosen`` runs."""
    name = entrant.title
    if entrant.allocates:
        yield "The workers keep the sum of their vectors, so the task is to allocate it: their gradients must agree"
    if "x0" in entrant.question.chosen:
        yield "All runs start at a random point next to 0, since a method cannot leave 0 itself"
    for parameter, tie in entrant.derived.items():  # it follows from the compressor or from the sample
        if entrant.scope.predict_only or parameter not in entrant.open_values:
            yield f"{name} runs with {parameter} = {tie}"
    if min(entrant.scope.batches) > 1 and not is_noisy(entrant.problem):
        yield f"Gradient accumulation is not used on {entrant.problem.name}, whose gradients have no noise"
    if entrant.full_gradient_batches > 1:
        batches = format_number(entrant.full_gradient_batches)
        yield f"{name} takes full gradients, and each costs as much as {batches} batches"
    topology = entrant.run_options.get("topology")
    if topology is not None and getattr(get_topology(topology, entrant.problem.n), "random", False):
        yield f"A step of {name} takes the mean time of the graphs that it may draw, each with its slowest worker"
    yield from _describe_warm_ups(entrant, chosen)
    yield from _describe_messages(entrant)


def warn_of_runs(entrant: Entrant) -> Iterator[str]:
    """Yield the sentences that may change the choice of a method."""
    name, n, sampled = entrant.title, entrant.problem.n, entrant.question.sampled
    yield from _name_undeclared_values(entrant)
    if entrant.is_asynchronous and (sampled or n) < n:
        yield (
            f"Warning: all {n} workers of {name} compute at once, but only the {sampled} "
            "sampled ones of a synchronous method; to fix the buffer alone, write 'fedbuff(buffer=2)'"
        )
    if entrant.messages:
        yield from entrant.messages.warn_of_dimension(entrant.problem.d, entries_of(entrant.scope.network.size))
    has_free_ratio = entrant.messages and entrant.messages.is_tuned  # its times show what each ratio saves
    if not has_free_ratio and (caveat := entrant.costs.message_caveat(entrant.mildest)):
        yield f"Warning: for {name}, {caveat.removesuffix('.')}"
    elif has_free_ratio:  # of the ratios that the user has asked for, the least one that saves nothing
        for delta in sorted({link.delta for link in entrant.scope.links if link.delta and link.delta < 1}):
            if caveat := entrant.costs.message_caveat(entrant.mildest | {DELTA: delta}):
                yield f"Warning: from delta = {_format_percent(delta)} on, {caveat.removesuffix('.')}"
                break


def _name_undeclared_values(entrant: Entrant) -> Iterator[str]:
    if names := undeclared_values(
        entrant.method, entrant.variants[0], given={*entrant.hyper, *entrant.lists, *entrant.derived}
    ):
        line = declaring_line(entrant.method, names)
        yield f"Warning: the runs do not tune {join_with_and(names)} of {entrant.title}; add {line} to its vr.method"


def _describe_warm_ups(entrant: Entrant, chosen: Collection[Choice]) -> Iterator[str]:
    costs, name = entrant.costs, entrant.title
    if any(map(costs.early_steps, chosen)):
        yield f"The first steps of {name} send other messages than the later ones, and each is timed as it is"
    elif any(costs.warm_up(choice).steps for choice in chosen):
        yield f"The first steps of {name} differ, but are timed like later ones, since chance decides what is sent"


def _describe_messages(entrant: Entrant) -> Iterator[str]:
    """Yield sentences where the messages are not what the user would expect from the compressor's name."""
    messages, name, d = entrant.messages, entrant.title, entrant.problem.d
    if deltas := entrant.costs.measured_deltas.values():
        sent = format_range(list(deltas), _format_percent)
        tuning = "" if entrant.has_ledger else "they are timed at their mean length, and "
        yield (
            f"The messages of {name} vary in length, and its runs have sent {sent} of the entries; "
            f"{tuning}its worst case sends whole vectors"
        )
    entries = entries_of(entrant.scope.network.size)
    if messages and messages.is_in_pieces(entries):
        yield f"The compressor of {name} is timed on pieces of {d} entries, so it saves the same share as in the runs"


def find_caveats(entrant: Entrant, chosen: Collection[Choice]) -> Iterator[Caveat]:
    """Yield what the runs do differently from what the user's words suggest."""
    messages, name, d = entrant.messages, entrant.title, entrant.problem.d
    if not entrant.allocates and any(keeps_models_apart(entrant, choice) for choice in set(chosen)):
        yield Caveat(Kind.MEAN_MODEL, f"The error of {name} {MEAN_MODEL}")
    if not (messages and messages.is_sparse):
        return

    if messages.listed:
        for delta in messages.listed:
            (used,) = replace(messages, listed=(delta,)).nearest_deltas(d, wanted=[])
            yield from find_rounded_ratio(name, delta, used, d)
        return
    link = entrant.scope.links[0]
    is_left_to_tuning = messages.is_tuned and link.delta is None and entrant.control is None
    if is_left_to_tuning and min(entrant.search_space(link).values[DELTA]) == 1:
        reason = f"no sparse message clearly saves time with {entrant.problem.n} workers in dimension {d}"
        yield Caveat(Kind.UNCOMPRESSED, f"{name} runs {UNCOMPRESSED}, since {reason}", is_warning=True)

    # The user has named delta as an option, or in the compressor's text (`meant`), as in "topk:1%".
    asked_delta = link.delta if messages.is_tuned else messages.meant
    used_delta = entrant.mildest[DELTA]  # where delta is given, all choices have this one
    yield from find_rounded_ratio(name, asked_delta, used_delta, d)


def find_doubts(entrant: Entrant, best: Collection[tuple[Choice, Tuned]]) -> Iterator[str]:
    """Warn if an edge decides a time, or if a run ends after so few messages that it says little.

    On a nonconvex loss, one step of just the right length can make the gradient small.  On a convex one, few rounds of
    many local steps are a real merit of a method, but few steps show that the task is too easy.
    """
    if any(tuned.is_unfinished for _, tuned in best):
        yield (
            f"Warning: the tuning of {entrant.title} has used up its budget of work, so other values may be "
            f"faster; fix some of them, or {'lower' if entrant.question.goal.is_accuracy else 'raise'} the target"
        )
    timed = [entrant.complete(choice) for choice, tuned in best if tuned.ending is Ending.REACHED]
    if any(settings in entrant.runner.at_edge for settings in timed):
        yield (
            f"Warning: the tuned values of {entrant.title} lie at the edge of stability, and safer ones are far "
            "slower, so another seed may change its time far beyond its interval"
        )
    brief = {
        choice: tuned.convergence.steps
        for choice, tuned in best
        if tuned.convergence.steps <= BRIEF_LAGS * entrant.runner.lag(entrant.complete(choice))
    }
    advice = "raise the target" if entrant.question.goal.is_accuracy else "lower the target"
    if brief and entrant.question.goal.measure == "grad_norm":
        yield (
            "Warning: some runs end after a few messages, so they may only have jumped onto a plateau, "
            "and tuning may miss such a jump; lower the target, or give a budget to compare the losses"
        )
    elif any(steps <= BRIEF_LAGS for steps in brief.values()):
        yield f"Warning: some runs finish within {BRIEF_LAGS} steps, {TOO_FEW_STEPS}; {advice}"


def explain_shortfall(entrant: Entrant, tuned: Tuned) -> str:
    """Say why the runs have not reached the accuracy.  The text is empty if they have."""
    error = entrant.runner.absolute_error(tuned.convergence.relative_error)
    if entrant.question.goal.is_accuracy:
        quantity, value = "accuracy", f"{100 * (1 - error):.1f} %"
    elif entrant.question.goal.is_loss:
        quantity, value = "loss", format_number(error)
    else:
        quantity, value = "error", f"{_format_percent(tuned.convergence.relative_error)} of its start"
    if tuned.ending is not Ending.REACHED and may_have_rough_errors(entrant.problem, entrant.runner.measure_name):
        value = f"about {value}"  # no fresh seeds measure a run that has not arrived
    may_raise_loss = tuned.ending is Ending.DIVERGES and entrant.runner.watches_loss()
    fail = "raise the loss or leave the target" if may_raise_loss else "leave the target"
    if entrant.given_rate and tuned.ending is Ending.DIVERGES:
        return f"at the given learning rate, the runs diverge or {fail}"
    if entrant.given_rate and tuned.ending is Ending.FLOOR:
        return f"at the given learning rate, the {quantity} stays at {value}"
    if tuned.ending is Ending.REACHED:
        return ""
    if tuned.is_unfinished and tuned.convergence.diverged:
        return "no stable values were found before the tuning ended"
    steps = f"{tuned.horizon:,.0f} steps"
    reason = {
        Ending.CUT: f"the runs were cut at {steps}, with the {quantity} at {value}",
        Ending.STALLS: f"the {quantity} still averages {value} after {steps}, at the best learning rate that was tried",
        Ending.FLOOR: f"the {quantity} stays at {value} for {steps}, at the best learning rate that was tried",
        Ending.DIVERGES: f"the runs diverge or {fail}, even at the least learning rate tried, {tuned.gamma:.1g}",
    }[tuned.ending]
    # The longest runs vary only the learning rate, so they say nothing about other values.
    values = {} if entrant.given_rate else entrant.open_values_at(tuned.convergence.run.settings)
    named = join_with_and(f"{name} = {number:.3g}" for name, number in values.items())
    return f"for {named}, {reason}" if values else reason


def _format_percent(fraction: float) -> str:
    return format_percent(round_to_digits(fraction, 2))
