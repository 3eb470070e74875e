"""Rates of rounds with very many local steps, by a proof whose size grows like the logarithm of their number.

``long_program.py`` explains the idea; begin there.  The files work in this order:

    long_phases.py          splits a round into a head, a run of equal local steps, and a tail
    long_round.py           the states that such a round reaches, and units for the solver
    long_inequalities.py    the inequality of one local step, and that of the rest of the round
    long_program.py         the semidefinite program that chains them
    long_quadratics.py      what quadratics attain, which no bound can beat
    long_bounds.py          the entrance for a rate
    long_contraction.py     the entrance for a contraction, which holds for every run
"""
