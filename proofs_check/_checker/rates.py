"""An independent checker of rates with noise: standard library and the checker of single certificates, no solver.

The certificate holds the method as scripts, which the checker runs itself on unknown random vectors.  It states

    E measure(round k) <= factor^k (constant*D + offset) + floor           for k >= lag, or
    the mean of E measure over k rounds <= (constant*D + offset)/k + floor    for k >= 1,

where D is |x_0 - x*|^2, or f(x_0) - inf f for nonconvex functions.  A mean with the lag 1 is taken after the steps.
The checker sees that a round keeps the state inside the stated spans.  Then it adds multipliers of conditions to each
of these, and accepts if nothing negative is left:

    above      V + U - measure(lag rounds later) + C  (for a mean: V + C)
    start      A*D + B - V at the first state, and the same for U
    descent    q*V - V(next round) + C, and q*V + r*U - (V + U)(next round) + C'  (for a mean: less the round's measure)

The conditions are these.  Points are numbered as they first occur, with x* first, and calls as they are made.

    pair i j          the inequality of two points of one function (Taylor, Hendrickx and Glineur 2017, Theorem 4)
    across i j        the same for two different workers, if all have one function
    noise k           E|noise of call k|^2 <= sigma2
    compressor k      E|m - v|^2 <= (1-delta) E|v|^2, or omega E|v|^2           absolute k   E|m - v|^2 <= Delta2
    gossip k b        <m - low*v, m - high*v> <= 0 for the deviations, in block b
    at minimiser      |g(x*)|^2 <= zeta2_star           heterogeneity i   |deviation of g_i|^2 <= zeta2_sup
    gradient i        |g_i|^2 <= G2 where a step asks    infimum i         inf f <= f_i - |mean g_i|^2/(2*L)
    initial           the definition of D
    sector k l b      <m_k - low*v_k, m_l - high*v_l> in block b; these multipliers must form a semidefinite matrix
    symmetry k l b    <m_k, v_l> = <v_k, m_l> in block b; it has a multiplier of any sign

The classes are those of checker.py.  Operators have relations, and quadratics a linear map M with the ends low and
high.  Here u and v are the points i and j, less x*:

    relation i j r    the r-th relation of the class     relation across i j r   the same for two different workers
    spectrum i j      <M u, M v> - (low+high)/2 (<M u, v> + <u, M v>) + low*high <u, v>; a semidefinite matrix again
    adjoint i j       <M u, v> = <u, M v>, or its negative for a skew map
    trapezoid i       f_i - f* = <g* + M u/2, u>

Some fields are optional.  "others" lists further functions; all workers share them, unless a name ends in _i.
x* then minimises the sum of all, or of those whose numbers "objective" lists, and point k is x* for function k.
If a class is defined by a minimiser and the workers' gradients at x* may differ, point 1 is each worker's own one.
"coins" gives the probabilities of the outcomes of one step, and "steps" then has one script for each.
"one matrix" assumes that every gossip has the same matrix, which sector and symmetry need.
With "initial", D is that form of the first state, which may be any state inside the spans.
With "of the move", the measure reads the change of the state in a round.
With "downlink" in the problem, compress_shared has that delta and omega, and the others are those of compress alone.

Rounds may differ.  "first" has the steps of the first rounds, for each outcome that "first coins" lists; they belong
to the start, less what they add to a mean, and the bound holds after them.  "choices" counts the rounds in "steps"
among which an adversary picks; each has its own descent, and the largest constant counts.
With "consensus" p, every new_gossip draws
a matrix W of norm 1, apart from all draws.  A sample gives Z v = (b_i - p) v_i, for independent b_i or for exactly
"sampled" ones.  Here u and v are the arguments of the calls k and l:

    norm k l b            <W u, W v> - <u, v> in block b, for one matrix; these multipliers form a semidefinite matrix
    window k l b          the same for the product of a round's matrices and the factor 1 - p, if they follow u and v
    sample square k l     <Z u, Z v> = p(1-p) <u, v> + (1-2p) <u, Z v>; the last is 0 if the sample follows u and v
    sample symmetry k l   <Z u, v> = <u, Z v>
    sample mean k l       <mean Z u, mean Z v> = p(1-p)/(n-1) <deviations of u, of v>, if the sample follows u and v

A call k of same_grad takes the draw of the grad before it.  G_i is the drawn gradient at point i, which is one of these
two points or x*.  The drawn function is smooth with "L_sample", and convex if the class is:

    smooth sample k i j   |G_i - G_j|^2 <= L_sample^2 |x_i - x_j|^2
    convex sample k i j   f_j + <g_j, x_i - x_j> + |G_i - G_j|^2/(2*L_sample) <= f_i

With "pl", the condition ``pl i`` is |mean g_i|^2 >= 2 pl (f_i - inf f).  ``_operators/checker.py`` has nonlinear words,
and ``_rates/stated.py`` the conditions that a step states itself.

Independence is derived, not stated.  A random vector is a sum of martingale differences, one for each draw, and they
are orthogonal.  So there is one Gram block for the settled means, one for the settled deviations, and one for each
draw.  A draw occurs in its own block alone.  If a vector depends on a draw only through its own worker, these
differences are independent: their mean has the share 1/n of every product, and their deviations have the rest.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import (
    DEVIATION,
    MEAN,
    OWN,
    ZERO,
    Form,
    Number,
    Vector,
    added,
    rank,
)
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.conditions import Run
from verify_rates.proofs_check._checker.steps.problem import (
    SMOOTH,
    Problem,
    _objective,
    _present,
)
from verify_rates.proofs_check._checker.steps.queues import drained, state_in_flight
from verify_rates.proofs_check._checker.steps.scripts import (
    MAX_PLACES,
    WORDS,
    Script,
    sum_up,
)
from verify_rates.proofs_check._checker.steps.stated import STATING
from verify_rates.proofs_check.checker import (
    Refused,
    _index,
    _keys,
    _list,
    _need,
    _reading,
    _sealed,
    combination,
    fraction,
)

FORMAT = "verify-rates rate 2"
FORMATS = (FORMAT, "verify-rates rate 1")  # the second format only adds fields, words and conditions to the first
FIELDS = "format about problem start spans steps measure features functions lag take multipliers bound sha256".split()  # noqa: SIM905
OPTIONAL_FIELDS = ("coins", "one matrix", "choices", "first", "first coins", "initial", "of the move")
OPTIONAL_FIELDS += ("summed", "potentials")
BOUND = ("factor", "constant", "offset", "floor")
TAKES = ("last", "mean", "mean_of_steps")
MAX_STEPS = 64
MAX_SUMMED = 10**6
MAX_FIRST_STEPS = 256  # of all outcomes


def _probabilities(coins: list) -> list[Fraction]:
    probabilities = [fraction(p, "a probability") for p in coins]
    _need(sum(probabilities) == 1 and min(probabilities) > 0, "the probabilities must be positive, with the sum 1")
    return probabilities


class Function(NamedTuple):
    """The weights of a Lyapunov function: of products of two features, and of the features' values."""

    products: list[tuple[int, int, Fraction]]
    values: list[Fraction]


