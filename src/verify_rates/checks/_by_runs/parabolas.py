"""Evidence from a problem of two parabolas: the exact expectation where gradients are linear, else a sample.

Each worker has one of two functions of one variable, with noise, a compressor and a graph as the claim allows.
``check_parabolas`` first tests that the problem and the parameters meet every assumption of the claim.  It then
encloses the expected error in ball arithmetic, or draws a sample that grows until it decides.  A sample refutes only
through an e-value, divided by ``LOOKS`` because a search draws many samples.  The result holds a witness: the data from
which ``check_witness`` repeats the run.
"""

import functools
import math
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace

import numpy as np

from verify_rates.checks._base.ambiguous_symbols import keep_defaults, without_start
from verify_rates.checks._base.arithmetic import formula, names_in, with_known_definitions
from verify_rates.checks._base.ignored_symbols import free_names, letters_in_texts, letters_of
from verify_rates.checks._base.letters import bound_of_run, define, hyper_of, sample_of
from verify_rates.checks._base.loops import turns_of, weight_of
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.pieces.assumption_constants import constant_of_parabolas
from verify_rates.checks._base.pieces.kinds import is_smooth, letters_of_parabolas
from verify_rates.checks._base.points import steps_of
from verify_rates.checks._base.records import NotApplicable, Numbers
from verify_rates.checks._base.statistics import e_value, trials_needed
from verify_rates.checks._base.ties import impossible
from verify_rates.checks._base.verdicts import LEVEL, RTOL_RUN, RTOL_SDP, Check, Verdict, outcome
from verify_rates.checks._base.work_budget import count
from verify_rates.checks._by_runs.membership import other_letter
from verify_rates.checks._by_runs.runs import SIGNED, lowered, ratio_text
from verify_rates.checks._by_runs.signs import never_negative
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems._sums.terms import classes_around
from verify_rates.solvers._sampling import samples_means
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._quadratic.extremes import enclose_best, stays_in_box
from verify_rates.theory._quadratic.identical_workers import enclose_alike
from verify_rates.theory._quadratic.parabolas import Measure, Parabolas, Run, Sample, TooLarge, sample
from verify_rates.theory._quadratic.radius import radius_of
from verify_rates.theory._quadratic.two_group_moments import MAX_BEST_STEPS, MAX_READINGS, TooManyMoments, enclose
from verify_rates.theory.claims import COMPRESSORS, CONTRACTION, Claim, Point, Setting, letters_in

KIND = "parabolas"
CLASSES = ("smooth", "smooth_strongly_convex", "smooth_lojasiewicz")  # that contain parabolas
START_LETTER = {"distance": "R2", "function_gap": "F0", "grad_norm": "G0"}
UPPER_BOUNDS = ("G2", "zeta2", "zeta2_affine", "sigma")  # besides those that every run compares
TRIALS = (2, 16, 24, 32, 40, 48, 64, 128, 512, 2048)  # the sizes that a sample may have
TELLING_TRIALS = 32  # a mean of fewer trials may be below the bound by chance
MANY_WORKERS = 100  # for more, the smallest sample says how large the next one must be
MAX_COST = 1e9  # of a sample, in steps of single workers: about 4 s
CHECK_SECONDS, COST_SECONDS = 0.02, 4e-9  # of a full check, and of a step of a single worker in its sample
MAX_SCHEDULE = 20_000  # steps
LONG_DELAY = 20  # from here on a state has too many second moments, and a run goes step by step
DRAWN_LENGTHS, DRAWN_TRIALS = 14, 8  # of the shorter runs in a picture
LOOKS = 1000  # an attack draws fewer samples than this, so together they keep the level of one
NEGLIGIBLE = 1e-18  # a share of the squared size of a problem that the rounding of a step size can cause
TELLING = 1e3  # a search looks at values that are so many times as large
FAR_OUT = 1e-10  # times that share, for unknown constants: they grow where errors are tiny, and leave a wide margin

Enclosure = tuple[float, float, float | None]  # the ends of the expected measure, and V0
Samplings = dict[tuple[object, ...], bool]  # whether the means run over the sample, by the switches of the step


