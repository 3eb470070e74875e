"""Draw the figures that the programs in the tutorial and in the guide to bounds write."""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1] / "docs"

if __name__ == "__main__":
    for guide in ("tutorial.md", "bounds.md"):
        blocks = re.findall(r"```python\n(.*?)```", (DOCS / "guides" / guide).read_text("utf-8"), re.DOTALL)
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([sys.executable, "-c", "\n".join(blocks)], cwd=folder, check=True)
            for figure in Path(folder).glob("*.png"):
                shutil.copy(figure, DOCS / "figures")
