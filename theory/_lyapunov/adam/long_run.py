"""Two facts about Adam's quotient u that hold only in the long run.  Each gives the proof one more field.

**The bias correction fades.**  After t squares it differs from 1 through ``theta^t``.  The *clock* ``k = rho^t``, with
``rho = (1 + theta)/2``, has ``k^2 >= theta^t``.  ``FadingQuotient`` says what the correction costs at that k.

**The mean of u^2 is near 1**, although one entry may reach 7.3 at the usual beta and theta.  For ``beta < theta``, let
``C = (1 - beta)/(theta - beta)`` and ``M = (1 - beta)/(1 - theta)``.  Over any stretch of steps, the terms
``u^2 - C - M (a - m)^2/K^2`` add up to at most ``R = C/(1 - theta) (log(K^2/e^2) + 2)``.  So a *reserve* that starts at
R, pays these terms and never holds more than R does not run out. It is ``R p^2``, where p has entries in [0, 1].

The checker's ``steps/adam_quotient.py`` proves both facts, and tests that a certificate uses them rightly.
A field starts at 0, so the two fields hold ``1 - k`` and ``1 - p``.

Here ``u = m/(sqrt(v) + eps)``, entry by entry.  The momentum m has the memory beta, and the squares v have theta.  a is
the running mean of the gradients with the weights of v.  The constants are ``K = 10^6`` and ``e = 10^-16``, the least
eps that is covered.  For beta = 0.9 and theta = 0.999, C is about 1.01.  ``clock_after_a_square`` moves k, and
``Reserve.after_paying`` moves p.
"""

import math
from fractions import Fraction
from typing import NamedTuple

from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, sqnorm

LEAST_EPS = Fraction(1, 10**16)  # e
LARGE_ROOT = 10**6  # K
LOGARITHM = math.ceil(2 * math.log(LARGE_ROOT / LEAST_EPS)) + 2


def clock_after_a_square(clock: Vec, theta: Fraction) -> Vec:
    """The next k."""
    return (1 + theta) / 2 * clock


class Reserve(NamedTuple):
    """Of squares with the memory theta, which divide the field ``momentum``.  Without a momentum that name is empty."""

    momentum: str
    beta: Fraction
    theta: Fraction
    d: int

    @property
    def mean_square(self) -> Fraction:
        """C."""
        return (1 - self.beta) / (self.theta - self.beta)

    @property
    def size(self) -> Fraction:
        """R."""
        return self.mean_square / (1 - self.theta) * LOGARITHM

    @property
    def of_lag(self) -> Fraction:
        """``M/K^2``."""
        return (1 - self.beta) / (1 - self.theta) / LARGE_ROOT**2

    def after_paying(self, w: World, p: Vec, u: Vec, lag: Vec) -> Vec:
        """The next p, in a step that takes a square.  ``lag`` is ``a - m``."""
        later = w.free(0 * p)
        w.require(sqnorm(later), "<=", Form(const=Fraction(self.d)))
        gained = Form(const=self.d * self.mean_square) + self.of_lag * sqnorm(lag)
        w.require(self.size * sqnorm(later) + sqnorm(u), "<=", self.size * sqnorm(p) + gained)
        return later
