"""Write the gallery of methods into docs/gallery: each method's rule, its proved rate, and runs under that rate.

A theorem for all parameters comes from its certificate in docs/complexities, which is checked and not searched again.
``--check`` writes nothing, and compares the texts and their numbers with the stored ones.
"""

from __future__ import annotations

import argparse
import inspect
import io
import json
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import ROUND_CEILING, Context, Decimal
from pathlib import Path

import numpy as np
from PIL import Image

import verify_rates as vr
from verify_rates.guaranteed.curves import Guarantee
from verify_rates.pages.compare import text_difference
from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check.certificates import confirm
from verify_rates.solvers.method import get_method
from verify_rates.solvers.traced.latex import parameter_symbol
from verify_rates.theory.letters.symbols import parse
from verify_rates.theory.lyapunov._prove_theorem.statement import Parameter, Range
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound
from verify_rates.theory.lyapunov._state_theorem.monomials import Monomial, factor, in_latex, monomials_of
from verify_rates.theory.symbolic.assumptions._sentences import listed
from verify_rates.theory.typeset.text import Display, Latex

FOLDER = Path(__file__).resolve().parents[1] / "docs" / "gallery"
CERTIFICATES = FOLDER.parent / "complexities"
PROBLEM = "quadratic(n=4, d=20, mu=0.1, sigma2=0.01, zeta2_star=0.01, radius=10)"
SEEDS = 10
SHOWN_DIGITS = 4
PICTURE_WIDTH = 880  # pixels
PICTURE_COLOURS = 64
TOP_HALF = {"compressor": "topk:10"}
RING = {"topology": "ring"}
THUMBNAIL_WIDTH = 240  # pixels
SWITCHES = re.compile(r"; the rule is that for .*(?=\.$)")  # the end of a rule's legend
SHIFTED = (Parameter("s", Range.COMPLEMENT), Parameter("omega", Range.ODDS))  # terms have 1 - s and 1 + omega
RELATIONS = {"<": "<", "<=": r"\le"}
MEASURES = {"distance": r"\|\bar x_k - x^\star\|^2", "function_gap": r"f(\bar x_k) - f^\star"}
ASSUMPTIONS = {  # by the field of a certificate's problem, and its value
    ("functions", "smooth_strongly_convex"): r"every $f_i$ is $L$-smooth",
    ("mu", "mu"): r"every $f_i$ is $\mu$-strongly convex",
    ("n", "n"): r"there are $n$ workers, and $x^\star$ minimises $f = \frac1n \sum_i f_i$",
    ("delta", "delta"): r"$\|\mathcal C(v) - v\|^2 \le (1 - \delta) \|v\|^2$",
    ("omega", "omega"): r"$\mathcal C$ is unbiased, with $\mathbb E\|\mathcal C(v) - v\|^2 \le \omega \|v\|^2$",
    ("mixing", "['-s', 's']"): "the mixing matrix is symmetric, and its other eigenvalues lie in $[-s, s]$",
    ("sigma2", "sigma2"): r"gradients have [noise](../worst_cases.md#the-noise-model) of variance at most $\sigma^2$",
    ("zeta2_star", "zeta2_star"): r"$\frac1n \sum_i \|\nabla f_i(x^\star)\|^2 \le \zeta_\star^2$",
}


@dataclass(frozen=True)
class Example:
    """A method of the catalogue, and how it is run."""

    method: str
    title: str
    idea: str
    hyper: Mapping[str, float]
    steps: int
    options: Mapping[str, str] = field(default_factory=dict)


