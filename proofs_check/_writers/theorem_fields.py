"""From a rate for all parameters to the fields of a certificate that state it, and back.

The search works at L = 1, in *variables* u0, u1, ... between 0 and 1; u0 is the step size over its limit.  A *chart*
maps them to the parameters.  A certificate states formulas in the parameters and L, such as ``gamma <= 1/L``.

``stated`` traces the method's steps, and writes their coefficients in the parameters (``_traced``).  It then finds each
parameter's *unit*, the power of L with which it scales: 1 for mu, and mostly -1 for gamma (``_scaling``).  These put L
back into the region and the bound.  A threshold may be a second *scale*, with *degrees* in place of units.  A *face* is
the included end of a range, and is left out if the step behaves differently there.  The *letters* of a bound are its
constants, such as the start D and the noise sigma2.

``statement_of`` reads a certificate back.  ``formula`` and ``expression`` convert between SymPy and its text.
"""

import itertools
import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from functools import cache
from typing import NamedTuple, cast

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.region import parameters_of, scale_of
from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, is_shown
from verify_rates.proofs_check._checker.formats import migrated
from verify_rates.proofs_check._checker.steps.operators import SQUARED_NOISE
from verify_rates.proofs_check._checker.steps.problem import ASSUMPTIONS, ERRORS
from verify_rates.proofs_check._checker.steps.units import OF_LENGTHS, Units
from verify_rates.proofs_check._checker.theorems import units_of_bound
from verify_rates.proofs_check._writers import fields as _rate_fields
from verify_rates.proofs_check._writers.fields import Data, Measure
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers._operators.builtin_operators import Polar
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    DOWNLINK_CONSTANTS,
    STEP_SIZE,
    Parameter,
    Range,
    RateStatement,
    substituted,
    symbol,
)
from verify_rates.theory._lyapunov.rounds.round_question import rate_question
from verify_rates.theory._lyapunov.rounds.shrunk_messages import method_named
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._symbolic.vectors.algebra import exact
from verify_rates.theory._worst_case.question import WorstCaseQuestion

L = symbol("L")
ENDS = {  # the low end and whether it is included; the same of the high end
    Range.SHARE: (0, False, 1, True),
    Range.COMPLEMENT: (0, True, 1, False),
    Range.ODDS: (0, True, None, False),
    Range.RECIPROCAL: (1, True, None, False),
}
NUMBER = r"[-0-9/]+|\(.*"  # as the search prints a fraction, or a quotient of polynomials
OF_THE_PROBLEM = {"mu": 1, "n": 0} | {name: row.unit for name, row in ASSUMPTIONS.items() if not row.is_error}  # units
OF_LINKS = ("mixing", "downlink", "consensus")  # further formulas, in lists and fields
SCALE = ("L_above", "L_below", "length_above", "length_below")
UNITS = (0, -1, 1)  # that are tried for a parameter of a method
SOME_WORKERS = 4
SOME_VARIABLE = sp.Rational(1, 4)  # at which a question is asked, before functions take the place of its numbers


class Unscaled(Unsupported):
    """No units of the parameters make the step and the measure scale with L."""


def variable(number: int) -> str:
    """The name of a variable, as the search prints it.  Number 0 is that of the step size."""
    return f"u{number}"


def expression(formula: str, values: Mapping[str, sp.Expr]) -> sp.Expr:
    """A formula of a certificate, in SymPy."""
    return sp.S.One * value_of(formula, values)


def formula(value: sp.Expr) -> str:
    """The other way round.  Each term is factored, and a sum begins with a positive term.

    >>> formula(-1 + symbol("a") / (symbol("b") - 1) ** 3 / -2)
    'a/(2*(1 - b)^3) - 1'
    """
    terms = sorted(map(_product, sp.Add.make_args(sp.S.One * value)), key=lambda term: (term[0] == "-", len(term)))
    return " + ".join(terms).replace("+ -", "- ")


