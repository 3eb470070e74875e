"""The assumptions that a paper brings itself, and the weights of its workers."""

import inspect
import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from verify_rates.errors import UsageError
from verify_rates.theory._notation.meanings import LETTERS
from verify_rates.theory._notation.paper_notation import NAME

OWN = "_own"  # ends the alias of a paper's constant whose name is a standard letter
WEIGHT_LETTERS = ("w2", "w_max", "w_min")  # the sum of the squared weights, the largest and the least; these add to 1
RESERVED = ("n", "N", "t", "d", "L", "mu", "gamma", "pi", "C", "C1", "C2", "C3", "C4", *WEIGHT_LETTERS)
STANDARD_KEYWORDS = (*RESERVED, "sigma2", "rho", "delta", "omega", "kappa", "sampled")  # they keep their meaning
EXAMPLE = "assume={'tau2': spread}, with def spread(x, w)"


@dataclass(frozen=True)
class Assumption:
    """``function(x, w, **keywords)`` is at most a constant, at every x.

    Attributes
    ----------
    name : of the constant, as it was typed.
    keywords : the formula of each further constant, in our letters.
    kind : 1 or 2 if it holds for each worker of that kind, and 0 if it holds in the mean over all workers.
    """

    name: str
    function: Callable[..., object]
    keywords: Mapping[str, str]
    kind: int = 0

    @property
    def letters(self) -> set[str]:
        """Those on which the constant depends, besides the problem."""
        return {name for text in self.keywords.values() for name in NAME.findall(text)}

    def in_words(self, constant: str, keywords: Mapping[str, str]) -> str:
        """The inequality with these values.

        >>> Assumption("G2", max, {"B": "B"}).in_words("G2 = 3", {"B": "2"})
        'max(x, B=2) <= G2 = 3 at every x'
        """
        arguments = "".join(f", {name}={value}" for name, value in keywords.items())
        workers = ", for each worker" * bool(self.kind)
        return f"{self.function.__name__}(x{arguments}) <= {constant} at every x{workers}"


def keywords_of(function: Callable[..., object]) -> list[str]:
    """The arguments after x and w that have no default."""
    arguments = list(inspect.signature(function).parameters.values())[2:]
    named = (one for one in arguments if one.kind in (one.KEYWORD_ONLY, one.POSITIONAL_OR_KEYWORD))
    return [one.name for one in named if one.default is one.empty]


def require_assumptions(assume: object, parameters: Collection[str]) -> None:
    """UsageError unless each constant has a free name and a function.  ``parameters`` are those of the method."""
    if not isinstance(assume, Mapping):
        raise UsageError(f"assume is a dict from the names of constants to functions, as in {EXAMPLE}.")
    for name, function in assume.items():
        if isinstance(function, Assumption):
            continue
        if not (isinstance(name, str) and re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name)):
            raise UsageError(f"a constant in assume needs a name such as tau2, not {str(name)[:40]!r}.")
        if name in (*RESERVED, *parameters):
            raise UsageError(f"{name} has a meaning already, so assume cannot define it; choose another name.")
        if not (inspect.isfunction(function) and function.__code__.co_argcount >= 2):
            raise UsageError(f"the assumption {name} must be a function of x and w, as in {EXAMPLE}.")
        if circular := sorted(assume.keys() & keywords_of(function)):
            raise UsageError(f"assume defines {circular[0]}, so it cannot be an argument of {function.__name__} too.")


def with_aliases(
    letters: Mapping[str, str], assume: Mapping[str, Callable[..., object]], parameters: Collection[str]
) -> dict[str, str]:
    """A paper's letters, and an alias for each of its constants that would be taken for a standard letter.

    >>> with_aliases({"G": "sqrt(G2)"}, {"G2": lambda x, w, *, B, L: 0}, ())
    {'G': 'sqrt(G2_own)', 'B': 'B_own', 'G2': 'G2_own'}
    """
    if both := sorted(letters.keys() & assume.keys()):
        raise UsageError(f"assume defines {both[0]}, so leave it out of letters.")
    keywords = {name for function in assume.values() for name in keywords_of(function)}
    own = assume.keys() | keywords.difference(STANDARD_KEYWORDS, parameters, letters)
    aliases = {name: name + OWN for name in sorted(own) if name in LETTERS}
    meanings = {name: NAME.sub(lambda found: aliases.get(found[0], found[0]), text) for name, text in letters.items()}
    return meanings | aliases
