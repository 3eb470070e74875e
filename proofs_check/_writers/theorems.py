"""Certificates of theorems for all parameters: the proof that the search found, as data for the independent checker.

The region of the parameters is covered by *pieces*.  On each, a *chart* writes the parameters in variables between 0
and 1, and the Lyapunov functions and multipliers are formulas in these.  ``certificate_of`` takes the statement from
``theorem_fields.py``, and adds a ``_piece`` for each chart.  Its "steps" tell the checker how the variables arise.  Its
"bases" pass on the search's *evidence*: the changes of coordinates that show each remaining quadratic form to be
semidefinite.

``with_decreasing_steps`` adds the bound for steps like 1/k.  The checker knows a method only by its *scripts*, the
lists of its oracle calls.  So ``confirm_theorem`` traces the named method again, and compares.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

import sympy as sp

from verify_rates.proofs_check._checker.algebra.matrices import matrix_of
from verify_rates.proofs_check._checker.algebra.region import parameters_of, scale_of
from verify_rates.proofs_check._checker.algebra.scalars import is_shown
from verify_rates.proofs_check._checker.check import check_rate, unproved
from verify_rates.proofs_check._checker.decreasing_steps import Decreasing, check_decreasing, least_times
from verify_rates.proofs_check._checker.formats import FORMAT, LEMMAS, migrated
from verify_rates.proofs_check._checker.lemmas.letters import Letters
from verify_rates.proofs_check._checker.lemmas.theorem import subject_of_lemmas
from verify_rates.proofs_check._checker.steps.units import Units
from verify_rates.proofs_check._checker.symbolic_inequalities import Remainder, evaluated, scripts_at
from verify_rates.proofs_check._checker.theorems import RateOnPiece, check_pieces, scaled
from verify_rates.proofs_check._writers import fields as _rate_fields
from verify_rates.proofs_check._writers.fields import Data, Measure
from verify_rates.proofs_check._writers.retracing import UNREADABLE, OtherMethod, _named_as_in
from verify_rates.proofs_check._writers.theorem_fields import (
    OF_LINKS,
    OF_THE_PROBLEM,
    expression,
    formula,
    stated,
    statement_of,
    variable,
    without_roots,
)
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.pieces import Division, Substitution
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, Evidence, ParametricProof
from verify_rates.theory._lyapunov.prove_theorem.scalars import Laurent, from_laurent
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Range, RateStatement, symbol

FORMULAS = (*OF_THE_PROBLEM, *OF_LINKS)
GROWTHS = (0, 1, 2, 4)  # powers of the ratio of two step sizes, by which V may grow
SETTLED_BLOCKS = 2  # their columns are unknowns; those of a draw's block are an unknown and a side


def certificate_of(proof: ParametricProof) -> Data:
    """The certificate, accepted by the checker.

    Errors: Unsupported for a statement that the format cannot hold; Refused if the checker does not accept it.
    """
    certificate = {"format": FORMAT, **stated(proof.statement)}
    certificate["pieces"] = [_piece(certificate, chart) for chart in proof.charts]
    certificate["sha256"] = seal(certificate)
    check_rate(certificate)
    return certificate


def with_decreasing_steps(certificate: Data) -> Data:
    """That of a linear rate, with the bound for steps like 1/k that follows.  Refused if the checker sees none."""
    statement = scaled(certificate)
    rates = check_pieces(certificate, statement)
    names = {name: symbol(name) for name in ("L", *statement.parameters, *scale_of(certificate))}
    floor = (sp.cancel(expression(text, names)) for text in certificate["bound"]["floor"].values())
    degree = max([1, *(int(sp.degree(sp.numer(term), symbol(STEP_SIZE))) for term in floor)])
    times = max(map(least_times, rates))
    refusal = Refused("no growth was tried")
    for growth in GROWTHS:
        own = certificate | {"decreasing": Decreasing(growth, degree, times)._asdict()}
        try:
            check_decreasing(own, statement, rates)
        except Refused as why:
            refusal = why
            continue
        return own | {"sha256": seal(own)}
    raise refusal


def is_weighted(statement: RateStatement) -> bool:
    """Whether the sum W of the weights stands for H in a summed round.  Refused unless that scales away."""
    every_H = unproved(stated(statement)).every_H
    return every_H is not None and every_H.count == "W"


def confirm_theorem(certificate: Data, method: str | Method | None = None, measure: Measure | None = None) -> str:
    """Check a certificate, and trace the method again to see that the scripts are its steps on the whole region.

    Returns the proved sentence.
    """
    sentence = check_rate(certificate)
    require_subject(certificate, lambda: statement_of(certificate, method, measure))
    return sentence


def require_subject(certificate: Data, statement: Callable[[], RateStatement]) -> None:
    """Refuse unless an accepted certificate has the method, the problems, the region and the take of a statement."""
    try:
        first = statement()
        traced = _named_as_in(certificate, stated(first))
        own, again = (_read(fields, certificate) for fields in (_without_ties(migrated(certificate)), traced))
    except UNREADABLE as error:
        raise Refused(f"the method it names cannot be traced again: {error}") from None
    for name, value in again.items():
        if own[name] != value:
            raise OtherMethod(f"its field {name!r} is not that of {traced['about']['method']}")
    if "wider" in certificate.get(LEMMAS, {}):
        wider = subject_of_lemmas(certificate)
        require_subject(wider, lambda: statement_of(wider, first.question.method, first.question.measure))


def _without_ties(fields: Data) -> Data:
    """A weight with 0 < eta <= delta/8 is traced for all 0 < eta <= 1.  Only a limit of at most 1 is widened so."""
    if "pieces" in fields:
        return fields
    *parameters, _ = parameters_of(fields["parameters"]).values()
    letters = Letters(parameters, [])
    rows = [dict(row) for row in fields["parameters"]]
    for row, (_, unit, _, highs) in zip(rows, parameters, strict=False):
        if highs and highs[0].is_included and not unit and is_shown(1 - letters.of(highs[0].formula)):
            row["highs"] = [["<=", "1"]]
    return fields | {"parameters": rows}


def _read(fields: Data, certificate: Data) -> Data:
    """The values of the fields that describe the method, since one function has many formulas.

    A certificate may leave out more faces than the step treats apart.
    """
    own = parameters_of(certificate["parameters"])
    values = Units(dict.fromkeys(("H", *own, *scale_of(certificate)), 0)).values
    region = []
    for name, unit, low, highs in parameters_of(fields["parameters"]).values():
        limits = list(zip([low, *highs], [own[name].low, *own[name].highs], strict=True))
        limits = limits[name == STEP_SIZE and own[name].low in own[name].highs :]
        ends = [(evaluated(one.formula, values), one.is_included and other.is_included) for one, other in limits]
        region.append((name, unit, ends))
    about = fields["about"]
    problem = {name: value for name, value in fields["problem"].items() if value is not None}
    return {
        "parameters": region,
        "scale": scale_of(fields),
        "about": about | {"hyper": evaluated(about["hyper"], values)},
        "problem": problem | {name: evaluated(problem.get(name), values) for name in FORMULAS},
        **{name: fields.get(name) for name in ("start", "take", "lag", "choices", "one matrix")},
        **{name: evaluated(fields.get(name), values) for name in ("coins", "first coins", "summed")},
        "measure": scripts_at([fields["measure"]], values),
        **{name: scripts_at(fields.get(name, []), values) for name in ("steps", "first")},
    }


# --- the proof on one piece -------------------------------------------------------------------------------------------


def _piece(certificate: Data, own: ChartProof) -> Data:
    proof = own.proof
    count = len(proof.weights)
    above, *others = map(_rate_fields._multipliers, proof.multipliers)
    piece: Data = {
        "steps": list(_steps(own.chart)),
        "spans": [list(map(_rate_fields._combination, span)) for span in own.spans],
        "features": _rate_fields._script(proof.program.round.features),
        "functions": [_rate_fields._function(proof, k) for k in range(count)],
        "multipliers": {"above": above, "start": others[:count], "descent": others[count:]},
    }
    if proof.program.round.keeps_sums:
        piece["potentials"] = _rate_fields._script(proof.program.round.potentials)
    sums = RateOnPiece(certificate, piece)
    return piece | {
        "bases": bases_of(
            sums.remainders, own.matrices, sums.problem.convex, own.chart.variable_count, own.low_degree_count
        )
    }


def bases_of(
    remainders: Sequence[Remainder],
    matrices: Mapping[tuple[int, int], Evidence],
    has_minimiser: bool,
    count: int,
    plain: int,
) -> list[list[object]]:
    """The search's bases for the checker's forms.  The last ``plain`` of the ``count`` variables are expanded first."""
    bases: list[list[object]] = []
    for number, remainder in enumerate(remainders):
        by_block = _as_numbered(matrices, number)
        for block, form in remainder.forms.items():
            unknowns, _ = matrix_of(form)
            if len(unknowns) > 1 and (evidence := by_block.get(block)):
                own = [remainder.name_of(block, unknown) for unknown in unknowns]
                named = (
                    _with_zero_rows(own, evidence) if block < 0 else _names(evidence, remainder, block, has_minimiser)
                )
                columns = list(dict.fromkeys([*named, *own]))
                bases.append([number, block, {"columns": columns, **_way(evidence, count, plain)}])
    return bases


def _as_numbered(matrices: Mapping[tuple[int, int], Evidence], inequality: int) -> dict[int, Evidence]:
    """By the checker's blocks.  It never hears of a matrix of multipliers that are all 0."""
    own = {block: evidence for (number, block), evidence in matrices.items() if number == inequality}
    of_multipliers = [evidence for block, evidence in own.items() if block < 0 and any(evidence.entries.values())]
    return own | {-k: evidence for k, evidence in enumerate(of_multipliers, 1)}


