"""What a bound assumes of the nonlinear operations of a step, such as clipping, as plain data.

``told_of`` gives the entries of the printed statement.  A built-in operator has its own sentence.  A user's operator is
known only by the inequalities that it declares, which are tested but not proved.  So ``_declared`` writes them out,
with v for the argument, u for the result and a prime for a second call, and the bound is marked as conditional on them.
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction

from verify_rates.errors import UsageError
from verify_rates.solvers._operators.builtin_operators import OfMatrix
from verify_rates.solvers._operators.declaration import BuiltIn, Operator, near_of, of_one_call, of_two_calls, use_of
from verify_rates.solvers._operators.inequalities import Inequality, Symbol
from verify_rates.theory._symbolic.assumptions.numbers import as_text

CONDITIONAL = "conditional on"  # the key of the users' operators in plain data


def told_of(operators: Sequence[tuple[Operator, int]], d: int | None) -> dict[str, object]:
    """The entries of a statement, for these operators with their numbers of arguments."""
    if not operators:
        return {}
    sentences = [f"the dimension is {d}"] if d else []
    for operator, arguments in operators:
        sentences += [operator.assumed] if isinstance(operator, BuiltIn) else _declared(operator, arguments)
    entries = {
        "d": d,
        "drawing": [str(operator) for operator, _ in operators if operator.draws],
        CONDITIONAL: [str(operator) for operator, _ in operators if not isinstance(operator, BuiltIn)],
    }
    return {"operators": list(dict.fromkeys(filter(None, sentences)))} | {
        key: one for key, one in entries.items() if one
    }


def rows_of_norm(operators: Sequence[tuple[Operator, int]], norm: str) -> int:
    """The rows of the matrices that the spectral norm measures; 0 for the max norm.  A word must use the norm."""
    bounded = [operator for operator, _ in operators if isinstance(operator, BuiltIn) and operator.norm == norm]
    rows = {operator.shape[0] if isinstance(operator, OfMatrix) else 0 for operator in bounded}
    if len(rows) != 1:
        words = "sign, clip or Adam" if norm == "max" else "orthogonalise or newton_schulz, with one number of rows"
        raise UsageError(f"norm='{norm}' needs a step or a measure with {words}.")
    return rows.pop()


def _declared(operator: Operator, arguments: int) -> Iterator[str]:
    more = [f"v{k}" for k in range(2, arguments + 1)]
    one = ["v", *more, "u"]
    names = [*one, *[""] * (use_of(operator, arguments).slots - len(one))]
    names += [f"{name}'" for name in names]
    call = f"u = {operator}({', '.join(one[:-1])})"
    yield f"{call} is as declared, which was tested but not proved: {_kind(operator, names)}"
    average = "on average over its draws, " * operator.draws
    for inequality in of_one_call(operator, arguments):
        yield f"{operator.name}: {average}{_inequality(inequality, names)}"
    for inequality in of_two_calls(operator, arguments):
        yield f"{operator.name}, for two calls: {_inequality(inequality, names)}"


def _kind(operator: Operator, names: Sequence[str]) -> str:
    if operator.draws:
        kind = f"given the past, it has the mean {_vector(near_of(operator), names)}"
    elif operator.repeats:
        kind = f"it is a function of the arguments of {'all workers' if operator.pools else 'its own worker'}"
    else:
        kind = "it may depend on all that was drawn before it"
    return kind + "; <a, b> is the mean of the workers' inner products"


def _sum(terms: Sequence[tuple[Fraction, str]]) -> str:
    parts = []
    for c, text in terms:
        factor = "" if abs(c) == 1 and text else as_text(abs(c))
        parts.append(f"{'-' if c < 0 else '+'} {' '.join(filter(None, (factor, text)))}")
    total = " ".join(parts).removeprefix("+ ")
    return f"-{total[2:]}" if total.startswith("- ") else total or "0"


def _vector(symbol: Symbol, names: Sequence[str]) -> str:
    terms = []
    for slot in dict.fromkeys([*symbol.of_deviations, *symbol.of_means]):
        own = symbol.of_deviations.get(slot, Fraction(0))
        terms += [(own, names[slot]), (symbol.of_means.get(slot, Fraction(0)) - own, f"mean {names[slot]}")]
    return _sum([(c, text) for c, text in terms if c])


def _inequality(inequality: Inequality, names: Sequence[str]) -> str:
    terms = [(inequality.constant, "")]
    terms += [(c, f"<{_vector(u, names)}, {_vector(v, names)}>") for c, u, v in inequality.terms]
    return f"{_sum([(c, text) for c, text in terms if c])} >= 0"
