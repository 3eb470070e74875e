"""Lean theorems from certificates: for one number of steps, for a chain of steps, and for every number of steps.

A certificate holds the multipliers that prove a worst case.  ``_Run`` runs its method again with a *reading* that
writes each operation as a hypothesis in Lean, and then cites the inequalities with those multipliers.  ``prove`` and
``prove_certificate`` choose one of three theorems:

    one_n     the measure after N steps is at most the bound
    chain     the same, by one lemma for each step: a potential plus the measure so far is at most the bound
    every_n   the squared distance after N rounds is at most C rho^N times a measure of the start

The last is an induction on three certificates: a Lyapunov function falls by rho, it bounds the distance, and the start
bounds it.  It carries along the linear *relations* between the fields that every run keeps.
"""

from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from typing import Any

from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._writers.certificates import certify, certify_contraction, confirm
from verify_rates.proofs_check._writers.coordinates import Tracing
from verify_rates.proofs_check._writers.lyapunov import Stated
from verify_rates.proofs_check._writers.random_step import Expecting
from verify_rates.proofs_check._writers.trace import MINUS, arguments, conditions, in_fractions, read_number
from verify_rates.proofs_check.checker import Refused
from verify_rates.proofs_check.lean.expectation import RandomRunInLean, expected
from verify_rates.proofs_check.lean.functions import Function
from verify_rates.proofs_check.lean.reading import RunInLean
from verify_rates.proofs_check.lean.source import Theorem
from verify_rates.proofs_check.lean.statement import Hypotheses, indented, multiple
from verify_rates.proofs_check.lean.terms import Quantity, equation, number, rounded_up, timed
from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers._tracing.horizon import within_its_steps
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import Kind, grad, optimum, spread, sqnorm
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.interpreters.initial_conditions import initial_values
from verify_rates.theory._symbolic.interpreters.steps import at_exact, branches, taken
from verify_rates.theory._symbolic.reachable.invariants import first_state, reach
from verify_rates.theory._worst_case.question import question_of

CONSTANT_ROOM, CONSTANT_DIGITS = Fraction(1, 1000), 4  # of the constant C in C rho^N, which is not sharp anyway
UNLIKE = (
    "Lean theorems cover workers that are alike and all take part: "
    "no groups, no workers kept apart, no sampled workers."
)


@within_its_steps
def prove(method: str | Method, hyper: dict[str, Any], *, steps: int | None = None, **problem: Any) -> Theorem:
    """A theorem for Lean: the worst case after ``steps`` steps, or without ``steps`` a linear rate for every N.

    Parameters
    ----------
    method, hyper, problem : as for :func:`verify_rates.certify`; without ``steps`` as for
        :func:`verify_rates.certify_contraction`.
    steps : the number N of steps.

    Returns
    -------
    A ``Theorem``.  ``statement`` is what a reader has to check, and ``proof`` is what Lean checks.  ``write`` saves
    both, and ``check`` runs Lean on them.

    Raises
    ------
    Refused if no certificate is found; Unsupported for what Lean theorems do not cover; UsageError for bad input.

    Examples
    --------
    >>> from fractions import Fraction
    >>> import verify_rates as vr
    >>> theorem = vr.prove("gd", {"gamma": 1}, steps=2, n=1, bound=Fraction(1, 10))
    >>> print(theorem.statement.splitlines()[-1].strip())
    f (x 2) - f xs ≤ (1000001 / 10000000 : K)
    """
    if problem.get("apart") or problem.get("sampled") or len(problem.get("groups") or ()) > 1:
        raise Unsupported(UNLIKE)
    if steps is None and not (problem.get("mu") or problem.get("groups")):
        raise UsageError("a linear rate for every N needs strong convexity; give mu, or give steps for one N.")
    if steps is None:
        return _Run(certify_contraction(method, hyper, **problem), method).every_n()
    measures = {name: problem[name] for name in ("measure", "initial") if name in problem}
    return _Run(certify(method, hyper, steps=steps, **problem), method, **measures).one_n()


