"""Worst cases of unlike workers as data: they replay, have functions of their class for every worker,
and refuse changes.
"""

import json
from dataclasses import replace

import numpy as np
import pytest
from shipped import shipped

from verify_rates._browse.applicability import _small, readings
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks._pipeline import check
from verify_rates.checks.reports.witness import replay, stored
from verify_rates.errors import UsageError
from verify_rates.solvers.words import optimum, sqnorm
from verify_rates.theory._symbolic.interpreters.modes import circulant
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.instances.replay import ReplayWorld
from verify_rates.theory._worst_case.solve import worst_case
from verify_rates.theory.claims import Claim, Setting

RTOL = 1e-6  # what callers are promised of a replay
RTOL_GRADIENT = 1e-5  # of an interpolant, whose values are minima solved to the square of it

W = [[0.6, 0.3, 0.1], [0.3, 0.4, 0.3], [0.1, 0.3, 0.6]]
KIND = {"L": 1, "mu": 0.1, "delta": 0.75}
UNLIKE = [{"n": 2, **KIND}, {"n": 3, "L": 2, "mu": 0.5, "delta": 0.5}]
GIVEN = {
    "groups": ("ef_sgd", {"gamma": 0.2}, {"groups": UNLIKE, "steps": 2}),
    "groups, memories": (
        "ef21",
        {"gamma": 0.2},
        {"groups": UNLIKE, "steps": 2, "zeta2_star": 0.5, "measure": "distance"},
    ),
    "groups, local steps": (
        "local_sgd",
        {"gamma": 0.2, "H": 2},
        {"groups": [{"n": 1}, {"n": 3, "L": 2}], "steps": 3, "zeta2_star": 0.5},
    ),
    "groups, one quadratic": ("gd", {"gamma": 0.5}, {"groups": [{"n": 2, "mu": 1}, {"n": 1, "L": 2}], "steps": 2}),
    "a matrix": ("gossip_sgd", {"gamma": 0.5}, {"mixing": W, "mu": 0.1, "steps": 2, "zeta2_star": 1.0}),
    "a matrix, trackers": (
        "gradient_tracking",
        {"gamma": 0.2},
        {"mixing": W, "mu": 0.1, "steps": 2, "zeta2_star": 1.0},
    ),
    "apart, compressed": ("ef_sgd", {"gamma": 0.2}, {"apart": True, "n": 3, "compressor": {"delta": 0.75}, "steps": 2}),
}
made = {}


def found(name):
    method, hyper, problem = GIVEN[name]
    return made.setdefault(name, worst_case(method, hyper, **problem))


@pytest.mark.slow
@pytest.mark.parametrize("name", GIVEN)
def test_unlike_workers_replay(name):
    """From JSON, with all workers and with those it is shown with."""
    result = found(name)
    again = Instance.from_dict(json.loads(result.instance.to_json()))
    n = sum(again.shown())
    assert result.exact and result.rigorous
    assert (
        abs(again.replay() - result.lower) <= RTOL * result.lower
        and abs(again.replay(n=n) - result.lower) <= RTOL * result.lower
    )
    with pytest.raises(UsageError, match=f"{n} workers, not for {n + 1}"):
        again.replay(n=n + 1)


def test_a_million_workers_are_shown_by_a_few():
    result = worst_case("ef_sgd", {"gamma": 0.2}, groups=[UNLIKE[0], UNLIKE[1] | {"n": 10**6}], steps=2)
    assert sum(result.instance.shown()) < 20 and abs(result.instance.replay() - result.lower) <= RTOL * result.lower


