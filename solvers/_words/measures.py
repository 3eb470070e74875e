"""The operations of a measure, ``measure(s, w, h) -> scalar``.  There ``grad`` is the full gradient."""


def optimum(w):
    """A minimiser ``x*`` of ``f = mean_i f_i``, shared.

    Parameters
    ----------
    w : the second argument of the measure.

    Returns
    -------
    A shared vector, ``(d,)``.

    Examples
    --------
    In a measure with two workers, each with the function ``||x - x*||^2 / 2``:

    >>> float(vr.sqnorm(w, vr.grad(w, vr.optimum(w))))
    0.0
    """
    return w.optimum()


def gap(w, x, of=""):
    """``f(x) - f*`` at a shared point, for the whole objective.  With ``of``, for the named function only.

    Parameters
    ----------
    w : the second argument of the measure.
    x : a shared point.
    of : the name of a function in a sum; by default the whole objective.

    Returns
    -------
    A number, in the unit of f.

    Examples
    --------
    In a measure with two workers, each with the function ``||x - x*||^2 / 2``:

    >>> x = vr.optimum(w) + np.array([1.0, 2.0])
    >>> round(vr.gap(w, x), 6)
    2.5
    """
    return w.gap_of(x, of) if of else w.gap(x)


def sqnorm(w, v):
    """Squared Euclidean norm of a shared vector; of a per-worker one the mean over workers of ``||v_i||^2``.

    Parameters
    ----------
    w : the second argument of the measure.
    v : a shared or a per-worker vector.

    Returns
    -------
    A number.

    Examples
    --------
    In a measure with two workers:

    >>> float(vr.sqnorm(w, np.array([[1.0, 0.0], [3.0, 4.0]])))
    13.0
    """
    return w.sqnorm(v)


def inner(w, a, b):
    """Inner product of two vectors of one kind; of per-worker ones the mean over workers of ``<a_i, b_i>``.

    Parameters
    ----------
    w : the second argument of the measure.
    a, b : two shared vectors, or two per-worker vectors.

    Returns
    -------
    A number.

    Examples
    --------
    In a measure:

    >>> float(vr.inner(w, np.array([1.0, 2.0]), np.array([3.0, 4.0])))
    11.0
    """
    return w.inner(a, b)


def consensus(w, x):
    """The mean model of per-worker models; a shared model is returned as it is.

    Parameters
    ----------
    w : the second argument of the measure.
    x : the model, shared or per-worker.

    Returns
    -------
    A shared vector, ``(d,)``.

    Examples
    --------
    In a measure with two workers:

    >>> vr.consensus(w, np.array([[1.0, 0.0], [3.0, 4.0]]))
    array([2., 2.])
    """
    return w.consensus(x)


MEASURE_WORDS = (optimum, gap, sqnorm, inner, consensus)
