"""Adam's ``m / (sqrt(v) + eps)`` as a rate reads it.

Entry by entry, a running mean of squares is ``v = a^2 + z^2``, where a is the running mean with the same weights.
a is linear, and ``||z||^2`` has a quadratic recursion.  So the proof keeps the fields a and z in the place of v.

    moments.py         builds the method with a and z; begin here
    squares.py         the expressions in squares that a step may form
    laws.py            finds theta and beta in the step, and holds every step to them
    corrections.py     takes the bias correction out of the step
    long_run.py        two further facts, which lower the floor
    clipped_root.py    the simpler case of a divisor that is clipped
"""
