"""Run alone by test_engines: compiles methods and names every function that Numba compiled for one
whose key does not know it.

The arguments are names of methods; the cache must be empty.
"""

import sys
from types import CodeType, FunctionType

from numba.core import event
from test_engines import PROBLEMS, WITH_FEW_METHODS, hyper_of, own_compressors

from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers._kernels import cache_keys
from verify_rates.solvers._kernels.kernel_cache import Kept
from verify_rates.solvers.method import get_method
from verify_rates.solvers.topologies import get_topology


def codes(code: CodeType) -> set[CodeType]:
    return {code}.union(*(codes(const) for const in code.co_consts if isinstance(const, CodeType)))


class Listener(event.Listener):
    def __init__(self) -> None:
        self.inside, self.missed, self.known = [], set(), {}

    def on_start(self, started) -> None:
        dispatcher = started.data["dispatcher"]
        fn = dispatcher.py_func
        if not fn.__module__.startswith(("numba.", "verify_rates.solvers._kernels.")):  # their bytes are in every key
            for outer in self.inside:
                if isinstance(outer._cache, Kept) and fn.__code__ not in self.reached(outer):
                    self.missed.add(f"{outer.py_func.__qualname__} is compiled with {fn.__module__}.{fn.__qualname__}")
        self.inside.append(dispatcher)

    def on_end(self, ended) -> None:
        self.inside.pop()

    def reached(self, outer) -> set[CodeType]:
        if outer not in self.known:
            seen: dict[FunctionType, None] = {}
            list(cache_keys._code_parts(outer, seen, package=True))
            self.known[outer] = set().union(*(codes(fn.__code__) for fn in seen))
        return self.known[outer]


listener = Listener()
with event.install_listener("numba:compile", listener):
    for name in sys.argv[1:]:
        simulate(
            name,
            get_problem("quadratic", n=3, d=5),
            hyper_of(get_method(name)),
            steps=2,
            compressor="topk(k=2)",
            topology=get_topology("ring", 3),
        )
    for compressor in own_compressors():
        simulate("ef_sgd", get_problem("quadratic", n=3, d=5), {"gamma": 0.1}, steps=2, compressor=compressor)
    for family, settings in (PROBLEMS | WITH_FEW_METHODS).items():
        for options in settings:
            simulate("gd", get_problem(family, **options), {"gamma": 0.1}, steps=2)
print(f"{len(listener.known)} functions")
for line in sorted(listener.missed):
    print(line)
