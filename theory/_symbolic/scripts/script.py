"""Steps and measures as scripts: straight lists of calls on linear combinations of registers.

A *register* holds one vector for each worker.  Register 0 is x*.  The *places* of the state follow, one for each field
or item of a queue, and every call adds one for its result.  A call's *word* says what it does, such as a gradient or a
compression.  A combination has one list of coefficients for the means over the workers, and one for the deviations from
them, so averaging needs no call.  With x in register 1, SGD is

    r_2 = grad(r_1),    x+ = r_1 - gamma mean(r_2).

The method's step function is run once on a ``Writer``, which records the calls, and ``Writer.script`` returns them.
``Script.run`` replays them on other vectors, with any oracle for the results.  The search for a rate runs scripts, and
a certificate states them.
"""

import enum
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import UsageError, nearest
from verify_rates.solvers._operators.declaration import Operator
from verify_rates.solvers.words import World, of_each_worker
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.assumptions.table import without_weights
from verify_rates.theory._symbolic.scripts.classes import has_corners, has_one_proximal_point, objective_of, terms_of
from verify_rates.theory._symbolic.vectors.algebra import (
    ONE,
    ZERO,
    Coefficients,
    Form,
    Vec,
    exact,
    literal,
    sqnorm,
)
from verify_rates.theory._symbolic.vectors.errors import NoCompressor, NoMixing

SAMPLE_NEEDS_N = "a sample leaves a variance that depends on the number n of workers; give it."
OWN = 0  # the number of the workers' function; the further functions of a sum follow
MEANS_OF_CONVEX_SAMPLES = ("smooth_strongly_convex", "quadratic")  # of functions that are smooth and convex


class Word(enum.StrEnum):
    """What a call does.  Means, sums and queues that are spelled out are linear, so they need no call."""

    GRAD = "grad"  # with noise
    SAME_GRAD = "same_grad"  # by the draw of the call before it
    FULL_GRAD = "full_grad"
    LOCAL_GRAD = "local_grad"  # the mean of the gradients of H local steps from its argument
    LOCAL_REST = "local_rest"  # what those steps leave in a field that fades
    PROX = "prox"
    VALUE = "value"  # names a point for a form; its register holds 0
    COMPRESS = "compress"
    COMPRESS_SHARED = "compress_shared"  # once, at the server
    MASKED = "masked"  # it gets the deviations; the mean of its result must cancel, so it counts as 0
    GOSSIP = "gossip"
    NEW_GOSSIP = "new_gossip"  # where matrices change: the first call of a step; the later ones have its matrix
    PULL = "pull"  # gossip on a directed graph; its further argument is its last result
    PUSH = "push"  # the same for the matrix whose columns add up to 1
    PUSH_SUM = "push_sum"  # adds its argument to totals and pushes; the ratios to the weights, less the old mean total
    PERRON_MEAN = "perron_mean"  # the weighted mean that pull keeps
    SAMPLE = "sample"  # ``(b_i - p) v_i``, where b_i is 1 with probability p, and else 0
    SAME_SAMPLE = "same_sample"  # with the b of the last sample
    DELAY = "delay"  # what arrives from a queue that is kept as one sum
    STALE = "stale"  # for each worker, the argument of this round or of an earlier one
    OPERATE = "operate"
    FREE = "free"  # any vector; it may depend on all draws so far
    FREE_GRADIENT = "free_gradient"  # the same, counted from a function's gradient at x*, which must cancel
    REQUIRE = "require"  # states a condition on its further arguments; its register holds 0
    HAS_GRADIENT = "has_gradient"  # states that its further argument is a gradient at the first one


GRADIENTS = (Word.GRAD, Word.SAME_GRAD, Word.FULL_GRAD, Word.LOCAL_GRAD)
COMPRESSIONS = (Word.COMPRESS, Word.COMPRESS_SHARED)
MIXINGS = (Word.GOSSIP, Word.NEW_GOSSIP)
ON_DIRECTED_GRAPHS = (Word.PULL, Word.PUSH, Word.PUSH_SUM)
SAMPLES = (Word.SAMPLE, Word.SAME_SAMPLE)
FREEING = (Word.FREE, Word.FREE_GRADIENT)
STATING = (*FREEING, Word.REQUIRE, Word.HAS_GRADIENT)


class Stated(NamedTuple):
    """``sum c ||v||^2 + sum c f(v) <= bound``, or ``==``.  The vectors are a call's, the squared ones first."""

    of_squares: tuple[Fraction, ...]
    of_values: tuple[tuple[Fraction, int], ...]  # each with the number of its function
    bound: Fraction
    is_equation: bool

    def squares(self, vectors: Sequence[Vec]) -> list[tuple[Fraction, Vec]]:
        """Each factor with its vector."""
        return list(zip(self.of_squares, vectors, strict=False))

    def values(self, vectors: Sequence[Vec]) -> list[tuple[Fraction, int, Vec]]:
        """Each factor with its function and its point."""
        return [(c, k, x) for (c, k), x in zip(self.of_values, vectors[len(self.of_squares) :], strict=True)]


