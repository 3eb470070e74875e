"""The proof of a rate for fixed parameter values, as the page has it: V, and constants that give the theorem.

The page states that the Lyapunov function has ``V_0 <= A D + B`` for the initial error D, that ``E V+ <= q V + C`` in
each round, and that the measure is at most ``V + S``.  These right sides are the *costs*.  They give

    E measure after k rounds <= q^k (A D + B) + C/(1 - q) + S.

So q = 0.9, C = 0.02 and S = 0 give the floor 0.2.  ``bound_from`` also treats a mean, a lag and a second function.

``proof_at_numbers`` adds up the costs from the multipliers (``costs_of``), and rounds them up to the fewest digits from
which the printed theorem still follows (``printed_costs``).  ``with_short_weights`` gives V the fewest digits with
which its inequalities still hold in fractions.
"""

import itertools
import math
from collections.abc import Iterable
from dataclasses import replace
from decimal import ROUND_CEILING
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.long_rounds.long_program import LongProof
from verify_rates.theory._lyapunov.proof.rate_program import Proof, Take
from verify_rates.theory._lyapunov.proof_text.lemmas import lemmas_of
from verify_rates.theory._lyapunov.proof_text.lyapunov import MOST_ROWS, Lyapunov
from verify_rates.theory._symbolic.scripts.random_round import Condition, Letter, Name
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, echelon
from verify_rates.theory._typeset import page
from verify_rates.theory._typeset.numbers import DIGITS, MAX_DECIMAL_DIGITS, exactly, rounded
from verify_rates.theory._typeset.setting import Setting
from verify_rates.theory._typeset.sums import times
from verify_rates.theory._typeset.text import Block, Environment
from verify_rates.theory._typeset.theorems import Bound

EXACT_DIGITS = (3, 6, 8, 10, 11, 12, 14)  # that are tried for the weights
MOST_WEIGHTS = 150  # that are written out
LEAST_ROOM = 4  # rows that V may take, however long the rule is


class Cost(NamedTuple):
    """The right side of an inequality: a multiple of D, and what the other constants add."""

    of_start: Fraction = ZERO
    rest: Fraction = ZERO


class Costs(NamedTuple):
    """Of the inequality between V and the measure, and of each function's start and descent."""

    above: Cost
    starts: list[Cost]
    descents: list[Cost]

    def rounded_up(self, digits: int) -> Costs:
        """With so many digits."""

        def up(cost: Cost) -> Cost:
            return Cost(*(rounded(number, digits, ROUND_CEILING) for number in cost))

        return Costs(up(self.above), list(map(up, self.starts)), list(map(up, self.descents)))


def costs_of(proof: Proof) -> Costs:
    """What the multipliers of a proof charge."""
    program, count = proof.program, len(proof.weights)

    def cost(conditions: Iterable[Condition], multipliers: dict[Name, Fraction]) -> Cost:
        charges = [(one.letter, multipliers[one.name] * one.size) for one in conditions if one.letter]
        of_start = sum((c for letter, c in charges if letter is Letter.D), ZERO)
        return Cost(
            of_start, sum((c * program.letters[letter] for letter, c in charges if letter is not Letter.D), ZERO)
        )

    if not isinstance(proof, LongProof):
        above, *others = map(cost, (one.conditions for one in program.inequalities), proof.multipliers)
        return Costs(above, others[:count], others[count : 2 * count])  # all choices of an adversary cost the same
    above, *others = map(cost, (posed.table.conditions for posed in proof.program.posed), proof.multipliers)
    links = list(zip(proof.program.posed[1 + count :], others[count:], strict=True))
    length = len(links) // count
    chains = [links[first : first + length] for first in range(0, len(links), length)]
    in_floor = [sum((posed.in_floor * link.rest for posed, link in chain), ZERO) for chain in chains]
    descents = [Cost(rest=total / chain[0][0].in_floor) for total, chain in zip(in_floor, chains, strict=True)]
    return Costs(above, others[:count], descents)


def bound_from(proof: Proof, costs: Costs) -> tuple[Fraction, Fraction, Fraction]:
    """The constant, the offset and the floor that the last lines of the page derive."""
    constant, offset = (sum(parts, ZERO) for parts in zip(*costs.starts, strict=True))
    first, *second = (descent.rest for descent in costs.descents)
    if proof.program.shape.take is not Take.LAST:
        return constant, offset + costs.above.rest, first + (1 - proof.factor) * costs.above.rest
    q, *faster = proof.program.shape.factors
    level = first / (1 - q)
    for r, cost in zip(faster, second, strict=True):
        level = (cost + (q - r) * level) / (1 - r)
    lead = q**-proof.program.first_round
    return lead * constant, lead * offset, level + costs.above.rest


