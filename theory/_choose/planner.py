"""Find the hyper-parameters that provably reach an accuracy soonest.

The time is the number of steps times the seconds per step. The steps come from a claim's bound at its best step size.
The seconds come from the steady state of the time line; a real run adds at most one pass through the pipeline
(``deco.14.repaired``). The bound uses the compressor's contraction delta, and the link uses its bytes,
including indices.
"""

from __future__ import annotations

import itertools
import math
import numbers
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import sympy as sp

from verify_rates._support import views
from verify_rates._support.later import later
from verify_rates.errors import Unsupported, UsageError, is_truth, nearest, whole
from verify_rates.solvers.method import _BuiltIn, get_method
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._choose.accumulation import batches
from verify_rates.theory._choose.choice import UNREACHED, Choice, Choices, carried, graphs_of
from verify_rates.theory._choose.sensitivity import Sensitivity, Values, sensitivity
from verify_rates.theory._inputs.bends import BY_ROWS, at_own_size
from verify_rates.theory._letters import units
from verify_rates.theory._letters.numbers import holds, number
from verify_rates.theory._letters.symbols import parse
from verify_rates.theory._letters.table import LETTERS, SYMBOLS
from verify_rates.theory._timeline.graph import EventGraph
from verify_rates.theory._timeline.tasks.load import FLOAT_BITS, message_bits
from verify_rates.theory._timeline.tasks.rounds import LONGEST_QUEUE
from verify_rates.theory.claims import Claim, _is_about, _refuse_namesake, claims

with later():
    from verify_rates.problems import get_problem
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory._choose.problems import require_covered, require_plannable

if TYPE_CHECKING:
    from matplotlib.figure import Figure

USUAL_METHOD = _BuiltIn("dd_ef_sgd")
MOST_STEPS = 2.0**50  # counted exactly in double precision
GRID: dict[str, tuple[float, ...]] = {
    "tau": tuple(range(17)),
    "H": (1, 2, 4, 8, 16, 32, 64, 128, 256),
    "delta": (1.0, *(float(f"{v:.6g}") for v in np.geomspace(0.5, 1e-3, 25))),
}
Problem = str | Mapping[str, object] | Oracle
STARTS = {"distance": "R2", "function_gap": "F0", "grad_norm": "G0"}  # V0 by the claim's initial measure
# Objectives by which DeCo's rule picks staleness and contraction; none of them is a number of steps.
OBJECTIVES: dict[str, Callable[[int, float], float]] = {
    "phi_A": lambda tau, delta: (
        (1 - delta) / (delta * (1 - delta) ** tau) if delta < 1 else (0.0 if tau < 1 else math.inf)
    ),
    "phi_B": lambda tau, delta: (1 - delta) / (delta * (1 - delta / 2) ** tau),
    "additive": lambda tau, delta: tau**2 + 2 * (1 - delta) / delta**2,
}


@dataclass(frozen=True)
class Plan(Choices):
    """The fastest choice over the whole grid, what rules of thumb pick, and the grid itself."""

    def __str__(self) -> str:
        best = self.optimum
        lines = [
            f"{self.method}: {best.seconds:.6g} s to the accuracy {self.target:g}, with {best.settings}",
            f"These times follow from the bound {self.claim}; nothing was run.",
            f"{len(self.table)} settings were compared.",
        ]
        if self.collective:
            lines.append(f"The method averages by {self.collective} among {self.letters['n']:g} workers.")
        lines += [f"note: {note}" for note in self.notes]
        lines += map(str, (best, *self.rules))
        if len(self.rules) > 1:
            lines.append(
                "DeCo's rule needs a formula for the number of steps. Each DeCo line uses a different formula."
            )
        return "\n".join(lines)

    def plot(self, path: str | Path | None = None) -> Figure:
        """The best time for each value of the first varied quantity; also written to ``path`` if given."""
        return views.figure(self, path)

    def sensitivity(self, *, compute: Values = None, latency: Values = None, bandwidth: Values = None) -> Sensitivity:
        """Which choice is best at other compute times, latencies and bandwidths: :func:`.sensitivity.sensitivity`."""
        return sensitivity(self, compute=compute, latency=latency, bandwidth=bandwidth)

    def to_dict(self) -> dict[str, object]:
        """Plain data."""
        return asdict(self)


