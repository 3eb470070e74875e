"""Give an entrant the cache of its runs, whose stamp identifies the method's code."""

from dataclasses import replace

from verify_rates._job.tuning.question.entries import Entry
from verify_rates._job.tuning.question.plan import Plan
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._work.fingerprints import names_in, stamp_of
from verify_rates._work.process_pool import tell
from verify_rates.errors import UsageError
from verify_rates.problems._edits import require_unedited
from verify_rates.solvers._caching.behaviour import Numbers, Part
from verify_rates.solvers._caching.code_digests import stamp_of_step
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.solvers.compressors import get_compressor


def make_entrant(entry: Entry, task: Task, plan: Plan) -> Entrant:
    """Return the method on the task, with a cache for its finished work."""
    require_unedited(task.problem)
    if hidden := _uncacheable_parts(entry, task, plan):
        tell(f"the runs of {entry.label} are not kept, since a change of its {hidden[0]} could not be seen")
    entrant = Entrant.of(entry, task, plan, _open_cache(entry, task, plan))
    return replace(entrant, sgd_cache=_open_cache(entrant.sgd.entry, task, plan))


def _open_cache(entry: Entry, task: Task, plan: Plan) -> Kept:
    """Return a cache whose stamp changes with the method's code; one that stores nothing if a change could hide."""
    if _uncacheable_parts(entry, task, plan):
        return Kept()
    # The texts of the compressor and the graph may name a user's functions and files, which the stamp must cover.
    names = names_in(*compressor_and_graph(entry, plan).values())
    code = stamp_of(entry.method, names) + stamp_of_step(entry.method, entry.variants[0])
    return Kept(code + repr(_probe_compressor(entry.compressor or entry.method.compressor, task.problem.d)))


def _probe_compressor(text: object, d: int) -> Numbers:
    """Return what the compressor does now.  Its code shows neither what it declares nor a file that it reads."""
    try:
        return Part("compressor", get_compressor(str(text), d), d).probe() if text else ()
    except UsageError:  # the tuner chooses its size
        return ()


def _uncacheable_parts(entry: Entry, task: Task, plan: Plan) -> list[str]:
    """Name the parts that are objects whose content cannot be hashed."""
    parts = ["problem"] if task.fingerprint is None else []
    parts += ["rule"] if entry.control and entry.control.rule else []
    return parts + [name for name, part in compressor_and_graph(entry, plan).items() if not isinstance(part, str)]


def compressor_and_graph(entry: Entry, plan: Plan) -> dict[str, object]:
    return {
        "compressor": entry.compressor or entry.method.compressor,
        "graph": plan.run_options(entry).get("topology", ""),
    }