def require_parabolas(claim: Claim) -> None:
    """Raise Unsupported if parabolas cannot test the claim."""
    own_measure = claim.measure not in START_LETTER
    reasons = {
        "is no upper bound on a measure": claim.relation != "<=" or claim.check or claim.measure == CONTRACTION,
        "is not about one smooth function": not _admits_parabolas(claim.setting),
        "starts with gap_to_last": claim.initial == "gap_to_last",
        "has a measure of its own at the average": claim.take == "average_iterate" and own_measure,
    }
    for reason, applies in reasons.items():
        if applies:
            raise Unsupported(f"parabolas cannot test a claim that {reason}.")


def _admits_parabolas(setting: Setting) -> bool:
    """Whether the first class contains all functions with a curvature from mu to L, and the others contain 0."""
    if setting.functions in CLASSES:
        return True
    first, *others = setting.terms
    is_wider = first.kind in classes_around("smooth_strongly_convex")
    has_own_letters = all(str(text) in (name, "0") for name, text in first.options.items())
    vanish = all(str(term.options.get("mu", 0)) == "0" and term.kind != "bounded_indicator" for term in others)
    return first.name == "f" and is_wider and has_own_letters and vanish and setting.objective is None


def constants_of(claim: Claim, problem: Parabolas, point: Point | None = None) -> Numbers:
    """The letters of the problem, as far as the claim has them.  Its own assumptions may read those of a point."""
    of_problem = problem.constants()
    of_problem |= exact_letters_of(claim, problem)
    if claim.assume:
        readable = with_known_definitions(claim.lets, of_problem | dict(point or {}))
        of_problem |= _own_constants(claim, problem, readable)
    for name in set(COMPRESSORS.values()) - {COMPRESSORS.get(claim.setting.compressor)}:
        of_problem.pop(name, None)
    if claim.setting.noise and "sigma2" not in claim.lets:
        of_problem["sigma"] = math.sqrt(problem.sigma2)
    if claim.initial in START_LETTER:
        of_problem["V0"] = of_problem[START_LETTER[claim.initial]]
    return of_problem


def exact_letters_of(claim: Claim, problem: Parabolas) -> Numbers:
    return letters_of_parabolas(problem, names, is_smooth(claim)) if (names := claim.exact_letters) else {}


def _own_constants(claim: Claim, problem: Parabolas, values: Point) -> Numbers:
    """Those whose keywords have values."""
    constants = {}
    for name, assumption in claim.assume.items():
        if all(names_in(text) <= values.keys() for text in assumption.keywords.values()):
            keywords = tuple((keyword, formula(text)(values)) for keyword, text in assumption.keywords.items())
            is_sum = not claim.setting.functions.isidentifier()
            constants[name] = constant_of_parabolas(assumption.function, keywords, problem, is_sum, assumption.kind)
    return constants


def own_violation(claim: Claim, problem: Parabolas, values: Point) -> str:
    """Which of the claim's own constants may be false of the problem; empty if none is."""
    of_problem = _own_constants(claim, problem, values)
    for name, assumption in claim.assume.items():
        is_known = of_problem.get(name, math.inf) < math.inf
        if not is_known or of_problem[name] > values[name] * (1 + RTOL_RUN):
            return f"the problem is not known to meet the assumption {assumption.name}"
    exact = exact_letters_of(claim, problem).items()
    is_same = all(math.isfinite(value) and math.isclose(values.get(name, math.nan), value) for name, value in exact)
    return "" if is_same else "its workers have other weights or constants"


def negligible(problem: Parabolas, L: float) -> float:
    """A value below this says nothing."""
    size = problem.x0**2 + (problem.sigma2 + problem.zeta2_star + problem.bias**2) / L**2
    return NEGLIGIBLE * max(L, 1 / L) ** 2 * size


def _samples_means(method: Method, hyper: tuple[object, ...], size: int, n: int, known: Samplings) -> bool:
    """A step is traced anew for each length of a round.  Whether it has only means depends on its switches at most."""
    key = tuple(value if value in (0, 1) else None for value in hyper)
    if not known.get(key):
        known[key] = samples_means(method, hyper, size, n)
    return known[key]


