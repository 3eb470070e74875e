"""Gradient accumulation: B batches take B times as long as one, and divide the variance of the noise by B."""

from verify_rates.errors import UsageError, whole

TRIED = tuple(2**k for k in range(11))
MOST_GIVEN = 10**6


def batches(accumulate: int | None, sigma2: float) -> tuple[int, ...]:
    """The values of B to try.  Exact gradients gain nothing from a second batch."""
    if accumulate is None:
        return TRIED if sigma2 else (1,)
    B = whole(accumulate, "accumulate")
    if B > MOST_GIVEN:
        raise UsageError(f"accumulate is at most {MOST_GIVEN:,} batches, not {B}.")
    return (B,)
