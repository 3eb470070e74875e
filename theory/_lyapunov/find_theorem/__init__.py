"""Find the theorem behind a rate at numbers: its parameters, its step limit and its floor.

A theorem says that for ``gamma <= limit`` the measure is at most ``start/k + floor``, or ``q^k start + floor``.  The
limit is a monomial in the parameters or a minimum of such, and start and floor are sums of monomials.  For SGD, that is
``gamma <= 1/L`` and ``2 F0/(gamma k) + gamma L sigma2/n``.  This folder guesses the monomials from solves at numbers.
``../prove_theorem/`` finds their constants and a proof.

The files share these words.  A *letter* is a quantity that stays a symbol, and "at numbers" means for fixed values.
Each parameter is a function of its *share* u in (0, 1], where u near 0 is the hard case: ``delta = u``, ``n = 1/u``.
A *sketch* is a method with a choice of parameters, a *law* is a guess at the limit, and a *finding* is a conjecture or
a theorem.  D is the initial error, which is F0 = f(x_0) - inf f for nonconvex functions.

    order           the door: which theorems are tried, and when
    clock           the time of each stage, and where it ran out
    widest          as many letters as possible; every_h and fixed_integers treat H and tau
    last_resort     a crude theorem, where the plain one fails
    server_step     one more letter, for a step size of the server
    step_sizes      a second step size, or one of another name, follows gamma
    parameters      which numbers may become letters, and sketch what follows from the step alone
    step_law        the limit; floor_law the floor and the start; sharper a minimum of limits
    storages        a limit for each of two memories, and the floor at the longest step
    at_numbers      whether a rate at numbers has a better order; lower_floor then fits the floor again
    search          one conjecture, its proof, and the checker's verdict; constants improves its numbers
    vanishing       factors such as 1 - delta, with which a term vanishes where its cause does
"""