def run_of(
    claim: Claim,
    problem: Parabolas,
    hyper: tuple[object, ...],
    values: Numbers,
    start: bool,
    known: Samplings | None = None,
) -> Run:
    """What is run at these values of the letters.  ``start`` asks for V0.  Only an estimate may keep ``known``."""

    def with_letters(measure: str | Measure) -> Measure:
        letters = {name: values[name] for name in letters_in(measure)}
        return functools.partial(get_measure(measure), **letters) if letters else get_measure(measure)

    method = get_method(claim.method)
    size = sample_of(claim, values).get("sampled")
    of_means = size is not None and _samples_means(method, hyper, size, problem.n, {} if known is None else known)
    sampled = size if size != problem.n else None
    return Run(
        method=method,
        hyper=hyper,
        problem=problem,
        steps=int(values["N"]),
        measure=with_letters(claim.measure),
        take="mean" if claim.take == MEAN_OF_ROUNDS else claim.take,
        initial=with_letters(claim.initial) if start else None,
        delta=values.get("delta", math.nan) if claim.setting.compressor else 1.0,
        sampled=sampled,
        sampled_means=of_means and sampled is not None,
        every=stride_of(claim.take, method, dict(zip(method.hyper._fields, hyper, strict=True))),
    )


def needs_start(claim: Claim) -> bool:
    """Whether V0 matters to the claim."""
    return "V0" in letters_in_texts(claim) or bool(without_start(claim))


def _require_setting(claim: Claim, problem: Parabolas, of_problem: Mapping[str, float]) -> None:
    setting = claim.setting
    if setting.n not in ("any", problem.n):
        raise NotApplicable(f"the claim is about n = {setting.n}")
    if problem.sigma2 and not setting.noise:
        raise NotApplicable("the claim is about exact gradients")
    if problem.zeta2_star and setting.shared_minimiser:
        raise NotApplicable("the workers have no common minimiser here")
    lossless = problem.sent == problem.scale == 1 and not problem.bias
    in_class = COMPRESSORS[setting.compressor] in of_problem if setting.compressor else lossless
    if not in_class:
        raise NotApplicable("the compressor is of another class")


def _letters_of_claim(claim: Claim, problem: Parabolas, point: Point) -> Numbers:
    """Return the values that the claim's letters have at a point.

    The point may assume larger constants than the problem has.  NotApplicable if it assumes smaller ones.
    """
    of_problem = constants_of(claim, problem, point)
    own_letters = (*claim.assume, *claim.exact_letters)
    if not all(math.isfinite(of_problem.get(name, math.inf)) for name in own_letters):
        raise NotApplicable("the problem is not known to meet the claim's own assumption")
    _require_setting(claim, problem, of_problem)
    if point.get("N", 1) > MAX_SCHEDULE and "t" in letters_in_texts(claim):
        raise TooLarge(f"a schedule has more than {MAX_SCHEDULE} steps")
    finite = {name: value for name, value in of_problem.items() if math.isfinite(value)}
    values = define(claim, finite | dict(point))
    if reason := impossible(values) or own_violation(claim, problem, values):
        raise NotApplicable(reason)
    assumed = letters_of(claim) - free_names(claim)
    for name in sorted(assumed.intersection(UPPER_BOUNDS, of_problem, values)):
        if of_problem[name] > values[name] * (1 + RTOL_RUN):
            raise NotApplicable(
                f"the claim assumes {name} = {values[name]:.6g}, and the problem has {of_problem[name]:.6g}"
            )
    if reason := other_letter(claim, point, of_problem, of_problem | values):
        raise NotApplicable(reason)
    return values


