"""Every row of the table of known rates that the words can say: tight ones reproduced, loose ones shown to be valid."""

import json
import math
from dataclasses import replace

import pytest
from known_rates import (
    HALF_A_DIGIT,
    REPLAYED,
    ROWS,
    RTOL,
    SAID,
    Nothing,
    One,
    Step,
    Two,
    _bregman_point,
    _composite_fista,
    _conditional_gradient,
    _exact_line_search,
    _fgm,
    _fista,
    _frank_wolfe,
    _inexact,
    _line_search,
    _made,
    _no_lips,
    _ogm_row,
    _on_quadratics,
    _online_descent,
    _polyak,
    _proximal_gradient,
    _proximal_point,
    _qg_decreasing,
    _qg_heavy_ball,
    _relatively_inexact,
    _robust_momentum,
    _rsi,
    _silver,
    _splitting,
    _splitting_contraction,
    _subgradient,
    asked,
    assert_replays,
    formula,
    parameters,
    recorded,
    worst_case_of,
)

from verify_rates.errors import UsageError
from verify_rates.solvers.words import (
    grad,
    mean,
    prox,
    sqnorm,
)
from verify_rates.theory._lyapunov.contraction import contraction
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.solve import worst_case

ROUNDING = 1e-12  # of a formula evaluated in double precision
LEAST_LOOSE = 1e-3  # the row said to be nearly tight
MOST_LOOSE = 0.995  # a row said to be loose is at least this much above the worst case


# --- sequences of the table -------------------------------------------------------------------------------------------


# --- methods that are not in the catalogue ----------------------------------------------------------------------------


# --- how a row is asked for -------------------------------------------------------------------------------------------


@pytest.mark.skipif(not ROWS, reason="the table of known rates is not beside the repository")
def test_the_words_can_say_all_rows():
    assert len(ROWS) == 55 and all(asked(row) for _, row in ROWS)


@pytest.mark.slow
@pytest.mark.parametrize("row", [r for _, r in ROWS if asked(r)], ids=[f"line{i}" for i, r in ROWS if asked(r)])
def test_known_rate(row, monkeypatch):
    (found, (method, *_)), truth = recorded(row, monkeypatch), formula(row, parameters(row))
    assert getattr(found, "instance", None) or not getattr(found, "exact", False)
    if getattr(found, "instance", None):
        assert_replays(found, method)
    assert (found.status == "solved" and found.rigorous) or not getattr(found, "exact", True), str(found)
    if not getattr(
        found, "exact", True
    ):  # the bound comes from the same necessary inequalities, or the lower end is not verified
        assert abs(found.upper - truth) <= RTOL * truth and found.lower < truth
        return
    if "four digits" in row["tight"] or "numeric only" in row["tight"]:
        assert abs(found.upper - truth) <= HALF_A_DIGIT and found.upper - found.lower <= RTOL * truth
        return
    if row["tight"].startswith("no"):
        assert found.upper <= truth * (1 + ROUNDING), f"{found} against {truth}"
        assert found.upper < (1 - LEAST_LOOSE if "nearly" in row["tight"] else MOST_LOOSE) * truth
        return
    assert found.upper >= truth - ROUNDING * abs(truth) and found.lower <= truth + ROUNDING * abs(truth), (
        f"{found} against {truth!r}"
    )
    assert found.upper - truth <= RTOL * abs(truth) and truth - found.lower <= RTOL * abs(truth), (
        f"{found} against {truth!r}"
    )


# --- the worst cases of the table as data -----------------------------------------------------------------------------


def _spoil(name):
    def change(data):
        if name == "point of the other function":
            data["others"]["h"][-1]["g"][0] = [1.3 * v for v in data["others"]["h"][-1]["g"][0]]
        elif name == "value of the other function":
            data["others"]["h"][-1]["f"] += 0.3
        elif name == "where a step leads":
            data["found"][-1][1][0] = [1.01 * v for v in data["found"][-1][1][0]]
        elif name == "class":
            data["statement"]["functions"]["f"]["mu"] *= 1.1
        else:
            data["optimum"] = data["points"][-1]["x"]

    return change


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["point of the other function", "value of the other function", "where a step leads", "class", "minimiser"]
)
def test_a_spoiled_record_of_two_functions_does_not_replay(name):
    method = _made(_proximal_gradient, One, Step)
    functions = {"f": ("smooth_strongly_convex", 1.0, 0.1), "h": "convex"}
    found = worst_case(method, {"gamma": 0.7}, steps=2, functions=functions, n=1)
    data = json.loads(found.instance.to_json())
    assert abs(Instance.from_dict(data).replay(method) - found.lower) <= REPLAYED * found.lower
    _spoil(name)(data)
    with pytest.raises(UsageError):
        Instance.from_dict(data).replay(method)


