"""``--latex``, ``--proof`` and ``--formula``: an answer in a form fit for a paper."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

import click

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates._support.screen import in_columns
from verify_rates.cli._common.options import NUMBER, OUTPUT, together
from verify_rates.cli._common.output import say
from verify_rates.errors import Unsupported, UsageError

with later():
    from verify_rates.theory._closed_forms import formula as formulas
    from verify_rates.theory._closed_forms.formula import Formula
    from verify_rates.theory._lyapunov.state_theorem.answer import RateFormula
    from verify_rates.theory._typeset.columns import at_width
    from verify_rates.theory._typeset.text import Block, Latex


WITHOUT_FORMULA = (
    "The bound for these parameter values still holds; without --formula, --latex FILE writes it as a theorem. "
    "For a formula, try a larger --formula-seconds if the time ran out, and else a simpler case: "
    "a shorter round or delay, no momentum, or no compression."
)
for_a_paper = together(
    click.option(
        "--latex", type=OUTPUT, metavar="FILE", help="Write the theorem as a page of LaTeX; that of rate has its proof."
    ),
    click.option(
        "--width", type=click.Choice(["column", "page"]), help="column sets the LaTeX for a two-column paper."
    ),
    click.option("--no-preamble", is_flag=True, help="Write the LaTeX for \\input, and not as a whole document."),
    click.option("--proof", is_flag=True, help="The page must have a proof. Without --latex it is printed."),
    click.option("--formula", is_flag=True, help="Find the answer as a formula, and the region in which it holds."),
    click.option(
        "--formula-seconds", type=NUMBER, metavar="S", help="Seconds of work for --formula (default: 30, noisy 60)."
    ),
)


class Answer(Protocol):
    """What the commands find."""

    @property
    def ok(self) -> bool: ...

    @property
    def latex(self) -> Callable[..., Latex]: ...

    def formula(self, seconds: float | None = None) -> Formula | RateFormula: ...


@dataclass(frozen=True)
class PaperOptions:
    """The values of the options.  With ``as_json``, nothing but the answer goes to the standard output."""

    path: str | None
    proof: bool
    formula: bool
    seconds: float | None
    as_json: bool
    details: bool = True  # the long text is printed
    width: str | None = None
    preamble: bool = True

    @staticmethod
    def taken_from(options: dict, as_json: bool, has_proof: bool = False) -> PaperOptions:
        """Take them out of a command's options.  ``has_proof``: the answer has a proof without a formula."""
        path, proof, formula, seconds = map(options.pop, ("latex", "proof", "formula", "formula_seconds"))
        details = options.pop("details", True) or as_json
        width, preamble = options.pop("width", None), not options.pop("no_preamble", False)
        paper = PaperOptions(path, proof, formula, seconds, as_json, details, width, preamble)
        if not preamble and path is None:
            raise UsageError("--no-preamble is for a file of LaTeX; give --latex FILE.")
        if paper.width and paper.path is None and not paper.proof:
            raise UsageError("--width is that of the LaTeX; give --latex FILE.")
        if paper.proof and not (paper.formula or has_proof):
            raise UsageError(
                "--proof needs --formula here; the command rate also has a proof for given parameter values."
            )
        if paper.seconds is not None and not (paper.formula and paper.seconds > 0):
            raise UsageError("--formula-seconds needs --formula, and a positive number.")
        if as_json and paper.proof and paper.path is None:
            raise UsageError("--proof with --json needs a file; give --latex FILE.")
        return paper

    def __bool__(self) -> bool:
        return self.path is not None or self.proof or self.formula

    def deliver(self, answer: Answer) -> bool:
        """Print and write what was asked for.  If some of it does not exist, say why and return False."""
        if not (self and answer.ok):
            return not self
        try:
            return self._deliver(answer)
        except Unsupported as why:
            say(f"not supported: {str(why).rstrip('.')}.")
            return False

    def _deliver(self, answer: Answer) -> bool:
        if not self.formula:
            doing("writing the theorem")
            self._put(answer.latex(proof=True) if self.proof else answer.latex())
            return True
        doing("searching for a formula")
        formula = answer.formula(self.seconds)
        click.echo(f"\n{formula if self.details else in_columns(str(formula))}", err=self.as_json)
        return self.write(formula, self.proof)

    def write(self, formula: Formula | RateFormula, with_proof: bool, more: Sequence[Block] = ()) -> bool:
        """The LaTeX of a formula and ``more``, where it is asked for.  False if the formula or a proof is missing."""
        if not formula.ok:
            say(WITHOUT_FORMULA)
        elif self.path is not None or self.proof:
            page = formula.latex(with_proof)
            self._put(page.of([*page.blocks, *more]))
        return formula.ok and (not self.proof or formula.standing is formulas.Standing.PROVED)

    def _put(self, latex: Latex) -> None:
        latex = at_width(latex.blocks, self.width or "page")
        if self.path is not None:
            latex.save(self.path, self.preamble)
            use = "pdflatex compiles it (for \\input, add --no-preamble)" if self.preamble else "\\input reads it"
            say(f"wrote {self.path}; {use}.")
        elif self.proof:
            click.echo(f"\n{latex}", nl=False)