def prove_certificate(made: Mapping[str, Any], method: str | Method | None = None, **measures: Any) -> Theorem:
    """The theorem of a certificate.

    A contraction gives a rate for every N if it implies one, and else its own inequality.

    Parameters
    ----------
    made : a certificate of a worst case, a contraction or a chain.
    method : by default the one that the certificate names.
    measures : ``measure`` and ``initial``, if they are functions.

    Returns
    -------
    A ``Theorem`` for Lean, as :func:`verify_rates.prove` returns it.

    Raises
    ------
    Refused if the certificate is wrong; Unsupported for what Lean theorems do not cover.

    Examples
    --------
    >>> from fractions import Fraction
    >>> import verify_rates as vr
    >>> made = vr.certify("gd", {"gamma": 1}, steps=1, n=1, bound=Fraction(1, 6))
    >>> print(vr.prove_certificate(made).statement.splitlines()[-1].strip())
    f (x 1) - f xs ≤ (1000001 / 6000000 : K)
    """
    confirm(made, method, **measures)
    run = _Run(made, method or made["about"]["method"], **measures)
    if "links" in made:
        return run.chain()
    if made["about"]["V"] is None or made["about"]["start"] != "reachable":
        return run.one_n()
    try:
        return run.every_n()
    except Refused, Unsupported:
        return run.one_n()


