"""What the printed catalogue calls its kinds of entries.  JSON keeps the released keys."""

from __future__ import annotations

from collections.abc import Mapping

NAMES = {"words": "operations", "word": "operation", "letters": "symbols", "letter": "symbol"}


def printed(key: str) -> str:
    """The name under which a kind of entry, or a fact about an entry, is shown."""
    return NAMES.get(key, key)


def printed_facts(facts: Mapping[str, str]) -> dict[str, str]:
    """The same facts under their printed names."""
    return {printed(key): fact for key, fact in facts.items()}