def _with_zero_rows(names: Sequence[str], evidence: Evidence) -> list[str]:
    """The rows of a matrix of multipliers.  The checker names those that are not 0."""
    left = iter(names)
    diagonal = [entry for (i, j), entry in evidence.entries.items() if i == j]
    return [next(left, f"zero {k}") if entry else f"zero {k}" for k, entry in enumerate(diagonal)]


def _steps(chart: Chart) -> Iterator[list[str]]:
    """The step size gets its variable as late as possible, so that each piece may take its own limit.

    Only a plain parameter that a limit has comes later still.
    """
    written = dict(zip(chart.statement.parameters, without_roots(chart.statement).parameters, strict=True))
    bindings = {}
    for k, parameter in enumerate(chart.parameters, 1):
        name, kind, _ = written[parameter]
        if parameter in chart.binding_limits:
            bindings[parameter] = ["from limit", name, variable(k), STEP_SIZE, str(chart.binding_limits[parameter])]
        elif kind in (Range.SHARE, Range.COMPLEMENT):
            bindings[parameter] = ["from below" if kind is Range.SHARE else "from above", name, variable(k), "1"]
        else:
            bindings[parameter] = ["reciprocal", name, variable(k)]
    late = [one for one in chart.low_degree.values() if sp.Tuple(*chart.statement.limits).has(one.symbol)]
    yield from (step for parameter, step in bindings.items() if parameter not in late)
    first = next((k for k, cut in enumerate(chart.cuts) if 0 in cut), len(chart.cuts))
    cuts = [["smaller", variable(i), variable(j)] for i, j in chart.cuts]
    values = {name: symbol(name) for name in map(variable, range(chart.variable_count))}
    for _, smaller, larger in cuts[first:]:
        values[smaller] /= values[larger]
    yield from cuts[:first]
    yield ["from below", STEP_SIZE, variable(0), formula(expression(str(chart.limit), values).cancel())]
    yield from cuts[first:]
    yield from map(bindings.__getitem__, late)


def _names(evidence: Evidence, remainder: Remainder, block: int, has_minimiser: bool) -> list[str]:
    """Of the columns of the search.  Without a minimiser, the checker has one unknown more."""
    labels = [(k + (not has_minimiser), side) for k, side in evidence.columns]
    return [remainder.name_of(block, k if block < SETTLED_BLOCKS else (k, side)) for k, side in labels]


def _way(evidence: Evidence, count: int, plain: int) -> Data:
    def text(polynomial: Laurent) -> str:
        return str(from_laurent({(*e, *[0] * (count - len(e))): c for e, c in polynomial.items()}))

    def move(one: Substitution | Division) -> list:
        if isinstance(one, Division):
            return [one.column, [[one.column, f"1/({text(one.factor)})"]]]
        return [one.column, [[j, text(share)] for j, share in one.row.items()]]

    moves = []
    for index, piece in evidence.pieces.items():
        changes = [[i, terms] for i, terms in map(move, piece.basis_changes) if terms != [[i, "1"]]]
        moves += [[list(index), changes]] if changes else []
    expand = [[variable(k), degree] for k, degree in enumerate(evidence.degrees, count - plain)]
    return {"times": str(evidence.scale), "expand": expand, "moves": moves}
