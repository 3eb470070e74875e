"""Write the manual's table of what combines, from the table that gives the refusals: python website/limits.py"""

import re
from pathlib import Path

from verify_rates.theory._lyapunov.rounds.combinations import limits_in_markdown

PAGE = Path(__file__).parent.parent / "docs" / "reference" / "limits.md"
TABLE = re.compile(r"^\| feature \|.*(\n\|.*)*", re.MULTILINE)

if __name__ == "__main__":
    PAGE.write_text(TABLE.sub(lambda _: limits_in_markdown(), PAGE.read_text(encoding="utf-8")), encoding="utf-8")
