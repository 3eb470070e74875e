"""Operations by which a step describes many possible runs: free vectors, and conditions on them."""


def free(w, v):
    """Any vector of the same kind as v.  A worst case picks it within the conditions of ``require``;
    v only gives its usual size.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a vector whose kind and usual size the result has.

    Returns
    -------
    An unknown vector.  Only worst cases and rates can read such a step.

    Examples
    --------
    Gradient descent with a relative error of at most 10 %:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def inexact_step(s, w, h, t):
    ...     g = vr.grad(w, s.x, "f")
    ...     d = vr.free(w, g)
    ...     vr.require(w, vr.sqnorm(w, d - g), "<=", 0.01 * vr.sqnorm(w, g))
    ...     return State(s.x - h.gamma * d)
    >>> round(vr.worst_case(inexact_step, {}, steps=1, n=1, mu=0.5, measure="distance").upper, 4)
    0.3025
    """
    return w.free(v)


def require(w, a, relation, b):
    """Keep only the runs with ``a <= b``, ``a >= b`` or ``a == b``.
    Both sides are measures or numbers, or two equal shared vectors.

    Parameters
    ----------
    w : the second argument of the step function.
    a, b : the two sides.  Each is made of numbers, ``gap``, ``sqnorm`` and ``inner``.
    relation : "<=", ">=" or "==".

    Returns
    -------
    None.

    Examples
    --------
    The worst case of a gradient step, among the runs that start with a gap of at most 0.01:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def from_a_small_gap(s, w, h, t):
    ...     vr.require(w, vr.gap(w, s.x), "<=", 0.01)
    ...     return State(s.x - h.gamma * vr.grad(w, s.x, "f"))
    >>> round(vr.worst_case(from_a_small_gap, {}, steps=1, n=1).upper, 4)
    0.0099
    """
    return w.require(a, relation, b)


def require_in(w, x, of):
    """Keep only the runs in which x lies in the named set.

    Parameters
    ----------
    w : the second argument of the step function.
    x : a point.
    of : the name of the set in the sum.

    Returns
    -------
    None.

    Examples
    --------
    A start within a set of diameter 1 lies at most 1 from the minimiser:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def stay_in_the_set(s, w, h, t):
    ...     vr.require_in(w, s.x, "C")
    ...     return State(s.x)
    >>> functions = "f: smooth_convex + C: bounded_indicator(L=1)"
    >>> problem = {"functions": functions, "initial_value": 100, "measure": "distance"}
    >>> round(vr.worst_case(stay_in_the_set, {}, steps=1, n=1, **problem).upper, 4)
    1.0
    """
    return w.require_in(x, of)