@pytest.mark.slow
@pytest.mark.parametrize("mixing", [W, 0.5, (0.2, 0.2)], ids=["a matrix", "a spectrum", "one eigenvalue"])
def test_a_run_on_the_functions_reaches_the_lower_end(mixing):
    """Gossip and gradients of every worker's function, evaluated anywhere, nothing recorded but the start."""
    result = worst_case("gossip_sgd", {"gamma": 0.5}, mixing=mixing, mu=0.1, steps=2, zeta2_star=1.0)
    matrix = result.instance.mixing()
    f = [result.instance.function(i) for i in range(len(matrix))]
    world = ReplayWorld(result.instance, result.instance.shown())
    x, star = world.array(result.instance.start["x"]), world.optimum()
    for _ in range(2):
        x = matrix @ (x - 0.5 * np.array([f[i].gradient(x[i]) for i in range(len(f))]))
    gap = np.mean([g(x.mean(axis=0)) - g(star) for g in f])
    assert abs(gap - result.lower) <= RTOL_GRADIENT * result.lower


# --- mixing matrices known by their spectrum --------------------------------------------------------------------------

TRACKED = {"steps": 3, "mu": 0.1, "zeta2_star": 1.0, "measure": "consensus_error"}
SPECTRA = {
    "one eigenvalue": ("gossip_sgd", {"gamma": 0.5}, 0.5, {"steps": 3, "mu": 0.1, "zeta2_star": 1.0}, 1),
    "of one sign": ("gossip_sgd", {"gamma": 0.5}, (-0.2, 0.7), TRACKED, 1),
    "two eigenvalues": ("gradient_tracking", {"gamma": 0.4}, 0.5, TRACKED, 2),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", SPECTRA)
def test_a_matrix_with_the_spectrum_reaches_the_bound(name):
    """The instance has few eigenvalues and replays for every number of workers that has room for them;
    and the worst case of its matrix,
    solved with all workers apart, is the same."""
    method, hyper, mixing, problem, count = SPECTRA[name]
    result = worst_case(method, hyper, mixing=mixing, **problem)
    instance = Instance.from_dict(json.loads(result.instance.to_json()))
    assert result.exact and result.rigorous and result.upper - result.lower <= RTOL * result.upper
    assert len(instance.modes) == count and f"every n >= {2 * count}" in result.why
    for n in (None, 2 * count, 2 * count + 1, 9):
        assert abs(instance.replay(n=n) - result.lower) <= RTOL * result.lower
    matrix = circulant(2 * count, [value for value, _ in instance.modes])
    apart = worst_case(method, hyper, mixing=matrix, **problem)
    assert (
        result.lower <= apart.upper and apart.lower <= result.upper and apart.upper - apart.lower <= RTOL * apart.upper
    )


@pytest.mark.slow
def test_too_few_workers_for_the_eigenvalues():
    """Three workers have room for one eigenvalue that all see alike:
    a lower end that is reached, and the bound is called one.
    """
    method, hyper, mixing, problem, _ = SPECTRA["two eigenvalues"]
    result = worst_case(method, hyper, mixing=mixing, n=3, **problem)
    assert not result.exact and 0 < result.lower < result.upper * 0.99 and "spectrum" in result.why
    assert abs(result.instance.replay() - result.lower) <= RTOL * result.lower
    with pytest.raises(UsageError, match="4 workers or more"):
        worst_case(method, hyper, mixing=mixing, **problem).instance.replay(n=3)


@pytest.mark.slow
@pytest.mark.parametrize("change", [[[0.6, 4]], [[0.4, 4]], [[0.5, 3]]], ids=["outside", "another", "fewer"])
def test_changed_eigenvalues_are_refused(change):
    method, hyper, mixing, problem, _ = SPECTRA["one eigenvalue"]
    data = worst_case(method, hyper, mixing=mixing, **problem).instance.to_dict()
    with pytest.raises(UsageError):
        Instance.from_dict(data | {"modes": change}).replay()


@pytest.mark.slow
def test_every_kind_has_functions_of_its_own_class():
    instance = found("groups").instance
    assert [(instance.function(i).mu, instance.function(i).L) for i in range(5)] == [(0.1, 1.0)] * 2 + [(0.5, 2.0)] * 3
    with pytest.raises(UsageError, match="5 workers"):
        instance.function(5)
    assert instance.plot(worker=4).axes[0].get_title().endswith(f"{instance.value:.6g}")


def scaled(parts, factor=1.01):
    return [scaled(v, factor) for v in parts] if isinstance(parts, list) else factor * parts


def put(*path, change):
    def changed(data):
        for key in path[:-1]:
            data = data[key]
        data[path[-1]] = change(data[path[-1]])

    return changed


TAMPERED = {
    "L of a group": ("groups", put("statement", "groups", 1, "L", change=lambda v: v / 2)),
    "mu of a group": ("groups", put("statement", "groups", 0, "mu", change=lambda v: 5 * v)),
    "delta of a group": ("groups", put("statement", "groups", 1, "delta", change=lambda v: 0.6)),
    "number of a group": ("groups, memories", put("statement", "groups", 0, "n", change=lambda v: 20)),
    "a group more": ("groups", put("statement", "groups", change=lambda v: [*v, v[0]])),
    "gradients": ("groups", put("points", 2, "g", change=scaled)),
    "values": ("groups", put("points", 2, "f", change=lambda f: [f[0], 0.9 * f[1]])),
    "answers": ("groups", put("answers", 0, "m", change=lambda m: scaled(m, 3))),
    "start": ("groups", put("start", "x", change=scaled)),
    "one quadratic": ("groups, one quadratic", put("points", 1, "g", 0, 0, change=scaled)),
    "an entry of W": ("a matrix", put("statement", "mixing", 0, 0, change=lambda v: v + 0.1)),
    "another W": ("a matrix", put("statement", "mixing", change=lambda v: np.eye(3).tolist())),
    "gradients of one": ("a matrix", put("points", 2, "g", 0, 1, change=scaled)),
    "the minimiser": ("a matrix", put("points", 0, "g", change=scaled)),
    "no longer apart": ("apart, compressed", put("statement", "apart", change=lambda v: False)),
}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "change"), TAMPERED.values(), ids=TAMPERED)
def test_a_changed_record_of_unlike_workers_is_refused(name, change):
    data = json.loads(found(name).instance.to_json())
    change(data)
    with pytest.raises(UsageError):
        Instance.from_dict(data).replay()


