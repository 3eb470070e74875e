"""The time of compressing: a whole vector at once, or a gradient bucket by bucket, as in MergeComp."""

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers._specs import read_value, split_spec
from verify_rates.theory._notation.units import seconds
from verify_rates.theory._timeline.arguments import Amount, Buckets

EXAMPLE = "buckets(4, each=0.1ms, whole=2ms)"


class InBuckets(NamedTuple):
    """Compressing a bucket takes ``each`` seconds, and its share of the ``whole`` vector's seconds."""

    buckets: Buckets
    each: Fraction
    whole: Fraction

    def total(self, shares: Sequence[Fraction]) -> Fraction:
        return len(shares) * self.each + self.whole

    def parts(self, shares: Sequence[Fraction]) -> tuple[Fraction, ...]:
        """Each bucket's share of the total time, from its share of the bytes."""
        total = self.total(shares)
        return tuple((self.each + share * self.whole) / total if total else share for share in shares)


def in_buckets(encode: Amount, buckets: Buckets) -> InBuckets | None:
    """None for a plain time.  A text that names no buckets is about those of the time line.

    >>> in_buckets("buckets(4, each=1s)", 1)
    InBuckets(buckets=4, each=Fraction(1, 1), whole=Fraction(0, 1))
    """
    if not (isinstance(encode, str) and "(" in encode):
        return None
    name, unnamed, named = split_spec(encode, "encode")
    if name != "buckets" or len(unnamed) > 1 or named.keys() - {"each", "whole"}:
        raise UsageError(f"encode is a time, or a text such as '{EXAMPLE}', and not {encode!r}.")
    if unnamed and buckets != 1:
        raise UsageError(f"the buckets are given twice; leave them out of {encode!r}.")
    if unnamed:
        has_unit = unnamed[0][-1:].isalpha()
        buckets = unnamed[0] if has_unit else read_value("encode", "the number of buckets", unnamed[0], int)
    each, whole = (Fraction(seconds(named.get(key, 0), f"{key} of encode", exact=True)) for key in ("each", "whole"))
    return InBuckets(buckets, each, whole)


def without_time(encode: Amount) -> Amount:
    """The same buckets for whole vectors, which need no compressing.

    >>> without_time("buckets(4, each=1s)"), without_time("5ms")
    ('buckets(4)', 0.0)
    """
    return f"buckets({''.join(split_spec(str(encode), 'encode')[1])})" if in_buckets(encode, 1) else 0.0
