"""Parameter values in sentences."""

import math


def rounded(value: float, digits: int) -> str:
    """A parameter with so many digits, or with more if it would pass for 1, which a claim often excludes.

    >>> rounded(1 / 3, 3), rounded(0.999999, 3), rounded(0.99999968, 6), rounded(1 - 1e-16, 3)
    ('0.333', '0.999999', '0.99999968', '1')
    """
    text = f"{value:.{digits}g}"
    if text != "1" or value == 1:
        return text
    return f"{value:.{min(2 - math.floor(math.log10(abs(1 - value))), 15)}g}"


def count_in_words(count: int, separator: str = ",") -> str:
    """A whole number.  Nobody counts the digits of a huge one.

    >>> count_in_words(12000), count_in_words(11 * 10**22)
    ('12,000', '1.1e+23')
    """
    return f"{count:{separator}}" if count < 10**12 else f"{count:.6g}"
