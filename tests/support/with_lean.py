"""Run Lean in tests.

Modules of the library are compiled once and imported, which is faster than a file that holds them.
"""

import os
import subprocess

import pytest

from verify_rates.errors import UsageError
from verify_rates.proofs_check.lean import source


def program():
    """Lean, or a skipped test. With REQUIRE_LEAN set, a missing Lean is a failure."""
    try:
        return source.lean()
    except UsageError as why:
        (pytest.fail if os.environ.get("REQUIRE_LEAN") else pytest.skip)(f"needs Lean: {why}")


class Lean:
    def __init__(self, tmp_path_factory):
        """All test files and processes of a run share the compiled modules."""
        own = tmp_path_factory.getbasetemp()
        self.folder = (own.parent if "PYTEST_XDIST_WORKER" in os.environ else own) / "lean"
        self.program = program()

    def _run(self, *arguments, text=None):
        where = {
            "cwd": source.FOLDER,
            "env": os.environ | {"LEAN_PATH": str(self.folder)},
            "timeout": source.MOST_SECONDS,
        }
        return subprocess.run(
            [self.program, "-j1", *arguments], input=text, capture_output=True, encoding="utf-8", **where
        )

    def run(self, modules, text):
        for path in (name.replace(".", "/") for name in source.with_imports(modules) if not name.startswith("Lean.")):
            compiled = self.folder / f"{path}.olean"
            if not compiled.exists():
                compiled.parent.mkdir(parents=True, exist_ok=True)
                unfinished = compiled.with_suffix(f".{os.getpid()}.olean")
                ran = self._run("-Dlinter.all=false", "-o", unfinished, f"{path}.lean")
                assert (ran.returncode, ran.stdout) == (0, ""), ran.stdout + ran.stderr
                unfinished.replace(compiled)
        return self._run("--stdin", text="".join(f"import {name}\n" for name in modules) + f"{source.OPTIONS}\n{text}")

    def errors(self, theorem):
        """What Lean says against a generated theorem; nothing if it accepts it with its own axioms."""
        ran = self.run(theorem.modules, f"open VerifyRates\n{theorem.statement}\n{theorem.proof}\n#print axioms proved")
        return (
            ""
            if ran.returncode == 0 and source.axioms(ran.stdout, "proved")
            else f"{ran.returncode}: {ran.stdout}{ran.stderr}"
        )
