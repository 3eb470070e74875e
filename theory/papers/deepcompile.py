"""DeepCompile (arXiv 2504.09983).  We read prefetching (pass B) and unsharding (pass C) from the released code.

The passes work on a graph with sharded parameters.  Our simulator has two streams and counts memory.

A program lists operators in the order in which they are issued.
One stream runs the computations in order, and the other runs the gathers in order.
A gather waits for the computation that was issued before it.  A computation waits for the gathers of its parameters.
"""

import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory.claims import Paper, claim, product, tuples

with later():
    import sympy as sp

    from verify_rates.theory.protocols._streams import affine, positive
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "DeepCompile: A Compiler-Driven Approach to Optimizing Distributed Deep Learning Training",
    "arXiv 2504.09983",
    rows=("000-2",),
    kind="schedule",
    distributed=False,
)
RELEASED: dict[str, Any] = {"source": "our reading of the released pass as a promise"}

FUSE = Fraction(6, 5)  # the literal 1.2 of the released pass
MARGIN = Fraction(1, 10)
MOST_FUSED, MOST_BUFFERED = 10**9, 4 * 10**9  # bytes
Time = Callable[[Any], Any]  # seconds to gather so many bytes


class Op(NamedTuple):
    """One operator.  ``kind`` is "compute", "gather" or "release", and it acts on ``parameters``.

    A computation takes ``seconds``.  ``base`` counts the bytes in use while the operator runs,
    without gathered parameters.

    ``kind`` is "compute" (``seconds``, its ``parameters`` must be there), "gather" or "release" (of ``parameters``);
    ``base`` are the bytes in use beside gathered parameters while it runs.
    """

    kind: str
    parameters: tuple[str, ...] = ()
    seconds: Any = 0
    base: Any = 0


class Played(NamedTuple):
    """A program that was played: its end, the gathers' times, the bytes in use at every operator,
    the waits of the computations.
    """

    makespan: Any
    gathers: list[tuple[Any, Any]]
    memory: list[Any]
    waits: list[Any]


def play(ops: Sequence[Op], sizes: Mapping[str, Any], time: Time) -> Played:
    """Play a program on two streams.

    Parameters
    ----------
    sizes : bytes of every sharded parameter.
    time : seconds of gathering so many bytes at once.

    Errors: UsageError for an unknown kind or parameter,
    and where a parameter is used that was not gathered or was released.

    >>> ops = [Op("gather", ("a",)), Op("compute", ("a",), 2), Op("release", ("a",))]
    >>> play(ops, {"a": 3}, lambda size: size).makespan
    5
    """
    computed: Any = 0
    sent: Any = 0
    there: dict[str, Any] = {}
    gathers, memory, waits = [], [], []
    for op in ops:
        for p in op.parameters:
            if p not in sizes:
                raise UsageError(f"the parameter {p!r} has no size.")
        if op.kind == "gather":
            began = max(sent, computed)
            sent = began + time(sum(sizes[p] for p in op.parameters))
            gathers.append((began, sent))
            there.update(dict.fromkeys(op.parameters, sent))
        elif op.kind == "compute":
            missing = [p for p in op.parameters if p not in there]
            if missing:
                raise UsageError(f"a computation uses {missing[0]!r}, which is not gathered there.")
            began = max([computed, *(there[p] for p in op.parameters)])
            waits.append(began - computed)
            computed = began + op.seconds
        elif op.kind != "release":
            raise UsageError(f"an operator is compute, gather or release, not {op.kind!r}.")
        memory.append(op.base + sum(sizes[p] for p in there))
        if op.kind == "release":
            for p in op.parameters:
                there.pop(p, None)
    return Played(max(computed, sent), gathers, memory, waits)


def fuses(c: Any, n: Any, time: Time) -> bool:
    """Whether pass B puts a gather of n bytes into the open group of c bytes (sizes below the cap)."""
    return FUSE * max(time(c), time(n)) > time(c + n)


def fuses_affine(c: Any, n: Any, a: Any, b: Any) -> bool:
    """The rule of :func:`fuses` for ``time(s) = a + b*s``: ``min(c,n) < (a/b + max(c,n))/5`` (deepcompile.1).

    >>> fuses_affine(1, 10, 1, 1), fuses_affine(9, 10, 1, 1)
    (True, False)
    """
    return min(c, n) < Fraction(1, 5) * (Fraction(a) / b + max(c, n))