def printed_costs(proof: Proof, stated: Bound) -> Costs:
    """With the fewest digits from which the numbers of the theorem follow."""
    exact = costs_of(proof)
    constant, offset, floor = bound_from(proof, exact)
    if (constant * proof.program.letters[Letter.D] + offset, floor) == (proof.start, proof.floor):
        for costs in (*map(exact.rounded_up, range(DIGITS, MAX_DECIMAL_DIGITS + 1)), exact):
            constant, offset, floor = bound_from(proof, costs)
            beyond = max(offset - Fraction(stated.offset), ZERO)  # a tiny offset is counted in the floor
            if constant <= stated.constant and floor + beyond <= stated.floor:
                return costs
    raise Unsupported("a proof of this rate on one page; its certificate proves it")


def proof_at_numbers(setting: Setting, proof: Proof, stated: Bound, one_page: bool) -> Environment:
    """The proof of the theorem that states these numbers.  With ``one_page``, a long V stays in the certificate."""
    program, costs = proof.program, printed_costs(proof, stated)
    if program.shape.is_weighted and stated.factor != proof.factor:
        raise Unsupported("a written proof for weights with so many digits; its certificate proves it")
    letter = page.size_of_start(setting.statement)

    def text(cost: Cost) -> str:
        terms = [times(exactly(cost.of_start), letter)] * bool(cost.of_start) + [exactly(cost.rest)] * bool(cost.rest)
        return " + ".join(terms)

    starts = [text(cost) or "0" for cost in costs.starts]
    q, *faster = map(exactly, program.shape.factors)
    descent = page.Descent(
        start=starts[0],
        cost=text(costs.descents[0]),
        factor=q if program.shape.take is Take.LAST or program.shape.is_weighted else "",
        slack=text(costs.above),
        lag=program.shape.lag,
        first=program.round.first_rounds,
        faster=page.Faster(faster[0], starts[1], text(costs.descents[1])) if faster else None,
    )
    lemmas = lemmas_of(program.round, program.shape)
    return page.proof(setting, [*lemmas, *_definition(setting, proof, one_page)], descent)


def _definition(setting: Setting, proof: Proof, one_page: bool) -> list[Block]:
    short = with_short_weights(proof) if sum(map(len, proof.weights)) <= MOST_WEIGHTS else None
    texts = [list(map(exactly, function)) for function in (short or proof).weights]
    lyapunov = Lyapunov(setting, proof.program.round, proof.program.pairs, texts)
    most_rows = max(lyapunov.room, LEAST_ROOM) if one_page else MOST_ROWS
    return (lyapunov.whole(most_rows=most_rows) if short else []) or lyapunov.outline()


def _largest(proof: Proof) -> Fraction:
    return max(abs(weight) for function in proof.weights for weight in function) or ONE


def with_short_weights(proof: Proof) -> Proof | None:
    """The same bound from decimals, in fractions.  They end at one place, or else each has as many digits."""
    for digits in EXACT_DIGITS:
        last_place = Fraction(10) ** (math.floor(math.log10(_largest(proof))) + 1 - digits)
        at_one_place = [[round(c / last_place) * last_place for c in function] for function in proof.weights]
        each_alone = [[rounded(c, digits) for c in function] for function in proof.weights]
        for weights in (at_one_place, each_alone):
            short = _with_cancelling_values(replace(proof, weights=weights))
            if short.holds:
                return short
    return None


def _with_cancelling_values(proof: Proof) -> Proof:
    """The largest multipliers that charge nothing make up for a change of the weights.  A long proof does so itself."""
    if isinstance(proof, LongProof):
        return proof
    of_forms = [*itertools.chain(*proof.weights), ONE]
    multipliers = []
    for inequality, named in zip(proof.program.inequalities, proof.multipliers, strict=True):
        numbers = [*of_forms, *named.values()]
        rows = [row for row, one in enumerate(inequality.conditions, len(of_forms)) if not one.letter]
        rows.sort(key=lambda row: -abs(numbers[row]))
        left_over = len(rows)
        system = []
        for equation in inequality.equations:
            entries = {k: equation.get(row, ZERO) for k, row in enumerate(rows)}
            entries[left_over] = sum((c * numbers[row] for row, c in equation.items()), ZERO)
            system.append({k: c for k, c in entries.items() if c})
        for pivot, reduced in echelon(system).items():
            if pivot != left_over:
                numbers[rows[pivot]] -= reduced.get(left_over, ZERO)
        multipliers.append(dict(zip(named, numbers[len(of_forms) :], strict=True)))
    return replace(proof, multipliers=multipliers)
