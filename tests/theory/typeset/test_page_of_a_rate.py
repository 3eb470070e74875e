"""The page of a rate: it fits, it has the terminal's numbers, and its proof is true as it is printed."""

import re
from dataclasses import replace
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest
from click.testing import CliRunner
from with_tex import compiled

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.proof_text import numbers
from verify_rates.theory._typeset.numbers import exactly, rounded
from verify_rates.theory._typeset.text import Display

NOISE = {"sigma2": 1, "n": 3}
DELAYED = {"mu": 0.1, "delta": 0.75, "zeta2_star": 1, "n": 3, "factor": 0.985}
CASES = {
    "sgd": ("gd", {"gamma": 0.5}, {"mu": 0.1, **NOISE}),
    "delayed": ("dd_ef_sgd", {"gamma": 0.1, "tau": 2}, DELAYED),
    "nonconvex": ("local_sgd", {"gamma": 0.1, "H": 2}, {"functions": "smooth", "zeta2_sup": 1, **NOISE}),
    "coin": ("scaffnew", {"gamma": 0.5, "p": 0.5}, {"mu": 0.3, "zeta2_star": 1, "factor": 0.8, **NOISE}),
    "long": ("local_sgd", {"gamma": 0.01, "H": 40}, {"mu": 0.1, "factor": 0.95, **NOISE}),
}


@cache
def answer(name):
    method, hyper, problem = CASES[name]
    return vr.rate(method, hyper, **problem)


def plain(latex):
    return re.sub(r" \\cdot 10\^\{(-?\d+)\}", r"e\1", latex)


def numbers_in(text):
    return set(re.findall(r"\d+\.\d+(?:e-?\d+)?", plain(text)))


def inequalities(page):
    """Each numbered row as the multiple of the start's size, and the constant."""
    costs = []
    for row in [block for block in page.blocks[1].blocks if isinstance(block, Display)][-1].rows:
        for part in plain(row).partition("&&")[0].split(r"\qquad"):
            side = part.partition(r"\le ")[2] or part
            start = re.search(r"([\d.e-]+)\\,(?:D|F_0)", side)
            rest = re.search(r"(?:^|\+ )(\d[\d.e-]*\d|[1-9])(?:[,.]? *$| \\ge)", side)
            costs.append([Fraction(number[1] if number else 0) for number in (start, rest)])
    return costs


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_the_theorem_has_the_numbers_of_the_terminal(name):
    inequality = [block for block in answer(name).latex().blocks[0].blocks if isinstance(block, Display)][-1]
    assert set(map(float, numbers_in(inequality.rows[0]))) == set(map(float, numbers_in(answer(name).inequality)))


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_the_theorem_follows_from_the_printed_inequalities(name):
    rate, page = answer(name), answer(name).latex()
    factors = [Fraction(q) for q in re.findall(r"\\rho'? = ([\d.]+)", page)]
    costs = inequalities(page)
    count = max(1, len(factors))
    (_, first), *second = costs[:count]
    (_, slack), *starts = costs[count:]
    constant, offset = map(sum, zip(*starts, strict=True))
    floor = first
    if factors:
        floor /= 1 - factors[0]
        for r, (_, cost) in zip(factors[1:], second, strict=True):
            floor = (cost + (factors[0] - r) * floor) / (1 - r)
        constant, offset = (number / factors[0] ** rate.first_round for number in (constant, offset))
    assert constant == pytest.approx(rate.constant, rel=2e-5)
    assert offset + slack + floor == pytest.approx(rate.offset + rate.floor, rel=2e-5)
    assert constant <= max(
        Fraction(n) for n in numbers_in(rate.inequality) if float(n) == pytest.approx(constant, 1e-4)
    )


def test_no_proof_is_printed_for_a_theorem_that_is_too_strong():
    with pytest.raises(vr.Unsupported, match="on one page"):
        replace(answer("sgd"), floor=0.999 * answer("sgd").floor).latex(proof=True)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["sgd", "nonconvex", "coin", "long"])