def plan(
    method: str = USUAL_METHOD,
    *,
    compute: float | str,
    latency: float | str,
    bandwidth: float | str,
    d: int,
    target: float,
    claim: str | Claim | None = None,
    problem: Problem | None = None,
    letters: Mapping[str, float] | None = None,
    compressor: str = "topk",
    over: Mapping[str, Sequence[float]] | None = None,
    dtype_bits: int = 32,
    collective: str | None = None,
    accumulate: int | None = None,
) -> Plan:
    """The staleness, period and compression with which a method provably reaches an accuracy soonest on a network.

    Guarantee: every point of the grid and of the rules is evaluated, so no rule beats the optimum.
    Nothing is run.  A loose bound gives a safe plan, which may not be the fastest in practice.

    Parameters
    ----------
    method : of the catalogue, or a user's.
    compute, latency, bandwidth : of one step and of the link;
        numbers in s and bit/s, or text such as "50ms", "1Gbit/s".
    d : model size in numbers of ``dtype_bits`` bits.
    target : accuracy in the claim's measure, absolute.
    claim : the claim whose bound gives the steps; by default the method's first suitable claim.
    problem : name or specification whose constants (L, mu, sigma2, zeta2_sup,
        F0 and R2 at a start in 0) the bound takes; or
    letters : these constants as numbers.  They override those of the problem.
    compressor : "topk" or "randk", of which ``k = delta*d`` entries are kept.
    over : values to try for tau, H and delta, in place of the default grid.
    collective : what carries out the averages among the n workers of the problem or the letters, as in
        :func:`verify_rates.timeline`; by default each is one transfer of the whole message, whatever n is.
    accumulate : the batches in each gradient, which multiply its time and divide sigma2.  By default there is one,
        and a note says what the synchronous method gains from more.

    Errors: UsageError for bad input or where no point reaches the target.

    >>> made = plan(compute="200ms", latency="1s", bandwidth="100Mbit/s", d=12_500_000, target=1e-2,
    ...             letters={"n": 10, "L": 1, "F0": 1, "sigma2": 0.1, "zeta2_sup": 0.1})
    >>> print(made.optimum)
    optimum: tau = 0, delta = 1; 3200 steps of 5.2 s, 16640 s
    >>> all(rule.regret >= 0 for rule in made.rules)
    True
    """
    asked = _claim(method, claim)
    d = whole(d, "d")
    if not (isinstance(target, (int, float)) and math.isfinite(target) and target > 0):
        raise UsageError(f"the target must be a positive number, not {target!r}.")
    grid = _grid(method, asked, over)
    known = {**(problem_constants(problem, asked) if problem is not None else {}), **_given(letters or {}, grid)}
    B, *larger = batches(accumulate, known.get("sigma2", 0.0))
    if "sigma2" in known:
        known["sigma2"] /= B
    size = d * dtype_bits / 8
    link = at_own_size(latency, bandwidth, lambda: size / known.get("n", 2) if collective else size)
    network = {
        "compute": B * units.seconds(compute, "compute"),
        "latency": units.seconds(link.get("latency", latency), "latency"),
        "bandwidth": units.bits_per_second(link.get("bandwidth", bandwidth), "bandwidth"),
        "size": size,
    }
    if isinstance(asked.initial, str) and (start := STARTS.get(asked.initial)) in known:
        known.setdefault("V0", known[start])
    fewest, share_of = steps_needed(asked, known, target), bytes_shares(compressor, d, dtype_bits)
    line_of, valid = graphs_of(method, network, carried(collective, known)), _validity(asked, known)

    def choices(named: Sequence[tuple[str, dict[str, float]]]) -> list[Choice]:
        steps, shares = fewest({k: np.array([point[k] for _, point in named]) for k in grid})
        steps = np.broadcast_to(steps, len(named))  # one number where nothing is varied
        shares = [None] * len(named) if shares is None else np.broadcast_to(shares, len(named)).tolist()
        return [choice(*pair, float(N), c) for pair, N, c in zip(named, steps, shares, strict=True)]

    def accumulating(plain: Choice, B: int) -> float:
        """The seconds of an uncompressed choice with B batches in each gradient."""
        values = {**plain.hyper, "sigma2": known["sigma2"] / B}
        steps, c = fewest(values)
        if math.isinf(steps) or not valid({**values, "N": steps, **({} if c is None else {"c": c})}):
            return math.inf
        line = line_of(plain.hyper)
        q = line.question.sending(1.0)
        costs = replace(q.costs, compute=tuple(B * time for time in q.costs.compute))
        return steps * EventGraph(q.tasks, costs).pace().ratio / line.steps_per_round

    def choice(name: str, hyper: dict[str, float], steps: float, c: float | None) -> Choice:
        steps = (
            steps if steps < math.inf and valid({**hyper, "N": steps, **({} if c is None else {"c": c})}) else math.inf
        )
        sent = share_of(hyper["delta"]) if "delta" in hyper else 1.0
        line = line_of(hyper)
        q = line.question.sending(sent)
        graph = EventGraph(q.tasks, q.costs)
        found = graph.pace()
        pace = found.ratio / line.steps_per_round
        return Choice(name, dict(hyper), steps, c, sent, pace, graph.words(found)[0], steps * pace)

    table = choices([("grid", dict(zip(grid, values, strict=True))) for values in itertools.product(*grid.values())])
    rules = choices(list(_rules(grid, network).items()))
    best = min([*table, *rules], key=lambda c: c.seconds)
    if not math.isfinite(best.seconds):
        raise UsageError(
            f"no point of the grid reaches {target:g} by {asked.id}: "
            f"its bound stays above it for 2**{math.log2(MOST_STEPS):g} steps."
        )
    regrets = [_with_regret(rule, best) for rule in rules]
    on_batches = _on_batches(B, {more: accumulating(rules[0], more) for more in larger}, rules[0], best)
    optimum = replace(best, name="optimum")
    shown = {k: list(map(float, v)) for k, v in grid.items()}
    return Plan(
        method,
        asked.id,
        float(target),
        optimum,
        tuple(regrets),
        known,
        network,
        shown,
        [_finite(c) for c in table],
        collective,
        (*[BY_ROWS] * bool(link), *_changed_defaults(grid, collective, dtype_bits), *on_batches),
    )


