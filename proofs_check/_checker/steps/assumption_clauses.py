"""The clauses of a certificate's sentence: those of its problem, and those that the calls of its scripts rest on.

A field that is null assumes nothing, but a call may.  A noisy gradient has the mean 0 and is independent of the other
workers' even if no variance is stated, since ``script_interpreter.py`` treats it so.  ``clauses.py`` has the words.

Once a proof is accepted, :func:`needed_by_proof` leaves out the bounds on gradients that none of its conditions used.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.formulas import bracketed
from verify_rates.proofs_check._checker.algebra.vectors import OWN
from verify_rates.proofs_check._checker.clauses import CLAUSES, DUAL_NORMS, MEANINGS, PARTS, Clause
from verify_rates.proofs_check._checker.steps.builtin_operators import QUOTIENTS
from verify_rates.proofs_check._checker.steps.operators import is_local, name_of
from verify_rates.proofs_check._checker.steps.problem import ERRORS, GROWTH_OF, SMOOTH, Problem, UsedClause
from verify_rates.proofs_check._checker.steps.scripts import COMPRESSIONS, MIXINGS, SAMPLES

OF_COMPRESSORS = ("delta", "Delta2", "omega")
NOISY = ("grad", "same_grad")
OF_CONDITIONS_ALONE = ("zeta2_sup", "zeta2_star", "G2", "pl")  # unless it is 0, nothing else rests on such a constant
AT_FIRST_POINT = "zeta2_sup at x_0"


class Assumed(NamedTuple):
    """One clause of a sentence.

    Attributes
    ----------
    name : of its row in ``clauses.py``, with "_down" for the server's compressor, or "functions".
    template : the text with @ in the place of its constant.
    formulas : the value of its constant, as the certificate writes it.  A spectrum has two, and so has a growing bound.
    """

    name: str
    template: str
    formulas: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        """The clause with its constant.  That stands in brackets where it is a factor."""
        if self.name.startswith("growing "):
            constant, growth = self.formulas
            return self.template.replace("@", constant, 1).replace("@", bracketed(growth))
        is_factor = self.name not in (*ERRORS, "mixing", "weight_range")
        return self.template.replace("@", ", ".join(map(bracketed, self.formulas) if is_factor else self.formulas))


def _clause(name: str, *formulas: object, row: str = "", **parts: str | Clause) -> Assumed:
    """The row of this name, or another ``row`` that words the same constant, with its formulas and parts."""
    clause = (CLAUSES | MEANINGS)[row or name].filled(**parts)
    return Assumed(name, clause.text, tuple(map(str, formulas)))


def assumed_in(problem: Problem) -> list[Assumed]:
    """The workers with their functions, and then each further assumption."""
    groups = (_of_functions, _of_compressors, _of_draws, _of_gradients, _of_mixing, _of_delays, _of_operators)
    return [clause for group in groups for clause in group(problem)] + list(_whole_numbers(problem))


def needed_by_proof(problem: Problem, in_bound: Collection[str]) -> list[Assumed]:
    """The clauses of an accepted proof, each as weak as its conditions allow.  Those ``in_bound`` define its letters.

    A constant that is 0 stays, since it removes unknowns from the runs.
    """
    used = {use.clause for use in problem.used}
    needed = []
    for clause in assumed_in(problem):
        if _is_about_no_call(problem, clause.name) and clause.name not in (*used, *in_bound):
            continue
        may_be_weakened = clause.name in OF_CONDITIONS_ALONE and problem.constants[clause.name] != 0
        if may_be_weakened and clause.name not in (*used, *in_bound):
            continue
        is_used_elsewhere = UsedClause(clause.name, at_first_point=False) in problem.used
        is_only_at_start = clause.name == "zeta2_sup" and not is_used_elsewhere
        if may_be_weakened and is_only_at_start:
            needed.append(_clause(clause.name, *clause.formulas, row=AT_FIRST_POINT))
        else:
            needed.append(clause)
    return needed


def _is_about_no_call(problem: Problem, name: str) -> bool:
    """A script also has no call for an exact compressor, or for a matrix with one eigenvalue.  Those clauses stay."""
    if name in (*OF_COMPRESSORS, "one compressor"):
        constants = problem.constants
        is_exact = constants.get("delta") == 1 or 0 in (constants.get("omega"), constants.get("Delta2"))
        return not (is_exact or problem.downlink) and problem.words.isdisjoint(COMPRESSIONS)
    if name in ("mixing", "gossip") and problem.mixing:
        least, most = problem.mixing
        return least != most and problem.words.isdisjoint(MIXINGS)
    return False


def in_one_phrase(clauses: Sequence[str]) -> str:
    """The texts of a problem's clauses, as the end of a sentence."""
    workers, *further = clauses
    return f"{workers}, where {'; '.join(further)}" if further else workers