class Drift(NamedTuple):
    """``(1 - 8 loop^2 L^2) |u|^2 <= sum c (|v + b g|^2 + b^2 variance sigma2)``.  The vectors v are a call's.

    u is how far local steps have moved, and g the gradient at the point of a random one of them.
    """

    weights: tuple[Fraction, ...]  # c
    of_gradient: tuple[Fraction, ...]  # b
    variance: Fraction
    loop: Fraction


class Call(NamedTuple):
    """A word and its argument.  Some words ask one function of a sum, a proximal step has a size, and a sample a p."""

    word: Word
    argument: Vec
    function: int = OWN
    step_size: Fraction = ZERO
    p: Fraction = ZERO
    operator: Operator | None = None
    more: tuple[Vec, ...] = ()  # its further arguments
    stated: Stated | None = None
    drift: Drift | None = None


Oracle = Callable[[Call, Vec], Vec]  # the result of a call, from the value of its argument


class Curvatures(NamedTuple):
    """The least and the largest curvature of a function.  L is None if it may have corners."""

    mu: Fraction
    L: Fraction | None


def curvatures_of(setting: Setting) -> list[Curvatures]:
    """For every function, by its number.  A set counts as any convex function."""
    own, *further = (
        Curvatures(term.mu, None if has_corners(term.functions.name) else term.L) for term in terms_of(setting)
    )
    return [own if setting.minimiser else own._replace(mu=-setting.L), *further]


class Script(NamedTuple):
    """Calls and their results.  In a form, the value k is that of the function which the call of register k asked."""

    calls: tuple[Call, ...]
    vectors: tuple[Vec, ...] = ()
    forms: tuple[Form, ...] = ()

    @property
    def key(self) -> list[object]:
        """Equal for scripts that are written alike."""
        calls = [(call.word, call.argument.key, call.function, call.step_size, call.p) for call in self.calls]
        details = [(call.operator, call.stated, [v.key for v in call.more]) for call in self.calls]
        return [calls, details, [v.key for v in self.vectors]]

    def registers(self, minimiser: Vec, places: Sequence[Vec], answer: Oracle) -> list[Vec]:
        """Make the calls."""
        registers = [minimiser, *places]
        for call in self.calls:
            filled = call._replace(more=tuple(substituted(v, registers) for v in call.more)) if call.more else call
            registers.append(answer(filled, substituted(call.argument, registers)))
        return registers

    def run(self, minimiser: Vec, places: Sequence[Vec], answer: Oracle) -> list[Vec]:
        """Make the calls, and return the vectors."""
        registers = self.registers(minimiser, places, answer)
        return [substituted(v, registers) for v in self.vectors]


def combined(terms: Iterable[tuple[Fraction, Coefficients]]) -> Coefficients:
    """A linear combination of coefficients, without zeros."""
    total: Coefficients = {}
    for factor, coefficients in terms:
        for k, c in coefficients.items():
            term = c if factor == 1 else factor * c
            total[k] = total[k] + term if k in total else term
    return {k: c for k, c in total.items() if c}


def substituted(v: Vec, registers: Sequence[Vec]) -> Vec:
    """The vector for these contents of the registers, as a per-worker one."""
    mean = combined((c, registers[k].mean) for k, c in v.mean.items())
    deviation = combined((c, registers[k].dev) for k, c in v.dev.items())
    return Vec(mean, deviation, False)


def means(v: Vec) -> Vec:
    """The mean over the workers, as a per-worker vector."""
    return Vec(v.mean, {}, False)


def deviations(v: Vec) -> Vec:
    """The deviations from the mean."""
    return Vec({}, v.dev, False)