def prefetch(
    ops: Sequence[Op], sizes: Mapping[str, Any], time: Time, device_bytes: Any, *, check_own: bool = False
) -> list[Op]:
    """Pass B moves gathers towards the start while the profile leaves enough memory.  It fuses them if that is cheap.

    The released pass first checks the memory of the previous operator, and then adds the current gather.
    So that gather passes one operator without a check (deepcompile.prefetch.memory).
    ``check_own`` checks again after adding it.

    Parameters
    ----------
    device_bytes : memory of a device; a tenth is left as a margin.

    >>> ops = [Op("compute", (), 2), Op("gather", ("a",)), Op("compute", ("a",), 1)]
    >>> [op.kind for op in prefetch(ops, {"a": 1}, lambda s: s, 100)]
    ['gather', 'compute', 'compute']
    """
    require_one_gather(ops)
    limit = (1 - MARGIN) * positive(device_bytes, "device_bytes")
    peaks = play(ops, sizes, time).memory
    behind: list[list[str]] = []
    group: list[str] = []
    turned: list[Op] = []

    def held(names: Iterable[str]) -> Any:
        return sum(sizes[p] for p in names)

    def total() -> Any:
        return held(group) + sum(map(held, behind))

    def make_room(before: Any) -> None:
        nonlocal group
        while before + total() > limit or total() > MOST_BUFFERED:
            if not behind:
                if not group:
                    return
                behind.append(group)
                group = []
            turned.append(Op("gather", tuple(reversed(behind.pop(0)))))

    for i in range(len(ops) - 1, -1, -1):
        if i:
            make_room(peaks[i - 1])
        if ops[i].kind == "gather":
            size = held(ops[i].parameters)
            if group and not (fuses(held(group), size, time) and held(group) + size < MOST_FUSED):
                behind.append(group)
                group = []
            group.extend(reversed(ops[i].parameters))
            if check_own and i:
                make_room(peaks[i - 1])
        else:
            turned.append(ops[i])
    turned += [Op("gather", tuple(reversed(names))) for names in (*behind, group) if names]
    return turned[::-1]


def require_one_gather(ops: Sequence[Op]) -> None:
    """A pass works on one graph, forward or backward, where a parameter is gathered once."""
    gathered = [p for op in ops if op.kind == "gather" for p in op.parameters]
    again = next((p for p in gathered if gathered.count(p) > 1), None)
    if again is not None:
        raise UsageError(f"{again!r} is gathered more than once; give the forward and the backward graph one by one.")


def persistent(sizes: Mapping[str, Any], seconds: Mapping[str, Any], device_bytes: Any, peak: Any) -> list[str]:
    """Pass C chooses the parameters that stay gathered.

    It takes them in the order of gather time per byte.  It stops at the first one that does not fit.

    >>> persistent({"a": 4, "b": 2}, {"a": 6, "b": 4}, 10, 4)
    ['b']
    """
    budget = max(0, (1 - MARGIN) * positive(device_bytes, "device_bytes") - peak)
    chosen: list[str] = []
    for p in sorted(sizes, key=lambda p: (-Fraction(seconds[p]) / Fraction(sizes[p]), list(sizes).index(p))):
        if sizes[p] > budget:
            break
        budget -= sizes[p]
        chosen.append(p)
    return chosen


@claim(
    "deepcompile.1",
    "With T(s) = a + b*s and b > 0: 1.2*Max(T(c),T(n)) > T(c+n) iff Min(c,n) < 0.2*(a/b + Max(c,n)).",
    kind="iff",
    covers="symbols",
)
def fuse_rule() -> Found:
    """Compare both forms in symbols for c <= n (the rule is symmetric), and on small whole numbers."""
    a, b, c, n = sp.symbols("a b c n", positive=True)
    lead = sp.Rational(FUSE.numerator, FUSE.denominator) * (a + b * n) - (a + b * (c + n))
    said = sp.Rational(1, 5) * (a / b + n) - c
    wrong = int(sp.simplify(lead - b * said) != 0)
    numbers = range(1, 13)
    wrong += sum(
        fuses(Fraction(x), Fraction(y), affine(p, q)) != fuses_affine(x, y, p, q)
        for x, y, p, q in itertools.product(numbers, numbers, (0, 1, 4), (1, 3))
    )
    return Found.count(wrong, 1 + 144 * 6, proves=True)


