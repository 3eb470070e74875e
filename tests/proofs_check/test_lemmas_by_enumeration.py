"""The conditions of summed rounds and of queues hold on random steps, over all paths of the noise, in fractions."""

import itertools
import random
from collections import Counter, defaultdict
from fractions import Fraction

import pytest

from verify_rates.proofs_check._checker.algebra.vectors import MEAN, added
from verify_rates.proofs_check._checker.conditions.sums import CONDITIONS, Run
from verify_rates.proofs_check._checker.steps import queues, summed_round
from verify_rates.proofs_check._checker.steps.problem import CONSTANTS, Problem
from verify_rates.proofs_check._checker.steps.scripts import WORDS, Script

X, M, Y, Z, G = 1, 2, 3, 4, 5  # the registers: the model, a momentum, two anchors, and the gradient
START = [1, 0, 1, 1]
WORKERS = range(2)
HALF = Fraction(1, 2)


def some(rng, low, high):
    return Fraction(rng.randint(round(10 * low), round(10 * high)), 10)


def gradient_of(rng):
    """Of a 1-smooth function with a kink in its gradient."""
    left, right, kink, height = rng.choice((-1, 0, 1)), rng.choice((-1, HALF, 1)), some(rng, -1, 1), some(rng, -3, 3)
    return lambda x: height + (x - kink) * (left if x < kink else right)


def written(mean, deviation):
    return [[[k, str(c)] for k, c in side.items() if c] for side in (mean, deviation)]


def script(calls, vectors):
    return Script({"calls": calls, "vectors": vectors, "forms": []}, len(vectors), (*WORDS, "delay"))


def mixed(*terms):
    total = defaultdict(Fraction)
    for c, form in terms:
        for k, a in form.items():
            total[k] += c * a
    return total


def value(v, registers):
    """Of each worker."""
    means = [sum(register) / len(WORKERS) for register in registers]
    mean = sum((c * means[k] for k, c in v[0].items()), Fraction(0))
    return [mean + sum(c * (registers[k][i] - means[k]) for k, c in v[1].items()) for i in WORKERS]


# --- summed rounds ---


def random_steps(rng, lemma):
    """A local step and a last one.  The anchors often end equal, and a local step may read only the mean of Y."""
    shared = {Y} if rng.random() < 0.6 else set()
    step, r = some(rng, 0.1, 0.5) / 4, some(rng, 0, 0.9)

    def local(form):
        return form, {k: c for k, c in form.items() if k not in shared}

    pulls = {Y: some(rng, -0.2, 0.2), Z: some(rng, -0.2, 0.2)}
    rows = {X: {X: 1, G: -step, **pulls}, M: {M: 1}, Y: {Y: 1}, Z: {Z: 1}}
    if lemma == "drift":
        rows[M] = {M: 1, G: some(rng, -1, 1)}
    elif lemma == "momentum":
        rows[M] = {M: r, G: some(rng, 0.1, 1), Z: some(rng, -0.2, 0.2)}
        rows[X][M] = some(rng, -0.3, 0.3)
    else:
        rows[X][X] = r
    ask = ["grad", written(*local({X: 1, M: rng.choice((0, some(rng, -0.5, 0.5))), Z: rng.choice((0, HALF))}))]

    def end():
        form = mixed(*((some(rng, -1, 1), rows[k]) for k in (X, M, Z)))
        return written({**form, G + 1: some(rng, -1, 1)}, mixed((rng.choice((0, HALF, 1)), local(form)[1])))

    common = end()
    ends = [common if k != M and rng.random() < 0.7 else end() for k in rows]
    further = ["full_grad", written(*local(rows[X]))]
    return script([ask], [written(*local(row)) for row in rows.values()]), script([ask, further], ends)


def real_round(steps, gradients, state, noises):
    """The state after the round, and for each step its points, its gradients without noise, and its results."""
    trace = []
    for t, noise in enumerate(noises):
        step = steps[t == len(noises) - 1]
        registers = [[0, 0], *state]
        points = value(step.calls[0].argument, registers)
        exact = [gradients[i](points[i]) for i in WORKERS]
        registers.append([exact[i] + noise[i] for i in WORKERS])
        trace.append((points, exact, [value(v, registers) for v in steps[0].vectors]))
        state = finished(step, step.calls[1:], gradients, registers)
    return state, trace


def finished(step, calls, gradients, registers):
    for call in calls:
        registers = [*registers, [gradients[i](x) for i, x in enumerate(value(call.argument, registers))]]
    return [value(v, registers) for v in step.vectors]