def test_a_spoiled_search_does_not_replay():
    found = _exact_line_search({"mu": 0.1, "L": 1.0}, 1)
    method = _made(_line_search, One, Nothing)
    assert abs(found.instance.replay(method) - found.lower) <= REPLAYED * found.lower
    data = found.instance.to_dict()
    spoiled = Instance.from_dict(
        data | {"found": [[start, [[0.9 * v for v in end[0]], end[1]]] for start, end in data["found"]]}
    )
    with pytest.raises(UsageError):
        spoiled.replay(method)


@pytest.mark.parametrize("name", ["quadratic", "skew_operator", "linear_operator"])
def test_a_map_that_is_not_linear_does_not_replay(name):
    method = _made(_damped, One, Step)
    mu = 0.1 if name == "quadratic" else 0.0  # a flat one has nothing to spoil
    data = worst_case(
        method, {"gamma": 0.5}, steps=3, functions=name, mu=mu, n=1, measure="distance"
    ).instance.to_dict()
    data = json.loads(json.dumps(data))
    data["points"][2]["g"][0] = [1.05 * v for v in data["points"][2]["g"][0]]
    with pytest.raises(UsageError):
        Instance.from_dict(data).replay(method)


def test_functions_of_an_instance_by_name():
    method = _made(_proximal_gradient, One, Step)
    functions = {"f": ("smooth_strongly_convex", 1.0, 0.1), "h": "convex"}
    instance = worst_case(method, {"gamma": 0.7}, steps=1, functions=functions, n=1).instance
    h = instance.function(of="h")
    assert math.inf == h.L and all(abs(h(x) - f) <= REPLAYED for x, f in zip(h.x, h.f, strict=True))
    with pytest.raises(UsageError, match="unknown function"):
        instance.function(of="k")


# --- no end on the wrong side, whatever the units and the solver ------------------------------------------------------

SCALED = {"L": 1, "mu": 1, "M": 1, "gamma": -1, "alpha": -1}  # power of the unit of curvature
IN_UNITS = (
    _silver,
    _qg_decreasing,
    _qg_heavy_ball,
    _ogm_row,
    _fgm,
    _fista,
    _inexact,
    _subgradient,
    _rsi,
    _on_quadratics,
)
SEVERAL = (_exact_line_search, _polyak, _composite_fista, _relatively_inexact, _splitting_contraction, _bregman_point)
SEVERAL += (_no_lips, _conditional_gradient, _online_descent)
SEVERAL += tuple(
    ask
    for name, ask in SAID.items()
    if name.startswith(("conjugate", "proximal gradient", "NoLips", "SAGA", "Point-SAGA"))
)
IN_UNITS += SEVERAL
IN_ANY_UNIT = [r for _, r in ROWS if asked(r) and (asked(r) in IN_UNITS or asked(r).__qualname__.startswith("_gd."))]
SHORT = 5  # steps of the rows for the slow solver


def wrong_sides(rows, scale, capsys):
    """How many ends lie on the wrong side of the known value, over the tight rows; the count is printed."""
    ends = wrong = 0
    for row in rows:
        values = {k: v * scale ** SCALED.get(k, 0) for k, v in parameters(row).items()}
        if row["criterion"].startswith("min_i f") and scale != 1:
            continue  # the known value of the subgradient method holds at one radius for its step
        found, truth = asked(row)(values, int(row["N"])), formula(row, values)
        above = found.rigorous and found.upper < truth * (1 - ROUNDING) and not row["tight"].startswith("no")
        below = found.rigorous and found.lower > truth * (1 + ROUNDING)
        ends, wrong = ends + 2, wrong + above + below
    with capsys.disabled():
        print(f" {wrong} of {ends} ends on the wrong side at L times {scale:g};", end="")
    return wrong