def test_the_printed_weights_prove_the_inequalities(name):
    proof, page = answer(name).proof, answer(name).latex()
    short = numbers.with_short_weights(proof)
    assert short.holds and r"\approx" not in page
    assert all(exactly(abs(weight)) in page for weight in short.weights[0] if abs(weight) not in (0, 1))
    assert not replace(proof, weights=[[rounded(c, 3) for c in proof.weights[0]], *proof.weights[1:]]).holds


@pytest.mark.slow
def test_weights_that_do_not_fit_one_page_are_not_rounded():
    page = answer("delayed").latex()
    assert "The matrices and the weights stand in the certificate" in page and r"\approx" not in page


@pytest.mark.slow
@pytest.mark.parametrize("name", ["delayed", "long"])
def test_it_is_one_page_without_long_numbers(name, tmp_path):
    page = answer(name).latex()
    log = compiled(page.document, tmp_path)
    assert "(1 page" in log
    assert "Overfull" not in log
    assert not re.search(r"[1-9]\d{10}", page)


@pytest.mark.slow
def test_a_splitting_names_its_proximal_points_and_defines_its_distance():
    functions = "f: smooth_strongly_convex(mu=0.5) + h: smooth_strongly_convex(L=2) + g: convex"
    page = vr.rate("davis_yin", {"gamma": 0.5}, functions=functions, n=1, factor=0.9).latex()
    assert r"$D = \|z^t - 0.5\,\nabla h(x^\star) - x^\star\|^2$ at $t = 0$" in page
    assert r"^t = \operatorname{prox}_{0.5\,h}(z^t)" in page
    assert "$h$ is $2$-smooth and convex" in page


TO_PYTHON = [
    (r"\\qquad|\\quad|&|\{\}", ""),
    (r"\\tfrac\{(\d+)\}\{(\d+)\}", r"(\1/\2)"),
    (r"\\,", "*"),
    (r"x\^\\star", "0"),
    (r"\\bar\{(\w)\}\^t", r"bar(\1)"),
    (r"\\hat\{(\w)\}_i\^t", r"hat(\1)"),
    (r"\^\{t-(\d)\}", r"\1"),
    (r"\^t", ""),
    (r"\\widehat\{\\nabla f_i\((\w)\)\}", r"hat(grad(\1))"),
    (r"\\nabla f_i\(0\)", "grad(0)"),
    (r"\\nabla f\((\w)\)", r"bar(grad(\1))"),
    (r"\\\|(.*?)\\\|\^2", r"dot(\1, \1)"),
    (r"\\langle (.*?)\\rangle", r"dot(\1)"),
    (r"\\overline\{(.*?)\}", r"\1"),
]


@pytest.mark.slow
def test_the_printed_functions_fall_on_a_run_that_is_written_by_hand():
    page = answer("delayed").latex(proof=True)
    program = re.sub(r"\n&\\q", r" \\q", plain("\n".join(page.blocks[1].blocks[1].rows)))
    for pattern, replacement in TO_PYTHON:
        program = re.sub(pattern, replacement, program)
    q, *faster = map(float, re.findall(r"\\rho'? = ([\d.]+)", page))
    descent, *_ = costs = [float(rest) for _, rest in inequalities(page)]

    curvatures, slopes = np.array([0.1, 0.4, 1.0]), np.array([1.0, -1.0, 0.0])
    words = {"bar": np.mean, "hat": lambda v: v - v.mean(), "dot": lambda u, v: np.mean(u * v)}
    words |= {"grad": lambda y: curvatures * y + slopes, "f": lambda y: curvatures.mean() * y * y / 2}
    rng = np.random.default_rng(0)
    x, e, queue, run = 30.0, np.zeros(3), [0.0, 0.0], []
    for _ in range(200):
        names = words | {"x": x, "e": e, "u2": queue[0], "u1": queue[1], "U": 0}
        exec(program, names)
        run.append((x * x, names["V"], names["U"]))
        p = e + words["grad"](x)
        c = p * rng.choice([0.5, 1.5], 3)
        x, e, queue = x - 0.1 * queue[0], p - c, [queue[1], c.mean()]
    distance, V, U = np.transpose(run)
    assert np.all(V[1:] <= q * V[:-1] + descent)
    assert np.all(distance[2:] <= (V + U)[:-2] + costs[1 + len(faster)])
    assert V[0] == pytest.approx(900 * float(inequalities(page)[2 + len(faster)][0]), rel=0.2)


