"""An executed notebook as a page.  Nothing is run: the page shows the stored outputs."""

import base64
import re
from dataclasses import dataclass, field
from pathlib import Path

import nbformat
from nbformat import NotebookNode

COLOURS = re.compile(r"\x1b\[[0-9;]*m")


@dataclass
class Tutorial:
    """Blocks of Markdown, and the PNG files that they show."""

    name: str
    blocks: list[str] = field(default_factory=list)
    pictures: dict[str, bytes] = field(default_factory=dict)

    @property
    def text(self) -> str:
        return "\n\n".join(self.blocks) + "\n"

    def add_cell(self, cell: NotebookNode) -> None:
        if cell.cell_type == "markdown":
            self.blocks.append(cell.source)
        elif cell.cell_type == "code":
            self.blocks.append(f"```python\n{cell.source}\n```")
            self.blocks.extend(map(self._output, cell.outputs))

    def _output(self, output: NotebookNode) -> str:
        if output.output_type == "stream":
            return _printed(output.text)
        if output.output_type == "error":
            return _printed(f"{output.ename}: {output.evalue}")
        forms = output.data
        if "image/png" in forms:
            file = f"{self.name}-{len(self.pictures) + 1}.png"
            self.pictures[file] = base64.b64decode(forms["image/png"])
            return f"![The picture that this cell draws]({file})"
        if "text/markdown" in forms:
            return f'<div class="output" markdown>\n\n{forms["text/markdown"]}\n\n</div>'
        if "text/html" in forms:
            return f'<div class="output">\n{forms["text/html"]}\n</div>'
        return _printed(forms["text/plain"])


def read(notebook: Path) -> Tutorial:
    """The page of a notebook."""
    tutorial = Tutorial(notebook.stem)
    for cell in nbformat.read(notebook, as_version=4).cells:
        tutorial.add_cell(cell)
    return tutorial


def _printed(text: str) -> str:
    return f"```{{ .text .printed }}\n{COLOURS.sub('', text).rstrip()}\n```"
