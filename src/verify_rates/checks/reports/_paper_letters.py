"""What a check has found, in the letters in which the claim was typed.

The checks work in our letters, where N counts steps.  A paper's N may count clients, so a report translates.
"""

import re
from collections.abc import Iterator

from verify_rates.theory._notation.meanings import LETTERS
from verify_rates.theory._notation.paper_notation import ROUNDS, OwnLetters, renamings
from verify_rates.theory.claims import Claim

STEPS = "N_steps"  # our N, if a paper has no name for it and uses N for something else
ALSO_WORDS = ("a", "sampled")  # letters that are English too
BEFORE_A_NOUN = re.compile(r" (?!(?:in|and|or|goes|grows|falls|is|from)\b)[a-z]")
LETTER = r"(?<![\w.])[A-Za-z]\w*+(?!\()"  # in a sentence, a bracket after a space is no argument
GENITIVE = re.compile(r"\w'$")
ROOT = re.compile(r"sqrt\((\w+)\)")
# N/H without brackets, where no operator beside it binds N or H more tightly
BARE_ROUNDS = r"(?<![\w./^%])(?<!\*\*)(?<![/%] )(?<!\*\* )N ?/ ?H(?![\w^(])(?! ?\*\*)"
CALL = re.compile(r"\w+\([^()]*\)")


def own_letters(claim: Claim) -> OwnLetters | None:
    """None if the claim was typed in our letters, or has been changed since."""
    own = claim.letters
    return own if isinstance(own, OwnLetters) and own.ours == (claim.bound, claim.lets, claim.when) else None


def paper_names(claim: Claim) -> dict[str, str]:
    """For each of our letters that the paper writes differently, its name or formula there.

    >>> letters = {"T": "N/H", "tau": "H", "N": "n", "s": "sqrt(sigma2)"}
    >>> claim = Claim("a.1", "A.", "local_sgd", measure="distance", bound="s/T", letters=letters, source="derived")
    >>> [paper_names(claim)[ours] for ours in ("n", "N", "sigma2")]
    ['N', 'tau*T', 's**2']
    """
    own: dict[str, str] = own_letters(claim) or {}
    named = {meaning.strip() for meaning in own.values()}
    names = {ours: name for ours, name in renamings(own).items() if ours != name and (ours in named or ours in LETTERS)}
    if "N" in names and "N" not in named:
        names["N"] = STEPS
    for name, meaning in own.items():
        if (root := ROOT.fullmatch(meaning.strip())) and root[1] not in named:
            names[root[1]] = f"{name}**2"
        if meaning.replace(" ", "") == ROUNDS and "N" not in named:
            names["N"] = f"{names.get('H', 'H')}*{name}"
    return names


def in_paper_letters(claim: Claim, text: str) -> str:
    """A formula or a sentence of a check, with all its letters replaced at once.

    >>> letters = {"T": "N/H", "tau": "H", "N": "n", "s": "sqrt(sigma2)"}
    >>> claim = Claim("a.1", "A.", "local_sgd", measure="distance", bound="s/T", letters=letters, source="derived")
    >>> in_paper_letters(claim, "sqrt(sigma2)**2/(n*(N/H)) + 1/N at N = 8")
    's**2/(N*T) + 1/(tau*T) at tau*T = 8'
    """
    own = claim.letters
    for call, name in reversed(list(own.over_workers.items())) if isinstance(own, OwnLetters) else ():
        text = text.replace(name, call)
    names = paper_names(claim)
    formulas = dict(_formulas(claim))
    if not (names or formulas):
        return text
    if f"({ROUNDS})" in formulas:
        text = re.sub(rf"\(N / H\)|(?<!\(){BARE_ROUNDS}|{BARE_ROUNDS}(?!\))", f"({ROUNDS})", text)

    def replaced(found: re.Match[str]) -> str:
        before, after = text[: found.start()], text[found.end() :]
        if found[0] in formulas:
            is_argument = found[0].startswith("(") and before[-1:].isalnum()
            return f"({formulas[found[0]]})" if is_argument else formulas[found[0]]
        if _is_english(before, found[0], after):
            return found[0]
        name = names.get(found[0], found[0])
        needs_brackets = before.endswith(("/", "**", "^")) or after.startswith(("**", "^"))
        return f"({name})" if needs_brackets and not name.isidentifier() else name

    return re.sub("|".join([*map(re.escape, formulas), LETTER]), replaced, text)


def _is_english(before: str, name: str, after: str) -> bool:
    """Whether what looks like a letter is a word, or the s of a genitive."""
    is_operand = before.rstrip().endswith(tuple("*/+-^"))
    return bool(GENITIVE.search(before) or (name in ALSO_WORDS and not is_operand and BEFORE_A_NOUN.match(after)))


def _formulas(claim: Claim) -> Iterator[tuple[str, str]]:
    """How the paper's letters stand in our formulas, if they are more than a name there."""
    for name, meaning in (own_letters(claim) or {}).items():
        tight = re.sub(r" *(\*\*|\*|/) *", r"\1", meaning.strip())
        if not tight.isidentifier():
            yield f"({tight})", name
        if CALL.fullmatch(tight):
            yield tight, name
