"""What a certificate is about: the problem, the rounds of the method, and the measure.

The state has places.  "start" has a 1 for each place that starts at x_0, and a 0 for each that starts at 0.  A round
is the scripts in "steps", one after the other.  So gradient descent has the start [1], and one step.

Rounds may differ:

    coins         the probabilities of the outcomes of one step; "steps" then has one script for each
    choices       so many rounds are in "steps", and an adversary picks one of them before it draws
    first         the steps of the first rounds, for each outcome that "first coins" lists
    run           one of the steps is taken "count" times (``long_rounds.py``)
    summed        the first of two steps is taken H - 1 times (``steps/summed_round.py``)

"take" says whether the last state is bounded, the mean over the rounds, or that over all steps.  A mean with the
"lag" 1 is taken after the steps, not before them.  Five more fields are optional:

    one matrix    every gossip has the same matrix
    initial       D is this form of the first state, which may be any state inside the spans
    norm of x_0   D has the further term |x_0|^2, or L/2 |x_0|^2 for nonconvex functions
    of the move   the measure reads the change of the state in a round
    squares       the places that hold Adam's running means of squares (``steps/adam_quotient.py``)
"""

from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.formulas import Values
from verify_rates.proofs_check._checker.formats import kind_of
from verify_rates.proofs_check._checker.shapes import require_covered, require_whole_step
from verify_rates.proofs_check._checker.steps import adam_quotient as squares
from verify_rates.proofs_check._checker.steps import directed_graphs, masks, queues
from verify_rates.proofs_check._checker.steps.problem import Problem
from verify_rates.proofs_check._checker.steps.scripts import MAX_PLACES, ON_DIRECTED_GRAPHS, WORDS, Script
from verify_rates.proofs_check._checker.steps.stated_conditions import STATING
from verify_rates.proofs_check._checker.steps.summed_round import Summed, summed_round
from verify_rates.proofs_check.checker import _index, _keys, _list, _need, fraction

TAKES = ("last", "mean", "mean_of_steps")
MAX_STEPS = 64
MAX_FIRST_STEPS = 256  # of all outcomes
MAX_RUN = 10**9

Outcomes = list[tuple[Fraction, list[Script]]]  # the probability and the steps of every way in which a round can go


