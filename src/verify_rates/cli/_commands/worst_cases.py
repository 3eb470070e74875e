"""``worst-case``, ``contraction``, ``tune`` and ``check-certificate``: what is true over a whole class of problems."""

import shlex
from collections.abc import Iterable
from decimal import ROUND_CEILING, Decimal, localcontext
from fractions import Fraction
from functools import partial
from types import ModuleType
from typing import Any

import click

import verify_rates
from verify_rates._arguments.userfile import load_all, measure
from verify_rates._arguments.values import split
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import write_file
from verify_rates._support.plain_data import answer_first
from verify_rates._support.progress import doing
from verify_rates._support.textfiles import decoded
from verify_rates.cli._common.assumptions import assumptions_of
from verify_rates.cli._common.latex import PaperOptions, for_a_paper
from verify_rates.cli._common.options import (
    AS_JSON,
    COUNT,
    DETAILS,
    FROM,
    NATURAL,
    NUMBER,
    OUTPUT,
    PAIRS,
    PICTURE,
    together,
)
from verify_rates.cli._common.output import print_facts, print_json, print_short, say, tell
from verify_rates.cli._common.row_legends import explained
from verify_rates.cli._front import main
from verify_rates.errors import UsageError
from verify_rates.solvers.words import UNBIASED
from verify_rates.theory._symbolic.assumptions.table import Analysis, taken_by
from verify_rates.theory._symbolic.vectors.hints import in_shell

with later():
    from verify_rates.proofs_check import checker
    from verify_rates.proofs_check._listing.standalone_check import checked_alone, needs_code
    from verify_rates.proofs_check._writers.certificates import confirm, to_prove, write
    from verify_rates.proofs_check._writers.rate_certificates import certificate_of
    from verify_rates.proofs_check._writers.trace import conditions
    from verify_rates.proofs_check.checker import read
    from verify_rates.theory._lyapunov.rate_result import Rate
    from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import as_printed


LONGEST_FRACTION = 20  # characters that are still read at a glance
NUMERICAL = "It is not independently checked; --certificate FILE proves the upper end."
of_one_case = together(  # a worst case after a number of steps
    assumptions_of(Analysis.WORST_CASE),
    click.option("--initial", help="Measure that is bounded at the start (default: distance)."),
    click.option("--initial-value", type=NUMBER, help="The bound on that measure (default: 1)."),
    click.option("--measure", help="Measure that is maximised (default: function_gap)."),
    click.option("--take", help="The iterate that is measured: last, best, mean or average_iterate (default: last)."),
    click.option(
        "--start", help="standard, free (any state) or reachable (any state that runs reach) (default: standard)."
    ),
    click.option("--solver", help="CLARABEL, or cvxpy:NAME (default: CLARABEL)."),
)
CASE_NAMES = (
    *(name for name in taken_by(Analysis.WORST_CASE) if name not in taken_by(Analysis.CONTRACTION)),
    *("initial", "initial_value", "measure", "take", "start", "solver"),
)
AHEAD = click.option(
    "--ahead",
    type=NATURAL,
    help="The Lyapunov function may use the gradients of so many next steps (default: 1 for sums and 1/N rates).",
)


def _posed(given: dict[str, Any], modules: Iterable[ModuleType] = ()) -> dict[str, Any]:
    """The options as Python's arguments.  Options without a value are left out,
    and a measure may be the user's function.
    """
    posed = {k: v for k, v in given.items() if v is not None or k == "zeta2_star"}
    posed |= {k: measure(posed[k], modules) for k in ("measure", "initial") if k in posed}
    groups = posed.pop("groups")
    return posed | ({"groups": list(groups)} if groups else {})