EXAMPLES = (
    Example("gd", "SGD", "The workers average their gradients in every step.", {"gamma": 0.5}, 160),
    Example("heavy_ball", "Heavy ball", "Momentum repeats a share of the last step.", {"gamma": 0.5, "beta": 0.4}, 100),
    Example(
        "local_sgd",
        "Local SGD",
        "The workers take H steps alone, and then average their models.",
        {"gamma": 0.2, "H": 4},
        400,
    ),
    Example(
        "scaffold",
        "SCAFFOLD",
        "Control variates cancel the drift of local steps.",
        {"gamma": 0.2, "H": 4},
        400,
    ),
    Example(
        "scaffnew",
        "Scaffnew (ProxSkip)",
        "Local steps with control variates; a coin decides when to average.",
        {"gamma": 0.5, "p": 0.25},
        160,
    ),
    Example(
        "slowmo",
        "SlowMo",
        "A round of local steps is one step of an outer optimiser with momentum.",
        {"gamma": 0.2, "H": 2, "beta": 0.3},
        300,
    ),
    Example(
        "diloco",
        "DiLoCo with inner SGD",
        "The outer optimiser has Nesterov's momentum. Inner AdamW has [a nonconvex rate](../nonlinear.md#adam).",
        {"gamma": 0.2, "H": 4, "alpha": 0.7, "beta": 0.5, "adam": 0},
        300,
    ),
    Example(
        "ef_sgd",
        "Error feedback",
        "Each worker keeps what the compressor dropped, and sends it later.",
        {"gamma": 0.2},
        400,
        TOP_HALF,
    ),
    Example(
        "ef21",
        "EF21",
        "Each worker compresses the change of its gradient estimate. With noise its proved floor is high.",
        {"gamma": 0.1},
        900,
        TOP_HALF,
    ),
    Example(
        "diana",
        "DIANA",
        "An unbiased compressor gets the gradient less a learnt shift.",
        {"gamma": 0.3, "beta": 0.4},
        300,
        {"compressor": "qsgd:4"},
    ),
    Example(
        "dd_ef_sgd",
        "Delayed error feedback",
        "The average of the compressed messages arrives tau steps late.",
        {"gamma": 0.1, "tau": 2},
        800,
        TOP_HALF,
    ),
    Example("gossip_sgd", "Gossip SGD", "Each worker averages with its neighbours only.", {"gamma": 0.2}, 400, RING),
    Example(
        "gradient_tracking",
        "Gradient tracking",
        "The workers also gossip an estimate of the mean gradient.",
        {"gamma": 0.2},
        400,
        RING,
    ),
)

INTRODUCTION = f"""# Gallery of methods

Each page has a method's update rule, a rate that the tool proved, and runs under that rate.
All three come from the step function alone, so [your own method](../methods.md) gets the same.
Most pages also have [a theorem for all parameters](../letters.md), and [a table](../complexities.md) compares these.

All methods run on one problem, `{PROBLEM}`.
A rate holds for every problem with those constants. It says that the mean squared distance to the minimiser
falls by a factor in each round, down to a floor. The step sizes are examples and are not tuned,
so the table does not rank the methods. `verify-rates list methods` names all that the tool knows.

| runs under the bound | method | steps a round | factor a round | floor |
| --- | --- | --- | --- | --- |"""


def code(example: Example) -> str:
    """The program that makes the page's rate and picture.  The page shows it, and :func:`guarantee` runs the same."""
    options = "".join(f', {name}="{value}"' for name, value in example.options.items())
    return f"""import verify_rates as vr

problem = "{PROBLEM}"
hyper = {json.dumps(example.hyper)}
runs = vr.simulate("{example.method}", problem, hyper, steps={example.steps}, seeds={SEEDS}, \
measures="distance"{options})
proved = vr.guarantee(runs)
proved.plot("{example.method}.png")
print(proved.rate.latex())"""


def guarantee(example: Example) -> Guarantee:
    """The runs and their rate."""
    runs = vr.simulate(
        example.method, PROBLEM, example.hyper, steps=example.steps, seeds=SEEDS, measures="distance", **example.options
    )
    proved = vr.guarantee(runs)
    if not proved.ok:
        raise SystemExit(f"{example.method} has no guarantee: {proved.why}.")
    return proved


