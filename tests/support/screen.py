"""What every short answer must be."""

from verify_rates._support.screen import COLUMNS, LINES


def assert_fits_a_screen(answer: str) -> None:
    lines = answer.splitlines()
    assert 0 < len(lines) <= LINES, f"{len(lines)} lines:\n{answer}"
    assert not [line for line in lines if len(line) > COLUMNS], answer
