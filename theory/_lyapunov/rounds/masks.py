"""A shared random mask M, which keeps every entry with a probability of at least p.

M is linear and the same on all workers, so M v is M mean(v) plus M of the deviations e.  The second part has the mean 0
and ``E||M e - e||^2 <= (1 - p) ||e||^2``, like a contractive compressor.  Nothing bounds the first part, and a
proof leaves it out.  That is right only if it cancels, as it does in ``mean(M v) - M v``.

For example, rand-k with one seed for all workers is such a mask, with p = k/d.  The step x + mean(M x) - M x averages
the models on the chosen entries.  It equals x - M e, so on average it leaves at most 1 - p of the squared deviations.

``require_means_cancel`` runs the method in ``_MaskedMeans``, where a vector only records how much it holds of each
M mean(v).  It is *clean* if it holds none.  The model and all points at which gradients are taken must stay clean.
"""

import itertools
from collections.abc import Callable, Sequence

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.theory._lyapunov.answers import QUANTITIES
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec, literal
from verify_rates.theory._worst_case.question import WorstCaseQuestion

CLEAN = Vec(shared=False)
MOST_STEPS = 20_000  # that are followed


def _refusal(why: str) -> Unsupported:
    return Unsupported(f"a rate with a mask: {why}; simulate takes it")


def _require_clean(v: object, where: str) -> None:
    items = v if isinstance(v, tuple) else (v,)
    if any(isinstance(item, Vec) and not item.is_zero for item in items):
        raise _refusal(
            f"the workers' mean on the mask reaches {where}, and only mean(w, y) - y is covered for a masked y"
        )


class _MaskedMeans:
    """A world whose vectors say how much they hold of each ``M mean(v)``."""

    literal = staticmethod(literal)

    def __init__(self) -> None:
        self.calls = itertools.count()

    def masked(self, v: Vec) -> Vec:
        _require_clean(v, "another mask")
        return Vec({next(self.calls): ONE}, shared=False)

    def mean(self, v: Vec) -> Vec:
        return v

    spread = gossip = mean

    def delay(self, q: tuple[Vec, ...], v: Vec) -> tuple[tuple[Vec, ...], Vec]:
        return ((*q[1:], v), q[0]) if q else (q, v)

    def grad(self, x: Vec, *_: object) -> Vec:
        _require_clean(x, "a gradient")
        return CLEAN

    full_grad = prox = grad

    def __getattr__(self, word: str) -> Callable[..., Vec]:
        raise _refusal(f"it does not go with {word!r}")


def require_means_cancel(question: WorstCaseQuestion, moving: Sequence[str] = ()) -> None:
    """Unsupported unless the model, all gradients and the fields of a residual are the same without the masked means.

    These pass through a linear system with one state for each field and queued item.  So many rounds show all of it.
    """
    method, h = question.method, at_exact(question.hyper, 0)
    if not question.setting.mask:
        raise Unsupported(
            "a rate with 'masked' needs the probability of each entry; give mask, which is k/d for rand-k"
        )
    if question.measure not in QUANTITIES and not moving:
        raise _refusal(f"the measure must be one of {', '.join(QUANTITIES)}")
    clock = clock_of(method.program, h)
    tau = int(getattr(h, "tau", 0))
    steps = max(clock.times) + 1 + clock.period * (len(method.kinds) * (tau + 1) + 2)
    if not clock.complete or steps > MOST_STEPS or question.setting.adversary or question.setting.sampled:
        raise _refusal("its rounds must be short and alike, with all workers and fixed delays")
    world = _MaskedMeans()
    s = method.state(*((CLEAN,) * tau if kind.is_queue else CLEAN for kind in method.kinds.values()))
    for t in range(steps):
        s = method.step(s, world, h, t)
        _require_clean(getattr(s, "x", None), "the model")
        for name in moving if (t + 1) % question.steps == 0 else ():
            _require_clean(getattr(s, name), f"the field {name}, whose move the residual counts")
