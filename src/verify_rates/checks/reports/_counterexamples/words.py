"""The words of a step as the text of plain NumPy functions."""

from __future__ import annotations

# These need no problem.  A shared vector has the shape (d,), and a per-worker one (n, d).
COMMON = {
    "mean": "def mean(v):\n    return WEIGHTS @ v",
    "spread": "def spread(v):\n    return v + np.zeros((N_WORKERS, 1))",
    "consensus": "def consensus(v):\n    return v if v.ndim == 1 else WEIGHTS @ v",
    "inner": "def inner(a, b):\n    return np.sum(WEIGHTS[:, None] * a * b, axis=SUMMED)",
    "sqnorm": "def sqnorm(v):\n    return np.sum(WEIGHTS[:, None] * v * v, axis=SUMMED)",
    "delay": "def delay(queue, v):\n    return ((*queue[1:], v), queue[0]) if queue else (queue, v)",
    "gathered": "def gathered(v):\n    return v",
    "sign": "def sign(v):\n    return np.sign(v)",
    "clip": "def clip(v, c):\n    return np.clip(v, -c, c)",
    "sqrt": "def sqrt(v):\n    return np.sqrt(v)",
    "times": "def times(a, b):\n    return a * b",
    "divide": "def divide(a, b):\n    return a / b",
}
# These serve a problem that defines full_grad and noise.
DRAWN = {
    "grad": "def grad(x):\n    return full_grad(x) + noise()",
    "grad_pair": "def grad_pair(x, y):\n    same = noise()\n    return full_grad(x) + same, full_grad(y) + same",
    "chance": "def chance(p):\n    return rng.random() < p",
    "each": "def each(p, a, b):\n    return np.where(rng.random((N_WORKERS, COPIES)) < p, a, b)",
}


def defined(table: dict[str, str], words: set[str]) -> list[str]:
    """The definitions of those words that the table has."""
    return [text for word, text in table.items() if word in words]