@pytest.mark.exhaustive
@pytest.mark.skipif(not ROWS, reason="the table of known rates is not beside the repository")
@pytest.mark.parametrize("scale", [1e-6, pytest.param(1.0, marks=pytest.mark.exhaustive), 1e6])
def test_no_end_is_on_the_wrong_side(scale, capsys):
    assert len(IN_ANY_UNIT) == 34 and wrong_sides(IN_ANY_UNIT, scale, capsys) == 0


@pytest.mark.slow
@pytest.mark.skipif(not ROWS, reason="the table of known rates is not beside the repository")
@pytest.mark.parametrize("factor", [1 - 1e-4, 1 + 1e-4])
def test_a_wrong_bound_has_an_end_on_its_wrong_side(factor, capsys, monkeypatch):
    """Tight bounds times 1 - 1e-4 are refuted by lower ends, times 1 + 1e-4 they are above upper ends;
    all ends are verified.
    """
    honest, tight = (
        formula,
        [r for r in IN_ANY_UNIT if not r["tight"].startswith("no") and "quadratics" not in r["method"]],
    )
    monkeypatch.setitem(globals(), "formula", lambda row, values: factor * honest(row, values))
    assert wrong_sides(tight, 1.0, capsys) == len(tight)


@pytest.mark.exhaustive
@pytest.mark.skipif(not ROWS, reason="the table of known rates is not beside the repository")
@pytest.mark.parametrize("scale", [1e-6, 1.0, 1e6])
def test_no_end_is_on_the_wrong_side_with_scs(scale, capsys, monkeypatch):
    pytest.importorskip("scs", reason="SCS is not installed")
    solver = {"solver": "cvxpy:SCS"}
    monkeypatch.setitem(globals(), "worst_case", lambda *a, **k: worst_case_of(*a, **{**solver, **k}))
    assert wrong_sides([r for r in IN_ANY_UNIT if int(r["N"]) <= SHORT], scale, capsys) == 0


# --- statements of public tools ---------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("n", [2, 3])
@pytest.mark.parametrize("gamma", [0.6, 0.97, 0.99])
def test_krasnoselskii_mann(n, gamma):
    """||(x_n - A x_n)/2||^2 of x+ = (1-gamma) x + gamma A x;
    the second branch of PEPit's docstring, (gamma-1)^(2n), is refuted.
    """
    first = (n / (n + 1)) ** n / (n + 1) / (4 * gamma * (1 - gamma))
    long = gamma > (1 + math.sqrt(n / (n + 1))) / 2
    truth = (2 * gamma - 1) ** (2 * n) if long else first
    given = {
        "functions": "nonexpansive_residual",
        "n": 1,
        "measure": lambda s, w, h: sqnorm(w, mean(w, grad(w, s.x))) / 4,
    }
    found = worst_case("gd", {"gamma": gamma}, steps=n, **given)
    assert found.rigorous and abs(found.upper - truth) <= RTOL * truth and abs(found.lower - truth) <= RTOL * truth
    if long:
        assert found.lower > 2 * (gamma - 1) ** (2 * n)


@pytest.mark.slow
@pytest.mark.parametrize(("N", "digits"), [*enumerate((0.25, 0.1273, 0.0838, 0.0627, 0.0501, 0.0417, 0.0357), start=1)])
def test_splitting_sequence(N, digits):
    """The values of the table's last column, to the digits given."""
    found = _splitting({"L": 1}, N)
    assert found.rigorous and abs(found.upper - digits) <= HALF_A_DIGIT and found.upper - found.lower <= RTOL * digits


@pytest.mark.slow
@pytest.mark.parametrize("N", [1, 2])
def test_triple_momentum_in_steps(N):
    """PEPit's docstring says (1 - sqrt(mu/L))^(2 (N+1)) after N steps of V;
    each step contracts by (1 - sqrt(mu/L))^2, no more.
    """
    mu, L = 0.1, 1.0
    found = _robust_momentum({"mu": mu, "L": L, "lam": 0}, 1)
    rate = 1 - math.sqrt(mu / L)
    assert found.rigorous and abs(found.upper - rate**2) <= 2e-5 * rate**2
    assert found.lower**N > (1 + RTOL) * rate ** (2 * (N + 1))


# --- what the table does not hold -------------------------------------------------------------------------------------


