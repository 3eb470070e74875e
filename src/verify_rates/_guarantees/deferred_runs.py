"""A tuned sweep without bounds, whose untuned runs wait until somebody reads them.

Those runs exist to test a bound.  Without proofs, the tables and the figure of errors show only the tuned runs, and
take the task and the cost of a step from a trial of one step.  Everything else gets the whole answer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property

from verify_rates._experiment.record import Experiment
from verify_rates._experiment.runs import first_step, setup_of
from verify_rates._guarantees.choices import has_loose_gap
from verify_rates._guarantees.curves import without_proof
from verify_rates._guarantees.defaults import remark_on_defaults
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._tuning.pending import PendingTuning
from verify_rates._tuning.tuned_runs import TunedRuns
from verify_rates.solvers._engine.history import History
from verify_rates.solvers.methods._remarks import Remark


def make_trial(asked: Experiment, trial: History) -> Guarantee:
    """Return the first step in place of the untuned runs, with the measure that they would record."""
    if asked.measure is None and has_loose_gap(trial):
        trial = first_step(replace(asked, measure="grad_norm")._with_choices(asked._chosen | {"measure"}))
    return replace(without_proof(trial), _on_defaults=tuple(remark_on_defaults(asked, setup_of(trial))))


class DeferredGuarantees(Guarantees):
    """``trials`` have the tunings, and ``complete`` turns them into the whole answer, which may have proofs."""

    _trials: Guarantees
    _complete: Callable[[Guarantees], Guarantees]
    _proves: bool

    def __init__(self, trials: Guarantees, complete: Callable[[Guarantees], Guarantees], *, proves: bool) -> None:
        vars(self).update(_trials=trials, _complete=complete, _proves=proves, _settings=trials._settings)

    @cached_property
    def _whole(self) -> Guarantees:
        return self._complete(self._trials)

    @property
    def _answers(self) -> dict[str, Guarantee]:
        return self._whole._answers

    @property
    def _shown(self) -> dict[str, Guarantee]:
        return self._whole._shown

    @property
    def _without_untuned_runs(self) -> Guarantees:
        return self._whole if self._proves or any(map(_shows_untuned_runs, self._trials.values())) else self._trials

    def __iter__(self) -> Iterator[str]:
        return iter(self._trials)

    def __len__(self) -> int:
        return len(self._trials)

    @property
    def _has_proofs(self) -> bool:
        return self._proves

    def _finish_tunings(self) -> list[TunedRuns]:
        return self._trials._finish_tunings()

    def _with_tunings(self, tunings: Mapping[str, PendingTuning]) -> Guarantees:
        return self._whole._with_tunings(tunings)


def _shows_untuned_runs(trial: Guarantee) -> bool:
    """They stand in for a tuning that has failed, and show whether a method can leave its start."""
    assert trial._tuning is not None
    needs_start = Remark.NEEDS_START.of(setup_of(trial.history).method)
    return not trial._tuning.runs.hyper or bool(needs_start)
