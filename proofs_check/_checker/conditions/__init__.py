"""The conditions: equations and inequalities that hold on every problem that meets a certificate's assumptions.

A proof adds up multiples of them.  It lists each as a row [name, numbers, multiplier].  So ["noise", 0, "1/4"] adds
(E|noise of call 0|^2 - sigma2)/4 to the sum, and charges sigma2/4 to the bound.

    declaration.py        what a condition declares, and ``admitted``, the one place that tests it
    of_functions.py    smoothness, convexity and the other classes; heterogeneity
    of_draws.py        noise, compressors, masks and samples of workers
    of_mixing.py       the matrices of gossip
    of_operators.py    signs, clipping and other nonlinear maps; the conditions that a step states itself
    of_lemmas.py       local steps, delays, and the definition of D
    sums.py            the sum of the conditions, and the test that it leaves nothing negative

In all statements, i and j are points, k and l are calls, and b is a block (``steps/script_interpreter.py``).
A point has the
position x_i, the gradient g_i and the value f_i.  Products and values are expectations of means over the workers.
"""