def test_an_end_without_searches_is_one_sided(monkeypatch):
    """Where the moves found do not reach the bound, it is called one;
    and a search changed by a sign reaches nothing near.
    """

    from verify_rates.theory._worst_case import two_bounds as ends

    honest = ends.solved
    monkeypatch.setattr(ends, "solved", lambda question: replace(made := honest(question), lower=made.lower / 2))
    found = _exact_line_search({"mu": 0.1, "L": 1.0}, 1)
    assert not found.exact and found.lower < found.upper / 1.5 and "orthogonal" in found.why


def test_a_tilt_of_two_functions_changes_nothing():
    """Proximal gradient contracts the distance to the minimiser of the sum, which need not be that of f:
    at f = h = 0 it is the same.
    """
    functions = {"f": ("smooth_strongly_convex", 1.0, 0.1), "h": "convex"}
    method = _made(_proximal_gradient, One, Step)
    both = worst_case(method, {"gamma": 1.5}, steps=1, functions=functions, n=1, measure="distance")
    alone = worst_case("gd", {"gamma": 1.5}, steps=1, mu=0.1, n=1, measure="distance")
    assert abs(both.upper - alone.upper) <= RTOL * alone.upper
    projected = worst_case(
        method, {"gamma": 1.5}, steps=1, functions=functions | {"h": "indicator"}, n=1, measure="distance"
    )
    assert abs(projected.upper - alone.upper) <= RTOL * alone.upper


def test_equalities_are_kept_by_the_lower_end():
    """A spoiled equality is noticed: the value of the Polyak step is not that of every step of its size."""
    p = {"mu": 0.1, "L": 1.0, "gamma": 1.5}
    free = worst_case("gd", {"gamma": 1.5}, steps=1, mu=0.1, n=1, initial="function_gap")
    assert _polyak(p, 1).upper < free.lower * (1 - RTOL)


def _damped(s, w, h, t):
    return One(x=s.x - h.gamma * mean(w, grad(w, s.x)))


CONTRACTIONS = [  # class, L, mu, gamma, ||x1 - x*||^2 of x - gamma g (L = 1 or 2)
    ("lipschitz_operator", 2.0, 0.0, 0.5, 4.0),  # (1 + gamma L)^2
    ("lipschitz_monotone", 1.0, 0.5, 0.5, 1 - 2 * 0.5 * 0.5 + 0.25),
    ("skew_operator", 2.0, 0.0, 0.5, 2.0),  # 1 + gamma^2 L^2
    ("linear_operator", 2.0, 0.0, 0.5, 4.0),
    ("cocoercive", 1.0, 0.0, 0.5, 1.0),
    ("quadratic", 1.0, 0.1, 1.5, 0.85**2),
    ("symmetric_operator", 2.0, 0.0, 0.5, 4.0),  # (1 + gamma L)^2
    ("cocoercive_monotone", 1.0, 0.5, 0.5, 1 - 2 * 0.5 * 0.5 + 0.25 * 0.5),  # 1 - 2 gamma mu + gamma^2 L mu below 2/L
    ("cocoercive_monotone", 1.0, 0.5, 2.5, 1.5**2),  # (gamma L - 1)^2 above
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "L", "mu", "gamma", "truth"), CONTRACTIONS)
def test_operators(name, L, mu, gamma, truth):
    method = _made(_damped, One, Step)
    found = worst_case(method, {"gamma": gamma}, steps=1, functions=name, L=L, mu=mu, n=1, measure="distance")
    assert found.rigorous and abs(found.upper - truth) <= RTOL * truth, str(found)
    assert found.exact and abs(found.lower - truth) <= RTOL * truth, str(
        found
    )  # two points of an operator always interpolate
    assert_replays(found, method)


def test_skew_operators_over_two_steps():
    """x - gamma S x, twice: (1 + gamma^2 L^2)^2; any linear operator reaches (1 + gamma L)^4."""
    for name, truth in (("skew_operator", 1.25**2), ("linear_operator", 1.5**4)):
        found = worst_case(_made(_damped, One, Step), {"gamma": 0.5}, steps=2, functions=name, n=1, measure="distance")
        assert found.rigorous and abs(found.upper - truth) <= RTOL * truth and truth - found.lower <= RTOL * truth, str(
            found
        )