class Subject:
    """The statement of a certificate without its bound, parsed.

    The formulas of the scripts must have been evaluated.  Those of the problem are read at ``values``.

    Attributes
    ----------
    laws : the outcomes of a round, for each choice of the adversary.
    period : the steps of a round.  A summed round counts as one.
    drains : the lag is tau, so the measure reads the model after all that is in flight has arrived.
    """

    def __init__(self, data: dict, values: Values | None = None) -> None:
        self.problem = Problem(data["problem"], values)
        _need(data.get("one matrix", True) is True, "the field 'one matrix' is true, or left out")
        self.problem.one_matrix = "one matrix" in data
        _need(not (self.problem.one_matrix and self.problem.consensus), "one matrix does not change")
        self.take = data["take"]
        _need(self.take in TAKES, f"take must be one of {', '.join(TAKES)}")
        self.start = [_index(c, 2, "a place of the start") for c in _list(data["start"], "start")]
        self.places = _index(len(self.start), MAX_PLACES + 1, "the number of places")
        self._read_steps(data)
        self._read_rounds(data)
        self._read_lag(data)
        self._read_measure(data)
        self._check_masks()
        self._check_squares(data)
        self.inside: Script | None = None  # the state at a random step of a summed round
        if self.summed and self.take == "mean_of_steps":
            self.inside = self.summed.inside(self.measure, self.lag)

    def _read_steps(self, data: dict) -> None:
        """The scripts of a round and of the first rounds, in a shape that their lemmas cover."""
        self.operate = ("operate",) if kind_of(data) in (None, "parameters") else ()  # for the measure and features
        words = [*WORDS, "operate", *STATING]
        if self.problem.tau:
            words.append("delay")
        if self.problem.stale:
            words.append("stale")
        if self.problem.is_directed:
            words += ON_DIRECTED_GRAPHS

        self.steps = [Script(step, self.places, words) for step in _list(data["steps"], "steps")]
        _need(1 <= len(self.steps) <= MAX_STEPS, f"a round has 1 to {MAX_STEPS} steps")
        self.first_steps = [Script(step, self.places, words) for step in _list(data.get("first", []), "first")]
        _need(len(self.first_steps) <= MAX_FIRST_STEPS, f"the first rounds have at most {MAX_FIRST_STEPS} steps")
        for step in (*self.steps, *self.first_steps):
            _need(len(step.vectors) == self.places and not step.forms, "a step gives every place, and no form")
            require_whole_step(step, self.problem)
            self.problem.reads_minimiser |= any(0 in mean for mean, _ in (*step.inputs, *step.vectors))
        self.problem.note_calls([*self.steps, *self.first_steps])
        require_covered(data, self.problem)
        if self.problem.is_directed:
            directed_graphs.check_rounds(data, self.problem.directed, self.steps, self.first_steps)
        self.summed: Summed | None = None
        if "summed" in data:
            self.summed = summed_round(data, self.problem, self.steps)
            self.steps = [self.summed.script]

    def _read_rounds(self, data: dict) -> None:
        """The ways in which a round can go: by the coins, or by the choice of an adversary."""
        self.outcomes: Outcomes = [(Fraction(1), self.steps)]
        if "coins" in data:
            self.outcomes = self._outcomes(_list(data["coins"], "coins", len(self.steps)), self.steps)
        self.laws = [self.outcomes]
        if "choices" in data:
            count = _index(data["choices"], len(self.steps) + 1, "the number of choices")
            have_one_length = count and len(self.steps) % count == 0
            _need(have_one_length and "coins" not in data, "choices are rounds of one length")
            _need(data["lag"] == 0, "choices go with no lag")
            self.laws = [[(Fraction(1), steps)] for steps in _parts(self.steps, count)]
        _, steps_of_one_round = self.laws[0][0]
        self.period = len(steps_of_one_round)

        first_coins = _list(data.get("first coins", ["1"]), "first coins")
        self.first_rounds, rest = divmod(len(self.first_steps), self.period * max(1, len(first_coins)))
        _need(not rest, "every first outcome has the same number of whole rounds")
        self.first_outcomes = self._outcomes(first_coins, self.first_steps)  # without first rounds, they have no steps
        if "run" in data:
            run = _keys(data["run"], ("step", "count"), "the run")
            self.period += _index(run["count"], MAX_RUN, "the length of the run") - 1

        self.problem.has_coins = len(self.outcomes) > 1 or len(self.first_outcomes) > 1
        self.problem.has_choices = len(self.laws) > 1
        self.problem.steps = str(self.period)
        if self.summed:
            self.problem.steps = "H" if self.problem.in_letters else str(data["summed"][0])

    def _outcomes(self, coins: list, steps: list[Script]) -> Outcomes:
        """The probabilities, each with an equal part of the steps.  A formula for a probability may reach 0."""
        probabilities = [fraction(p, "a probability") for p in coins]
        are_shares = all(p >= 0 if self.problem.in_letters else p > 0 for p in probabilities)
        _need(are_shares and sum(probabilities) == 1, "the probabilities must be positive, with the sum 1")
        return list(zip(probabilities, _parts(steps, len(coins)), strict=True))

    def _read_lag(self, data: dict) -> None:
        """The number of rounds by which the measure comes after the state that V reads."""
        problem = self.problem
        self.drains = queues.drains(data, problem) if problem.tau else False
        longest = MAX_STEPS if len(self.outcomes) == 1 else 1  # coins multiply the ways in which the rounds go
        self.lag = 0 if self.drains else _index(data["lag"], longest + 1, "the lag")
        _need(self.take == "last" or self.lag <= 1, "a mean has the lag 0 or 1")
        is_short = self.lag <= 1 and self.first_rounds <= 1
        _need(is_short or not problem.consensus, "matrices that change go with the lag 0 or 1, and one first round")

    def _read_measure(self, data: dict) -> None:
        """The form that is bounded, and the fields that change what D is."""
        self.measure = Script(data["measure"], self.places, ("full_grad", "value", *self.operate))
        _need(len(self.measure.forms) == 1, "the measure is one form")
        self.problem.note_calls([self.measure])
        self.of_move = "of the move" in data
        if self.of_move:
            _need(data["of the move"] is True and not self.measure.calls, "the measure of a move makes no call")
            _need(self.take == "mean" and self.lag == 1, "the measure of a move is a mean with the lag 1")
        self.initial = Script(data["initial"], self.places, ("full_grad",)) if "initial" in data else None
        if self.initial:
            (form,) = self.initial.forms
            _need(not form.values and all(c >= 0 for c, _ in form.squares), "D is a sum of squares")
            _need(self.problem.convex and not self.first_steps, "such a D needs x*, and no first round")
        self.with_norm = "norm of x_0" in data
        if self.with_norm:
            _need(data["norm of x_0"] is True and not self.initial, "the norm of x_0 is added to the usual D")

    def _check_masks(self) -> None:
        """Refuse unless a run may leave out the masked means."""
        if any(call.word == "masked" for step in (*self.steps, *self.first_steps) for call in step.calls):
            rounds = [steps for law in self.laws for _, steps in law]
            masks.require_means_unnoticed((steps for _, steps in self.first_outcomes), rounds, self.measure)

    def _check_squares(self, data: dict) -> None:
        """The requirements of a reserve follow from a lemma.  Only further ones are assumed."""
        if "squares" not in data:
            return
        problem = self.problem
        all_squares = [squares.read_squares(entry, self.start) for entry in _list(data["squares"], "squares")]
        steps = (*self.steps, *self.first_steps)
        problem.states_conditions = squares.check_squares(all_squares, steps, self.measure, problem.operators.d or 1)
        problem.squares = [(one.mean, one.spread) for one in all_squares]

    @property
    def model(self) -> int | None:
        """The place at whose mean the measure is a usual one.  It starts at x_0."""
        models = (place for place, starts in enumerate(self.start, 1) if starts)
        return next((place for place in models if self._measure_at(place)), None)

    @property
    def usual_measure(self) -> str | None:
        """The name of a measure whose script is the distance, the gap or the squared gradient at a mean model."""
        return self._measure_at(self.model) if self.model else None

    def _measure_at(self, place: int) -> str | None:
        """The name of the usual measure at the mean of this place, if the script is one of the three."""
        calls = self.measure.calls
        ((values, squares),) = self.measure.forms
        if self.of_move or any(call.word not in ("full_grad", "value") for call in calls):
            return None
        if not (calls or values) and squares == [(1, ({0: -1, place: 1}, {}))]:
            return "distance"

        asks_objective = [call.function for call in calls] == self.problem.objective
        asks_at_mean = all(call.argument == ({place: 1}, {}) for call in calls)
        if not (asks_objective and asks_at_mean):
            return None
        sum_of_results = dict.fromkeys(range(1 + self.places, 1 + self.places + len(calls)), 1)
        if not squares and {register: c for c, register in values} == sum_of_results:
            return "function_gap"
        are_gradients = all(call.word == "full_grad" for call in calls)
        if are_gradients and not values and squares == [(1, (sum_of_results, {}))]:
            return "grad_norm"
        return None


def _parts(steps: list[Script], count: int) -> list[list[Script]]:
    """The steps in so many stretches of one length."""
    length = len(steps) // count
    return [steps[k * length : (k + 1) * length] for k in range(count)]