class Writer(World):
    """Writes down what a step or a measure does.

    ``shared`` says for each place whether all workers hold one vector.  ``tosses`` says how the first coins fall; all
    later ones show heads, and are appended.
    """

    reading = "the rate"
    literal = staticmethod(literal)

    def __init__(
        self, setting: Setting, shared: Sequence[bool], noisy: bool = False, tosses: Sequence[bool] = ()
    ) -> None:
        self.setting = setting
        self.noisy = noisy
        self.places = [_register(k, is_shared) for k, is_shared in enumerate(shared, 1)]
        self.calls: list[Call] = []
        self.delays = 0
        self.keeps_sums = False  # the one place of a queue holds the sum of its items
        self.has_ages = True  # with tau = 0, every worker reads the present model
        self.in_a_step = False  # a measure averages over all workers
        self.tosses = list(tosses)
        self.probability = ONE  # of the tosses so far
        self._coins = 0
        self._sample: Fraction | None = None  # the p of the step's sample; -1 once ``each`` has followed it
        self._first_mixed = 0  # the register of the step's first gossip

    def script(self, vectors: Iterable[Vec] = (), forms: Iterable[Form] = ()) -> Script:
        """The calls so far, with these results."""
        return Script(tuple(self.calls), tuple(vectors), tuple(forms))

    def _result(self, call: Call, shared: bool = False) -> Vec:
        self.calls.append(call)
        return _register(len(self.places) + len(self.calls), shared)

    def _function(self, name: str) -> int:
        names = [self.setting.name, *(term.name for term in self.setting.others)]
        if name not in names:
            raise nearest(str(name), names, "function")
        return names.index(name)

    @property
    def delta(self) -> Fraction:
        """The compressor's constant, for measures that need it."""
        if self.setting.delta is None:
            raise NoCompressor("this measure needs the compressor's delta", "give compressor={'delta': ...}.")
        return self.setting.delta

    def grad(self, x: Vec) -> Vec:
        return self._result(Call(Word.GRAD if self.noisy else Word.FULL_GRAD, x))

    def full_grad(self, x: Vec) -> Vec:
        return self._result(Call(Word.FULL_GRAD, x))

    def grad_pair(self, x: Vec, y: Vec) -> tuple[Vec, Vec]:
        if not self.noisy:
            return self.full_grad(x), self.full_grad(y)
        if self.setting.minimiser and self.setting.functions.name not in MEANS_OF_CONVEX_SAMPLES:
            self.refuse(
                "grad_pair",
                "with noise its samples count as smooth and convex, which the class "
                f"{self.setting.functions.name!r} is not; give smooth_strongly_convex, quadratic or smooth",
            )
        if self.setting.L_sample is None:
            self.refuse("grad_pair", "nothing says how the noise at two points goes together; rate takes L_sample")
        return self.grad(x), self._result(Call(Word.SAME_GRAD, y))

    def grad_of(self, x: Vec, of: str) -> Vec:
        function = self._function(of)
        if curvatures_of(self.setting)[function].L is None:
            self.refuse("grad_of", f"nothing bounds the subgradients of {of}")
        return self._result(Call(Word.FULL_GRAD, x, function), x.shared and not of_each_worker(of))

    def prox(self, v: Vec, gamma: Fraction) -> Vec:
        return self.prox_of(v, gamma, "", ZERO)

    def prox_of(self, v: Vec, gamma: Fraction, of: str, error: Fraction) -> Vec:
        function = self._function(of) if of else OWN
        step_size = exact(gamma)
        if step_size <= 0:
            raise UsageError("a proximal step needs a positive step size.")
        if error:
            self.refuse("prox", "here it must be exact")
        if (function == OWN or of_each_worker(of)) and v.shared and self.setting.n != 1:
            self.refuse("prox", "the workers' functions need a per-worker vector")
        if not has_one_proximal_point(terms_of(self.setting)[function], step_size):
            self.refuse("prox", "its result must be unique; a nonconvex function needs a step size below 1/L")
        return self._result(Call(Word.PROX, v, function, step_size), v.shared)

    def mean(self, v: Vec) -> Vec:
        setting = self.setting
        if not (setting.sampled and setting.sampled_means and self.in_a_step and v.dev):
            return Vec(v.mean)
        if setting.n is None:
            raise UsageError(SAMPLE_NEEDS_N)
        share = setting.sampled_share
        return Vec(v.mean) + Vec(self.sample(deviations(v), share).mean) / share

    def consensus(self, x: Vec) -> Vec:
        return Vec(x.mean)

    def spread(self, v: Vec) -> Vec:
        return means(v)

    def delay(self, q: tuple[Vec, ...], v: Vec) -> tuple[tuple[Vec, ...], Vec]:
        self.delays += 1
        if not q:
            return q, v
        if self.keeps_sums:
            arrived = self._result(Call(Word.DELAY, v, more=q), v.shared)
            return (q[0] + v - arrived,), arrived
        late = len(q)
        while self.setting.any_delays and late and not self._toss():
            late -= 1
        arrived, *under_way = (item + v if k == late else item for k, item in enumerate((*q, 0 * v)))
        return tuple(under_way), arrived

    def stale(self, x: Vec) -> Vec:
        return self._result(Call(Word.STALE, means(x))) if self.has_ages else self.spread(x)

    def part(self, v: Vec, k: int, count: int) -> Vec:
        if count != 1:
            self.refuse("part", "it depends on the coordinates, which a class of functions ignores; simulate takes it")
        return v

    def compress(self, v: Vec) -> Vec:
        setting = self.setting.compressing(v.shared)
        if setting.delta is None and setting.omega is None and setting.Delta2 is None:
            raise NoCompressor("this method compresses", "give compressor={'delta': ...} or {'omega': ...}.")
        if setting.delta == 1 or setting.omega == 0 or setting.Delta2 == 0:
            return v
        word = Word.COMPRESS_SHARED if v.shared else Word.COMPRESS
        return self._result(Call(word, v), v.shared)

    def masked(self, v: Vec) -> Vec:
        if not self.setting.mask:
            return super().masked(v)
        return self._result(Call(Word.MASKED, deviations(v)), v.shared)

    def _changing_gossip(self, v: Vec) -> Vec:
        """What was known before the step's matrix is mixed by a call of its own, since only that contracts."""
        if not self._first_mixed:
            mixed = self._result(Call(Word.NEW_GOSSIP, deviations(v)))
            self._first_mixed = min(mixed.dev)
            return means(v) + deviations(mixed)
        known = Vec({}, {k: c for k, c in v.dev.items() if k < self._first_mixed}, False)
        parts = [part for part in (known, deviations(v) - known) if part.dev]
        return sum((deviations(self._result(Call(Word.GOSSIP, part))) for part in parts), means(v))

    def gossip(self, v: Vec) -> Vec:
        if self.setting.consensus:
            return self._changing_gossip(v)
        if self.setting.mixing is None:
            raise NoMixing(
                "this method mixes with its neighbours; give mixing as a bound (0.5), a range or a topology."
            )
        low, high = self.setting.mixing
        if low == high:
            return means(v) + high * deviations(v)
        return means(v) + deviations(self._result(Call(Word.GOSSIP, deviations(v))))

    def _toss(self) -> bool:
        if self._coins == len(self.tosses):
            self.tosses.append(True)
        self._coins += 1
        return self.tosses[self._coins - 1]

    def chance(self, p: Fraction) -> bool:
        p = _probability(p)
        if p in (0, 1) and not self.setting.any_coins:
            return p == 1
        heads = self._toss()
        self.probability *= p if heads else 1 - p
        return heads

    def _sampled(self, word: Word, v: Vec, p: Fraction) -> Vec:
        if p in (0, 1):
            return p * v
        if self.setting.weight_range:
            raise without_weights("a sample of them")
        if self.setting.n is None:
            raise UsageError(SAMPLE_NEEDS_N)
        if self.setting.sampled:
            share = self.setting.sampled_share
            if p != share and not (isinstance(p, Fraction) and isinstance(share, Fraction)):
                self.refuse("sample", "its probability must be the share of the sampled workers for all parameters")
            p = share  # a number may be the double that is nearest to this
        return p * v + self._result(Call(word, v, p=p))

    def each(self, p: Fraction, a: Vec, b: Vec) -> Vec:
        if self.setting.sampled:
            return b + self.sample(a - b, p)
        if self._sample is not None:
            self._sample = -ONE
        return b + self._sampled(Word.SAMPLE, a - b, _probability(p))

    def sample(self, v: Vec, p: Fraction) -> Vec:
        p = _probability(p)
        word = Word.SAMPLE if self._sample is None else Word.SAME_SAMPLE
        if self._sample not in (None, p):
            self.refuse("sample", "the calls of a step need one p, and no call of each between them")
        self._sample = p
        return self._sampled(word, v, p)

    def optimum(self) -> Vec:
        if not self.setting.minimiser:
            self.refuse("optimum", "a nonconvex function need not have a minimiser")
        return _register(0, True)

    def gap(self, x: Vec) -> Form:
        return sum((self._value(x, function) for function in objective_of(self.setting)), Form())

    def _value(self, x: Vec, function: int) -> Form:
        """That of one function, less its value at x*."""
        functions = terms_of(self.setting)[function].functions
        if not functions.values:
            self.refuse("gap", f"the class {functions.name!r} says nothing of function values")
        word = Word.FULL_GRAD if function == OWN and curvatures_of(self.setting)[OWN].L else Word.VALUE
        return Form(f=self._result(Call(word, x, function)).mean)

    def sqnorm(self, v: Vec) -> Form:
        return sqnorm(v)


def _probability(p: object) -> Fraction:
    number = exact(p)
    if not 0 <= number <= 1:
        raise UsageError(f"a probability lies between 0 and 1, not at {float(number):g}.")
    return number


def _register(k: int, shared: bool) -> Vec:
    return Vec({k: ONE}, {} if shared else {k: ONE}, shared)
