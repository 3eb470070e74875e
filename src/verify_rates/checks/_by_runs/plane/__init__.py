"""Long runs of equal workers on simple members of any class, for sums and schedules too.

A point of the plane is a complex number, so that a rotation is a product.
``_base/plane_functions.py`` has the functions.

    steps      a step function as a table of coefficients
    kernels    the compiled loops over the steps
    run        the error after each step
    premises   whether a problem meets what a claim assumes
    check      one run beside the claim's bound
"""