# --- the catalogue ----------------------------------------------------------------------------------------------------


@pytest.mark.exhaustive(in_ci=["gd", "local_sgd", "scaffold"])
@pytest.mark.parametrize("name", shipped())
def test_worst_cases_of_every_method_replay(name):
    """Where there is a worst case there is an instance, or `show` says why not: one place has the reason."""
    told = readings(method := shipped()[name])["worst case"]
    if not told.applies:
        return
    supported, _, reason = told.says.partition("; ")
    if supported == "all operations of the step are supported, for a given number of workers":
        assert reason == "it is an upper bound in expectation"
        return
    assert supported == "all operations of the step are supported"
    if reason:
        assert reason.startswith("no instance is known")
        return
    sample, problem = _small(method)
    for steps in (1,) if name in ("marina", "scaffnew") else (1, 2):  # a coin is read for one step
        result = worst_case(name, sample, steps=steps, **problem)
        if result.ok:
            again = Instance.from_dict(json.loads(result.instance.to_json()))
            assert not result.no_instance and abs(again.replay() - result.lower) <= RTOL * result.lower
        else:
            assert result.growing or result.no_instance == result.message


def test_a_missing_instance_has_its_reason():
    bound = worst_case("gossip_sgd", {"gamma": 0.5}, steps=2, mixing="ring", n=5, zeta2_star=1)
    assert bound.instance is None and bound.why in bound.no_instance
    nothing = worst_case("gd", {"gamma": 1.0}, steps=2, mu=1)
    assert nothing.lower == nothing.instance.replay() == 0 and nothing.instance.function()(np.zeros(1)) == 0


