"""Limits on a method's own weights, such as eta <= delta/8, where no short step closes the sum of the lemmas.

A *tie* is a product of powers of 1/2 and of the problem's shares: delta, 1/(1 + omega) or 1 - s.  The strictest ties
are tried first.  If a candidate has a proof with these, each power is lowered as far as that candidate allows.
"""

import math
from bisect import bisect_left
from collections.abc import Mapping, Sequence

from verify_rates.theory._lyapunov.lemmas.data import Statement
from verify_rates.theory._lyapunov.lemmas.draft import drafts
from verify_rates.theory._lyapunov.lemmas.letters import Letters, letters_of
from verify_rates.theory._lyapunov.lemmas.scalars import ONE, SHARES, NoLemmas, Scalar, variable

MOST_HALVINGS = 10
HIGHEST_POWER = 2  # of a share


def with_ties(fields: Statement, weights: Sequence[str], constants: Sequence[str]) -> Statement:
    """The statement in which the weights are limited by the constants, as little as a proof needs.  Else NoLemmas."""
    letters = Letters(letters_of(fields))
    shares = [variable(k) for k, letter in zip(SHARES, letters.letters, strict=False) if letter.name in constants]
    strictest = dict.fromkeys(shares, HIGHEST_POWER) | {ONE / 2: MOST_HALVINGS}

    def limited(ties: Mapping[str, Mapping[Scalar, int]]) -> Statement:
        parameters = list(fields["parameters"])
        for k, parameter in enumerate(parameters):
            high = math.prod((factor**power for factor, power in ties.get(parameter["name"], {}).items()), start=ONE)
            if high != ONE:
                parameters[k] = {**parameter, "highs": [("<=", letters.formula(high))]}
        return {**fields, "parameters": parameters}

    def has_proof(ties: Mapping[str, Mapping[Scalar, int]]) -> bool:
        try:
            return any(drafts(limited(ties), only=candidate))
        except NoLemmas:
            return False

    ties = dict.fromkeys(weights, strictest)
    candidate = next(drafts(limited(ties))).candidate
    for name in weights:
        for factor, power in strictest.items():
            options = [ties | {name: ties[name] | {factor: lower}} for lower in range(power + 1)]
            ties = options[bisect_left(options, True, hi=power, key=has_proof)]
    return limited(ties)
