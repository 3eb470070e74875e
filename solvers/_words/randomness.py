"""Operations that toss coins or sample workers."""


def chance(w, p):
    """A coin that all workers share: True with probability ``p``.

    Parameters
    ----------
    w : the second argument of the step function.
    p : a probability, from 0 to 1.

    Returns
    -------
    True or False.  The step may branch on it with ``if``.

    Examples
    --------
    In a step:

    >>> vr.chance(w, 1.0), vr.chance(w, 0.0)
    (True, False)
    """
    return w.chance(p)


def flip(w, v, count, p):
    """The first ``count`` workers attack: each of their entries changes its sign with probability ``p``,
    by coins of their own.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a per-worker vector, ``(n, d)``.
    count : the number of attacking workers, at most n.
    p : a probability, from 0 to 1.

    Returns
    -------
    A per-worker vector, ``(n, d)``.

    Examples
    --------
    In a step with two workers:

    >>> vr.flip(w, np.ones((2, 2)), 1, 1.0)
    array([[-1., -1.],
           [ 1.,  1.]])
    """
    return w.flip(v, count, p)


def each(w, p, a, b, independent=False):
    """Every worker takes its row of ``a`` with probability ``p``, by a coin of its own, else its row of ``b``.

    Parameters
    ----------
    w : the second argument of the step function.
    p : a probability, from 0 to 1, or a list with one for each worker.  A list implies ``independent``.
    a, b : per-worker vectors.
    independent : with ``sampled=m``, the drawn workers take the place of the coins, unless this is True.  A drawn
        client can then drop out, or miss some of its local steps.  Such a step has runs and times, but no proof.

    Returns
    -------
    A per-worker vector, ``(n, d)``.

    Examples
    --------
    In a step with two workers:

    >>> vr.each(w, 0.0, np.ones((2, 2)), np.zeros((2, 2)))
    array([[0., 0.],
           [0., 0.]])
    """
    if type(p) in (list, tuple) or (type(p).__name__ == "ndarray" and p.ndim):
        return w.independent_each(tuple(p), a, b)
    return independent_each(w, p, a, b) if independent else w.each(p, a, b)


def independent_each(w, p, a, b):
    """What ``each`` calls for coins that never stand for the sample.  Compiled code needs a function of its own."""
    return w.independent_each(p, a, b)


def sample(w, v, p):
    """``v`` on the workers that take part in this step, and 0 on the others.  Each takes part with probability ``p``.

    All calls of one step see the same workers.  With ``sampled=m`` they are exactly m, and p must be m/n.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a per-worker vector, ``(n, d)``.
    p : the probability that a worker takes part, from 0 to 1.

    Returns
    -------
    A per-worker vector, ``(n, d)``.  It is not divided by p.

    Examples
    --------
    In a step with two workers, which both take part:

    >>> vr.sample(w, np.array([[1.0, 0.0], [3.0, 4.0]]), 1.0)
    array([[1., 0.],
           [3., 4.]])
    """
    return w.sample(v, p)
