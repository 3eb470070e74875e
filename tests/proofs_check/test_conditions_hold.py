"""Every row that the checker admits is evaluated on concrete problems, and must be true there.

Random edits of a certificate cannot find a condition that is admitted without its hypothesis, since the edited sum is
no longer semidefinite.  Here all rows are tried: every condition with all points, calls and blocks of a run.
"""

import itertools
from collections import defaultdict
from dataclasses import replace
from fractions import Fraction
from functools import cache

import numpy as np
import pytest
from concrete import (
    ENTRIES,
    ROUNDING,
    WORKERS,
    Case,
    Concrete,
    Function,
    fixed,
    in_block,
    inner,
    mean,
    perron_vector,
    script_of,
    side_of,
)

from verify_rates.proofs_check._checker.algebra.vectors import BOTH, DEVIATION
from verify_rates.proofs_check._checker.clauses import CLAUSES, MEANINGS
from verify_rates.proofs_check._checker.conditions import of_draws, of_functions, of_mixing, of_operators
from verify_rates.proofs_check._checker.conditions.declaration import BLOCK, NUMBER, POINT, admitted
from verify_rates.proofs_check._checker.conditions.sums import CONDITIONS
from verify_rates.proofs_check._checker.steps.classes import NAMES
from verify_rates.proofs_check.checker import NO_MU, Refused

RNG = np.random.default_rng(0)
MINIMISER = fixed(RNG.normal(size=ENTRIES))
MU = 0.25
SEEDS = range(2)
IN_A_SUM_OF_ROUNDS = {"in flight"}  # test_lemmas_by_enumeration.py evaluates it

# --- functions ---


def kinked(low, high, alike=False):
    """Each entry has the curvature low on one side of a kink, and high on the other."""
    shape = ENTRIES if alike else (WORKERS, ENTRIES)
    kink, turned = RNG.normal(size=shape), RNG.choice((-1, 1), size=shape)

    def gradient(x):
        return np.where(turned * (x - kink) < 0, low, high) * (x - kink)

    return Function(gradient, lambda x: (gradient(x) * (x - kink)).sum(-1) / 2)


def with_corners(alike=False, mu=0.0):
    """A multiple of the 1-norm, with a corner at x* in the first entry."""
    corner = MINIMISER + RNG.normal(size=ENTRIES if alike else (WORKERS, ENTRIES)) * (np.arange(ENTRIES) > 0)

    def prox(x, step):
        moved = x - corner
        return corner + np.sign(moved) * np.maximum(np.abs(moved) - step / 2, 0) / (1 + step * mu)

    def gradient(x):
        return np.where(x == corner, 0.3, np.sign(x - corner)) / 2 + mu * (x - corner)

    return Function(gradient, lambda x: (np.abs(x - corner) / 2 + mu * (x - corner) ** 2 / 2).sum(-1), prox)


def linear(matrix, alike=False):
    """Each worker has this map in a basis of its own, and its own offset."""
    bases = np.linalg.qr(RNG.normal(size=(1 if alike else WORKERS, ENTRIES, ENTRIES)))[0]
    maps = bases @ matrix @ bases.swapaxes(1, 2)
    zero = RNG.normal(size=ENTRIES if alike else (WORKERS, ENTRIES))

    def gradient(x):
        return (maps @ (x - zero)[..., None])[..., 0]

    return Function(gradient, lambda x: (gradient(x) * (x - zero)).sum(-1) / 2)


def solved(own, *others):
    """The functions, after a common linear term has moved the solution of their sum to MINIMISER."""
    slope = mean(sum(function.gradient(MINIMISER) for function in (own, *others)))
    tilted = Function(lambda x: own.gradient(x) - slope, lambda x: own.value(x) - (slope * x).sum(-1))
    return [tilted, *others]


def wavy(scale=1.0):
    """Nonconvex functions whose mean has curvatures from 0.2 to 0.4, and its least value at MINIMISER."""
    (base,), signs = solved(kinked(0.2, 0.4, alike=True)), np.array([[1.0], [-1.0], [0.0]])
    return Function(
        lambda x: scale * (base.gradient(x) + signs * (2 + 0.6 * np.sin(x))),
        lambda x: scale * (base.value(x) + (signs * (2 * x - 0.6 * np.cos(x))).sum(-1)),
    )


