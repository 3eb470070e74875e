"""The inequalities for a sample of exactly m of n workers, where n is a parameter.

Let p = m/n, and let S keep the vector v_i of a sampled worker and set the others to 0.  The mean of S v over all n
workers has the expectation ``p mean(v)``, and the variance

    p (1 - p)/(n - 1) * mean_i |v_i - mean(v)|^2.

That factor is no polynomial in 1/n, as the search needs.  So an upper bound stands for it: ``p/n`` in
``ParametricSample``, or ``2 p (1 - p)/n`` in ``SampleWithAbsentWorkers``.  For 8 of 10 workers the factor is 0.018, and
the bounds are 0.08 and 0.032.
"""

from collections.abc import Iterator
from fractions import Fraction

from verify_rates.theory._symbolic.interpreters.sample import OF_MEANS, Identity, SampleMap
from verify_rates.theory._symbolic.scripts.random_round import Condition, Products


class ParametricSample(SampleMap):
    """A sample whose variance is bounded with the factor ``p/n``.  That is valid, since ``1 - p <= 1 - 1/n``."""

    condition = "sample bound"

    def _of_deviations(self, n: int) -> Fraction:
        """Return the factor of the workers' deviations in the variance of a sampled mean."""
        return self.p / n

    def conditions(self, identities: list[Identity]) -> Iterator[Condition]:
        """Turn the identities of the latest sampled vector into conditions that a proof may use.

        A step may apply one sample to several vectors.  With an upper bound for the factor, the identities for the
        covariances of their means become one matrix inequality, with a row for each of these calls.

        Each identity says that a sum of expected inner products is 0.  ``signed=False`` lets its multiplier in the
        proof have any sign.  Those with an ``entry`` form a matrix of multipliers, which must be semidefinite.
        """
        # An image is the result S v of one call.  The formula for the variance needs a v that was known before S.
        calls = [image.call for image in self._images if image.has_new_mean and self._follows(image.before)]
        for (kind, first, second), terms in identities:
            form = Products(terms)
            if kind != OF_MEANS:  # it does not have the factor, so it stays an equation
                yield Condition((kind, first, second), form, signed=False)
                continue
            entry = calls.index(first), calls.index(second)
            occurrences = 1 if first == second else 2  # of this entry in the symmetric matrix
            name = (self.condition, first, second)
            yield Condition(name, occurrences * form, signed=False, entry=entry, matrix=("sample", self.draw))


class SampleWithAbsentWorkers(ParametricSample):
    """The same with the factor ``2 p (1 - p)/n``.  It is up to twice as large, but it is 0 if all workers take part."""

    condition = "sample absent"

    def _of_deviations(self, n: int) -> Fraction:
        return 2 * self.p * (1 - self.p) / n