class State(NamedTuple):
    x: vr.Shared
    v: vr.PerWorker
    q: vr.PerWorkerQueue


class Hyper(NamedTuple):
    gamma: float
    tau: int = 2
    rho: float = 0.5
    unused: float = 7.0


def late(s, w, h, t):
    q, arrived = vr.delay(w, s.q, vr.compress(w, vr.grad(w, s.x)))
    return State(s.x - h.gamma * vr.mean(w, s.v + arrived), h.rho * s.v, q)


@pytest.mark.slow
def test_a_first_round_that_differs_counts_in_the_start_of_a_mean():
    def careful(s, w, h, t):
        return s._replace(x=s.x - (h.gamma if t else h.gamma / 2) * vr.mean(w, vr.grad(w, s.x)))

    page = vr.rate(Method("mine", careful, State, Hyper), {"gamma": 0.5}, **NOISE).latex(proof=True)
    assert r"For all $k \ge 1$" in page
    assert r"\mathbb E\,V_1 + \textstyle\sum_{k<1} \mathbb E\bigl[f(x^{k}) - f^\star\bigr] \le" in page


def test_a_delayed_message_is_written_as_in_papers():
    rule = vr.rule_latex(Method("late", late, State, Hyper))
    assert r"c_i^t &= \mathcal C(\nabla f_i(x^t))" in rule
    assert r"v_i^t + c_i^{t-\tau}" in rule
    assert "q_i" not in rule


def test_a_queue_that_some_steps_skip_counts_its_own_messages():
    def every_other(s, w, h, t):
        return s if t % 2 else late(s, w, h, t)

    rule = vr.rule_latex(Method("mine", every_other, State, Hyper))
    assert r"c_i^{t_{\tau}}" in rule
    assert "the $j$-th last step before $t$ that computed it" in rule


def test_a_queue_that_is_read_or_used_twice_keeps_its_name():
    def peeks(s, w, h, t):
        return late(s._replace(v=s.q[1]), w, h, t)

    def twice(s, w, h, t):
        return late(late(s, w, h, t), w, h, t)

    for step in (peeks, twice):
        assert r"\operatorname{oldest}(q_i^t)" in vr.rule_latex(Method("mine", step, State, Hyper))


def test_no_letter_means_two_things():
    theorem = vr.worst_case(Method("late", late, State, Hyper), {"gamma": 0.1}, steps=1, delta=0.5).latex()
    assert r"\|\mathcal C(y) - y\|^2" in theorem
    assert r"\mathtt{rho} = 0.5" in theorem
    assert "unused" not in theorem


@pytest.mark.slow
@pytest.mark.parametrize("own", ["", r"\newtheorem{theorem}{Theorem}[section]"])
def test_a_paper_can_input_a_theorem_twice(own, tmp_path):
    command = ["rate", "gd", "gamma=0.5", "--mu", "0.1", "--sigma2", "1", "--workers", "2", "--no-preamble"]
    assert CliRunner().invoke(main, command).exit_code == 2
    assert CliRunner().invoke(main, [*command, "--latex", str(tmp_path / "rate.tex")]).exit_code == 0
    preamble = r"\documentclass{article}\usepackage{amsmath,amssymb,amsthm}" + own
    assert "rate.tex" in compiled(preamble + r"\begin{document}\input{rate}\input{rate}\end{document}", tmp_path)
