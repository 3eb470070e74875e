"""A worker's own count of local steps, which differs from H in a run with epochs."""

from dataclasses import dataclass

from verify_rates.solvers._words.interpreter import C, Forwarding, N, V, World


@dataclass
class InEpochs(Forwarding):
    """The world of a built-in step, which knows how many of the H steps of a round each worker takes."""

    H: int
    epochs: object  # a number, or one for each worker


def own_steps(w: World[V, C, N], count: int) -> V | int:
    """Return how many of the first ``count`` steps each worker takes, but at least 1.  Without epochs, it takes all."""
    while isinstance(w, Forwarding) and not isinstance(w, InEpochs):  # as the client's optimiser
        w = w.world
    if not isinstance(w, InEpochs):
        return count
    of_a_round = w.epochs * w.world.own_batches()
    of_the_last = w.calculate("maximum", of_a_round + (count % w.H - w.H), 0)
    return w.calculate("maximum", (count // w.H) * of_a_round + of_the_last, 1)
