"""CPU seconds of the first example of ``compare``: python benchmarks/compare.py [--write]

It runs three times in one empty cache folder: with nothing compiled, with compiled code, and with kept runs too.
"""

import os
import resource
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from page import processor, write_section

EXAMPLE = "compare dd_ef_sgd local_sgd gd --latency 1ms:10s:5 --plot figure.pdf"
MOST_SECONDS = {
    "nothing is compiled, as after the installation": 60,
    "the code is compiled": 50,
    "the runs are kept": 50,
}


def cpu_seconds(folder: Path) -> float:
    """Of one call in a new process."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    command = [sys.executable, "-m", "verify_rates.cli", *EXAMPLE.split()]
    environment = os.environ | {"VERIFY_RATES_CACHE": str(folder / "cache")}
    subprocess.run(command, cwd=folder, env=environment, check=True, capture_output=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measured() -> list[float]:
    """In the order of ``MOST_SECONDS``."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        cold = cpu_seconds(folder)
        shutil.rmtree(folder / "cache" / "comparisons")
        return [cold, cpu_seconds(folder), cpu_seconds(folder)]


if __name__ == "__main__":
    seconds = dict(zip(MOST_SECONDS, measured(), strict=True))
    lines = [
        "## Runs beside bounds",
        "",
        f"`python benchmarks/compare.py` times `verify-rates {EXAMPLE}` in a new process, on {processor()}.",
        "",
        "| before the call | CPU seconds |",
        "| --- | --- |",
        *(f"| {state} | {spent:.0f} |" for state, spent in seconds.items()),
    ]
    print("\n".join(lines))
    if "--write" in sys.argv:
        write_section("\n".join(lines))
    sys.exit(any(spent > MOST_SECONDS[state] for state, spent in seconds.items()))
