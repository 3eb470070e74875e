"""A theorem as one file that needs nothing but Lean, and Lean's verdict on it."""

import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from verify_rates._support.outputs import write_file
from verify_rates._support.plain_data import Plain
from verify_rates.errors import UsageError
from verify_rates.proofs_check.checker import Refused
from verify_rates.proofs_check.lean.library import Proved

FOLDER = Path(__file__).parent
VERSION = (FOLDER / "lean-toolchain").read_text(encoding="utf-8").strip().rpartition(":v")[2]
AXIOMS = ("propext", "Classical.choice", "Quot.sound")  # Lean's own three
DEFINITIONS = "VerifyRates.Definitions"
IMPORT = re.compile(r"^import (\S+)\n", re.M)
OPTIONS = "set_option linter.all false\nset_option maxHeartbeats 0\nset_option maxRecDepth 100000"
MOST_SECONDS = 900  # for one file
LONGEST_REASON = 300  # characters of Lean's message


def module_text(name: str) -> str:
    return FOLDER.joinpath(*name.split(".")).with_suffix(".lean").read_text(encoding="utf-8")


def with_imports(names: Iterable[str]) -> list[str]:
    """These modules and all that they import, each after its imports. Lean's own modules are not opened."""
    found: list[str] = []
    for name in names:
        found += [name] if name.startswith("Lean.") else [*with_imports(IMPORT.findall(module_text(name))), name]
    return list(dict.fromkeys(found))


def _definitions(statement: str) -> tuple[str, str]:
    """The definitions that a statement needs, and the others."""
    needed: list[str] = []
    others: list[str] = []
    for block in reversed(module_text(DEFINITIONS).split("\n\n")[1:]):
        names, code = (
            re.findall(r"^(?:def|structure) (\w+)", block, re.M),
            re.sub("/--.*", "", "\n".join([statement, *needed])),
        )
        used = not names or re.search(rf"\b({'|'.join(names)})\b", code)
        needed[:0] = [block] * bool(used)
        others[:0] = [block] * (not used or block.startswith(("namespace", "variable", "end")))
    return "\n\n".join(needed), "\n\n".join(others)


@dataclass(frozen=True)
class Theorem(Plain):
    """A theorem in Lean.

    Attributes
    ----------
    statement : what a reader has to check.
    proof : what Lean checks; empty if the modules hold statement and proof.
    modules : the modules of the library that it needs.
    name : the name of the proof.
    """

    statement: str
    proof: str
    modules: tuple[str, ...]
    name: str = "proved"

    def __str__(self) -> str:
        return self.statement

    @property
    def text(self) -> str:
        """The whole file: definitions, statement, library and proof."""
        names = with_imports(self.modules)
        bodies = [
            IMPORT.sub("", module_text(name)) for name in names if name != DEFINITIONS and not name.startswith("Lean.")
        ]
        parts = [f"/- Written by verify-rates for Lean {VERSION}. Check it with: lean FILE -/"]
        parts.append("".join(f"import {name}\n" for name in names if name.startswith("Lean.")) + OPTIONS)
        if self.proof:
            needed, others = _definitions(self.statement)
            rest = "/-! You can stop reading here. The rest proves `Claim`, and Lean checks it. -/"
            parts += [
                needed,
                f"open VerifyRates in\n{self.statement}",
                rest,
                others,
                *bodies,
                "open VerifyRates",
                self.proof,
            ]
        else:
            parts += [module_text(DEFINITIONS), *bodies]
        return "\n\n".join(part.strip() for part in parts) + f"\n\n#print axioms {self.name}\n"

    def write(self, path: str | Path) -> Path:
        """Write the file and return its path."""
        return write_file(path, self.text)

    def check(self) -> list[str]:
        """Run Lean and return the axioms that the proof uses.

        Errors: Refused if Lean rejects it.  UsageError if Lean is missing, cannot start, or does not finish.
        """
        try:
            ran = subprocess.run(
                [lean(), "--stdin"], input=self.text, capture_output=True, encoding="utf-8", timeout=MOST_SECONDS
            )
        except subprocess.TimeoutExpired:
            raise UsageError(f"the proof is not checked: Lean did not finish in {MOST_SECONDS} seconds.") from None
        except OSError as error:
            raise UsageError(f"the proof is not checked: Lean cannot start ({error.strerror}).") from None
        if ran.returncode == 0:
            return axioms(ran.stdout, self.name)
        objection = re.search(r"^<stdin>:\d+:\d+: error(?:\([^)]*\))?:? *(.*)", ran.stdout, re.MULTILINE)
        if objection is None:
            said = (ran.stderr or ran.stdout).strip().partition("\n")[0][:LONGEST_REASON]
            why = f"Lean stopped with exit code {ran.returncode}" + (f" ({said})" if said else "")
            raise UsageError(f"the proof is not checked: {why}.")
        if (installed := _installed_version()) != VERSION:
            raise UsageError(
                f"the proof is not checked: it is written for Lean {VERSION}, and Lean {installed} objects to it."
            )
        raise Refused(objection[1][:LONGEST_REASON] or "Lean reports an error")


def _installed_version() -> str:
    said = subprocess.run([lean(), "--version"], capture_output=True, encoding="utf-8", errors="replace").stdout
    version = re.search(r"version ([\w.-]+)", said)
    return version[1] if version else "of an unknown version"


def axioms(output: str, name: str) -> list[str]:
    """Read a theorem's axioms from Lean's output.

    A non-standard axiom, as from an unfinished proof, raises Refused.
    """
    found = re.search(rf"'{re.escape(name)}' depends on axioms: \[([^]]*)\]", output)
    if not found and f"'{name}' does not depend on any axioms" in output:
        return []
    if not found:
        raise Refused(f"Lean did not list the axioms of {name}")
    used = [axiom.strip() for axiom in found[1].split(",")]
    if others := [axiom for axiom in used if axiom not in AXIOMS]:
        raise Refused(f"the proof uses the axiom {others[0]}")
    return used


def lean() -> str:
    """The program: the one that ``make lean`` put into this Python environment, or the one on the PATH."""
    found = shutil.which("lean", path=Path(sys.prefix, "lean", "bin")) or shutil.which("lean")
    if found is None:
        raise UsageError(
            f"Lean is not installed; run 'make lean', or put lean {VERSION} on the PATH (conda-forge has it as lean4)."
        )
    return found


def of_library(entry: Proved) -> Theorem:
    """A theorem of the library."""
    module = f"Theorems.{entry.module}"
    statement = next(
        block for block in module_text(module).split("\n\n") if f"abbrev {entry.statement} " in block
    ).removesuffix("\nend")
    proofs = f"{module}.Proof" if (FOLDER / "Theorems" / entry.module).is_dir() else module
    return Theorem(statement, "", (proofs,), f"VerifyRates.{entry.module}.{entry.proof}")
