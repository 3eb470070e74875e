"""Docstrings and help texts as Markdown."""

import inspect
import re
import textwrap

CODE = re.compile(r"(``.+?``|`[^`]+`)", re.DOTALL)
ROLE = re.compile(r":(?:func|class|meth|mod|attr|data):`~?([^`]+)`")
SECTION = re.compile(r"(\w[\w ]*)\n-{3,}\n(.*)", re.DOTALL)
ITEM = re.compile(r"^([\w*]+(?:,\s+[\w*]+)*)\s+:\s", re.MULTILINE)
# What Markdown could take for markup.  The pages are also read as plain text, so harmless signs stay as they are.
SIGNS = re.compile(r"[\\*$]|(?<![^\W_])_|_(?![^\W_])|<(?=[A-Za-z/!?])|&(?=[\w#])|\](?=[(\[:])|^[#>{]")


def prose(text: str) -> str:
    """One line in which nothing but code is markup."""
    parts = CODE.split(ROLE.sub(r"`\1`", " ".join(text.split())))
    parts[::2] = (SIGNS.sub(r"\\\g<0>", part) for part in parts[::2])
    return "".join(parts)


def markdown(docstring: str | None) -> str:
    """Paragraphs, lists of parameters and examples."""
    return "\n\n".join(map(_paragraph, re.split(r"\n\s*\n", inspect.cleandoc(docstring or ""))))


def fenced(text: str, language: str = "text") -> str:
    """A block of code."""
    return f"```{language}\n{textwrap.dedent(text).strip()}\n```"


def _paragraph(text: str) -> str:
    section = SECTION.fullmatch(text)
    if section:
        return f"**{section[1]}**\n\n{_paragraph(section[2])}"
    if text.startswith(">>>"):
        return fenced(text, "pycon")
    if text.startswith((" ", "\b")):  # Click keeps the lines of a paragraph that begins with \b
        return fenced(text.removeprefix("\b\n"))
    if text.startswith("==="):  # a table
        return fenced("\n".join(line.replace("``", "") for line in text.splitlines() if not line.startswith("===")))
    if text.startswith("- "):
        return "\n".join(f"- {prose(item)}" for item in re.split(r"^- ", text, flags=re.MULTILINE)[1:])
    if ITEM.match(text):
        _, *parts = ITEM.split(text)
        return "\n".join(map(_parameter, parts[::2], parts[1::2]))
    return prose(re.sub(r"::$", ":", text))


def _parameter(names: str, meaning: str) -> str:
    listed = ", ".join(f"`{name.strip()}`" for name in names.split(","))
    return f"- {listed}: {prose(meaning)}"
