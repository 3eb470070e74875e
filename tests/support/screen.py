"""What every short answer must be."""

from verify_rates._support.screen import COLUMNS, LINES

WITH_SHORT_ANSWERS = ("rate", "worst-case", "tune", "simulate", "timeline", "plan", "check")


def assert_fits_a_screen(answer: str) -> None:
    """A theorem's assumptions take as many lines as they need."""
    lines = answer.partition("\nAssumes  ")[0].splitlines()
    assert 0 < len(lines) <= LINES, f"{len(lines)} lines:\n{answer}"
    assert_fits_the_columns(answer)


def assert_fits_the_columns(answer: str) -> None:
    assert not [line for line in answer.splitlines() if len(line) > COLUMNS], answer


def in_full(arguments):
    """The arguments of a command, so that it prints its whole answer."""
    name, *rest = [*map(str, arguments)] or [""]
    return [name, "--details", *rest] if name in WITH_SHORT_ANSWERS else [*map(str, arguments)]