@pytest.mark.slow
@pytest.mark.parametrize("gamma", [1.5, 1.9, 2.5])
def test_a_proximal_step_on_a_negatively_comonotone_operator(gamma):
    """With ``<dg, dx> >= -rho ||dg||^2`` two points part by ``rho/(gamma - rho)`` below 2 rho,
    and never above (rho = 1/L).
    """

    def pair(s, w, h, t):
        return Two(x=prox(w, s.x, h.gamma), y=prox(w, s.y, h.gamma))

    given = {
        "functions": "negatively_comonotone",
        "n": 1,
        "measure": "pair_distance",
        "initial": "pair_distance",
        "start": "free",
    }
    method, L = _made(pair, Two, Step, ("x", "y")), 4.0
    found = worst_case(method, {"gamma": gamma / L}, steps=1, L=L, **given)
    truth = max(1.0, (1 / (gamma - 1)) ** 2)
    assert (
        found.rigorous
        and found.exact
        and abs(found.upper - truth) <= RTOL * truth
        and truth - found.lower <= RTOL * truth
    ), str(found)
    assert_replays(found, method)
    assert worst_case(method, {"gamma": 0.9 / L}, steps=1, L=L, **given).status == "unbounded", "the step is below rho"


def test_quasi_strong_convexity():
    """``1 - mu/L`` at the step 1/L follows from the class's definition;
    the worst case of strongly convex functions is below.
    """
    given = {"steps": 1, "mu": 0.2, "n": 1, "measure": "distance"}
    strong = worst_case("gd", {"gamma": 1.0}, **given)
    quasi = worst_case("gd", {"gamma": 1.0}, functions="smooth_quasi_strongly_convex", **given)
    assert quasi.rigorous and not quasi.exact and quasi.lower == pytest.approx(0.8**2)  # of strongly convex functions
    assert strong.upper < quasi.upper and abs(quasi.upper - (1 - 0.2)) <= RTOL


def test_a_proximal_step_on_a_weakly_convex_function():
    """Two points approach or part by 1/(1 - gamma L) at most."""

    def pair(s, w, h, t):
        return Two(x=prox(w, s.x, h.gamma), y=prox(w, s.y, h.gamma))

    given = {
        "functions": "weakly_convex",
        "n": 1,
        "measure": "pair_distance",
        "initial": "pair_distance",
        "start": "free",
    }
    found = worst_case(_made(pair, Two, Step, ("x", "y")), {"gamma": 0.5}, steps=1, **given)
    assert found.rigorous and abs(found.upper - 4) <= 4 * RTOL and 4 - found.lower <= 4 * RTOL, str(found)


@pytest.mark.parametrize("mu", [0.1, 0.8])
def test_a_proximal_step_on_a_smooth_function(mu):
    """It contracts distances by 1/(1 + gamma mu), also where curvature is taken out (2 mu > L)."""
    given = {"mu": mu, "n": 1, "measure": "distance"}
    found = worst_case(_made(_proximal_point, Two, Step, ("x", "y")), {"gamma": 2.0}, steps=2, **given)
    truth = (1 / (1 + 2 * mu)) ** 4
    assert found.rigorous and abs(found.upper - truth) <= RTOL * truth and truth - found.lower <= RTOL * truth, str(
        found
    )


# --- classes ----------------------------------------------------------------------------------------------------------


def test_classes_contain_each_other():
    """A larger class is no better: on the same steps values are ordered."""
    names = ("smooth_strongly_convex", "convex_quadratic_growth")
    smooth, growth = (worst_case("gd", {"gamma": 0.5}, steps=3, functions=f, n=1).upper for f in names)
    assert smooth < growth
    contracting, nonexpansive = (
        worst_case(
            "gd", {"gamma": 0.5}, steps=3, functions="nonexpansive_residual", mu=mu, n=1, measure="grad_norm"
        ).upper
        for mu in (0.2, 0)
    )
    assert contracting < nonexpansive
    cocoercive = worst_case("gd", {"gamma": 0.5}, steps=3, functions="cocoercive", L=2.0, n=1, measure="grad_norm")
    assert abs(cocoercive.upper - nonexpansive) <= RTOL * nonexpansive, (
        "I - A is 1/2-cocoercive where A is nonexpansive"
    )