def _product(term: sp.Expr) -> str:
    number, factors = sp.S.One, []
    for base, power in (part.as_base_exp() for part in sp.Mul.make_args(sp.factor(term))):
        sign = -1 if base.is_Add and base.as_coeff_Add()[0] < 0 else 1
        number *= base**power if base.is_Rational else sp.Integer(sign) ** power
        if not base.is_Rational:
            text = f"({formula(sign * base)})" if base.is_Add else str(base)
            factors.append((power > 0, text if abs(power) == 1 else f"{text}^{abs(power)}"))
    top, bottom = (
        [str(whole)] * (whole != 1) + [text for is_above, text in factors if is_above == side]
        for whole, side in ((abs(number.p), True), (number.q, False))
    )
    divisor = f"/({'*'.join(bottom)})" if len(bottom) > 1 else "".join(f"/{one}" for one in bottom)
    return "-" * bool(number < 0) + ("*".join(top) or "1") + divisor


def without_roots(statement: RateStatement) -> RateStatement:
    """A formula has no roots, so a parameter that needs one gives way to its variable."""
    roots = {one.name: Parameter(f"root_{one.name}") for one in statement.parameters if one.root}
    values = {one.name: one.value(roots[one.name].symbol) for one in statement.parameters if one.root}

    def written(value: sp.Expr) -> sp.Expr:
        return tuple(map(written, value)) if isinstance(value, tuple) else substituted(value, values)

    return replace(
        statement,
        parameters=tuple(roots.get(one.name, one) for one in statement.parameters),
        values={name: written(value) for name, value in statement.values.items()},
        limits=written(statement.limits),
        factor=written(statement.factor),
        start={letter: written(term) for letter, term in statement.start.items()},
        floor={letter: written(term) for letter, term in statement.floor.items()},
    )


def _in_parameters(chart: Chart) -> Callable[[object], object]:
    """A function that writes the texts of the search in the parameters."""
    values = {variable(k): one.variable for k, one in enumerate(chart.parameters, 1)}
    values[variable(0)] = symbol(STEP_SIZE) / expression(str(chart.limit), values)

    @cache
    def written(text: str) -> str:
        return formula(sp.cancel(expression(text, values)))

    def walk(data: object) -> object:
        if isinstance(data, dict):
            return {name: walk(part) for name, part in data.items()}
        if isinstance(data, list):
            return list(map(walk, data))
        return written(data) if isinstance(data, str) and re.fullmatch(NUMBER, data) else data

    return walk


def _for_every_L(chart: Chart, units: Mapping[str, int], degrees: Mapping[str, int]) -> Chart:
    """The method gets its parameters at any L, so a step that compares gamma with a number is noticed.

    L is the quotient of two more parameters, and so is the size of lengths if there is a second scale.
    """
    statement = chart.statement
    more = tuple(map(Parameter, SCALE if degrees else SCALE[:2]))
    L_above, L_below, above, below = map(symbol, SCALE)
    sizes = {
        name: (L_above / L_below) ** unit * (above / below) ** degrees.get(name, 0) for name, unit in units.items()
    }
    scaled = {one.name: one.symbol * sizes[one.name] for one in chart.parameters}
    hyper = {
        name: substituted(v, scaled) for name, v in statement.values.items() if name in chart.question.hyper._fields
    }
    limits = tuple(limit * sizes[STEP_SIZE] for limit in statement.limits)
    values = {**statement.values, **hyper}
    return Chart(replace(statement, parameters=(*statement.parameters, *more), values=values, limits=limits))


def _faces_left_out(chart: Chart) -> set[str]:
    """The parameters at whose included end the step goes another way, as it may for ``beta == 0``."""
    names = list(map(variable, range(chart.variable_count)))
    owners = [STEP_SIZE, *(parameter.name for parameter in chart.parameters)]
    tested = list(map(str, chart.branch_conditions()))
    with_faces = [k for k, owner in enumerate(owners) if owner not in (*SCALE, chart.statement.scale)]
    for count in range(len(with_faces) + 1):
        for faces in itertools.combinations(with_faces, count):
            box = Box([Ends(False, k not in faces) for k in range(chart.variable_count)])
            with suppress(Refused):
                values = [value_of(text, dict(zip(names, box.variables, strict=True))) for text in tested]
                if all(is_shown(value, strictly=True) or is_shown(-value, strictly=True) for value in values):
                    return {owners[k] for k in faces}
    raise Unsupported("a theorem for all parameters, if the step compares one with a number inside its range")


