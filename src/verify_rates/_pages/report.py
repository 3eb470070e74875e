"""The report of a check as one HTML file.

It has filters and pictures of the witnesses, and it loads nothing from elsewhere.
"""

import base64
import json
import math
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from html import escape
from itertools import starmap
from pathlib import Path

import sympy as sp
from matplotlib.figure import Figure

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.guarantees.result import Guarantee, Guarantees
from verify_rates._pages import mathml
from verify_rates._pages.claim_markdown import (
    as_typed,
    formula_rows,
    in_own_letters,
    letters_as_typed,
    renamed_in,
    tex,
    typeset,
)
from verify_rates._pages.evidence import assumptions, refuting
from verify_rates._pages.markup import embedded, filled
from verify_rates._pages.methods import code_of, rule_of
from verify_rates._pages.race_report import page_of
from verify_rates._pages.theorem_report import write_overview, write_statement
from verify_rates._pages.worker_sampling import draws_workers, means_are_sampled, samples_by_p, sampling
from verify_rates._plots.canvas import new_figure
from verify_rates._support.outputs import save_text
from verify_rates._support.plain_data import no_formula
from verify_rates._support.private_data import for_others, without_samples
from verify_rates.checks._attacks.orders import at_its_strictest
from verify_rates.checks._base.ignored_symbols import letters_in_texts
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import Check, State, Verdict, outcome
from verify_rates.checks._base.verdicts import shown as point
from verify_rates.checks._by_runs.parabolas import shorter_runs
from verify_rates.checks._by_runs.runs import is_on_users_data, measure_from, problem_of
from verify_rates.checks.reports._attribution import amounts_to, is_ours, premises_met, verdict_words
from verify_rates.checks.reports._coverage import what_was_tried
from verify_rates.checks.reports._notes import LOGS, answer, for_a_review, headline, is_searched, needs_remark
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.checks.reports._statements import StatementResult, group_by_theorem
from verify_rates.checks.reports.report import (
    HTML_COLOURS,
    SYMBOLS,
    Report,
    shown,
    source,
    surprise,
    tightness,
)
from verify_rates.checks.reports.result import Result
from verify_rates.checks.reports.witness import stored_with_claim
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._caching.code_digests import versions
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers._tracing.latex import MEANINGS, Names, symbol
from verify_rates.solvers.method import Method, methods
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._symbolic.vectors.hints import in_shell
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory.claims import ORIGINS, OWN, Claim, claims

DRAWN_SEEDS, DRAWN_STEPS = 20, 200  # of a run in a picture, at most
OPEN = 3  # a report of up to so many claims shows them unfolded
AT_THE_DRAWN = "sample(v, p) is v at these workers and 0 at the others, and each(p, a, b) is a there and b elsewhere"
BOUNDED = {  # what a claim assumes by using a letter
    "zeta2_sup": "mean_i ‖∇f_i(x) - ∇f(x)‖² ≤ ζ² for every x",
    "zeta2_star": "mean_i ‖∇f_i(x⋆)‖² ≤ ζ⋆² at the minimiser",
}


def write_html(report: Report | Comparison | Guarantee | Guarantees, path: str | Path) -> Path:
    """Write a report as one HTML file.

    Parameters
    ----------
    report : the result of :func:`verify_rates.check`, :func:`verify_rates.guarantee` or :func:`verify_rates.compare`.
    path : the file to write.

    Returns
    -------
    The path of the file.

    Raises
    ------
    UsageError where the file cannot be written.

    Examples
    --------
    >>> import pathlib, tempfile
    >>> import verify_rates as vr
    >>> report = vr.check(["matcha.1"], jobs=1)
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     path = vr.write_html(report, pathlib.Path(folder) / "report.html")
    ...     "matcha.1" in path.read_text(encoding="utf-8")
    True
    """
    if isinstance(report, Comparison | Guarantee | Guarantees):
        return save_text(path, page_of(report))
    theorems = group_by_theorem(report)
    order = [*(r for results in theorems.values() for r in results), *sorted(report._of_claims, key=_rank)]
    files = "".join(f" --from {shlex.quote(Path(f).name)}" for f in report.settings.get("files", ()))
    shipped = claims()
    is_short = len(order) <= OPEN
    sections: list[str] = []
    ours: list[str] = []
    for r in order:
        section = _claim(r, "" if r.claim.id in shipped else files, unfolded=is_short or not r.as_expected)
        is_folded = is_ours(r) and r.as_expected and r.claim.id in shipped and not is_short
        (ours if is_folded else sections).append(section)
    if ours:
        heading = f"<summary>Guesses of our own that failed: {len(ours)}</summary>"
        sections.append(f"<details id=ours>{heading}{''.join(ours)}</details>")
    settings = {name: report.settings.get(name) for name in ("suite", "seed", "attack")}
    how = point({name: value for name, value in settings.items() if value is not None})
    notes = [f"<p>{escape(line)}</p>" for line in _notes(report._of_claims)]
    page = filled(
        "report.html",
        summary=escape(_title(report)),
        notes="".join([*starmap(write_overview, theorems.items()), *notes]),
        scope="".join(f"<p>{escape(in_shell(line))}</p>" for line in _scope(report)),
        verdicts=_options(r.verdict.value for r in order),
        origins=_options(ORIGINS[r.claim.provenance] for r in order),
        claims="\n".join(sections),
        legend=_facts({v.value: v.sentence for v in Verdict}),
        made=escape(f"verify-rates {versions()['verify-rates']}; {how}"),
    )
    return save_text(path, page)


