"""What a certificate of a rate says about Adam's running means of squares."""

from collections.abc import Mapping, Sequence
from typing import cast

from verify_rates.proofs_check._checker.steps.builtin_operators import QUOTIENTS
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind
from verify_rates.theory._lyapunov.adam.moments import KeptSquares, kept_squares

EARLIER_SPEC = 3  # the name of a quotient, its eps and its bound


def squares_of(method: Method, names: Sequence[str]) -> dict[str, object]:
    """The field "squares", if the method keeps any.  ``names`` are those of the places."""

    def entry(squares: KeptSquares) -> dict[str, object]:
        momenta = [[names.index(name), str(beta), str(weight)] for name, (beta, weight) in squares.momenta.items()]
        paid_for = list(squares.momenta).index(squares.paid_for) if squares.paid_for else None
        return {
            "theta": str(squares.theta),
            "shared": method.kinds[squares.mean] is Kind.SHARED,
            "mean": names.index(squares.mean),
            "spread": names.index(squares.spread),
            "momenta": momenta,
            "clock": names.index(squares.clock) if squares.clock else None,
            "reserve": [names.index(squares.reserve), paid_for] if squares.reserve else None,
        }

    entries = list(map(entry, kept_squares(method)))
    return {"squares": entries} if entries else {}


def without_squares(fields: Mapping[str, object]) -> dict[str, object]:
    """The same fields as they were written before a certificate said what its quotients stand for."""

    def call(row: list) -> list:
        is_quotient = row[0] == "operate" and row[2][0] in QUOTIENTS
        return [*row[:2], row[2][:EARLIER_SPEC], *row[3:]] if is_quotient else row

    earlier = {name: value for name, value in fields.items() if name != "squares"}
    for name in earlier.keys() & {"steps", "first"}:
        scripts = cast("list[dict]", earlier[name])
        earlier[name] = [script | {"calls": list(map(call, script["calls"]))} for script in scripts]
    return earlier
