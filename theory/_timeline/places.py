"""Put workers at the places of a table of links.  ``plan``, ``guarantee`` and ``compare`` all read a table so."""

from collections.abc import Collection

from verify_rates.errors import UsageError
from verify_rates.solvers._specs import split_spec
from verify_rates.theory._measurements.links import Links
from verify_rates.theory._timeline.exchange import spelled
from verify_rates.theory._timeline.transports import DIRECT, GLOO


def count_workers(places: Links, workers: int | None, problem: object) -> int | None:
    """Return one for each place, unless the user has given their number.  None leaves it to the problem."""
    has_workers = problem is not None
    if isinstance(problem, str):
        has_workers = "(" in problem and "n" in split_spec(problem, "problem")[2]
    return workers if workers is not None or has_workers else len(places.names)


def links_at(places: Links, n: int, collective: str | None, given: Collection[str]) -> tuple[dict[str, object], str]:
    """Return the links of so many workers with their collective, and a note if they are all like the slowest one.

    The table has no server, so by default the workers exchange directly.  The ``given`` quantities may not be in it.
    """
    collective = collective or DIRECT
    algorithm = None if collective == GLOO else spelled(collective)[0]
    takes_tables = algorithm is not None and not algorithm.hubs and "per_node" not in algorithm.options
    has_own_links = len(places.names) == n and takes_tables
    links = places.of_workers() if has_own_links else places.slowest()
    for name in sorted(links.keys() & given):
        raise UsageError(f"the places have their own {name}; leave it out.")
    note = (
        "" if has_own_links else f"all links are taken to be like the slowest one among the {len(places.names)} places."
    )
    return {**links, "collective": collective}, note