def test_a_nonconvex_average_is_reached_by_workers_that_are_alike():
    given = {"steps": 2, "functions": "smooth", "initial": "function_gap", "measure": "grad_norm"}
    many, one = (worst_case("gd", {"gamma": 0.5}, n=n, **given) for n in ("any", 1))
    assert (
        many.exact and abs(many.upper / one.upper - 1) <= RTOL and abs(many.instance.replay(n=3) - many.lower) <= RTOL
    )


def test_an_infimum_above_the_functions_is_not_believed():
    """All vectors longer by a third, with an infimum that the function would fall below."""
    given = {"steps": 2, "functions": "smooth", "initial": "function_gap", "measure": "grad_norm", "n": 1}
    data = json.loads(worst_case("gd", {"gamma": 0.5}, **given).instance.to_json())
    data["start"] = {k: scaled(v, 4 / 3) for k, v in data["start"].items()}
    data["points"] = [
        {"x": scaled(p["x"], 4 / 3), "g": scaled(p["g"], 4 / 3), "f": 16 / 9 * p["f"]} for p in data["points"]
    ]
    data["f_star"] = data["points"][0]["f"] - 1
    with pytest.raises(UsageError, match="initial condition"):
        Instance.from_dict(data).replay()


@pytest.mark.parametrize("against", [False, True])
def test_functions_reach_the_expectation_at_random_points(against):
    """The step on the functions themselves with both signs of a worker's noise:
    the mean of the measure is the lower end.
    """

    def measure(s, w, h):
        return sqnorm(w, s.x - optimum(w)) - w.gap(s.x) if against else w.gap(s.x)

    result = worst_case("gd", {"gamma": 0.7}, steps=1, mu=0.1, n=1, sigma2=0.4, measure=measure)
    f = result.instance.function()
    x, star, noise = (
        np.array(v[0]) for v in (result.instance.start["x"], result.instance.optimum, result.instance.draws[0])
    )
    ends = [x - 0.7 * (f.gradient(x) + sign * noise) for sign in (1, -1)]
    reached = np.mean([np.sum((y - star) ** 2) - (f(y) - f(star)) if against else f(y) - f(star) for y in ends])
    assert abs(reached - result.lower) <= RTOL_GRADIENT


@pytest.mark.slow
@pytest.mark.parametrize(
    "given",
    [
        {"mixing": 0.5, "measure": "consensus_error", "zeta2_star": 1.0},
        {"groups": [{"n": 2, "mu": 0.1}, {"n": 3, "mu": 0.5}]},
    ],
)
def test_few_dimensions(given):
    """Instances of unlike workers and of spectra may be thin, too."""
    method = "gossip_sgd" if "mixing" in given else "gd"
    full, thin = (worst_case(method, {"gamma": 0.5}, steps=3, low_rank=low, **given) for low in (False, True))
    assert sum(thin.instance.dimension) < sum(full.instance.dimension)
    assert abs(thin.instance.replay() - thin.lower) <= RTOL * thin.lower and thin.lower >= full.lower * (1 - 2 * RTOL)


# --- witnesses --------------------------------------------------------------------------------------------------------


def consensus(**given):
    """Consensus error after one mixing without a step, said to be smaller than it is."""
    start = {"measure": "consensus_error", "initial": "consensus_error", "free": "any", "lets": {"gamma": "0"}}
    return Claim("x.1", "x", method="gossip_sgd", source="derived", **start, **given)


def step(method, bound, compressor="", noise=False, **point):
    """One step with gamma = 1/L, in a setting in which the worst case is the claim's."""
    setting = Setting(compressor=compressor, noise=noise, per_worker=True, shared_minimiser=True)
    given = {"measure": "distance", "lets": {"gamma": "1/L"}, "source": "derived", "setting": setting}
    return Claim("x.2", "x", method=method, bound=bound, grid=({"N": 1, **point},), **given)


