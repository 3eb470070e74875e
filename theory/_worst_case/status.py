"""What became of a worst case.  Each member equals its text, which results and stored files hold."""

import enum


class Status(enum.StrEnum):
    """See :class:`~verify_rates.theory._worst_case.result.WorstCase`."""

    SOLVED = "solved"
    INACCURATE = "inaccurate"  # there is an upper end alone
    UNBOUNDED = "unbounded"
    UNCONTROLLED = "uncontrolled"  # unbounded too, but the value grows more slowly than the size of an instance
    INFEASIBLE = "infeasible"
    FAILED = "failed"


USABLE = (Status.SOLVED, Status.INACCURATE)
INFINITE = (Status.UNBOUNDED, Status.UNCONTROLLED)
