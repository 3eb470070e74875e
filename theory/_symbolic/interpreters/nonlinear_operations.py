"""Nonlinear operations, such as clipping, in a worst case.

``operate`` answers each call with an unknown vector.  After the run, ``state_operators`` adds the operator's quadratic
inequalities, for every call and every pair of calls.  They are only necessary, so the value is an upper bound.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial

from verify_rates.errors import Nonlinear
from verify_rates.solvers._operators.declaration import Operator, ThroughOperate, of_one_call
from verify_rates.solvers.words import NONLINEAR
from verify_rates.theory._symbolic.interpreters.operator_calls import OperatorCalls, Unknown, for_proofs
from verify_rates.theory._symbolic.interpreters.oracles import Oracles
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, unshared

BY_INEQUALITIES = "nonlinear operations enter through inequalities that are only necessary"


@dataclass
class Operating(Oracles, ThroughOperate):
    """The functions of a worst case, and its nonlinear words."""

    operator_calls: OperatorCalls = field(default_factory=OperatorCalls, kw_only=True)
    _operated: int = field(default=0, kw_only=True)

    @property
    def takes_operators(self) -> bool:
        """Whether the world holds a whole run, as means and deviations of workers that are alike."""
        return False

    def operate(self, v: Vec, name: str, more: Sequence[Vec], numbers: Sequence[object]) -> Vec:
        if not self.takes_operators or self.setting.blocks > 1:
            self.refuse(name, NONLINEAR, Nonlinear)
        operator, inner, outer = for_proofs(name, numbers, [v, *more], self.setting)
        if not outer:
            return 0 * v
        self.plain = False
        self._operated += 1
        vectors = [unshared(v) / inner, *map(unshared, more)]
        constants = [one.constant for one in of_one_call(operator, len(vectors))]
        unit = math.sqrt(max(constants, default=0)) or self.size(vectors[0]) or 1.0
        unknown = partial(self.result_of, operator, unit)
        u = self.operator_calls.result(unknown, self._operated, operator, vectors, v.shared) * outer
        return Vec(u.mean, u.dev, v.shared)

    def result_of(self, operator: Operator, unit: float, wanted: Unknown) -> Vec:
        """A new unknown for an operator."""
        if wanted.is_draw:
            self.refuse(operator.name, "what it draws is read only in expectation; rate and simulate take it")
        return self.basis(unit, shared=False, dev=not wanted.common)

    def state_operators(self) -> None:
        """State the inequalities of all calls."""
        for name, constant, terms in self.operator_calls.inequalities(math.inf):
            left_side = sum((self.inner(u, v) * c for c, u, v in terms), Form(constant))
            self.constrain(" ".join(map(str, name)), -left_side)
        if self._operated:
            self.relaxed = BY_INEQUALITIES
