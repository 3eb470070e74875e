"""Find the squares that have the factor 0 in every proof, so that the search can leave them out.

A positive semidefinite matrix with a 0 on its diagonal has only zeros in that row.  So b <x, g> + c |g|^2 can be
semidefinite only if b = 0 exactly, which a solver in doubles does not achieve.  Such an unknown x is *flat*.

At a step size on the border, such as 1/L for functions of quadratic growth, every proof has a square with the factor 0.
No point then lies strictly inside the cones, and rounding breaks the proof.  A linear program over the multipliers and
the diagonals finds such squares (facial reduction; Permenter and Parrilo 2018).  ``with_forced_flats`` solves it, and
marks their unknowns as flat.  ``rate_program.py`` then searches again, with exact equations for their products.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from fractions import Fraction

from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._sdp.interior_choice import forced_to_zero
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec


def with_forced_flats(
    inequalities: Sequence[RateInequality], equations: Sequence[Mapping[int, Fraction]]
) -> list[RateInequality] | None:
    """The inequalities with more flat directions.  None if there are no more, or if the measure has the weight 0.

    The equations run over the weights of the forms, of which the measure's is the last, and then all multipliers.
    """
    first = forms = len(inequalities[0].forms)
    signed: list[Mapping[int, Fraction]] = [{forms - 1: ONE}]
    squares = []
    owners: list[tuple[int, Vec]] = []
    for number, inequality in enumerate(inequalities):
        entries = [*range(forms), *range(first, first + len(inequality.conditions))]
        signed += [{first + k: ONE} for k, condition in enumerate(inequality.conditions) if condition.signed]
        for unknown, square in inequality.squares():
            squares.append({entries[row]: c for row, c in square.items()})
            owners.append((number, unknown))
        first += len(inequality.conditions)
    are_zero = forced_to_zero([*signed, *squares], equations, first + 1)
    flats = [owner for owner, is_zero in zip(owners, are_zero[len(signed) :], strict=True) if is_zero]
    if are_zero[0] or not flats:
        return None
    return [
        replace(inequality, flats=[*inequality.flats, *(unknown for owner, unknown in flats if owner == number)])
        for number, inequality in enumerate(inequalities)
    ]
