"""Tune one method on all networks: a quadratic model predicts the best settings, and real runs begin at these.

A ``Link`` is one network.  A ``Choice`` has the settings beside the step size, such as H = 4 and delta = 0.1, and a
``SearchSpace`` all choices on one network.  A ``Tuned`` is the run of one choice at its best step size.
"""

from collections.abc import Callable
from functools import cache

from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._job.pricing.settings import BATCHES, Choice, batches_of
from verify_rates._job.tuning.cost_search import cheapest
from verify_rates._job.tuning.prediction import Predictor
from verify_rates._job.tuning.question.scope import LINEAR
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.measured_runs import Found
from verify_rates._job.tuning.runs.probes import is_plain_sgd
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._job.tuning.runs.special_case import find_sgd_case
from verify_rates._job.tuning.runs.step_size_search import LUCKY, Ending, Tuned
from verify_rates._job.tuning.runs.tuner import Tuner
from verify_rates._job.tuning.runs.value_tuner import ValueTuner, without_values
from verify_rates._support.progress import doing

MAX_SEED_EFFECT = 2  # if luck changes a time by this factor, it can hide what most methods gain


class NetworkSearch:
    """All networks are searched before any is read, since each may help the others.

    With ``by_ledger``, only the ledger of a run knows what its steps cost.
    """

    def __init__(
        self,
        entrant: Entrant,
        on_stage: Callable[[str], None] = doing,
        *,
        predicts: bool = True,
        by_ledger: bool = False,
    ) -> None:
        self._by_ledger = by_ledger
        self._cheapest: dict[Link, Found] = {}
        self.entrant = entrant
        self._on_stage = on_stage

        # A method that contains SGD gets SGD's predictions and runs for that choice.
        special_case = find_sgd_case(entrant)
        self._sgd = NetworkSearch(entrant.sgd, on_stage=lambda _: None, predicts=predicts) if special_case else None
        of_sgd = self._sgd.predictor if self._sgd else None
        self.predictor: Predictor = Predictor(entrant, special_case, of_sgd, is_wanted=predicts)

        # All networks share one tuner and its runs, unless the method is asynchronous.
        on_links = {link: entrant.on_link(link) for link in entrant.scope.links}
        tuners = {id(own): Tuner(own, self.predictor, special_case) for own in on_links.values()}
        self.tuners = {link: tuners[id(own)] for link, own in on_links.items()}
        value_tuners = {id(own): ValueTuner(own, tuners[id(own)]) for own in on_links.values()}
        self._value_tuners = {link: value_tuners[id(own)] for link, own in on_links.items()}

        self.spaces = {link: entrant.search_space(link) for link in entrant.scope.links}
        self.favourites: dict[Link, list[Choice]] = {}  # the predicted best choice, and its runners-up
        self._depends_on_seeds = False
        self._is_plain_sgd = cache(lambda choice: is_plain_sgd(entrant, choice))

    def best_on(self, space: SearchSpace) -> tuple[Choice, Tuned]:
        """Return the fastest choice with its reported time."""
        link, found = space.link, self._value_tuners[space.link].best_on(space)
        if not self._by_ledger or found[1].ending is not Ending.REACHED:
            return found
        if link not in self._cheapest:
            entrant = self.entrant.on_link(link)
            self._cheapest[link] = cheapest(entrant, self.tuners[link], without_values(space), Found(*found))
        choice, tuned = self._cheapest[link]
        return choice, tuned.as_unfinished() if self.tuners[link].has_run_out else tuned

    def usual_choice_on(self, space: SearchSpace) -> Choice:
        """Return the best choice at the method's usual values, which a bound is about."""
        if self._needs_grid(space):
            return self.tuners[space.link].leader_on(space)[0]
        return next(iter(self.favourites[space.link]), space.mildest)

    def _needs_grid(self, space: SearchSpace) -> bool:
        return self._value_tuners[space.link].needs_grid(space)

    def announce(self, what: str) -> None:
        self._on_stage(f"{self.entrant.label} on {self.entrant.problem.name}: {what}")

    def predict(self) -> None:
        """Search the quadratic model for the best choices on each network."""
        self.announce("the prediction")
        if self._sgd:
            self._sgd.predict()
        for space in self.spaces.values():
            self.predictor.search(space)
        self.favourites = {link: self.predictor.favourites(space) for link, space in self.spaces.items()}

    @property
    def depends_on_seeds(self) -> bool:
        return self._depends_on_seeds or bool(self._sgd and self._sgd.depends_on_seeds)

    def tune(self, *, shows_prediction: bool = True) -> None:
        """Predict, and then tune by runs."""
        if shows_prediction or any(map(self._needs_grid, self.spaces.values())):
            self.predict()
        for link in self.spaces:
            if self.entrant.scope.axes:
                rates = (format_quantity(name, getattr(link, name)) for name in ("latency", "bandwidth"))
                self.announce(f"runs at {' and '.join(rates)}")
            self._tune(link)
        for link, favourites in self.favourites.items():
            for choice in favourites[:1]:  # the answer shows this run, so it is a candidate too
                self.tuners[link].measure_prediction(choice)
        for link, space in self.spaces.items():
            for part in filter(None, [space, self.single_batch_space(space)]):
                self._value_tuners[link].measure_leaders(part)

    def _tune(self, link: Link) -> None:
        """Tune on one network.  SGD goes first, so that the method can take over its runs."""
        space, tuner = self.spaces[link], self.tuners[link]
        if self._sgd and self._needs_grid(space):
            self._sgd._tune(link)
            tuner.adopt(self._sgd.tuners[link])
        self._value_tuners[link].tune(space, self.favourites.get(link, ()))
        if single_batch := self.single_batch_space(space):
            tuner.tune(single_batch, self.predictor.favourites(single_batch))
        self._repeat_target_run(space)

    def _repeat_target_run(self, space: SearchSpace) -> None:
        """Try the schedule of the run that has set the target loss, if tuning has found only far slower ones.

        The search has other seeds.  Where the loss is flat, they can need many times the budget to reach it.  Every
        method gets this trial, or the first one would win by its luck alone.
        """
        run, tuner = self.entrant.loss, self.tuners[space.link]
        if not (run and run.steps) or self.entrant.scope.schedule != LINEAR:
            return
        choice, tuned = self._value_tuners[space.link].leader_on(space)
        slowdown = space.seconds(choice, tuned.convergence.steps) / space.seconds(space.mildest, run.steps)
        if slowdown > LUCKY and tuner.ends_at_target(space.mildest, run.gamma, run.steps):
            tuner.measure_again(space.mildest, run.gamma, run.steps, length=run.steps)
            self._depends_on_seeds |= slowdown > MAX_SEED_EFFECT

    def single_batch_space(self, space: SearchSpace) -> SearchSpace | None:
        """Return the space with one batch a gradient if the method is plain SGD.  It shows what more batches gain."""
        tuned = [setting.name for setting in space.settings if setting.is_tuned]
        if self.entrant.scope.is_map or self.entrant.open_values:
            return None
        if tuned == [BATCHES] and batches_of(space.mildest) == 1 and self._is_plain_sgd(space.mildest):
            return space.restrict({BATCHES: 1})
        return None
