"""Rates of methods whose step changes with t, as with the step size ``gamma_t = c/(t + a)``.

The bound after k rounds is ``A D/(k + a)^p + B_0 + B_1/(k + a) + B_2/(k + a)^2``, where D is the initial error, and the
B_j come from noise and heterogeneity.  One induction proves it for all k, in the variable ``u = a/(k + a)``.

    steps, numbers   which schedules are allowed, and the step in a round whose number is unknown
    round            that round as a function of u
    system           the inequalities of the induction, as matrices of polynomials in u
    bernstein        numbers that make these matrices semidefinite for all u
    search           which powers of 1/k are tried
    growth           a quadratic that diverges, if no proof is found
    rate             the entry; answer and page present its result
"""