@claim(
    "deepcompile.2.order",
    "With T(s) = a + b*s and a > 0, pass C takes the smallest parameters first, where all are gathered equally often.",
    kind="property",
    grid=({"counts": (2, 2), "a": 1}, {"counts": (2, 2, 2, 2)}),
    domain={"counts": [(k,) * count for k in (1, 2, 8) for count in range(1, 9)], "a": (0, 20), "b": (0, 20)},
    when=("a > 0",),
)
@claim(
    "deepcompile.2.counts",
    "Pass C takes the smallest first, however often each is gathered.",
    kind="property",
    grid=({"counts": (1, 4)},),
    source="our question",
    expect="fails",
    domain={"counts": tuples(range(1, 5), 2)},
)
def order_of_sizes(counts: Sequence[int], **letters: int) -> Found:
    """Give pass C room for all parameters, and list the largest first.

    It must take the smallest first.  ``counts`` lists the gathers per step for the sizes 1, 2, ...
    """
    wrong, cases = 0, 0
    for a, b in each_case(letters, a=(1, 2, 5), b=(0, 1, 3)):
        sizes = {str(s): s for s in range(1, len(counts) + 1)}
        seconds = {str(s): k * (a + b * s) for s, k in enumerate(counts, 1)}
        taken = persistent(dict(reversed(sizes.items())), seconds, Fraction(10, 9) * sum(sizes.values()), 0)
        cases += 1
        wrong += taken != sorted(taken, key=lambda p: sizes[p])
    said = f"{wrong} of {cases} cases violate it; the last one takes the sizes {', '.join(taken)}"
    return Found.exact(wrong, 0.0, proves=True, message=said)


@claim(
    "deepcompile.2", "With T(s) = a + b*s the density of pass C is a/s + b. For a > 0 it falls in s.", covers="symbols"
)
def density() -> Found:
    """Divide time by bytes in symbols, and differentiate."""
    a, b, s = sp.symbols("a b s", positive=True)
    d = (a + b * s) / s
    return Found.count(
        (sp.simplify(d - (a / s + b)) != 0) + (sp.diff(d, s).simplify().is_negative is not True), 2, proves=True
    )


@claim(
    "deepcompile.2.optimal",
    "No set of parameters within the budget saves more than pass C.",
    kind="property",
    relation=">=",
    grid=({"sizes": (1, 2), "a": 1, "b": 1, "room": 2},),
    source="our question: the pass stops at the first that does not fit",
    expect="fails",
    domain={"a": (0, 5), "b": (0, 5), "room": (1, 4)},
)
def greedy_saving(sizes: Sequence[int], a: int, b: int, room: int) -> Found:
    """Compare the seconds that pass C saves with the best set of parameters within ``room`` bytes."""
    named = {str(i): s for i, s in enumerate(sizes)}
    seconds = {p: a + b * s for p, s in named.items()}
    taken = sum(seconds[p] for p in persistent(named, seconds, Fraction(10, 9) * room, 0))
    sets = itertools.chain.from_iterable(itertools.combinations(named, k) for k in range(len(named) + 1))
    best = max(sum(seconds[p] for p in s) for s in sets if sum(named[p] for p in s) <= room)
    return Found.exact(taken, best, ">=", proves=True, message=f"pass C saves {taken} s, the best set {best} s")


def _programs(layers: int, shortest: int = 1) -> Iterable[tuple[list[Op], dict[str, int]]]:
    """List all programs of a given length.

    A computation takes ``shortest`` or 2 s.  It may have a parameter of 1 or 2 bytes,
    which is gathered at any earlier place.
    """
    for seconds in itertools.product((shortest, 2), repeat=layers):
        for sizes in itertools.product((0, 1, 2), repeat=layers):
            for lead in itertools.product(*(range(i + 1) if size else (0,) for i, size in enumerate(sizes))):
                ops: list[Op] = []
                for i in range(layers):
                    ops += [Op("gather", (str(j),)) for j in range(layers) if sizes[j] and lead[j] == i]
                    ops.append(Op("compute", (str(i),) if sizes[i] else (), seconds[i]))
                    if sizes[i]:
                        ops.append(Op("release", (str(i),)))
                yield ops, {str(i): s for i, s in enumerate(sizes) if s}


