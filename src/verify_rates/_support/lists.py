"""Lists and counts in sentences."""

from collections.abc import Callable, Iterable, Sequence


def join_with_and(items: Iterable[object]) -> str:
    """Join the items by commas, with "and" before the last.

    >>> join_with_and([2, 3, 20]), join_with_and(["H"]), join_with_and([])
    ('2, 3 and 20', 'H', '')
    """
    texts = [str(item) for item in items]
    return " and ".join(filter(None, [", ".join(texts[:-1]), *texts[-1:]]))


def either(items: Iterable[object]) -> str:
    """Join the distinct items as alternatives.

    >>> either([8, 16, 8, 32]), either([8, 8])
    ('8, 16 or 32', '8')
    """
    texts = list(dict.fromkeys(map(str, items)))
    return " or ".join(filter(None, [", ".join(texts[:-1]), *texts[-1:]]))


def shared_by_all(lists: Sequence[Sequence[str]]) -> list[str]:
    return [item for item in lists[0] if all(item in other for other in lists)]


def counted(number: int, noun: str) -> str:
    """A number with its noun.

    >>> counted(1, "claim"), counted(2, "claim")
    ('1 claim', '2 claims')
    """
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"


def grouped[Item, Key](items: Iterable[Item], key: Callable[[Item], Key]) -> dict[Key, list[Item]]:
    groups: dict[Key, list[Item]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return groups
