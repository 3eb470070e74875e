"""The program that proves a rate, and the choice among its bounds.

The files work in this order:

    rate_program.py          the inequalities of a Lyapunov function, for one factor; begin here
    rate_inequality.py       one of them: its matrices for the solver, and its exact check
    forced_zeros.py                a repair for programs that have no interior point
    rate_choice.py           the search over factors and step sizes
    rate_on_quadratics.py    what quadratics attain, which no bound can beat
    sampled_floor.py         the same for the floor with sampled workers
"""