def _title(report: Report) -> str:
    if report and not report._of_claims:
        return next(iter(group_by_theorem(report))).headline.replace("  ", ": ", 1)
    if len(report) == 1:
        (result,) = report.results
        return f"{result.claim.id}: {verdict_words(result)}"
    counts = ", ".join(f"{report.counts[v.value]} {v.value}" for v in Verdict if report.counts[v.value])
    return f"{len(report)} claims: {counts or 'nothing was selected'}"


def _notes(report: Report) -> Iterator[str]:
    """A short report has a paragraph for each claim, and a long one a sentence for each verdict that needs action."""
    if report.interrupted:
        yield "The check was interrupted."
    for r in sorted(report.results, key=_rank):
        is_answered = len(report) <= OPEN
        if len(report) == 1 and (paragraph := for_a_review(r)):  # the title has its id and verdict
            yield paragraph
        elif is_answered or needs_remark(r):
            found = answer(r) if is_answered else f"{headline(r)}."
            yield f"{r.claim.id}: {verdict_words(r)}{surprise(r)}; {found}"
    yield from replace(report, results=[]).remarks()


def _scope(report: Report) -> list[str]:
    """How far the verdicts reach, without the findings that stand in the claims' own sections."""
    findings = {LOGS, *(f"{r.claim.id}: {headline(r)}." for r in report.results)}
    return [line for line in report.scope() if line not in findings]


def _rank(r: Result) -> tuple[bool, ...]:
    """Surprises come first, then what a source states, and refutations before the rest."""
    own = ORIGINS[r.claim.provenance] == OWN
    return r.as_expected, r.verdict is not Verdict.INCONCLUSIVE, own, r.verdict is not Verdict.REFUTED


def _options(values: Iterable[str]) -> str:
    return "".join(f"<option>{escape(v)}</option>" for v in dict.fromkeys(values))


def _facts(facts: Mapping[str, object]) -> str:
    return _definitions({name: escape(str(text)) for name, text in facts.items() if text})


def _definitions(markup: Mapping[str, str]) -> str:
    return (
        "<dl>" + "".join(f"<dt>{escape(name)}</dt><dd>{text}</dd>" for name, text in markup.items() if text) + "</dl>"
    )


def _table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    cells = [[f"{c:.7g}" if isinstance(c, float) else "" if c is None else str(c) for c in row] for row in rows]
    body = "".join("<tr>" + "".join(f"<td>{escape(c)}</td>" for c in row) + "</tr>" for row in cells)
    return f"<div class=wide><table><tr>{''.join(f'<th>{h}</th>' for h in head)}</tr>{body}</table></div>"


