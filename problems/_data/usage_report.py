"""A reader accounts for everything: each part of the data has a role, or is named as left out.

The parts are listed from the container itself, and the reader only says which of them it has used.  So a part that it
overlooks is named too, and gets a warning.  What it has used is counted again in the finished data set.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from verify_rates._support.lists import join_with_and
from verify_rates.errors import UsageError

MOST_NAMED = 3  # parts in one sentence
DROPPED = "dropped"


class Private(str):
    """A sentence that quotes a client's name or a cell.  It is logged, but results hold its ``public`` form."""

    public: str


def private(sentence: str, public: str) -> Private:
    made = Private(sentence)
    made.public = public
    return made


def in_public(sentence: str) -> str:
    return sentence.public if isinstance(sentence, Private) else sentence


def public(sentences: Iterable[str]) -> tuple[str, ...]:
    """Return the sentences without names.  Those that are then alike are counted."""
    counts = Counter(map(in_public, sentences))
    return tuple(text + f" ({count} such cases)" * (count > 1) for text, count in counts.items())


class Account(NamedTuple):
    """What became of the parts of some data.  A count is None where the reader has nothing to count."""

    left_out: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    rows: int | None = None  # that were used
    features: int | None = None
    ids: frozenset[object] = frozenset()  # of the clients, as the data spell them
    likely_ids: tuple[str, ...] = ()  # features that look like ids, as the option drop names them
    has_one_hot_labels: bool = False

    def beside(self, *others: Account) -> Account:
        """With the sentences of the others, each once."""
        accounts = (self, *others)
        return self._replace(
            left_out=tuple(dict.fromkeys(chain.from_iterable(one.left_out for one in accounts))),
            warnings=tuple(dict.fromkeys(chain.from_iterable(one.warnings for one in accounts))),
            likely_ids=tuple(dict.fromkeys(chain.from_iterable(one.likely_ids for one in accounts))),
            has_one_hot_labels=any(one.has_one_hot_labels for one in accounts),
        )

    def warning(self, *sentences: str) -> Account:
        return self.beside(Account(warnings=sentences))

    def hiding(self, name: str, stand_in: str) -> Account:
        """Make the sentences private in which this name occurs."""
        left_out, warnings = (
            tuple(private(one, in_public(one).replace(name, stand_in)) for one in sentences)
            for sentences in (self.left_out, self.warnings)
        )
        return self._replace(left_out=left_out, warnings=warnings)

    def require(self, source: str, rows: int, features: int, clients: int) -> None:
        """Refuse a data set that does not hold what the reader has used."""
        counts = {
            "rows": (self.rows, rows),
            "features": (self.features, features),
            "clients": (len(self.ids) or None, clients),
        }
        for what, (used, held) in counts.items():
            if used not in (None, held):
                raise UsageError(f"{source} has {used} {what}, but {held} were read; save it as a plain table.")

    @property
    def in_words(self) -> str:
        """A clause to follow the sentence on what was read."""
        return f"; left out: {listed(public(self.left_out))}" if self.left_out else ""


def account_of(
    found: Iterable[str], used: Iterable[str], reasons: Mapping[str, str] | None = None, advice: str = ""
) -> Account:
    """Parts are named as in a sentence.  One that is neither used nor left out for a reason gets a warning.

    >>> account = account_of(["the array 'X'", "the array 'site'"], used=["the array 'X'"])
    >>> account.warnings
    ("the array 'site' is left out",)
    """
    reasons, used = reasons or {}, set(used)
    unused = [part for part in found if part not in used]
    why = {part: f" ({reasons[part]})" if part in reasons else "" for part in unused}
    left_out = tuple(private(part + why[part], in_public(part) + why[part]) for part in unused)
    if not (unexplained := [part for part in unused if part not in reasons]):
        return Account(left_out)
    ending = f" {'is' if len(unexplained) == 1 else 'are'} left out" + f"; {advice}" * bool(advice)
    return Account(left_out, (private(listed(unexplained) + ending, listed(public(unexplained)) + ending),))


def account_of_lines(file: str, found: Iterable[int], used: Iterable[int], reasons: Mapping[int, str]) -> Account:
    """The same for the lines of a file.  Those with one reason are named together."""
    groups: dict[str, list[int]] = {}
    for line in sorted(set(found) - set(used)):
        groups.setdefault(reasons.get(line, ""), []).append(line)
    parts = {f"line{'s' * (len(lines) > 1)} {listed(lines)} of {file}": why for why, lines in groups.items()}
    return account_of(parts, (), {part: why for part, why in parts.items() if why})


def of_clients(accounts: Collection[Account]) -> Account:
    """The account of several parts whose rows are joined."""
    first, *others = accounts
    counts = [one.rows for one in accounts if one.rows is not None]
    rows = sum(counts) if len(counts) == len(accounts) else None
    return first.beside(*others)._replace(rows=rows, ids=frozenset(chain.from_iterable(one.ids for one in accounts)))


def listed(parts: Sequence[object]) -> str:
    """The first few, and the number of the others.

    >>> listed("ab"), listed("abcde")
    ('a and b', 'a, b, c and 2 more')
    """
    if len(parts) <= MOST_NAMED:
        return join_with_and(parts)
    return join_with_and([*parts[:MOST_NAMED], f"{len(parts) - MOST_NAMED} more"])
