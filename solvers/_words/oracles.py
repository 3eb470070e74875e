"""Operations that ask the functions: gradients, proximal and implicit steps, searches and linear maps."""


def grad(w, x, of=""):
    """Every worker's (stochastic) gradient, ``(n, d)``, at a shared point or at each worker's own point.

    ``of`` names a function of a sum.  Its (sub)gradient has no noise, and it has the kind of x.
    It is always per-worker if the name ends in ``_i``.

    Parameters
    ----------
    w : the second argument of the step function.
    x : the point, shared or per-worker.
    of : the name of a function in a sum; by default each worker's own function.

    Returns
    -------
    The gradients, one row for each worker.  With ``of``, the kind is as described above.

    Examples
    --------
    In a step with two workers, each with the function ``||x - x*||^2 / 2`` and without noise:

    >>> x = vr.optimum(w) + np.array([1.0, 2.0])
    >>> vr.grad(w, x)
    array([[1., 2.],
           [1., 2.]])
    """
    return w.grad_of(x, of) if of else w.grad(x)


def prox(w, v, gamma, of="", error=0.0):
    """Proximal step of the functions (resolvent of an operator): the x with ``x = v - gamma g(x)``.

    ``of`` names a function of a sum.  ``error`` is the largest ``||x - v + gamma g(x)||`` over ``||x - v||``.

    Parameters
    ----------
    w : the second argument of the step function.
    v : the point, shared or per-worker.
    gamma : the step size, which is positive.
    of : the name of a function in a sum; by default each worker's own function.
    error : the relative error that is allowed; 0 is the exact step.

    Returns
    -------
    The proximal point, of the same kind as ``v``.

    Examples
    --------
    One step of the proximal point method has the gap ``||x_0 - x*||^2 / (4 gamma)``:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def proximal_step(s, w, h, t):
    ...     return State(vr.prox(w, s.x, h.gamma, of="f"))
    >>> round(vr.worst_case(proximal_step, {}, steps=1, n=1, functions="convex").upper, 4)
    0.25
    """
    return w.prox_of(v, gamma, of, error) if of or error else w.prox(v, gamma)


def implicit(w, v, a, weights):
    """The x with ``a x + sum_k weights[k] g_k(x) = v``, over functions k by name:
    mirror, Bregman and proximal steps.

    Parameters
    ----------
    w : the second argument of the step function.
    v : the right side, a vector.
    a : the weight of x itself; 1 for a proximal step, and 0 for a mirror step.
    weights : a dictionary from the names of functions to the weights of their (sub)gradients.

    Returns
    -------
    The solution x, of the same kind as ``v``.

    Examples
    --------
    A proximal step, written as an implicit one:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def implicit_step(s, w, h, t):
    ...     return State(vr.implicit(w, s.x, 1, {"f": h.gamma}))
    >>> round(vr.worst_case(implicit_step, {}, steps=1, n=1, functions="convex").upper, 4)
    0.25
    """
    return w.implicit(v, a, weights)


def lmo(w, g, of):
    """Linear minimisation: a point of the set (the named indicator function) with the least ``<g, x>``.

    Parameters
    ----------
    w : the second argument of the step function.
    g : the direction, usually a gradient.
    of : the name of the set in the sum.

    Returns
    -------
    A point of the set, of the same kind as ``g``.

    Examples
    --------
    A full step of the Frank-Wolfe method, on a set of diameter 1:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def to_a_vertex(s, w, h, t):
    ...     return State(vr.lmo(w, vr.grad(w, s.x, "f"), of="C"))
    >>> functions = "f: smooth_convex + C: bounded_indicator(L=1)"
    >>> round(vr.worst_case(to_a_vertex, {}, steps=1, n=1, functions=functions).upper, 4)
    1.5
    """
    return w.implicit(-1 * g, 0, {of: 1})


def line_search(w, x, *directions):
    """Exact line or subspace search: a minimiser of f over the shared point x plus all combinations of the directions.

    A direction is a shared vector, or a queue of them.

    Parameters
    ----------
    w : the second argument of the step function.
    x : the shared point at which the search starts.
    directions : one or more directions.

    Returns
    -------
    The shared point at which the search ends.

    Examples
    --------
    Steepest descent reduces the gap by the factor ``((L - mu)/(L + mu))^2``:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def steepest_step(s, w, h, t):
    ...     return State(vr.line_search(w, s.x, vr.grad(w, s.x, "f")))
    >>> round(vr.worst_case(steepest_step, {}, steps=1, n=1, mu=0.5, initial="function_gap").upper, 4)
    0.1111
    """
    return w.line_search(x, directions)