def _require_run(claim: Claim, run: Run) -> None:
    words = check_kinds(run.method, run.hyper, min(run.steps, MAX_READINGS), symbols=True)
    if "gossip" in words and "rho" not in letters_of(claim) - free_names(claim):
        raise NotApplicable("the claim does not say by rho which graphs it covers")
    if math.isfinite(run.problem.radius) and run.sampled:
        raise NotApplicable("it is not known how far a run with sampled workers gets, and G2 holds within a radius")
    if math.isfinite(run.problem.radius) and not radius_of(run) <= run.problem.radius:
        raise NotApplicable(f"the run may leave the radius {run.problem.radius:g}, within which G2 holds")


def check_parabolas(
    claim: Claim, problem: Parabolas, point: Point, *, seed: int = 0, trials: int | None = None
) -> Check:
    """Measure a claim on parabolas.  ``point`` has the letters that the problem does not fix.

    Without ``trials``, a sample grows until it decides or becomes too large.  With 0, the value must be exact.

    Raises
    ------
    NotApplicable : the problem or the point lies outside of the claim.
    Unsupported : the step has a word that parabolas do not know, or the value takes too long.
    """
    began = time.perf_counter()
    count(CHECK_SECONDS)
    require_parabolas(claim)
    problem.check()
    values = _letters_of_claim(claim, problem, point)
    hyper = hyper_of(claim, values)
    steps = steps_of(claim, values)
    run = run_of(claim, problem, get_method(claim.method).hypers(**hyper), values, needs_start(claim))
    _require_run(claim, run)
    keep_defaults(claim, point, hyper)
    count(CHECK_SECONDS * (weight_of(run.method, values) - 1))

    where = {**point, "problem": {"name": KIND, **problem.to_dict()}}
    parameters = where | {"method": claim.method, "hyper": hyper, "steps": steps}
    blank = Check(KIND, parameters, None, math.nan, math.nan, rtol=RTOL_SDP)
    if enclosure := _enclosure(claim, run):
        check = _exact(claim, run, values, blank, enclosure)
    elif trials == 0:
        raise TooLarge("the run has no exact expectation")
    elif trials is None:
        check = _sampled_until_decided(claim, run, values, blank, seed)
    else:
        check = _of_sample(
            claim, run, values, replace(blank, seeds=[seed, trials]), sample(run, trials, seed, MAX_COST)
        )

    witness = {"kind": KIND, "point": where, "value": check.lower, "bound": check.bound, "relation": claim.relation}
    if check.samples:
        witness |= {"seed": seed, "trials": len(check.samples)}
    return replace(check, witness=witness, seconds=time.perf_counter() - began)


def _enclosure(claim: Claim, run: Run) -> Enclosure | None:
    """The expected measure in ball arithmetic; None if it needs a sample."""
    problem = run.problem
    has_schedule = run.constant_hyper != run.hyper
    if claim.take == "run" or (has_schedule and run.steps > MAX_READINGS):
        return None
    is_long_best = claim.take == "best" and run.steps > MAX_BEST_STEPS
    if getattr(run.hyper, "tau", 0) >= LONG_DELAY:
        with suppress(Unsupported, TypeError, AttributeError):
            return enclose_alike(run)
        if not (problem.is_random or run.sampled):
            return None
    if not problem.linear:
        only_a_box = not (problem.kinked or problem.one_sided or has_schedule or math.isfinite(problem.radius))
        if not (only_a_box and claim.measure in START_LETTER and stays_in_box(run)):
            return None
    try:
        return enclose_best(run) if is_long_best else enclose(run)
    except TooManyMoments:
        return None
    except (TypeError, AttributeError) as error:
        raise Unsupported(f"the step of {claim.method} does not work on exact numbers: {error}") from None


def _exact(claim: Claim, run: Run, values: Numbers, blank: Check, enclosure: Enclosure) -> Check:
    lower, upper, V0 = enclosure
    bound = bound_of_run(claim, values, V0)
    slack = negligible(run.problem, values["L"])
    if claim.unknown_constants and lower < TELLING * slack:
        slack *= FAR_OUT
    safe = lower - slack if lower < -slack else max(lower - slack, min(upper, 0.0))
    message = f"exact expectation/bound = {ratio_text(safe, bound)}"
    return replace(blank, bound=bound, lower=safe, upper=upper + slack, message=message)


