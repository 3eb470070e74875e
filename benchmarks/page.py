"""README.md in this folder has one section for each benchmark."""

import datetime
import os
import re
from pathlib import Path

PAGE = Path(__file__).with_name("README.md")


def processor() -> str:
    """LLVM's name of this processor.  Ratios differ between processors too."""
    from llvmlite import binding

    return f"`{binding.get_host_cpu_name()}`"


def origin(script: str) -> str:
    """A sentence on how a timing was made.  Ask for it after the work, whose load it reads.

    The top of the page names the usual machine, so a section names only another one.
    """
    cores = os.cpu_count() or 1
    load = ", which were busy with other work" if os.getloadavg()[0] > cores else ""
    machine = f"on {cores} cores of {processor()}{load}"
    where = "" if machine in PAGE.read_text().partition("\n## ")[0] else f", {machine}"
    return f"`benchmarks/{Path(script).name}` measured this on {datetime.date.today()}{where}."


def write_section(text: str) -> None:
    """Replace the section that has the same first line, or add it at the end."""
    old = re.split(r"^(?=## )", PAGE.read_text(), flags=re.MULTILINE)
    sections = {section.splitlines()[0]: section.strip() for section in [*old, text] if section.strip()}
    PAGE.write_text("\n\n".join(sections.values()) + "\n")