def _claim(r: Result, files: str, unfolded: bool) -> str:
    if isinstance(r, StatementResult):
        own_file = f" --from {shlex.quote(Path(r._answer.theorem.function.__code__.co_filename).name)}"
        files = own_file if own_file in files else files  # the others may be of other papers
        downloads = [_script(r), _replay(r, files)] if r.witness else []
        return _section(r, [write_statement(r), *downloads], unfolded or r.looks_false)
    c = r.claim
    own = partial(in_paper_letters, c)
    witness = refuting(r)
    facts = {
        "Source": source(r),
        "The source says": c.printed,
        "Finding": headline(r) if is_searched(r) else _finding(r),
        "Question": own(r.question),
        "Tried": not unfolded and is_searched(r) and own(" ".join(what_was_tried(r, is_searched=True))),
        "For the source": amounts_to(r),
        "Premises that the witness meets": "; ".join(premises_met(r)),
        "Proof": r.proof,
        "Measured/bound": r.tightness and math.isfinite(r.tightness) and tightness(r),
        "Scope": not (r.attack or r.proof or c.covers or witness or c.not_checkable or is_searched(r))
        and "the listed points only; the domain was not attacked",
    }
    parts = [_counterexample(r, witness, files)] if witness else []
    parts += [_theorem(c), _algorithm(c, unfolded), "<h3>Evidence</h3>", _facts(facts)]
    if is_searched(r):
        parts.append(f"<details><summary>The log of the search</summary><p>{escape(_finding(r))}</p></details>")
    if r.attack:
        fronts = [
            (f.arena, own(f.domain), f.points, f.undecided, f.ratio or None, own(point(f.at))) for f in r.attack.fronts
        ]
        table = _table(("by", "domain", "points", "undecided", "largest ratio", "at"), fronts)
        parts.append(f"<details><summary>The log of the attack</summary>{table}</details>")
    if r.checks:
        rows = [
            (
                k.kind,
                own(k.where),
                k.lower,
                k.upper,
                k.bound,
                outcome(k).value if k.state is State.OK else own(k.status),
            )
            for k in r.checks
            if not (witness and k.bound is None and k.lower == math.inf)  # the summary of the refuting search
        ]
        table = _table(("by", "point", "at least", "at most", "bound", "result"), rows)
        parts.append(f"<details><summary>Checked points: {len(rows)}</summary>{table}</details>")
    return _section(r, parts, unfolded)


def _section(r: Result, parts: Sequence[str], unfolded: bool) -> str:
    c = r.claim
    verdict = f"{SYMBOLS[r.verdict][0]} {shown(r)}{surprise(r)}"
    return (
        f'<details class=claim data-verdict="{r.verdict.value}" '
        f'data-origin="{ORIGINS[c.provenance]}"{" open" * unfolded}><summary><b '
        f'style="--colour:{HTML_COLOURS[r.verdict]}">{verdict}</b> <code>{escape(c.id)}</code> '
        f"<span>{escape(c.statement)}</span>"
        f"</summary>{''.join(parts)}</details>"
    )


def _finding(r: Result) -> str:
    """The message, without what the table of the attack shows."""
    message = r.message.removesuffix(f"; {r.attack.sentence}") if r.attack else r.message
    return in_paper_letters(r.claim, message) or r.verdict.sentence


def _theorem(claim: Claim) -> str:
    """The bound as a formula, with its conditions, its assumptions and its letters."""
    if not claim.bound:
        return ""
    rows = formula_rows(claim)
    measure = getattr(claim.measure, "__name__", claim.measure)
    typed = as_typed(claim)
    inequality = f"{measure} ({claim.take}) of {claim.method} {claim.relation} {typed.bound}"
    conditions = _conditions(claim) if rows else escape(" and ".join(typed.when))
    letters = letters_as_typed(claim) if rows else []
    meanings = [f"{mathml.inline(letter)}: {escape(meaning)}" for letter, meaning in letters]
    if rows and r"\bar x" in rows[0]:
        meanings.insert(0, mathml.inline(r"\bar x") + ": the workers' mean model")
    facts = {
        "Conditions": conditions,
        "Assumptions": escape(_assumptions(claim, has_formulas=bool(rows))),
        "Notation": "; ".join(meanings),
        "As typed": f"<code>{escape('; '.join(filter(None, [inequality, point(typed.lets)])))}</code>",
    }
    return f"<h3>Bound</h3>{mathml.aligned(rows) if rows else ''}{_definitions(facts)}"


def _assumptions(claim: Claim, has_formulas: bool) -> str:
    """Those of the setting, and those that the claim makes by using a letter."""
    letters = letters_in_texts(claim) if has_formulas else set()
    told = [assumptions(claim.setting), *(text for letter, text in BOUNDED.items() if letter in letters)]
    told += [one.in_words(one.name, {name: name for name in one.keywords}) for one in claim.assume.values()]
    sentence = in_own_letters(claim, "; ".join(told))
    return f"{sentence}; {sampling(claim)}" if draws_workers(claim) else sentence


