"""Prove a theorem for all values of its parameters: the program of a rate on rational functions.

A rate at numbers is a solution y of matrix inequalities ``M(y) >= 0``, where y holds the weights of V and the
multipliers.  Here M depends on variables u in the box (0, 1]^m, and a proof is a function y(u) with ``M(u, y(u)) >= 0``
on the whole box.  For SGD with gamma = u, V has the weight 2/u on the gap.

    statement, charts   the theorem, and its region as boxes
    reading, system     M(u, y); scalars and linear are their arithmetic, and sample a word in letters
    family, pieces      solves at a few points, by barrier and blocks: the size of each y, and good bases
    ansatz              y(u) as polynomials, from one more program; complexity prices its constants
    prover              the ladder of attempts; tidying and proof make its result
"""
