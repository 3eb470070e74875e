"""Import paths of released versions.  A name that has moved to another file is still found under its old path."""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

# Old module -> where its names are now: "folder.a,b" stands for folder.a and folder.b.
HOMES = {
    "checks.runs": "checks.moments",
    "checks.verdicts": "checks.result",
    "cli.arguments": "values userfile cli.measured",
    "cli.options": "cli.measured",
    "plots.data": "plots.comparison",
    "proofs_check.coordinates": "proofs_check.expecting",
    "solvers.compressors": "solvers.common_compressors,base_compressor",
    "solvers.engine.compiled": "solvers.kernels.own_kernels",
    "solvers.topologies": "solvers.graphs",
    **{f"solvers.engine.{name}": f"solvers.kernels.{name}" for name in ("cache", "own_kernels", "signatures")},
    "theory.calculators": "",
    **{f"theory.calculators.{name}": f"theory.protocols.{name}" for name in ("lines", "messages", "streams")},
    "theory.calculators.zen": "theory.papers.zen theory.protocols.sparse",
    "theory.calculators.rar_scheduling": "theory.papers.rar_scheduling theory.protocols.cluster",
    "theory.calculators.lupa_schedule": "theory.papers.lupa",
    "theory.calculators.matcha_budget": "theory.papers.matcha",
    **{f"theory.{name}": f"theory.choose.{name},choice" for name in ("closed_loop", "planner", "sensitivity", "tune")},
    **{f"theory.{name}": f"theory.letters.{name}" for name in ("told", "units")},
    **{f"theory.{name}": f"theory.timeline.{name}" for name in ("stragglers", "traffic")},
    **{f"theory.{name}": f"theory.worst_case.{name}" for name in ("groups", "potentials")},
    "theory.contraction": "theory.lyapunov.contraction,programs theory.worst_case.features",
    "theory.evidence": "theory.protocols.evidence",
    "theory.measured": "theory.inputs.measured,links,models",
    "theory.networks": "theory.inputs.traces theory.timeline.networks",
    "theory.profiles": "theory.inputs.profiles",
    "theory.quadratic": "theory.quadratic.transfer,forms,stability,moments",
    "theory.symbols": "theory.letters.symbols,functions,numbers,table",
    "theory.timeline.events": "theory.timeline.periods",
    "theory.worst_case.assemble": "theory.worst_case.cones",
    "theory.worst_case.solve": "theory.worst_case.initial,question",
    "theory.worst_case.world": "theory.worst_case.steps,setting,points",
}
PACKAGE = "verify_rates."


def homes(old: str) -> list[str] | None:
    """The modules that hold the names of an old one; None where nothing has moved.

    >>> homes("theory.worst_case.solve"), homes("theory.calculators.acco")
    (['theory.worst_case.initial', 'theory.worst_case.question'], ['theory.papers.acco'])
    """
    if old not in HOMES:
        return [old.replace("calculators", "papers")] if old.startswith("theory.calculators.") and old.count(".") == 2 else None
    groups = [group.rpartition(".") for group in HOMES[old].split()]
    return [folder + dot + name for folder, dot, names in groups for name in names.split(",")]


class _Loader:
    """Loads a module, or an empty one where the file is gone, and lets it look for missing names in their new homes."""

    def __init__(self, own: Any, places: list[str]) -> None:
        self.own, self.places = own, places

    def __getattr__(self, name: str) -> Any:
        return getattr(self.own, name)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        def find(name: str) -> Any:
            inside = f"{module.__name__}.{name}".removeprefix(PACKAGE) in self.places  # a file of this folder: Python imports it
            for place in () if inside or name.startswith("__") else self.places:
                if name in (names := vars(importlib.import_module(PACKAGE + place))):
                    return names[name]
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

        if self.own:
            self.own.exec_module(module)
        vars(module).setdefault("__getattr__", find)


class _Finder:
    def find_spec(self, name: str, path: Any, target: Any = None) -> ModuleSpec | None:
        if not name.startswith(PACKAGE) or (places := homes(name.removeprefix(PACKAGE))) is None:
            return None
        spec: Any = PathFinder.find_spec(name, path) or ModuleSpec(name, None, is_package=not places)
        spec.loader = _Loader(spec.loader, places)
        return spec


def keep_old_paths() -> None:
    """Make the old paths work in this process."""
    sys.meta_path.insert(0, _Finder())