class Rate:
    """What a certificate states, parsed; and its inequalities."""

    format = FORMAT
    formats = FORMATS
    more_fields: tuple[str, ...] = ()
    takes_delay = False  # of the other formats

    def __init__(self, data: dict) -> None:
        self.problem = Problem(data["problem"])
        _need(data.get("one matrix", True) is True, "the field 'one matrix' is true, or left out")
        self.problem.one_matrix = "one matrix" in data
        self.start = [_index(c, 2, "a place of the start") for c in _list(data["start"], "start")]
        places = _index(len(self.start), MAX_PLACES + 1, "the number of places")
        self.spans = [
            [combination(direction, places, "a direction") for direction in _list(span, "spans")]
            for span in _list(data["spans"], "spans", 2)
        ]
        is_plain = type(self) is Rate  # long rounds and theorems in parameters know no operators
        _need(is_plain or not _present(data["problem"], operators.FIELDS), "this format has no operators")
        operate = ["operate"] * is_plain
        words = (*WORDS, *operate, *STATING * is_plain, *["delay"] * bool(self.problem.tau))
        self.steps = [Script(step, places, words) for step in _list(data["steps"], "steps")]
        _need(1 <= len(self.steps) <= MAX_STEPS, f"a round has 1 to {MAX_STEPS} steps")
        self.first_steps = [Script(step, places, words) for step in _list(data.get("first", []), "first")]
        _need(len(self.first_steps) <= MAX_FIRST_STEPS, f"the first rounds have at most {MAX_FIRST_STEPS} steps")
        for step in (*self.steps, *self.first_steps):
            _need(len(step.vectors) == places and not step.forms, "a step gives every place, and no form")
        if "summed" in data:
            self._sum_up(data)
        self.outcomes = self._outcomes(data.get("coins"))
        self.laws = [self.outcomes]  # of a round; an adversary picks one
        if "choices" in data:
            count = _index(data["choices"], len(self.steps) + 1, "the number of choices")
            _need(count and "coins" not in data and not len(self.steps) % count, "choices are rounds of one length")
            _need(data["lag"] == 0, "choices go with no lag")
            length = len(self.steps) // count
            self.laws = [[(Fraction(1), self.steps[k : k + length])] for k in range(0, len(self.steps), length)]
        self.period = len(self.laws[0][0][1])  # the steps of a round
        self.first_outcomes = self._first_outcomes(data.get("first coins", ["1"]))
        self.first_rounds = len(self.first_outcomes[0][1]) // self.period
        _need(not (self.problem.one_matrix and self.problem.consensus), "one matrix does not change")
        self.measure = Script(data["measure"], places, ("full_grad", "value", *operate))
        _need(len(self.measure.forms) == 1, "the measure is one form")
        feature_words = ("full_grad", "value", "prox", *operate, *["gossip"] * self.problem.one_matrix)
        self.features = Script(data["features"], places, feature_words)
        calls = [call for script in (*self.steps, *self.first_steps, self.features) for call in script.calls]
        has_proximal_steps = any(call.word in ("prox", "has_gradient") and call.function == OWN for call in calls)
        self.problem.states_conditions = any(call.word in STATING for call in calls)
        self.problem.takes_subgradients = self.problem.classes[OWN].has_corners and not has_proximal_steps
        self.functions = [self._function(function) for function in _list(data["functions"], "functions")]
        self.factors = [fraction(function["factor"], "a factor") for function in data["functions"]]
        self.take = data["take"]
        self.drains = bool(self.problem.tau) and data["lag"] == self.problem.tau and self.take == "last"
        if self.problem.tau:
            _need(is_plain or self.takes_delay, "this format has no call of delay")
            is_alone = not _present(data, ("coins", "choices", "first", "initial")) and not self.problem.consensus
            _need(is_alone and (self.drains or data["lag"] == 0), "delay goes with equal rounds, and the lag 0 or tau")
            self.potentials = Script(data["potentials"], places, ())
        self.lag = 0 if self.drains else _index(data["lag"], MAX_STEPS + 1 if len(self.outcomes) == 1 else 2, "the lag")
        self._check_shape()
        self.of_move = "of the move" in data
        if self.of_move:
            _need(data["of the move"] is True and not self.measure.calls, "the measure of a move makes no call")
            _need(self.take == "mean" and self.lag == 1, "the measure of a move is a mean with the lag 1")
        self.initial = Script(data["initial"], places, ("full_grad",)) if "initial" in data else None
        if self.initial:
            (form,) = self.initial.forms
            _need(not form.values and all(c >= 0 for c, _ in form.squares), "D is a sum of squares")
            _need(self.problem.convex and not self.first_steps, "such a D needs x*, and no first round")

    def _sum_up(self, data: dict) -> None:
        """With "summed", a round has H - 1 times the first of the two steps, and then the second."""
        H, share = (fraction(number, "summed") for number in _list(data["summed"], "summed", 2))
        _need(H.denominator == 1 and 1 <= H <= MAX_SUMMED and share >= 1 - 1 / H, "summed has H, and 1 - 1/H or more")
        is_plain = not data.keys() & {"coins", "choices", "first", "initial"} and data["take"] != "mean_of_steps"
        _need(is_plain and len(self.steps) == 2, "summed rounds are all equal, and are measured at their ends")
        _need(data["problem"]["functions"] in SMOOTH, "summed rounds need a smooth class")
        summed = sum_up(self.steps, self.start, H, share)
        _need(0 <= summed.fade <= 1, "a field must fade by a factor from 0 to 1")
        self.steps = self.steps[1:]

    def _outcomes(self, coins: list | None) -> list[tuple[Fraction, list[Script]]]:
        """The probability and the steps of every way in which a round can go."""
        if coins is None:
            return [(Fraction(1), self.steps)]
        return [(p, [self.steps[k]]) for k, p in enumerate(_probabilities(_list(coins, "coins", len(self.steps))))]

    def _first_outcomes(self, coins: object) -> list[tuple[Fraction, list[Script]]]:
        """The same for the first rounds.  If there are none, one outcome has no steps."""
        probabilities = _probabilities(_list(coins, "first coins"))
        length, rest = divmod(len(self.first_steps), len(probabilities))
        _need(not rest and not length % self.period, "every first outcome has the same number of whole rounds")
        return [(p, self.first_steps[k * length : (k + 1) * length]) for k, p in enumerate(probabilities)]

    def _check_shape(self) -> None:
        is_short = self.lag <= 1 and self.first_rounds <= 1
        _need(
            is_short or not self.problem.consensus, "matrices that change go with the lag 0 or 1, and one first round"
        )
        _need(self.take in TAKES, f"take must be one of {', '.join(TAKES)}")
        if self.take != "last":
            _need(self.factors == [1] and self.lag <= 1, "a mean has the factor 1, and the lag 0 or 1")
            return
        _need(len(self.factors) in (1, 2) and 0 < self.factors[0] < 1, "the last state needs a factor between 0 and 1")
        _need(all(0 <= r < self.factors[0] for r in self.factors[1:]), "the second factor lies below the first")

    def _function(self, function: object) -> Function:
        data = _keys(function, ("factor", "products", "values"), "a function")
        count = len(self.features.vectors)
        products = []
        for row in _list(data["products"], "products"):
            i, j, weight = _list(row, "a product", 3)
            products.append(
                (_index(i, count, "a feature"), _index(j, count, "a feature"), fraction(weight, "a weight"))
            )
        values = [fraction(c, "a weight") for c in _list(data["values"], "values", len(self.features.forms))]
        return Function(products, values)

    def _run(self) -> Run:
        return Run(self.problem)

    def _add(self, run: Run, places: Sequence[Vector], weights: Sequence[Number]) -> None:
        """Add each function at a state, times its weight."""
        vectors, forms = run.run(self.features, places)
        for w, (products, values) in zip(weights, self.functions, strict=False):
            for i, j, c in products:
                run.product(w * c, vectors[i], vectors[j])
            for c, form in zip(values, forms, strict=True):
                run.form(w * c, form)

    def _measured(self, run: Run, places: Sequence[Vector], w: Number) -> None:
        _, (measure,) = run.run(self.measure, places)
        run.form(w, measure)

    def _measured_after(self, run: Run, places: Sequence[Vector], w: Number, rounds: int) -> None:
        if not rounds:
            self._measured(run, places, w)
            return
        for probability, steps in self.outcomes:
            end = places
            for step in steps:
                end, _ = run.run(step, end, is_step=True)
            run.end_round()
            self._measured_after(run, end, probability * w, rounds - 1)

    def _first_state(self, run: Run) -> tuple[list[Vector], Vector, Vector]:
        """The places, x_0, and its difference to x*."""
        distance = run.unknown(sides=(MEAN,))
        x = added((1, run.origin), (1, distance))
        return [x if starts else ZERO for starts in self.start], x, distance

    def _any_state(self, run: Run) -> list[Vector]:
        places, _, _ = self._first_state(run)
        for side, span in enumerate(self.spans):
            for direction in span:
                move = run.unknown(sides=(side,))
                places = [added((1, v), (direction.get(k, 0), move)) for k, v in enumerate(places)]
        return places

    def _inside(self, places: Sequence[Vector]) -> None:
        """Refuse unless this state is a first state, moved along the spans."""
        start = {k: Fraction(c) for k, c in enumerate(self.start)}
        for side, span in enumerate(([start, *self.spans[MEAN]], self.spans[DEVIATION])):
            unknowns = {k for v in places for k in v[side]}
            moves = [{j: v[side][k] for j, v in enumerate(places) if k in v[side]} for k in unknowns]
            _need(rank([*span, *moves]) == rank(span), "a round leaves the stated spans")

    def _drained(self, places: Sequence[Vector]) -> list[Vector]:
        """The means that the measure reads, tau rounds later."""
        vectors = [*(call.argument for call in self.measure.calls), *(v for _, v in self.measure.forms[0].squares)]
        _need(not any(v[DEVIATION] for v in vectors), "the lag tau needs a measure of means")
        run = self._run()
        before = self._any_state(run)
        states = before, self._round(run, before, self.steps, Fraction(1))
        read = {k - 1 for v in vectors for k in v[MEAN]}
        return [drained(run, self.start, states, places, k) if k in read else ZERO for k in range(len(places))]

    def above(self, multipliers: object) -> Number:
        """The constant by which the functions may lie below the measure, or below 0."""
        run = self._run()
        places = self._any_state(run)
        self._add(run, places, [1, 1])
        if self.take == "last":
            self._measured_after(run, self._drained(places) if self.drains else places, -1, self.lag)
        return run.settle(multipliers, "above")[1]

    def at_start(self, function: int, multipliers: object) -> tuple[Number, Number]:
        """A and B of one function."""
        run = self._run()
        if self.initial:
            state = self._any_state(run)
            _, (run.initial,) = run.run(self.initial, state)
            self._add(run, state, [0] * function + [-1])
            return run.settle(multipliers, "start")
        first, x, distance = self._first_state(run)
        for probability, steps in self.first_outcomes:
            places: Sequence[Vector] = first
            for t in range(0, len(steps), self.period):
                places = self._round(run, places, steps[t : t + self.period], probability)
            self._inside(places)
            self._add(run, places, [0] * function + [-probability])
        run.initial = Form([], [(1, distance)]) if self.problem.convex else Form([(1, run.point(x))], [])
        return run.settle(multipliers, "start")

    def _round(
        self, run: Run, places: Sequence[Vector], steps: list[Script], probability: Fraction
    ) -> Sequence[Vector]:
        """Run one outcome, and subtract what it adds to a mean."""
        measured = {"last": 0, "mean": 1, "mean_of_steps": len(steps)}[self.take]
        first = len(steps) + 1 - measured if self.lag else 0
        before = places
        for t in range(len(steps) + 1):
            if first <= t < first + measured:
                move = [added((1, new), (-1, old)) for old, new in zip(before, places, strict=True)]
                self._measured(run, move if self.of_move else places, -probability / measured)
            if t < len(steps):
                places, _ = run.run(steps[t], places, is_step=True)
        run.end_round()
        return places

    def descent(self, count: int, multipliers: object, choice: int = 0) -> Number:
        """The constant that a round adds to the sum of the first functions.

        The outcomes of the coins run side by side, each with its own draws.
        """
        run = self._run()
        places = self._any_state(run)
        self._add(run, places, self.factors[:count])
        for probability, steps in self.laws[choice]:
            end = self._round(run, places, steps, probability)
            self._inside(end)
            self._add(run, end, [-probability] * count)
        if self.problem.tau:
            first = [({0: Fraction(1)}, {}) if starts else ZERO for starts in self.start]
            at_start, old, new = (run.run(self.potentials, state)[0] for state in (first, places, end))
            has_origin = any(0 in v[MEAN] for v in self.potentials.vectors)
            _need(all(v == ZERO for v in at_start) and not has_origin, "a potential is 0 at the start")
            state_in_flight(run, self.start, (places, end), (old, new), self.factors[0])
            stored = [row for row in _list(multipliers, "multipliers") if _list(row, "a multiplier")[0] == "in flight"]
            self.stored = stored if count == 1 else self.stored
            _need(stored == self.stored, "the multipliers of a queue belong to V, so they are those of its descent")
        return run.settle(multipliers, "descent")[1]

    def proved(self, multipliers: dict) -> tuple[Number, Number, Number]:
        """The constant, the offset and the floor that the inequalities give, summed over the rounds."""
        _keys(multipliers, ("above", "start", "descent"), "multipliers")
        count = len(self.factors)
        q, *faster = self.factors
        below = self.above(multipliers["above"])
        starts = [self.at_start(k, rows) for k, rows in enumerate(_list(multipliers["start"], "start", count))]
        descents = _list(multipliers["descent"], "descent", count * len(self.laws))
        gains = [
            max(self.descent(k + 1, rows, choice) for choice, rows in enumerate(descents[k::count]))
            for k in range(count)
        ]
        skipped = int(self.problem.tau) if self.drains else self.lag + self.first_rounds
        constant = sum(A for A, _ in starts) / q**skipped
        offset = sum(B for _, B in starts) / q**skipped
        if self.take != "last":
            return constant, offset + below, gains[0]
        limit = gains[0] / (1 - q)  # of V
        for r in faster:
            limit = (gains[1] + (q - r) * limit) / (1 - r)  # of V + U
        return constant, offset, limit + below