@main.command(name="worst-case")
@click.argument("method")
@PAIRS
@click.option("--steps", type=COUNT, required=True, help="Steps N.")
@of_one_case
@click.option("--accuracy", type=NUMBER, help="The relative width of the interval that is enough (default: 1e-8).")
@click.option("--low-rank", is_flag=True, help="Look for an instance in few dimensions.")
@click.option(
    "--instance",
    type=OUTPUT,
    metavar="FILE",
    help="Write the worst instance as data; 'replay FILE' runs the method on it.",
)
@click.option(
    "--plot", type=PICTURE, metavar="FILE", help="Draw worker 0's worst function and the points that it evaluates."
)
@click.option(
    "--certificate",
    type=OUTPUT,
    metavar="FILE",
    help="Prove the upper bound exactly, and write the proof to this file.",
)
@for_a_paper
@FROM
@DETAILS
@AS_JSON
def worst_case(method, pairs, instance, plot, certificate, files, as_json, **given):
    """Find the exact worst case of a method over a class of functions.

    Example: worst-case gd gamma=1/L --steps 5 --L 2

    Exits with 4 if the solver fails or finds no certificate.
    """
    paper = PaperOptions.taken_from(given, as_json)
    modules = load_all(files)
    problem = _posed(given, modules)
    doing("solving the semidefinite program")
    found = verify_rates.worst_case(method, split(pairs), **problem)
    _keep(found, instance, plot)
    stated = {k: v for k, v in problem.items() if k not in ("solver", "low_rank", "accuracy")}
    proved = _certified(certificate, "certify", method, split(pairs), bound=to_prove(found), **stated)
    if paper.details:
        tell(found, as_json)
    else:
        is_numerical = found.ok and not (certificate and proved)
        print_short(found._short(), *[NUMERICAL] * is_numerical)
    written = paper.deliver(found)
    return 4 if found.status in ("failed", "inaccurate") or not (proved and written) else 0


def _command(name: str, path: str) -> str:
    """The command that reads a written file.  It needs the user's files too."""
    files = click.get_current_context().params["files"]
    return shlex.join(["verify-rates", name, path, *(part for file in files for part in ("--from", str(file)))])


def _keep(found: Any, path: str | None, plot: str | None) -> None:
    """Write the instance as data and as a picture; UsageError where there is none."""
    if (path or plot) and found.instance is None:
        raise UsageError(f"there is no instance to write: {found.no_instance}")
    if path:
        write_file(path, found.instance.to_json(indent=1) + "\n")
        say(f"run it with: {_command('replay', path)}")
    if plot:
        found.instance.plot(path=plot)


def _readable(rate: str) -> str:
    """A short fraction as it is, and a long one rounded up to a decimal number.

    >>> _readable("2/11"), _readable("100000000000000000001/300000000000000000000")
    ('2/11', '0.3333333334')
    """
    if len(rate) <= LONGEST_FRACTION:
        return rate
    top, bottom = Fraction(rate).as_integer_ratio()
    with localcontext(prec=10, rounding=ROUND_CEILING):
        return str(Decimal(top) / Decimal(bottom))


def _certified(path: str | None, certify: str, *asked: Any, **problem: Any) -> bool:
    """Write a certificate if a path is given.  If none is found, say why and return False."""
    if path is None:
        return True
    doing("proving the bound in exact arithmetic")
    try:
        made = getattr(verify_rates, certify)(*asked, **problem)
    except checker.Refused as why:
        say(f"no certificate: {str(why).rstrip('.')}.")
        return False
    write(made, path)
    say(f"certified: at most {_readable(made['rate'])}; check it with: {_command('check-certificate', path)}")
    return True


def _written(answer: Rate | None, path: str) -> bool:
    """Write the certificate of a rate.  If there is none, say why."""
    if answer is None:
        say("no certificate: this bound is verified numerically, by worst cases.")
        return False
    doing("checking the certificate")
    try:
        write(certificate_of(answer), path)
    except checker.Refused as why:
        say(f"no certificate: {str(why).rstrip('.')}.")
        return False
    say(f"certified; check it with: {_command('check-certificate', path)}")
    return True


@main.command(name="check-certificate")
@click.argument("file")
@FROM
@AS_JSON
def check_certificate(file, files, as_json):
    """Check a certificate in exact arithmetic.

    Exits with 0 if FILE proves its statement, and with 1 if not.
    A method that is not built in is printed from FILE. With --from, it is compared with your code instead.
    A theorem for all parameters is also printed in the notation of its LaTeX page.
    """
    modules, theorem = load_all(files), None
    text = decoded(file, "certificate", most=None)
    try:
        made = read(text)
        if not modules and needs_code(made):
            return _accept_without_code(made, as_json)
        about = made.get("about") if isinstance(made, dict) else None
        named = isinstance(about, dict) and modules and not about.get("V")  # V is written in the certificate
        own = (
            {
                k: measure(about[k], modules)
                for k in ("measure", "initial")
                if k in about and (k == "measure" or k not in made)
            }
            if named
            else {}
        )
        if named and "initial" in made:  # a chain has one condition, and no such field
            own["initial"] = conditions(made, lambda name: measure(name, modules))
        accepted, sentence = True, confirm(made, **own)
        theorem = as_printed(made, own.get("measure"))
    except UsageError:
        raise
    except (ValueError, LookupError, TypeError, AttributeError, ArithmeticError) as why:
        accepted, sentence = False, str(why).rstrip(".")
        if "traced again: unknown" in sentence:
            sentence = f"{sentence.partition(';')[0]}; give the file that defines it with --from"
    if as_json:
        print_json({"accepted": accepted, "sentence": sentence} | ({"theorem": theorem} if theorem else {}))
    else:
        click.echo(answer_first(f"{'accepted' if accepted else 'refused'}: {sentence}."))
        if theorem:
            click.echo(f"\nThe same theorem as rate --formula states it:\n{theorem}")
    return 0 if accepted else 1


