"""A rate in letters, with the region in which it is proved.

``field`` has exact rational functions, and ``signs`` proves their signs.  ``reading`` runs the traced step on them.
``instances`` proposes formulas from quadratics, and ``search`` tests them at points.  ``slackness`` solves for the
proof, and ``theorem`` checks it.  ``formula`` is the door, and ``written`` prints the answer.
"""