class _Run:
    """The method and the problems of a certificate."""

    def __init__(self, made: Mapping[str, Any], method: str | Method, measure: Any = None, initial: Any = None) -> None:
        if "run" in made:
            raise Unsupported("a Lean theorem of so long a round; check its certificate instead")
        if "functions" in made or "parameters" in made:
            raise Unsupported(
                "a Lean theorem from the certificate of a rate; 'verify-rates prove' lists the theorems with noise"
            )
        if made["sampled"] or len(made["workers"]) > len({kind["name"] for kind in made["workers"]}):
            raise Unsupported(UNLIKE)
        if len(made["workers"]) > 1 and made["workers"][0]["n"] != "1":
            raise Unsupported("a Lean proof of a sum for several workers; ask for one worker")
        tosses_in_several = made["about"].get("coins") and int(made["about"]["steps"]) > 1
        if "expectation" in made or tosses_in_several:
            raise Unsupported(
                "a Lean proof of several random steps; ask for one step, or check the certificate instead"
            )
        if MINUS in made["about"]["initial"]:
            raise Unsupported("a Lean proof with an equality as initial condition")
        if "ahead" in (made["about"].get("V") or {}).get("features", ()):
            raise Unsupported(
                "Lean theorems do not cover Lyapunov functions that look ahead or belong to a sum; "
                "give steps for one N."
            )
        self.made = made
        self.about = made["about"]
        self.method = for_client(get_method(method), made["about"]["hyper"])
        self.functions = [Function(kind, k) for k, kind in enumerate(made["workers"])]
        self.steps = int(self.about["steps"])
        self.hyper = {name: read_number(value) for name, value in self.about["hyper"].items()}
        V = self.about.get("V") and Stated(self.about["V"], self.method)
        self.measure = get_measure(measure or V or self.about["measure"])
        self.initial = initial or V or (self.about["initial"] if "links" in made else conditions(made))
        measures = {"measure": self.measure, "initial": self.initial, "take": self.about["take"]}
        question = question_of(self.method, self.hyper, steps=self.steps, **measures, **arguments(made))
        self.setting = question.setting
        self.values = in_fractions(question.hyper, self.steps)

    def _title(self, steps: str = "") -> str:
        workers = "each worker has its own function" if self.functions[0].many else "one worker"
        steps = steps or f"{self.steps} step{'s' * (self.steps > 1)}"
        drawn = {"coins": self.about.get("coins"), "sigma2": self.setting.sigma2, "omega": self.setting.omega}
        expectation = "in expectation" if Statement(drawn).draws else ""
        return ", ".join(filter(None, (f"The method {self.method.name}", steps, workers, expectation))) + "."

    def _begin(self, start: str, centred: bool, t: int = 0) -> tuple[RunInLean, Any]:
        random = self.setting.omega is not None or self.setting.sigma2
        traced = (Expecting if random else Tracing)(self.setting, centred)
        reading = (RandomRunInLean if random else RunInLean)(traced, self.functions, self.method)
        state = first_state(
            start, traced, self.method, self.values, self.setting, dict.fromkeys(self.method.kinds, 1.0)
        )
        return reading, reading.begin(state, start == "standard", t)

    def _read(self) -> tuple[RunInLean, Quantity, list[Quantity], dict[str, str]]:
        """The reading of the certificate's run, the measure,
        the initial conditions and the relations in the first state.
        """
        reading, first = self._begin(self.about["start"], self.made["minimiser"] is not None)
        found = reading.relations(first) if self.about["start"] == "reachable" else []
        relations = {f"related{k + 1}": equation(*sides) for k, sides in enumerate(found)}
        reading.equations += relations
        written = replace(self.method, step=lambda s, w, h, t: reading.step(s, h, t))
        total, states = Quantity(), list[Any]()
        for weight, states in branches(written, self.values, reading.traced, first, self.steps):
            total += weight * taken(self.about["take"], self.measure, states, reading, self.values, reading.smallest)
        starts = [value for value, _ in initial_values(self.initial, 1, states, reading, self.values)]
        reading.agrees(self.made)
        return reading, total, starts, relations

    def one_n(self) -> Theorem:
        reading, total, starts, relations = self._read()
        for name, text in relations.items():
            reading.assume(name, text)
        for k, (value, (_, limit)) in enumerate(zip(starts, self.made["initial"], strict=True)):
            if "ω" in str(value):
                raise Unsupported(
                    "Lean theorems do not cover an initial condition on a random state; give one on the first state."
                )
            reading.facts["initial", k] = reading.assume("start", f"{value} ≤ {number(Fraction(limit))}")
        proof = reading.proof(total, self.made["multipliers"])
        stated, (_, rate) = Hypotheses([reading], self.steps), rounded_up(Fraction(self.made["rate"]))
        return stated.theorem(self._title(), f"{expected(total)} ≤ {rate}", [*stated.cited(reading.laws), *proof])

    def chain(self) -> Theorem:
        """After every step, the potential plus what the measure has gained is at most the rate."""
        features, rate, limit = (
            self.made["features"],
            Fraction(self.made["rate"]),
            Fraction(self.about["initial_value"]),
        )
        gaps = features["evaluated"]
        potentials = [
            Stated(
                {"features": features, "means": P, "deviations": Q, "gaps": dict(zip(gaps, c, strict=False))},
                self.method,
            )
            for P, Q, c in self.made["potentials"]
        ]
        readings, links, gained, bound = [], [], Quantity(), rounded_up(rate)[1]
        for t, (statement, multipliers) in enumerate(self.made["links"]):
            (reading, s), h, last = (
                self._begin("free" if t else "standard", True, t),
                at_exact(self.values, t),
                t == self.steps - 1,
            )
            before = (potentials[t - 1] if t else get_measure(self.initial))(s, reading, h)
            known = "1 * so_far" if t else f"{rate / limit} * " + reading.assume("start", f"{before} ≤ {number(limit)}")
            if self.about["take"] == "mean":
                gained += self.measure(s, reading, h) / self.steps
            s = reading.step(s, h, t)
            if last and self.about["take"] == "last":
                gained = self.measure(s, reading, h)
            after = gained if last else gained + potentials[t](s, reading, h)
            reading.agrees(self.made["statements"][statement])
            readings.append(reading)
            links.append((reading.laws, f"{after} ≤ {bound}", reading.proof(after, multipliers, known)))
        stated = Hypotheses(readings, self.steps)
        return stated.theorem(self._title(), f"{gained} ≤ {bound}", [stated.link(*link) for link in links])

    @property
    def _factor(self) -> Fraction:
        """The number c with ``measure <= c * initial``, where no assumption has a constant term."""
        return sum((Fraction(row[-1]) for row in self.made["multipliers"] if row[0] == "initial"), Fraction(0))

    def _compared(self, measure: Any, initial: Any, start: str, steps: int) -> _Run:
        """Certify a measure after some steps, possibly 0, against another measure at the start."""
        asked = {
            "measure": measure,
            "initial": initial,
            "start": start,
            "take": "last" if steps else "mean",
        } | arguments(self.made)
        try:
            return _Run(
                certify(self.method, self.hyper, steps=steps or 1, inflate=CONSTANT_ROOM, **asked),
                self.method,
                measure,
                initial,
            )
        except Refused as why:
            raise Refused(f"the Lyapunov function could not be compared with the distance ({why})") from None

    def every_n(self) -> Theorem:
        """Three certificates and an induction: the potential P falls, P bounds the distance, and the start bounds P."""
        H, V, (rho, factor) = self.steps, self.initial, rounded_up(self._factor)
        falling, _, (P,), relations = self._read()
        if not self.functions[0].smooth or falling.traced.tosses or isinstance(falling, RandomRunInLean):
            raise Unsupported(
                "a Lean theorem for every N needs smooth functions and a method without coins; give steps."
            )
        if rho >= 1:
            raise Refused(
                f"the best factor is {float(rho):.6g}, so no contraction is proved; "
                "try a smaller step size and a positive mu"
            )
        field = "x" if "x" in self.method.start else self.method.start[0]

        def distance(s: Any, w: Any, h: Any) -> Any:
            return sqnorm(
                w,
                getattr(s, field)
                - (spread(w, optimum(w)) if self.method.kinds[field] is Kind.PER_WORKER else optimum(w)),
            )

        def at_start(s: Any, w: Any, h: Any) -> Any:
            total = distance(s, w, h)
            if self.functions[0].many and self.setting.zeta2_star is None:
                total += sqnorm(w, grad(w, optimum(w))) / self.setting.L**2
            return total + sqnorm(w, optimum(w)) if V.features.iterates.keys() - set(self.method.start) else total

        skipped = reach(self.method, self.values, self.setting, H).rounds  # the relations hold from this round on
        near, begun = self._compared(distance, V, "reachable", 0), self._compared(V, at_start, "standard", skipped * H)
        bounding, D, _, _ = near._read()
        starting, _, (start,), _ = begun._read()
        stated, a, b = Hypotheses([starting, falling], H, forever=True), near._factor, begun._factor

        def lemma(head: str, reading: RunInLean, run: _Run, then_related: bool, *more: str) -> list[str]:
            in_round, proof = reading is not starting, reading.proof(Quantity(), run.made["multipliers"], *more)
            lines = [f"obtain ⟨{', '.join(relations)}, _⟩ := related"] * bool(in_round and relations)
            lines += [*stated.cited(reading.laws, in_round), *reading.lines]
            lines += [f"refine ⟨{', '.join(['?_', *[reading.linear()] * len(relations), 'trivial'])}⟩"] * then_related
            return [
                timed(line, multiple(H) * in_round)
                for line in (f"have {head} := by", *indented(lines + proof[len(reading.lines) :]))
            ]

        def rounds(k: str) -> str:
            return multiple(H, f"({k} + {skipped})" if skipped and H > 1 else f"{k} + {skipped}" if skipped else k)

        each, later = "(k : Nat) (related : Related «0»)", f"(k + {skipped}) (related k)"
        room = f"{(rho - self._factor) / a} * positive"
        falls = lemma(f"falls {each} : P «{H}» ≤ {factor} * P «0» ∧ Related «{H}»", falling, self, True, room)
        proof = [
            f"let P (t : Nat) : K := {timed(str(P), 't')}",
            f"let Related (t : Nat) : Prop := {timed(' ∧ '.join([*relations.values(), 'True']), 't')}",
            *lemma(f"bounds {each} : {D} ≤ {number(a)} * P «0»", bounding, near, False),
            *[falls[0], "  have positive := bounds k related", *falls[1:]],
            *lemma(
                f"begins : P {skipped * H} ≤ {number(b)} * ({start}) ∧ Related {skipped * H}", starting, begun, True
            ),
            f"have related (k : Nat) : Related ({rounds('k')}) := Nat.rec begins.2 (fun k before => (falls (k "
            f"+ {skipped}) before).2) k",
            f"exact decay (fun k => P ({rounds('k')})) (fun k => {timed(str(D), rounds('k'))}) (by numbers) (by "
            "certificate []) begins.1",
            f"  (fun k => (falls {later}).1) (fun k => bounds {later}) N",
        ]
        bound = f"{rounded_up(a * b, CONSTANT_DIGITS)[1]} * {factor} ^ N * " + (
            f"({start})" if len(start.parts) > 1 else str(start)
        )
        title = self._title("every number of steps" if H == 1 else f"every number of rounds of {H} steps")
        return stated.theorem(title, f"{timed(str(D), rounds('N'))} ≤ {bound}", proof)