HETEROGENEITY = ENTRIES * 2.6**2 * 2 / 3  # of those, at its largest
ONE = np.eye(ENTRIES)
SKEW = np.kron(np.eye(2), [[0, 1], [-1, 0]])
TURN = 0.6 * ONE + 0.8 * SKEW
MAPS = {  # with L = 1
    "quadratic": np.diag([MU, MU, 1, 1]),
    "symmetric_operator": np.diag([MU, MU, 1, 1]),
    "skew_operator": SKEW,
    "linear_operator": TURN,
    "monotone": MU * ONE + 3 * SKEW,
    "cocoercive": (ONE + TURN) / 2,
    "cocoercive_monotone": np.diag([MU, MU, 1, 1]),
    "lipschitz_operator": -TURN,
    "lipschitz_monotone": MU * ONE + (1 - MU**2) ** 0.5 * SKEW,
    "negatively_comonotone": -ONE + SKEW / 2,
    "nonexpansive_residual": ONE - (1 - MU) * TURN,
}
WITHOUT_MU = (*NO_MU, "skew_operator", "linear_operator")

# --- scripts ---


def shared(form):
    return [[[k, c] for k, c in form.items()], []]


def own(form):
    return [shared(form)[0]] * 2


X, Y = shared({1: "1"}), own({2: "1"})
EXACT = [["full_grad", X], ["full_grad", Y], ["full_grad", own({2: "1", 4: "-1"})]]
NOISY = [["grad", X], ["grad", own({1: "1", 3: "-1"})], ["grad", [[[1, "1"], [4, "-1"]], [[3, "1/2"]]]]]
FAR_AWAY = [["full_grad", shared({1: "30"})]]  # a measure may ask where no step does
STRONG = {"functions": "smooth_strongly_convex", "mu": "1/4", "zeta2_star": "1", "G2": "1"}
SMOOTH = {"functions": "smooth", "sigma2": "1/4"}


def of_class(name, alike):
    mu = 0.0 if name in WITHOUT_MU else MU
    if name in MAPS:
        function = linear(MAPS[name], alike)
    elif name in ("convex", "strongly_convex"):
        function = with_corners(alike, mu)
    else:
        function = kinked(mu or 0.1, 1, alike)
    problem = {"functions": name, "mu": str(Fraction(mu)), "zeta2_star": "1", "G2": "1"}
    problem |= {"zeta2_sup": "0"} if alike else {}
    return Case(problem, [EXACT], solved(function), MINIMISER, {"zeta2_sup": 0}, FAR_AWAY)


def of_sum(objective):
    others = [{"name": "h", "mu": "0", "L": None}, {"name": "r_i", "mu": "1/4", "L": None}]
    others += [{"name": "q_i", "mu": "1/4", "L": "1", "class": "quadratic"}]
    terms = [with_corners(alike=True), with_corners(mu=MU), linear(MAPS["quadratic"])]
    first, *_ = solved(kinked(MU, 1), *(terms[k - 1] for k in objective[1:]))
    calls = [["full_grad", X], ["prox", own({1: "1", 3: "-1"}), 1, "1/2"], ["prox", X, 1, "1"], ["prox", Y, 2, "2"]]
    calls += [["full_grad", X, 3], ["full_grad", own({6: "1"}), 3], ["full_grad", own({6: "1"})]]
    return Case(STRONG | {"others": others, "objective": objective}, [calls], [first, *terms], MINIMISER)


def strongly_convex(problem, *steps, **more):
    return Case(STRONG | problem, list(steps), solved(kinked(MU, 1)), MINIMISER, **more)


def nonconvex(problem, *steps, scale=1.0, **more):
    return Case(SMOOTH | problem, list(steps), [wavy(scale)], MINIMISER, {"zeta2_sup": HETEROGENEITY}, **more)


def operate(argument, *spec):
    return ["operate", argument, list(spec), [], False]


def in_norm(norm, spec, scale):
    calls = [["full_grad", X], operate(own({3: "1"}), *spec), operate(shared({3: "1"}), *spec)]
    calls += [["full_grad", own({1: "1", 4: "-1/2"})], ["full_grad", shared({1: "1", 4: "-2", 5: "1"})]]
    calls += [["full_grad", Y], ["full_grad", shared({1: "1", 5: "-1"})]]
    parabola = Function(lambda x: scale * (x - MINIMISER), lambda x: scale * ((x - MINIMISER) ** 2).sum(-1) / 2)
    return Case(SMOOTH | {"d": "4", "norm": norm}, [calls], [parabola], MINIMISER)


