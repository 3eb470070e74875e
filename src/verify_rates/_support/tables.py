"""What all tables of text share, whether they hold samples or measurements: their separator and their numbers."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence

from verify_rates._support.lazy_imports import later

with later():  # the command's help reads numbers, but no files
    from verify_rates._support.textfiles import Text

TITLE_ROWS = 50  # the header must be within this many rows
SEPARATORS = ("\t", ";", "|", ",")  # the comma comes last, since it may be the decimal mark beside any other
SPACES = r"\s+"
TOTAL = re.compile(r"(grand )?(totals?|sum|mean|average):?", re.IGNORECASE)  # the name of a last row that holds no data
_NUMBERS_APART = re.compile(r" *[-+\d.,eE?]+( +[-+]?[\d?][-+\d.,eE]*(?<!,))+ *")
_MARKED = {
    mark: re.compile(rf"[+-]?(?:\d*|[1-9]\d{{0,2}}(?:[{other} '_]\d{{3}})+)(?:[{mark}]\d*)?(?:[eE][+-]?\d+)?")
    for mark, other in (".,", ",.")
}


def first_lines(file: Text) -> list[str]:
    """Those that tell the form of a file, without their comments."""
    lines = (line.partition("#")[0] for line in file.text[:65536].splitlines())
    return [line for line in lines if line.strip()][:TITLE_ROWS]


def separator_of(lines: Sequence[str]) -> str:
    r"""The sign that divides the most lines into equally many cells, or else spaces.

    ``csv.Sniffer`` gives up at a title, and takes decimal commas for separators.

    >>> separator_of(["Visits, 2024", "1,5;2,5", "3,5;4,5"]), separator_of(["id,genres", "1,war|drama"])
    (';', ',')
    """
    if 2 * sum(bool(_NUMBERS_APART.fullmatch(line)) and ", " not in line for line in lines) > len(lines):
        return SPACES  # any commas are decimal marks
    unquoted = [re.sub(r'"[^"]*"', "", line) for line in lines]
    counts = {sign: Counter(line.count(sign) for line in unquoted if sign in line) for sign in SEPARATORS}
    usual = [sign for sign in SEPARATORS if 2 * counts[sign].total() > len(lines)]
    return max(usual, key=lambda sign: max(counts[sign].values()), default=SPACES)


def plain_number(digits: str, mark: str) -> str | None:
    """A number as Python writes it; None if it is no number with this decimal mark.

    >>> plain_number("1.234,5", ","), plain_number("1.234,5", ".")
    ('1234.5', None)
    """
    if not (digits and _MARKED[mark].fullmatch(digits)):
        return None
    return re.sub(rf"[^\deE{mark}+-]", "", digits).replace(",", ".")


def decimal_mark(file: Text, numbers: Iterable[tuple[int, str]], separator: str, *, may_group: bool = True) -> str:
    """The point or the comma.  The first number that can be read in one way only decides for the whole table.

    Between commas, "1,500" counts as 1500 if the table ``may_group`` its thousands without any other sign of it.
    """
    doubt = None
    for line, digits in numbers:
        point, comma = plain_number(digits, "."), plain_number(digits, ",")
        if (point is None) != (comma is None):
            return "." if point else ","
        if point != comma and (separator == ";" or ("," in digits and not (may_group and separator == ","))):
            doubt = doubt or file.fault(
                line, f"{digits!r} can be {point} or {comma}; drop the thousands separators, or add a decimal place."
            )
    if doubt:
        raise doubt
    return "."
