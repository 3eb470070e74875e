"""The Python of the README and the guides passes mypy."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)


def write_programs(folder):
    """A block that imports the package begins a new program, and any other continues the one before it."""
    for page in [ROOT / "README.md", *(ROOT / "docs" / "guides").glob("*.md")]:
        programs = []
        for block in BLOCK.findall(page.read_text(encoding="utf-8")):
            if "import verify_rates" in block or not programs:
                programs.append("import verify_rates as vr\n")
            programs[-1] += block
        for number, program in enumerate(programs):
            (folder / f"{page.stem}_{number}.py").write_text(program, encoding="utf-8")


@pytest.mark.exhaustive
def test_mypy_accepts_the_guides(tmp_path):
    write_programs(tmp_path)
    (tmp_path / "typo.py").write_text("import verify_rates as vr\nvr.Experiment('gd', 'quadratic').problem.nn\n")
    options = ["--follow-imports=silent", "--disable-error-code=name-defined"]  # a guide leaves variables to its reader
    done = subprocess.run([sys.executable, "-m", "mypy", *options, tmp_path], cwd=ROOT, capture_output=True, text=True)
    errors = [line for line in done.stdout.splitlines() if ": error: " in line]
    assert len(errors) == 1 and "typo.py" in errors[0], done.stdout
