"""``rate``: one inequality for every number of rounds."""

from collections.abc import Mapping, Sequence
from typing import Any

import click

import verify_rates
from verify_rates._arguments.userfile import load_all
from verify_rates._arguments.values import split
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing, is_wanted
from verify_rates._support.screen import in_columns
from verify_rates.cli._commands.worst_cases import AHEAD, _command, _posed, _written
from verify_rates.cli._common.assumptions import assumptions_of
from verify_rates.cli._common.latex import PaperOptions, for_a_paper
from verify_rates.cli._common.options import AS_JSON, COUNT, DETAILS, FROM, NUMBER, OUTPUT, PAIRS
from verify_rates.cli._common.output import print_facts, print_json, print_short, say
from verify_rates.cli._common.seconds import in_seconds, network_taken_from, on_a_network
from verify_rates.cli._front import main
from verify_rates.errors import Unsupported
from verify_rates.theory._symbolic.assumptions.table import Analysis
from verify_rates.theory._symbolic.vectors.hints import in_shell

with later():
    from verify_rates.proofs_check._writers.certificates import write
    from verify_rates.theory._lyapunov.rate_result import Rate
    from verify_rates.theory._lyapunov.state_theorem import answer as theorems
    from verify_rates.theory._time_complexity.answer import InSeconds


NO_BOUND = 4
CHECKED = "Checked in exact arithmetic."
PROOF = "Proof: --latex FILE."
SUPPLEMENT = "note: the page cites the certificate as its supplement; --certificate FILE writes it."


@main.command()
@click.argument("method")
@PAIRS
@assumptions_of(Analysis.RATE)
@click.option(
    "--target", type=NUMBER, metavar="EPS", help="Tune the learning rate, so that the bound reaches EPS soonest."
)
@click.option("--rounds", type=COUNT, metavar="K", help="Make the bound least after K communication rounds.")
@click.option("--factor", type=NUMBER, metavar="Q", help="Prove the bound with this factor.")
@click.option(
    "--initial-value",
    type=NUMBER,
    metavar="D",
    help="The D or F0 at the start, for which the bound is made small (default: 1).",
)
@click.option("--measure", help="What is bounded (default: distance, function_gap or grad_norm, by the class).")
@click.option("--take", help="last, mean (over the starts of the rounds) or mean_of_steps (default: last if mu > 0).")
@click.option(
    "--certificate", type=OUTPUT, metavar="FILE", help="Write the proof for the independent checker to this file."
)
@click.option("--solver", help="cvxpy:NAME searches with that solver.")
@for_a_paper
@on_a_network
@AHEAD
@FROM
@DETAILS
@AS_JSON
def rate(
    method: str, pairs: Sequence[str], certificate: str | None, files: Sequence[str], as_json: bool, **given: Any
) -> int:
    """Prove a method's convergence rate and noise floor, for all rounds.

    \b
    rate ef_sgd gamma=0.01/L --mu 0.1 --delta 0.5 --sigma2 1 --zeta2-star 1 --workers 16
    rate local_sgd H=4 --functions smooth --sigma2 1 --zeta2-sup 0 --workers 16 --target 0.01
    rate gd 'gamma=2/(mu*(t + 40))' --mu 0.1 --sigma2 1 --workers 4

    The class decides the form: a linear rate if mu > 0, the mean gap for convex functions, and the mean squared
    gradient for --functions smooth. Without gamma, or with --target, the learning rate is tuned.
    Steps c/(t + a) get a bound of order 1/k without a floor.
    --formula proves a theorem for all values of the parameters, with its complexity. With --compute, --latency,
    --bandwidth and --size it also gives the seconds, at the best H, tau and delta; --target adds their value.

    Exits with 4 if no bound is found, or no certificate.
    """
    paper = PaperOptions.taken_from(given, as_json, has_proof=True)
    network = network_taken_from(given, paper.formula)
    problem = _posed(given, load_all(files))
    doing("searching for a Lyapunov function")
    answer = verify_rates.rate(method, split(pairs), **problem)
    if paper.formula and answer.ok:
        return 0 if _in_letters(answer, paper, certificate, network) else NO_BOUND
    _print(answer, paper)
    certified = answer.ok and (certificate is None or _written(answer, certificate))
    delivered = paper.deliver(answer)
    if delivered and paper.path and answer.checked and certificate is None:
        say(SUPPLEMENT)
    return 0 if delivered and certified else NO_BOUND


