"""The setting of a theorem in letters, from the problem that its certificate states.

Every constant of the table is taken from that problem.  An entry that no row of the table states is refused, so a
theorem cannot be printed without one of its assumptions.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import cast

from verify_rates.errors import Unsupported
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.assumptions.letters import Letters
from verify_rates.theory._symbolic.assumptions.setting import Downlink, Setting
from verify_rates.theory._symbolic.assumptions.table import CONSTANTS, ROWS

ADVERSARIES = ("delays", "coins")
OF_THE_METHOD = ("tau", "stale", "d", "others")  # its hyper-parameters, its operators and its question state these
IF_ABSENT = {"sigma2": 0, "mu": 0}  # a proof without them asks for no noisy gradient, and for no strong convexity


def by_arguments[Value](problem: Mapping[str, object], read: Callable[[str], Value]) -> dict[str, object]:
    """A certificate's problem by the names of the table, with the value of each formula."""
    arguments: dict[str, object] = {}
    for name, entry in problem.items():
        match name, entry:
            case "functions", _:
                arguments[name] = entry
            case "picked", [*picked]:
                arguments |= dict.fromkeys(map(str, picked), "any")
            case "downlink", dict(constants):
                arguments[name] = {field: read(text) for field, text in constants.items()}
            case "consensus", [str(share), _]:  # it is that of a whole round
                arguments[name] = read(share)
            case "mixing", [str(low), str(high)]:
                arguments[name] = read(low), read(high)
            case _, str(text) if name in CONSTANTS:
                arguments[name] = read(text)
            case _ if name not in OF_THE_METHOD:
                raise Unsupported(f"a theorem that assumes {name} is not printed; check-certificate states it")
    return arguments


def with_letters(setting: Setting, arguments: Mapping[str, object]) -> tuple[Setting, frozenset[str]]:
    """The setting with these numbers and letters, and the constants that are their own letter.

    No inequality of a proof asks more of a compressor than its bound in expectation, so it may draw.
    """
    fields = {row.key: arguments.get(name, IF_ABSENT.get(name)) for name, row in CONSTANTS.items()}
    fields |= {ROWS[name].key: name in arguments for name in ADVERSARIES}
    of_server = cast("Mapping[str, Letters]", arguments.get("downlink", {}))
    fields["downlink"] = Downlink._make(map(of_server.get, Downlink._fields)) if of_server else None
    fields["functions"] = get_class(str(arguments["functions"]))
    fields["random_compressor"] = "delta" in of_server or not arguments.keys().isdisjoint(("delta", "Delta2"))
    if not isinstance(fields["n"], Letters):
        fields["n"] = int(cast(int, fields["n"]))
    is_open = {name: arguments.get(name) == name for name in ("L", "mu")} | {"n": isinstance(fields["n"], Letters)}
    return replace(setting, **fields), frozenset(filter(is_open.get, is_open))  # type: ignore[arg-type]