def _accept_without_code(certificate: dict, as_json: bool) -> int:
    sentence, lines = checked_alone(certificate)
    if as_json:
        print_json({"accepted": True, "compared": False, "sentence": sentence, "step": lines})
        return 0
    click.echo(answer_first(f"accepted: {sentence}."))
    click.echo(
        "\nThe proof is about the step below, which was not compared with any code. The names of the method, its\n"
        "parameters and its measure are only the author's labels. --from FILE.py runs their Python and compares it.\n"
    )
    click.echo("\n".join(lines))
    return 0


@main.command()
@click.argument("method")
@PAIRS
@click.option(
    "--certificate",
    type=OUTPUT,
    metavar="FILE",
    help="Prove the factor, or the bound of --horizon, in fractions; write it here.",
)
@click.option(
    "--horizon", type=COUNT, metavar="N", help="Bound f(x_N) - f* for ||x_0 - x*|| <= 1 instead. N may be large."
)
@click.option(
    "--sublinear",
    metavar="MEASURE",
    help="Prove a rate 1/N instead, for function_gap, grad_norm, distance or residual.",
)
@click.option("--omega", type=NUMBER, hidden=True)  # its refusal says what to do instead
@click.option("--solver", help="CLARABEL, or cvxpy:NAME (default: CLARABEL).")
@AHEAD
@assumptions_of(Analysis.CONTRACTION)
@for_a_paper
@FROM
@AS_JSON
def contraction(method, pairs, horizon, sublinear, certificate, files, as_json, **given):
    """Find the linear rate of a method, with a Lyapunov function.

    Example: contraction gd gamma=1/L --mu 0.1

    With a positive number for --zeta2-star, it finds the rate to a neighbourhood of x*,
    and the size of that neighbourhood.

    Exits with 0 if a factor is verified, even one above 1.
    Exits with 4 if no Lyapunov function, chain or neighbourhood was found.
    """
    paper = PaperOptions.taken_from(given, as_json)
    load_all(files)
    problem = _posed(given)
    if horizon is not None and "groups" in problem:
        raise UsageError("--group has no meaning with --horizon: potentials are chained for workers of one kind.")
    if horizon is not None and (sublinear or problem.keys() & {"ahead", "objective"}):
        raise UsageError("--horizon does not go with --sublinear, --ahead or --objective; leave one out.")
    if sublinear and certificate:
        raise UsageError(
            "--sublinear is verified numerically; the command rate proves such a bound with a certificate."
        )
    if paper and (horizon is not None or sublinear or problem["zeta2_star"]):
        raise UsageError("--latex and --formula take a linear rate to x* here; the command rate takes other bounds.")
    if horizon is not None:
        return _chained(method, split(pairs), horizon, problem, certificate, as_json)
    doing("searching for a Lyapunov function")
    search = partial(verify_rates.sublinear, measure=sublinear) if sublinear else verify_rates.contraction
    if problem["zeta2_star"] and not sublinear:
        search = verify_rates.neighbourhood
    found = search(method, split(pairs), **problem)
    tell(found, as_json)
    if search is verify_rates.contraction and found.ok and found.lower <= 1 <= found.upper:
        say(
            "note: a linear rate usually needs mu > 0. "
            "For a rate 1/N, give --sublinear function_gap or --sublinear residual."
        )
    if search is verify_rates.neighbourhood:
        return 0 if found.ok and (certificate is None or _written(found.rate, certificate)) else 4
    proved = _certified(certificate, "certify_contraction", method, split(pairs), **_without_solver(problem))
    return 0 if found.ok and paper.deliver(found) and proved else 4