def test_strong_convexity_without_smoothness():
    """A proximal step contracts distances by 1/(1 + gamma mu)."""
    given = {"functions": "strongly_convex", "mu": 0.5, "n": 1, "measure": "distance"}
    found = worst_case(_made(_proximal_point, Two, Step, ("x", "y")), {"gamma": 2.0}, steps=2, **given)
    truth = (1 / (1 + 2.0 * 0.5)) ** 4
    assert found.rigorous and abs(found.upper - truth) <= RTOL * truth and abs(found.lower - truth) <= RTOL * truth
    assert abs(found.instance.replay(_made(_proximal_point, Two, Step, ("x", "y"))) - found.lower) <= RTOL


def test_contraction_of_an_operator():
    """Strongly monotone resolvents: 1/(1 + gamma mu)^2, and gd on a cocoercive and strongly monotone...
    a residual of a contraction.
    """
    found = contraction("gd", {"gamma": 1.0}, functions="nonexpansive_residual", mu=0.3, n=1)
    assert abs(found.upper - 0.7**2) <= RTOL and found.lyapunov.gaps == {}, str(found)


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({"functions": "convex", "L": 2.0}, "has no L"),
        ({"functions": "convex", "mu": 0.1}, "no mu"),
        ({"functions": "monotone"}, "function values"),
        ({"functions": "convx"}, "did you mean"),
    ],
)
def test_bad_classes(given, words):
    from verify_rates.errors import Unsupported

    with pytest.raises((UsageError, Unsupported), match=words):
        worst_case("gd", {"gamma": 0.5}, steps=1, n=1, **given)


def test_proximal_steps_are_refused_where_they_are_not_read():
    from verify_rates.errors import Unsupported

    point = _made(_proximal_point, Two, Step, ("x", "y"))
    with pytest.raises(Unsupported, match="n=1"):
        worst_case(point, {"gamma": 1.0}, steps=1, functions="convex")
    with pytest.raises(UsageError, match="positive"):
        worst_case(point, {"gamma": 0.0}, steps=1, functions="convex", n=1)


REFUSED = [
    ({"functions": {"f": "convex", "h": "convx"}}, "did you mean"),
    ({"functions": {}}, "names no function"),
    ({"functions": {"f": ("convex", 1, 2, 3)}}, "is written"),
    ({"functions": {"f": "convex", "h": ("bounded_indicator", 0)}}, "L must be positive"),
    ({"functions": {"f": "convex", "h": "convex_quadratic_growth"}}, "single function"),
    ({"functions": {"f": "convex", "h": "convex"}, "objective": ("g",)}, "unknown function"),
    ({"functions": "smooth", "zeta2_star": 1.0, "n": "any"}, "need not have"),
    ({"initial": [("distance", ">=", 1)]}, "'==', value"),
]


@pytest.mark.parametrize(("given", "words"), REFUSED)
def test_bad_functions(given, words):
    from verify_rates.errors import Unsupported

    with pytest.raises((UsageError, Unsupported), match=words):
        worst_case("gd", {"gamma": 0.5}, steps=1, **({"n": 1} | given))


@pytest.mark.slow
def test_words_of_worst_cases_are_refused_elsewhere():
    from verify_rates.errors import Unsupported
    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate

    for step in (_proximal_gradient, _frank_wolfe):
        for engine in ("numpy", "numba"):
            with pytest.raises(UsageError, match="give the problem as a sum"):
                simulate(_made(step, One, Step), get_problem("quadratic"), {"gamma": 0.1}, steps=2, engine=engine)
    functions = {"f": "smooth_strongly_convex", "h": "convex"}
    with pytest.raises(UsageError, match="unknown function"):
        worst_case(
            _made(_proximal_gradient, One, Step), {"gamma": 1}, steps=1, functions={"f": "convex", "k": "convex"}, n=1
        )
    with pytest.raises(Unsupported, match="one worker"):
        worst_case(_made(_line_search, One, Step), {"gamma": 1}, steps=1)
    assert contraction(
        _made(_proximal_gradient, One, Step), {"gamma": 1}, functions=functions, mu=0.5, n=1
    ).upper == pytest.approx(0.25)
    assert (
        worst_case(
            "gd", {"gamma": 0.5}, steps=1, functions="smooth", initial="gap_to_last", measure="grad_norm"
        ).statement["zeta2_star"]
        is None
    )