def page(example: Example, proved: Guarantee) -> str:
    """The Markdown of one method."""
    last = np.flatnonzero(np.isfinite(proved.bound))[-1]
    rule = SWITCHES.sub("", vr.rule_latex(example.method, example.hyper).markdown)
    blocks = [
        f"# {example.title}",
        example.idea,
        f"![{example.title}: runs under the proved bound]({example.method}.png)",
        f"After {proved.steps[last]} steps the bound is {proved.bound[last]:#.4g}, "
        f"and the mean of the runs is {proved.mean[last]:#.4g}.",
        "## Update rule",
        rule,
        *_for_all_parameters(example, rule),
        "## The rate in the picture",
        _without_rule(proved.rate.latex(proof=False), _values(example, rule)),
        "## Code",
        f"```python\n{code(example)}\n```",
        "The step function:",
        f"```python\n{inspect.getsource(get_method(example.method).step).strip()}\n```",
    ]
    return "\n\n".join(blocks) + "\n"


def _values(example: Example, rule: str) -> list[str]:
    """The hyper-parameters that the rule shows."""
    hyper = get_method(example.method).hypers(**example.hyper)._asdict()
    return [f"${parameter_symbol(name)} = {float(hyper[name]):g}$" for name in hyper if _shows(rule, name)]


def _shows(rule: str, name: str) -> bool:
    return parameter_symbol(name) in rule


def _without_rule(latex: Latex, values: Sequence[str]) -> str:
    """A theorem opens with the rule and its legend, which the page has already."""
    _, rule, *blocks = latex.blocks[0].blocks
    assert isinstance(rule, Display)
    paragraphs = [block.markdown() for block in blocks]
    if paragraphs[0].startswith("Here"):
        del paragraphs[0]
    opening = rf"**Theorem.** Run this rule with {listed(values)}, and stochastic gradients $\tilde\nabla f_i$."
    return "\n\n".join([opening, *paragraphs])


def _terms(formula: str) -> list[Monomial]:
    return monomials_of(parse(formula.replace("^", "**")), SHIFTED)


def _sum(formula: str) -> str:
    return " + ".join(term.latex() for term in _terms(formula))


def _bound(certificate: Mapping) -> LetterBound:
    def terms(multiples: Mapping[str, str]) -> list[Monomial]:
        products = (term * factor(name) for name, multiple in multiples.items() for term in _terms(multiple))
        return sorted((term.rounded_up() for term in products), key=lambda term: (term.power("gamma"), term.text()))

    assert certificate["take"] == "last"
    stated = certificate["bound"]
    (progress,) = _terms(f"1 - ({stated['factor']})")
    return LetterBound([], progress, certificate["lag"], terms(stated["start"]), terms(stated["floor"]))


def _range(parameter: Mapping) -> str:
    relation, low = parameter["low"]
    text = f"{_sum(low) or 0} {RELATIONS[relation]} {in_latex(parameter['name'])}"
    if not parameter["highs"]:
        return f"${text}$"
    (relation,) = {relation for relation, _ in parameter["highs"]}
    highs = [_sum(high) for _, high in parameter["highs"]]
    least = highs[0] if len(highs) == 1 else rf"\min\bigl\{{{', '.join(highs)}\bigr\}}"
    return f"${text} {RELATIONS[relation]} {least}$"


