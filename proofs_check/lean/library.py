"""The claims of the catalogue that Lean proves for all parameters, and where their statements are."""

from typing import NamedTuple

NOTE = "proved in Lean for all parameters"


class Proved(NamedTuple):
    """A theorem of the library: its file in ``Theorems``, the name of its statement and the name of its proof."""

    module: str
    statement: str = "Claim"
    proof: str = "proved"

    @property
    def file(self) -> str:
        """The file with the statement, relative to the repository."""
        return f"proofs_check/lean/Theorems/{self.module}.lean"


PROVED = {
    "rates.1": Proved("GradientDescent"),
    "rates.16": Proved("OptimisedGradientMethod"),
    "proved.gd": Proved("StronglyConvexGradientDescent"),
    "proved.ef": Proved("ErrorFeedback"),
    "proved.ef21": Proved("EF21"),
    "proved.scaffold": Proved("Scaffold", "Accelerated", "accelerated"),
    "sharp.scaffold": Proved("Scaffold", "OneRound", "one_round"),
    "proved.delay": Proved("DelayedGradientDescent", "AnyDelay", "any_delay"),
    "proved.delay.best": Proved("DelayedGradientDescent", "BestStep", "best_step"),
    "proved.nids": Proved("ExactDiffusion", "EveryStep", "every_step"),
    "proved.nids.gd": Proved("ExactDiffusion", "FreeNetwork", "free_network"),
    "sharp.diging": Proved("DIGing"),
    "proved.local.drift": Proved("LocalGradientDescent", "ExactDrift", "exact_drift"),
    "proved.local.rounds": Proved("LocalGradientDescent", "EveryRound", "every_round"),
    "proved.sgd": Proved("StochasticGradientDescent"),
    "proved.local.noise": Proved("LocalSGD"),
    "proved.ef.noise": Proved("NoisyErrorFeedback"),
    "proved.ef.delay": Proved("DelayedErrorFeedback"),
}
