"""The compiled loops that run a method in the plane, where a point is a complex number.

A step is given as a table.  Row r of ``rows[t]`` holds the weights of the state's fields and of the results of earlier
calls.  The first rows give the argument of each call, and the last ones the new state.  ``oracles``, ``terms`` and
``gammas`` say for each call what it is (such as a gradient or a prox), of which function, and with which step size.
``bowls`` has a row with the numbers of each function.  ``follow`` computes the states, and ``follow_moments`` their
second moments under noise.
"""

import math

import numpy as np

from verify_rates.checks._base.plane_functions import ROUNDED
from verify_rates.checks._by_runs.plane.steps import Oracle
from verify_rates.solvers._kernels.kernel_cache import kept

CURVATURE, KNEE, FALL, OUTSIDE, CORNER, TURN, RADIUS = range(7)
GRADIENT, PROX, VERTEX, NOISE = map(int, Oracle)
TINY = 1e-150  # a smaller number becomes 0, because subnormal ones are very slow


@kept(inline="always")
def _length(x: complex) -> float:
    return math.sqrt(x.real**2 + x.imag**2) if x.imag else abs(x.real)


@kept(inline="always", error_model="numpy")
def _length_of_answer(oracle: int, bowls: np.ndarray, term: int, r: float, gamma: float) -> float:
    """At the distance r from 0.  NaN where the call has no answer."""
    curvature, knee, fall = bowls[term, CURVATURE], bowls[term, KNEE], bowls[term, FALL]
    outside, corner, radius = bowls[term, OUTSIDE], bowls[term, CORNER], bowls[term, RADIUS]
    if oracle == GRADIENT and r <= radius * ROUNDED:
        near = min(r, knee)
        falling = min(r - near, fall)
        return corner + curvature * (near - falling) + outside * (r - near - falling)
    if oracle == PROX and gamma >= 0 and not fall:
        shrunk = max(r - gamma * corner, 0.0)
        near = min(shrunk, knee * (1 + gamma * curvature))
        return min(near / (1 + gamma * curvature) + (shrunk - near) / (1 + gamma * outside), radius)
    if oracle == VERTEX and radius < math.inf and not (curvature or corner):
        return radius
    return math.nan


@kept(inline="always", error_model="numpy")
def _linear_factor(oracle: int, bowls: np.ndarray, term: int, gamma: float) -> complex:
    """The answer over the argument, where the gradient is linear."""
    factor = complex(bowls[term, CURVATURE], bowls[term, TURN])
    if oracle == PROX and gamma >= 0:
        return 1 / (1 + gamma * factor)
    return factor if oracle in (GRADIENT, NOISE) else complex(math.nan)


@kept(error_model="numpy")
def follow(
    rows: np.ndarray, oracles: np.ndarray, terms: np.ndarray, gammas: np.ndarray, bowls: np.ndarray, states: np.ndarray
) -> float:
    """Fill the columns of ``states`` from the first one.  Returns the largest argument of a call."""
    size, calls = len(states), len(oracles)
    known = np.zeros(size + calls, np.complex128)
    reach = 0.0
    for t in range(states.shape[1] - 1):
        now = min(t, len(rows) - 1)
        for place in range(size):
            known[place] = states[place, t]
        for row in range(calls + size):
            x = 0j
            for column in range(size + min(row, calls)):
                weight = rows[now, row, column]
                x += complex(weight * known[column].real, weight * known[column].imag)
            r = _length(x)
            if row >= calls:
                states[row - calls, t + 1] = 0j if r < TINY else x
                continue
            reach = max(reach, r)
            if bowls[terms[row], TURN]:
                x *= _linear_factor(oracles[row], bowls, terms[row], gammas[now, row])
            elif r > 0:
                length = _length_of_answer(oracles[row], bowls, terms[row], r, gammas[now, row])
                x = complex(x.real / r * length, x.imag / r * length)
            known[size + row] = x
    return reach


@kept(error_model="numpy")
def follow_moments(
    rows: np.ndarray,
    oracles: np.ndarray,
    terms: np.ndarray,
    gammas: np.ndarray,
    bowls: np.ndarray,
    states: np.ndarray,
    moments: np.ndarray,
    limits: np.ndarray,
) -> float:
    """The same with noise on linear gradients.  ``states`` gets root mean squares.

    ``moments`` has the second moments of the state and of the calls' noises, and ``limits`` has sure bounds on their
    sizes.  Both are updated.  Returns a sure bound on the arguments of all calls.
    """
    size, calls = len(states), len(oracles)
    width = size + calls
    maps = np.zeros((width + size, width), np.complex128)  # of the state, the calls' results and the new state
    half = np.zeros((size, width), np.complex128)
    new_limits = np.zeros(size)
    for place in range(size):
        maps[place, place] = 1
    reach = 0.0
    for t in range(states.shape[1] - 1):
        now = min(t, len(rows) - 1)
        for row in range(width):
            factor = _linear_factor(oracles[row], bowls, terms[row], gammas[now, row]) if row < calls else 1 + 0j
            limit = 0.0
            for source in range(width):
                weight = 0j
                for column in range(size + min(row, calls)):
                    weight += rows[now, row, column] * maps[column, source]
                maps[size + row, source] = factor * weight
                limit += _length(weight) * limits[source] if weight else 0.0
            if row >= calls:
                new_limits[row - calls] = limit
            elif oracles[row] == NOISE:
                maps[size + row, size + row] = 1
            else:
                reach = max(reach, limit)
        _advance(maps, moments, half)
        for place in range(size):
            limits[place] = new_limits[place]
            states[place, t + 1] = math.sqrt(abs(moments[place, place].real))
    return reach


@kept(inline="always")
def _advance(maps: np.ndarray, moments: np.ndarray, half: np.ndarray) -> None:
    """Replace the state's block of the moments by ``A @ moments @ A*``, where A is the last rows of the maps."""
    size, width = half.shape
    for i in range(size):
        for j in range(width):
            half[i, j] = 0
            for k in range(width):
                half[i, j] += maps[width + i, k] * moments[k, j]
    for i in range(size):
        for j in range(size):
            moments[i, j] = 0
            for k in range(width):
                moments[i, j] += half[i, k] * maps[width + j, k].conjugate()