def _sampled_until_decided(claim: Claim, run: Run, values: Numbers, blank: Check, seed: int) -> Check:
    """Each sample says how large the next one must be."""
    check = blank
    needed: float = TRIALS[0] if run.problem.n > MANY_WORKERS else TELLING_TRIALS
    for trials in TRIALS:
        if trials < min(needed, TRIALS[-1]):
            continue
        try:
            drawn = sample(run, trials, seed, MAX_COST / turns_of(run.method, values))
        except TooLarge:
            if check is blank:
                raise
            break
        check = _of_sample(claim, run, values, replace(blank, seeds=[seed, trials]), drawn)
        if not drawn.random or not _never_negative(run) or outcome(check) is Verdict.REFUTED:
            break
        if check.bound is not None and check.lower > check.bound:
            needed = min(trials_needed(check.samples, check.bound, LOOKS / LEVEL), 4 * max(trials, TELLING_TRIALS))
        elif trials >= TELLING_TRIALS:
            break
    return check


def _of_sample(claim: Claim, run: Run, values: Numbers, blank: Check, drawn: Sample) -> Check:
    count(COST_SECONDS * drawn.cost * turns_of(run.method, values))
    bound = bound_of_run(claim, values, drawn.V0)
    slack = negligible(run.problem, values["L"])
    safe = lowered(drawn.values, slack)
    safe = np.where(np.isfinite(safe), safe, math.nan)  # an overflow is no evidence
    best = safe[np.argmin(safe.mean(axis=1))]
    mean = float(best.mean())
    message = f"{len(best)} run{'s' * drawn.random}, measured/bound = {ratio_text(mean, bound)}"
    check = replace(blank, bound=bound, lower=mean, upper=math.inf, message=message)
    if not drawn.random:
        return replace(check, seeds=[])
    if not _never_negative(run):
        return replace(check, samples=best.tolist(), evidence_against=0.0, cannot_refute=True, message=message + SIGNED)
    return replace(check, samples=best.tolist(), evidence_against=min(e_value(row, bound) for row in safe) / LOOKS)


def _never_negative(run: Run) -> bool:
    def of_unknown_states(s, w, h):
        states = [type(s)(*(w.vector() for _ in s)) for _ in range(run.steps + 1)]
        return run.measure(states, w, h)

    measure = of_unknown_states if run.take == "run" else run.measure
    return never_negative(measure, run.method, run.constant_hyper, 1, run.delta)


def check_witness(claim: Claim, witness: Point) -> Check:
    """The check that a witness records."""
    problem, point = _problem_and_point(witness)
    return check_parabolas(claim, problem, point, seed=witness.get("seed", 0), trials=witness.get("trials", 1))


def shorter_runs(claim: Claim, witness: Point) -> list[Check]:
    """The checks of a witness with fewer steps, as far as the claim admits them, and last the witness's own."""
    problem, point = _problem_and_point(witness)
    last = check_witness(claim, witness)
    period = point.get("H", 1)
    rounds = np.unique(np.geomspace(1, max(point.get("N", 1) // period, 1), DRAWN_LENGTHS).astype(int))
    checks = []
    for some in rounds[:-1].tolist():
        with suppress(NotApplicable, Unsupported, UsageError):
            checks.append(check_parabolas(claim, problem, point | {"N": some * period}, trials=DRAWN_TRIALS))
    return [*checks, last]


def run_of_witness(claim: Claim, witness: Point) -> Run:
    """What a witness runs."""
    problem, point = _problem_and_point(witness)
    values = _letters_of_claim(claim, problem, point)
    return run_of(claim, problem, get_method(claim.method).hypers(**hyper_of(claim, values)), values, start=False)


def values_of_witness(claim: Claim, witness: Point) -> Numbers:
    """The letters at a witness, with the constants of its problem."""
    return _letters_of_claim(claim, *_problem_and_point(witness))


def _problem_and_point(witness: Point) -> tuple[Parabolas, Numbers]:
    point = dict(witness["point"])
    return Parabolas.from_dict(point.pop("problem")), point
