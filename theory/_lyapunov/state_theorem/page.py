"""A theorem for all parameters as a paper prints it."""

from collections.abc import Iterator

from verify_rates.theory._lyapunov.state_theorem.monomials import in_latex
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._typeset import page
from verify_rates.theory._typeset.setting import Setting
from verify_rates.theory._typeset.text import Block, Display, Environment, Paragraph


def setting_of(wording: Wording) -> Setting:
    """The method and the assumptions."""
    return Setting(wording.statement, parameters=wording.open_hypers)


def statement_of_page(wording: Wording) -> list[Block]:
    """The algorithm, the numbered assumptions, and the theorem that cites them."""
    setting = setting_of(wording)
    return [*setting.before_theorem(), theorem_of_page(wording, setting)]


def theorem_of_page(wording: Wording, setting: Setting) -> Environment:
    """The theorem or the conjecture."""
    ties = [f"{in_latex(name)} = {wording.written(tie, latex=True)}" for name, tie in wording.ties().items()]
    if wording.is_weighted:
        ties += [rf"W = \sum_{{j<H}} {wording.fade_as_factor(latex=True)}^j"]
    *ranges, step = wording.conditions(latex=True)
    region = listed([f"${condition}$" for condition in (*ranges, *ties, step)])
    if remarks := list(_remarks(wording)):
        region += f", where {', and '.join(remarks)}"
    stated = page.theorem(
        setting,
        " + ".join(wording.bound.terms(latex=True)),
        region=region,
        first_round=wording.bound.first_in_latex,
        kind="theorem" if wording.certificate else "conjecture",
        cites_setting=True,
    )
    return Environment(stated.kind, [*stated.blocks, *_complexity(wording), *_with_decreasing_steps(wording, setting)])


def _remarks(wording: Wording) -> Iterator[str]:
    """Which letters are whole numbers, and which are the unknown constants of a conjecture."""
    if counts := [f"${in_latex(name)}$" for name in wording.counts]:
        yield f"{listed(counts)} {'is an integer' if len(counts) == 1 else 'are integers'}"
    if not wording.certificate:
        yield "$c$ is small enough and $C$ large enough"


def _with_decreasing_steps(wording: Wording, setting: Setting) -> Iterator[Block]:
    if not (own := wording.decreasing):
        return
    ties = [f"${in_latex(name)} = {formula}$" for name, formula in wording.decreasing_ties(latex=True).items()]
    of_ties = f" It thus has {listed(ties)}." if ties else ""
    yield Paragraph(
        rf"Now let {wording.unit.removesuffix('s')} $k = 0, 1, \dots$ take $\gamma_k = {own.step.latex()}$ in place of "
        rf"$\gamma$, where $k_0 = {own.shift.latex()}$.{of_ties} Then for all $k \ge 0$,"
    )
    yield Display([rf"{page.left_side(setting)} \le {own.sum(latex=True)}."])


def _complexity(wording: Wording) -> Iterator[Block]:
    bound = wording.bound
    if bound.rounds:
        accuracy = rf"\ge {bound.least_accuracy(latex=True)}" if bound.lasting else "> 0"
        rounds = f"${bound.complexity(latex=True)}$ {wording.unit}"
        text = rf"With the best step size, {rounds} reach any accuracy $\epsilon {accuracy}$."
        if condition := bound.large_enough(wording.server_step, latex=True):
            text += f" For ${condition}$, that is ${bound.complexity(latex=True, large=wording.server_step)}$."
        if best := wording.tuned:
            accuracy = rf"\ge {best.bound.least_accuracy(latex=True)}" if best.bound.lasting else "> 0"
            rounds = f"${best.complexity(latex=True)}$ {wording.unit}"
            text += rf" With the best ${in_latex(best.name)}$ too, {rounds} reach any $\epsilon {accuracy}$."
        yield Paragraph(text)