def local_steps(rows, **problem):
    step = script_of([["grad", own({1: "1"})]], [own(row) for row in rows])
    return strongly_convex({"sigma2": "1/4", **problem}, step, step, local_steps=2)


def multiples():
    """0, 1 and 2 times one parabola, which have the dissimilarity 2/3."""
    a = np.array([[0.0], [0.5], [1.0]])
    return Function(lambda x: a * (x - MINIMISER), lambda x: (a * (x - MINIMISER) ** 2).sum(-1) / 2)


def mixing_matrix(*eigenvalues):
    basis = np.linalg.qr(np.column_stack([np.ones(WORKERS), RNG.normal(size=(WORKERS, 2))]))[0]
    return basis @ np.diag([1, *eigenvalues]) @ basis.T


PAIR = [["grad", Y], ["same_grad", X], ["grad", own({2: "1", 3: "-1"})], ["same_grad", own({4: "1"})]]
COMPRESSED = [["grad", X], ["compress", own({3: "1"})], ["compress_shared", shared({4: "1"})], ["compress", Y]]
P = "1/3"
SAMPLED = [["grad", Y], ["sample", own({3: "1"}), P], ["same_sample", X, P], ["same_sample", Y, P]]
SAMPLED += [["full_grad", shared({1: "1", 4: "-1"})], ["same_sample", own({7: "1"}), P]]
GOSSIP = [["gossip", Y], ["grad", Y], ["gossip", own({4: "1"})], ["gossip", own({3: "1"})]]
GOSSIP += [["gossip", own({2: "1", 4: "2"})], ["grad", own({5: "1"})], ["gossip", own({8: "1"})]]
FIRST_MATRIX = [["grad", Y], ["new_gossip", Y], ["gossip", own({3: "1"})], ["gossip", own({4: "1"})]]
NEXT_MATRIX = [["full_grad", Y], ["new_gossip", own({3: "1"})]]
SHIFT = np.roll(np.eye(WORKERS), 1, 0)
SOMETIMES = [np.full((WORKERS, WORKERS), 1 / WORKERS), SHIFT]  # both rounds leave half, on average
CLIPPED = [["grad", X], operate(own({3: "1/2"}), "on_ball"), operate(shared({3: "2"}), "on_box")]
CLIPPED += [operate(own({3: "1/2", 4: "1"}), "on_ball"), operate(own({3: "1"}), "normalise")]
ATTACKED = [["grad", Y], operate(own({3: "1"}), "add_noise", "1/2"), operate(own({4: "1"}), "robust_mean", "1/2")]
ATTACKED += [operate(Y, "normalise"), operate(own({5: "1"}), "normalise"), operate(X, "sign")]
SHARES = [
    ["grad", Y],
    operate(own({3: "1"}), "share"),
    ["grad", own({2: "1", 4: "-1/2"})],
    operate(own({5: "1"}), "share"),
]
ERROR = [["1", own({3: "-1", 4: "1"})]]
INEXACT = [["full_grad", Y], ["free", shared({})]]
INEXACT += [
    ["require", shared({}), [*ERROR, [c, own({3: "1"})]], [], r, "0"] for c, r in (("-1/4", "=="), ("-1/2", "<="))
]

HEARS = np.array([[1.0, 0, 9], [1, 5, 0], [0, 1, 1]])
PULLS, PUSHES = HEARS / HEARS.sum(1, keepdims=True), HEARS / HEARS.sum(0)
CHAINED = [["grad", Y], ["pull", Y, shared({})], ["push", own({3: "1"}), shared({})], ["grad", own({4: "1"})]]
CHAINED += [["pull", own({4: "1", 5: "-1/2"}), own({4: "1"})], ["push", own({5: "1", 6: "1", 3: "-1"}), own({5: "1"})]]
CHAINED += [["perron_mean", own({7: "1", 2: "1"})]]


