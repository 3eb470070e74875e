"""A referee verifies the descent of a theorem from the LaTeX of its page, with NumPy alone.

Two workers each draw the sign of a noise and one of two local steps.  Every vector that the page leaves open is an
arbitrary function of the draws that it may see, so a square is a matrix over these free numbers.  Function values and
the constants of the problem get diagonal entries of their own.
"""

import itertools
import re
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest
from with_tex import compiled

import verify_rates as vr

pytestmark = pytest.mark.slow

NONCONVEX = {"functions": "smooth", "sigma2": 1, "zeta2_sup": 1, "n": 4, "delta": 0.5}
OUTCOMES = np.array(list(itertools.product((0, 1), repeat=4)))  # the two noises, and the two local steps
SIZE = 80
TO_PYTHON = [
    (r" \\\\\n&\\qquad(\\qquad)? \{\}|&|\\,|\\inf f(?=\))", " "),
    (r" - +\)", ")"),
    (r" \\cdot 10\^\{(-?\d+)\}", r"e\1"),
    (r"\\mathbb E_J \\nabla f_i\(x_J\)", "local_mean"),
    (r"\\(bar|hat)\{(\w)\}(?:_i)?(\^t|\^\{\+\})", r"\1(\2\3)"),
    (r"(_i)?\^\{\+\}", "_new"),
    (r"(_i)?\^t|\\mathsf |\\bigl\[|\\bigr\]|\\mathbb E", ""),
    (r"_\{(\d+)\}", r"_\1"),
    (r"\\(sigma|zeta)\^\{?2\}?", r"\g<1>2"),
    (r"\\\|(.*?)\\\|\^2", r"square(\1)"),
    (r"\^\{(-?\d+)\}", r"**(\1)"),
    (r"\\tfrac(\d)(\d)", r"(\1/\2)"),
    (r"\\frac\{([^{}]*)\}\{([^{}]*)\}", r"((\1)/(\2))"),
    (r"\\langle (.*?), (.*?)\\rangle", r"product(\1, \2)"),
    (r"\\overline\{([^{}]*)\}", r"bar(\1)"),
    (r"\\nabla f_i\(", "gradient("),
    (r"\\nabla f\(", "mean_gradient("),
    (r"\bf(_i)?\(", "value("),
    (r"\\", ""),
    (r"(?<=[\w)]) +(?=[\w(])", "*"),
]


class State(NamedTuple):
    x: vr.Shared
    y: vr.PerWorker
    g: vr.Shared
    e: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    H: int = 4


@vr.method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def fedavg_with_two_memories(s, w, h, t):
    y = s.y - h.gamma * (vr.grad(w, s.y) + vr.spread(w, s.g)) / 2
    if (t + 1) % h.H:
        return s._replace(y=y)
    move = vr.spread(w, s.x) - y + s.e
    sent = vr.compress(w, move)
    mean = vr.mean(w, sent)
    return State(x=s.x - mean, y=vr.spread(w, s.x - mean), g=mean / (h.gamma * h.H), e=move - sent)


@cache
def page():
    return vr.rate(fedavg_with_two_memories, {"gamma": 0.01}, **NONCONVEX).formula()._with_multipliers()


def in_python(formula):
    for pattern, replacement in TO_PYTHON:
        formula = re.sub(pattern, replacement, formula)
    return formula.strip(" *")


def rows_after(text, opening):
    """Those of the next display, with their continuations."""
    display = re.search(re.escape(opening) + r".*?\\begin\{align\*\}\n(.*?)\n\\end", text, re.DOTALL)[1]
    return [row for line in re.split(r" \\\\\n(?!&\\qquad)", display) for row in line.split(r", \qquad ")]