def _on_batches(given: int, seconds: Mapping[int, float], plain: Choice, best: Choice) -> list[str]:
    """A baseline that idles is no fair one.  ``seconds`` are its times with more batches in each gradient."""
    if given > 1:
        return [f"every gradient averages B = {given} batches."]
    B = min(seconds, key=seconds.__getitem__, default=None)
    if B is None or seconds[B] >= plain.seconds:
        return []
    return [
        f"every line has one batch a gradient. With B = {B} accumulated batches, the synchronous, uncompressed method "
        f"takes {seconds[B]:.6g} s, {seconds[B] / best.seconds:.3g} times the optimum's."
    ]


def _changed_defaults(grid: Mapping[str, Sequence[float]], collective: str | None, dtype_bits: int) -> list[str]:
    notes = []
    if "delta" in grid and collective and "all_gather" not in collective:
        notes.append("a sum of sparse messages grows on its way, so it costs more than one message.")
    if "delta" in grid and dtype_bits != FLOAT_BITS:
        notes.append(f"a message has {dtype_bits}-bit values, as the model has, and not {FLOAT_BITS}-bit ones.")
    return notes


def _given(letters: Mapping[str, float], grid: Mapping[str, Sequence[float]]) -> dict[str, float]:
    """Check each given constant against the assumptions of its letter."""
    for name, value in letters.items():
        if name in (*grid, "N"):
            raise UsageError(
                f"{name} is what the plan looks for, no constant"
                + ("; say by over which values to try." if name in grid else ".")
            )
        if name not in LETTERS:
            raise nearest(name, LETTERS, "constant")
        kind, meaning = LETTERS[name]
        least = 0.0 if "nonnegative" in kind else 5e-324 if "positive" in kind else -math.inf
        good = (
            not is_truth(value) and isinstance(value, numbers.Real) and math.isfinite(value) and float(value) >= least
        )
        if not good or ("integer" in kind and value != int(value)):
            raise UsageError(f"{name} ({meaning}) must be a {kind} number, not {value!r}.")
    return {name: float(value) for name, value in letters.items()}


def _with_regret(rule: Choice, best: Choice) -> Choice:
    regret = rule.seconds / best.seconds - 1 if math.isfinite(rule.seconds) else UNREACHED
    return replace(_finite(rule), regret=regret)


def _finite(choice: Choice) -> Choice:
    """A choice that never reaches the target has 1e300 steps, because JSON has no infinity."""
    return choice if math.isfinite(choice.seconds) else replace(choice, steps=UNREACHED, seconds=UNREACHED)


def _claim(method: str, claim: str | Claim | None) -> Claim:
    """The claim whose bound counts the steps."""
    known = claims()
    if isinstance(claim, Claim):
        found = claim
    elif claim is not None:
        if claim not in known:
            raise nearest(str(claim), known, "claim")
        found = known[claim]
    else:
        step = get_method(method)
        able = [
            c
            for c in known.values()
            if _is_about(c, step) and c.kind == "bound" and c.expect == "holds" and c.runs and _counts(c)
        ]
        if not able:
            raise UsageError(f"no claim about {method} bounds its measure by a number of steps; name one by claim=.")
        found = able[0]
    if found.method != method or not _counts(found):
        raise UsageError(
            f"{found.id} is about {found.method or 'no method'} and has "
            f"{'no ' if not _counts(found) else 'a '}bound in N."
        )
    _refuse_namesake(found, get_method(method))
    return found


