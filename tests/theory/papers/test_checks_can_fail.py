"""A check that never fails is no check: each identity and each count is refuted after one small
change of its formula or its model.

test_claims.py scales the bounds of the other claims.
"""

import ast
import inspect
import re
import signal
import sys
import time
from contextlib import suppress
from unittest import mock

import pytest
from waiting import HUNG

from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_runs.formula import check_formula, function_of
from verify_rates.theory.claims import Claim, claims, product
from verify_rates.theory.papers import adaptive_dfl, saef, zero_one_adam
from verify_rates.theory.protocols import _cluster, _sparse
from verify_rates.theory.protocols.evidence import IDENTITY_RTOL, Found

BY_HAND = (
    "copo.1",
    "loscar.5",
    "saef.4",
    "adaptive_dfl.1.repaired",
    "zero_one_adam.adam.repaired",
)  # below, and in their papers' tests
CHECKED = [i for i, c in claims().items() if c.check and c.expect == "holds" and i not in BY_HAND]
QUICK = ["zen.10", "zen.5", "decoupled_diloco.3.repaired", "saef.5", "co2.8"]
# A changed loop may be endless.  It is given up after some CPU seconds, plus a multiple of the unchanged check's time.
GRACE, SLOWER = 3, 5
AGAIN = 0.5  # the alarm repeats, since Python drops an exception that is raised during a garbage collection
SWAPPED = {
    ast.Add: ast.Sub,
    ast.Sub: ast.Add,
    ast.Mult: ast.Add,
    ast.Div: ast.Mult,
    ast.FloorDiv: ast.Mult,
    ast.Lt: ast.LtE,
    ast.Gt: ast.GtE,
}
MODELS = [_cluster.__name__, _sparse.__name__]


def body(function):
    (tree,) = ast.parse(inspect.getsource(function)).body
    tree.decorator_list = []
    return tree


def changeable(node, counting=False):
    """``(node, field, new value)`` for the operations, numbers and inequalities of formulas.

    What counts the violations stays.
    """
    match node:
        case ast.BinOp(op=op) if type(op) in SWAPPED and not counting:
            yield node, "op", SWAPPED[type(op)]()
        case ast.Name(id="min" | "max"):
            yield node, "id", {"min": "max", "max": "min"}[node.id]
    match node:
        case ast.BinOp(left=ast.Constant(int()) as number) | ast.BinOp(right=ast.Constant(int()) as number) if (
            not counting
        ):
            yield number, "value", number.value - 1
        case ast.Compare(ops=[ast.Lt() | ast.Gt() as op]):
            yield node, "ops", [SWAPPED[type(op)]()]
    match node:
        case ast.Compare():
            counting = False
        case ast.Call(func=func) if ast.unparse(func) != "Found.count":
            counting = False
        case ast.stmt():
            counting = ast.unparse(node).startswith(("wrong", "cases", "return Found.count"))
    for child in ast.iter_child_nodes(node):
        yield from changeable(child, counting)


def texts(text):
    """A formula with one term 10 % larger, or with one number larger by 1."""
    yield f"11/10*{text}"
    yield from (f"{text[: m.start()]}{int(m[0]) + 1}{text[m.end() :]}" for m in re.finditer(r"\b\d+\b", text))


def changes(module, name):
    """``(name in the module, its changed value)``: first the formulas that the check reads,
    then one place in its code.
    """
    names, functions = [name], {}
    for each in names:
        value = getattr(module, each, None)
        if inspect.isfunction(value) and value.__module__ in (module.__name__, *MODELS):
            functions[each] = value
            names += [
                k
                for k in dict.fromkeys(n.id for n in ast.walk(body(value)) if isinstance(n, ast.Name))
                if k not in names
            ]
        elif isinstance(value, str):
            yield from ((each, text) for text in texts(value))
        elif isinstance(value, dict):
            yield from ((each, {**value, k: text}) for k, v in value.items() if isinstance(v, str) for text in texts(v))
    for each, function in functions.items():
        for i in reversed(range(len(list(changeable(body(function)))))):
            setattr(*list(changeable(tree := body(function)))[i])
            exec(ast.unparse(tree), function.__globals__, made := {})
            yield each, made[each]


def refuted(claim, seconds=HUNG):
    def give_up(*_):
        raise TimeoutError

    usual = signal.signal(signal.SIGVTALRM, give_up)
    signal.setitimer(signal.ITIMER_VIRTUAL, seconds, AGAIN)
    try:
        return any(outcome(check_formula(claim, point)) is Verdict.REFUTED for point in claim.grid[::-1][:12])
    except Exception:  # a crash is no refutation
        return False
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, usual)


def can_fail(claim):
    check, first = function_of(claim.check), check_formula(claim, claim.grid[-1])
    if first.bound not in (0, IDENTITY_RTOL) or first.relation == "==":
        pytest.skip("it compares two numbers")
    began = time.process_time()
    refuted(claim)
    seconds = GRACE + SLOWER * (time.process_time() - began)
    module = sys.modules[check.__module__]
    for name, changed in changes(module, check.__name__):
        with mock.patch.object(module, name, changed):
            if refuted(claim, seconds):
                return True
    return False


@pytest.mark.thinned(11)
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize(
    "claim_id", [i if i in QUICK else pytest.param(i, marks=pytest.mark.exhaustive) for i in CHECKED]
)
def test_a_small_change_refutes(claim_id):
    assert can_fail(claims()[claim_id])


def test_statements_without_a_number_fail_on_another_model(monkeypatch):
    honest = zero_one_adam.trace
    monkeypatch.setattr(
        zero_one_adam, "trace", lambda name, on, hyper, *a, **k: honest(name, on, {**hyper, "new": 1}, *a, **k)
    )
    monkeypatch.setattr(adaptive_dfl, "SHARE", "a")
    assert refuted(claims()["zero_one_adam.adam.repaired"]) and refuted(claims()["adaptive_dfl.1.repaired"])


def test_the_bound_on_residuals_needs_its_constant(monkeypatch):
    monkeypatch.setattr(saef, "RESIDUAL", f"99/100*{saef.RESIDUAL}")
    assert refuted(claims()["saef.4"])


def twice(n):
    return 2 * n + 1


def repeats_its_formula(n):
    return Found.count(int(twice(n) != twice(n)), 1)


def test_a_check_that_repeats_its_formula_is_found_out():
    assert not can_fail(Claim("a.1", "A.", check=repeats_its_formula, grid=product(n=3), source="derived"))


def misses_the_first_alarm(n):
    end = time.process_time() + 10
    with suppress(TimeoutError):
        while time.process_time() < end:
            sum(range(10_000))
    while time.process_time() < end:
        sum(range(10_000))
    return Found.count(1, 1)


@pytest.mark.slow
def test_a_loop_is_given_up_even_if_the_first_alarm_is_lost():
    claim = Claim("a.2", "A.", check=misses_the_first_alarm, grid=product(n=3), source="derived")
    assert not refuted(claim, seconds=0.1)
