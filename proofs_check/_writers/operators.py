"""What a certificate of a rate says about its operators."""

from collections.abc import Iterable, Sequence

from verify_rates.solvers._operators.declaration import BuiltIn, Operator, near_of, of_one_call, of_two_calls
from verify_rates.solvers._operators.inequalities import Inequality, Symbol
from verify_rates.theory._symbolic.assumptions.of_operators import rows_of_norm
from verify_rates.theory._symbolic.assumptions.setting import Setting


def spec_of(operator: Operator) -> list[str]:
    """Its name and its numbers."""
    return [operator.name, *map(str, operator.numbers)]


def problem_of(operators: Sequence[tuple[Operator, int]], setting: Setting) -> dict[str, object]:
    """The fields of the problem, for these operators with their numbers of arguments."""
    fields: dict[str, object] = {}
    if operators and setting.d:
        fields["d"] = str(setting.d)
    if setting.norm:
        fields["norm"] = [setting.norm, str(rows_of_norm(operators, setting.norm))]
    if declared := [_declared(*entry) for entry in operators if not isinstance(entry[0], BuiltIn)]:
        fields["operators"] = declared
    return fields


def _declared(operator: Operator, arguments: int) -> dict[str, object]:
    near = near_of(operator)
    return {
        "operator": spec_of(operator),
        "arguments": arguments,
        "repeats": bool(operator.repeats),
        "pools": bool(operator.pools),
        "draws": bool(operator.draws),
        "mean": [str(side.get(0, 0)) for side in (near.of_means, near.of_deviations)],
        "each": _inequalities(of_one_call(operator, arguments)),
        "pair": _inequalities(of_two_calls(operator, arguments)),
    }


def _inequalities(inequalities: Iterable[Inequality]) -> list[object]:
    def vector(symbol: Symbol) -> list[object]:
        return [[[k, str(c)] for k, c in sorted(side.items())] for side in (symbol.of_means, symbol.of_deviations)]

    return [[str(one.constant), [[str(c), vector(u), vector(v)] for c, u, v in one.terms]] for one in inequalities]
