"""The ticks of a logarithmic axis.  A short one has plain numbers, such as 20 and 30."""

import math

import numpy as np
from matplotlib import ticker
from matplotlib.axis import Axis

MANTISSAS = ((1,), (1, 3), (1, 2, 5), (1, 2, 3, 5), (1, 1.5, 2, 3, 4, 6))  # from few ticks to many
LEAST_TICKS, MOST_TICKS = 3, 6
PLAIN = (3e-4, 1e6)  # beyond these, powers of ten are shorter
LONG = 1e3  # the ratio of the ends from which powers of ten are easier to read


class _EnoughTicks(ticker.Locator):
    def __call__(self) -> list[float]:
        assert isinstance(self.axis, Axis)
        low, high = sorted(self.axis.get_view_interval())
        powers = 10.0 ** np.arange(math.floor(math.log10(low)), math.ceil(math.log10(high)) + 1)
        for mantissas in MANTISSAS:
            ticks = np.outer(powers, mantissas).ravel()
            if len(ticks := ticks[(low <= ticks) & (ticks <= high)]) >= LEAST_TICKS:
                return ticks[:: math.ceil(len(ticks) / MOST_TICKS)].tolist()
        return list(
            ticker.MaxNLocator(MOST_TICKS - 1, steps=(1, 2, 5, 10), min_n_ticks=LEAST_TICKS).tick_values(low, high)
        )

    def nonsingular(self, v0: float, v1: float) -> tuple[float, float]:
        logarithmic = ticker.LogLocator()
        logarithmic.set_axis(self.axis)
        return logarithmic.nonsingular(v0, v1)


class _PlainNumbers(ticker.Formatter):
    def __call__(self, x: float, pos: int | None = None) -> str:
        assert isinstance(self.axis, Axis)
        low, high = sorted(self.axis.get_view_interval())
        if x <= 0 or (PLAIN[0] < low and high < PLAIN[1] and high < LONG * low):
            return f"{x:,g}"
        mantissa, exponent = f"{x:e}".split("e")
        factor = "" if float(mantissa) == 1 else rf"{float(mantissa):g} \cdot "
        return f"${factor}10^{{{int(exponent)}}}$"


def as_percent(fraction: float, _: float) -> str:
    return f"{100 * fraction:g} %"


def set_log_ticks(axis: Axis) -> None:
    axis.set_major_locator(_EnoughTicks())
    axis.set_major_formatter(_PlainNumbers())
    axis.set_minor_formatter(ticker.NullFormatter())
