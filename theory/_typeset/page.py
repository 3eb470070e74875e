"""The page of a rate: the theorem, and the one-step inequality from which it follows.

A proof has a Lyapunov function V, and one of two forms.  ``Descent`` holds its constants.

1. ``V+ <= factor V + cost`` and ``measure <= V + slack`` bound the last iterate by a geometric series (``_Last``).
2. ``V+ + measure <= V + cost`` and ``0 <= V + slack`` telescope into a bound on the mean over the rounds (``_Mean``).

``theorem`` and ``proof`` write the two halves of the page, for a ``Setting``: the method with its assumptions.  All
constants are formulas in LaTeX, so that a numerical bound and a theorem for all parameters fill the same page.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._typeset.setting import Setting, measure_of_ours
from verify_rates.theory._typeset.sums import broken, printed_width
from verify_rates.theory._typeset.text import Block, Display, Environment, Paragraph, Verbatim

DISTANCE = "||x_0 - x*||^2"  # what D is, unless a statement says otherwise
BOUND_WIDTH = 78  # signs of a theorem's inequality that fit one row
WIDTH_OF_FRACTIONS = 68  # the same for the bound of lemmas, whose many fractions are set in full size
INDENT = 12  # signs that a row of a broken inequality leaves free
SLOPES = r", for (sub)gradients at $x^\star$ that add up to $0$"
CHECKED = (
    "Each of the following is a combination of the assumptions' inequalities and of squares, which was checked in "
    "exact arithmetic."
)
SUPPLEMENT = "The certificate, a supplement to this page, has the multipliers, and the weights in full."


class Faster(NamedTuple):
    """A second function U for the fields that settle sooner: ``(V + U)+ <= rho V + factor U + cost``."""

    factor: str
    start: str
    cost: str = ""


class Descent(NamedTuple):
    """The constants of a proof.  An empty one is 0.

    Attributes
    ----------
    start : bounds V at the start, in terms of :func:`size_of_start`.
    factor, cost : ``V+ <= factor V + cost``.  For a mean, V also falls by the measure, and a factor gives weights.
    slack : ``measure <= V + slack``, or ``0 <= V + slack`` for a mean.
    lag : V bounds the measure so many rounds later.  A mean with the lag 1 is taken after the steps.
    first : the first round in which V falls.
    """

    start: str
    cost: str = ""
    factor: str = ""
    slack: str = ""
    lag: int | str = 0
    first: int = 0
    faster: Faster | None = None


def expectation(statement: Statement) -> list[Block]:
    """What the expectation is taken over, if there is one."""
    return [Paragraph(f"The expectation is over {' and '.join(statement.draws)}.")] if statement.draws else []


def expected(statement: Statement, quantity: str) -> str:
    """The quantity, inside an expectation if something is drawn."""
    return rf"\mathbb E\bigl[{quantity}\bigr]" if statement.draws else quantity


def summand(statement: Statement, quantity: str) -> str:
    """The same, with brackets in any case."""
    return expected(statement, quantity) if statement.draws else rf"\bigl[{quantity}\bigr]"


def size_of_start(statement: Statement) -> str:
    """The letter of the first distance, or of the first gap if there is no minimiser."""
    return "D" if statement.has_minimiser else "F_0"


def _plus(*terms: str) -> str:
    return " + ".join(filter(None, terms)) or "0"


# --- the theorem -----------------------------------------------------------------------------------------------------


def theorem(
    setting: Setting,
    right: str,
    *,
    region: str = "",
    complexity: str = "",
    first_round: int | str = 0,
    last_round: str = "",
    kind: str = "theorem",
    start: str = "",
    cites_setting: bool = False,
    weight: str = "",
) -> Environment:
    """The rule, the assumptions, and that the measure after k rounds is at most ``right``.

    ``region`` is a condition on the open parameters, and ``complexity`` the rounds to reach an accuracy epsilon.  Both
    have their formulas between dollars.  ``start`` is the formula of D in the fields, unless D is the usual one.
    With ``cites_setting``, the rule and the numbered assumptions stand before the theorem.
    ``weight`` is the rho of a mean with the weights rho^-j.
    """
    rounds = rf"{first_round} \le k \le {last_round}" if last_round else rf"k \ge {first_round}"
    condition = f", and let {region}" if region else ""
    condition += rf", and let $\rho = {weight}$" if weight else ""
    defined = (
        (f"$D = {start}$ at $t = 0${SLOPES * bool(setting.statement.is_sum)}",) if start else _start_defined(setting)
    )
    claim = Paragraph("Let ", *defined, f"{condition}. Then for all ${rounds}$,")
    left = left_side(setting, is_weighted=bool(weight))
    inequality = _inequality(left, right, WIDTH_OF_FRACTIONS if cites_setting else BOUND_WIDTH)
    unit = "steps" if setting.statement.steps_per_round == 1 else "rounds"
    enough = [Paragraph(rf"With the best step size, {complexity} {unit} reach any accuracy $\epsilon > 0$.")]
    cited = Paragraph(f"Run the algorithm under the assumptions {setting.labels()[0]} to {setting.labels()[-1]}.")
    blocks = [
        *([cited] if cites_setting else setting.blocks()),
        claim,
        inequality,
        *_residual(setting),
        *expectation(setting.statement),
        *enough * bool(complexity),
    ]
    return Environment(kind, blocks)


def _inequality(left: str, right: str, most: int) -> Display:
    """One row, or several if that would overrun the margin.  TeX cannot break a bracket that it sizes by itself."""
    whole = rf"{left} \le {right}."
    if printed_width(whole) <= most or r"\left" in right:
        return Display([whole])
    first, *others = broken([f"{right}."], BOUND_WIDTH - printed_width(left) - INDENT)
    return Display([rf"{left} &\le {first}", *(rf"&\qquad {row}" for row in others)])


def _residual(setting: Setting) -> list[Block]:
    measure = setting.data["measure"]
    is_ours = measure == "residual" and measure_of_ours(measure)
    moved = Verbatim(" and ".join(setting.data.get(Key.RESIDUAL_OF, ["the state"])))
    return [Paragraph("The residual is the squared move of ", moved, " in the round before.")] * is_ours


def _start_defined(setting: Setting) -> tuple[str, ...]:
    has_copies = Key.COPIES in setting.data
    if setting.data.get("D", DISTANCE) != DISTANCE and not has_copies:
        return "$D$ be ", Verbatim(setting.data["D"])
    norm = rf"\|{setting.model('0')}\|^2"
    if setting.statement.has_minimiser:
        return (f"$D = {setting.quantity('distance', '0')}{f' + {norm}' * has_copies}$",)
    of_copies = rf" + \frac L2 {norm}" * has_copies
    return (rf"$F_0 = f({setting.model('0')}) - \inf f{of_copies}$",)


def left_side(setting: Setting, *, is_weighted: bool = False) -> str:
    statement, measure = setting.statement, setting.data["measure"]
    if setting.data["take"] == "last":
        return expected(statement, setting.quantity(measure, setting.after_rounds("k")))
    if setting.data["take"] == "mean_of_steps":
        steps = setting.after_rounds("k")
        counted = rf"0 < t \le {steps}" if Key.MEAN_OVER in setting.data else f"t < {steps}"
        return rf"\frac1{{{steps}}} \sum_{{{counted}}} " + summand(statement, setting.quantity(measure, "t"))
    rounds = setting.data.get(Key.MEAN_OVER, "j<k").replace("<=", r" \le ")
    total = rf"\sum_{{{rounds}}}"
    mean = rf"\frac1{{{total} \rho^{{-j}}}} {total} \rho^{{-j}}\," if is_weighted else rf"\frac1k {total} "
    return mean + summand(statement, setting.quantity(measure, setting.after_rounds("j")))


# --- the proof -------------------------------------------------------------------------------------------------------


def proof(setting: Setting, lyapunov: Sequence[Block], descent: Descent, details: Sequence[Block] = ()) -> Environment:
    """The blocks that define V, the inequalities that the certificate proves, and how the theorem follows.

    ``details`` give the multipliers of these inequalities.  Without them, the page cites the certificate.
    """
    writer = _Last(setting, descent) if setting.data["take"] == "last" else _Mean(setting, descent)
    unit = "steps" if setting.steps == 1 else f"rounds of ${setting.steps}$ steps"
    source = "The details follow below." if details else SUPPLEMENT
    opening = Paragraph(f"Write $V_k$ for $V$ after $k$ {unit}. {CHECKED} {source} {writer.scope()},")
    rows = [rf"&{row} && \text{{({number})}}" for number, row in enumerate(writer.inequalities(), 1)]
    return Environment("proof", [*lyapunov, opening, Display(rows), Paragraph(writer.conclusion()), *details])


class _Writer:
    """What both forms of a proof share."""

    def __init__(self, setting: Setting, descent: Descent) -> None:
        self.setting = setting
        self.descent = descent
        self.E = r"\mathbb E\," * bool(setting.statement.draws)

    def after(self, rounds: int | str) -> str:
        """The step that ends so many rounds after the k-th."""
        return self.setting.after_rounds(f"k+{rounds}" if rounds else "k")

    def measure(self, time: str) -> str:
        return self.setting.quantity(self.setting.data["measure"], time)


class _Mean(_Writer):
    """The sum of the descents telescopes."""

    def scope(self) -> str:
        return rf"For all $k \ge {self.descent.first}$"

    def inequalities(self) -> Iterator[str]:
        E, descent = self.E, self.descent
        before = rf"\rho\,{E}V_k" if descent.factor else f"{E}V_k"
        yield rf"{E}V_{{k+1}} + {self._gain()} \le {_plus(before, descent.cost)},"
        yield rf"{_plus(f'{E}V_k', descent.slack)} \ge 0,"
        earlier = rf"{E}V_{descent.first} + \textstyle\sum_{{k<{descent.first}}} {self._gain()}"
        yield rf"{earlier if descent.first else 'V_0'} \le {descent.start}."

    def _gain(self) -> str:
        statement, lag = self.setting.statement, self.descent.lag
        steps = self.setting.steps
        if self.setting.data["take"] == "mean" or steps == 1:
            return summand(statement, self.measure(self.after(lag)))
        counted = rf"0 < j \le {steps}" if lag else f"j < {steps}"
        measured = summand(statement, self.measure(f"{self.after(0)}+j"))
        return rf"\tfrac1{{{steps}}} \textstyle\sum_{{{counted}}} {measured}"

    def conclusion(self) -> str:
        if self.descent.factor:
            return (
                r"Multiply (1) for round $j$ by $\rho^{-j}$, and add over $j < k$. "
                "Bound the last $V$ by (2) and the first by (3), and divide by the sum of the weights."
            )
        if self.descent.first:
            return "Add (3), and (1) for the other rounds before $k$. Bound the last $V$ by (2), and divide by $k$."
        return "Add (1) over the first $k$ rounds, bound the last $V$ by (2) and the first by (3), and divide by $k$."


class _Last(_Writer):
    """The descents give a geometric series."""

    def scope(self) -> str:
        descent = self.descent
        faster = rf" and $\rho' = {descent.faster.factor}$" if descent.faster else ""
        return rf"With $\rho = {descent.factor}${faster}, for all $k \ge {descent.first}$"

    def inequalities(self) -> Iterator[str]:
        E, descent, faster = self.E, self.descent, self.descent.faster
        falling = rf"\rho\,{E}V_k"
        both = f"{E}V_k + {E}U_k" if faster else f"{E}V_k"
        measured = expected(self.setting.statement, self.measure(self.after(descent.lag)))
        at_first = E * bool(descent.first)
        yield rf"{E}V_{{k+1}} \le {_plus(falling, descent.cost)},"
        if faster:
            settling = rf"\rho'\,{E}U_k"
            yield rf"{E}V_{{k+1}} + {E}U_{{k+1}} \le {_plus(falling, settling, faster.cost)},"
        yield rf"{measured} \le {_plus(both, descent.slack)},"
        second = rf", \qquad {at_first}U_{descent.first} \le {faster.start}" if faster else ""
        yield rf"{at_first}V_{descent.first} \le {descent.start}{second}."

    def conclusion(self) -> str:
        E, descent, faster = self.E, self.descent, self.descent.faster
        power = rf"\rho^{{k-{descent.first}}}" if descent.first else r"\rho^k"
        B = r"\mathcal B"  # a plain B is the dissimilarity, or a method's parameter
        level = rf"{B}/(1 - \rho)" * bool(descent.cost)
        of_V = rf"${E}V_k \le {_plus(f'{power} A', level)}$"
        shift = f" with $k - {descent.lag}$ in place of $k$" * bool(descent.lag)
        names = ["$A$ and $A'$ be the right sides in (4)" if faster else "$A$ be the right side of (3)"]
        names += [f"${B}$ the constant in (1)"] * bool(descent.cost) + [f"${B}'$ the constant in (2)"] * bool(
            faster and faster.cost
        )
        opening = f"Let {', '.join(names)}. By induction, (1) gives {of_V}."
        if not faster:
            return f"{opening} Put this into (2){shift}: the theorem follows."
        source = _plus(f"{B}'" * bool(faster.cost), level and rf"(\rho - \rho')\,{level}")
        floor = rf"[{source}]/(1 - \rho')" * (source != "0")
        of_both = _plus(f"{power} (A + A')", floor)
        return (
            rf"{opening} With that, (2) gives ${E}V_k + {E}U_k \le {of_both}$. "
            f"Put this into (3){shift}: the theorem follows."
        )
