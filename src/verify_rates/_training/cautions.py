"""Warnings of what would otherwise spoil a training in silence.  A run gives each of them once."""

import warnings

from verify_rates._training.probes import stable_outer_step
from verify_rates._training.settings import Settings
from verify_rates.errors import UsageError


class Cautions:
    def __init__(self, name: str) -> None:
        self.name = name
        self._done: set[str] = set()

    def _warn(self, topic: str, text: str) -> None:
        if topic not in self._done:
            self._done.add(topic)
            warnings.warn(text, stacklevel=1)

    def check_outer_step(self, settings: Settings, is_new: bool) -> None:
        """DiLoCo's published outer step is for averages that come in time.  With late ones it diverges."""
        if (stable := stable_outer_step(settings.method, settings.hyper)) is None:
            return
        unstable = f"the outer step of {self.name} is unstable on a parabola with these settings"
        is_later = getattr(settings.hyper, "tau", 0) > settings.hyper._field_defaults.get("tau", 0)
        if is_new and is_later and stable and stable.keys() <= set(settings.left_open):
            raise UsageError(f"{unstable}, since its default is not made for this delay; give one such as {stable}.")
        advice = f"it is stable with {stable}" if stable else "use fewer local steps or less delay"
        self._warn("outer step", f"{unstable}, so the loss may stall or rise; {advice}.")

    def report_gradient(self, rank: int, step: int, are_weights_finite: bool) -> None:
        """A rank whose weights are not finite either has probably got that from another one."""
        cause = "its weights still are, so it begins here" if are_weights_finite else "nor are its weights"
        self._warn("gradient", f"the gradient of rank {rank} is not finite in step {step}; {cause}.")

    def report_changed_weights(self) -> None:
        self._warn(
            "weights",
            f"the weights were changed outside the optimiser, and {self.name} goes on from them with the rest "
            "of its old state. That suits clamping; after loading other weights, make a new optimiser.",
        )
