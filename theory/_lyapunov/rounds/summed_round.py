"""The one script that stands for a round of H steps, so that a proof does not grow with H.

The method's step must read t only in the test (t + 1) % H == 0.  It then has two *paths*, whatever H is: that of a
local step, and that of the last step.  A path is a graph of the operations, with that test decided.  For local SGD,

    local step  x - gamma G,      last step  mean(x - gamma G),      whole round  mean(x - gamma H local_grad),

where local_grad is the mean of the H gradients.  ``local_steps.py`` bounds how far from x these are taken.

``summed_question`` makes the round count as one step.  ``two_paths`` traces both paths at H = 2, and refuses any other
use of t.  ``summed_script`` joins their *scripts* (``round_scripts.py``) into one.
``inside_script`` gives the state at a random step of the round, for a bound on the mean over all steps.
"""

from collections.abc import Sequence
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.declarations import WORDS
from verify_rates.solvers._tracing.graph import NUMBER, SMOOTH, TIME, Graph, Path
from verify_rates.theory._lyapunov.rounds.combinations import RateKind, in_line, require_covered, require_words
from verify_rates.theory._lyapunov.rounds.local_steps import InTheWay, LocalSteps
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.scripts.script import Script, Word
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec
from verify_rates.theory._worst_case.question import WorstCaseQuestion

LINEAR_WORDS = ("mean", "spread")  # a script has no call for them
PLACE = "mod(add(t,1),H)"
ENDS_A_ROUND = {f"test({one})" for one in (f"eq({PLACE},0)", f"ne({PLACE},0)", PLACE, "eq(mod(t,H),sub(H,1))")}


def _text(graph: Graph, i: int) -> str:
    op, args, _, value = graph.nodes[i]
    return f"{op}({','.join(_text(graph, k) for k in args)})" if args else "t" if op == "t" else str(value)


def _refusal(what: str, graph: Graph, node: int | None) -> Unsupported:
    return RateKind.EVERY_H.refusal(what + in_line(graph, node))


def _require_equal_steps(graph: Graph) -> None:
    """Unsupported unless the path reads t only to end a round, and H only in rational functions."""
    for i in graph.decisions:
        if graph.nodes[i].op == "chance":
            raise _refusal("a coin", graph, i)
        if graph.reads[i] & {TIME, "H"} and _text(graph, i) not in ENDS_A_ROUND:
            raise _refusal("a decision on t or H beyond (t + 1) % H == 0", graph, i)
    for i, (node, names) in enumerate(zip(graph.nodes, graph.reads, strict=True)):
        if graph.is_vector(i) and TIME in names:
            raise _refusal("a step that changes with t", graph, i)
        if node.type is NUMBER and "H" in names and TIME not in names and node.op not in (*SMOOTH, "h"):
            raise _refusal("a number that is no rational function of H", graph, i)
    if not (graph.t_only_decides and any(TIME in graph.reads[i] for i in graph.decisions)):
        raise _refusal("a step without the test (t + 1) % H == 0", graph, None)


def two_paths(question: WorstCaseQuestion) -> list[Path]:
    """Of a local step and of the last step.  They are the same for every H and in every round."""
    if "H" not in question.hyper._fields:
        raise RateKind.EVERY_H.refusal("a method without an H")
    require_covered(RateKind.EVERY_H, question)
    hyper = at_exact(question.hyper._replace(H=2), 0)
    paths = [path for t in range(2) for path in question.method.program.exact_paths(hyper, t)]
    for graph, _ in paths:
        _require_equal_steps(graph)
    return paths


def summed_question(question: WorstCaseQuestion, H: int) -> WorstCaseQuestion:
    """A round of H steps counts as one."""
    if H % 1:
        raise RateKind.EVERY_H.refusal(f"H = {float(H):g}", "its lemma needs an integer")
    H = int(H)
    return replace(question, hyper=question.hyper._replace(H=H), steps=1).assuming(summed=1 - ONE / H)


def _second_word(graph: Graph) -> int | None:
    """The first call of a path that is not its one gradient."""
    calls = [i for i, node in enumerate(graph.nodes) if node.op in WORDS and node.op not in LINEAR_WORDS]
    has_gradient = bool(calls) and graph.nodes[calls[0]].op in (Word.GRAD, Word.FULL_GRAD)
    return next(iter(calls[has_gradient:]), None)


def summed_script(question: WorstCaseQuestion, local: Script, last: Script, start: Sequence[int]) -> Script:
    """The checker derives the same from the two steps."""
    of_local, of_last = (graph for graph, _ in two_paths(question))
    if [call.word for call in local.calls] not in ([Word.GRAD], [Word.FULL_GRAD]):
        raise _refusal("a local step with other calls than one gradient", of_local, _second_word(of_local))
    if Script(local.calls).key != Script(last.calls[:1]).key:
        raise _refusal("a last step that does not begin with a local step", of_last, of_last.decisions[0])
    _, *others = last.calls
    require_words(RateKind.EVERY_H, [call.word for call in others])
    assert question.setting.summed is not None
    try:
        steps = LocalSteps(local, last, start, ONE * question.hyper._asdict()["H"], question.setting.summed)
    except InTheWay as why:
        raise _refusal(str(why), of_local, None if why.field is None else of_local.results[why.field]) from None
    try:
        later = [steps.call_after(call) for call in others]
        return Script((*steps.calls, *later), tuple(map(steps.after, last.vectors)))
    except InTheWay as why:
        raise _refusal(str(why), of_last, of_last.decisions[0]) from None


def inside_script(summed: Script, places: int, measured: set[int]) -> Script:
    """The state at a random step of a round, for a measure that reads these places.  It runs after the round."""
    gradients = summed.calls[0]
    x, rest = min(gradients.argument.mean, default=0), places + 1
    is_weighted = gradients.drift and gradients.drift.loop
    if is_weighted or gradients.argument.mean != {x: 1} or measured - {x - 1}:
        raise RateKind.EVERY_H.refusal("this mean over all steps", "it needs one model, which does not fade")
    forms = [dict.fromkeys((k, rest) if k == x else (k,), ONE) for k in range(1, rest)]
    return Script((gradients._replace(word=Word.LOCAL_REST),), tuple(Vec(form, form, False) for form in forms))
