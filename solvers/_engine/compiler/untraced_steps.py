"""Compiles a step or a measure that the compiled interpreter cannot run, such as one that calls NumPy on a vector.

The loop over the steps needs one signature for all methods.  So a generated wrapper gets the state as one vector and
the hyper-parameters as one row.  It cuts out the fields, calls the function, and writes a step's result back.
Operations such as ``grad(w, x)`` are Numba overloads on the type of ``w``, the "world" that holds the data of the run.
"""

from collections.abc import Callable
from typing import cast

from numba.core.dispatcher import Dispatcher
from numba.core.errors import NumbaError, UnsupportedBytecodeError
from numba.core.typing import Signature

from verify_rates.errors import Unsupported
from verify_rates.solvers._engine.compiler import (  # noqa: F401  they register the words
    compiled_factors,
    compiled_layouts,
    compiled_words,
)
from verify_rates.solvers._engine.compiler.integers import check_integers
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._kernels import cache_keys
from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.solvers._kernels.user_kernels import snapshot
from verify_rates.solvers._kernels.world import MEASURE, STEP, apart, shaped, store
from verify_rates.solvers._wire.rounded_means import has_rounded_means
from verify_rates.solvers.words import Kind


def compiled_step(plan: Plan) -> Dispatcher:
    """The step for the driver.  Raises Unsupported if it does not compile, or if its integers would differ."""
    step = plan.method.step
    if has_rounded_means(plan.method):
        raise Unsupported("rounding to 8 bits has no compiled code; engine='numpy' runs it.")
    if not step.__module__.startswith("verify_rates."):
        check_integers(plan)
    return _compile(plan, getattr(step, "source", step), _step_source(plan), STEP)


def compiled_measure(plan: Plan, measure: Callable[..., float]) -> Dispatcher:
    """A measure for the driver.  Raises Unsupported if it does not compile."""
    return _compile(plan, measure, _measure_source(plan), MEASURE)


_FIELD = {  # how a field of each kind is cut out of the state vector, and how many entries it has
    Kind.SHARED: ("(w.d,)", "w.d"),
    Kind.PER_WORKER: ("(w.n, w.d)", "w.n * w.d"),
    Kind.SHARED_QUEUE: ("(tau, w.d)", "tau * w.d"),
    Kind.PER_WORKER_QUEUE: ("(tau, w.n, w.d)", "tau * w.n * w.d"),
}


def _unpacking(plan: Plan) -> list[str]:
    """Source lines that make ``s`` and ``h`` of the vector ``flat`` and the row ``row``."""
    fields = plan.method.hyper._fields
    lines = [f"tau = int(row[{fields.index('tau')}])"] if "tau" in fields else []
    end = "0"
    for name, kind in plan.method.kinds.items():
        shape, size = _FIELD[kind]
        start = end
        end = f"end_{name}"
        lines += [f"{end} = {start} + {size}", f"field_{name} = shaped(flat, {start}, {shape})"]
    state = ", ".join(f"field_{name}" for name in plan.method.state._fields)
    hyper = ", ".join(f"int(row[{j}])" if whole else f"row[{j}]" for j, whole in enumerate(plan.whole))
    return [*lines, f"s = State({state})", f"h = Hyper({hyper})"]


def _step_source(plan: Plan) -> str:
    fields = plan.method.state._fields
    body = [*_unpacking(plan), "r = inner(s, w, h, w.t)"]
    body += [f"new_{name} = apart(r.{name}, field_{name}, flat)" for name in fields]
    stores = [f"store(new_{name}, flat, end_{name} - field_{name}.size)" for name in fields]
    body.append("return " + " & ".join(stores))
    return "\n    ".join(["def outer(flat, w, row):", *body])


def _measure_source(plan: Plan) -> str:
    return "\n    ".join(["def outer(flat, w, row):", *_unpacking(plan), "return inner(s, w, h)"])


_compiled_by_key: dict[str, Dispatcher] = {}


def _compile(plan: Plan, inner: Callable[..., object], source: str, signature: Signature) -> Dispatcher:
    """The wrapped function, from memory or disk where nothing it depends on has changed."""
    scope: dict[str, object] = {
        "__name__": __name__,
        "inner": inner,
        "State": plan.method.state,
        "Hyper": plan.method.hyper,
        "shaped": shaped,
        "store": store,
        "apart": apart,
    }
    exec(source, scope)
    outer = cast(Callable[..., object], scope["outer"])
    key = cache_keys.kernel_key(outer)
    if key not in _compiled_by_key:
        scope["inner"] = snapshot(inner)
        try:
            _compiled_by_key[key] = kept(signature, error_model="numpy")(outer)
        except (NumbaError, UnsupportedBytecodeError) as error:
            reason = _first_cause(error)
            raise Unsupported(
                f"{inner.__name__} does not compile ({reason}); engine='numpy' runs it as it is."
            ) from error
    return _compiled_by_key[key]


def _first_cause(error: Exception) -> str:
    """The first line of Numba's long message that says what is wrong."""
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    return next((line for line in lines if not line.startswith(("Failed in", "-", "\x1b"))), lines[0])
