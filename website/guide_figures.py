"""Draw the figures that the program in the guide to bounds writes."""

import re
import subprocess
import sys
from pathlib import Path

DOCS = Path(__file__).resolve().parents[1] / "docs"

if __name__ == "__main__":
    (program,) = re.findall(r"```python\n(.*?)```", (DOCS / "guides" / "bounds.md").read_text("utf-8"), re.DOTALL)
    subprocess.run([sys.executable, "-c", program], cwd=DOCS / "figures", check=True)