def of_directed_graph():
    """Each constant is just above its value, and a gain is that of a single call."""
    u, v = perron_vector(PULLS.T), perron_vector(PUSHES)
    centring = np.eye(WORKERS) - 1 / WORKERS
    pull, push = (np.linalg.norm(centring @ matrix @ centring, 2) for matrix in (PULLS, PUSHES))
    pairs = {"pull": (pull, u.var()), "push": (push, v.var()), "overlap": ((u * v).mean() - 0.1, (u * v).mean())}
    return {name: [str(Fraction(c + 1e-6)) for c in pair] for name, pair in pairs.items()}


AT_MINIMISER = {"sigma2": "1/4", "expected_smoothness": "50"}
CASES = {
    f"{name}{', one for all' * alike}": of_class(name, alike)
    for name in NAMES
    if name != "smooth"
    for alike in (False, True)
} | {
    "smooth": nonconvex({"pl": "1/5", "zeta2_sup": "1", "G2": "1"}, NOISY, measure=FAR_AWAY),
    "a sum": of_sum([0, 1, 2, 3]),
    "a sum with terms outside the objective": of_sum([0, 2]),
    "pairs": strongly_convex({"sigma2": "1", "L_sample": "5/4"}, PAIR, curvature_of_noise=MU),
    "nonconvex pairs": nonconvex({"L_sample": "2"}, PAIR, curvature_of_noise=1),
    "contractive": strongly_convex({"delta": "1/4", "downlink": {"omega": "2"}}, COMPRESSED),
    "unbiased": strongly_convex({"omega": "3", "downlink": {"delta": "1/2"}}, COMPRESSED),
    "absolute": strongly_convex(
        {"Delta2": "1", "downlink": {"delta": "1/100"}}, COMPRESSED, constants={"Delta2": 0.01}
    ),
    "masks": strongly_convex({"mask": "1/4"}, [["grad", Y], ["masked", own({3: "1"})], ["masked", Y]]),
    "a sample of one": strongly_convex({"sampled": "1"}, SAMPLED),
    "independent workers": strongly_convex({}, SAMPLED),
    "one matrix": strongly_convex(
        {"mixing": ["-1/4", "3/4"]}, GOSSIP, matrices=[mixing_matrix(-0.25, 0.5)], one_matrix=True
    ),
    "any matrices": strongly_convex({"mixing": ["0", "1/2"]}, GOSSIP, matrices=[mixing_matrix(0, 0.5)]),
    "changing matrices": strongly_convex(
        {"consensus": ["1/2", "1"]}, FIRST_MATRIX, NEXT_MATRIX, matrices=[SOMETIMES, SHIFT]
    ),
    "changing symmetric matrices": strongly_convex(
        {"consensus": ["3/4", "1"], "mixing": ["-1", "1"]},
        FIRST_MATRIX,
        NEXT_MATRIX,
        matrices=[mixing_matrix(-1, 0.9), mixing_matrix(0.5, -0.5)],
    ),
    "a directed graph": strongly_convex({"directed": of_directed_graph()}, CHAINED, matrices=[PULLS, PUSHES]),
    "the max norm": in_norm(["max", "0"], ["sign"], 1 / ENTRIES),
    "the spectral norm": in_norm(["spectral", "2"], ["polar", "2"], 1 / 2),
    "signs without a norm": nonconvex({"d": "4"}, in_norm(None, ["sign"], 1).steps[0]),
    "clipping": nonconvex({"d": "4"}, CLIPPED, scale=0.1),
    "clipping in a theorem": nonconvex({"L": "L", "d": "4", "sigma2": "sigma2"}, CLIPPED, scale=0.1, in_letters=True),
    "attackers": nonconvex({"d": "4"}, ATTACKED),
    "shares": nonconvex({}, SHARES),
    "stated conditions": strongly_convex({}, INEXACT),
    "local steps": local_steps([{1: "1", 3: "-1/10"}, {2: "1"}]),
    "local momentum": local_steps([{1: "1", 2: "-1/20", 3: "-1/10"}, {2: "1/2", 3: "1"}]),
    "growing noise": nonconvex({"noise_growth": "3"}, NOISY),
    "clipping of growing noise": nonconvex({"d": "4", "noise_growth": "300"}, CLIPPED, scale=0.1),
    "local steps with growing noise": local_steps([{1: "1", 3: "-1/10"}, {2: "1"}], noise_growth="50"),
    "momentum with growing noise": local_steps([{1: "1", 2: "-1/20"}, {2: "1/2", 3: "1"}], noise_growth="50"),
    "expected smoothness": strongly_convex(AT_MINIMISER, NOISY),
    "clipping with expected smoothness": strongly_convex(AT_MINIMISER | {"d": "4"}, CLIPPED),
    "local steps with expected smoothness": local_steps([{1: "1", 3: "-1/10"}, {2: "1"}], **AT_MINIMISER),
    "momentum with expected smoothness": local_steps([{1: "1", 2: "-1/20"}, {2: "1/2", 3: "1"}], **AT_MINIMISER),
    "dissimilar": Case(
        SMOOTH | {"zeta2_sup": "0", "dissimilarity": "2/3"}, [NOISY], [multiples()], MINIMISER, {"zeta2_sup": 0}
    ),
}
CASES["a sum with expected smoothness"] = replace(
    CASES["a sum"], problem=CASES["a sum"].problem | AT_MINIMISER, steps=[NOISY]
)

