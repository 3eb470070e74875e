"""SGD as a special case of another method, such as local SGD with H = 1.

SGD is predicted and tuned once, and every such method gets the result.  So it repeats no run, and its own search
cannot miss SGD's best choice.

A ``Choice`` has the values beside the step size.  Local SGD's choice of H = 1 with 4 batches a gradient, for example,
is SGD's choice of 4 batches.
"""

from typing import NamedTuple

from verify_rates._job.pricing.settings import BATCHES, Choice, without_batches
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.probes import is_plain_sgd


class SpecialCase(NamedTuple):
    """``values`` are those of the method's own settings at which it takes the steps of SGD."""

    values: Choice

    def to_sgd_choice(self, choice: Choice) -> Choice | None:
        """Return the same choice as one of SGD, which has only a batch; None if the method is not SGD there."""
        if Choice(without_batches(choice)) != self.values:
            return None
        return Choice({BATCHES: choice[BATCHES]} if BATCHES in choice else {})


def find_sgd_case(entrant: Entrant) -> SpecialCase | None:
    """Find the settings at which the method is plain SGD; None if there are none, and for SGD itself.

    Only the choice nearest to SGD (``mildest``) is tried on each network, such as H = 1 without compression.
    """
    # A rule may begin as SGD, and change later.  And SGD's runs are at tuned learning rates.
    if entrant.is_sgd or entrant.adapts or entrant.given_rate:
        return None
    mildest = dict.fromkeys(Choice(without_batches(entrant.search_space(link).mildest)) for link in entrant.scope.links)
    return next((SpecialCase(values) for values in mildest if is_plain_sgd(entrant, values)), None)