def _traced(chart: Chart) -> Data:
    """The method and its problems, at L = 1."""
    scripted = chart.round
    fields = _rate_fields._round(scripted)
    problem = fields["problem"] | {"L": "L", "mu": str(scripted.strong_convexity)}
    problem |= {name: name for name in ERRORS if problem.get(name) not in (None, "0")}
    if "consensus" in problem:  # it is that of a whole round
        problem["consensus"] = [problem["consensus"][0], "1"]
    if "d" in problem and not any(isinstance(operator, Polar) for operator, _ in scripted.operators):
        problem["d"] = "d"
    known = {"functions", "others", "L", "picked", "d", *OF_THE_PROBLEM, *OF_LINKS, *ERRORS}
    if unknown := [name for name in problem if name not in known]:
        raise Unsupported(f"a certificate for all parameters with {unknown[0]}")
    if problem["n"] == "any":
        raise Unsupported("a certificate for all parameters, if n is neither a parameter nor a number")
    fields["hyper"] = {name: str(exact(value)) for name, value in scripted.question.hyper._asdict().items()}
    fields["problem"] = problem
    if scripted.one_matrix:
        fields["one matrix"] = True
    if scripted.setting.summed is not None:
        fields |= {"summed": ["H", str(scripted.setting.summed)], "steps": []}
    fields = cast(Data, _in_parameters(chart)(fields))
    if "summed" in fields:
        own, H = chart.statement, Parameter("H", Range.RECIPROCAL)
        any_H = Chart(replace(own, parameters=(*own.parameters, H), values={**own.values, "H": H.symbol}))
        fields["steps"] = _in_parameters(any_H)([_rate_fields._script(one.script) for one in any_H.round.two_steps])
    named = chart.statement.question.statement
    about = {"method": str(named["method"]), "hyper": fields.pop("hyper"), "measure": named["measure"]}
    return {"about": about | _rate_fields._rewritten(chart.statement.question.method)} | fields


def _guesses(chart: Chart) -> Iterator[dict[str, int]]:
    """Units of the parameters.  Those of the problem have none, but for mu."""
    values = chart.statement.values
    hyper = {
        s.name for name in values.keys() & chart.question.hyper._fields for s in sp.Tuple(values[name]).free_symbols
    }
    of_mu = {s.name for s in sp.Tuple(values.get("mu", 0), values.get("pl", 0)).free_symbols}
    names = [parameter.name for parameter in chart.parameters]
    scale = chart.statement.scale
    choices = [(1,) if {name} in (of_mu, {scale}) else UNITS if name in hyper else (0,) for name in names]
    of_step = {STEP_SIZE: 0, scale: 1} if scale and scale not in names else {STEP_SIZE: -1}  # with a weight, a length
    for units in itertools.product(*choices):
        yield dict(zip(names, units, strict=True)) | of_step


def _with_threshold(statement: RateStatement) -> RateStatement:
    """Its scripts show where the threshold stands."""
    if statement.scale not in statement.question.hyper._fields:
        return statement
    threshold = Parameter(str(statement.scale))
    values = {**statement.values, threshold.name: threshold.symbol}
    return replace(statement, parameters=(*statement.parameters, threshold), values=values)


class _Scaling(NamedTuple):
    """The powers of L and of a length: in each parameter, and in the bound's multiple of each letter."""

    units: dict[str, int]
    of_bound: dict[str, int]
    degrees: dict[str, int]
    degrees_of_bound: dict[str, int]


def _scaling(chart: Chart, fields: Data) -> _Scaling:
    scale = chart.statement.scale
    named = fields | ({"scale": scale} if scale else {})
    for units in _guesses(chart):
        degrees = dict.fromkeys(units, 0) | {scale: 1, STEP_SIZE: 1 + units[STEP_SIZE]} if scale else {}
        with suppress(Refused):
            of_lengths = units_of_bound(named, Units(degrees, OF_LENGTHS)) if scale else {}
            return _Scaling(units, units_of_bound(named, Units(units)), degrees, of_lengths)
    raise Unscaled("a theorem for all L, if the step or the measure does not scale with L")


def units_of(statement: RateStatement) -> dict[str, int]:
    """The power of L in the bound's multiple of each letter.  Unsupported unless the step scales with L."""
    chart = Chart(_with_threshold(without_roots(statement)))
    return _scaling(chart, _traced(chart)).of_bound