# --- all rows ---


@cache
def concrete(name, seed):
    return Concrete(CASES[name], seed)


def rows_of(run, declared):
    """All that the checker admits, with their facts."""
    count_of_numbers = 8 if list(declared.arguments).count(NUMBER) == 1 else 3
    counts = {POINT: len(run.points), BLOCK: 2 + len(run.draws), NUMBER: count_of_numbers}
    for numbers in itertools.product(*(range(counts.get(one, len(run.calls))) for one in declared.arguments)):
        try:
            row = admitted(declared, run, numbers, Fraction(1))
            yield row, declared.fact(run, *numbers)
        except Refused:
            continue


def excesses(run, declared):
    """For each row, the left side less the right side, over the sum of the sizes of their terms.

    A matrix of rows counts as one: with its largest eigenvalue, and with its distance from being symmetric.
    """
    matrices = defaultdict(dict)
    for row, fact in rows_of(run, declared):
        terms = run.terms_of(fact)
        if declared.matrix:
            matrices[declared.matrix(row)][tuple(row.numbers[:2])] = terms
        elif (scale := sum(map(abs, terms))) > ROUNDING:
            yield (abs(sum(terms)) if declared.is_equation else sum(terms)) / scale
    for entries in matrices.values():
        rows = sorted({k for k, _ in entries})
        matrix = np.array([[sum(entries[k, m]) for m in rows] for k in rows])
        if (scale := max(sum(map(abs, terms)) for terms in entries.values())) > ROUNDING:
            asymmetry = np.abs(matrix - matrix.T).max() / scale
            yield asymmetry if asymmetry > ROUNDING else np.linalg.eigvalsh(matrix).max() / scale


@cache
def largest_excesses(name):
    """Of each condition that has a row in this case."""
    found = {
        declared.name: [excess for seed in SEEDS for excess in excesses(concrete(name, seed), declared)]
        for declared in CONDITIONS.values()
    }
    return {condition: max(own) for condition, own in found.items() if own}


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_every_admitted_row_holds(name):
    found = largest_excesses(name)
    assert found and not {condition: excess for condition, excess in found.items() if excess > ROUNDING}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "condition"), [("", "noise"), ("a sum with ", "noise"), ("local steps with ", "local noise")]
)
def test_expected_smoothness_is_attained(name, condition):
    assert largest_excesses(f"{name}expected smoothness")[condition] == pytest.approx(0, abs=ROUNDING)


@pytest.mark.slow
def test_a_clipped_noise_needs_a_bounded_variance():
    assert "noisy call" in largest_excesses("clipping")
    assert "noisy call" not in largest_excesses("clipping with expected smoothness")


@pytest.mark.slow
def test_the_drift_allows_for_a_noise_that_lies_in_the_first_step():
    """The function is flat beyond the first point, so only the first step has a growing noise."""
    case = local_steps([{1: "1", 3: "-1/10"}, {2: "1"}], noise_growth="5000")
    run = Concrete(case, 0)
    start = run.of(run.places[0])
    flat = case.functions[0]._replace(gradient=lambda x: 1.0 * np.isclose(x, start))
    (excess,) = excesses(Concrete(replace(case, functions=[flat]), 0), CONDITIONS["drift"])
    assert excess == pytest.approx((1 - 2) / (1 + 2), abs=0.01)  # the right side has only the 2 of Young to spare


