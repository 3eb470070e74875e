"""Give an entrant the cache of its runs, whose stamp identifies the method's code."""

from dataclasses import replace

from verify_rates._job.tuning.question.open_question import OpenQuestion
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._work.fingerprints import names_in, stamp_of
from verify_rates._work.process_pool import tell
from verify_rates.errors import UsageError
from verify_rates.problems._edits import require_unedited
from verify_rates.solvers._caching.behaviour import Numbers, Part
from verify_rates.solvers._caching.code_digests import stamp_of_step
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.solvers.compressors import get_compressor


def make_entrant(one: OpenQuestion, scope: Scope) -> Entrant:
    """Return the entrant with a cache for its finished work."""
    require_unedited(one.problem)
    entrant = Entrant.of(one, scope)
    if hidden := _uncacheable_parts(entrant):
        tell(f"the runs of {one.label} are not kept, since a change of its {hidden[0]} could not be seen")
    return replace(entrant, cache=_open_cache(entrant), sgd_cache=_open_cache(entrant.sgd))


def _open_cache(entrant: Entrant) -> Kept:
    """Return a cache whose stamp changes with the method's code; one that stores nothing if a change could hide."""
    if _uncacheable_parts(entrant):
        return Kept()
    # The texts of the compressor and the graph may name a user's functions and files, which the stamp must cover.
    parts = compressor_and_graph(entrant)
    code = stamp_of(entrant.method, names_in(*parts.values())) + stamp_of_step(entrant.method, entrant.variants[0])
    return Kept(code + repr(_probe_compressor(parts["compressor"], entrant.problem.d)))


def _probe_compressor(text: object, d: int) -> Numbers:
    """Return what the compressor does now.  Its code shows neither what it declares nor a file that it reads."""
    try:
        return Part("compressor", get_compressor(str(text), d), d).probe() if text else ()
    except UsageError:  # the tuner chooses its size
        return ()


def _uncacheable_parts(entrant: Entrant) -> list[str]:
    """Name the parts that are objects whose content cannot be hashed."""
    parts = ["problem"] if entrant.question.fingerprint is None else []
    parts += ["rule"] if entrant.control and entrant.control.rule else []
    return parts + [name for name, part in compressor_and_graph(entrant).items() if not isinstance(part, str)]


def compressor_and_graph(entrant: Entrant) -> dict[str, object]:
    compressor = entrant.asked.compressor or entrant.method.compressor
    return {"compressor": compressor, "graph": entrant.run_options.get("topology", "")}
