"""Operations on the entries or the length of a vector, such as signs, clipping and quotients."""


def sign(w, v):
    """Entrywise sign, 0 at 0.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.sign(w, np.array([-3.0, 0.5]))
    array([-1.,  1.])
    """
    return w.sign(v)


def clip(w, v, c):
    """Entrywise projection on ``[-c, c]``.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    c : the threshold, at least 0, in the unit of the entries.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.clip(w, np.array([-3.0, 0.5]), 1.0)
    array([-1. ,  0.5])
    """
    return w.clip(v, c)


def sqrt(w, v):
    """Entrywise square root.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.sqrt(w, np.array([4.0, 9.0]))
    array([2., 3.])
    """
    return w.sqrt(v)


def log(w, v):
    """Entrywise natural logarithm.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.log(w, np.array([1.0, np.e]))
    array([0., 1.])
    """
    return w.log(v)


def rescale(w, v, low, high):
    """Every vector scaled so that its Euclidean norm lies in ``[low, high]``; 0 stays 0.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    low, high : the least and the largest norm.  ``low=0`` clips the norm, and ``low=high`` normalises.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.rescale(w, np.array([3.0, 4.0]), 0.0, 1.0)
    array([0.6, 0.8])
    """
    return w.rescale(v, low, high)


def times(w, a, b):
    """Entrywise product of two vectors of one kind.

    Parameters
    ----------
    w : the second argument of the step function.
    a, b : two shared vectors, or two per-worker vectors.

    Returns
    -------
    A vector of their kind.

    Examples
    --------
    In a step:

    >>> vr.times(w, np.array([1.0, 2.0]), np.array([3.0, 4.0]))
    array([3., 8.])
    """
    return w.times(a, b)


def divide(w, a, b):
    """Entrywise quotient of two vectors of one kind.

    Parameters
    ----------
    w : the second argument of the step function.
    a, b : the numerator and the denominator; both shared, or both per-worker.

    Returns
    -------
    A vector of their kind.

    Examples
    --------
    In a step:

    >>> vr.divide(w, np.array([1.0, 2.0]), np.array([2.0, 8.0]))
    array([0.5 , 0.25])
    """
    return w.divide(a, b)


def outside(w, m, v):
    """The entries of ``v`` where the message ``m`` is 0, and 0 where it is not; both of one kind.

    Parameters
    ----------
    w : the second argument of the step function.
    m : a sparse message, such as ``compress(w, v)``.
    v : a vector of the same kind.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.outside(w, np.array([0.0, 5.0]), np.array([1.0, 2.0]))
    array([1., 0.])
    """
    return w.outside(m, v)


def coordinate_mean(w, v):
    """Every entry replaced by the average of its vector's entries.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.coordinate_mean(w, np.array([1.0, 3.0]))
    array([2., 2.])
    """
    return w.coordinate_mean(v)
