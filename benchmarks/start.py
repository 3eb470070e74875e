"""CPU seconds of ``verify-rates --help``, beside a Python that only imports click.  The aim is 0.3 s.

python benchmarks/start.py
"""

import resource
import subprocess
import sys

REPEATS = 7


def spent() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return children.ru_utime + children.ru_stime


def seconds(*arguments: str) -> float:
    before = spent()
    subprocess.run([sys.executable, *arguments], check=True, capture_output=True)
    return spent() - before


if __name__ == "__main__":
    ours = min(seconds("-m", "verify_rates.cli", "--help") for _ in range(REPEATS))
    bare = min(seconds("-c", "import click") for _ in range(REPEATS))
    print(f"--help: {ours:.3f} s; click alone: {bare:.3f} s; ratio {ours / bare:.1f}")