def gather_seconds(size: Any) -> Any:
    """A gather takes one second to start and one second per byte."""
    return 1 + size


@claim(
    "deepcompile.3",
    "Exposed communication is makespan - compute: the time that computations wait.",
    grid=product(layers=(1, 2, 3)),
    domain={"layers": (1, 4), "shortest": (0, 9)},
)
def exposed(layers: int, shortest: int = 1) -> Found:
    """Compare makespan minus compute with the time that computations wait, on all small programs."""
    wrong = []
    for ops, sizes in _programs(layers, shortest):
        done = play(ops, sizes, gather_seconds)
        wrong.append(done.makespan - sum(op.seconds for op in ops) != sum(done.waits))
    return Found.among(wrong, proves=True)


def time_bound(ops: Sequence[Op], sizes: Mapping[str, Any], printed: bool) -> Any:
    gathers = [gather_seconds(sum(sizes[p] for p in op.parameters)) for op in ops if op.kind == "gather"]
    computing = [op for op in ops if op.kind == "compute"]
    first = 0 if printed else next((i for i, op in enumerate(computing) if op.parameters), len(computing))
    return max(
        sum(op.seconds for op in ops),
        sum(gathers),
        (gathers[0] if gathers else 0) + sum(op.seconds for op in computing[first:]),
    )


@claim(
    "deepcompile.4",
    "makespan >= Max(sum of compute, sum of gathers, first gather + sum of compute).",
    kind="property",
    relation=">=",
    grid=({"seconds": (1, 1), "sizes": (0, 1)},),
    expect="fails",
    domain={"seconds": tuples(range(3), 2), "sizes": tuples(range(3), 2)},
)
def makespan_bound(seconds: Sequence[int], sizes: Sequence[int]) -> Found:
    """Play one program that issues its gathers first.  Size 0 is a computation without a parameter."""
    named = {str(i): s for i, s in enumerate(sizes) if s}
    ops = [Op("gather", (p,)) for p in named]
    ops += [Op("compute", (str(i),) if sizes[i] else (), t) for i, t in enumerate(seconds)]
    done, said = play(ops, named, gather_seconds).makespan, time_bound(ops, named, True)
    return Found.exact(
        done, said, ">=", proves=True, message=f"a schedule ends after {done} s, the bound says at least {said}"
    )


@claim(
    "deepcompile.4.repaired",
    "makespan >= Max(sum of compute, sum of gathers, first gather "
    "+ compute from the first computation with a parameter on).",
    kind="property",
    grid=product(layers=(1, 2, 3)),
    domain={"layers": (1, 4), "shortest": (0, 9)},
)
def makespan_bound_repaired(layers: int, shortest: int = 1) -> Found:
    """Play all small programs."""
    wrong = []
    for ops, sizes in _programs(layers, shortest):
        wrong.append(play(ops, sizes, gather_seconds).makespan < time_bound(ops, sizes, False))
    return Found.among(wrong, proves=True)


@claim(
    "deepcompile.5",
    "A persistent parameter saves (2*A-1)*T_AG(s) of gathers in a step with A accumulation steps.",
    grid=product(accumulate=(1, 2, 8)),
    domain={"accumulate": (1, 64), "s": (0, 1000)},
)
def saving(accumulate: int, s: int = 7) -> Found:
    """Seconds of gathers of an optimizer step with and without persistence,
    counted over forward and backward passes.
    """
    size = {"a": Fraction(s)}
    layer = [Op("gather", ("a",)), Op("compute", ("a",), 1), Op("release", ("a",))]
    sharded = play(layer * (2 * whole(accumulate, "accumulate")), size, gather_seconds)
    kept = play([layer[0], *[layer[1]] * (2 * accumulate)], size, gather_seconds)
    saved = sum(e - b for b, e in sharded.gathers) - sum(e - b for b, e in kept.gathers)
    return Found.count(int(saved != (2 * accumulate - 1) * gather_seconds(size["a"])), 1, proves=True)


