"""A claim may name any parameter of its method, count rounds, and tie the step size to the number of steps."""

from dataclasses import replace
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._by_theorem.claim_as_rate import read
from verify_rates.checks._by_theorem.scope import Source, scope_of
from verify_rates.checks.reports.witness import stored, stored_with_claim
from verify_rates.solvers.method import REGISTRY

EXACT = vr.Setting("smooth", per_worker=True)
NOISY = replace(EXACT, noise=True)


class Server(NamedTuple):
    x: vr.Shared


class Workers(NamedTuple):
    x: vr.PerWorker


def descent(*names):
    """Gradient descent whose step size is the product of these parameters."""

    def step(s, w, h, t):
        move = vr.mean(w, vr.grad(w, s.x))
        for name in names:
            move = getattr(h, name) * move
        return Server(s.x - move)

    hyper = NamedTuple("Hyper", [(name, float) for name in names])
    return vr.method(state=Server, hyper=hyper, name="descent_by_" + "_".join(names))(step)


def local(step_size, length, rounds=1):
    def step(s, w, h, t):
        x = s.x - getattr(h, step_size) * vr.grad(w, s.x)
        return Workers(vr.spread(w, vr.mean(w, x)) if (t + 1) % (rounds * getattr(h, length)) == 0 else x)

    hyper = NamedTuple("Hyper", [(step_size, float), (length, int)])
    return vr.method(state=Workers, hyper=hyper, name=f"local_by_{length}")(step)


def claim(method, bound, *when, setting=EXACT, **fields):
    fields |= {"measure": "grad_norm", "take": "mean", "source": "derived"}
    return vr.Claim("theirs.1", "A rate.", method=method, bound=bound, when=when, setting=setting, **fields)


def checked(one):
    return vr.check([one], jobs=1).results[0]


@pytest.fixture(autouse=True)
def own_methods_and_no_search_for_proofs(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "0")
    yield
    for name in [name for name in REGISTRY if name.startswith(("descent_by_", "local_by_"))]:
        del REGISTRY[name]


@pytest.mark.exhaustive
@pytest.mark.parametrize("size", ["gamma*eta_g", "lr", "lr*server_lr", "gamma*m", "gamma*C", "gamma*ratio"])
def test_a_bound_in_the_methods_own_names_is_judged(size, tmp_path):
    names = size.split("*")
    grid = vr.product(L=3, N=2, **dict.fromkeys(names, 0.25))
    method = descent(*names)
    true = claim(method, f"2*F0/({size}*N)", f"{size} <= 1/L", grid=grid)
    assert checked(true).verdict.value == "holds"
    report = vr.check([claim(method, f"F0/(2*{size}*N)", f"{size} <= 1/L", grid=grid)], jobs=1)
    (result,) = report.results
    assert result.counterexample.count(f" {names[-1]} = 0.25") == 1
    assert "_of_method" not in report.details()
    vr.write_html(report, tmp_path / "report.html")
    witness = stored_with_claim(result.claim, result.witness)
    del REGISTRY[method.name]  # the authors need not have the file
    assert vr.replay(witness).reproduced


@pytest.mark.slow
@pytest.mark.parametrize(("name", "letters"), [("lr", {}), ("eta", {}), ("s", {"s": "gamma"})])
def test_the_search_knows_a_step_size_under_another_name(name, letters):
    bound = f"O(F0/({name}*N) + {name}*L*sigma2/n**2)"
    result = checked(claim(descent(name), bound, f"{name} <= 1/L", setting=NOISY, letters=letters))
    assert result.verdict.value == "refuted"
    assert "gamma" not in result.counterexample
    witness = stored("theirs.1", result.witness)
    witness["point"][name] = witness["point"].pop("gamma")  # as 1.0 wrote it
    assert vr.replay(witness, result.claim).reproduced


@pytest.mark.slow
def test_a_step_size_may_be_tied_to_the_number_of_steps():
    fields = {"letters": {"T": "N"}, "lets": {"lr": "1/(L*sqrt(T))"}, "grid": vr.product(L=50, T=4)}
    method = descent("lr")
    assert checked(claim(method, "2*L*F0/sqrt(T)", **fields)).verdict.value == "holds"
    assert "lr = 0.01" in checked(claim(method, "2*L*F0/T", **fields)).counterexample


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bound", "limit", "is_proved"),
    [
        ("lr*L*sigma2/n", "1/L", True),
        ("lr*sigma2/n", "1/L", False),
        ("lr*L*sigma2/n", "1", False),
        ("lr*L*sigma2/n", "3/L", False),
    ],
)
def test_a_step_size_under_another_name_has_a_proof_for_all_parameters(bound, limit, is_proved):
    about = claim(descent("lr"), f"2*F0/(lr*N) + {bound}", f"lr <= {limit}", setting=NOISY)
    scope = scope_of(about, Source({}, 4))
    assert (scope is not None and scope.is_whole) == is_proved


def test_a_misspelt_parameter_is_refused():
    with pytest.raises(vr.UsageError, match="unknown name 'eta_gg'; did you mean 'eta_g'"):
        checked(claim(descent("gamma", "eta_g"), "F0/eta_gg"))
    with pytest.raises(vr.UsageError, match="unknown name 'eta_g'"):
        checked(claim("gd", "F0/eta_g"))


@pytest.mark.parametrize(("name", "bound"), [("C", "O(F0/C)"), ("pi", "F0/pi")])
def test_a_parameter_with_two_meanings_is_refused(name, bound):
    with pytest.raises(vr.UsageError, match="rename"):
        checked(claim(descent("gamma", name), bound))


def test_a_parameter_is_no_unknown_constant():
    assert not claim(descent("gamma", "C"), "F0/(C*gamma*N)").unknown_constants


@pytest.mark.parametrize("length", ["K", "H", "tau"])
def test_a_grid_may_count_rounds(length):
    fields = {"letters": {"R": f"N/{length}"}, "grid": vr.product(R=2, **{length: 3})}
    in_rounds = claim(local("lr", length), "F0/(lr*R)", **fields)
    assert in_rounds.grid == ({"H": 3, "N": 6},)
    assert in_rounds.when == ("N == H*ceiling(N/H)",)


def test_rounds_without_their_length_are_refused():
    with pytest.raises(vr.UsageError, match="gives R and K as integers"):
        claim(local("lr", "K"), "F0/R", letters={"R": "N/K"}, grid=vr.product(R=2))


@pytest.mark.parametrize(
    ("rounds", "when", "is_covered"), [(1, ["N % H == 0"], True), (1, [], False), (2, ["N % H == 0"], False)]
)
def test_a_proof_for_whole_rounds_covers_only_a_claim_about_these(rounds, when, is_covered):
    about = claim(local("gamma", "H", rounds), "9*F0/(gamma*N)", "H == 2", *when)
    assert read(about, {}, "all").has_every_n == is_covered


@pytest.mark.exhaustive
def test_a_proved_claim_in_rounds_is_certified(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "25")
    bound = "O(F0/(gamma*H*R) + gamma**2*L**2*H**2*zeta2_sup)"
    result = checked(claim("local_sgd", bound, "gamma <= 1/(8*L*H)", letters={"R": "N/H"}))
    assert result.verdict.value == "certified"