def _usual_name(measure: Script, start: Sequence[int], objective: list[int]) -> str | None:
    """The name of a measure whose script is the distance, the gap or the squared gradient at a mean model."""
    ((values, squares),) = measure.forms
    results = range(1 + len(start), 1 + len(start) + len(measure.calls))
    for place in (k for k, is_model in enumerate(start, 1) if is_model):
        if not (measure.calls or values) and squares == [(1, ({0: -1, place: 1}, {}))]:
            return "distance"
        functions = [call.function for call in measure.calls]
        if functions != objective or any(call.argument != ({place: 1}, {}) for call in measure.calls):
            continue
        if functions and not squares and sorted(values) == [(1, k) for k in results]:
            return "function_gap"
        if functions and not values and squares == [(1, (dict.fromkeys(results, 1), {}))]:
            return "grad_norm"
    return None


def _measure_in_words(certificate: dict) -> str:
    """Its name, if the script shows that the name is right."""
    name = certificate["about"]["measure"]
    start = certificate["start"]
    with suppress(Refused):  # another word, or a coefficient that is a formula
        measure = Script(certificate["measure"], len(start), ("full_grad", "value"))
        if name == _usual_name(measure, start, _objective(certificate["problem"])):
            return name
    return f"[the measure written in it, called {name}]"