def stated(statement: RateStatement) -> Data:
    """The fields that say what is proved.  Unsupported for what a certificate cannot state."""
    statement = without_roots(statement)
    step_size = statement.values.get(STEP_SIZE, getattr(statement.question.hyper, STEP_SIZE, 1))
    chart = Chart(_with_threshold(replace(statement, limits=statement.limits or (sp.S.One * step_size,))))
    fields = _traced(chart)
    units, of_bound, degrees, degrees_of_bound = _scaling(chart, fields)
    length = symbol(statement.scale) / L if statement.scale else sp.S.One

    def with_L(value: sp.Expr, unit: int, degree: int = 0) -> str:
        sizes = {name: L**own * length ** degrees.get(name, 0) for name, own in units.items()}
        scaled = substituted(value, {name: symbol(name) / size for name, size in sizes.items()})
        return formula(sp.Add(*(term * L**unit * length**degree for term in sp.Add.make_args(scaled))))

    def limit(value: sp.Expr, is_included: bool, name: str) -> list[str]:
        return ["<=" if is_included else "<", with_L(value, units[name], degrees.get(name, 0))]

    left_out = _faces_left_out(_for_every_L(chart, units, degrees))
    parameters: list[Data] = []
    for name, kind, _ in (one for one in chart.parameters if one.name != statement.scale):
        low, has_low, high, has_high = ENDS[kind]
        highs = [] if high is None else [limit(high, has_high and name not in left_out, name)]
        parameters.append({"name": name, "low": limit(low, has_low and name not in left_out, name), "highs": highs})
    highs = [limit(high, STEP_SIZE not in left_out, STEP_SIZE) for high in chart.statement.limits]
    parameters.append({"name": STEP_SIZE, "low": ["<", "0"] if statement.limits else highs[0], "highs": highs})
    symbols = {name: symbol(name) for name in units}
    for name, unit in OF_THE_PROBLEM.items():
        if unit and fields["problem"].get(name):
            fields["problem"][name] = with_L(expression(fields["problem"][name], symbols), unit)
    bound: Data = {"factor": with_L(statement.factor, 0)}
    for part, terms in (("start", statement.start), ("floor", statement.floor)):
        named = {_name_of(letter, statement, fields["problem"]): term for letter, term in terms.items()}
        assumed = (name for name in named if name in of_bound)
        bound[part] = {name: with_L(named[name], of_bound[name], degrees_of_bound.get(name, 0)) for name in assumed}
    if statement.scale:
        fields["scale"] = {"name": statement.scale, "degrees": {STEP_SIZE: degrees[STEP_SIZE]}}
    parameters = [parameter | {"unit": units[parameter["name"]]} for parameter in parameters]
    return fields | {"parameters": parameters, "lag": statement.lag, "take": str(statement.take), "bound": bound}


def _name_of(letter: Letter, statement: RateStatement, problem: Data) -> str:
    """The search has one letter for all constants of operators."""
    if letter is not Letter.UNIT:
        return str(letter)
    if statement.scale in statement.question.hyper._fields:
        return SQUARED_NOISE
    return "d" if problem.get("d") == "d" else "1"


