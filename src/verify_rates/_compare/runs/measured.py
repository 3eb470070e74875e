"""The measured steps of one method on one problem (a *subject*): real runs, tuned for each network.

A *choice* gives values to the settings beside the step size, such as H and the batch, and a *lattice* holds all choices
on one network.  ``Measured.tune`` searches it for the fewest seconds, and tunes the step size of each choice with few
seeds.  That favours lucky runs, so *fresh* seeds, which had no part in the search, then measure the winner.
``best_on`` gives the fastest measured choice.

The prediction of a quadratic *model* says where the tuning starts.  Once runs have confirmed it, it also rules out
choices that lie far behind.  Where the method is plain SGD, as local SGD is at H = 1, ``adopt`` takes over SGD's runs.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from verify_rates._compare.question.plan import CONSTANT
from verify_rates._compare.question.settings import Choice, Settings, batches_of
from verify_rates._compare.runs import scheduled, tuning
from verify_rates._compare.runs.lattice import Lattice
from verify_rates._compare.runs.runner import MOST_STEPS, Arrival, Record, Runner
from verify_rates._compare.runs.special_case import SpecialCase
from verify_rates._compare.runs.subject import Subject
from verify_rates._compare.runs.tuning import LUCKY, PATIENCE, Ending, Start, Tuned, blind_start
from verify_rates.theory._quadratic.prediction import Prediction

AGREES = 1.5  # a prediction has failed if the run at its choice differs by more than this factor
NEAR = 1.2  # where the model agrees with runs, a choice is tried if it comes this close to the best one
RETRY = 1.5  # a choice that was cut short is searched again if this many times the steps could win
FEW_ROUNDS = 12  # a run with at most so many counts as brief
MOST_BUDGETS = 16  # a run that needs more than this multiple of the budget is cut
NO_PREDICTION = Prediction(math.nan, math.inf)


class Measured:
    """The runs of one study.  A search with few seeds picks the choices, and fresh seeds measure them.

    ``first`` is where the search for a step size begins without a prediction.  If it ``is_final``, none is searched.
    The choices of the ``special_case`` are not searched either, since :meth:`adopt` brings them.
    """

    def __init__(
        self,
        subject: Subject,
        predicted: Callable[[Choice], Prediction] = lambda _: NO_PREDICTION,
        first: Callable[[Choice], float] | None = None,
        is_final: bool = False,
        special_case: SpecialCase | None = None,
    ) -> None:
        self._subject = subject
        self._predicted = predicted
        self._first = first
        self._is_final = is_final
        self._special_case = special_case
        self._tuner = tuning if subject.plan.schedule == CONSTANT else scheduled
        self._eps = subject.runner.eps(subject.task)
        self._searched: dict[Choice, Tuned] = {}
        self._steps: dict[Choice, float] = {}  # of the search
        self._measured: dict[Choice, Tuned] = {}
        self._adopted: dict[Choice, Tuned] = {}  # the searches of SGD

    def adopt(self, sgd: Measured) -> None:
        """Take over what the tuning of SGD has found so far.

        Its steps join the search only when that comes to them.  They would rule out a compressed choice that needs
        fewer steps than SGD, as top-k can.
        """
        assert self._special_case is not None
        values = self._special_case.values
        for choice, tuned in sgd._searched.items():
            self._adopted[values | choice] = tuned
        for choice, tuned in sgd._measured.items():
            self._keep(values | choice, tuned)

    def anew(self, choice: Choice, gamma: float, steps: float, length: float) -> Tuned:
        """What fresh seeds measure for a choice that has needed so many steps, in a run of this length."""
        expected = steps if self._tuner is tuning else scheduled.expected_in(length)
        runner, settings = self._runs_of(choice)
        tuned = self._tuner.at_or_below(runner, self._subject.task, settings, self._eps, gamma, expected)
        self._keep(choice, tuned)
        return tuned

    def record(self, choice: Choice, tuned: Tuned) -> Record:
        runner, _ = self._runs_of(choice)
        return runner.record(self._subject.task, tuned.arrival.run)

    def at_prediction(self, choice: Choice) -> float:
        """The steps of fresh seeds at the model's step size; NaN if they have not arrived long after the model."""
        gamma, expected = self._predicted(choice)
        if expected > MOST_STEPS:
            return math.nan
        arrival = self._arrival(choice, gamma, PATIENCE * expected, fresh=True)
        if math.isinf(arrival.steps):
            return math.nan
        self._keep(choice, Tuned(gamma, arrival, PATIENCE * expected, Ending.REACHED))
        return arrival.steps

    def has_failed(self, choice: Choice) -> bool:
        """Whether the run at the model's choice is far from the prediction.  A run that is too long says nothing."""
        expected = self._predicted(choice).steps
        return expected <= MOST_STEPS and not 1 / AGREES <= self.at_prediction(choice) / expected <= AGREES

    def tune(self, lattice: Lattice, expected: Sequence[Choice] = ()) -> None:
        """Search for the fastest choice, and measure it.  ``expected`` has the model's best one, and its runners-up."""

        def search(choice: Choice, most: float) -> float:
            return self._search(lattice, choice, most)

        def if_promising(choice: Choice, most: float) -> float:
            is_worth_it = (
                choice in expected or choice in self._steps or self._may_win(lattice, choice, expected[0], most)
            )
            return search(choice, most) if is_worth_it else math.inf

        is_predicted = bool(expected) and not self.has_failed(expected[0])
        if is_predicted and not self._is_brief(expected[0], self._measured):
            best = lattice.descend(if_promising, self._steps, expected)
        else:
            for choice in (*self._adopted, *(self._measured.keys() & expected[:1])):
                search(choice, math.inf)
            best = replace(lattice, reach=2).search(search, self._steps)
        self._measure(best)
        if self._is_brief(best, self._searched) and self._measured[best].arrival.run.seeds > 1:
            for choice in lattice.around(best):
                most = lattice.costs.most_steps(lattice.link, choice, NEAR * lattice.seconds(best, self._steps[best]))
                if search(choice, most) <= most:
                    self._measure(choice)
        if is_predicted:  # fresh seeds have measured the model's choice, which owes nothing to luck
            return
        if best in self._measured and self._measured[best].arrival.steps > LUCKY * self._steps.get(best, math.inf):
            self._after_luck(lattice, best)

    def _after_luck(self, lattice: Lattice, lucky: Choice) -> None:
        """The neighbours have lost against a time that fresh seeds do not confirm.  Now they face the measured one."""
        centre: Choice | None = lucky
        visited = set()
        while centre is not None and centre not in visited:
            visited.add(centre)
            for choice in lattice.around(centre):
                leader = self._leader(lattice) or lucky
                tuned = self._measured[leader]
                seconds = lattice.seconds(leader, min(tuned.arrival.steps, tuned.horizon))
                most = lattice.costs.most_steps(lattice.link, choice, seconds)
                if choice not in self._measured and self._search(lattice, choice, most) <= most:
                    self._measure(choice)
            centre = self._leader(lattice)

    def _leader(self, lattice: Lattice) -> Choice | None:
        return lattice.best_of({choice: tuned.arrival.steps for choice, tuned in self._measured.items()})

    def _is_brief(self, choice: Choice, known: Mapping[Choice, Tuned]) -> bool:
        """A run of a few rounds ends before the model describes it, and one lucky round moves it much.

        So the model rules nothing out there, and fresh seeds measure the close neighbours too.
        """
        period = self._subject.runner.period(self._subject.complete(choice))
        return self._tuner is tuning and choice in known and known[choice].arrival.steps <= FEW_ROUNDS * period

    def _measure(self, choice: Choice) -> None:
        tuned = self._searched.get(choice) or self._adopted.get(choice)
        if tuned is None:
            return
        if not self._is_final:
            tuned = self._confirmed(choice, tuned)
        self._keep(choice, tuned)

    def _confirmed(self, choice: Choice, found: Tuned) -> Tuned:
        """If the search has ended at the model's step size and agrees with the model, no finer search is needed."""
        task = self._subject.task
        runner, settings = self._runs_of(choice)
        gamma, expected = self._predicted(choice)
        steps = found.arrival.steps
        agrees = found.gamma == gamma and 1 / AGREES <= steps / expected <= AGREES
        is_brief = self._is_brief(choice, {choice: found})
        if not agrees or is_brief or "topology" in runner.options or not runner.is_random(task, settings):
            return self._tuner.confirmed(runner, task, settings, self._eps, found)
        known = self._measured.get(choice)
        if known and known.arrival.steps <= LUCKY * steps:
            return known
        return self._tuner.at_or_below(runner, task, settings, self._eps, gamma, steps)

    def best_on(self, lattice: Lattice) -> tuple[Choice, Tuned]:
        """The fastest of all measured choices on this network; or else the one that came nearest."""
        best = self._leader(lattice)
        if best is not None:
            return best, self._measured[best]
        found = self._adopted | self._searched | self._measured
        tried = {choice: tuned for choice, tuned in found.items() if choice in lattice}
        nearest = min(tried, key=lambda choice: tried[choice].arrival.level)
        if tried[nearest].ending is Ending.REACHED and nearest not in self._measured:
            self._measure(nearest)
            return self.best_on(lattice)
        return nearest, tried[nearest]

    def _arrival(self, choice: Choice, gamma: float, horizon: float, fresh: bool) -> Arrival:
        runner, settings = self._runs_of(choice)
        return runner.arrival(self._subject.task, settings, gamma, self._eps, horizon, fresh)

    def _as_sgd(self, choice: Choice) -> Choice | None:
        return self._special_case.of_sgd(choice) if self._special_case else None

    def _runs_of(self, choice: Choice) -> tuple[Runner, Settings]:
        subject = self._subject
        if (of_sgd := self._as_sgd(choice)) is not None:
            return subject.sgd.runner, subject.sgd.complete(of_sgd)
        return subject.runner, subject.complete(choice)

    def _keep(self, choice: Choice, tuned: Tuned) -> None:
        if choice not in self._measured or tuned.arrival.steps < self._measured[choice].arrival.steps:
            self._measured[choice] = tuned
            self._count_bits(choice, tuned)

    def _count_bits(self, choice: Choice, tuned: Tuned) -> None:
        subject = self._subject
        if subject.messages and subject.messages.is_counted and not tuned.arrival.diverged:
            steps = tuned.arrival.steps if tuned.ending is Ending.REACHED else tuned.horizon
            share = subject.runner.sent_share(subject.task, subject.complete(choice), tuned.gamma, steps)
            subject.costs.counted[choice] = share

    def _may_win(self, lattice: Lattice, choice: Choice, best: Choice, most: float) -> bool:
        """Where runs agree with the model, a choice is searched only if it does well at the model's step size."""
        gamma, expected = self._predicted(choice)
        if expected > MOST_STEPS:
            return True
        if lattice.seconds(choice, expected) > NEAR * lattice.seconds(best, self._predicted(best).steps):
            return False
        if self._as_sgd(choice) is not None:
            return True
        return self._arrival(choice, gamma, min(most, 2 * expected), fresh=False).steps < math.inf

    def _search(self, lattice: Lattice, choice: Choice, most: float) -> float:
        if self._as_sgd(choice) is not None:
            return self._noted(choice, self._adopted[choice]) if choice in self._adopted else math.inf
        subject, known = self._subject, self._searched.get(choice)
        settings = subject.complete(choice)
        if most < subject.runner.period(settings):
            return math.inf
        most = min(most, self._longest(choice, has_rival=most < math.inf))
        if known and not (known.ending is Ending.CUT and RETRY * known.horizon < most):
            return known.arrival.steps
        if self._is_final and self._first:
            gamma = self._first(choice)
            arrival = self._arrival(choice, gamma, most, fresh=True)
            tuned = Tuned(gamma, arrival, most, Ending.REACHED if arrival.steps < math.inf else Ending.CUT)
        else:
            start = self._start(lattice, choice)
            tuned = self._tuner.searched(subject.runner, subject.task, settings, self._eps, start, most)
        return self._noted(choice, tuned)

    def _noted(self, choice: Choice, tuned: Tuned) -> float:
        """The steps of a finished search."""
        self._searched[choice] = tuned
        self._steps[choice] = tuned.arrival.steps
        if choice not in self._measured:
            self._count_bits(choice, tuned)
        return tuned.arrival.steps

    def _longest(self, choice: Choice, has_rival: bool) -> float:
        """The steps after which a run is cut.  While nothing has arrived, a larger batch gets no more work."""
        subject = self._subject
        steps: float = MOST_BUDGETS * subject.plan.budget if subject.plan.budget else MOST_STEPS
        if not has_rival and self._predicted(choice).steps > MOST_STEPS:
            steps /= batches_of(choice) / batches_of(subject.mildest)
        return min(steps, MOST_STEPS, subject.plan.most_rounds * subject.runner.period(subject.complete(choice)))

    def _start(self, lattice: Lattice, choice: Choice) -> Start:
        """The model's step size; or else that of the nearest choice that has arrived."""
        subject = self._subject
        if (prediction := self._predicted(choice)).steps <= MOST_STEPS:
            return Start(*prediction, is_close=True)
        reached = [one for one, steps in self._steps.items() if steps < math.inf and one in lattice]
        if reached:
            nearest = self._searched[min(reached, key=lambda one: lattice.distance(one, choice))]
            return Start(nearest.gamma, nearest.arrival.steps, is_close=False)
        start = blind_start(subject.runner, subject.task, subject.complete(choice))
        return Start(self._first(choice) if self._first else start.gamma, subject.plan.budget or start.steps, False)
