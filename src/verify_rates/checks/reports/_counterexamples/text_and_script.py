"""A counterexample in words, and as a script that needs NumPy alone."""

import textwrap
from collections.abc import Iterator, Sequence
from contextlib import suppress

from verify_rates._support.folders import without_folders
from verify_rates._support.significant_digits import count_in_words, rounded, told_apart
from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.ignored_symbols import letters_in_texts
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.records import Json
from verify_rates.checks.reports._counterexamples.example import Example
from verify_rates.checks.reports._counterexamples.in_the_plane import in_the_plane
from verify_rates.checks.reports._counterexamples.on_instances import on_instance
from verify_rates.checks.reports._counterexamples.on_parabolas import on_parabolas
from verify_rates.checks.reports._counterexamples.on_runs import on_run
from verify_rates.checks.reports._counterexamples.on_small import on_small
from verify_rates.checks.reports._counterexamples.source import function_text, words_in
from verify_rates.checks.reports._counterexamples.words import COMMON, DRAW_WORKERS, defined
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._tracing.graph import Graph, Untraceable
from verify_rates.solvers._tracing.measure import all_graphs
from verify_rates.solvers.words import Kind
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.paper_notation import NAME, aliases_in, renamings
from verify_rates.theory._notation.worker_constants import FACTORS, KINDS, SHARE, formulas_of_kinds, worker_letters
from verify_rates.theory.claims import Claim

MOST_STEPS, MOST_NUMBERS = 3e7, 3e9  # of a script: its steps, and these times its workers; about ten minutes
LONG_RUN = 1e5  # steps from which a script says that it will take a while
SHOWN_OF_SCHEDULE = 3
SIZE_OF_START = {"distance": "R2", "function_gap": "F0"}

HEAD = """\
import itertools
import json
import math
import sys
from collections import namedtuple
from types import SimpleNamespace

import numpy as np

rng = np.random.default_rng(0)"""
USUAL = {"WEIGHTS": "np.full(N_WORKERS, 1 / N_WORKERS)", "COPIES": "1", "SUMMED": "None"}  # unless a problem sets them
# For each way to take a measure: what happens before the steps, before each step, and after them.
TAKEN = {
    "last": ("", "", "[measure(s, h)]"),
    "mean": ("total = 0", "total += measure(s, h)", "[total / STEPS]"),
    MEAN_OF_ROUNDS: (
        "total, starts = 0, range(0, STEPS, {stride})  # the steps at which a round begins",
        "total += measure(s, h) if t in starts else 0",
        "[total / len(starts)]",
    ),
    "best": ("along = []", "along.append(measure(s, h))", "[*along, measure(s, h)]"),
    "best_after": ("along = []", "along.append(measure(s, h))", "[*along[1:], measure(s, h)]"),
    "run": ("states = []", "states.append(s)", "[measure([*states, s], h)]"),
    "average_iterate": (
        "total = [0] * len(s)",
        "total = [before + np.asarray(field) for before, field in zip(total, s)]",
        "[measure(State(*(field / STEPS for field in total)), h)]",
    ),
}
NOTICE = 'print(f"Running {STEPS:,} steps; this may take minutes.", file=sys.stderr)'
SAMPLE = """\
values = np.column_stack([np.array(run()) for _ in range({runs})])
sample = values[np.argmin(values.mean(axis=1))]
left, error = sample.mean(), sample.std() / math.sqrt(max(len(sample) - 1, 1))"""
ENUMERATION = """\
expected = 0
for probability, answers in OUTCOMES:
    expected += probability * np.array(run())
left, error = expected.min(), 0"""
VERDICT = """\
REPORTED, BOUND = {value}, {bound}
print(f"The left side is {{left:.6g}}" + (f" +- {{error:.2g}}" if error else "") + f", and the bound is {{BOUND:.6g}}.")
if left <= BOUND and error:
    print(f"This sample is too small to show the difference; the report has {{REPORTED:.6g}}.")
sys.exit(0 if abs(left - REPORTED) <= {errors} * error + 1e-6 * abs(REPORTED) else "The report has another value.")"""
STANDARD_ERRORS = 8  # by which a sample may miss the reported value, which may be a sample too


def example_of(claim: Claim, witness: Json) -> Example:
    """The run of a witness.  Raises Unsupported if it has none."""
    if witness.get("instance"):
        return on_instance(claim, witness)
    if witness["kind"] == "parabolas":
        return on_parabolas(claim, witness)
    if witness["kind"] == "small":
        return on_small(claim, witness)
    if witness["kind"] == "plane":
        return in_the_plane(claim, witness)
    if witness["kind"] in ("run", "moments") and "point" in witness:
        return on_run(claim, witness)
    raise Unsupported(f"a script for {claim.id}: its witness is no run of a step function")


