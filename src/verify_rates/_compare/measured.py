"""The measured steps: runs on the problem, tuned for each network.  Tuning starts at the model's choice."""

from __future__ import annotations

import math

from verify_rates._compare.lattice import Choice, CountedPaces, Lattice, Link
from verify_rates._compare.plan import Subject
from verify_rates._compare.predicted import Predicted
from verify_rates._compare.runner import MOST_STEPS
from verify_rates._compare.tuning import PATIENCE, Ending, Start, Tuned, blind_start, confirmed, searched

AGREES = 1.5  # a prediction has failed if the run at its choice differs by more than this factor
NEAR = 1.2  # where the model agrees with runs, a choice is tried if it comes this close to the best one
RETRY = 1.5  # a choice that was cut short is searched again if this many times the steps could win


class Measured:
    """The runs of one study.  A search with few seeds picks the choices, and fresh seeds measure them."""

    def __init__(self, subject: Subject, predicted: Predicted) -> None:
        self._subject = subject
        self._predicted = predicted
        self._eps = subject.runner.eps(subject.bed)
        self._searched: dict[Choice, Tuned] = {}
        self._steps: dict[Choice, float] = {}  # of the search
        self._measured: dict[Choice, Tuned] = {}

    def at_prediction(self, choice: Choice) -> float:
        """The steps of fresh seeds at the model's step size; NaN if they have not arrived long after the model."""
        subject, expected = self._subject, self._predicted.steps[choice]
        if expected > MOST_STEPS:
            return math.nan
        gamma, horizon = self._predicted.gammas[choice], PATIENCE * expected
        run = subject.runner.run(subject.bed, subject.complete(choice), gamma, self._eps, horizon, fresh=True)
        if math.isinf(run.steps):
            return math.nan
        self._keep(choice, Tuned(gamma, run, horizon, Ending.REACHED))
        return run.steps

    def has_failed(self, choice: Choice) -> bool:
        """Whether the run at the model's choice is far from the prediction.  A run that is too long says nothing."""
        ratio = self.at_prediction(choice) / self._predicted.steps[choice]
        return self._predicted.steps[choice] <= MOST_STEPS and not 1 / AGREES <= ratio <= AGREES

    def tune(self, link: Link, expected: Choice | None) -> None:
        """Search for the fastest choice on this network, and measure it.  ``expected`` is the model's."""
        subject = self._subject
        lattice = subject.lattice(link, subject.paces_of_runs)
        trusted = expected if expected is not None and not self.has_failed(expected) else None

        def steps_of(choice: Choice, most: float) -> float:
            is_new = choice != trusted and choice not in self._steps
            if is_new and trusted is not None and not self._may_win(lattice, choice, trusted, most):
                return math.inf
            return self._search(choice, most)

        best = lattice.descend(
            steps_of, self._steps, [trusted] if trusted is not None else self._starts(lattice, expected)
        )
        found = self._searched.get(best)
        if found and not (best in self._measured and self._measured[best].gamma == found.gamma):
            self._keep(best, confirmed(subject.runner, subject.bed, subject.complete(best), self._eps, found))

    def best_on(self, link: Link) -> tuple[Choice, Tuned]:
        """The fastest of all measured choices on this network; or else the one that came nearest."""
        lattice = self._subject.lattice(link, self._subject.paces_of_runs)
        best = lattice.best_of({choice: tuned.run.steps for choice, tuned in self._measured.items()})
        if best is not None:
            return best, self._measured[best]
        tried = {choice: tuned for choice, tuned in (self._searched | self._measured).items() if choice in lattice}
        return min(tried.items(), key=lambda item: item[1].run.level)

    def _starts(self, lattice: Lattice, expected: Choice | None) -> list[Choice]:
        """Where the prediction has failed.  Known choices come first, since their seconds limit the runs of others."""
        has_arrived = expected in self._measured
        starts = (lattice.best_of(self._steps), lattice.mildest, expected if has_arrived else None)
        return [choice for choice in starts if choice is not None]

    def _keep(self, choice: Choice, tuned: Tuned) -> None:
        if choice not in self._measured or tuned.run.steps < self._measured[choice].run.steps:
            self._measured[choice] = tuned
            self._count_bits(choice, tuned)

    def _count_bits(self, choice: Choice, tuned: Tuned) -> None:
        subject, paces = self._subject, self._subject.paces_of_runs
        if isinstance(paces, CountedPaces) and tuned.ending is Ending.REACHED:
            settings = subject.complete(choice)
            paces.shares[choice] = subject.runner.sent_share(subject.bed, settings, tuned.gamma, tuned.run.steps)

    def _may_win(self, lattice: Lattice, choice: Choice, best: Choice, most: float) -> bool:
        """Where runs agree with the model, a choice is searched only if it does well at the model's step size."""
        expected = self._predicted.steps_of(choice)
        if expected > MOST_STEPS:
            return True
        if expected * lattice.pace(choice) > NEAR * self._predicted.steps[best] * lattice.pace(best):
            return False
        subject, gamma = self._subject, self._predicted.gammas[choice]
        horizon = min(most, 2 * expected)
        return (
            subject.runner.run(subject.bed, subject.complete(choice), gamma, self._eps, horizon, fresh=False).steps
            < math.inf
        )

    def _search(self, choice: Choice, most: float) -> float:
        subject, known = self._subject, self._searched.get(choice)
        was_cut_early = known and known.ending is Ending.CUT and RETRY * known.horizon < most < math.inf
        if known is None or (was_cut_early and known.horizon < MOST_STEPS):
            found = searched(
                subject.runner, subject.bed, subject.complete(choice), self._eps, self._start(choice), most
            )
            self._searched[choice] = found
            self._steps[choice] = found.run.steps
            if choice not in self._measured:
                self._count_bits(choice, found)
        return self._steps[choice]

    def _start(self, choice: Choice) -> Start:
        """The model's step size; or else that of the nearest milder choice."""
        if self._predicted.steps_of(choice) <= MOST_STEPS:
            return Start(self._predicted.gammas[choice], self._predicted.steps[choice], is_close=True)
        reached = [tuned for one, tuned in self._searched.items() if one.is_as_mild_as(choice)]
        reached = [tuned for tuned in reached if tuned.ending is Ending.REACHED]
        if not reached:
            return blind_start(self._subject.runner, self._subject.bed, self._subject.complete(choice))
        nearest = max(reached, key=lambda tuned: tuned.run.steps)
        return Start(nearest.gamma, nearest.run.steps, is_close=True)