def epsilon_subgradient(w, x, of):
    """Any pair ``(g, eps)`` with ``f(y) >= f(x) + <g, y - x> - eps`` for all y, for a named convex function.
    ``require`` bounds eps.

    Parameters
    ----------
    w : the second argument of the step function.
    x : a shared point.
    of : the name of a convex function in the sum.

    Returns
    -------
    The vector g, and the number eps in the unit of f.

    Examples
    --------
    A point at which 0 is a 0.1-subgradient has a gap of at most 0.1:

    >>> from typing import NamedTuple
    >>> import verify_rates as vr
    >>> class State(NamedTuple):
    ...     x: vr.Shared
    >>> class Hyper(NamedTuple):
    ...     gamma: float = 1.0
    >>> @vr.method(state=State, hyper=Hyper)
    ... def nearly_optimal(s, w, h, t):
    ...     g, eps = vr.epsilon_subgradient(w, s.x, "f")
    ...     vr.require(w, eps, "<=", 0.1)
    ...     vr.require(w, g, "==", 0 * g)
    ...     return State(s.x)
    >>> round(vr.worst_case(nearly_optimal, {}, steps=1, n=1, functions="convex").upper, 4)
    0.1
    """
    return w.epsilon_subgradient(x, of)


def apply(w, v, of):
    """The product ``M v`` with the matrix of a named linear operator or quadratic.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared vector.
    of : the name of the linear operator or the quadratic in the sum.

    Returns
    -------
    The shared vector ``M v``.

    Examples
    --------
    A matrix of norm at most 2 multiplies a squared length by at most 4:

    >>> import verify_rates as vr
    >>> def image(s, w, h):
    ...     return vr.sqnorm(w, vr.apply(w, s.x - vr.optimum(w), "M"))
    >>> problem = {"functions": "f: smooth_convex + M: linear_operator(L=2)", "objective": ["f"], "n": 1}
    >>> round(vr.worst_case("gd", {"gamma": 1}, steps=1, measure=image, **problem).upper, 4)
    4.0
    """
    return w.apply(v, of)


def adjoint(w, v, of):
    """The product ``M' v`` with the transposed matrix.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared vector.
    of : the name of the linear operator in the sum.

    Returns
    -------
    The shared vector ``M' v``.

    Examples
    --------
    The transpose has the same norm, here at most 2:

    >>> import verify_rates as vr
    >>> def image(s, w, h):
    ...     return vr.sqnorm(w, vr.adjoint(w, s.x - vr.optimum(w), "M"))
    >>> problem = {"functions": "f: smooth_convex + M: linear_operator(L=2)", "objective": ["f"], "n": 1}
    >>> round(vr.worst_case("gd", {"gamma": 1}, steps=1, measure=image, **problem).upper, 4)
    4.0
    """
    return w.adjoint(v, of)


def uneven_grad(w, x, count, weight):
    """Like ``grad``, but the first ``count`` workers multiply theirs by ``weight``;
    with the weight 0 they compute nothing.  In a rate, they count as asking for their gradients all the same.

    Parameters
    ----------
    w : the second argument of the step function.
    x : the point, shared or per-worker.
    count : the number of workers whose gradients are weighted.
    weight : the factor of their gradients.

    Returns
    -------
    A per-worker vector, ``(n, d)``.

    Examples
    --------
    In a step with two workers, each with the function ``||x - x*||^2 / 2`` and without noise:

    >>> x = vr.optimum(w) + np.array([1.0, 2.0])
    >>> vr.uneven_grad(w, x, 1, 0.5)
    array([[0.5, 1. ],
           [1. , 2. ]])
    """
    return w.uneven_grad(x, count, weight)


def full_grad(w, x):
    """Every worker's exact gradient, ``(n, d)``, at a shared point or at each worker's own point.

    Parameters
    ----------
    w : the second argument of the step function.
    x : the point, shared or per-worker.

    Returns
    -------
    A per-worker vector, ``(n, d)``.

    Examples
    --------
    In a step with two workers, each with the function ``||x - x*||^2 / 2``:

    >>> x = vr.optimum(w) + np.array([1.0, 2.0])
    >>> vr.full_grad(w, x)
    array([[1., 2.],
           [1., 2.]])
    """
    return w.full_grad(x)


def grad_pair(w, x, y):
    """Every worker's stochastic gradients at two points by the same draw, as a pair of ``(n, d)``.

    Parameters
    ----------
    w : the second argument of the step function.
    x, y : the two points, each shared or per-worker.

    Returns
    -------
    The gradients at x and the gradients at y.

    Examples
    --------
    In a step with two workers, each with the function ``||x - x*||^2 / 2`` and without noise:

    >>> x = vr.optimum(w) + np.array([1.0, 2.0])
    >>> at_x, at_y = vr.grad_pair(w, x, vr.optimum(w))
    >>> at_x - at_y
    array([[1., 2.],
           [1., 2.]])
    """
    return w.grad_pair(x, y)
