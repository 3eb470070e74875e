"""A wider class for tasks such as average consensus, whose own class with L = mu is almost a single function."""

from dataclasses import replace

from verify_rates._job.guarantees.assumptions import Arguments, ClassOfRun, _down

ROOMY_MU_SHARE = 0.99  # of L; at 0.999, the search for NIDS on a ring still runs out of work


def with_room(of_run: ClassOfRun) -> ClassOfRun | None:
    """Return the classes with a smaller mu; None if they have room already."""
    narrower = of_run.narrower
    wider = replace(
        of_run,
        arguments=_widened(of_run.arguments),
        at_minimiser=of_run.at_minimiser and _widened(of_run.at_minimiser),
        narrower=narrower and (narrower[0], with_room(narrower[1]) or narrower[1]),
    )
    return None if wider == of_run else wider


def _widened(given: Arguments) -> Arguments:
    L = given.get("L")
    return given | Arguments(mu=_down(ROOMY_MU_SHARE * L)) if L and given["mu"] > ROOMY_MU_SHARE * L else given