def _print(answer: Rate, paper: PaperOptions, **more: object) -> None:
    if paper.as_json:
        print_json(answer.to_dict() | more)
        return
    if not paper.details:
        print_short(answer._short(), *_on_the_proof(answer.ok and answer.checked, paper))
        return
    click.echo(in_shell(str(answer)))
    if answer.ok:
        click.echo()
        print_facts(dict(answer.facts()))


def _on_the_proof(is_checked: bool, paper: PaperOptions) -> list[str]:
    return [CHECKED, *[PROOF] * (paper.path is None and not paper.proof)] * is_checked


def _print_theorem(formula: theorems.RateFormula, answer: Rate, seconds: InSeconds | None, paper: PaperOptions) -> None:
    if paper.details:
        at_numbers = f"for these parameter values, by a separate proof: {answer.inequality}"
        click.echo(f"{in_shell(str(formula))}\n\n{at_numbers}", err=paper.as_json)
        if seconds:
            click.echo(f"\n{seconds}", err=paper.as_json)
        return
    times = f"\n\n{in_columns(str(seconds))}" if seconds else ""
    remarks = []
    if formula._required.bound.lasting:  # it must cover the worst values in its range, and may be far above the user's
        remarks = [
            "A smaller learning rate does not remove this floor. "
            f"For your parameter values alone, a separate proof gives {answer.inequality}."
        ]
    print_short(formula._short(*remarks) + times, *_on_the_proof(bool(formula.certificate), paper))


def _print_factor(text: str, answer: Rate, paper: PaperOptions) -> None:
    """An exact factor, or the reason why there is no formula.  The bound at numbers has the assumptions."""
    if paper.details:
        if not paper.as_json:
            _print(answer, paper)
        click.echo(f"\n{text}", err=paper.as_json)
        return
    print_short(f"{in_columns(text)}\nFor these parameter values:\n{answer._short()}")


def _in_letters(answer: Rate, paper: PaperOptions, path: str | None, network: Mapping[str, object]) -> bool:
    """A theorem with noise takes the place of the bound at numbers.  An exact factor stands beside it."""
    if is_wanted() and not paper.details:
        say(f"for these parameter values, {answer.inequality}")
    doing("searching for a formula")
    try:
        formula = answer.formula(paper.seconds)
    except Unsupported as why:
        _print(answer, paper)
        say(f"not supported: {str(why).rstrip('.')}.")
        if path is not None:
            _written(answer, path)
        return False
    seconds = _in_seconds(formula, answer, network) if network else None
    is_complete = bool(seconds or not network)
    if paper.as_json:
        _print(answer, paper, formula=formula.to_dict(), **({"seconds": seconds.to_dict()} if seconds else {}))
    if isinstance(formula, theorems.RateFormula) and formula.ok:
        _print_theorem(formula, answer, seconds, paper)
        formula._keep_texts()
        return _theorem_written(formula, paper, path, seconds) and is_complete
    _print_factor(in_shell(str(formula)), answer, paper)
    is_certified = path is None or _written(answer, path)
    return paper.write(formula, paper.proof) and is_certified and is_complete


def _in_seconds(formula: object, answer: Rate, network: Mapping[str, object]) -> InSeconds | None:
    """If there is none, say why."""
    if not isinstance(formula, theorems.RateFormula):
        say("no theorem in seconds: it needs a theorem with noise, not an exact factor; give --sigma2.")
    elif formula.ok:
        try:
            return in_seconds(formula, answer, network)
        except Unsupported as why:
            say(f"not supported: {str(why).rstrip('.')}.")
    return None


def _theorem_written(
    formula: theorems.RateFormula, paper: PaperOptions, path: str | None, seconds: InSeconds | None
) -> bool:
    """Write the page and the certificate.  If there is no certificate, say why."""
    is_written = paper.write(
        formula, with_proof=True, more=seconds.latex().blocks if seconds and seconds.has_order else ()
    )
    has_page = formula.certificate and (paper.path or paper.proof)
    if has_page:
        say(f"note: {formula._about_page}")
    if path is None:
        if paper.path and formula.certificate:
            say(SUPPLEMENT)
        return is_written
    certificate = formula.certificate_of_page if has_page else formula.certificate
    if certificate is None:
        say("no certificate: a conjecture has none; without --formula, the bound for these parameter values has one.")
        return False
    write(certificate, path)
    say(f"the theorem is certified; check it with: {_command('check-certificate', path)}")
    return is_written