def _stated(problem: Problem, name: str, row: str = "", **parts: str | Clause) -> Iterator[Assumed]:
    """The clause of a constant, if the problem has that constant."""
    if name in problem.constants:
        yield _clause(name, problem.written[name], row=row, **parts)


def _maybe_growing(problem: Problem, name: str) -> Iterator[Assumed]:
    """A bound that grows has another name.  So a condition that assumes the constant bound is refused."""
    if GROWTH_OF[name] in problem.constants:
        yield _clause(f"growing {name}", problem.written[name], problem.written[GROWTH_OF[name]], growth="@")
    else:
        yield from _stated(problem, name)


def _with_any_coins(problem: Problem) -> str:
    """What is assumed along runs must cover all outcomes.  In a theorem, the probability of one may reach 0."""
    return PARTS["with any coins"].text if problem.has_coins and problem.in_letters else ""


# --- the functions ---------------------------------------------------------------------------------------------------


def _workers(problem: Problem) -> str:
    """Their number, the class of their functions, and the further terms of a sum."""
    n, mu = problem.written["n"], problem.written["mu"]
    workers = {"1": "one worker", "any": "any number of workers"}.get(str(n), f"{bracketed(n)} workers")
    own, *others = map(str, problem.classes)
    if problem.in_letters:
        convexity = "convex" if mu == "0" else f"{bracketed(mu)}-strongly convex"
        own = f"L-smooth {convexity if problem.convex else 'nonconvex'}"
    text = f"{workers} with {own} functions"
    if problem.takes_subgradients:
        text += " that have a subgradient everywhere"
    for other, is_own in zip(others, problem.of_each_worker[1:], strict=True):
        text += f", plus {'each worker its own' if is_own else 'a shared'} {other} function"
    return text


def _of_functions(problem: Problem) -> Iterator[Assumed]:
    """The class, what x* is, and the further assumptions on the shape of the functions."""
    yield Assumed("functions", _workers(problem))
    if problem.weight_range:
        yield _clause("weight_range", *cast(list, problem.written["weight_range"]))
    own = problem.classes[OWN]
    if len(problem.objective) < len(problem.classes):
        numbers = " and ".join(str(k + 1) for k in problem.objective)
        yield _clause("minimiser", terms=f"only function {numbers}")
    elif len(problem.classes) > 1:
        yield _clause("minimiser", terms="all functions")
    elif own.name not in SMOOTH:
        yield _clause("minimiser", terms="the functions")
    if own.of_minimiser:
        have_one_minimiser = problem.n == 1 or problem.shares_gradients
        yield _clause("class at x*" if have_one_minimiser else "own minimisers")
    if problem.takes_subgradients:
        yield _clause("one subgradient")
    if problem.reads_minimiser and any(one.has_corners for one in problem.classes):
        yield _clause("asks at x*")
    yield from _stated(problem, "pl")
    if problem.operators.norm:
        name, rows = problem.operators.norm
        clause = _clause("norm", norm=name, dual=DUAL_NORMS[name])
        text = clause.template.replace(" L ", f" {bracketed(problem.written['L'])} ")
        yield clause._replace(template=text if name == "max" else f"{text}, as matrices with {rows} rows")