def _without_solver(problem: dict[str, Any]) -> dict[str, Any]:
    """A certificate finds its own multipliers."""
    return {k: v for k, v in problem.items() if k != "solver"}


def _chained(
    method: str, values: dict[str, Any], steps: int, problem: dict[str, Any], certificate: str | None, as_json: bool
) -> int:
    found = verify_rates.potential(method, values, steps=steps, **problem)
    tell(found, as_json)
    proved = _certified(certificate, "certify_chain", method, values, steps=steps, **_without_solver(problem))
    return 0 if found.ok and proved else 4


@main.command()
@click.argument("method")
@PAIRS
@click.option(
    "--over",
    "ranges",
    multiple=True,
    metavar="NAME[=LOW:HIGH]",
    default=("gamma",),
    show_default=True,
    help="What to tune.",
)
@click.option(
    "--by", help="contraction, worst_case or quadratic (default: contraction, or worst_case where --steps is given)."
)
@click.option("--steps", type=COUNT, help="Steps N, for worst_case.")
@click.option(
    "--schedule", is_flag=True, help="Choose a value for each of the N steps. The search is local; N is at most 32."
)
@click.option(
    "--largest", is_flag=True, help="Find the largest learning rate with a proof, and where a quadratic diverges."
)
@click.option(
    "--certificate", type=OUTPUT, metavar="FILE", help="Prove the best guarantee in fractions; write it here."
)
@AHEAD
@of_one_case
@FROM
@DETAILS
@AS_JSON
def tune(method, pairs, ranges, by, steps, schedule, largest, certificate, files, details, as_json, **given):
    """Find the learning rate, or other parameters, with the best guarantee.

    For example: tune gd --mu 0.1, or tune gd --steps 5 for the worst case after 5 steps.

    By default gamma ranges from 0.0001/L to 4/L, and beta and eta from 0 to 0.99. The ranges of gamma and eta grow
    while their top is best. Other parameters need a range, as --over alpha=0.1:5.
    A positive number for --zeta2-star needs --steps.

    Exits with 4 if the best guarantee is not verified, or if no certificate is found.
    """
    modules = load_all(files)
    problem = _posed(given, modules)
    by = by.replace("-", "_") if by else "contraction" if steps is None else "worst_case"
    if by == "worst_case" and steps is None:
        raise UsageError("tuning by worst_case needs --steps.")
    if by == "worst_case":
        problem["steps"] = steps
    elif by == "contraction" and "omega" in problem:
        raise UsageError(UNBIASED)
    elif unused := [
        k
        for k in (*CASE_NAMES, "steps")
        if (given | {"steps": steps}).get(k) is not None and (k, by) != ("solver", "contraction")
    ]:
        raise UsageError(f"--{unused[0].replace('_', '-')} has no meaning with --by {by}.")
    if by != "contraction" and "ahead" in problem:
        raise UsageError(f"--ahead has no meaning with --by {by}.")
    if by == "quadratic":
        if certificate:
            raise UsageError("a rate on quadratics has no certificate; tune by contraction or by worst_case.")
        problem = {k: problem[k] for k in ("L", "mu")}
    found = verify_rates.tune(
        method,
        split(pairs),
        over=dict(text.partition("=")[::2] for text in ranges),
        by=by,
        progress=doing,
        schedule=schedule,
        largest=largest,
        **problem,
    )
    searched = ", ".join(f"{name} from {low:g} to {high:g}" for name, (low, high) in found.over.items())
    if as_json:
        print_json(found.to_dict())
    elif not details:
        best = str(found.best) if found.best else f"  {', '.join(f'{k} = {v}' for k, v in problem.items())}"
        print_short(f"{found}\n  searched: {searched}\n{best}")
    else:
        click.echo(str(found))
        if found.best:
            click.echo(in_shell(str(found.best)))
        rows = {"searched": f"{searched}  (--over NAME=LOW:HIGH sets a range, or tunes another parameter)"}
        print_facts(rows | (explained(found.best, with_V=False) if found.best else problem))
    stated = _without_solver(problem)
    proved = _certified(
        certificate, "certify" if by == "worst_case" else "certify_contraction", method, found.hyper, **stated
    )
    return 0 if proved and (found.best is None or found.best.ok) else 4
