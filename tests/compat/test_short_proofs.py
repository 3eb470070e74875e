"""The retired short proofs, which released programs may still call, prove what they print."""

from dataclasses import replace
from fractions import Fraction
from functools import cache

import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._typeset.text import Latex
from verify_rates.theory.lyapunov.readable.shorten import FLOOR_LOSS, PROGRESS_LOSS, START_LOSS, shortened
from verify_rates.theory.lyapunov.readable.written import ShortProof, short_proof, theorem_with_proof

NOISE = {"sigma2": 1, "n": 3}
CASES = {
    "gd": ("gd", {"gamma": 1}, {"mu": 0.1}),
    "sgd": ("gd", {"gamma": 0.5}, {"mu": 0.1, **NOISE}),
    "feedback": ("ef_sgd", {"gamma": 0.1}, {"mu": 0.1, "compressor": {"delta": 0.5}, "factor": 0.99, **NOISE}),
    "nonconvex": ("local_sgd", {"gamma": 0.1, "H": 2}, {"functions": "smooth", "zeta2_sup": 0, **NOISE}),
}


@cache
def answer(name):
    method, hyper, problem = CASES[name]
    return vr.rate(method, hyper, **problem)


@cache
def short(name):
    return short_proof(answer(name).proof)


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_the_independent_checker_accepts_the_weights_and_the_bound(name):
    factor, constant, offset, floor, *_ = short(name).bound
    numbers = {"constant": constant, "offset": offset, "floor": floor}
    bound = {key: float(number) * (1 + 1e-12) for key, number in numbers.items()}
    assert certificate_of(replace(answer(name), proof=short(name).proof, **bound))["bound"]["factor"] == str(factor)


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_it_is_short_and_gives_up_no_more_than_it_says(name):
    before, after = answer(name).proof, short(name).proof
    assert max(len(identity.conditions) for identity in short(name).identities) <= 8
    assert 1 - after.factor >= (1 - PROGRESS_LOSS) * (1 - before.factor)
    assert after.floor <= (1 + FLOOR_LOSS) * before.floor
    assert after.start <= (1 + START_LOSS) * before.start


def test_without_time_the_whole_proof_is_printed():
    whole = ShortProof(shortened(answer("sgd").proof, seconds=0))
    assert whole.proof.factor == answer("sgd").proof.factor
    assert all(identity.holds for identity in whole.identities)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["sgd", "feedback", "nonconvex"])
def test_the_check_fails_on_any_broken_weight(name):
    descent = short(name).identities[-1]
    assert descent.holds
    for k, (weight, condition) in enumerate(descent.conditions):
        for broken in (weight / 2, -weight):
            conditions = [*descent.conditions[:k], (broken, condition), *descent.conditions[k + 1 :]]
            assert not replace(descent, conditions=conditions).holds
    for k, square in enumerate(descent.squares):
        for broken in (2 * square.weight, -square.weight):
            squares = [*descent.squares[:k], square._replace(weight=broken), *descent.squares[k + 1 :]]
            assert not replace(descent, squares=squares).holds


def test_nothing_is_printed_for_a_factor_that_is_too_good():
    proof = short("gd").proof
    program = replace(proof.program, shape=proof.program.shape._replace(factors=(Fraction(4, 5),)))
    with pytest.raises(vr.Unsupported, match="do not pass the check"):
        _ = ShortProof(replace(proof, program=program)).identities


@pytest.mark.slow
def test_the_text_states_the_relations_of_the_fields_that_it_uses():
    rate = vr.rate("scaffnew", {"gamma": 0.5, "p": 0.5}, mu=0.3, factor=0.9)
    assert r"&\bar{c} = 0" in Latex.of(theorem_with_proof(Statement(rate.statement), short_proof(rate.proof)))
