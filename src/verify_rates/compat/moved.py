"""Import paths of released versions.

A name that has moved to another file, or is retired, is still found under its old path.
The tables may call a module by any name that it has had, so a move never changes an older entry.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Mapping
from functools import cache
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, TypeVar

from verify_rates.compat import _former_paths
from verify_rates.compat.former_constants import FORMER_CONSTANTS

# A folder -> its parts that have gained an underscore.  The names inside such a part have lost theirs.
_MADE_PRIVATE = {
    "": "arguments browse guaranteed pages plots support runs sweeps",
    "checks": "attacks base by_runs by_worst_case attack_plan cluster evidence pipeline processes theorems",
    "checks.reports": "junit keys notes standing store",
    "cli": "common front",
    "problems": "columns minimise rounding",
    "solvers": "engine kernels readers traced chunks inferred kinds layouts own specs sums",
    "solvers.compressors": "kernels",
    "solvers.topologies": "edge_files",
    "theory": (
        "choose formulas inputs letters lyapunov quadratic sdp symbolic theorems timeline typeset worst_case "
        "own_terms sums"
    ),
    "theory.protocols": "cluster lines messages sparse streams",
}
_SYMBOLIC = (
    "algebra",
    "classes",
    "setting",
    "inputs",
    "initial",
    "points",
    "conditions",
    "unknowns",
    "oracles",
    "world",
    "apart",
    "grouped",
    "modes",
    "noise",
    "errors",
    "steps",
    "reach",
    "idle",
    "features",
    "ahead",
    "assemble",
    "interior",
)
_SCRIPTS = (
    "of_deco",
    "of_overlap",
    "of_momenta",
    "of_loscar",
    "of_absolute_compression",
    "of_gossip",
    "of_error_feedback",
    "of_allocation",
    "of_descent",
    "of_local_steps",
    "of_sharp_rates",
    "of_cocoa",
    "lemmas",
    "proof",
)
_SHORT_PROOFS = ("ledger", "shorten", "squares", "written")
_RETIRED_FILES = ("bounds", "commands", "engine", "papers", "programs", "steps")
# A folder -> its files that lay in the folder above it.  "a=b" is called b there.
_SORTED_INTO = {
    "arguments": "values userfile",
    "browse": "listing readings doctor",
    "support": "later limits plain textfiles views",
    "compat": "moved former_constants retired",
    "checks.reports": "result report notes standing junit witness store keys",
    "checks.attacks": (
        "attack attack_arenas attack_axes attack_border attack_climb attack_domain attack_faces attack_points "
        "attack_record attack_terms monomial orders chosen summands"
    ),
    "checks.by_worst_case": (
        "exact question scope starts noisy contraction every_n guard members instances step_sizes"
    ),
    "checks.by_runs": "runs membership moments parabolas search signs formula",
    "checks.base": "accuracy arithmetic ignored letters meanings points records reductions statistics trust verdicts",
    "cli.common": "options output meanings waiting progress measured latex",
    "solvers.engine.compiler": (
        "assembler instructions machine rare_words compiled_words compiled_layouts integers untraced"
    ),
    "theory.lyapunov.long": (
        "long_bounds long_contraction long_inequalities long_phases long_program long_quadratics long_round"
    ),
    "theory.lyapunov.proof": "rate_program rate_inequality rate_choice rate_on_quadratics",
    "theory.lyapunov.numerical": "programs descent lower_end",
    "theory.lyapunov.rounds": "script scripted_round random_round round_question rounding",
    "theory.symbolic.reachable": "reach rest states features ahead",
    "theory.symbolic.interpreters": (
        "apart assembler blocks conditions grouped initial mean_square modes noise oracles past points steps "
        "unknowns world worlds"
    ),
    "theory.symbolic.assumptions": "classes interpolation setting inputs mixing statement",
    "theory.symbolic.vectors": "algebra rationals elimination records named errors hints",
    "theory.sdp.precise": "balls high_precision chain_solver",
    "theory.timeline.tasks": "load periods transfers events simulate rounds long_rounds replay cycles chrome",
    "theory.worst_case.instances": (
        "instance interpolant random_replay record_checks recording replay unpacking outcomes factoring"
    ),
    "cli._commands": (
        "catalogue claims documents new plan prove rate real_code runs sweep theorems times worst_cases "
        "_compare=compare"
    ),
    "checks.attacks.points": (
        "attack_arenas=arenas attack_border=border attack_domain=domain attack_points=tried attack_record=record "
        "summands"
    ),
    "checks.attacks.faces": "attack_axes=axes attack_climb=climb attack_faces=face attack_terms=terms monomial",
    "problems.families": (
        "embedding factorisation glm mixture network phase_retrieval pl quadratic ridge_dual scalar "
        "_hard=hard _language=language _low_rank=low_rank"
    ),
    "problems._data": "data=datasets data_tables=tables sharded shards",
    "problems._kernels": "kernels=gradients custom_kernels=custom nonconvex_kernels=nonconvex dense_rows",
    "problems._sums": "sums=problem members terms zeros",
    "proofs_check._writers": (
        "averaging certificates chains coordinates exactly expecting flat guess lyapunov multipliers retracing trace "
        "rates=rate_certificates"
    ),
}
_PRICES = "number_formats question.axes question.bandwidth_trace question.settings"  # pickles may name them
# Old module -> the same file under its next name.  All its names give one module, and the tables may use any of them.
RENAMED = {
    **{
        ".".join([*folder.split(".")[:-1], name.partition("=")[0]]): f"{folder}.{name.rpartition('=')[2]}"
        for folder, names in _SORTED_INTO.items()
        for name in names.split()
    },
    **{f"theory.lyapunov.readable.{name}": f"compat.retired.{name}" for name in _SHORT_PROOFS},
    **{f"retired.{name}": f"compat.retired.{name}" for name in _RETIRED_FILES},
    **{f"theory.worst_case.{name}": f"theory.symbolic.{name}" for name in _SYMBOLIC},
    **{f"proofs_check.{name}": f"proofs_check.scripts.{name}" for name in _SCRIPTS},
    **{f"theory.lyapunov.rounds.{name}": f"theory.symbolic._scripts.{name}" for name in ("script", "random_round")},
    **{f"_compare.{name}": f"_pricing.{name.rpartition('.')[2]}" for name in _PRICES.split()},
    "theory.worst_case.cones": "theory.sdp.cones",
    "theory.worst_case.backends": "theory.sdp.backends",
    "theory.worst_case.bounds": "theory.sdp.verify",
    "theory.worst_case.refine": "theory.sdp.strategy",
    "theory.worst_case.path": "theory.sdp.central_path",
    "theory.worst_case.newton": "theory.sdp.newton",
    "theory.worst_case.facial": "theory.sdp.facial",
    "theory.worst_case.working_set": "theory.sdp.working_set",
    "theory.worst_case.low_rank": "theory.sdp.low_rank",
    "theory.worst_case.zoom": "theory.sdp.high_precision",
    "theory.worst_case.precise": "theory.sdp.chain_solver",
    "theory.lyapunov.inequalities": "theory.sdp.search",
    "theory.worst_case.groups": "theory.lyapunov.ef21_groups",
    "theory.worst_case.picture": "plots.instance",
    "theory.timeline.gantt": "plots.gantt",
    "theory.timeline.pictures": "plots.collectives",
    "solvers.base_compressor": "solvers.compressors.base",
    "solvers.block_compressors": "solvers.compressors.blocks",
    "solvers.common_compressors": "solvers.compressors.common",
    "solvers.compressor_check": "solvers.compressors.check",
    "solvers.compressor_kernels": "solvers.compressors.kernels",
    "_work.result_cache": "solvers._caching.result_cache",
    "solvers.graphs": "solvers.topologies.fixed_graphs",
    "solvers.switching": "solvers.topologies.switching",
}
# Old module -> where its names are now: "folder.a,b" stands for folder.a and folder.b.
HOMES = {
    "checks.runs": "checks.moments",
    "checks.verdicts": "checks.result",
    "cli.arguments": "values userfile cli.measured",
    "cli.options": "cli.measured",
    "cli.times": "cli.plan",
    "guaranteed.curves": "guaranteed.job,bounded_errors",
    "plots.data": "plots.comparison",
    "plots.gantt": "theory.timeline.walk",
    "problems.rounding": "problems._spectra",
    "proofs_check.coordinates": "proofs_check.expecting",
    "solvers.compressors": "solvers.common_compressors,base_compressor",
    "solvers.engine.compiled": "solvers.kernels.own_kernels",
    "solvers.method": "errors",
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
    "theory.choose.decision": "theory.choose.rows",
    "theory.groups": "theory.worst_case.groups",
    "theory.potentials": "theory.worst_case.potentials,links",
    "theory.choose.sensitivity": "plots.plans",
    "theory.contraction": "theory.lyapunov.contraction,programs theory.worst_case.features",
    "theory.lyapunov.contraction": "theory.lyapunov._noiseless.contraction theory.lyapunov.numerical._verified",
    "theory.lyapunov.neighbourhood": "theory.lyapunov._noiseless.neighbourhood",
    "theory.lyapunov.sublinear": "theory.lyapunov._noiseless.sublinear",
    "theory.lyapunov.rate": "theory.lyapunov._job",
    "theory.evidence": "theory.protocols.evidence",
    "theory.inputs.logs": "theory.inputs.iperf,nccl",
    "theory.inputs.tables": "textfiles",
    "theory.measured": "theory.inputs.measured,links,models",
    "theory.networks": "theory.inputs.traces theory.timeline.networks",
    "theory.profiles": "theory.inputs.profiles",
    "theory.quadratic": "theory.quadratic.transfer,forms,stability,moments",
    "theory.quadratic.transfer": "theory.quadratic.recursion",
    "theory.symbols": "theory.letters.symbols,functions,numbers,table",
    "theory.timeline.events": "theory.timeline.periods",
    "theory.worst_case.apart": "theory.symbolic.mixing",
    "theory.worst_case.assemble": "theory.sdp.cones,conic",
    "theory.worst_case.instance": "theory.worst_case.factoring",
    "theory.worst_case.noise": "theory.symbolic.worlds",
    "theory.worst_case.reach": "theory.symbolic.states,rest",
    "theory.worst_case.potentials": "theory.worst_case.links",
    "theory.worst_case.replay": "theory.worst_case.unpacking",
    "theory.worst_case.solve": "theory.worst_case.initial,question",
    "theory.worst_case.world": "theory.worst_case.steps,setting,points",
}
# Old module -> a file of the folder retired, and the names that it keeps for that module: "a=b" is called b there.
RETIRED = {
    "browse.listing": "classes Reading=Applicability",
    "browse.readings": "classes Reading=Applicability",
    "proofs_check.lean.expectation": "classes RandomReading=RandomRunInLean",
    "proofs_check.lean.reading": "classes Reading=RunInLean",
    "theory.inputs.logs": "classes Reading=MeasuredLink",
    "checks.processes": "values T",
    "plots.comparison": "figures FURTHER LAST_SHARE MAX_CHOICES Search best_of",
    "theory.formulas.reading": "formulas LetterWorld",
    "theory.papers.khaled_2025": "values ONE",
    "theory.worst_case.classes": "values Inequalities Products Rows",
    "theory.worst_case.interior": "values POSITIONS",
    "checks.signs": "steps SignWorld",
    "checks.witness": "commands formula",
    "cli.arguments": "commands link_tables measured problem_from",
    "cli.options": "commands Group Mixing",
    "pages.text": "commands calculators",
    "proofs_check.refinement": "programs refined=refined_chain",
    "solvers.compressor_kernels": "engine kth_largest",
    "solvers.engine.cache": "engine keyed package_folder package_key renamed",
    "solvers.inferred": "steps StepNumber",
    "solvers.kinds": "steps IN_PLACE KindWorld MOST MOST_COINS Measured SHORT Token every_way",
    "solvers.sums": "steps Names",
    "theory.choose.choice": "plans graphs_of",
    "theory.choose.planner": "plans bytes_shares graphs_of",
    "theory.planner": "plans bytes_shares graphs_of",
    "theory.choose.guarantee": "bounds distances",
    "theory.choose.closed_loop": "loops LoopRun compare deco fixed run_loop",
    "theory.closed_loop": "loops LoopRun compare deco fixed run_loop",
    "theory.clock": "steps LONGEST repeats",
    "solvers.engine.compiled": "engine CompiledWorld Inputs Outputs Parts",
    "theory.calculators.ab_training": "papers train",
    "theory.calculators.acco": "papers memory",
    "theory.calculators.adaptive_dfl": "papers link",
    "theory.calculators.copo": "papers copo distances embed",
    "theory.calculators.decoupled_diloco": "papers outer_step printed_saving token_weight",
    "theory.calculators.deepcompile": "papers best_placement list_schedule offload reload",
    "theory.calculators.dgc": "papers code_density local_clip paper_density",
    "theory.calculators.het": "papers bytes_of fresh_at_zero",
    "theory.calculators.lupa_schedule": "papers adaptive run schedule",
    "theory.calculators.matcha_budget": "papers sampled_run",
    "theory.calculators.poplar": "papers curve independent",
    "theory.calculators.rar_scheduling": "papers baseline heard",
    "theory.calculators.topk_empirical": "papers saves_bytes",
    "theory.calculators.zen": "papers choice imbalance",
    "theory.calculators.zero_one_adam": "papers released_sync_steps",
    "theory.measured": "commands cell csv_rows",
    "theory.worst_case.assemble": "programs rescaled turned",
    "theory.worst_case.growth": "programs grows values_by_size",
    "theory.worst_case.refine": "programs refined",
    "theory.worst_case.solve": "programs at_rest",
}
PACKAGE = "verify_rates."
_Entry = TypeVar("_Entry")


def _marked(module: str) -> str:
    """A name with its underscore where it stands today: at the top of a private part, and nowhere inside it.

    >>> _marked("theory.lyapunov._stored"), _marked("theory.claims")
    ('theory._lyapunov.stored', 'theory.claims')
    """
    parts = module.split(".")
    for depth, part in enumerate(parts):
        if part in _MADE_PRIVATE.get(".".join(parts[:depth]), "").split():
            inside = [name if name.startswith("__") else name.removeprefix("_") for name in parts[depth + 1 :]]
            return ".".join([*parts[:depth], f"_{part}", *inside])
    return module


_NEXT_NAME = {_marked(old): _marked(new) for old, new in RENAMED.items()}
_NEXT_NAME |= {
    f"{folder}.{pair.partition('=')[0]}": f"{folder}.{pair.partition('=')[2]}"
    for folder, pairs in _former_paths.FILES.items()
    for pair in pairs.split()
}
# ``from old.folder import old_file`` looks for the file under the folder's present name.
_FORMER_FOLDERS = {new: old for old, new in _former_paths.FOLDERS.items()}


def _in_folder(module: str, folders: Mapping[str, str]) -> str:
    """The name of a module after its folder has been renamed."""
    for old, new in folders.items():
        if f"{module}.".startswith(f"{old}."):
            return new + module.removeprefix(old)
    return module


@cache
def _today(module: str) -> str:
    """The name of a module after all its renames.

    >>> _today("verify_rates.theory.worst_case.cones"), _today("errors")
    ('theory._sdp.cones', 'errors')
    """
    name = _marked(_in_folder(module.removeprefix(PACKAGE), _FORMER_FOLDERS))
    while name in _NEXT_NAME:
        name = _NEXT_NAME[name]
    return _in_folder(name, _former_paths.FOLDERS)


_WITH_FORMER_PARTS = {*_MADE_PRIVATE, "proofs_check", *map(_today, _former_paths.FILES)}


def _entries(table: Mapping[str, _Entry], module: str) -> list[_Entry]:
    """What a table lists under any name of a module."""
    today = _today(module)
    return [entry for name, entry in table.items() if _today(name) == today]


def _former_part(folder: str, name: str) -> ModuleType | None:
    """The module that a folder had as an attribute, as in ``vr.theory.lyapunov``; None if it had no such part."""
    old = f"{folder}.{name}".removeprefix(PACKAGE)
    return None if _today(old) == old else importlib.import_module(PACKAGE + old)


def homes(old: str) -> list[str] | None:
    """The modules that hold the names of an old one; None where nothing has moved.

    >>> homes("theory.worst_case.solve"), homes("theory.calculators.acco")
    (['theory.worst_case.initial', 'theory.worst_case.question'], ['theory.papers.acco'])
    """
    listed = _entries(HOMES, old)
    if not listed:
        is_calculator = old.startswith("theory.calculators.") and old.count(".") == 2
        return [old.replace("calculators", "papers")] if is_calculator else None
    groups = [group.rpartition(".") for text in listed for group in text.split()]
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
        constants: dict[str, object] = {}
        for former in _entries(FORMER_CONSTANTS, module.__name__):
            constants |= former
        kept: dict[str, tuple[str, str]] = {}
        for file, *retired in map(str.split, _entries(RETIRED, module.__name__)):
            kept |= {entry.partition("=")[0]: (file, entry.rpartition("=")[2]) for entry in retired}

        def find(name: str) -> Any:
            if name in constants:
                return constants[name]
            if name in kept:
                file, called = kept[name]
                return getattr(importlib.import_module(f"{PACKAGE}compat.retired.{file}"), called)
            inside = _today(f"{module.__name__}.{name}") in map(_today, self.places)  # Python imports such a file
            for place in () if inside or name.startswith("__") else self.places:
                if name in (names := vars(importlib.import_module(PACKAGE + place))):
                    return names[name]
            if part := _former_part(module.__name__, name):
                return part
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

        if self.own:
            self.own.exec_module(module)
        vars(module).setdefault("__getattr__", find)


class _Alias:
    """Loads a renamed file, and enters that same module under its old name."""

    def __init__(self, new: str) -> None:
        self.new = new

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(PACKAGE + self.new)


class _Finder:
    def find_spec(self, name: str, path: Any, target: Any = None) -> ModuleSpec | None:
        if not name.startswith(PACKAGE):
            return None
        today = _today(name)
        if PACKAGE + today != name:
            return ModuleSpec(name, _Alias(today))  # type: ignore[arg-type]  # importlib.abc.Loader is slow to import
        places = homes(today)
        has_lost_names = bool(_entries(RETIRED, today)) or bool(_entries(FORMER_CONSTANTS, today))
        if places is None and not has_lost_names and today not in _WITH_FORMER_PARTS:
            return None
        spec: Any = PathFinder.find_spec(name, path) or ModuleSpec(name, None, is_package=places == [])
        spec.loader = _Loader(spec.loader, places or [])
        return spec


def keep_old_paths() -> None:
    """Make the old paths work in this process."""
    sys.meta_path.insert(0, _Finder())
