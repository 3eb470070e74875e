"""What the page says of each move.  It explains only those that the proof makes, and the facts that they use."""

from __future__ import annotations

from collections.abc import Iterator

from verify_rates.theory._lyapunov.state_theorem.in_lemmas.notation import ERROR, NOISE, SAMPLE, Notation, norm, product
from verify_rates.theory._typeset.text import Paragraph

NAMES = {
    "definition": "the step",
    "mean and deviation": "orthogonality",
    "unbiased compressor": "unbiased",
    "gradient and gap": "gap",
}
AT_Y, AT_Z, AT_MINIMISER = (rf"\nabla f_i({point})" for point in ("y", "z", r"x^\star"))
GRADIENT, OFFSET = r"\nabla f(y)", r"z - x^\star"
V, U, MEAN, DEVIATION = "v", "u", r"\bar v", r"\hat v"
COMBINATION, JOINED, IN_FLIGHT = r"\sum_h a_h v_h", r"u + \mathbf 1_i v", r"\sum_{h=1}^\tau v^{[h]}"
BEFORE = "given all that is computed before it is drawn, so its product with any such vector has the expectation $0$"
FIXED = {
    "definition": "the equations above are put in.",
    "expansion": f"${norm('u + v')} = {norm(U)} + 2 {product(U, V)} + {norm(V)}$.",
    "convexity": rf"${norm(COMBINATION)} \le \sum_h c_h {norm('v_h')}$ if $\sum_h a_h^2/c_h \le 1$.",
    "Jensen": f"${norm(MEAN)}$ and ${norm(DEVIATION)}$ are at most ${norm(V)}$.",
    "mean and deviation": f"${norm(V)} = {norm(MEAN)} + {norm(DEVIATION)}$.",
    "descent lemma": rf"$F(z) \le F(y) + {product(GRADIENT, 'z - y')} + \tfrac L2 {norm('z - y')}$.",
    "Lipschitz": rf"${norm(f'{AT_Y} - {AT_Z}')} \le L^2 {norm('y - z')}$.",
    "gradient and gap": rf"${norm(GRADIENT)} \le 2 L F(y)$, by the descent lemma at $z = y - {GRADIENT}/L$.",
    "cocoercivity": rf"${norm(f'{AT_Y} - {AT_MINIMISER}')} \le 2 L F(y)$ at a shared $y$.",
}