def _for_all_parameters(example: Example, rule: str) -> list[str]:
    """The section with the theorem of the method's stored certificate, if it has one."""
    path = CERTIFICATES / f"{example.method}.strong.json"
    if not path.exists():
        return []
    certificate = json.loads(path.read_text(encoding="utf-8"))
    confirm(certificate)
    hyper, measure = certificate["about"]["hyper"], MEASURES[certificate["about"]["measure"]]
    fixed = [name for name, value in hyper.items() if value != name and _shows(rule, name)]
    values = [f"${in_latex(name)} = {_sum(hyper[name])}$" for name in fixed]
    region = listed([*values, *map(_range, certificate["parameters"])])
    assumptions = [
        ASSUMPTIONS[name, str(value)] for name, value in accepted(certificate).problem.items() if name != "L"
    ]
    bound = _bound(certificate)
    start, *floor = bound.terms(latex=True)
    unit = "rounds" if "H" in hyper else "steps"
    return [
        "## A theorem for all parameters",
        f"**Theorem.** Run this rule with {region}. Assume:",
        "\n".join(f"- {assumption}" for assumption in assumptions),
        rf"Let $\bar x_k$ be the mean model after $k$ {unit}, and $D = \|\bar x_0 - x^\star\|^2$. "
        rf"Then for all $k \ge {bound.first}$,",
        Display([rf"\mathbb E\bigl[{measure}\bigr] &\le {start}", rf"&\quad + {' + '.join(floor)}."]).markdown(),
        f"`verify-rates check-certificate` checks [its proof](../complexities/{path.name}). "
        "The start is as below. A rate at given numbers allows longer steps, and is mostly sharper.",
    ]


def row(example: Example, proved: Guarantee) -> str:
    """The method's line in the overview."""
    rate = proved.rate
    picture = f'<img src="{example.method}.png" width="{THUMBNAIL_WIDTH}" alt="{example.title}: runs and bound">'
    name = f"[{example.title}]({example.method}.md). {example.idea}"
    cells = [f"[{picture}]({example.method}.md)", name, str(rate.steps_per_round)]
    return f"| {' | '.join(cells)} | {_rounded_up(rate.factor)} | {_rounded_up(rate.floor)} |"


def _rounded_up(bound: float) -> Decimal:
    return Context(SHOWN_DIGITS, ROUND_CEILING).create_decimal(repr(float(bound)))


def draw(proved: Guarantee, path: Path) -> None:
    """The picture of ``Guarantee.plot``, with few colours to keep the repository small."""
    figure = proved.plot()
    png = io.BytesIO()
    figure.savefig(png, format="png", dpi=PICTURE_WIDTH / figure.get_figwidth())
    Image.open(png).convert("RGB").quantize(PICTURE_COLOURS, Image.Quantize.FASTOCTREE).save(path, optimize=True)


def texts(proofs: Mapping[str, Guarantee]) -> Iterator[tuple[str, str]]:
    """The name and the text of each page; the overview only if all methods are there."""
    examples = [example for example in EXAMPLES if example.method in proofs]
    for example in examples:
        yield f"{example.method}.md", page(example, proofs[example.method])
    if len(examples) == len(EXAMPLES):
        rows = [row(example, proofs[example.method]) for example in examples]
        yield "README.md", "\n".join([INTRODUCTION, *rows]) + "\n"


def differences(proofs: Mapping[str, Guarantee], folder: Path) -> Iterator[str]:
    """One sentence for each stored file that is out of date."""
    for method in proofs:
        if not (folder / f"{method}.png").exists():
            yield f"{method}.png is missing"
    for name, text in texts(proofs):
        stored = folder / name
        difference = text_difference(text, stored.read_text(encoding="utf-8")) if stored.exists() else "it is missing"
        if difference:
            yield f"{name}: {difference}"


def main(arguments: Sequence[str]) -> int:
    """Write or check; the exit code is 1 if a stored page differs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="compare with the stored pages")
    parser.add_argument("--only", action="append", choices=[example.method for example in EXAMPLES])
    parser.add_argument("--out", type=Path, default=FOLDER, help="the folder of the pages")
    options = parser.parse_args(arguments)
    examples = [example for example in EXAMPLES if options.only is None or example.method in options.only]
    proofs = {example.method: guarantee(example) for example in examples}
    if options.check:
        stale = list(differences(proofs, options.out))
        print("\n".join(stale) or "The gallery is up to date.")
        return 1 if stale else 0
    options.out.mkdir(parents=True, exist_ok=True)
    for name, text in texts(proofs):
        (options.out / name).write_text(text, encoding="utf-8")
    for method, proved in proofs.items():
        draw(proved, options.out / f"{method}.png")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
