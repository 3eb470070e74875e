"""How methods, claims, results, instances and Lyapunov functions show themselves in a notebook."""

import html
import re
from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from verify_rates._browse.listing import Entries, Entry, facts_of_method
from verify_rates._pages.claim_markdown import as_typed, as_written, formula_rows
from verify_rates._pages.evidence import assumptions
from verify_rates._pages.methods import code_of, rule_of
from verify_rates._support import views
from verify_rates.checks.reports.report import SYMBOLS, Report, checked_by, shown, tightness
from verify_rates.checks.reports.result import Result
from verify_rates.solvers.method import Method
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.reachable.features import Lyapunov
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory.claims import Claim

MAX_POINTS = 12  # rows in the table of an instance


def method_markdown(method: Method) -> str:
    """The update rule, or the code where the trace gives no rule, and the fields."""
    rule = rule_of(method)
    if rule is None:
        algorithm = [_code(code_of(method))]
    else:
        algorithm = [f"$${rule.aligned}$$", f"Here {'; '.join(rule.meanings)}." if rule.meanings else ""]
    return _paragraphs(f"**{_text(method.name)}**", _prose(method.doc), *algorithm, _list(facts_of_method(method)))


def claim_markdown(claim: Claim) -> str:
    """The statement, its bound as a formula, and its assumptions."""
    return _paragraphs(f"**{_text(claim.id)}**: {_text(claim.statement)}", _bound(claim), _list(_about(claim)))


def result_markdown(result: Result) -> str:
    """The verdict, the claim and the short answer.  The evidence is folded."""
    claim = result.claim
    mark, _ = SYMBOLS[result.verdict]
    evidence = {
        "finding": result.message or result.verdict.sentence,
        "checked by": checked_by(result),
        "measured/bound": "" if result.tightness is None else tightness(result),
        "witness": "replay() runs it again" if result.witness else "",
    }
    headline = f"**{mark} {_text(claim.id)}: {_text(shown(result))}**"
    answer = _paragraphs(headline, _text(claim.statement), _bound(claim), _code(Report([result])._short(), "text"))
    return views.with_details(answer, _list(evidence | _about(claim)))


def instance_markdown(instance: Instance) -> str:
    """The value that it reaches, what it is an instance of, and its points."""
    statement = instance.statement
    headline = f"**{_text(statement['method'])} reaches {instance.value:.6g} on this instance**"
    means, deviations = instance.dimension
    facts = {
        "measure": f"{statement['measure']} ({statement['take']}), {statement['steps']} steps",
        "hyper-parameters": ", ".join(f"{name} = {value}" for name, value in statement["hyper"].items()),
        "assumptions": "; ".join(assumption.text for assumption in Statement(statement).assumptions),
        "dimension": f"{means} for the workers' mean, and {deviations} for their deviations",
    }
    use = "`plot()` draws a worker's function, `function()` returns it, and `replay()` runs the method on it."
    return _paragraphs(headline, _list(facts), _points(instance), use)


def entries_markdown(entries: Entries) -> str:
    """What ``vr.show`` has found."""
    return _paragraphs(*map(entry_markdown, entries))


def entry_markdown(entry: Entry) -> str:
    """The text, the facts, the analyses that apply, and the source."""
    analyses = {name: f"{'yes' if r.applies else 'no'}; {r.says}" for name, r in entry.readings.items()}
    facts = entry.facts | analyses | {"claims": ", ".join(entry.claims)}
    source = _code(entry.source) if entry.source else ""
    return _paragraphs(f"**{entry.kind} {_text(entry.name)}**", _prose(entry.text), _list(facts), source)


def lyapunov_html(V: Lyapunov) -> str:
    """The matrices with named rows and columns, and the weights of the gaps."""
    means = "V is the sum of these weights times the inner products of the workers' means"
    deviations = "plus these times the inner products of the deviations from the mean, averaged over the workers"
    return "".join(
        [
            _matrix(means, V.mean_names, V.mean_names, V.P_mean),
            _matrix(deviations, V.dev_names, V.dev_names, V.P_dev),
            _matrix("plus these times f - f* at each point", ["weight"], list(V.gaps), [list(V.gaps.values())]),
        ]
    )


def _matrix(caption: str, rows: Sequence[str], columns: Sequence[str], values: Iterable[Iterable[float]]) -> str:
    if not columns:
        return ""

    def header(name: str) -> str:
        return f"<th>{html.escape(name.replace('- -', '+ '))}</th>"

    lines = [f"<tr><th></th>{''.join(map(header, columns))}</tr>"]
    for name, row in zip(rows, values, strict=True):
        cells = "".join(f"<td>{value:.4g}</td>" for value in row)
        lines.append(f"<tr>{header(name)}{cells}</tr>")
    return f"<p>{html.escape(caption)}:</p><table>{''.join(lines)}</table>"


def _points(instance: Instance) -> str:
    """The first evaluated points, by the workers' mean."""
    centre = 0.0 if instance.optimum is None else np.asarray(instance.optimum[0])
    origin = "0" if instance.optimum is None else r"x\*"
    lines = [f"| point | distance to {origin} | norm of the gradient | f |", "| ---: | ---: | ---: | ---: |"]
    for k, point in enumerate(instance.points[:MAX_POINTS]):
        distance = np.linalg.norm(np.atleast_2d(np.asarray(point["x"][0]) - centre), axis=1).mean()
        slope = np.linalg.norm(np.atleast_2d(point["g"][0]), axis=1).mean()
        lines.append(f"| {k} | {distance:.4g} | {slope:.4g} | {np.mean(point['f']):.4g} |")
    if len(instance.points) > MAX_POINTS:
        lines.append(f"\nThere are {len(instance.points) - MAX_POINTS} more points.")
    return "\n".join(lines) if instance.points else ""


def _about(claim: Claim) -> dict[str, str]:
    return {
        "method": claim.method,
        "conditions": " and ".join(as_typed(claim).when),
        "assumptions": claim.bound and assumptions(claim.setting),
        "source": claim.source
        if claim.provenance in ("paper", claim.source)
        else f"{claim.provenance}: {claim.source}",
    }


def _bound(claim: Claim) -> str:
    rows = formula_rows(claim)
    if not rows:
        return _text(claim.bound)
    return "$$\\begin{aligned}" + r" \\ ".join(rows) + "\\end{aligned}$$"


def _text(text: str) -> str:
    """A user's text, so that nothing in it is markup or a formula."""
    one_line = " ".join(str(text).split())
    return as_written(one_line).replace("&", "&amp;").replace("$", r"\\$")


def _prose(docstring: str) -> str:
    """A docstring, whose parts in double backticks are code."""
    parts = re.split(r"``([^`\n]+)``", docstring)
    return " ".join(f"`{part}`" if k % 2 else _text(part) for k, part in enumerate(parts)).strip()


def _code(source: str, language: str = "python") -> str:
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", source))])
    return f"{fence}{language}\n{source.rstrip()}\n{fence}"


def _list(facts: Mapping[str, str]) -> str:
    return "\n".join(f"- *{_text(name)}*: {_text(value)}" for name, value in facts.items() if value not in ("", "-"))


def _paragraphs(*parts: str) -> str:
    return "\n\n".join(filter(None, parts))