def drift_ratios(seed, lemma):
    """Of the left side to the right side of each condition.  On the way, the summed step must equal the round."""
    rng = random.Random(seed)
    steps, gradients, H = random_steps(rng, lemma), [gradient_of(rng) for _ in WORKERS], rng.randint(1, 4)
    sigma = rng.choice((0, 1, 10))
    whole = summed_round.Summed(steps, START, Fraction(H), 1 - Fraction(1, H))
    assert whole.lemma == lemma
    weights = [whole.fade ** (H - 1 - j) if lemma == "proximal drift" else Fraction(1) for j in range(H)]
    weights = [weight / sum(weights) for weight in weights]
    x_0 = some(rng, -2, 2)
    state, _ = real_round(steps, gradients, [[x_0 * starts] * 2 for starts in START], [(1, -2)] * H)
    calls = [call for call in whole.script.calls if call.drift]
    left, right = Counter(), Counter()
    for signs in itertools.product({-sigma, sigma}, repeat=H):  # a worker's local steps read only its own noise
        noises = [(sign, -sign) for sign in signs]
        after, trace = real_round(steps, gradients, state, noises)
        noisy = [
            sum(w * (g[i] + e[i]) for w, (_, g, _), e in zip(weights, trace, noises, strict=True)) for i in WORKERS
        ]
        momentum = trace[-1][2][M - 1]
        registers = [[0, 0], *state, *[noisy, momentum][: len(calls)]]
        assert finished(whole.script, whole.script.calls[len(calls) :], gradients, registers) == after
        for (w, (points, exact, _)), i in itertools.product(zip(weights, trace, strict=True), WORKERS):
            for k, (call, u) in enumerate(zip(calls, (points[i] - trace[0][0][i], momentum[i]), strict=False)):
                terms, variance, loop = call.drift
                left[k] += w * (1 - summed_round.LOOP * loop**2) * u**2
                for c, b, v in terms:
                    right[k] += w * c * ((value(v, registers)[i] + b * exact[i]) ** 2 + b**2 * variance * sigma**2)
    assert all(right[k] or left[k] <= 0 for k in left)
    return [left[k] / right[k] for k in left if right[k]]


@pytest.mark.slow
@pytest.mark.parametrize(("lemma", "reached"), [("drift", 0.45), ("momentum", 0.3), ("proximal drift", 0.3)])
def test_a_summed_round_is_exact_and_its_drift_is_bounded(lemma, reached):
    ratios = [ratio for seed in range(60) for ratio in drift_ratios(seed, lemma)]
    assert reached < max(ratios) <= 1


# --- queues ---


def in_flight_sums(seed, vary):
    """For each condition and each k, the weighted sum over the first k rounds, which must not be positive.

    The step is delayed error feedback with random factors.  Its compressor and its adversary see the past.
    """
    rng = random.Random(seed)
    tau, sigma = rng.randint(1, 3), (0, 1, 10)[seed % 3]
    rounds = 5 if sigma else 30
    gamma, c, gradient = some(rng, 0.1, 0.5), some(rng, 0.5, 2), gradient_of(rng)
    of_e = 0 if vary else rng.choice((0, c, some(rng, -1, 1)))
    r = rng.choice((1, 1 - Fraction(1, 4 * tau)))
    stated = {"functions": "smooth", "L": "1", "mu": "0", "n": "1", "mixing": None, **dict.fromkeys(CONSTANTS)}
    run = Run(Problem(stated | {"tau": str(tau), "delta": "1/2", "picked": ["delays"] * vary}))
    x, S, e, g, sent, arrival = range(1, 7)
    owed = {e: 1, g: gamma}
    calls = [["grad", written({x: 1}, {})], ["compress", written(owed, {})], ["delay", written({sent: c}, {})]]
    moved = [{x: 1, arrival: -1}, {S: 1, sent: c, arrival: -1}, {**owed, sent: -1}]
    before = [added((1, run.origin), (1, run.unknown())), run.unknown(), run.unknown()]
    after, _ = run.run(script(calls, [written(form, {}) for form in moved]), before, is_step=True)
    potentials = Script({"calls": [], "vectors": [written({e: of_e}, {})], "forms": []}, 3, ())
    queues.state_in_flight(run, [1, 0, 0], (before, after), potentials, r)

    picks = [rng.randint(0, tau) for _ in range(rounds)]
    sums = Counter()
    for noises in itertools.product({-sigma, sigma}, repeat=rounds):
        model, memory, flying, old_p = Fraction(1), Fraction(0), [], [0] * tau
        for t, noise in enumerate(noises):
            exact = gradient(model)
            argument = memory + gamma * (exact + noise)
            error = -argument / 2 if argument > 0 else argument / 3
            delay = (picks[t] if model < 1 else tau) if vary else tau
            known = {"origin": 0, "state": model, "state #1": sum(v for _, v, _ in flying), "state #2": memory}
            known |= {"state #3": sum(xi for _, _, xi in flying), "state #4": old_p[t]}
            flying.append((t + delay, c * (argument + error), c * gamma * noise))
            arrived = sum(v for due, v, _ in flying if due == t)
            known |= {"point 0": exact, "call 0": noise, "call 1": error, "call 2": arrived}
            for name in run.in_flight:
                squares = [(w, v) for w, v, *_ in CONDITIONS["in flight"].fact(run, *name).products]
                total = sum(w * sum(a * known[run.names[k]] for k, a in v[MEAN].items()) ** 2 for w, v in squares)
                sums.update({(name, k): total / Fraction(r) ** t for k in range(t, rounds)})
            old_p.append(of_e * memory)
            model, memory, flying = model - arrived, -error, [one for one in flying if one[0] > t]
    return sums


@pytest.mark.slow
@pytest.mark.parametrize("vary", [False, True])
def test_what_is_in_flight_is_bounded(vary):
    all_sums = [in_flight_sums(seed, vary) for seed in range(24)]
    assert all(total <= 0 for sums in all_sums for total in sums.values())
    assert {name[2] for sums in all_sums for name, _ in sums} == ({0, 1, 2, 4} if vary else {0, 1, 2, 3, 4})


@pytest.mark.slow
def test_a_shift_is_not_free(monkeypatch):
    monkeypatch.setattr(queues, "KAPPA", 1)
    assert any(total > 0 for seed in range(0, 60, 3) for total in in_flight_sums(seed, False).values())