def _of_gradients(problem: Problem) -> Iterator[Assumed]:
    """The bounds on their size and on their heterogeneity."""
    where = PARTS["where runs ask"].text
    if problem.states_conditions:  # a script asks for the gradient where such a step reads a value
        where += PARTS["in conditions"].text
    yield from _stated(problem, "G2", where=where + _with_any_coins(problem))
    yield from _maybe_growing(problem, "zeta2_sup")
    gradient, which = "grad f_i(x*)", ""
    if len(problem.classes) > 1:
        gradient = "grad F_i(x*)"
        which = " for the sum F_i of all terms of the objective at worker i"
    if any(problem.classes[k].has_corners for k in problem.objective):
        which += PARTS["at corners"].text
    yield from _stated(problem, "zeta2_star", gradient=gradient, which=which)


# --- compressors and draws -------------------------------------------------------------------------------------------


def _of_one_compressor(problem: Problem, written: dict[str, object]) -> Iterator[Assumed]:
    """Its constants.  The error of a biased one is taken to know no draw that its argument does not know."""
    names = [name for name in OF_COMPRESSORS if written.get(name) is not None]
    for name in names:
        yield _clause(name, written[name])
    if len(names) > 1:
        yield _clause("one compressor", all="both" if len(names) == 2 else "all")
    has_draws = _workers_draw(problem) or not problem.words.isdisjoint(SAMPLES)
    is_called = not problem.words.isdisjoint(COMPRESSIONS)
    if is_called and "omega" not in names and (has_draws or not names):
        yield _clause("compression")


def _of_compressors(problem: Problem) -> Iterator[Assumed]:
    """The compressors of both links, and the masks."""
    is_unused = problem.downlink and "compress" not in problem.words
    for clause in _of_one_compressor(problem, problem.written):
        if not (is_unused and clause.name == "compression"):
            yield clause
    if problem.downlink:
        yield _clause("downlink")
        for clause in _of_one_compressor(problem, cast(dict, problem.written["downlink"])):
            text = clause.template.replace("C(v)", "C_down(v)").replace("C is", "C_down is")
            yield clause._replace(name=f"{clause.name}_down", template=text)
    yield from _stated(problem, "mask")


def _workers_draw(problem: Problem) -> bool:
    """Whether a call may draw something that is not 0: noise, the error of an unbiased compressor, or a result."""
    may_grow = "noise_growth" in problem.constants or "expected_smoothness" in problem.constants
    is_exact = problem.constants.get("sigma2") == 0 and not may_grow
    has_noise = not (is_exact or problem.words.isdisjoint(NOISY))
    is_unbiased = any(link.get("omega") for link in (problem.constants, problem.downlink or {}))
    operator_draws = any(problem.operators.draws(spec) for spec in problem.specs)
    return has_noise or is_unbiased or operator_draws


def _of_draws(problem: Problem) -> Iterator[Assumed]:
    """The noise, the independence of the workers, coins and samples, and what a step leaves open."""
    if "expected_smoothness" in problem.constants:  # sigma2 alone is no bound, so what assumes that clause is refused
        growth = bracketed(problem.written["expected_smoothness"])
        yield _clause("expected_smoothness", problem.written["sigma2"], growth=growth)
    else:
        yield from _maybe_growing(problem, "sigma2")
    if "sigma2" not in problem.constants and not problem.words.isdisjoint(NOISY):
        yield _clause("unbiased noise")
    yield from _stated(problem, "L_sample", row="convex samples" if problem.convex else "")
    if _workers_draw(problem):
        yield _clause("independence", draws="all other random draws" if "mask" in problem.constants else "random draws")
    if problem.has_coins:
        yield _clause("coins")
    if problem.has_choices:
        yield _clause("any coins")
    yield from _stated(problem, "sampled", seen="")
    if not problem.sampled and not problem.words.isdisjoint(SAMPLES):
        yield _clause("own coins")
    if problem.states_conditions:
        yield _clause("stated conditions", coins=_with_any_coins(problem))


