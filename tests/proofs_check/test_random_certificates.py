"""Certificates of many random steps.  The checker derives independence itself, so it must refuse a forged past."""

import copy
import json
import shutil
import subprocess
import sys
from fractions import Fraction
from functools import cache

import pytest
from noisy_steps import own_method, then_a_shared_gradient

import verify_rates as vr
from verify_rates.proofs_check import checker, random_checker
from verify_rates.proofs_check._writers.certificates import Refused, check, confirm

NONCONVEX = {"functions": "smooth", "initial": "function_gap", "measure": "grad_norm", "take": "mean"}
LOCAL = {"gamma": 0.5, "H": 2}
QUESTIONS = {
    "local steps": ("local_sgd", LOCAL, {"sigma2": 1, "zeta2_star": 1}),
    "two runs": ("local_sgd", {"gamma": 0.5, "H": 4}, {"steps": 4, "sigma2": 10, "n": 100}),
    "one function": ("local_sgd", LOCAL, {"sigma2": 1, "zeta2_sup": 0}),
    "bounded gradients": ("local_sgd", LOCAL, {"sigma2": 1, "zeta2_sup": 1, "G2": 2, **NONCONVEX}),
    "late errors": ("dd_ef_sgd", {"gamma": 0.25, "tau": 1}, {"sigma2": 1, "compressor": {"delta": 0.5}}),
    "unbiased": ("diana", {"gamma": 0.5, "beta": 0.2}, {"compressor": {"omega": 4}, "zeta2_star": 0.1}),
    "gossip": ("d_psgd", {"gamma": 0.25}, {"sigma2": 1, "mixing": 0.5}),
    "a sum": (
        "proximal_gradient",
        {"gamma": 0.5},
        {"sigma2": 1, "functions": {"f": "smooth_strongly_convex", "h": "convex"}},
    ),
    "own coins": ("fedavg", {"gamma": 0.5, "p": 0.2}, {"zeta2_star": 1}),
    "shared coins": ("scaffnew", {"gamma": 0.5, "p": 0.5}, {"zeta2_star": 1, "measure": "distance", "mu": 0.1}),
    "samples": ("gd", {"gamma": 0.5}, {"sampled": 2, "sigma2": 1, "zeta2_star": 1}),
    "a finite sum": ("gd", {"gamma": 0.5}, {"sampled": 1, "n": "any", "zeta2_star": 1}),
}


@cache
def certified(name):
    method, hyper, problem = QUESTIONS[name]
    return json.loads(json.dumps(vr.certify(method, hyper, **{"steps": 3, "n": 4} | problem)))


@pytest.mark.slow
@pytest.mark.parametrize("name", QUESTIONS)
def test_a_certificate_proves_the_upper_end(name):
    assert "in expectation" in confirm(certified(name))


@pytest.mark.slow
@pytest.mark.parametrize("name", QUESTIONS)
def test_no_certificate_proves_less(name):
    method, hyper, problem = QUESTIONS[name]
    with pytest.raises(Refused):
        vr.certify(
            method, hyper, bound=Fraction(certified(name)["rate"]) * Fraction(95, 100), **{"steps": 3, "n": 4} | problem
        )


def test_the_checker_knows_what_was_counted_from_a_mean():
    """An explicit run reaches 2.  With the last gradient taken for local, 1.457 would follow."""
    asked = {"steps": 1, "n": 2, "sigma2": 1, "zeta2_sup": 0, "initial": "none", "measure": "consensus_error"}
    asked |= {"functions": {"f": "smooth", "h": "smooth"}}
    assert check(vr.certify(own_method(then_a_shared_gradient), {}, bound=2, **asked))
    with pytest.raises(Refused):
        vr.certify(own_method(then_a_shared_gradient), {}, bound=Fraction(199, 100), **asked)


@pytest.mark.slow
def test_the_sentence_names_every_assumption():
    sentence = confirm(certified("bounded gradients"))
    assert "noise of variance 1, all workers drawing independently given the past" in sentence
    assert "mean |grad f_i(x) - grad f(x)|^2 <= 1 for every x" in sentence
    assert "mean |grad f_i|^2 <= 2 at the points of the run" in sentence


def gradient_before_its_noise(made):
    order = made["expectation"]["order"]
    k = order.index(["draw", 0])
    order[k], order[k + 1] = order[k + 1], order[k]


def point_left_out(made):
    made["expectation"]["order"].pop()


def points_exchanged(made):
    order = made["expectation"]["order"]
    i, j = order.index(["point", 3]), order.index(["point", 4])
    order[i], order[j] = order[j], order[i]


def gradient_called_noise(made):
    made["expectation"]["draws"][1]["z"] = made["points"][2]["g"]


def noise_used_twice(made):
    draws = made["expectation"]["draws"]
    draws[1]["z"] = draws[0]["z"]


def noise_for_all(made):
    made["expectation"]["draws"][0]["z"][1] = []


def fewer_workers(made):
    made["workers"][0]["n"] = "3"


def any_number_of_workers(made):
    made["workers"][0]["n"] = "any"


def more_noise(made):
    made["sigma2"] = "101/100"


def workers_compared(made):
    made["multipliers"].append(["across", 2, 2, 3, "1"])


def gradients_bounded(made):
    made["multipliers"].append(["gradient", 1, "1"])


def older_format(made):
    made["format"] = checker.FORMAT


def order_of_texts(made):
    made["expectation"]["order"][0] = ["point", "0"]


@pytest.mark.parametrize(
    ("forge", "reason"),
    [
        (gradient_before_its_noise, "a draw must be one new unknown"),
        (point_left_out, "must name every point"),
        (points_exchanged, "one new unknown"),
        (gradient_called_noise, "a draw must be one new unknown"),
        (noise_used_twice, "a draw must be one new unknown"),
        (noise_for_all, "every worker draws for itself"),
        (fewer_workers, "not positive semidefinite"),
        (any_number_of_workers, "need their number"),
        (more_noise, "more than the rate"),
        (workers_compared, "need not have the same function"),
        (gradients_bounded, "has no G2"),
        (older_format, "exactly the fields"),
        (order_of_texts, "malformed"),
    ],
)
def test_a_forged_certificate_is_refused(forge, reason):
    made = copy.deepcopy(certified("local steps"))
    forge(made)
    with pytest.raises(Refused, match=reason):
        check(made | {"sha256": checker.seal(made)})


@pytest.mark.slow
def test_the_checker_needs_only_the_other_checker(tmp_path):
    folder = tmp_path / "verify_rates" / "proofs_check"
    folder.mkdir(parents=True)
    for module in (checker, random_checker):
        shutil.copy(module.__file__, folder)
    (tmp_path / "proof.json").write_text(json.dumps(certified("two runs")))
    command = [sys.executable, "-E", "-S", "-m", random_checker.__name__, "proof.json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.startswith("accepted: function_gap <=")


def test_lean_says_that_it_takes_one_random_step():
    with pytest.raises(vr.Unsupported, match="several random steps"):
        vr.prove("gd", {"gamma": 1}, steps=2, n=1, sigma2=1)