def _conditions(claim: Claim) -> str:
    conditions = []
    for condition in as_typed(claim).when:
        try:
            conditions.append(mathml.inline(typeset(claim, condition)))
        except UsageError:
            conditions.append(escape(condition))
    return " and ".join(conditions)


def _algorithm(claim: Claim, unfolded: bool) -> str:
    """The update rule and the code of the claim's method."""
    method = methods().get(claim.method)
    if method is None:
        return ""
    names = Names(renamed=tuple(renamed_in(claim).items()))
    sample = ""
    if draws_workers(claim) and means_are_sampled(claim, method):
        names = names._replace(drawn=symbol(in_paper_letters(claim, "sampled")))
    elif draws_workers(claim):
        sample = f"{sampling(claim)}; {AT_THE_DRAWN}"
    if draws_workers(claim) and samples_by_p(method) and "p" not in claim.lets:
        share = in_paper_letters(claim, "p = sampled/n")
        sample = f"{sample}; {share}" if sample else f"the code with {share} takes the same steps"
    heading = f"<summary>The algorithm: <code>{escape(method.name)}</code></summary>"
    return (
        f"<details{' open' * unfolded}>{heading}{_rule_and_code(method, claim.setting.noise, names, sample)}</details>"
    )


@lru_cache(maxsize=256)  # many claims share a method
def _rule_and_code(method: Method, noisy: bool, names: Names, sample: str) -> str:
    """``sample`` says which workers take part, in place of the coins of the step function."""
    code = f"<pre class=wide>{escape(code_of(method))}</pre>"
    rule = rule_of(method, noisy, names)
    if rule is None:
        return code
    others = ", and 0 in the other fields" if len(method.start) < len(method.kinds) else ""
    start = f"the start is {' = '.join(method.start)} = x0{others}"
    replaced = (MEANINGS["sample"], MEANINGS["each"]) if sample else ()
    kept = [mathml.sentence(meaning) for meaning in rule.meanings if meaning not in replaced]
    meanings = "; ".join(filter(None, [*kept, escape(sample), escape(start)]))
    summary = "Its code, in our notation" if names.renamed else "Its code"
    return f"{mathml.aligned(rule.rows)}<p>Here {meanings}.</p><details><summary>{summary}</summary>{code}</details>"


def _counterexample(r: Result, check: Check, files: str) -> str:
    """The counterexample in words beside its picture, and the files with which a reader runs it again."""
    words = r.counterexample
    text = f"<p>{escape(words)}</p>" if words else _bars(check)
    text += _family(r.claim, (check.witness or {}).get("family", {})) + _script(r) + _replay(r, files)
    return f"<h3>Counterexample</h3><div class=beside><div>{text}</div>{_picture(r.claim, check)}</div>"


def _family(claim: Claim, family: Json) -> str:
    """Why no constant works: how the ratio grows, and the term that the bound lacks."""
    sentences = []
    if "powers" in family:
        moves = (rf"{_tex(claim, name)} \propto s^{{{power}}}" for name, power in family["powers"].items())
        along = ", ".join(mathml.inline(move.removesuffix("^{1}")) for move in moves)
        growth = mathml.inline(f"s^{{{family['exponent']:.2g}}}")
        limit = mathml.inline(r"s \to \infty")
        sentences.append(f"No constant works: with {along} and {limit}, left side over bound grows like {growth}.")
    if family.get("missing"):
        sentences.append(f"The bound lacks a term of about {_term(claim, family['missing'])}.")
    return f"<p>{' '.join(sentences)}</p>" if sentences else ""


def _tex(claim: Claim, letter: str) -> str:
    name = in_paper_letters(claim, letter)
    return tex(sp.Symbol(name)) if name.isidentifier() else typeset(claim, name)


def _term(claim: Claim, text: str) -> str:
    own = in_paper_letters(claim, text)
    try:
        return mathml.inline(tex(sp.N(parse(text), 2)) if own == text else typeset(claim, own))
    except UsageError:  # it has a parameter of the user's method
        return f"<code>{escape(own)}</code>"


def _link(text: str, file: str, media_type: str, content: str) -> str:
    data = base64.b64encode(content.encode()).decode()
    return f'<a download="{file}" href="data:{media_type};base64,{data}">{text}</a>'


