"""One round of a method without noise, as the arrays of a semidefinite program.

An *instance* z holds the inner products of all vectors of a round, and the function values.  The assumptions are linear
inequalities in z, as in performance estimation.  A Lyapunov function V is a vector P of weights, for the inner products
of some vectors of the state (its *features*) and for function values.  So V is linear in each of P and z:

    V(before) = P @ before @ z,    V(after) = P @ after @ z.

For gradient descent, the features are x - x* and grad f(x), and P weighs their three products and f(x) - f*.

``Round`` checks the question, and finds the states that runs can reach.  ``named_features`` chooses the features.
``pose`` runs the round on symbols, and returns the arrays as ``Posed``.  ``Posed.lyapunov`` turns a P into a V.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property
from typing import Any

import numpy as np
from scipy.linalg import null_space

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import UNBIASED
from verify_rates.theory._lyapunov.rounds.round_question import round_question
from verify_rates.theory._sdp.cone_program import DEFAULT_SOLVER
from verify_rates.theory._sdp.cones import smat, triangle
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.search import Choice, Inequality, Search
from verify_rates.theory._symbolic.assembly import assemble
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass, get_class
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interior import interior_point
from verify_rates.theory._symbolic.interpreters.steps import at_exact, branches, field_units
from verify_rates.theory._symbolic.interpreters.worker_groups import told
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.reachable.features import Features, Lyapunov, collect
from verify_rates.theory._symbolic.reachable.invariants import Reach, outputs, reach
from verify_rates.theory._symbolic.reachable.lookahead import steps_ahead
from verify_rates.theory._symbolic.vectors.algebra import Form
from verify_rates.theory._symbolic.vectors.records import Hyper, PlainData, State
from verify_rates.theory._worst_case.answer import answer_of
from verify_rates.theory._worst_case.call_assumptions import told_of_calls
from verify_rates.theory._worst_case.program import program_of
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.result import WorstCase
from verify_rates.theory._worst_case.solution import solution_of
from verify_rates.theory._worst_case.symbols import symbols_of
from verify_rates.theory._worst_case.two_bounds import ends_of

with later():
    from scipy.optimize import linprog

# A normalised V is at least this share of the controlled measure, so that it says something about the iterates.  The
# shares are tried in turn until the ends agree.  They lie far above the solver's error of 1e-10.
CONTROLS = (1e-6, 1e-5, 1e-7)
LONG_ROUND_INEQUALITIES = 100  # from so many on, a round is long
MAX_ROUND_STEPS = 200  # the time of a program grows with their fourth power
PROBLEM = ("functions", "objective", "L", "mu", "n", "compressor", "d", "mixing", "zeta2_star", "groups", "solver")
Gain = Callable[[Sequence[State], PepWorld, Hyper], Form]  # a measure of the states of a round, given w and h


@dataclass(frozen=True)
class Round:
    """A question about one round, from any state that runs reach."""

    question: WorstCaseQuestion
    reached: Reach
    ahead: int

    @classmethod
    def of(cls, question: WorstCaseQuestion, ahead: int | None = None) -> Round:
        """The round of a checked question.  Its measure and its start do not matter."""
        _check_without_noise(question)
        if question.steps > MAX_ROUND_STEPS:
            raise UsageError(
                f"the limit of a round in a rate is {MAX_ROUND_STEPS} steps, not {question.steps}; simulate takes more."
            )
        ahead = int(bool(question.setting.others)) if ahead is None else steps_ahead(ahead)
        question = replace(question, start="reachable", initial_value=1.0, measure="function_gap")
        return cls(question, reach(question.method, question.hyper, question.setting, question.steps), ahead)

    @property
    def skipped_steps(self) -> int:
        """The steps before a run has reached the states that V covers."""
        return self.reached.rounds * self.question.steps

    @cached_property
    def setting(self) -> Setting:
        """The setting in which a rate is verified.

        A rate holds at every scale, so it cannot use a bound on gradients or on a set.  The workers get a common
        minimiser if the method rests and the class holds ``f_i - <grad f_i(x*), . - x*>``, because the method then
        moves alike on both problems.
        """
        setting = _convex_for(self.question.setting, lambda functions: functions.lipschitz or functions.bounded)
        alike = self.reached.rests and setting.functions.shifts and setting.name in setting.objective
        return replace(setting, zeta2_star=Fraction(0)) if alike else setting

    @cached_property
    def units(self) -> dict[str, float]:
        """The size of each field."""
        question = self.question
        steps = question.steps + int(getattr(question.hyper, "tau", 0)) + 1
        return field_units(question.method, question.hyper, question.setting, steps, world_of)

    def world(self) -> PepWorld:
        """A new world for the search.

        In a sum all gradients at x* are 0 here, since V reads only differences to them.  A set then acts like any
        convex function.
        """
        if not self.setting.others:
            return world_of(self.setting)
        world = world_of(_convex_for(self.setting, lambda functions: functions.indicator))
        for name, part in world.parts.items():
            world.grad_of(world.minimiser, name)
            part.points[0] = part.points[0]._replace(g=world.nothing(False), h=world.nothing(False))
        return world

    def begin(self) -> tuple[PepWorld, State]:
        """A new world, and an arbitrary reached state in it."""
        world = self.world()
        return world, self.reached.start(world, self.question.method, self.question.hyper, self.units)

    def worst_case(self, **changes: Any) -> WorstCase:
        """A verified worst case of the round, with these fields of the question changed."""
        question = replace(self.question, **{"setting": self.setting, **changes})
        solution = solution_of(program_of(symbols_of(question)))
        return answer_of(ends_of(solution))

    def largest_at_start(self, V: Lyapunov, **changes: object) -> WorstCase:
        """The worst case of V where the count of the rounds begins."""
        skipped = self.skipped_steps
        return self.worst_case(
            measure=lambda states, w, h: V(states[skipped], w, h), take="run", steps=skipped or 1, **changes
        )

    @property
    def statement(self) -> PlainData:
        """The question as plain data."""
        question = self.question
        whole = question.statement
        statement = {key: whole[key] for key in ("method", "hyper", "functions", "L", "mu", "n", "zeta2_star")}
        statement |= {Key.STEPS_PER_ROUND: question.steps, Key.WARM_UP_ROUNDS: self.reached.rounds}
        if "chance" in check_kinds(question.method, question.hyper):
            statement["coins"] = True
        statement |= {
            key: whole[key] for key in ("read", Key.REWRITTEN, "block_L", Key.RANDOM_COMPRESSOR) if key in whole
        }
        if self.ahead:
            statement["ahead"] = self.ahead
        statement |= told_of_calls(question)
        return statement | (whole["compressor"] or {}) | told(question.setting) | {"mixing": whole["mixing"]}


def round_of(method: str | Method, hyper: Mapping[str, object], ahead: int | None = None, **problem: object) -> Round:
    """Check the arguments of a rate, and find the states that runs reach."""
    return Round.of(question_without_noise(method, hyper, problem), ahead)


def question_without_noise(
    method: str | Method, hyper: Mapping[str, object], problem: Mapping[str, object]
) -> WorstCaseQuestion:
    """The question of a contraction, a neighbourhood or a rate of order 1/N."""
    for name in sorted(problem.keys() - PROBLEM):
        raise UsageError(f"{name} has no meaning for a rate per round; the problem is given by {', '.join(PROBLEM)}.")
    return round_question(method, hyper, problem)


def _check_without_noise(question: WorstCaseQuestion) -> None:
    setting = question.setting
    if not setting.minimiser:
        raise Unsupported(
            "the contraction of a class whose functions need not have a minimiser: nothing pulls towards x*"
        )
    if setting.downlink:
        raise Unsupported("the contraction with a compressor for each link; rate takes two")
    if setting.Delta2:
        raise Unsupported("the contraction under a compressor with an absolute error: it moves even the minimiser")
    if setting.omega is not None:
        raise Unsupported(UNBIASED)
    if setting.zeta2_star:
        raise UsageError(
            "a rate does not depend on scale, so zeta2_star is 0 or 'any'; "
            "a worst case and a neighbourhood take a number."
        )


def _convex_for(setting: Setting, is_chosen: Callable[[FunctionClass], bool]) -> Setting:
    """The setting with the chosen classes widened to all convex functions."""

    def widened(functions: FunctionClass) -> FunctionClass:
        return get_class("convex") if is_chosen(functions) else functions

    others = tuple(term._replace(functions=widened(term.functions)) for term in setting.others)
    return replace(setting, functions=widened(setting.functions), others=others)


@dataclass(frozen=True)
class Posed:
    """One round in arrays.

    V is a vector P of weights, for the products of features and then for the function values.
    """

    features: Features
    names: tuple[tuple[str, ...], tuple[str, ...]]
    gap_names: tuple[str, ...]
    sizes: tuple[np.ndarray, ...]  # of the features, in means and deviations
    gap_size: float
    conic: Conic  # the instances z of a round
    before: np.ndarray  # (P, z): V before the round is P @ before @ z
    after: np.ndarray
    gained: np.ndarray  # (z,) what the round adds to the sum of a sublinear rate
    alone: Conic  # the instances of a state alone
    state: np.ndarray  # (P, z of a state)
    measure: np.ndarray  # (z of a state,) the controlled measure
    inside: np.ndarray  # (z,) a strictly feasible instance
    generic: np.ndarray  # (P,) the products of its features
    control: float = CONTROLS[0]
    banded: bool = False  # each inequality has few basis vectors
    solver: str = DEFAULT_SOLVER

    def search(self, cost: np.ndarray, inequalities: list[Inequality], scale: np.ndarray | None = None) -> Search:
        """A search with the question's solver."""
        return Search(cost, inequalities, scale, banded=self.banded, solver=self.solver)

    def least_constant(self, inequalities: list[Inequality]) -> Choice:
        """The P and the least further number C for which the inequalities hold."""
        cost = np.append(np.zeros(len(self.before)), 1.0)
        return self.search(cost, inequalities).solve()

    def beside(self, world: PepWorld, state: State, hyper: Hyper, form: Form) -> tuple[Conic, np.ndarray, np.ndarray]:
        """The instances z of another world, the rows (P, z) of V at one of its states, and the row of a form."""
        parts = collect(self.features, state, world, hyper)
        conic, assembler = assemble(world, parts.everything + form)
        return conic, parts.rows(assembler, self.sizes, self.gap_size), assembler.form(form)

    @property
    def long(self) -> bool:
        """Whether solves of the whole round are slow."""
        return len(self.conic.b) >= LONG_ROUND_INEQUALITIES

    @property
    def heights(self) -> int:
        """The number of function values in V."""
        return len(self.gap_names)

    @cached_property
    def to_state(self) -> np.ndarray:
        """The matrix that maps products of features to an instance of a state."""
        return np.linalg.pinv(self.state)

    @cached_property
    def untold(self) -> np.ndarray:
        """(z of a state, k) directions of function values that are no features.

        With groups, V has only their average.
        """
        gram_entries = sum(self.alone.sizes)
        values = self.state[:, gram_entries:]
        free = null_space(values) if values.shape[1] else np.zeros((0, 0))
        return np.vstack([np.zeros((gram_entries, free.shape[1])), free])

    def roomiest_state(self, products: np.ndarray) -> np.ndarray:
        """The state with these products of features whose inequalities have most room."""
        z = self.to_state @ products
        A, free = self.alone.A, self.untold
        if not free.size:
            return z
        rows = np.hstack([A @ free, -np.ones((A.shape[0], 1))])
        largest_violation = np.append(np.zeros(free.shape[1]), 1.0)
        best = linprog(largest_violation, rows, -(A @ z), bounds=(None, None)).x
        return z if best is None else z + free @ best[:-1]

    def _diagonal(self, of_means: bool) -> np.ndarray:
        """(P,) 1 for the squares of the deviations, and of the means if they are wanted."""
        means, deviations = (np.equal(*triangle(len(sizes))) for sizes in self.sizes)
        return np.concatenate([means & of_means, deviations, np.zeros(self.heights)])

    @cached_property
    def squares(self) -> np.ndarray:
        """(z,) the sum of all squared features before a round."""
        return self._diagonal(of_means=True) @ self.before

    @cached_property
    def reference(self) -> np.ndarray:
        """Products of features at a generic state, at which V is 1.  Its deviations are made as large as is safe."""
        deviations = self._diagonal(of_means=False)
        load = self.alone.A @ (self.to_state @ deviations)
        room = -(self.alone.A @ self.roomiest_state(self.generic))
        largest_step = (room[load > 0] / load[load > 0]).min(initial=1.0)
        return self.generic + 0.5 * largest_step * deviations

    def matrices(self, pairs: np.ndarray) -> list[np.ndarray]:
        """Symmetric matrices over the features of means and of deviations."""
        orders = [len(sizes) for sizes in self.sizes]
        ends = np.cumsum([order * (order + 1) // 2 for order in orders])
        return [smat(part, order) for part, order in zip(np.split(pairs, ends), orders, strict=False)]

    def lyapunov(self, P: np.ndarray) -> Lyapunov:
        """V as data, in the problem's units."""
        P_mean, P_dev = (
            weights / (2 - np.eye(len(weights))) / np.outer(sizes, sizes)  # a product stands twice in a matrix
            for weights, sizes in zip(self.matrices(P), self.sizes, strict=True)
        )
        of_gaps = P[len(P) - self.heights :] / self.gap_size
        gaps = dict(zip(self.gap_names, of_gaps.tolist(), strict=True))
        return Lyapunov(self.features, *self.names, P_mean, P_dev, gaps)

    def normalised(self, V: Lyapunov) -> np.ndarray | None:
        """The P of the multiple of V that is 1 at the reference state; None if V has other features."""
        if (V.mean_names, V.dev_names) != self.names or tuple(V.gaps) != self.gap_names:
            return None
        pairs = (
            (matrix * (2 - np.eye(len(sizes))) * np.outer(sizes, sizes))[triangle(len(sizes))]
            for matrix, sizes in zip((V.P_mean, V.P_dev), self.sizes, strict=True)
        )
        P = np.concatenate([*pairs, self.gap_size * np.array([*V.gaps.values()])])
        size = P @ self.reference
        return P / size if size > 0 else None


def features_of(asked: Round) -> Features:
    """All features of a state, before any look ahead."""
    question = asked.question
    method = question.method
    setting = question.setting
    reached = asked.reached
    may_leave_domain = bool(setting.others or (asked.ahead and not setting.functions.takes_L))
    unread = outputs(method, question.hyper, setting, question.steps) if may_leave_domain and asked.ahead else []
    positions = {name: share for name, (share, _) in reached.rest.items() if share or name in method.start}
    return Features(
        fields={name: kind for name, kind in method.kinds.items() if name in reached.heard and name not in unread},
        iterates=dict.fromkeys(method.start, Fraction(1)) | positions,
        evaluated=method.start if setting.width and not may_leave_domain else (),
        limits={name: share for name, (_, share) in reached.rest.items() if share},
        star=setting.n != 1 and setting.zeta2_star is None and bool(setting.width),
        deviations=setting.n != 1,
        values=setting.functions.values,
        groups=tuple(group.n for group in setting.groups),
        mixing="gossip" in check_kinds(method, question.hyper),
        slopes=reached.slopes,
        own=setting.name if setting.others else "",
    )


def named_features(asked: Round, world: PepWorld, state: State) -> Features:
    """The independent features of an arbitrary reached state, with those of the steps ahead."""
    hyper = at_exact(asked.question.hyper, 0)
    features = features_of(asked)
    if asked.ahead:
        features = features.looking_ahead(asked.question.method.step, asked.ahead, state, world, hyper)
    return features.independent(state, world, hyper)


def pose(asked: Round, gain: Gain = lambda *_: Form()) -> Posed:
    """Run a round on symbols, and read the features before and after it.

    ``gain(states, w, h)`` is a measure of the round.
    """
    question = asked.question
    hyper = at_exact(question.hyper, 0)

    alone, state = asked.begin()
    features = named_features(asked, alone, state)
    of_state = collect(features, state, alone, hyper)
    controlled = features.least(state, alone, hyper)
    gap_names = tuple(features.gaps(state, alone, hyper))
    alone_conic, alone_assembler = assemble(alone, of_state.everything + controlled)
    sizes = tuple(np.array([alone.size(v) for v in part]) for part in of_state.vectors)
    L = float(alone.setting.L)

    world, state = asked.begin()
    first = collect(features, state, world, hyper)
    lasts = []  # for each outcome of the coins, with its probability
    gained = Form()
    for probability, states in branches(question.method, question.hyper, world, state, question.steps):
        lasts.append((float(probability), collect(features, states[-1], world, hyper)))
        gained += probability * gain(states, world, hyper)
    conic, assembler = assemble(world, sum((last.everything for _, last in lasts), first.everything + gained))
    before = first.rows(assembler, sizes, L)
    inside = interior_point(world, conic, assembler)
    return Posed(
        features=features,
        names=of_state.names,
        gap_names=gap_names,
        sizes=sizes,
        gap_size=L,
        conic=conic,
        before=before,
        after=sum((probability * last.rows(assembler, sizes, L) for probability, last in lasts), np.zeros(())),
        gained=assembler.form(gained),
        alone=alone_conic,
        state=of_state.rows(alone_assembler, sizes, L),
        measure=alone_assembler.form(controlled) / alone.form_size(controlled),
        inside=inside,
        generic=before @ inside,
        solver=question.solver,
    )
