"""The events of a running check, in words and on the bar."""

from collections.abc import Callable
from typing import Any

from verify_rates._support.progress import doing

type Event = dict[str, Any]  # as the argument ``progress`` of ``check`` gets it


def in_words(event: Event) -> str:
    """One line."""
    if event["event"] == "started":
        return f"checking {event['id']}"
    if event["event"] == "finished":
        return f"{event['done']} of {event['total']} claims checked, last {event['id']}"
    if event["event"] == "refuted":
        return f"{event['id']} is refuted: {event['message']}. The search goes on."
    left = "" if event["left"] is None else f", {max(event['left'], 0):.0f} s left"
    closest = f"; closest to its bound: {event['id']}, measured/bound {event['ratio']:.6g}" if event["id"] else ""
    return f"attack: {event['points']} points, {len(event['refuted'])} refuted{closest}{left}"


def on_the_bar(listener: Callable[[Event], None] | None) -> Callable[[Event], None]:
    """A listener that also moves the bar."""
    share = 0.0

    def listen(event: Event) -> None:
        nonlocal share
        if event["event"] == "finished":
            share = event["done"] / event["total"]
        doing(in_words(event), share)
        if listener:
            listener(event)

    return listen