@pytest.mark.slow
def test_every_condition_is_tried_where_its_sides_are_near():
    """So a new condition needs a case, in which its negative terms are less than 4 times its positive ones."""
    nearest = defaultdict(lambda: -1.0)
    for name in CASES:
        for condition, excess in largest_excesses(name).items():
            nearest[condition] = max(nearest[condition], excess)
    assert nearest.keys() == CONDITIONS.keys() - IN_A_SUM_OF_ROUNDS
    assert not {condition: excess for condition, excess in nearest.items() if excess <= (1 - 4) / (1 + 4)}


@pytest.mark.slow
def test_the_sums_of_a_directed_graph_follow_their_recursions():
    run = concrete("a directed graph", 0)
    for matrix, first, second in ((PULLS, 1, 4), (PUSHES, 2, 5)):
        (_, last), _ = run.directed[first].bounds[0]
        e, source, _ = run.directed[second].fading[0]
        before = run.of(last) + run.of(source)
        assert np.abs(mean(before)).max() < ROUNDING < 0.01 < np.abs(before).max()
        assert np.abs(run.of(e) - side_of(matrix @ before, DEVIATION)).max() < ROUNDING
    assert np.abs(run.of(run.directed[5].fading[1].total) - before).max() < ROUNDING


NEEDED = [
    ("across", of_functions.IS_COMMON, "smooth_strongly_convex"),
    ("pair", of_functions.HAS_PAIRS, "lipschitz_operator"),
    ("relation", of_functions.AT_MINIMISER_IF_NEEDED, "secant_error_bound"),
    ("adjoint", of_functions.HAS_SYMMETRY, "linear_operator"),
    ("infimum", of_functions.IS_NO_SUM, "a sum"),
    ("infimum", of_functions.IS_SMOOTH, "convex"),
    ("gradient", of_functions.IS_ASKED, "smooth"),
    ("heterogeneity", of_functions.IS_SHARED_POINT, "smooth_strongly_convex, one for all"),
    ("absolute", of_draws.HAS_ABSOLUTE_ERROR, "absolute"),
    ("sample mean", of_draws.IS_FIXED_AND_LATER, "a sample of one"),
    ("symmetry", of_mixing.ONE_MATRIX, "changing symmetric matrices"),
    ("two calls", of_operators.OF_ONE_OPERATOR, "attackers"),
    ("gradient in norm", of_operators.HAS_DISTANCE, "the max norm"),
    ("stated equal", of_operators.IS_EQUATION, "stated conditions"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("condition", "hypothesis", "name"), NEEDED, ids=[f"{c} on {name}" for c, _, name in NEEDED])
def test_a_condition_without_its_hypothesis_is_seen_to_fail(condition, hypothesis, name):
    declared = CONDITIONS[condition]
    careless = declared._replace(needs=[other for other in declared.needs if other is not hypothesis])
    assert max(excess for seed in SEEDS for excess in excesses(concrete(name, seed), careless)) > 1000 * ROUNDING


def test_every_condition_names_clauses_that_exist():
    named = {name for declared in CONDITIONS.values() for names in declared.assumes for name in names.split(" or ")}
    assert named <= {"functions", *CLAUSES, *MEANINGS}
    assert [name for name, declared in CONDITIONS.items() if not declared.assumes] == ["initial"]  # it defines D


# --- what the blocks assume of the draws ---


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in CASES if name.partition(",")[0] not in set(NAMES) - {"smooth"}])
def test_the_blocks_say_how_each_unknown_depends_on_each_draw(name):
    run = concrete(name, 0)
    unknowns = {k for _, k in run.known}
    values = {k: sum(run.known[side, k] for side in BOTH if (side, k) in run.known) for k in unknowns}
    for block, ((_, of_means), (_, of_deviations)) in enumerate(run._blocks()):
        parts = {k: in_block(value, block) for k, value in values.items()}
        absent = unknowns - {*of_means, *of_deviations}
        assert all(np.abs(parts[k]).max() < ROUNDING for k in absent)
        independent = [parts[k] for k in unknowns - absent if block >= 2 and of_means[k] == of_deviations[k]]
        for u, v in itertools.combinations_with_replacement(independent, 2):
            assert inner(mean(u), mean(v)) == pytest.approx(inner(u, v) / WORKERS, abs=ROUNDING)
    assert any(np.abs(side_of(value, DEVIATION)).max() > 0.1 for value in values.values())
