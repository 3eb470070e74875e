"""The checker of theorems for all parameters, on a proof that is written by hand and on its parts."""

import copy
import random
import re
import subprocess
import sys
from fractions import Fraction

import pytest

from verify_rates.proofs_check._checker.algebra import polynomials
from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.matrices import is_shown_semidefinite
from verify_rates.proofs_check._checker.algebra.region import Piece, covers, parameters_of, piece_of
from verify_rates.proofs_check._checker.algebra.scalars import OPEN, Box, Ends, is_shown
from verify_rates.proofs_check._checker.check import check_rate, unproved
from verify_rates.proofs_check._checker.formats import FORMAT
from verify_rates.proofs_check._checker.steps.problem import ASSUMPTIONS, Problem
from verify_rates.proofs_check.checker import Refused, seal, semidefinite

DISTANCE = [[[0, "-1"], [1, "1"]], []]
BINDINGS = [["reciprocal", "n", "v"], ["from below", "mu", "m", "1"], ["from below", "gamma", "t", "1"]]
SGD = {
    "format": FORMAT,
    "about": {"method": "gd", "hyper": {"gamma": "gamma"}, "measure": "distance"},
    "parameters": [
        {"name": "n", "unit": 0, "low": ["<=", "1"], "highs": []},
        {"name": "mu", "unit": 1, "low": ["<", "0"], "highs": [["<=", "L"]]},
        {"name": "gamma", "unit": -1, "low": ["<", "0"], "highs": [["<=", "1/L"]]},
    ],
    "problem": {"functions": "smooth_strongly_convex", "L": "L", "mu": "mu", "n": "n", "sigma2": "sigma2"}
    | dict.fromkeys(("delta", "omega", "mixing", "zeta2_star", "zeta2_sup", "G2", "Delta2")),
    "start": [1],
    "steps": [{"calls": [["grad", [[[1, "1"]], []]]], "vectors": [[[[1, "1"], [2, "-gamma"]], []]], "forms": []}],
    "measure": {"calls": [], "vectors": [], "forms": [{"values": [], "squares": [["1", DISTANCE]]}]},
    "lag": 0,
    "take": "last",
    "bound": {"factor": "1 - gamma*mu", "start": {"D": "1"}, "floor": {"sigma2": "gamma/(mu*n)"}},
    "pieces": [
        {
            "steps": BINDINGS,
            "spans": [[], []],
            "features": {"calls": [], "vectors": [DISTANCE], "forms": []},
            "functions": [{"factor": "1 - gamma*mu", "products": [[0, 0, "1"]], "values": []}],
            "multipliers": {
                "above": [],
                "start": [[["initial", "1"]]],
                "descent": [[["strong", 0, 1, "2*gamma"], ["pair", 1, 0, "2*gamma"], ["noise", 0, "gamma^2/n"]]],
            },
            "bases": [],
        }
    ],
}


def edited(*changes):
    """The certificate with other values at these paths, and sealed again."""
    certificate = copy.deepcopy(SGD)
    for *path, last, value in changes:
        part = certificate
        for key in path:
            part = part[key]
        part[last] = copy.deepcopy(value)
    return certificate | {"sha256": seal(certificate)}


def in_pieces(*cuts):
    return ("pieces", [SGD["pieces"][0] | {"steps": [*BINDINGS, *cut]} for cut in cuts])


def test_the_textbook_proof_of_sgd_is_accepted():
    assert check_rate(edited()) == (
        "for all L > 0, 1 <= n, 0 < mu <= L, 0 < gamma <= 1/L: E distance <= (1 - gamma*mu)^k (D) + (gamma/(mu*n)) "
        "sigma2 after k steps, for every k >= 0, of the method written in it, called gd; D = |x_0 - x*|^2; "
        "for n workers with L-smooth mu-strongly convex functions, "
        "where given the past, the noise of a gradient has mean 0 and E||noise||^2 <= sigma2; "
        "given all earlier calls, random draws are independent across workers; "
        "a worker's distribution may depend only on the step, "
        "on that worker's earlier draws, and on the points of these draws and of this one"
    )


@pytest.mark.parametrize(
    "change",
    [
        ("bound", "factor", "1 - gamma*mu/2"),
        ("bound", "start", "sigma2", "-gamma/(mu*n)"),
        ("parameters", 2, "highs", [["<=", "2/L"], ["<", "1/(L*n)"]]),
        in_pieces([["smaller", "t", "m"]], [["smaller", "m", "t"], ["square", "v"]]),
        in_pieces([["below", "t", "1/3"]], [["above", "t", "1/3"], ["flip", "t"]]),
    ],
)
def test_what_follows_from_the_proof_is_accepted(change):
    assert check_rate(edited(change))


