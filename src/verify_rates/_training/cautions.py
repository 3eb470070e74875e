"""Warnings of what would otherwise spoil a training in silence.  A run gives each of them once."""

from __future__ import annotations

import warnings
from collections.abc import Sequence

import torch

from verify_rates._training.coverage import divides_by
from verify_rates._training.parameters import Parameters
from verify_rates._training.probes import stable_outer_step
from verify_rates._training.settings import Decay, Group, Settings
from verify_rates.solvers.method import at
from verify_rates.solvers.words import Kind

NORMALISING = {"sqrt", "sign", "newton_schulz", "orthogonalise"}
BATCH_NORMS = (torch.nn.BatchNorm1d, torch.nn.BatchNorm2d, torch.nn.BatchNorm3d, torch.nn.SyncBatchNorm)


class Cautions:
    def __init__(self, settings: Settings, parameters: Parameters) -> None:
        self.settings = settings
        self.method = settings.method
        self.parameters = parameters
        self._done: set[str] = set()
        self._rates: list[float] = []
        self._divides_by_rate = "lr" in settings.fields and divides_by(settings.graphs, settings.fields["lr"])

    def _warn(self, topic: str, text: str) -> None:
        if topic not in self._done:
            self._done.add(topic)
            warnings.warn(text, stacklevel=1)

    def check_outer_step(self) -> None:
        if (stable := stable_outer_step(self.method, self.settings.hyper)) is not None:
            advice = f"it is stable with {stable}" if stable else "use fewer local steps or less delay"
            self._warn(
                "outer step",
                f"the outer step of {self.method.name} is unstable on a parabola with these settings, "
                f"so the loss may stall or rise; {advice}.",
            )

    def check_decay(self, groups: Sequence[Group]) -> None:
        settings = self.settings
        if settings.decoupled is None and settings.words & NORMALISING and any(settings.decays(groups, Decay.GRADIENT)):
            remedy = "True for AdamW's decay, or to False" if settings.can_shift else "False"
            self._warn(
                "decay",
                f"{self.method.name} adds weight_decay to the gradient and then normalises it, which can shrink the "
                f"weights far more than AdamW does; set 'decoupled_weight_decay' to {remedy} to keep this one.",
            )

    def check_schedule(self, groups: Sequence[Group], t: int) -> None:
        """SlowMo and SCAFFOLD divide a round's progress by its last learning rate, which may be tiny."""
        if not self._divides_by_rate:
            return
        before, self._rates = self._rates, self.settings.option(groups, "lr")
        length = self.method.rounds(at(self.settings.hyper, 0))
        begins_round = length > 1 and t % length == 0 and "chance" not in self.settings.words
        if before and before != self._rates and not begins_round:
            self._warn(
                "schedule",
                f"{self.method.name} divides earlier progress by the present learning rate, so it can explode when a "
                "schedule nears 0 or restarts; change the rate only between communication rounds, or slowly.",
            )

    def report_gradient(self, rank: int, step: int, are_weights_finite: bool) -> None:
        """A rank whose weights are not finite either has probably got that from another one."""
        cause = "its weights still are, so it begins here" if are_weights_finite else "nor are its weights"
        self._warn("gradient", f"the gradient of rank {rank} is not finite in step {step}; {cause}.")

    def report_changed_weights(self) -> None:
        self._warn(
            "weights",
            f"the weights were changed outside the optimiser, and {self.method.name} goes on from them with the rest "
            "of its old state. That suits clamping; after loading other weights, make a new optimiser.",
        )

    def check_batch_norm(self) -> None:
        if "BatchNorm" not in self._done and self.method.kinds["x"] is Kind.PER_WORKER:
            if any(module.track_running_stats for module in self.parameters.owners(BATCH_NORMS)):
                self._warn(
                    "BatchNorm",
                    "BatchNorm's statistics belong to this rank's earlier weights, and not to the averaged ones; renew "
                    "them with torch.optim.swa_utils.update_bn on a few batches before you evaluate or export.",
                )
            self._done.add("BatchNorm")  # the search is slow