def _counts(claim: Claim) -> bool:
    names = {s.name for s in parse(claim.bound).free_symbols} if claim.bound and not claim.not_checkable else set()
    return "N" in names and claim.relation == "<="


def problem_constants(problem: Problem, claim: Claim | None = None) -> dict[str, float]:
    """The letters of a problem at a start in 0, as the claim means them.  UsageError if the claim does not cover it."""
    made = get_problem(**problem) if isinstance(problem, Mapping) else get_problem(problem)
    require_plannable(made)
    if claim is not None:
        require_covered(made, claim)
    per_worker = claim is not None and claim.setting.per_worker
    c, x0 = made.constants, np.zeros(made.d)
    found = {
        "n": made.n,
        "L": c.L_max if per_worker else c.L,
        "mu": c.mu_min if per_worker else c.mu,
        "sigma2": c.sigma2_sup,
        "zeta2_sup": c.zeta2_sup,
        "zeta2_star": c.zeta2_star,
    }
    found |= {"F0": made.value(x0) - c.f_star[0], "G0": float(np.sum(made.grads(x0).mean(axis=0) ** 2))}
    found |= {"R2": float(np.sum(np.asarray(c.x_star) ** 2))} if c.x_star is not None else {}
    return {k: float(v) for k, v in found.items() if v is not None and math.isfinite(v)}


def _grid(method: str, claim: Claim, over: Mapping[str, Sequence[float]] | None) -> dict[str, list[float]]:
    """The values to try for the method's tau and H, and for delta if the claim has a contractive compressor."""
    fields = get_method(method).hyper._fields
    usable = [k for k in ("tau", "H") if k in fields] + (["delta"] if claim.setting.compressor == "contractive" else [])
    for name in over or {}:
        if name not in usable:
            raise (
                nearest(name, usable, "quantity to vary")
                if usable
                else UsageError(f"{method} has nothing to vary, not {name}.")
            )
    grid = {k: list((over or {}).get(k, GRID[k])) for k in usable}
    for name, values in grid.items():
        whole = name != "delta"
        low = {"tau": 0, "H": 1, "delta": 0}[name]
        good = all(math.isfinite(v) and v >= low and (v == int(v) if whole else 0 < v <= 1) for v in values)
        if not values or not good:
            raise UsageError(
                f"{name} must be {'whole numbers of at least ' + str(low) if whole else 'numbers in (0, 1]'}, "
                f"not {values}."
            )
    return {k: [int(v) if k != "delta" else float(v) for v in values] for k, values in grid.items()}


def steps_needed(
    claim: Claim, letters: Mapping[str, float], target: float
) -> Callable[[Mapping[str, Any]], tuple[Any, Any]]:
    """A function from hyper-parameters to ``(N, c)``:
    the fewest steps N at which the bound is at most the target, and the share c.

    The hyper-parameters are numbers, or arrays of one shape, which N and c then have too.

    If the claim leaves c in ``gamma = c*gamma_max`` open, a logarithmic grid over (0,
    1] is searched and refined four times.
    The bound meets the target at N and misses it at N - 1, so N is the fewest if the bound decreases.
    N is infinite beyond 2**50.

    >>> needed = steps_needed(claims()["rates.1"], {"L": 1.0, "V0": 1.0, "c": 1.0}, 0.01)
    >>> needed({})[0]
    25.0
    """
    expression = parse(claim.bound)
    lets = {name: parse(str(text)) for name, text in claim.lets.items()}
    for _ in range(len(lets) + 1):
        expression = expression.subs({s: lets[s.name] for s in expression.free_symbols if s.name in lets})
    names = sorted(s.name for s in expression.free_symbols)
    if any(s.name == "t" for text in lets.values() for s in text.free_symbols):
        if "t" in names or claim.when:
            raise Unsupported(f"a plan by {claim.id}: its bound or its conditions depend on a schedule in t")
        lets = {}
    bound = sp.lambdify([next(s for s in expression.free_symbols if s.name == k) for k in names], expression, "numpy")
    open_share = "c" in names and "c" not in letters

    def fewest(hyper: Mapping[str, Any]) -> tuple[Any, Any]:
        given = {**letters, **hyper}
        missing = [k for k in names if k not in given and k not in ("N", "c" if open_share else "")]
        if missing:
            raise UsageError(
                f"{claim.id} needs {', '.join(missing)}; give a problem that has these constants, or their values."
            )
        points = np.broadcast_shapes(*(np.shape(v) for v in hyper.values()))
        fixed = {k: np.asarray(given[k], dtype=float)[..., None] for k in names if k in given}

        def needed(shares: np.ndarray) -> np.ndarray:
            def above(N: np.ndarray) -> np.ndarray:
                with np.errstate(all="ignore"):
                    value = bound(*(N if k == "N" else fixed.get(k, shares) for k in names))
                return ~(np.broadcast_to(value, shares.shape) <= target)

            high = np.ones_like(shares)
            while (over := above(high) & (high < MOST_STEPS)).any():
                high = np.where(over, 2 * high, high)
            never, low = above(high), np.where(high > 1, np.floor(high / 2), 0.0)
            while ((high - low) > 1).any():
                middle = np.floor((low + high) / 2)
                upper = above(np.maximum(middle, 1.0)) | (middle < 1)
                low, high = (
                    np.where(upper & (high - low > 1), middle, low),
                    np.where(~upper & (high - low > 1), middle, high),
                )
            return np.where(never, math.inf, high)

        if not open_share:
            return _plain(needed(np.ones((*points, 1)))[..., 0]), None
        low, high = np.full((*points, 1), -30.0), np.zeros((*points, 1))
        for _ in range(5):
            logs = low + (high - low) * np.linspace(0.0, 1.0, 61)
            found = needed(np.exp(logs))
            k = np.argmin(found, axis=-1)[..., None]
            low, high = (np.take_along_axis(logs, np.clip(k + step, 0, 60), axis=-1) for step in (-1, 1))
        steps, shares = (np.take_along_axis(part, k, axis=-1)[..., 0] for part in (found, np.exp(logs)))
        return _plain(steps), _plain(shares)

    return fewest