def _script(r: Result) -> str:
    try:
        if is_on_users_data(r.witness or {}):
            return "<p>The script lists gradients of your data, so only <code>check --with-data</code> writes it.</p>"
        link = _link("Save the script", "counterexample.py", "text/x-python", r.script())
    except (Unsupported, UsageError) as reason:
        return f"<p>There is no script; {escape(str(reason).rstrip('.'))}.</p>" if r.counterexample else ""
    return f"<p>{link} and run <code>python counterexample.py</code>. It needs NumPy alone.</p>"


def _replay(r: Result, files: str) -> str:
    """The witness itself.  It replays alone if it can state its claim."""
    content = stored_with_claim(r.claim, r.witness or {})
    if without_samples(content) != content:  # only the claim itself has them
        content.pop("stated", None)
    link = _link("Save the witness", "witness.json", "application/json", json.dumps(for_others(content)))
    if "stated" in content or r.claim.id in claims():
        files = ""
    elif not files:
        return f"<p>{link} and call <code>vr.replay('witness.json', claim)</code> where the claim is defined.</p>"
    return f"<p>{link} and run <code>verify-rates replay witness.json{escape(files)}</code></p>"


def _bars(check: Check) -> str:
    """The observed value and the bound as two bars.  A count of violations has no bars."""
    if not check.bound:
        return ""
    values = {
        "left side": check.upper if check.relation == ">=" else check.lower,
        f"claimed {check.relation}": check.bound,
    }
    top = max(map(abs, values.values())) or 1.0
    widths = {f"{name} {v:.6g}": 50 * abs(v) / top if math.isfinite(v) else 50 for name, v in values.items()}
    return "".join(
        f'<div class=bar><span>{escape(text)}</span><i style="width:{w:.1f}%"></i></div>' for text, w in widths.items()
    )


def _picture(claim: Claim, check: Check) -> str:
    """The worst function, or the run.  Some classes of functions have no picture."""
    witness = check.witness or {}
    try:
        if witness.get("instance"):
            figure = Instance.from_dict(witness["instance"]).plot()
            caption = "The worst function of the first worker, with the points visited."
        elif witness.get("kind") in ("run", "moments"):
            figure = _run(check)
            caption = "The run that beats the bound."
        elif witness.get("kind") == "parabolas":
            figure = _by_length(claim, witness)
            caption = "Both sides of the bound, for shorter runs too."
        else:
            return ""
    except Unsupported, UsageError:
        return ""
    return embedded(figure, caption)


def _by_length(claim: Claim, witness: Json) -> Figure:
    checks = shorter_runs(at_its_strictest(claim), witness)
    if len(checks) == 1:
        raise Unsupported("a curve of a run that has only one length")
    steps = [check.parameters["steps"] for check in checks]
    left, bounds = [check.lower for check in checks], [check.bound or 0.0 for check in checks]
    figure = new_figure(4.5, 3)
    label = no_formula(f"steps ({in_paper_letters(claim, 'N')})")
    axis = figure.add_subplot(xlabel=label, xscale="log", yscale="log" if min(*left, *bounds) > 0 else "linear")
    axis.plot(steps, left, ".-", color=HTML_COLOURS[Verdict.REFUTED], label="left side")
    axis.plot(steps, bounds, ".--", color="black", label="bound")
    axis.legend()
    return figure


def _run(check: Check) -> Figure:
    recipe = check.parameters
    measure = measure_from(recipe["measure"])
    history = simulate(
        recipe["method"],
        problem_of(recipe["problem"]),
        recipe["hyper"],
        measures=(measure,),
        seeds=DRAWN_SEEDS if recipe["stochastic"] else 1,
        every=max(1, recipe["steps"] // DRAWN_STEPS),
        engine="numpy",
        sampled=recipe.get("sampled"),
        **{name: recipe[name] for name in ("steps", "seed", "x0", "compressor", "topology")},
    )
    values = history.values[measure.__name__].mean(axis=0)
    bound = check.bound or 0.0
    figure = new_figure(4.5, 3)
    scale = "log" if min(*values, bound) > 0 else "linear"
    axis = figure.add_subplot(xlabel="step", ylabel=no_formula(measure.__name__), yscale=scale)
    axis.plot(history.steps, values, ".-", label="the run")
    axis.axhline(check.lower, color=HTML_COLOURS[Verdict.REFUTED], label=f"left side ({recipe['take']})")
    axis.axhline(bound, color="black", linestyle="--", label="bound")
    axis.locator_params(axis="x", integer=True)
    axis.legend()
    return figure
