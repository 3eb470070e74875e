"""The conditions of gossip.  Calls k and l apply a mixing matrix W to the deviations u and v of their arguments.

A *deviation* is a worker's vector less the mean over the workers, which W keeps.  A proof may add multiples of

    gossip      <W v - low v, W v - high v> <= 0       W is symmetric, with eigenvalues in [low, high]
    symmetry    <W u, v> = <u, W v>                    both calls have one matrix
    norm        |W v|^2 <= |v|^2                       for matrices that change
    window      |P v|^2 <= (1 - p) |v|^2               P is the product of a round's matrices
    directed    |U d|^2 <= var(u) |d|^2, and others    on a directed graph; ``steps/directed_graphs.py`` lists them

For low = -1/2 and high = 1/2, "gossip" says |W v| <= |v|/2.  With one matrix it holds for all combinations of the
arguments; that is "sector", whose multipliers form a semidefinite matrix.  So do those of "norm" and "window".

W does not depend on the draws of its round.  So it maps the part of a vector that belongs to one draw to the same part
of the result.  These parts form a *block*, and each condition holds in every single block b.
"""

from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra.vectors import DEVIATION, Form, Number, Vector, added
from verify_rates.proofs_check._checker.conditions.declaration import (
    BLOCK,
    NUMBER,
    Fact,
    Hypothesis,
    Product,
    Row,
    call_of,
    condition,
    fact_of,
)
from verify_rates.proofs_check._checker.steps.directed_graphs import DIRECTED_WORDS
from verify_rates.proofs_check._checker.steps.script_interpreter import Running
from verify_rates.proofs_check._checker.steps.scripts import MIXINGS

GOSSIP = call_of(*MIXINGS)


def _have_one_matrix(row: Row) -> bool:
    """All steps have one matrix.  Or each step has its own, and both calls lie in one step."""
    problem, matrix_of = row.run.problem, row.run.matrix_of
    first, second = row.calls
    return bool(problem.one_matrix or problem.consensus) and matrix_of[first] == matrix_of[second]


def _lie_in_one_round(row: Row) -> bool:
    first, second = row.calls
    return row.run.closed[first].round == row.run.closed[second].round


ONE_MATRIX = Hypothesis(_have_one_matrix, "the matrix may change from call to call")
IS_SYMMETRIC = Hypothesis(lambda row: row.run.problem.mixing, "the matrix need not be symmetric")
HAS_NORM_1 = Hypothesis(
    lambda row: all(-1 <= end <= 1 for end in row.run.problem.mixing or ()),
    "a matrix of this spectrum may enlarge a vector",
)
ARE_UNMIXED = Hypothesis(
    lambda row: row.run.closed.keys() >= set(row.calls), "a window needs vectors that no matrix has touched"
)
IN_ONE_ROUND = Hypothesis(_lie_in_one_round, "a window lies in one round")
IS_STATED = Hypothesis(
    lambda row: row.numbers[1] in row.run.directed[row.calls[0]].bounds, "there is no such condition 'directed' here"
)


def _of_deviations(factor: Number, u: Vector, v: Vector, block: int) -> Product:
    return Product(factor, u, v, (DEVIATION,), block)


def _between_ends(run: Running, first: int, second: int, block: int) -> Fact:
    """<W u - low u, W v - high v>.  It is at most 0 for u = v, if W is symmetric with eigenvalues in [low, high]."""
    low, high = cast("list[Fraction]", run.problem.mixing)
    _, u, Wu = run.calls[first]
    _, v, Wv = run.calls[second]
    above_low = added((1, Wu), (-low, u))
    below_high = added((1, Wv), (-high, v))
    return Fact([_of_deviations(1, above_low, below_high, block)])


@condition("gossip", GOSSIP, BLOCK, assumes=["mixing"])
def gossip(run: Running, k: int, block: int) -> Fact:
    """<W v - low v, W v - high v> <= 0."""
    return _between_ends(run, k, k, block)


@condition(
    "sector",
    GOSSIP,
    GOSSIP,
    BLOCK,
    needs=[ONE_MATRIX],
    assumes=["mixing"],
    matrix=lambda row: ("sector", row.run.matrix_of[row.calls[0]], row.numbers[2]),
)
def sector(run: Running, first: int, second: int, block: int) -> Fact:
    """<W u - low u, W v - high v>.  One matrix is linear, so "gossip" holds for every combination of its arguments."""
    return _between_ends(run, first, second, block)


@condition("symmetry", GOSSIP, GOSSIP, BLOCK, needs=[ONE_MATRIX, IS_SYMMETRIC], assumes=["mixing"], is_equation=True)
def symmetry(run: Running, first: int, second: int, block: int) -> Fact:
    """<W u, v> = <u, W v>."""
    _, u, Wu = run.calls[first]
    _, v, Wv = run.calls[second]
    return Fact([_of_deviations(1, Wu, v, block), _of_deviations(-1, u, Wv, block)])


@condition(
    "norm",
    GOSSIP,
    GOSSIP,
    BLOCK,
    needs=[HAS_NORM_1, ONE_MATRIX],
    assumes=["consensus", "mixing or doubly stochastic"],
    matrix=lambda row: ("norm", row.run.matrix_of[row.calls[0]], row.numbers[2]),
)
def norm(run: Running, first: int, second: int, block: int) -> Fact:
    """<W u, W v> - <u, v>, which is at most 0 for u = v since W enlarges no vector."""
    _, u, Wu = run.calls[first]
    _, v, Wv = run.calls[second]
    return Fact([_of_deviations(1, Wu, Wv, block), _of_deviations(-1, u, v, block)])


@condition(
    "window",
    GOSSIP,
    GOSSIP,
    BLOCK,
    needs=[ARE_UNMIXED, IN_ONE_ROUND],
    assumes=["consensus"],
    matrix=lambda row: ("window", row.run.closed[row.calls[0]].round, row.numbers[2]),
)
def window(run: Running, first: int, second: int, block: int) -> Fact:
    """<P u, P v> - (1 - p) <u, v>, which is at most 0 for u = v.

    P is the product of all matrices of a round, and p the constant "consensus".  The vectors u and v are known before
    the first of these matrices is drawn.
    """
    u, Pu = run.calls[first].argument, run.closed[first].image
    v, Pv = run.calls[second].argument, run.closed[second].image
    left = 1 - cast(Fraction, run.problem.consensus)
    return Fact([_of_deviations(1, Pu, Pv, block), _of_deviations(-left, u, v, block)])


@condition("directed", call_of(*DIRECTED_WORDS), NUMBER, needs=[IS_STATED], assumes=["gains"])
def directed(run: Running, k: int, number: int) -> Fact:
    """One of the inequalities of a call on a directed graph that hold in every round."""
    return fact_of(Form([], run.directed[k].bounds[number]), {})