def statement_of(certificate: Data, method: str | Method | None, measure: Measure | None) -> RateStatement:
    """What an accepted certificate says about the method that it names, at L = 1."""
    certificate = migrated(certificate)
    *others, step_size = parameters_of(certificate["parameters"]).values()
    symbols = {one.name: symbol(one.name) for one in (*others, step_size)}
    scales = list(scale_of(certificate))
    symbols |= dict.fromkeys(("L", *scales), sp.S.One)
    letters = {str(letter): letter for letter in Letter} | dict.fromkeys(("1", "d", SQUARED_NOISE), Letter.UNIT)

    def read(text: str) -> sp.Expr:
        return expression(text, symbols)

    parameters = []
    for name, _, low, highs in others:
        if not highs:
            parameters.append(Parameter(name, Range.RECIPROCAL if read(low.formula) else Range.ODDS))
        else:
            parameters.append(Parameter(name, Range.SHARE if highs[0].is_included else Range.COMPLEMENT))
    about, problem, bound = certificate["about"], certificate["problem"], certificate["bound"]
    texts = {name: problem[name] for name in OF_THE_PROBLEM if problem.get(name) is not None} | about["hyper"]
    texts.pop("stale", None)  # it is the method's tau
    downlink = problem.get("downlink", {})
    texts |= {name: downlink[field] for name, field in DOWNLINK_CONSTANTS.items() if field in downlink}
    if "consensus" in problem:
        texts["consensus"], _ = problem["consensus"]
    values = {name: read(text) for name, text in texts.items()}
    if problem["mixing"]:
        values["mixing"] = tuple(map(read, problem["mixing"]))
    limits = tuple(read(high.formula) for high in step_size.highs)
    assumed: Data = {name: int(problem[name] == name) for name in ERRORS if problem.get(name) is not None}
    assumed |= {"functions": problem["functions"], "measure": measure or about["measure"]}
    if terms := problem.get("others"):
        assumed["functions"] = {"f": problem["functions"]} | {term["name"]: "convex" for term in terms}
    assumed |= dict.fromkeys(problem.get("picked", ()), "any")
    if "d" in problem:
        assumed["d"] = 1 if problem["d"] == "d" else int(problem["d"])
    if "n" in about["hyper"]:  # a theorem then has one worker
        assumed["n"] = 1
    question = question_for(method_named(about, method), assumed, values | {STEP_SIZE: limits[0]}, parameters)
    if "summed" in certificate:
        question, values["summed"] = question.assuming(summed=Fraction(1)), read(certificate["summed"][1])
    elif question.setting.consensus:
        window = max(1, len(certificate["steps"]) // question.steps)
        question = replace(question, steps=window * question.steps).assuming(window=window)
    return RateStatement(
        question,
        take=Take(certificate["take"]),
        parameters=tuple(parameters),
        values={name: value for name, value in varying(values).items() if name != STEP_SIZE},
        limits=limits,
        factor=read(bound["factor"]),
        start={letters[name]: read(text) for name, text in bound["start"].items()},
        floor={letters[name]: read(text) for name, text in bound["floor"].items()},
        lag=certificate["lag"],
        one_matrix="one matrix" in certificate,
        scale=next(iter(scales), None),
    )


def varying(values: Mapping[str, sp.Expr]) -> dict[str, sp.Expr]:
    """The values that are no numbers, and the step size.  A statement's question holds the others."""
    return {name: value for name, value in values.items() if sp.Tuple(value).free_symbols or name == STEP_SIZE}


def question_for(
    method: str | Method, assumed: Mapping[str, object], values: Mapping[str, sp.Expr], parameters: Sequence[Parameter]
) -> WorstCaseQuestion:
    """A statement's question: the values of the method's and the problem's numbers, at some point of the region.

    What ``assumed`` does not name is not assumed, although ``rate`` would take a shared minimiser.
    """
    point = {one.name: one.value(SOME_VARIABLE) for one in parameters}
    point[STEP_SIZE] = substituted(values[STEP_SIZE], point)

    def number(value: sp.Expr) -> object:
        if isinstance(value, tuple):
            return tuple(map(number, value))
        exact = substituted(value, point)
        return int(exact) if exact.is_Integer else Fraction(int(exact.p), int(exact.q))

    hyper = {name: number(value) for name, value in values.items()}
    if "tau" in values and values["tau"].free_symbols:
        hyper["tau"] = math.ceil(cast(Fraction, hyper["tau"]))
    of_problem = hyper.keys() - get_method(method).hyper._fields
    if STEP_SIZE in of_problem:  # the method's own step size follows it
        del hyper[STEP_SIZE]
    names = (*OF_THE_PROBLEM, *DOWNLINK_CONSTANTS, "mixing", "consensus")
    problem = {"zeta2_star": None, **assumed, **{name: hyper.pop(name) for name in names if name in of_problem}}
    if values["n"].free_symbols and "sampled" in problem:
        share = substituted(values["sampled"] / values["n"], point)
        multiple = SOME_WORKERS if values["sampled"].free_symbols else int(values["sampled"])
        problem |= {"sampled": multiple * int(share.p), "n": multiple * int(share.q)}
    elif values["n"].free_symbols:
        problem["n"] = SOME_WORKERS
    compressor = {name: problem.pop(name) for name in ("delta", "omega", "Delta2") if name in problem} or None
    if downlink := {field: problem.pop(name) for name, field in DOWNLINK_CONSTANTS.items() if name in problem}:
        return rate_question(method, hyper, problem | {"compressor": {"uplink": compressor, "downlink": downlink}})
    return rate_question(method, hyper, problem | {"compressor": compressor})
