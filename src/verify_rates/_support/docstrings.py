"""Arguments that a wrapper adds to a function also get their lines in its docstring."""

import inspect
from collections.abc import Mapping

HEADING = "Parameters"


def described(docstring: str) -> set[str]:
    """The names that have an entry in the section Parameters."""
    section = docstring.partition(f"{HEADING}\n")[2].partition("\n\n")[0]
    heads = (line.partition(" : ")[0] for line in section.splitlines() if " : " in line)
    return {name.strip() for names in heads for name in names.split(",")}


def with_parameters(docstring: str | None, meanings: Mapping[str, str]) -> str | None:
    """The docstring with an entry for each of these arguments that has none yet."""
    if not docstring or f"{HEADING}\n" not in docstring:
        return docstring
    before, heading, after = docstring.partition(f"{HEADING}\n")
    indent = after.partition("-")[0]
    section, gap, rest = after.partition("\n\n")
    known = described(docstring)
    added = "".join(f"\n{indent}{name} : {meaning}" for name, meaning in meanings.items() if name not in known)
    return f"{before}{heading}{section}{added}{gap}{rest}"


def with_paragraph(docstring: str | None, paragraph: str) -> str | None:
    """The docstring with this paragraph after its summary."""
    if not docstring:
        return docstring
    summary, _, rest = inspect.cleandoc(docstring).partition("\n\n")
    return f"{summary}\n\n{paragraph}\n\n{rest}"