DESCENT = ("pieces", 0, "multipliers", "descent", 0)
LONGER = ("parameters", 2, "highs", 0, 1, "101/(100*L)")
TAMPERED = {
    "a longer step": ([LONGER], "does not reach the upper limit of gamma"),
    "a longer step in the piece too": ([LONGER, ("pieces", 0, "steps", 2, 3, "101/100")], "keep its sign"),
    "mu may be 0": ([("parameters", 1, "low", 0, "<=")], "denominator"),
    "fewer than one worker": ([("parameters", 0, "low", 1, "1/2")], "keep its sign"),
    "a faster factor": ([("bound", "factor", "1 - 1001*gamma*mu/1000")], "larger factor"),
    "a smaller start": ([("bound", "start", "D", "1 - gamma*mu/1000")], "multiples of D"),
    "a smaller floor": ([("bound", "floor", "sigma2", "gamma/(mu*n^2)")], "multiples of sigma2"),
    "no floor": ([("bound", "floor", {})], "multiples of sigma2"),
    "a negative term": ([("bound", "floor", "D", "-1/1000")], "multiples of D"),
    "a start too far below 0": ([("bound", "start", "sigma2", "-2*gamma/(mu*n)")], "multiples of sigma2"),
    "a negative start with a slower factor": (
        [("bound", "start", "sigma2", "-gamma/(mu*n)"), ("bound", "factor", "1 - gamma*mu/2")],
        "needs the factor of the proof",
    ),
    "a constant that is not assumed": ([("bound", "floor", "G2", "1/L^2")], "not assumed"),
    "a floor that is right for L = 1 alone": ([("bound", "floor", "sigma2", "gamma/(L*mu*n)")], "unit"),
    "a limit that is right for L = 1 alone": ([("parameters", 2, "highs", 0, 1, "1")], "unit"),
    "a limit that uses itself": ([("parameters", 2, "highs", 0, 1, "gamma")], "cannot use gamma"),
    "a step size without a unit": (
        [("parameters", 2, "unit", 0), ("parameters", 2, "highs", 0, 1, "1"), ("bound", "factor", "1 - gamma*mu/L")],
        "does not scale",
    ),
    "less convexity": ([("problem", "mu", "mu/2")], "semidefinite"),
    "nonconvex functions": ([("problem", "functions", "smooth"), ("problem", "mu", "0")], "unit"),
    "nonconvex functions with a mu": ([("problem", "functions", "smooth")], "convex functions for a mu"),
    "a parameter that is called like an error": ([("parameters", 0, "name", "sigma2")], "name of its own"),
    "another L": ([("problem", "L", "2*L")], "L-smooth"),
    "a number for an error": ([("problem", "sigma2", "1")], "sigma2 is 'sigma2', '0' or null"),
    "a term with a constant": ([("problem", "others", [{"name": "h", "mu": "1", "L": None}])], "shared convex terms"),
    "the factor 1": ([("bound", "factor", "1"), ("pieces", 0, "functions", 0, "factor", "1")], "has no limit"),
    "a basis that leaves out a column": ([("pieces", 0, "bases", [[2, 0, {"columns": ["state"]}]])], "does not name"),
    "a basis that takes all time": (
        [("pieces", 0, "bases", [[2, 0, {"order": 100, "expand": [["t", 400], ["m", 400]]}]])],
        "too many terms",
    ),
    "one worker": ([("problem", "n", "1")], "semidefinite"),
    "no bound on the noise": ([("problem", "sigma2", None), ("bound", "floor", {})], "no sigma2"),
    "another step": ([("steps", 0, "vectors", 0, 0, 1, 1, "-2*gamma")], "semidefinite"),
    "a step in the variables of a piece": ([("steps", 0, "vectors", 0, 0, 1, 1, "-t")], "cannot use t"),
    "a step that leaves the spans": ([("steps", 0, "vectors", 0, 1, [[2, "-gamma"]])], "spans"),
    "another measure": ([("measure", "forms", 0, "squares", 0, 0, "2")], "semidefinite"),
    "a mean": ([("take", "mean")], "factor 1"),
    "less paid for noise": ([(*DESCENT, 2, 2, "gamma^2/n^2")], "semidefinite"),
    "a multiplier of both signs": ([(*DESCENT, 2, 2, "gamma^2*(2*v - 1)")], "keep its sign"),
    "a negative multiplier": ([(*DESCENT, 2, 2, "-gamma^2")], "negative"),
    "a pole inside": ([(*DESCENT, 2, 2, "gamma^2/(n*(2*t - 1)^2)")], "denominator"),
    "a pole on a face": ([(*DESCENT, 2, 2, "gamma^2/(n*(1 - t))")], "denominator"),
    "values left over": ([(*DESCENT, 1, 3, "3*gamma")], "left over"),
    "half a diagonal": ([in_pieces([["smaller", "t", "m"]])], "do not cover"),
    "a diagonal of one variable": ([in_pieces([["smaller", "t", "t"]])], "two variables"),
    "a gap": ([in_pieces([["below", "t", "1/3"]], [["above", "t", "1/2"]])], "do not cover"),
    "a parameter without a variable": ([("pieces", 0, "steps", BINDINGS[1:])], "every parameter"),
    "one variable for two": ([("pieces", 0, "steps", 2, 2, "m")], "name of its own"),
    "no piece": ([("pieces", [])], "pieces"),
    "a singular change of basis": (
        [("pieces", 0, "bases", [[2, 0, {"order": 2, "expand": [], "moves": [[[], [[0, [[1, "1"]]]]]]}]])],
        "not invertible",
    ),
    "a degree that is too low": (
        [("pieces", 0, "bases", [[2, 0, {"order": 2, "expand": [["t", 1]], "moves": []}]])],
        "stated degree",
    ),
    "rows that are left out": ([("pieces", 0, "bases", [[2, 0, {"order": 0, "expand": [], "moves": []}]])], "rows"),
    "a sentence as a name": ([("about", "method", "gd. Also, P = NP")], "plain names"),
    "code as a formula": ([("bound", "factor", "__import__('os')")], "a formula has"),
    "a huge power": ([("bound", "factor", "((2^64)^64)^64")], "too long"),
    "a high degree": ([("bound", "factor", "(n^64)^64")], "too high"),
    "a field of another type": ([("bound", "start", [])], "malformed"),
    "a further field": ([("remark", "proved")], "fields"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", TAMPERED)
def test_a_tampered_certificate_is_refused(name):
    changes, reason = TAMPERED[name]
    with pytest.raises(Refused, match=reason):
        check_rate(edited(*changes))


def assuming(name, text):
    """The statement of SGD with one more assumption, and with those that it needs."""
    nonconvex = [("problem", "functions", "smooth"), ("problem", "mu", "0"), ("bound", "start", {})] * (name == "pl")
    gain = [("problem", "gain", "2")] * (name == "fade")
    offset = [("problem", "zeta2_sup", "zeta2_sup")] * (name == "dissimilarity")
    return edited(*nonconvex, *gain, *offset, ("problem", name, text))


@pytest.mark.slow
def test_no_theorem_assumes_expected_smoothness():
    with pytest.raises(Refused, match="expected_smoothness is a number"):
        unproved(assuming("expected_smoothness", "L"))


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in ASSUMPTIONS if name != "expected_smoothness"])
def test_every_assumption_is_said_and_has_its_range_and_its_unit(name):
    row = ASSUMPTIONS[name]
    text = name if row.is_error else f"L^{row.unit}" if row.unit else "1"
    said = unproved(assuming(name, text))
    unsaid = unproved(assuming(name, None) | {"bound": {"factor": "1", "start": {}, "floor": {}}})
    assert said.problem[name] == text
    assert any(text in clause for clause in set(said.assumptions) - set(unsaid.assumptions))
    with pytest.raises(Refused, match="'0' or null" if row.is_error else re.escape(row.refusal)):
        Problem(assuming(name, f"-{text}")["problem"], {"L": Fraction(1), "mu": Fraction(1), "n": Fraction(2)})
    with pytest.raises(Refused, match=r"'0' or null|unit"):
        unproved(assuming(name, f"L*{text}"))