def told(certificate: dict, problem: Problem, steps: int) -> str:
    """The sentence that is proved."""
    about = certificate["about"]
    measure = _measure_in_words(certificate)
    bound = certificate["bound"]
    start = f"({bound['constant']} D + {bound['offset']})"
    rounds = "k steps" if steps == 1 else f"k rounds of {steps} steps"
    first_rounds = len(certificate.get("first", ())) // len(certificate.get("first coins", "1")) // steps
    if certificate["take"] == "last":
        first = certificate["lag"] + first_rounds
        inequality = f"E {measure} <= ({bound['factor']})^k {start} + {bound['floor']} after {rounds}"
    else:
        first = max(1, first_rounds)
        if certificate["lag"]:
            rounds = f"the ends of {'all steps in ' if certificate['take'] != 'mean' and steps > 1 else ''}{rounds}"
        elif certificate["take"] == "mean" and steps > 1:
            rounds = f"the starts of {rounds}"
        inequality = f"the mean of E {measure} over {rounds} is at most {start}/k + {bound['floor']}"
    hyper = ", ".join(f"{name} = {value}" for name, value in about["hyper"].items())
    if "choices" in certificate:
        hyper += f", whichever of its {certificate['choices']} choices each round takes before it draws"
    D = "|x_0 - x*|^2" if problem.convex else "f(x_0) - inf f"
    if "initial" in certificate:
        D = "the sum of squares written in it as 'initial', at the first state"
    return (
        f"{inequality}, for every k >= {first}, of the method written in it, called {about['method']}, with {hyper}; "
        f"D = {D}; for {problem}"
    )


