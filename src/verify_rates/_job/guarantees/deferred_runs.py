"""A tuned sweep whose untuned runs wait until somebody reads them.

Those runs exist to test a bound.  There may be none, they may be too short to test it, or one seed may have stayed far
under it.  The tables and figures of the tuned runs then take the task, the cost of a step and the bound from a trial.
All else gets the whole answer.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from verify_rates._job.experiment.record import Experiment, choose
from verify_rates._job.experiment.runs import first_step, setup_of
from verify_rates._job.guarantees.choices import has_loose_gap
from verify_rates._job.guarantees.curves import without_proof
from verify_rates._job.guarantees.defaults import remark_on_defaults
from verify_rates._job.guarantees.findings import Findings
from verify_rates._job.guarantees.result import Guarantee, Guarantees
from verify_rates._job.guarantees.sweep.recording import AS_LONG_AS_THE_RUNS
from verify_rates._job.guarantees.verdict import Verdict
from verify_rates._job.race.record import UNKNOWN, Checked, Record
from verify_rates._job.tuning.pending import PendingTuning
from verify_rates._job.tuning.tuned_runs import TunedRuns
from verify_rates.solvers._engine.history import History
from verify_rates.solvers.methods._remarks import Remark

# Where one seed stays below this share of a bound, further seeds would not lift their mean above it.  A mean over the
# rounds scatters less than the last iterate.
NEAR, NEAR_A_MEAN = 0.5, 0.7


def make_trial(asked: Experiment, trial: History) -> Findings:
    """Return the first step in place of the untuned runs, with the measure that they would record."""
    if asked.measure is None and has_loose_gap(trial):
        trial = first_step(choose(asked, measure="grad_norm"))
    on_defaults = tuple(remark_on_defaults(asked, setup_of(trial)))
    return without_proof(trial)._made(on_defaults=on_defaults, is_trial=True)


def last_near_step(answer: Findings) -> int:
    """Return the last step at which the runs are near one of their bounds; 0 if they never are."""
    bounded = [one for one in (answer, answer.averaged) if one and not one._later.probe and one.rate]
    near = (one.steps[one.mean > (NEAR_A_MEAN if one.running_mean else NEAR) * one.bound] for one in bounded)
    return max((int(steps.max(initial=0)) for steps in near), default=0)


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
    def _shown(self) -> dict[str, Findings]:
        return self._whole._shown

    @property
    def _without_untuned_runs(self) -> Guarantees:
        lacks_proofs = self._proves and not self._trials._has_proofs
        return self._whole if lacks_proofs or any(map(_shows_untuned_runs, self._trials.values())) else self._trials

    def __iter__(self) -> Iterator[str]:
        return iter(self._trials)

    def __len__(self) -> int:
        return len(self._trials)

    @property
    def _has_proofs(self) -> bool:
        return self._proves

    def _finish_tunings(self) -> list[TunedRuns]:
        return self._trials._finish_tunings()

    def _with_tunings(self, tunings: Mapping[str, PendingTuning]) -> Guarantees:  # type: ignore[override]  # it is whole
        return self._whole._with_tunings(tunings)

    def _as_far_as_tuned(self) -> Guarantees:  # type: ignore[override]  # nothing waits in it
        """After Ctrl-C, no run begins.  If nothing is known yet, the interrupt goes on."""
        answers = vars(self).get("_whole", self._trials)
        if not any(map(_knows_something, answers.values())):
            raise KeyboardInterrupt
        return answers._as_far_as_tuned()


class UntestedGuarantees(DeferredGuarantees):
    """The trials have their bounds, and the verdict is known."""

    @property
    def verdict(self) -> Verdict:
        return vars(self).get("_whole", self._trials).verdict

    def _records_of_rows(self, *, untuned: bool) -> Sequence[Record]:
        answers = self._whole if untuned else self._without_untuned_runs
        records = answers._race.records
        return [_without_run_costs(one) if answers[one.setting.name]._making.is_trial else one for one in records]


def _without_run_costs(record: Record) -> Record:
    """A trial is too short, or has too few seeds, to tell what the untuned runs cost."""

    def blank(checked: Checked) -> Checked:
        costs = {kind: UNKNOWN if kind in AS_LONG_AS_THE_RUNS else cost for kind, cost in checked.costs.items()}
        return replace(checked, costs=costs)

    return replace(record, checked=blank(record.checked), objective=record.objective and blank(record.objective))


def _knows_something(answer: Guarantee) -> bool:
    is_tuned = answer._later.tuning is not None and answer._later.tuning.is_finished
    return is_tuned or answer._making.has_proofs or not answer._making.is_trial


def _shows_untuned_runs(trial: Guarantee) -> bool:
    """They stand in for a tuning that has failed, and show whether a method can leave its start."""
    assert trial._later.tuning is not None
    needs_start = Remark.NEEDS_START.of(setup_of(trial.history).method)
    return trial._making.is_trial and (not trial._later.tuning.runs.hyper or bool(needs_start))