def test_a_broken_seal_and_another_statement_are_refused():
    with pytest.raises(Refused, match="sha256"):
        check_rate(edited() | {"lag": 1})
    with pytest.raises(Refused, match="it states method = gd, not ef_sgd"):
        check_rate(edited(), {"method": "ef_sgd"})


@pytest.mark.slow
def test_the_checker_needs_the_standard_library_alone():
    code = (
        "import sys, verify_rates.proofs_check._checker.check\n"
        "print(*(name for name in sys.modules if name.startswith(('numpy', 'flint', 'sympy', 'verify_rates.theory'))))"
    )
    assert not subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.strip()


# --- the parts ---


def test_formulas_on_a_box_agree_with_fractions():
    rng = random.Random(0)
    box = Box([OPEN, OPEN])
    point = {"a": Fraction(2, 7), "b": Fraction(5, 11)}
    divisors = ("a", "(1 - a)", "(1 + a*b)", "(a*b - 2)", "(1 - a^2)", "3", "(a + b)^2")

    def formula(depth):
        if not depth:
            return rng.choice(divisors)
        operator = rng.choice("+-*/")
        return f"({formula(depth - 1)} {operator} {formula(0 if operator == '/' else depth - 1)})"

    def at_point(terms):
        powers = ((polynomials.powers_of(key, 2), c) for key, c in dict(terms).items())
        return sum(c * point["a"] ** i * point["b"] ** j for (i, j), c in powers)

    for text in (formula(3) for _ in range(60)):
        value = box.lifted(value_of(text, dict(zip("ab", box.variables, strict=True))))
        number = Fraction(at_point(value.top)) / value.whole
        for factor, power in value.factors.items():
            number /= at_point(factor) ** power
        assert number == value_of(text, point), text