# --- the network -----------------------------------------------------------------------------------------------------


def _of_mixing(problem: Problem) -> Iterator[Assumed]:
    """The matrices of gossip.  A call assumes that they keep the mean, even if no spectrum is stated."""
    yield from _of_directed_graph(problem)
    if problem.mixing:
        kind = "one matrix" if problem.one_matrix else "own matrices" if problem.consensus else "any matrices"
        yield _clause("mixing", *cast(list, problem.written["mixing"]), matrices=PARTS[kind])
    elif problem.consensus:
        yield _clause("doubly stochastic")
    if problem.consensus:
        share, _ = cast(list, problem.written["consensus"])
        product = PARTS["product of a round"].filled(steps=problem.steps)
        yield _clause("consensus", share, matrix=PARTS["matrix of a step"] if problem.steps == "1" else product)
    if problem.mixing or not problem.words.isdisjoint(MIXINGS):
        fixed = ", and is the same in all steps" if problem.one_matrix else ""
        yield _clause("gossip", fixed="" if problem.consensus else f"{fixed}, and depends on no draw")


def _of_directed_graph(problem: Problem) -> Iterator[Assumed]:
    """The gains and the Perron vectors.  The fading sums begin at 0 only in the usual first state."""
    fade = problem.written.get("fade")
    weight = f"{bracketed(fade)}^-j " if fade else ""
    graph = problem.directed
    for word, (gain, variance) in graph.matrices.items():
        yield _clause(word, gain=str(gain), variance=str(variance))
    if graph.overlap:
        yield _clause("overlap", low=str(graph.overlap[0]), high=str(graph.overlap[1]))
    if graph.matrices:
        yield _clause("gains", weight=weight)
        yield _clause("usual start")
    yield from _stated(problem, "gain", weight=weight)
    if "push_sum" in problem.words:
        yield _clause("push_sum")


def _of_delays(problem: Problem) -> Iterator[Assumed]:
    """How late a message is, and how old a model."""
    yield from _stated(problem, "stale", tau="@")
    if problem.any_delays and problem.tau:
        yield _clause("delays", problem.written["tau"], tau="@")
    else:
        yield from _stated(problem, "tau")


def _of_operators(problem: Problem) -> Iterator[Assumed]:
    """The dimension, the operators that are called, and those whose inequalities are taken on trust."""
    operators = problem.operators
    if operators.d:
        yield _clause("dimension", "d" if operators.letter == "d" else operators.d)
    if problem.specs:
        yield _clause("operators", names=", ".join(map(name_of, problem.specs)))
    if ("share",) in problem.specs:
        yield _clause("shares")
    if problem.squares:
        yield _clause("squares", places=" or ".join(f"{a} and {z}" for a, z in problem.squares))
        if not problem.directed.matrices:  # which have this clause too
            yield _clause("usual start")  # of the momenta, the clock and the reserve
    elif any(name in QUOTIENTS for name, *_ in problem.specs):
        yield _clause("any quotients")
    for spec, known in operators.declared.items():
        yield _clause("declared", operator=name_of(spec))
        if is_local(known):
            yield _clause("local operator", operator=name_of(spec))


def _whole_numbers(problem: Problem) -> Iterator[Assumed]:
    """A formula for a count stands for its whole values.  That of "n workers" needs no clause."""
    for name in ("n", "sampled", "tau", "stale"):
        text = str(problem.written.get(name) or 0)
        is_evident = text.isdecimal() or (name == "n" and text in ("n", "any"))
        if not is_evident:
            yield _clause("whole", text)
