"""A real TeX for tests.  They are skipped without one, unless REQUIRE_TEX=1."""

import os
import shutil
import subprocess

import pytest
from waiting import HUNG


def compiled(document, folder):
    """The log of pdflatex, which must end without an error."""
    if shutil.which("pdflatex") is None:
        (pytest.fail if os.environ.get("REQUIRE_TEX") == "1" else pytest.skip)("pdflatex is not installed")
    (folder / "paper.tex").write_text(document, encoding="utf-8")
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "paper.tex"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, errors="replace", timeout=HUNG)
    assert done.returncode == 0, done.stdout[-1500:]
    assert (folder / "paper.pdf").read_bytes().startswith(b"%PDF")
    return done.stdout