class Referee:
    def __init__(self):
        self.columns = itertools.count()
        self.points = []  # each with its gradient and its value

    def free(self, sees=lambda outcome, worker: worker):
        """A vector with one free number for each thing that it sees."""
        vector, columns = np.zeros((len(OUTCOMES), 2, SIZE)), {}
        for (k, outcome), worker in itertools.product(enumerate(OUTCOMES), range(2)):
            seen = sees(outcome, worker)
            if seen not in columns:
                columns[seen] = next(self.columns)
            vector[k, worker, columns[seen]] = 1
        return vector

    def number(self):
        return np.diag(np.arange(SIZE) == next(self.columns)).astype(float)

    def known(self, x, sees=None):
        for point in self.points:
            if np.allclose(point[0], x, rtol=0, atol=1e-12):
                return point
        is_settled = np.allclose(x, x[0], rtol=0, atol=1e-12)
        gradient = self.free(sees or (lambda outcome, worker: (worker, *outcome[: 0 if is_settled else 2])))
        self.points.append((x, gradient, self.number()))
        return self.points[-1]

    def names(self, parameters):
        def bar(v):
            return v if v.ndim == 2 else np.broadcast_to(v.mean(axis=1, keepdims=True), v.shape)

        def product(u, v):
            matrix = np.einsum("kia,kib->ab", u, v) / (2 * len(OUTCOMES))
            return (matrix + matrix.T) / 2

        def own_draws(outcome, worker):
            return worker, outcome[worker], outcome[2 + worker]

        x, g = (self.free(lambda *_: 0) for _ in range(2))
        x_J = x + self.free(own_draws)
        _, at_J, _ = self.known(x_J, own_draws)
        sigma2 = self.number()
        return parameters | {
            **{"x": x, "y": x, "x_0": x, "g": g, "e": self.free(), "x_J": x_J, "sigma2": sigma2},
            "zeta2": self.number(),
            "xi_1": self.free() * (2 * OUTCOMES[:, :2, None] - 1),
            "varepsilon_2": self.free(lambda outcome, worker: (worker, outcome[worker])),
            "local_mean": np.repeat(at_J.reshape(4, 4, 2, SIZE).mean(axis=1), 4, axis=0),
            "bar": bar,
            "hat": lambda v: v - bar(v),
            "product": product,
            "square": lambda v: product(v, v),
            "gradient": lambda p: self.known(p)[1],
            "mean_gradient": lambda p: bar(self.known(p)[1]),
            "value": lambda p: self.known(p)[2],
            "T": lambda v, b: product(v + b * at_J, v + b * at_J) + b * b * sigma2 / parameters["H"],
        }


def define(rows, names):
    for row in rows:
        left, _, right = map(in_python, row.partition(" = "))
        letter, _, arguments = left.partition("(")
        names[letter] = eval(f"lambda {arguments[:-1]}: {right}" if arguments else right, names)


def remainder(text, **parameters):
    """Of inequality (1), and the values' share in it."""
    referee = Referee()
    names = referee.names(parameters | {"n": 2})
    define(rows_after(text, "The round is"), names)
    known = [row for row in rows_after(text, "Each of the following is at least") if r"\mathsf B" not in row]
    define([*known, *rows_after(text, "The points and the ratios")], names)
    before, after = dict(names), names | {field: names[f"{field}_new"] for field in "xyge"}
    for state in (before, after):
        define(rows_after(text, "that begins a round, let"), state)
    cost = re.search(r"\\le \\mathbb E\\,V_k \+ (.*), && ", text)[1]
    rest = before["V"] + eval(in_python(cost), names) - after["V"] - eval("square(mean_gradient(x))", names)
    for row in rows_after(text, "For (1)"):
        quantity, multiplier = (eval(in_python(part), names) for part in row.split(r"\colon"))
        assert multiplier >= 0
        rest = rest - multiplier * quantity
    return rest, [np.sum(rest * value) for _, _, value in referee.points]


@pytest.mark.exhaustive(in_ci=["0.3-2-0.01"])
@pytest.mark.parametrize(("delta", "H", "share"), [(1, 1, 1), (0.5, 4, 1), (0.02, 50, 1), (0.3, 2, 0.01)])
def test_the_descent_follows_from_the_page(delta, H, share):
    divisor = int(re.search(r"\\gamma \\le \\frac\{\\delta\}\{(\d+) L H\}", page())[1])
    rest, values = remainder(page(), delta=delta, H=H, gamma=share * delta / (divisor * H))
    rounding = 1e-12 * np.abs(rest).max()
    assert np.abs(values).max() <= rounding and np.linalg.eigvalsh(rest)[0] >= -rounding


def test_the_referee_sees_a_misprint_and_a_floor_that_is_too_low():
    parameters = {"delta": 0.5, "H": 4, "gamma": 0.002}
    misprinted = page().replace(r"\mathsf C_{2} = (1 - \delta)", r"\mathsf C_{2} = (1 - \delta/9)")
    assert misprinted != page() and np.linalg.eigvalsh(remainder(misprinted, **parameters)[0])[0] < -1e-3
    smaller_floor = re.sub(r"[0-9.]+( \\gamma\^\{2\} H\^\{2\} \\zeta)", r"0.1\1", page())
    assert smaller_floor != page() and np.linalg.eigvalsh(remainder(smaller_floor, **parameters)[0])[0] < -1e-6


def test_the_page_compiles_within_its_margins(tmp_path):
    assert "Overfull" not in compiled(page().document, tmp_path)