@claim(
    "deepcompile.prefetch.memory",
    "Pass B never exceeds its limit on the profile.",
    kind="property",
    grid=({"bases": (3,), "size": 2, "device_bytes": 5, "check_own": False},),
    expect="fails",
    **RELEASED,
    domain={"size": (1, 4), "device_bytes": (5, 12)},
    printed="while peak(prev op) + Z > M or Z > 4e9: emit oldest group here",
)
def prefetch_memory(bases: Sequence[int], size: int, device_bytes: int, check_own: bool) -> Found:
    """Play one program with a gather after operators of these ``bases``.  Compare its peak memory with the limit."""
    ops = [*(Op("compute", (), 1, base) for base in bases), Op("gather", ("a",)), Op("compute", ("a",), 1)]
    most = max(
        play(
            prefetch(ops, {"a": size}, gather_seconds, device_bytes, check_own=check_own), {"a": size}, gather_seconds
        ).memory
    )
    limit = (1 - MARGIN) * device_bytes
    told = f"at the fullest moment {most} bytes are in use, the limit is {limit}"
    return Found.exact(most, limit, proves=True, message=told)


@claim(
    "deepcompile.prefetch.memory.repaired",
    "Pass B never exceeds its limit if it checks again after taking a gather along.",
    kind="property",
    grid=product(layers=(1, 2), check_own=True),
    domain={"layers": (1, 3), "base": (0, 5), "limit": (1, 9)},
)
def prefetch_memory_all(layers: int, check_own: bool, base: int = 3, **letters: int) -> Found:
    """Play all small programs whose profile stays within the limit."""
    wrong = []
    for ops, sizes in _programs(layers):
        for bases in itertools.product((0, base), repeat=layers):
            left = iter(bases)
            made = [op._replace(base=next(left)) if op.kind == "compute" else op for op in ops]
            for (limit,) in each_case(letters, limit=(4, 5)):
                device_bytes = limit / (1 - MARGIN)
                if max(play(made, sizes, gather_seconds).memory) <= limit:
                    wrong.append(
                        max(
                            play(
                                prefetch(made, sizes, gather_seconds, device_bytes, check_own=check_own),
                                sizes,
                                gather_seconds,
                            ).memory
                        )
                        > limit
                    )
    return Found.among(wrong, proves=True)


@claim(
    "deepcompile.prefetch.faster.early",
    "Pass B never lengthens a program whose gathers are issued at the start.",
    kind="property",
    grid=({"seconds": (1, 0), "sizes": (1, 6), "start": 0, "early": True},),
    source="our question: fused gathers let the first computation wait",
    expect="fails",
    domain={"start": (0, 20)},
)
def prefetch_makespan(seconds: Sequence[int], sizes: Sequence[int], start: int, early: bool) -> Found:
    """Play one program with and without prefetch.  Gathers come just before their use,
    or all at the start (``early``).
    """
    named = {str(i): s for i, s in enumerate(sizes) if s}
    first = [Op("gather", (p,)) for p in named]
    ops = first if early else []
    for i, t in enumerate(seconds):
        ops = ops + ([Op("gather", (str(i),))] if sizes[i] and not early else [])
        ops = [*ops, Op("compute", (str(i),) if sizes[i] else (), t)]

    def time(size: Any) -> Any:
        return start + size

    plain, moved = (play(p, named, time).makespan for p in (ops, prefetch(ops, named, time, 10**6)))
    return Found.exact(moved, plain, proves=True, message=f"{moved} s with prefetch, {plain} s without")


@claim(
    "deepcompile.prefetch.faster",
    "Where every gather comes right before its use, pass B never lengthens the program.",
    kind="property",
    grid=product(layers=(1, 2, 3)),
    domain={"layers": (1, 4), "start": (0, 50)},
)
def prefetch_makespan_all(layers: int, **letters: int) -> Found:
    """Play all small programs whose gathers come just before their use."""
    wrong = []
    for seconds, sizes in itertools.product(
        itertools.product((0, 1, 3), repeat=layers), itertools.product((0, 1, 4), repeat=layers)
    ):
        for (start,) in each_case(letters, start=(0, 1, 10)):
            found = prefetch_makespan(seconds, sizes, start, False)
            wrong.append(found.lower > found.bound)
    return Found.among(wrong, proves=True)
