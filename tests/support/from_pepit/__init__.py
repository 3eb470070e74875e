"""The 96 examples of PEPit 0.5.1 as step functions, written from their mathematics: one file for each family."""

import importlib
import json
from pathlib import Path

from from_pepit.registry import EXAMPLES, FAMILIES

for _family in FAMILIES:
    importlib.import_module(f"{__name__}.{_family}")

# For every example: the arguments of PEPit's function, PEPit's value with Clarabel,
# and the published rate that PEPit quotes.
STORED = json.loads((Path(__file__).parents[2] / "data" / "pepit_examples.json").read_text())

__all__ = ["EXAMPLES", "FAMILIES", "STORED"]