class Legend:
    """One paragraph for each move."""

    def __init__(self, notation: Notation) -> None:
        self.notation = notation
        self.problem = {name: value for name, value in notation.subject["problem"].items() if value is not None}
        self.latex = notation.formulas.latex
        self.uses: dict[str, list[list]] = {}
        for move, uses, _ in (line for _, *lines in notation.lemmas["lines"] for line in lines):
            self.uses.setdefault(move, []).extend(uses)

    def _facts(self, move: str) -> set[str]:
        return {use[1] for use in self.uses[move]}

    def _young(self) -> str:
        pair = rf"${norm('u + v')} \le (1 + \vartheta) {norm(U)} + (1 + 1/\vartheta) {norm(V)}$ for $\vartheta > 0$"
        text = f"{pair}; where no $\\vartheta$ is given, each of several summands gets their number as its factor."
        if "young_product" in self._facts("Young"):
            text += rf" Also $2 {product(U, V)} \le \vartheta {norm(U)} + {norm(V)}/\vartheta$."
        return text

    def _three_points(self) -> str:
        mu = self.latex(self.problem["mu"])
        left = rf"${product(OFFSET, AT_Y)} \ge F(z)"
        far = f"- L {norm('y - z')}$ at a shared $z$"
        reason = r"convexity between $y$ and $x^\star$, and smoothness between $y$ and $z$"
        if mu == "0":
            return f"{left} {far}, by {reason}."
        return (
            rf"{left} + \tfrac{{{mu}}}4 {norm(OFFSET)} {far}, and with $\tfrac{{{mu}}}2$ if $y = z$. "
            rf"This is strong {reason}, with Young's inequality and ${mu} \le L$."
        )

    def _heterogeneity(self) -> str:
        names = {use[3] for use in self.uses["heterogeneity"]}
        text = r"the assumption on the deviations $\widehat{\nabla f_i}(y) = \nabla f_i(y) - \nabla f(y)$."
        return r"the assumption on the $\nabla f_i(x^\star)$, whose mean is $0$." if names == {"zeta2_star"} else text

    def _noise(self) -> str:
        xi = self.notation.of_kinds[NOISE]
        local = "_{i,j}" if self.notation.is_summed else "_i"
        text = (
            rf"${xi}{local}$ has the expectation $0$ {BEFORE}. Its square is at most $\sigma^2$, and that of its mean"
        )
        text += r" at most $\sigma^2/n$, as the workers draw independently."
        if "gossip" in self.uses:
            text += " The matrix depends on no draw, so mixed noise has the expectation $0$ too."
        if self.notation.is_summed:
            text += (
                r" Noises of different local steps are orthogonal. So $\tfrac1H \sum_j$ gives a further factor $1/H$, "
                r"and $\sum_{l<j}$ the mean of $j$, which is $(H - 1)/2$."
            )
        return text + r" A sum over $\tau$ earlier noises, which are orthogonal, gets the factor $\tau$." * (
            "tau" in self.problem
        )

    def _unbiased(self) -> str:
        psi = self.notation.of_kinds[ERROR]
        return (
            rf"the error ${psi}$ has the expectation $0$ {BEFORE}. Its square is bounded as assumed, "
            "and the mean of the workers' independent errors has the further factor $1/n$."
        )

    def _sampling(self) -> str:
        chi = self.notation.of_kinds[SAMPLE]
        mean = rf"\bar{chi}"
        text = rf"${chi}_i = (\mathbf 1_i - \varpi) v_i$ has the expectation $0$ {BEFORE}. "
        text += rf"${norm(chi)} = \varpi (1 - \varpi) {norm(V)}$, and ${norm(mean)}"
        if "sampled" in self.problem:
            text += rf" = \tfrac{{\varpi (1 - \varpi)}}{{n - 1}} {norm(DEVIATION)}$ without replacement, where "
            text += r"$\tfrac1{n - 1} \le \tfrac2n$; for $n = 1$ it is $0$."
        else:
            text += rf" = \tfrac{{\varpi (1 - \varpi)}}{{n}} {norm(V)}$."
        joins = rf" So ${norm(JOINED)} = (1 - \varpi) {norm(U)} + \varpi {norm('u + v')}$."
        return text + joins * ("joins" in self._facts("sampling"))

    def _gossip(self) -> str:
        size = "s^2" if self.problem["mixing"][1] == "s" else "c^2"
        where = "" if size == "s^2" else ", where $c$ is the largest absolute value in the assumed range of eigenvalues"
        return rf"${norm(f'W {DEVIATION}')} \le {size} {norm(DEVIATION)}${where}."

    def _of_windows(self) -> dict[str, str]:
        average, partial = norm(r"\tfrac1H \sum_j v_j"), norm(r"\sum_{l<j} v_l")
        return {
            "local steps": rf"by Jensen, ${average} \le {norm(V)}$ and ${partial} \le \tfrac{{H (H - 1)}}2 {norm(V)}$, "
            r"since the mean of $j$ is $(H - 1)/2$.",
            "in flight": "the sum in flight is that of the last $\\tau$ messages. In it, a memory less its next value "
            "telescopes.",
            "delay": rf"${norm(IN_FLIGHT)} \le \tau \sum_{{h=1}}^\tau {norm('v^{[h]}')}$ by Jensen, "
            r"without the factor $\tau$ for draws of expectation $0$; and $(1 - \tfrac1{2\tau})^h \ge \tfrac12$ for "
            r"$h \le \tau$ by Bernoulli, which also gives the first line of the lemma on such a weighted sum.",
        }

    def _of(self, move: str) -> str:
        own = {
            "Young": self._young,
            "three points": self._three_points,
            "heterogeneity": self._heterogeneity,
            "noise": self._noise,
            "unbiased compressor": self._unbiased,
            "sampling": self._sampling,
            "gossip": self._gossip,
        }
        if move in own:
            return own[move]()
        mu = self.latex(self.problem.get("pl", self.problem["mu"]))
        others = {
            "compressor": r"the assumption on $\mathcal C$, given its argument; then the full expectation is taken.",
            "PL": rf"${norm(GRADIENT)} \ge 2 {mu} F(y)${', by strong convexity' * ('pl' not in self.problem)}.",
        }
        return (FIXED | others | self._of_windows()).get(move, "")

    def paragraphs(self) -> Iterator[Paragraph]:
        """In the order of their first use."""
        for move in self.uses:
            if text := self._of(move):
                yield Paragraph(f"({NAMES.get(move, move)}) {text}")