def _plain(values: np.ndarray) -> Any:
    return values if values.ndim else float(values)


def _validity(claim: Claim, letters: Mapping[str, float]) -> Callable[[Mapping[str, float]], bool]:
    """A test of the claim's conditions at given values.  The bound is valid only if they hold."""
    if not claim.when:
        return lambda values: True
    parsed = {name: parse(str(text)) for name, text in claim.lets.items()}
    lets = {name: made for name, made in parsed.items() if all(s.name != "t" for s in made.free_symbols)}

    def valid(values: Mapping[str, float]) -> bool:
        known = {k: v for k, v in {**letters, **values}.items() if k in SYMBOLS}
        for name, made in lets.items():
            known[name] = number(made, known)
        return all(holds(condition, known) for condition in claim.when)

    return valid


def bytes_shares(compressor: str, d: int, dtype_bits: int) -> Callable[[float], float]:
    """Map delta to the share of bytes.

    A message has ``delta*d`` entries with indices, or is dense if that is shorter.
    """
    if compressor not in ("topk", "randk"):
        raise nearest(str(compressor), ("topk", "randk"), "compressor of a plan")

    def share(delta: float) -> float:
        k = max(1, round(delta * d))
        bits = None if k >= d else message_bits(get_compressor(f"{compressor}(k={k})"), d, dtype_bits)
        return 1.0 if bits is None else min(1.0, bits / (dtype_bits * d))

    return share


def _rules(grid: Mapping[str, Sequence[float]], network: Mapping[str, float]) -> dict[str, dict[str, float]]:
    """The choices of rules of thumb: synchronous without compression, and DeCo's rule for each of its objectives.

    DeCo's rule needs no more than the two smallest stalenesses that hide the latency (deco.10),
    however far beyond the grid they are.
    """
    plain = {k: {"tau": 0, "H": 1, "delta": 1.0}[k] for k in grid}
    found = {"synchronous, uncompressed": plain}
    if not {"tau", "delta"} <= grid.keys() or network["compute"] <= 0:
        return found
    first = math.ceil(network["latency"] / network["compute"])
    hidden = [(tau, delta) for tau in (first, first + 1) if (delta := _hiding(tau, network)) > 0]
    if first < LONGEST_QUEUE:
        for name, factor in OBJECTIVES.items():
            tau, delta = min(hidden, key=lambda p: (factor(*p), p))
            found[f"DeCo by {name}"] = {**plain, "tau": tau, "delta": delta}
    return found


def _hiding(tau: int, network: Mapping[str, float]) -> float:
    """The largest contraction at which communication is hidden, bytes taken in proportion to it (deco.10)."""
    rate = network["bandwidth"] / (8 * network["size"])
    return min(1.0, rate * network["compute"], rate * (tau * network["compute"] - network["latency"]))
