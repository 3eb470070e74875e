"""A sample of exactly m of n workers, where n is a parameter.

Let p = m/n, and let S keep the vector v_i of a sampled worker and set the others to 0.  The mean of S v over all n
workers has the expectation ``p mean(v)``, and the variance

    p (1 - p)/(n - 1) * mean_i |v_i - mean(v)|^2.

That factor is no polynomial in 1/n, as the search needs.  So an upper bound stands for it: ``p/n`` in
``SampleInLetters``, or ``2 p (1 - p)/n`` in ``SampleWithAbsentWorkers``.  For 8 of 10 workers the factor is 0.018, and
the bounds are 0.08 and 0.032.  ``conditions`` states the resulting inequalities for the proof.
"""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction

from verify_rates.theory._symbolic.interpreters.sample import OF_MEANS, Identity, SampleMap
from verify_rates.theory._symbolic.scripts.random_round import Condition, Products


class SampleInLetters(SampleMap):
    """The variance of a mean has the factor ``p(1 - p)/(n - 1)``, with a pole at n = 1.  ``p/n`` stands for it.

    That is no less, since ``1 - p <= 1 - 1/n``.  So the identities of the means become one matrix inequality.
    """

    condition = "sample bound"

    def _of_deviations(self, n: int) -> Fraction:
        return self.p / n

    def conditions(self, identities: list[Identity]) -> Iterator[Condition]:
        """Those of the latest call."""
        calls = [image.call for image in self._images if image.has_new_mean and self._follows(image.before)]
        for (kind, first, second), terms in identities:
            form = Products(terms)
            if kind != OF_MEANS:
                yield Condition((kind, first, second), form, signed=False)
                continue
            entry = calls.index(first), calls.index(second)
            both = (1 if first == second else 2) * form
            yield Condition((self.condition, first, second), both, None, None, False, entry, ("sample", self.draw))


class SampleWithAbsentWorkers(SampleInLetters):
    """``2 p (1 - p)/n`` stands for that factor.  It is up to twice as large, but it is 0 if all workers take part."""

    condition = "sample absent"

    def _of_deviations(self, n: int) -> Fraction:
        return 2 * self.p * (1 - self.p) / n
