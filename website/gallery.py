"""Write the gallery of methods into docs/gallery: each method's rule, its proved rate, and runs under that rate."""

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
from verify_rates._job.guarantees.result import Guarantee
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.stored import stored_names
from verify_rates.theory._typeset.text import Display, Latex

FOLDER = Path(__file__).resolve().parents[1] / "docs" / "gallery"
CERTIFICATES = "../../theory/_lyapunov/stored"
PROBLEM = "quadratic(n=4, d=20, mu=0.1, sigma2=0.01, zeta2_star=0.01, radius=10)"
SEEDS = 10
SHOWN_DIGITS = 4
PICTURE_WIDTH = 880  # pixels
PICTURE_COLOURS = 64
TOP_HALF = {"compressor": "topk:10"}
RING = {"topology": "ring"}
THUMBNAIL_WIDTH = 240  # pixels
SWITCHES = re.compile(r"; the rule is that for .*(?=\.$)")  # the end of a rule's legend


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
        "The outer optimiser has Nesterov's momentum. "
        "Inner AdamW has [a nonconvex rate](../reference/methods.md#adam).",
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

DRAWN = "The picture draws this bound after $k$ rounds, where $D$ is the initial squared distance."
INTRODUCTION = f"""# Gallery of methods

Each page has a method's update rule, a rate that the tool proved, and runs under that rate.
All three come from the step function alone, so [your own method](../guides/methods.md) gets the same.
The rate is for the values and the problem's constants in the page's program, which prints it with all its assumptions.
Most methods also have [a theorem for all parameters](../guides/rates.md#a-theorem-for-all-parameters),
and [a table](../findings/complexities.md) compares these.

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
        "## The rate in the picture",
        _drawn_bound(proved.rate.latex(proof=False)),
        *_for_all_parameters(example),
        "## Code",
        f"```python\n{code(example)}\n```",
        "The step function:",
        f"```python\n{inspect.getsource(get_method(example.method).step).strip()}\n```",
    ]
    return "\n\n".join(blocks) + "\n"


def _drawn_bound(latex: Latex) -> str:
    """Its assumptions would be nearly the same on every page."""
    *_, bound = (block for block in latex.blocks[-1].blocks if isinstance(block, Display))
    return f"{DRAWN}\n\n{bound.markdown()}"


def _for_all_parameters(example: Example) -> list[str]:
    """The way to the method's stored theorem, if it has one."""
    name = f"{example.method}.strong"
    if name not in stored_names():
        return []
    return [
        "The method also has [a theorem for all parameters](../findings/complexities.md#strongly-convex-functions), "
        f"with [its certificate]({CERTIFICATES}/{name}.json)."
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


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", choices=[example.method for example in EXAMPLES])
    parser.add_argument("--out", type=Path, default=FOLDER, help="the folder of the pages")
    options = parser.parse_args(arguments)
    examples = [example for example in EXAMPLES if options.only is None or example.method in options.only]
    proofs = {example.method: guarantee(example) for example in examples}
    options.out.mkdir(parents=True, exist_ok=True)
    for name, text in texts(proofs):
        (options.out / name).write_text(text, encoding="utf-8")
    for method, proved in proofs.items():
        draw(proved, options.out / f"{method}.png")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
