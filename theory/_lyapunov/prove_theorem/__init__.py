"""Prove a convergence theorem for all values of its parameters at once.

For fixed parameter values, the proof of a rate is a solution y of matrix inequalities ``M(y) >= 0``.  It holds the
weights of a Lyapunov function V, and a multiplier for each assumption (``../proof/rate_program.py``).  Here the step
size and the parameters are functions of variables u in the box (0, 1]^m, and a proof is a function y(u) with
``M(u, y(u)) >= 0`` on the whole box.  For nonconvex SGD with L = 1 and gamma = u, V has the weight 2/u on f - inf f.

The files share these words.  The *measure* is the quantity that the theorem bounds, and the *floor* is the part of the
bound that does not fall with k.  "In letters" means with parameters left as symbols, and "at numbers" means with fixed
values.  A *chart* is a part of the theorem's region, stretched to a whole box.  The *plain* variables are mu and 1/n
where a proof can be a polynomial of low degree in them.  The others are *scaled*: y may have any power of them.

    statement, charts   the theorem, and its region as boxes
    reading, system     M(u, y); scalars and linear are their arithmetic, and sample and flat treat two special cases
    family, pieces      solves at a few points, by barrier and blocks: the size of each y, and good bases
    ansatz              y(u) as polynomials, from one more program; complexity weighs the bound's constants
    prover              the order of the attempts; tidying and proof make its result
"""