UNBIASED = "(1 - 2*gamma*L + (1 + omega/n)*(gamma*L)**2)*R2"
KINDS = [{"n": 1, "mu": 0.1}, {"n": 3, "mu": 0.5}]
CLAIMS = {  # claims with a tight bound
    "a topology": (consensus(bound="rho*V0", grid=({"N": 1, "L": 1, "topology": "ring", "n": 4},)), Verdict.CONSISTENT),
    "a spectrum": (
        consensus(bound="rho*V0", setting=Setting(per_worker=True), grid=({"N": 1, "L": 1, "rho": 0.25},)),
        Verdict.CERTIFIED,
    ),
    "several mixings": (  # one matrix for all, where rho is also that of graphs which change
        consensus(bound="rho**2*V0", setting=Setting(per_worker=True), grid=({"N": 2, "L": 1, "rho": 0.25},)),
        Verdict.CONSISTENT,
    ),
    "groups": (replace(step("gd", "(1 - gamma*mu)**2*R2", groups=KINDS), setting=Setting()), Verdict.CONSISTENT),
    "noise": (
        step("gd", "(1 - mu/L)**2*R2 + sigma2/(n*L**2)", noise=True, L=1, mu=0.1, n=3, sigma2=0.5),
        Verdict.CERTIFIED,
    ),
    "noise of one worker": (
        replace(
            step("gd", "(1 - mu/L)**2*R2 + sigma2/L**2", L=1, mu=0.1, sigma2=0.5), setting=Setting(n=1, noise=True)
        ),
        Verdict.CERTIFIED,
    ),
    "unbiased": (step("cgd", UNBIASED, "unbiased", L=1, mu=0.1, n=2, omega=4), Verdict.CERTIFIED),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", CLAIMS)
def test_claims_about_such_workers_are_judged_and_refuted_with_a_witness(name):
    claim, verdict = CLAIMS[name]
    assert check([claim], jobs=1).results[0].verdict is verdict
    false = check([replace(claim, bound=f"0.999*({claim.bound})")], jobs=1).results[0]
    assert false.verdict is Verdict.REFUTED, false.message
    assert json.loads(json.dumps(false.to_json())) and false.replay().reproduced


def test_a_witness_of_other_workers_is_refused():
    claim = replace(CLAIMS["groups"][0], bound="0.9*(1 - gamma*mu)**2*R2")
    made = json.loads(json.dumps(stored(claim.id, check([claim], jobs=1).results[0].witness)))
    made["instance"]["statement"]["groups"][0]["n"] = 2
    with pytest.raises(UsageError, match="its groups is"):
        replay(made, claim)


@pytest.mark.parametrize(
    ("point", "words"),
    [
        ({"topology": "rnig", "n": 4}, "ring"),
        ({"topology": "ring"}, "give n"),
        ({"topology": "ring", "n": 4, "rho": 0.5}, "must not set rho"),
        ({"groups": [{"n": 0}]}, "n of a group"),
        ({"groups": [{"n": 2}], "n": 3}, "must not set n"),
    ],
)
def test_grids_that_contradict_themselves_are_bad_input(point, words):
    with pytest.raises(UsageError, match=words):
        check([consensus(bound="V0", grid=({"N": 1, "L": 1} | point,))], jobs=1)


@pytest.mark.parametrize(
    "name, hyper, problem",
    [
        ("oldsgd", {"gamma": 0.1}, {"zeta2_star": 1, "n": 2, "mixing": (-1, -1)}),
        ("ef21", {"gamma": 0.001}, {"zeta2_star": 1e-6, "mu": 0.5, "compressor": {"delta": 0.999999}}),
    ],
)
def test_the_least_of_several_measures_is_as_large_as_they_are(name, hyper, problem):
    """What makes a solver's point strictly feasible has a least value far below its measures."""
    result = worst_case(name, hyper, steps=3, take="best", **problem)
    assert abs(result.instance.replay() - result.lower) <= RTOL * result.lower
    assert 0 <= result.gap <= 1e-2 * result.upper
