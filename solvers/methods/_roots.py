from verify_rates.solvers.words import clip, sqrt


def clipped_root(w, v, most):
    """The root of every entry.  If ``most`` is positive, it is clipped there."""
    return clip(w, sqrt(w, v), most) if most > 0 else sqrt(w, v)
