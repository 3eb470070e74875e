"""The base of results that have a text, plain data, JSON and HTML."""

import html
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import fields
from decimal import ROUND_CEILING, ROUND_FLOOR, Context
from numbers import Real
from typing import Any

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.screen import wrapped
from verify_rates.solvers._caching.packed_result import Packed
from verify_rates.solvers._sums import as_text
from verify_rates.theory._notation.units import with_prefix

with later():
    from verify_rates.solvers import measures

ASSUMES = "Assumes  "
UNITS = {"compute": "s", "encode": "s", "latency": "s", "bandwidth": "bit/s", "size": "B", "bytes_sent": "B"}
ACCEPTED = "accepted by the independent checker"
UNCHECKED = "not independently checked"


def _pairs(values: dict[str, object]) -> str:
    return ", ".join(f"{key}={str(value).removesuffix('.0')}" for key, value in values.items())


def _with_unit(value: object, unit: str) -> str:
    if isinstance(value, list | tuple):
        return ("; " if any(isinstance(v, list | tuple) for v in value) else ", ").join(
            _with_unit(v, unit) for v in value
        )
    if not isinstance(value, Real):
        return str(value)
    return f"{float(value):.6g} s" if unit == "s" else with_prefix(value, unit)


def _term(name: str, term: dict[str, object]) -> str:
    """A term of a sum, as the command line takes it."""
    constants = _pairs({key: value for key, value in term.items() if key != "class"})
    return f"{name}: {term['class']}" + (f"({constants})" if constants else "")


def interval(lower: float, upper: float, digits: int = 10) -> str:
    """Two ends, rounded outwards so that they still enclose the value.

    >>> interval(7 / 6, 7 / 6, 3), interval(0.25, 0.81)
    ('[1.16, 1.17]', '[0.25, 0.81]')
    """
    ends = (
        Context(digits, way).create_decimal(repr(float(end)))
        for end, way in ((lower, ROUND_FLOOR), (upper, ROUND_CEILING))
    )
    return "[" + ", ".join(f"{float(end):.{digits}g}" for end in ends) + "]"


def of_measure(name: str) -> str:
    """The formula of a measure of the package.

    >>> of_measure("function_gap")
    'f(x) - f* at the mean model'
    """
    known = measures.MEASURES | measures.LOSSES
    if name not in known:
        return name
    line = (known[name].__doc__ or name).splitlines()[0].rstrip(".")
    return re.sub(r"`` \((.*)\)$", r" \1", line).replace("``", "")


def assumed(assumptions: Sequence[str]) -> Iterator[str]:
    """The assumptions of a short answer, one a line."""
    margin = " " * len(ASSUMES)
    for index, assumption in enumerate(assumptions):
        yield wrapped(assumption, margin if index else ASSUMES, f"{margin}  ")


class Told(Plain, Packed):
    """A dataclass that is shown as its text and a table of facts."""

    def to_dict(self: Any) -> dict[str, Any]:
        """The fields as plain data, without the question.  Events become dicts."""
        data = {f.name: getattr(self, f.name) for f in fields(self) if f.name != "question"}
        return data | ({"events": [event._asdict() for event in self.events]} if "events" in data else {})

    def facts(self) -> Iterable[tuple[str, str]]:
        """The rows of the table under the text.  By default they show the inputs."""
        asked = getattr(self, "statement", None) or getattr(self, "inputs", None) or {}
        rows: dict[str, object] = {}
        is_sum = isinstance(asked.get("functions"), dict)
        for key, value in asked.items():
            if (
                key == "functions" and is_sum and "objective" not in value
            ):  # a chain of potentials keeps the sum as it was given
                rows[key] = as_text(value)
            elif key == "functions" and is_sum:
                rows[key] = " + ".join(_term(name, term) for name, term in value.items() if name != "objective")
                rows["objective"] = " + ".join(value["objective"])
            elif key == "zeta2_star" and value is None:
                rows[key] = "any"
            elif value is not None and not (is_sum and key in ("L", "mu")):  # every term shows its own constants
                rows[key] = value
        return [(key, _pairs(value) if isinstance(value, dict) else str(value)) for key, value in rows.items()]

    def _shown_facts(self) -> Iterable[tuple[str, str]]:
        """The facts for a page.  The inputs of a time line get their units."""
        inputs = getattr(self, "inputs", None) or {}
        for name, text in self.facts():
            if name in UNITS and name in inputs:
                yield name, _with_unit(inputs[name], UNITS[name])
            elif name in inputs and name == "workers" and inputs[name] == 1:
                yield name, "one stands for all"
            else:
                yield name, text

    def _repr_pretty_(self, printer: views.Printer, cycle: bool) -> None:
        printer.text(str(self))

    def _repr_html_(self) -> str:
        """The text and the facts.  A Lyapunov function shows its own matrices, instead of their rows."""
        V = getattr(self, "lyapunov", None)
        of_V = dict(V.facts()) if V else {}
        facts = [(html.escape(name), html.escape(value)) for name, value in self._shown_facts() if name not in of_V]
        rows = "".join(f"<tr><th>{name}</th><td>{value}</td></tr>" for name, value in facts)
        text = views.preformatted(str(self))
        return text + (rows and f"<table>{rows}</table>") + (views.cell(V) if V else "")


class Brief(Told):
    """A result with a short answer.  A notebook shows that, and folds the whole text and the facts."""

    def _short(self) -> str:
        """The short answer, with all that it assumes."""
        raise NotImplementedError

    def _repr_html_(self) -> str:
        return views.with_details(views.preformatted(self._short()), super()._repr_html_())
