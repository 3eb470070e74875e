"""Write ``src/verify_rates/__init__.pyi``, from which editors and type checkers learn the names that load late."""

import inspect
import re
import subprocess
import sys
import textwrap
from annotationlib import Format, get_annotations
from pathlib import Path

import verify_rates as vr
from verify_rates._arguments.values import TAKE_EXPERIMENTS

ROOT = Path(__file__).resolve().parents[2]
STUB = ROOT / "src" / "verify_rates" / "__init__.pyi"
HEAD = "# Written by `make stub` from the tables in __init__.py and the signatures of the functions.\n"
PLAIN = re.compile(r"(int|bool|str|None|Method| \| )+")  # other arguments also take texts, so they are not narrowed
OF_GRIDS = {  # the arguments with which a function returns Histories
    "simulate": (
        "  # type: ignore[overload-overlap]\n"  # other changes of an experiment give a History
        "method: str | Method | Experiment, *parts: object, over: Mapping[str, object]",
        "method: Histories",
    )
}


def argument(parameter, is_first_by_name):
    stars = {parameter.VAR_POSITIONAL: "*", parameter.VAR_KEYWORD: "**"}.get(parameter.kind, "*, " * is_first_by_name)
    written = re.sub(r"\w+\.", "", inspect.formatannotation(parameter.annotation))
    annotation = written if PLAIN.fullmatch(written) else "object"
    return f"{stars}{parameter.name}: {annotation}" + ("" if parameter.default is parameter.empty else " = ...")


def definition(name, imports):
    """A function that reads texts, with the arguments that the reading adds."""
    function = getattr(vr, name)
    signature, scope = inspect.signature(function), inspect.unwrap(function).__globals__
    result = get_annotations(inspect.unwrap(function), format=Format.STRING).get("return", "")
    if inspect.isclass(kind := scope.get(result)) and kind.__module__.startswith("verify_rates."):
        if result not in vr.__all__:
            imports.add(f"from {kind.__module__} import {result}")
    elif result.startswith("dict"):
        result = "dict[str, Any]"
    else:
        result = "Any"
    by_name = [p for p in signature.parameters.values() if p.kind is p.KEYWORD_ONLY]
    usual_ones = [p for p in signature.parameters.values() if not (name in OF_GRIDS and p.name == "over")]
    arguments = ", ".join(argument(p, p in by_name[:1]) for p in usual_ones)
    paragraph = (inspect.getdoc(function) or name).partition("\n\n")[0].replace("\\", "\\\\")
    summary = "\n    ".join(textwrap.wrap(paragraph, width=108))
    usual = f'def {name}({arguments}) -> {result}:\n    """{summary}"""\n'
    if name not in TAKE_EXPERIMENTS:
        return usual
    imports.add("from typing import overload")
    grids = "".join(
        f"@overload\ndef {name}({one}, **changes: object) -> Histories: ...\n" for one in OF_GRIDS.get(name, ())
    )
    return f"@overload\n{usual}{grids}@overload\ndef {name}(method: Experiment, **changes: object) -> {result}: ...\n"


def text():
    imports = {
        "from collections.abc import Mapping",
        "from typing import Any",
        "from verify_rates.solvers.method import Method",
    }
    imports |= {f"from {module} import {name} as {name}" for name, module in vr._PUBLIC.items() if name not in vr._READ}
    definitions = [definition(name, imports) for name in sorted(vr._READ)]
    stub = "\n".join([HEAD, *sorted(imports), "", "__version__: str", f"__all__ = {vr.__all__}", *definitions])
    for command in (["check", "--fix-only", "--select", "I"], ["format"]):
        ruff = [sys.executable, "-m", "ruff", *command, "--stdin-filename", str(STUB), "-"]
        stub = subprocess.run(ruff, input=stub, capture_output=True, text=True, check=True).stdout
    return stub


if __name__ == "__main__":
    STUB.write_text(text())
