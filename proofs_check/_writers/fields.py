"""The fields that all certificates of rates share: from a round and its proof to plain data, and back.

A *script* writes one step, or a measure, as oracle calls whose arguments are linear in the state and in earlier
answers.  A ``ScriptedRound`` has the scripts of all steps of a round.  ``_stated`` writes what is proved: the method,
the assumptions (``_problem``) and the scripts.  ``_function`` writes the weights of a Lyapunov function, and
``_multipliers`` those of the inequalities, after ``_as_relations`` has given them the checker's numbers and scales.
Fractions are stored as text.  ``_question`` reads a certificate back, so that its method can be traced again and
compared.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from decimal import ROUND_CEILING
from fractions import Fraction
from typing import Any, cast

from verify_rates.proofs_check._checker.steps.problem import ASSUMPTIONS, CONSTANTS, NAMING_FIELDS
from verify_rates.proofs_check._writers.adam_fields import squares_of
from verify_rates.proofs_check._writers.operators import problem_of, spec_of
from verify_rates.proofs_check.checker import RELATIONS, Refused, fraction
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.long_rounds.long_phases import PhasedRound
from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.rounds.fixed_point import RESIDUAL
from verify_rates.theory._lyapunov.rounds.round_question import rate_question
from verify_rates.theory._lyapunov.rounds.rounding import DIGITS
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.rounds.shrunk_messages import method_named
from verify_rates.theory._lyapunov.rounds.summed_round import summed_question
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.setting import Directed, Setting, Term
from verify_rates.theory._symbolic.scripts.classes import has_outside_functions, objective_of, relations_of, terms_of
from verify_rates.theory._symbolic.scripts.random_round import Name
from verify_rates.theory._symbolic.scripts.script import OWN, SAMPLES, Call, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import Coefficients, Vec, combination, exact
from verify_rates.theory._typeset.numbers import rounded
from verify_rates.theory._worst_case.question import WorstCaseQuestion

CONVEX = ("convex", "strongly_convex", "smooth_strongly_convex")  # further functions that mu and L describe
Data = dict[str, Any]  # a part of a certificate, as JSON has it
Measure = str | Callable[..., object]


class NoCertificate(Refused):
    """No format can state this proof, so the checker was not asked."""


def _question(certificate: Data, method: str | Method | None, measure: Measure | None) -> WorstCaseQuestion:
    """The question that a certificate names."""
    about = certificate["about"]
    hyper = {name: _number(value) for name, value in about["hyper"].items()}
    stated = dict(certificate["problem"])
    downlink = stated.pop("downlink", None)
    directed = stated.pop("directed", None)
    stated.pop("operators", None)
    stated.pop("tau", None)
    stated.pop("stale", None)
    if "norm" in stated:
        stated["norm"], _ = stated["norm"]
    problem = {name: _number(value) for name, value in stated.items() if name not in NAMING_FIELDS}
    constants = {name: problem.pop(name) for name in ("delta", "omega", "Delta2")}
    problem["compressor"] = {name: c for name, c in constants.items() if c is not None} or None
    if downlink:
        of_server = {name: _number(value) for name, value in downlink.items()}
        problem["compressor"] = {"uplink": problem["compressor"], "downlink": of_server}
    if directed:
        problem["directed"] = Directed(**{name: (fraction(a), fraction(b)) for name, (a, b) in directed.items()})
    problem.pop("picked", None)
    problem |= dict.fromkeys(stated.get("picked", ()), "any")
    is_residual = "of the move" in certificate
    if not is_residual:
        problem["measure"] = measure or about["measure"]
    others = {other["name"]: _term(other) for other in certificate["problem"].get("others", [])}
    problem["functions"] = {certificate["problem"].get("name", "f"): problem["functions"], **others}
    if "objective" in stated:
        problem["objective"] = [list(cast(Data, problem["functions"]))[k] for k in stated["objective"]]
    question = rate_question(method_named(about, method), hyper, problem)
    question = summed_question(question, cast(int, hyper["H"])) if "summed" in certificate else question
    return replace(question, measure=RESIDUAL) if is_residual else question


def _term(other: Data) -> tuple[str, object, object]:
    """A further function, as the argument ``functions`` takes it."""
    name = "strongly_convex" if other["L"] is None else "smooth_strongly_convex"
    return other.get("class", name), _number(other["L"]), _number(other["mu"])


def _stated(scripted: ScriptedRound) -> Data:
    """The fields that say what is proved, apart from the numbers of the bound."""
    question = scripted.question
    hyper = {name: str(exact(value)) for name, value in question.hyper._asdict().items()}
    about = {"method": question.method.name, "hyper": hyper, "measure": question.statement["measure"]}
    about |= _rewritten(question.method)
    potentials = {"potentials": _script(scripted.potentials)} if scripted.keeps_sums else {}
    return {"about": about, **_round(scripted), **potentials, **squares_of(scripted.method, scripted.names)}


def _rewritten(method: Method) -> Data:
    return {Key.REWRITTEN: method._rewrite.to_dict()} if method._rewrite else {}


def _round(scripted: ScriptedRound) -> Data:
    """The problems and the scripts.  Their numbers may be fractions or functions."""
    fields: Data = {
        "problem": _problem(scripted.setting) | problem_of(scripted.operators, scripted.setting),
        "start": [int(name in scripted.method.start) for name in scripted.names],
        "measure": _script(scripted.measure),
    }
    steps = scripted.all_steps
    if isinstance(scripted, PhasedRound):
        head, local, count, tail = scripted.phases
        steps = [*head, local, *tail]
        fields["run"] = {"step": len(head), "count": count}
    if scripted.setting.summed is not None:
        steps = [branch.script for branch in scripted.two_steps]
        fields["summed"] = [str(scripted.question.hyper._asdict()["H"]), str(scripted.setting.summed)]
    fields["steps"] = list(map(_script, steps))
    if scripted.keeps_sums:
        fields["problem"]["tau"] = str(scripted.question.hyper._asdict()["tau"])
    if scripted.reads_stale:
        fields["problem"]["stale"] = str(scripted.question.hyper._asdict()["tau"])
    if scripted.initial:
        fields["initial"] = _script(scripted.initial)
    elif scripted.copies:
        fields["norm of x_0"] = True
    if scripted.measures_moves:
        fields["of the move"] = True
    if scripted.first_steps:
        fields["first"] = list(map(_script, scripted.first_steps))
    if len(scripted.first_outcomes) > 1:
        fields["first coins"] = [str(outcome.probability) for outcome in scripted.first_outcomes]
    if scripted.has_coins and scripted.setting.adversary:
        fields["choices"] = len(scripted.outcomes)
    elif scripted.has_coins:
        fields["coins"] = [str(outcome.probability) for outcome in scripted.outcomes]
    return fields


def _problem(setting: Setting) -> Data:
    own, *others = terms_of(setting)
    problem: Data = {"functions": own.functions.name, "n": str(setting.n or "any")}
    problem |= {name: _text(getattr(setting, name)) for name in CONSTANTS}
    problem |= {"L": str(own.L if own.functions.takes_L else 1), "mu": str(own.mu)}
    problem["mixing"] = None if setting.mixing is None else [str(end) for end in setting.mixing]
    if setting.weight_range:
        problem["weight_range"] = [str(end) for end in setting.weight_range]
    if setting.downlink:
        problem["downlink"] = {name: str(c) for name, c in setting.downlink._asdict().items() if c is not None}
    optional = {name: getattr(setting, name, None) for name in ASSUMPTIONS if name not in CONSTANTS}
    problem |= {name: str(value) for name, value in optional.items() if value}
    if setting.consensus:
        problem["consensus"] = [str(setting.consensus), str(setting.window)]
    if setting.directed:
        problem["directed"] = {name: list(map(str, pair)) for name, pair in setting.directed._asdict().items() if pair}
    if setting.adversary:
        problem["picked"] = ["delays"] * setting.any_delays + ["coins"] * setting.any_coins
    if setting.name != "f":
        problem["name"] = setting.name
    if others:
        problem["others"] = list(map(_other, others))
    if has_outside_functions(setting):
        problem["objective"] = objective_of(setting)
    return problem


def _other(term: Term) -> Data:
    name, functions, L, mu = term
    other = {"name": name, "mu": str(mu), "L": str(L) if functions.takes_L else None}
    return other if functions.name in CONVEX else other | {"class": functions.name}


def _as_relations(by_name: Mapping[Name, Fraction], setting: Setting) -> dict[Name, Fraction]:
    """The checker has the relations of a class in its own order and scale."""
    renamed: dict[Name, Fraction] = {}
    for name, multiplier in by_name.items():
        if name[0] in ("relation", "relation across"):
            kind, i, j, function, number = name
            own_number, scale = _checkers_relation(terms_of(setting)[int(function)], int(number))
            renamed[kind, i, j, own_number] = scale * multiplier
        else:
            renamed[name] = multiplier
    return renamed


def _checkers_relation(term: Term, number: int) -> tuple[int, Fraction]:
    """The relation of which ours is a multiple, and that multiple."""
    sign, _, moves, mixed, excesses, _ = relations_of(term)[number]
    ours = dict(enumerate([Fraction(sign), moves, mixed, excesses]))
    for k, relation in enumerate(RELATIONS.get(term.functions.name, lambda L, mu: [])(term.L, term.mu)):
        multiples = combination(ours, [dict(enumerate(map(Fraction, relation[:4])))])
        if multiples and multiples[0] > 0:
            return k, multiples[0]
    raise NoCertificate(f"the independent checker lacks an inequality of the class {term.functions.name}")


def _multipliers(by_name: Mapping[Name, Fraction]) -> list[list[int | str]]:
    return [[*name, str(multiplier)] for name, multiplier in by_name.items() if multiplier and name[0] != "spare"]


def _function(proof: Proof, number: int) -> Data:
    pairs = proof.program.pairs
    weights = proof.weights[number]
    return {
        "factor": str(proof.program.shape.factors[number]),
        "products": [[i, j, str(c)] for (i, j), c in zip(pairs, weights, strict=False) if c],
        "values": [str(c) for c in weights[len(pairs) :]],
    }


def _script(script: Script) -> Data:
    forms = [
        {"values": _combination(form.f), "squares": [[str(c), _vector(v)] for c, v in form.squares]}
        for form in script.forms
    ]
    return {"calls": list(map(_call, script.calls)), "vectors": list(map(_vector, script.vectors)), "forms": forms}


def _call(call: Call) -> list[object]:
    row: list[object] = [str(call.word), _vector(call.argument)]
    if call.operator:
        return [*row, spec_of(call.operator), list(map(_vector, call.more)), call.argument.shared]
    if stated := call.stated:
        squares = [[str(c), _vector(v)] for c, v in stated.squares(call.more)]
        values = [[str(c), function, _vector(x)] for c, function, x in stated.values(call.more)]
        return [*row, squares, values, "==" if stated.is_equation else "<=", str(stated.bound)]
    if call.word is Word.FREE_GRADIENT:
        return [str(Word.FREE), row[1]]
    if call.word is Word.HAS_GRADIENT:
        return [*row, call.function, _vector(call.more[0])]
    if call.word in (Word.PULL, Word.PUSH):
        return [*row, _vector(call.more[0] if call.more else Vec())]
    if call.word in SAMPLES:
        return [*row, str(call.p)]
    if call.word is Word.PROX:
        return [*row, call.function, str(call.step_size)]
    return row if call.function == OWN and call.word is not Word.VALUE else [*row, call.function]


def _vector(v: Vec) -> list[list[list[int | str]]]:
    return [_combination(v.mean), _combination(v.dev)]


def _combination(coefficients: Coefficients) -> list[list[int | str]]:
    return [[k, str(c)] for k, c in sorted(coefficients.items())]


def _text(number: Fraction | None) -> str | None:
    return None if number is None else str(number)


def _rounded_up(number: float) -> str:
    return str(rounded(number, DIGITS, ROUND_CEILING))


def _number(text: str | list[str] | None) -> object:
    """Fractions from text, and whole ones as int.  Names stay as they are."""
    if isinstance(text, list):
        return [_number(item) for item in text]
    if text is None or text[:1].isalpha():
        return text
    number = fraction(text)
    return int(number) if number.denominator == 1 else number
