"""Let the command ``guarantee`` take the words of ``compare``.  What is listed there becomes a quantity of --over."""

import re
from collections.abc import Sequence

import click

from verify_rates._support.lazy_imports import later

with later():
    from verify_rates._job.experiment.arguments import has_several

OPTIONS = (
    click.Option(
        ["--problem"], multiple=True, help="A problem with options, as 'logistic(lam=0.01)'; may be repeated."
    ),
    click.Option(["--delta"], help="The share k/d of the entries that top-k keeps, or several."),
)


def split_words(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the methods, and the pairs such as H=4."""
    pairs = [word for word in words if re.match(r"[^(:]*=", word)]
    return [word for word in words if word not in pairs], pairs


def with_lists_as_over(given: dict) -> dict:
    """Return the options with one value each, and the listed ones in --over."""
    methods, pairs = split_words([word for word in (given["method"], *given["pairs"]) if word])
    listed = {"method": methods, "problem": list(given["problem"])}
    over = {name: "|".join(values) for name, values in listed.items() if len(values) > 1}
    over |= {name: given[name] for name in ("latency", "bandwidth", "delta") if has_several(name, given[name])}

    given = given | dict.fromkeys(over)
    for name in over:
        click.get_current_context().set_parameter_source(name, click.core.ParameterSource.DEFAULT)
    if delta := given.pop("delta"):
        pairs.append(f"delta={delta}")
    return given | {
        "method": methods[0] if len(methods) == 1 else None,
        "pairs": pairs,
        "problem": next(iter(listed["problem"]), None),
        "over": [*(f"{name}={text}" for name, text in over.items()), *given["over"]],
    }
