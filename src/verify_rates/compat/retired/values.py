"""Released constants and type aliases that need imports; plain ones are in ``former_constants.py``."""

from typing import Any, TypeVar

import numpy as np

from verify_rates.theory.claims import Setting

ONE = Setting(n=1, per_worker=True)
POSITIONS = np.geomspace(0.9, 0.003, 10)

T = TypeVar("T")
Rows = Any
Products = list[tuple[Rows, Rows]]
Inequalities = list[tuple[int, Products]]