@pytest.mark.parametrize(
    ("text", "ends", "weakly", "strictly"),
    [
        ("a*b", Ends(False, True), True, True),
        ("a*b", Ends(True, False), True, False),
        ("1 - a*b", Ends(True, False), True, True),
        ("1 - a*b", Ends(False, True), True, False),
        ("a + b - 2*a*b", Ends(False, False), True, True),
        ("a + b - 2*a*b", Ends(True, False), True, False),
        ("(a - 1/2)^2 + 1/20", Ends(True, True), True, True),
        ("(a - 1/3)^2 - 1/1000000", Ends(False, False), False, False),
    ],
)
def test_signs_on_a_box(text, ends, weakly, strictly):
    value = value_of(text, dict(zip("ab", Box([ends, ends]).variables, strict=True)))
    assert (is_shown(value), is_shown(value, strictly=True)) == (weakly, strictly)


def test_the_elimination_in_whole_numbers_agrees_with_that_in_fractions():
    rng = random.Random(1)
    answers = set()
    for _ in range(300):
        vectors = [[rng.randint(-1, 1) for _ in range(3)] for _ in range(4)]
        signs = (1, 1, rng.choice((1, 0, -1)))
        matrix = [[sum(s * a * b for s, a, b in zip(signs, u, v, strict=True)) for v in vectors] for u in vectors]
        answer = polynomials.is_semidefinite([c for i, row in enumerate(matrix) for c in row[i:]], 4)
        assert answer == semidefinite([list(map(Fraction, row)) for row in matrix])
        answers.add(answer)
    assert answers == {True, False}


@pytest.mark.parametrize(("corner", "expected"), [("a^2", True), ("a^2*(1 - b/1000)", False)])
def test_a_change_of_basis_shows_a_singular_matrix(corner, expected):
    box = Box([OPEN, OPEN])
    variables = dict(zip("ab", box.variables, strict=True))
    matrix = [[value_of(text, variables) for text in row] for row in (["1", "a"], ["a", corner])]
    way = {"order": 2, "expand": [], "moves": [[[], [[0, [[0, "1"], [1, "-a"]]]]]]}
    assert not is_shown_semidefinite(matrix, None, Piece(box, variables, {}))
    assert is_shown_semidefinite(matrix, way, Piece(box, variables, {})) == expected


def test_cuts_keep_the_faces_that_they_make():
    parameters = parameters_of([{"name": "p", "unit": 0, "low": ["<", "0"], "highs": [["<", "1"]]}])
    binding = ("from below", "p", "v", "1")
    assert piece_of(parameters, [binding]).box.ends == (OPEN,)
    assert piece_of(parameters, [binding, ("below", "v", "1/2")]).box.ends == (Ends(False, True),)
    assert piece_of(parameters, [binding, ("above", "v", "1/2"), ("flip", "v")]).box.ends == (Ends(False, True),)
    assert not covers([[binding, ("below", "v", "1/2")], [("from above", "p", "v", "1"), ("above", "v", "1/2")]])
