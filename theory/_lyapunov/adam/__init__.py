"""Adam's ``m / (sqrt(v) + eps)`` as a rate reads it.

Entry by entry, a running mean of squares is ``v = a^2 + z^2``, where a is the running mean with the same weights.
a is linear, and ``||z||^2`` has a quadratic recursion.  So the proof keeps the fields a and z in the place of v.
"""
