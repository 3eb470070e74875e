"""The first theorem of a method: lemmas alone, for the statement in which every number is a letter.

No semidefinite program is solved, so a further letter costs almost nothing.  A hyper-parameter between 0 and 1 gets the
range (0, 1] of a weight or the range [0, 1) of a momentum.  A weight may have to be small, as in eta <= delta/8.
"""

import itertools
from collections.abc import Iterator, Mapping
from contextlib import suppress
from fractions import Fraction
from typing import cast

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.find_theorem.every_h import sum_local_steps
from verify_rates.theory._lyapunov.find_theorem.fixed_integers import varied_integer
from verify_rates.theory._lyapunov.find_theorem.parameters import free_hypers, with_all_constants
from verify_rates.theory._lyapunov.find_theorem.server_step import find_server_step
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.lemmas.data import Statement
from verify_rates.theory._lyapunov.lemmas.scalars import NoLemmas
from verify_rates.theory._lyapunov.lemmas.ties import with_ties
from verify_rates.theory._lyapunov.prove_theorem.statement import Parameter, Range
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Refused, stated
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas, by_lemmas_alone

MOST_STATEMENTS = 4
LIMITING = ("delta", "omega", "delta_down", "omega_down", "s")  # the constants to which a weight may be tied


def _choices(numbers: Mapping[str, Fraction]) -> Iterator[tuple[Parameter, ...]]:
    """The most letters first.  A value from 1/2 on is likely to be a momentum."""
    ranges = Range.SHARE, Range.COMPLEMENT
    for count in range(len(numbers), -1, -1):
        for names in itertools.combinations(numbers, count):
            for kinds in itertools.product(*(ranges[:: 1 if 2 * numbers[name] < 1 else -1] for name in names)):
                yield tuple(map(Parameter, names, kinds))


def _prove(template: Template, hypers: tuple[Parameter, ...]) -> TheoremOfLemmas:
    for parameter in hypers:
        template = template.with_parameter(parameter, {parameter.name: parameter.symbol})
    momenta = [one.name for one in hypers if one.range is Range.COMPLEMENT]
    fields = cast(Statement, stated(template.statement_without_bound) | {"complements": momenta})
    try:
        return by_lemmas_alone(fields, template.question)
    except NoLemmas:
        if not (weights := [one.name for one in hypers if one.range is Range.SHARE]):
            raise
    return by_lemmas_alone(with_ties(fields, weights, LIMITING), template.question)


def widest_theorem(template: Template) -> TheoremOfLemmas | None:
    """The checked theorem with the most letters that lemmas are found for, or None."""
    with suppress(Unsupported):
        template = with_all_constants(
            sum_local_steps(template) if varied_integer(template.question) == "H" else template
        )
        choices = list(itertools.islice(_choices(free_hypers(template)), MOST_STATEMENTS))
        if server_step := find_server_step(template):
            choices = [own for hypers in choices for own in ((*hypers, server_step), hypers)]
        for hypers in choices:
            with suppress(NoLemmas, Unsupported, UsageError, Refused):  # the step may not take a letter there
                return _prove(template, hypers)
    return None