def check_rate(certificate: dict, expected: dict | None = None, kind: type[Rate] = Rate) -> str:
    """The proved sentence; Refused if the certificate does not prove it, or states something else than expected."""
    fields = [*FIELDS, *kind.more_fields, *_present(certificate, OPTIONAL_FIELDS)]
    named = certificate.get("format") if isinstance(certificate, dict) else None
    _sealed(certificate, fields, named if named in kind.formats else kind.format, "a certificate of a rate")
    about = _keys(certificate["about"], ("method", "hyper", "measure"), "about")
    bound = _keys(certificate["bound"], BOUND, "bound")
    _need(isinstance(about["hyper"], dict), "it does not name its hyper-parameters")
    with _reading("the certificate"):
        rate = kind(certificate)
        constant, offset, floor = rate.proved(certificate["multipliers"])
    stated = {**about, **certificate["problem"], **bound, "take": rate.take}
    for key, value in (expected or {}).items():
        own = str(stated.get(key, "nothing"))
        _need(own == str(value), f"it states {key} = {own}, not {value}")
    claimed = {name: fraction(bound[name], f"the {name}") for name in BOUND}
    is_slower = rate.factors[0] < claimed["factor"] < 1
    _need(claimed["factor"] == rate.factors[0] or is_slower, "the factor is not that of the first function")
    _need(constant <= claimed["constant"], "the multipliers prove a larger constant")
    _need(floor <= claimed["floor"], "the multipliers prove a larger floor")
    _need(offset + floor <= claimed["offset"] + claimed["floor"], "the multipliers prove a larger offset")
    steps = int(certificate["summed"][0]) if "summed" in certificate else rate.period
    return told(certificate, rate.problem, steps)