def in_words(claim: Claim, witness: Json) -> str:
    """The counterexample as a review would state it.  Raises Unsupported if the witness is no run."""
    example = example_of(claim, witness)
    renamed = renamings(claim.letters)
    hyper = ", ".join(f"{renamed.get(name, name)} = {_shown(value)}" for name, value in example.hyper.items())
    constants = {renamed.get(name, name): value for name, value in _needed_values(claim, witness, example).items()}
    letters = [
        f"{name} = {_shown(value)}" for name, value in (constants | _own_values(claim, witness, example)).items()
    ]
    value, bound = told_apart(float(witness["value"]), float(witness["bound"]))
    trials = witness.get("trials", 1)
    sample = f" (the mean of {trials} runs)" if trials > 1 else ""
    return (
        f"Take {without_folders(example.problem)}. Run {example.method.name}{hyper and ' with '}{hyper}. "
        f"After {count_in_words(example.steps)} step{'s' * (example.steps > 1)} the left side is {value}{sample}, "
        f"and the bound is {bound}{' for ' * bool(letters)}{', '.join(letters)}."
    ) + "".join((*_of_each_worker(claim, example), *_assumptions(claim, example)))


def _of_each_worker(claim: Claim, example: Example) -> Iterator[str]:
    """The two kinds of workers come in the order in which the problem names them."""
    assumed = [assumption.name for assumption in claim.assume.values()]
    parts = []
    for letter in worker_letters(claim.letters):
        texts = formulas_of_kinds(letter, assumed, claim.setting.noise)
        values = dict.fromkeys(_shown(formula(text)(example.constants)) for text in texts)
        parts.append(f"{renamings(claim.letters).get(letter, letter)} = {' and '.join(values)}")
    if parts:
        yield f" The workers have {', '.join(parts)}."


def _assumptions(claim: Claim, example: Example) -> Iterator[str]:
    for name, assumption in claim.assume.items():
        keywords = {keyword: _shown(formula(text)(example.constants)) for keyword, text in assumption.keywords.items()}
        constant = assumption.name if assumption.kind else f"{assumption.name} = {_shown(example.constants[name])}"
        if assumption.kind < len(KINDS):
            yield f" The problem meets the assumption {assumption.in_words(constant, keywords)}."


def _needed_values(claim: Claim, witness: Json, example: Example) -> dict[str, float]:
    """The values that the bound, the conditions and the class of functions need, besides the steps and the method's."""
    in_own_letters = {name for meaning in claim.letters.values() for name in NAME.findall(meaning)}
    of_the_class = claim.setting.letters
    needed = {*letters_in_texts(claim), *claim.setting._growths} - {"N", "t", *claim.lets, *in_own_letters}
    needed -= {SHARE, *FACTORS, *(name for name, assumption in claim.assume.items() if assumption.kind)}
    needed |= {*of_the_class, *claim.unknown_constants}
    values = witness["point"] | {name: value for name, value in example.constants.items() if name not in claim.lets}
    values |= {name: value for name, value in _start_of_instance(witness).items() if name not in values}
    numbers = {name: value for name, value in values.items() if isinstance(value, int | float)}
    return {name: value for name, value in numbers.items() if name in needed and name not in example.hyper}


def _start_of_instance(witness: Json) -> dict[str, float]:
    """The size of the start in a worst case, under its letter."""
    asked = (witness.get("instance") or {}).get("statement", {})
    letter = SIZE_OF_START.get(str(asked.get("initial")))
    return {letter: asked["initial_value"]} if letter else {}


def _own_values(claim: Claim, witness: Json, example: Example) -> dict[str, float]:
    """The values of the paper's own letters, as far as the witness has them, without the hyper-parameters."""
    point = witness["point"]
    values = {**point.get("problem", {}), **example.constants, **point, **example.hyper, "N": example.steps}
    values = _start_of_instance(witness) | values
    numbers = {name: value for name, value in values.items() if isinstance(value, int | float)}
    of_the_method = {*example.hyper, *aliases_in(claim.letters).values()}
    own = {}
    for name, meaning in claim.letters.items():
        if meaning.strip() not in of_the_method and numbers.keys() >= set(NAME.findall(meaning)):
            with suppress(UsageError, TypeError):  # a letter that the bound does not read may have no real value
                meant = parse(meaning)
                own[name] = float(meant.subs({letter: numbers[letter.name] for letter in meant.free_symbols}))
    return own


def _shown(value: float | list[float]) -> str:
    if not isinstance(value, list):
        return rounded(value, 6)
    first = [f"{number:.4g}" for number in value[:SHOWN_OF_SCHEDULE]]
    return f"({', '.join(first + ['...'] * (len(value) > SHOWN_OF_SCHEDULE))})"


