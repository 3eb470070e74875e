"""The options with which ``rate --formula`` states its theorem in seconds."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import click

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates.cli._common.options import together
from verify_rates.cli._common.quantity_options import Measured, network
from verify_rates.errors import UsageError

with later():
    from verify_rates.theory._lyapunov.rate_result import Rate
    from verify_rates.theory._lyapunov.state_theorem.answer import RateFormula
    from verify_rates.theory._time_complexity.answer import InSeconds
    from verify_rates.theory._time_complexity.step_price import StepPricer

on_a_network = together(
    click.option("--compute", type=Measured("slowest"), help="Time of one gradient, as 10ms."),
    click.option("--latency", type=Measured("latency"), help="One-way latency of a link, as 100ms."),
    click.option("--bandwidth", type=Measured("bandwidth"), help="Bandwidth of a link, as 1Gbit/s."),
    click.option("--size", type=Measured("size"), help="One uncompressed vector, as 400MB or 1B:bf16."),
    click.option("--network", "measured", multiple=True, metavar="FILE", help="A measured link, as for timeline."),
    click.option("--collective", metavar="SPEC", help="What carries out an average, as ring."),
)


def network_taken_from(options: dict[str, Any], has_formula: bool) -> dict[str, Any]:
    """Take them out of a command's options, as arguments of a time line.  Empty if none is given."""
    measured = options.pop("measured")
    given = {name: options.pop(name) for name in ("compute", "latency", "bandwidth", "size", "collective")}
    if not measured and all(value is None for value in given.values()):
        return {}
    if not has_formula:
        raise UsageError("a network gives a theorem in seconds, so it needs --formula; timeline times one setting.")
    if measured:
        given |= network(measured, None, latency=given["latency"], bandwidth=given["bandwidth"])
    if not isinstance(options["n"], int):
        raise UsageError("a network needs a number of --workers.")
    return StepPricer(**given, n=options["n"], sampled=options["sampled"]).given


def in_seconds(formula: RateFormula, answer: Rate, given: Mapping[str, Any]) -> InSeconds:
    """With a target, also at the constants of the question."""
    asked = answer.statement
    seconds = formula.in_seconds(**given)
    values = {name: value for name, value in {**asked, **asked["hyper"]}.items() if isinstance(value, int | float)}
    values |= dict.fromkeys(("D", "F0"), asked.get("initial_value", 1.0))
    if "sampled" in values:
        values["m"] = values["sampled"]
    if isinstance(asked.get("mixing"), list | tuple):
        values["s"] = max(map(abs, asked["mixing"]))
    has_all = set(seconds.law.letters) <= values.keys()
    if has_all and "target" in asked:
        seconds = replace(seconds, values=values, eps=asked["target"])
        doing("searching for the best settings")
        seconds.to_dict()  # it refuses now, before anything is printed
    return seconds
