"""The page of a theorem for every H or tau, or of a schedule: it has its lemma, and its V falls as it is printed."""

import itertools
import re

import numpy as np
import pytest
from with_tex import compiled

import verify_rates as vr
from verify_rates.theory._typeset.text import Display

pytestmark = pytest.mark.slow

NONCONVEX = {"functions": "smooth", "sigma2": 1, "n": 1}
TO_PYTHON = [
    (r"\n&\\qquad(\\qquad)? \{\}", " "),
    (r", \\qquad ", "\n"),
    (r"&", ""),
    (r" \\cdot 10\^\{(-?\d+)\}", r"e\1"),
    (r"\\left|\\right", ""),
    (r"\\bar\{(\w)\}", r"\1"),
    (r" - x\^\\star| - \\inf f|\^t| \+ Z", ""),
    (r"w_\{(\d+)\}", r"w\1"),
    (r"\^\{?(-?\d+)\}?", r"**\1"),
    (r"\\t?frac\{([^{}]*)\}\{([^{}]*)\}", r"((\1)/(\2))"),
    (r"\\\|(.*?)\\\|", r"(\1)"),
    (r"\\langle (.*?), (.*?)\\rangle", r"((\1)*(\2))"),
    (r"\\nabla f\(", "slope("),
    (r"\\,", " "),
    (r"\\", ""),
    (r"(?<=[\w)]) +(?=[\w(])", "*"),
]


def value_of_V(page, **names):
    """From the rows of the page, for one worker on the line.  None outside the part of the region that it shows."""
    proof = next(block for block in page.blocks if getattr(block, "kind", "") == "proof")
    program = "\n".join(next(block for block in proof.blocks if isinstance(block, Display)).rows)
    for pattern, replacement in TO_PYTHON:
        program = re.sub(pattern, replacement, program)
    for row in sorted(program.splitlines(), key=lambda row: ("l", "w", "z", "V").index(row[0])):
        exec(row, names)
    is_in_the_part = all(value <= 1 + 1e-12 for name, value in names.items() if name.startswith("lambda"))
    return names["V"] if is_in_the_part else None


@pytest.mark.slow
def test_the_page_for_every_H_has_its_lemma_and_a_V_that_falls(tmp_path):
    formula = vr.rate("local_momentum", {"gamma": 0.005, "H": 2}, **NONCONVEX).formula()
    page = formula.latex()
    assert "Lemma (local steps)" in page and "fades by a factor $r$" in page
    assert "proves its sentence, Lemmas H1, H2 and H5)" in page and "where $H$ is an integer" in page
    assert "rounds of $H$ steps" in page and "$H = " not in page and r"\approx" not in page
    assert "Overfull" not in compiled(page.document, tmp_path)
    tried = 0
    for H, beta, share in itertools.product((1, 30), (0, 0.5, 0.9), (1, 0.1)):
        values = {"H": H, "beta": beta, "L": 1}
        gamma = share * float(formula.limit.subs({one: values[one.name] for one in formula.limit.free_symbols}))
        x, m, run = 1.0, 0.0, []
        for _ in range(20):
            run.append((x * x, value_of_V(page, x=x, m=m, gamma=gamma, f=lambda y: y * y / 2, slope=float, **values)))
            for _ in range(H):
                m = beta * m + x
                x -= gamma * m
        if run[0][1] is None:
            continue
        tried += 1
        squares, V = np.transpose(run)
        assert np.all(V[1:] + squares[:-1] <= V[:-1])
        at_start = values | {"gamma": gamma, "F0": 0.5, "k": 1, "sigma2": 0}
        assert V[0] <= formula.expression.subs({one: at_start[one.name] for one in formula.expression.free_symbols})
    assert tried >= 6


@pytest.mark.exhaustive
def test_the_page_for_every_tau_has_its_lemma(tmp_path):
    page = vr.rate("delayed_sgd", {"gamma": 0.005, "tau": 1}, delays="any", **NONCONVEX).formula().latex()
    assert "Lemma (delays)" in page and r"$(\tau + 1)$ times" in page
    assert "proves its sentence, Lemmas D1 and D2)" in page and r"where $\tau$ is an integer" in page
    assert r"after any delay up to $\tau$" in page and "$S$ is the sum of the messages" in page
    assert "(1 page" in compiled(page.document, tmp_path)


def test_a_long_nonconvex_round_at_numbers_has_the_lemma_too():
    assert "Lemma (local steps)" in vr.rate("local_sgd", {"gamma": 0.001, "H": 100}, **NONCONVEX).latex()


def test_the_page_of_a_schedule_has_a_V_that_falls():
    page = vr.rate("gd", {"gamma": "20/(t + 100)"}, mu=0.1, n=1).latex()
    assert r"\rho_k = \frac{10 \left(k + 100\right)^{4}}{\left(k + 101\right)^{3} \left(10 k + 1007\right)}" in page
    x, V = 1.0, []
    for k in range(200):
        V.append(value_of_V(page, x=x, u=100 / (k + 100)))
        assert x * x <= V[-1]
        x -= 20 / (k + 100) * 0.1 * x
    k = np.arange(199)
    assert np.all(np.array(V[1:]) <= 10 * (k + 100) ** 4 / ((k + 101) ** 3 * (10 * k + 1007)) * V[:-1])


@pytest.mark.exhaustive
def test_a_sampled_schedule_needs_no_noise():
    problem = {"mu": 0.1, "n": 4, "sampled": 2, "zeta2_star": 1}
    noisy, exact = (vr.rate("gd", {"gamma": "20/(t + 100)"}, sigma2=sigma2, **problem) for sigma2 in (1, 0))
    assert exact.ok and exact.bound(1000) < noisy.bound(1000)
