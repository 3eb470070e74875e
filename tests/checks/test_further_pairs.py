"""Six more theorems with damaged copies: decreasing steps, means over rounds, and L far from 1.

The labels "true" and "false" are model-labelled.  Each comment says why the theorem holds, and why its copy does not.
"""

from dataclasses import replace

import pytest
from held_out_pairs import GAP, GRADIENT, each
from test_held_out_pairs import claim, without_proofs  # noqa: F401  (a fixture)

import verify_rates as vr
from verify_rates.checks._base.verdicts import Verdict

ROUNDS = {"take": "mean_of_rounds", "letters": {"R": "N/H"}}
DRIFT = "gamma**2*L**2*H*(sigma2 + H*zeta2_sup)"
ATTACKED = ("rounds", "long_first_steps", "proximal")
THEOREMS = {
    # The sum of L R2/(4 r H + 2) over the rounds.  Its first term does not fall with H.
    "rounds": (
        claim(
            "L*R2*(1/2 + (1 + log(R))/(4*H))/R",
            "local_sgd",
            GAP,
            lets={"L": "250", "gamma": "1/L"},
            setting=each(n=1),
            **ROUNDS,
        ),
        "4*L*R2*(1 + log(N/H))/N",
    ),
    # FedAvg with two step sizes.  On a quadratic, the floor does not fall with H.
    "fedavg": (
        claim(
            f"O(F0/(alpha*gamma*H*R) + alpha*gamma*L*sigma2/n + {DRIFT})",
            "fedavg",
            GRADIENT,
            lets={"p": "1"},
            when=("gamma <= 1/(8*L*H)", "alpha*gamma <= 1/(2*L*H)"),
            setting=each("smooth", noise=True),
            **ROUNDS,
        ),
        f"O(F0/(alpha*gamma*N) + alpha*gamma*L*sigma2/(n*H) + {DRIFT})",
    ),
    # The usual induction for steps 3/(mu (t + 3 kappa)).  On mu x^2/2 the gap tends to 0.9 sigma2/(mu N).
    "shifted": (
        claim(
            "(3*L*F0/mu + 9*L*sigma2/(4*mu**2))/(N + 3*L/mu)",
            measure=GAP,
            lets={"L": "0.002", "gamma": "3/(mu*t + 3*L)"},
            when=("mu > 0",),
            setting=each(n=1, noise=True),
        ),
        "(3*L*F0/mu + 9*sigma2/(4*L))/(N + 3*L/mu)",
    ),
    # That induction from the first short step on.  Noise allows no more than 1/N.
    "long_first_steps": (
        claim(
            "O(1/N)",
            measure=GAP,
            lets={"L": "40", "mu": "10", "gamma": "8/(mu*(t + 1))"},
            setting=each(n=1, noise=True),
        ),
        "O(1/N**1.5)",
    ),
    # The gap is at most R2 over twice the sum of the steps, and a multiple of |x| reaches half of that.
    "proximal": (
        claim("O(R2/sqrt(N))", "fedprox", GAP, lets={"gamma": "1/sqrt(t + 1)"}, setting=each("convex", n=1)),
        "O(R2/N)",
    ),
    # The descent lemma.  On a long slope, the squared gradient is F0 over the sum of the steps.
    "cube_root": (
        claim(
            "2*L*F0/N**(2/3)",
            measure=GRADIENT,
            take="best",
            lets={"L": "3000", "gamma": "1/(L*(t + 1)**(1/3))"},
            setting=each("smooth", n=1),
        ),
        "8*L*F0/N",
    ),
}


def checked(name, one):
    return vr.check([one], jobs=1, attack="6 points" if name in ATTACKED else None).results[0]


@pytest.mark.thinned(2)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", THEOREMS)
def test_a_theorem_is_told_from_its_damaged_copy(name):
    true, damaged_bound = THEOREMS[name]
    assert checked(name, true).verdict is (Verdict.INCONCLUSIVE if name == "long_first_steps" else Verdict.CONSISTENT)
    assert checked(name, replace(true, bound=damaged_bound, expect="fails")).verdict is Verdict.REFUTED


@pytest.mark.slow
@pytest.mark.parametrize("constant", [{"L": "0.002"}, {"L": "5000"}, {"mu": "5"}])
@pytest.mark.parametrize(("power", "verdict"), [("2*N", Verdict.CONSISTENT), ("3*N", Verdict.REFUTED)])
def test_a_claim_may_fix_a_constant_far_from_one(constant, power, verdict):
    lets = constant | {"gamma": "1/(2*L)"}
    linear = claim(f"(1 - gamma*mu)**({power})*R2", lets=lets, setting=each(n=1), expect="fails")
    assert vr.check([linear], jobs=1).results[0].verdict is verdict
