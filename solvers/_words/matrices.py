"""Operations that read a vector as a matrix or in another basis."""


def dct(w, v, chunk):
    """Orthonormal DCT-II of consecutive pieces, each as long as the largest divisor of d that is at most ``chunk``.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    chunk : the largest number of entries in a piece.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.dct(w, np.array([3.0, 1.0]), 2).round(3)
    array([2.828, 1.414])
    """
    return w.dct(v, chunk)


def idct(w, v, chunk):
    """The inverse of :func:`dct`.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    chunk : the largest number of entries in a piece, as in ``dct``.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step:

    >>> vr.idct(w, vr.dct(w, np.array([3.0, 1.0]), 2), 2)
    array([3., 1.])
    """
    return w.idct(v, chunk)


def orthogonalise(w, v, rows, eps):
    """``M (M'M + eps I)^(-1/2)`` of every vector as a matrix M (row by row),
    with the largest divisor of d up to ``rows`` as rows.  With eps = 0, singular values of 0 stay 0.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    rows : the vector is read row by row as a matrix.  Its number of rows is the largest divisor of d up to ``rows``.
    eps : at least 0, in the unit of a squared singular value.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step, a matrix with one row is normalised:

    >>> vr.orthogonalise(w, np.array([3.0, 4.0]), 1, 0.0)
    array([0.6, 0.8])
    """
    return w.orthogonalise(v, rows, eps)


def newton_schulz(w, v, rows):
    """Muon's approximate orthogonalisation of every vector,
    as a matrix with the largest divisor of d up to ``rows`` as rows.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared or a per-worker vector.
    rows : the vector is read row by row as a matrix.  Its number of rows is the largest divisor of d up to ``rows``.

    Returns
    -------
    A vector of the same kind as ``v``.

    Examples
    --------
    In a step, a matrix with one row is roughly normalised:

    >>> vr.newton_schulz(w, np.array([3.0, 4.0]), 1).round(2)
    array([0.42, 0.56])
    """
    return w.newton_schulz(v, rows)


def low_rank_mean(w, v, q, rank, rows):
    """PowerSGD's two small all-reduces: ``(low-rank average of v, next q)``, both shared;
    ``rows`` as for ``newton_schulz``.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a per-worker vector, ``(n, d)``.
    q : a shared field of the state, which holds the factor of the previous step.
    rank : the rank of the approximation.
    rows : the vector is read row by row as a matrix.  Its number of rows is the largest divisor of d up to ``rows``.

    Returns
    -------
    The approximate average, and the q for the next state.

    Examples
    --------
    In a step with two workers, whose average has the rank 1 already:

    >>> average, q = vr.low_rank_mean(w, np.array([[1.0, 0.0], [3.0, 4.0]]), np.ones(2), 1, 1)
    >>> average
    array([2., 2.])
    """
    return w.low_rank_mean(v, q, rank, rows)


def cut_rank(w, v, rows, cutoff):
    """A shared matrix without its singular values up to ``cutoff`` times the largest; ``rows`` as for
    ``newton_schulz``.

    Parameters
    ----------
    w : the second argument of the step function.
    v : a shared vector, ``(d,)``.
    rows : the vector is read row by row as a matrix.  Its number of rows is the largest divisor of d up to ``rows``.
    cutoff : a share of the largest singular value, from 0 to 1.

    Returns
    -------
    A shared vector, ``(d,)``.

    Examples
    --------
    In a step with four coordinates:

    >>> vr.cut_rank(w, np.array([4.0, 0.0, 0.0, 1.0]), 2, 0.5)
    array([4., 0., 0., 0.])
    """
    return w.cut_rank(v, rows, cutoff)


def factor_step(w, g, v, rows, group, rank=0):
    """How the product ``A B`` changes if a worker moves one factor along its gradient, ``(n, d)``.

    The shared matrix ``v = U S V'`` has the factors ``A = U S^(1/2)`` and ``B = S^(1/2) V'``, and g is the gradient in
    the product.  The workers form groups of ``group``.  The first half of the groups, rounded up, train A and get
    ``g B' B``.  The others train B and get ``A A' g``.

    Parameters
    ----------
    w : the second argument of the step function.
    g : the gradients, per-worker.
    v : the shared matrix, as a vector.
    rows : the vector is read row by row as a matrix.  Its number of rows is the largest divisor of d up to ``rows``.
    group : the number of workers in a group.
    rank : if positive, the factors keep only so many singular values, and a ``group_mean`` of the result costs as much
        as the larger factor.  Otherwise it costs a whole matrix.

    Returns
    -------
    A per-worker vector, ``(n, d)``.

    Examples
    --------
    In a step with two workers, of which the first trains A and the second B:

    >>> vr.factor_step(w, np.ones((2, 2)), np.array([4.0, 0.0]), 1, 1)
    array([[4., 0.],
           [4., 4.]])
    """
    if rank == 0:  # with only two numbers, the step needs no compilation of its own
        return w.factor_step(g, v, rows, group)
    return w.factor_step(g, v, rows, group, rank)


def factor_mean(w, x, v, rows, group, rank=0):
    """The workers' mean of A times their mean of B, ``(n, d) -> (d,)``.

    x holds the workers' products, which have moved from v by ``factor_step`` with the same numbers.

    Parameters
    ----------
    w : the second argument of the step function.
    x : the workers' products, per-worker.
    v : the shared matrix from which they started.
    rows, group, rank : as in ``factor_step``.  With a rank it costs both factors, and else a whole matrix.

    Returns
    -------
    A shared vector, ``(d,)``.

    Examples
    --------
    In a step with two workers, which have not moved:

    >>> v = np.array([4.0, 0.0])
    >>> vr.factor_mean(w, vr.spread(w, v), v, 1, 1)
    array([4., 0.])
    """
    if rank == 0:
        return w.factor_mean(x, v, rows, group)
    return w.factor_mean(x, v, rows, group, rank)