def script_of(claim: Claim, witness: Json) -> str:
    """A program that runs the counterexample.  It exits with 0 if it reaches the witness's value.

    Raises Unsupported if the witness is no run, or if the run is too large for a script.
    """
    example = example_of(claim, witness)
    steps, measures = _graphs(example)
    words = {example.renamed.get(word, word) for word in words_in(steps)}
    words |= {"full_grad" if word == "grad" else word for word in words_in(measures)}
    problem = example.text(words - COMMON.keys())
    workers = witness["point"].get("problem", {}).get("n", 1)
    steps_in_all = example.steps * max(problem.runs, 1)
    if steps_in_all > min(MOST_STEPS, MOST_NUMBERS / workers):
        raise Unsupported(f"a script of {example.steps:,} steps with {workers:,} workers: it would take too long")
    usual = "\n".join(f"{name} = {text}" for name, text in USUAL.items() if f"\n{name} =" not in problem.code)
    about = [f"A counterexample to {claim.id}: {claim.statement}", in_words(claim, witness)]
    numbers = {name: f"float({str(witness[name])!r})" for name in ("value", "bound")}
    parts = [
        "\n#\n".join(map(_comment, ["This script needs NumPy alone.", *about])) + "\n\n" + HEAD,
        _section("the problem", problem.code),
        _section("the operations of the method", usual, *defined(COMMON, words)),
        _section("the method and the left side", *_method(example, steps, measures)),
        _section("the run", _run(example, problem.code), NOTICE if steps_in_all >= LONG_RUN else ""),
        (SAMPLE.format(runs=problem.runs) if problem.runs else ENUMERATION)
        + "\n"
        + VERDICT.format(errors=STANDARD_ERRORS, **numbers),
    ]
    return "\n\n\n".join(parts) + "\n"


def _comment(text: str) -> str:
    printable = "".join(character if character.isprintable() else " " for character in text)
    return textwrap.fill(printable, 118, initial_indent="# ", subsequent_indent="# ")


def _section(title: str, *parts: str) -> str:
    return f"# --- {title} ---\n\n" + "\n\n\n".join(filter(None, parts))


def _graphs(example: Example) -> tuple[list[Graph], list[Graph]]:
    """The graphs of the step and of the measure."""
    method = example.method
    moving = [name for name, value in example.hyper.items() if isinstance(value, list)]
    first = method.hyper(*(value[0] if isinstance(value, list) else value for value in example.hyper.values()))
    count = example.steps + 1 if example.take == "run" else 0
    try:
        measures = all_graphs(example.measure, method.state, first, example.delta, moving, count)
        return method.program.every(first, moving), measures
    except Untraceable as reason:
        raise Unsupported(f"a script of {method.name}: {reason}") from None


def _method(example: Example, steps: Sequence[Graph], measures: Sequence[Graph]) -> list[str]:
    names = list(example.method.kinds)
    fields = {name: f"s.{name}" for name in names}
    state = f"State({', '.join(f'{name}={{}}' for name in names)})"
    values = (f"{name}={value!r}{'[t]' * isinstance(value, list)}" for name, value in example.hyper.items())
    if example.take == "run":
        measured = {f"{name}_of_{k}": f"s[{k}].{name}" for name in names for k in range(example.steps + 1)}
    else:
        measured = fields
    return [
        f"State = namedtuple({'State'!r}, {names})",
        f"def hyper(t):\n    return SimpleNamespace({', '.join(values)})",
        function_text("def step(s, h, t):", steps, fields, state, example.renamed),
        function_text("def measure(s, h):", measures, measured, "{}", {"grad": "full_grad"}),
    ]


def _start(example: Example) -> str:
    """The first state: the model and its copies are X0, and all else is 0."""
    fields = []
    for name, kind in example.method.kinds.items():
        vector = "X0" if name in example.method.start else "0 * X0"
        if (kind.item if kind.is_queue else kind) is Kind.PER_WORKER:
            vector = f"np.tile({vector}, (N_WORKERS, 1))"
        fields.append(f"{name}=({vector},) * {example.hyper['tau']}" if kind.is_queue else f"{name}={vector}")
    return f"State({', '.join(fields)})"


def _run(example: Example, problem: str) -> str:
    has_start, draws_workers = "START =" in problem, f"def {DRAW_WORKERS}()" in problem
    before, at_each_step, result = TAKEN[example.take]
    lines = [
        '"""The left side of the bound in one run.  Of several values, the one with the least mean counts."""',
        f"s = {'State(**START)' if has_start else _start(example)}",
        "MODELS.clear()" * ("def stale(" in problem),
        before.format(stride=stride_of(example.take, example.method, example.hyper)),
        "for t in range(STEPS):",
        "    h = hyper(t)",
        at_each_step and f"    {at_each_step}",
        f"    {DRAW_WORKERS}()" * draws_workers,
        "    s = step(s, h, t)",
        f"return {result}",
    ]
    return f"STEPS = {example.steps}\n\n\ndef run():\n" + "\n".join(f"    {line}" for line in lines if line)
