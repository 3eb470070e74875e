"""The commands and programs of a Markdown page.  A block of an unknown kind is an error, so that none is overlooked."""

import ast
import re
import shlex
from typing import NamedTuple

from markdown_it import MarkdownIt

OUTPUTS = ("text", "math", "latex")
SHELLS = ("sh", "bash", "shell")
OURS = ("verify-rates", "python", "torchrun")
OF_OTHERS = ("pip", "make", "ping", "iperf3")  # they install, or need another host
VARIABLES = re.compile(r"^(?:[A-Z_]+=\S+ +)*")
IN_A_SENTENCE = re.compile(r"verify-rates \S+ (?!.*\.\.\.)")  # more than a command's name, and nothing is left out


class Example(NamedTuple):
    program: str = ""
    command: tuple[str, ...] = ()


def examples_of(page):
    for block in MarkdownIt().parse(page):
        language = block.info.strip()
        lines = block.content.replace("\\\n", " ").splitlines()
        if block.type == "inline":
            spans = [child.content for child in block.children if child.type == "code_inline"]
            yield from commands_in(filter(IN_A_SENTENCE.match, spans))
        elif block.type not in ("fence", "code_block") or language in OUTPUTS:
            continue
        elif language == "console":
            yield from commands_in(line[2:] for line in lines if line.startswith("$ "))
        elif language in SHELLS or VARIABLES.sub("", block.content).split()[0] in (*OURS, *OF_OTHERS):
            yield from commands_in(lines)
        elif language in ("python", ""):
            ast.parse(block.content)
            yield Example(program=block.content)
        else:
            raise ValueError(f"no test runs a block of {language}")


def commands_in(lines):
    for line in lines:
        words = shlex.split(VARIABLES.sub("", line), comments=True)
        if words and words[0] in OURS:
            yield Example(command=tuple(words))
        elif words and words[0] not in OF_OTHERS:
            raise ValueError(f"no test runs the command {words[0]}")
