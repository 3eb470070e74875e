"""The table of theorems: each published bound beside its exact worst case.

The whole table takes minutes, so ``_tightness_table.json`` stores it.
``verify-rates theorems`` computes rows again and compares them.
"""

import json
import math
from pathlib import Path

from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import Check, State, Verdict
from verify_rates.checks.reports._attribution import RECOLLECTION_FAILS
from verify_rates.checks.reports.result import Result
from verify_rates.theory._tightness.rows import LEMMA, RATE, ROWS, STEP_SIZES

with later():
    from verify_rates.checks._by_worst_case.every_n import floor_ratio
    from verify_rates.checks._by_worst_case.step_sizes import step_sizes
    from verify_rates.checks._pipeline import check_one

STORED = Path(__file__).with_suffix(".json")
RTOL_STORED = 1e-3  # the table shows ratios with three digits
RTOL_SEARCHED = 0.05  # step sizes are searched to 0.2 %, and the best one may lie in a flat valley
DIGITS = 9
WHOLE_ROUNDS = ", after whole rounds"  # the page says it once for all rows
READ = {"paper": "paper", "paper (secondary)": "second hand", "recalled": "from memory", "derived": "our form"}

Entry = Json


def stored() -> dict[str, Entry]:
    """The stored numbers of every row, by claim id."""
    return json.loads(STORED.read_text(encoding="utf-8"))


def computed(name: str) -> Entry:
    """The numbers of one row, from a check of its claim."""
    result = check_one(name, {"suite": "quick", "seed": 0, "data": None, "files": []})
    entry = entry_of(result) | floor_of(result)
    if name in STEP_SIZES:
        entry["steps"] = step_sizes(result.claim, STEP_SIZES[name])
    return json.loads(json.dumps(entry), parse_float=lambda text: float(f"{float(text):.{DIGITS}g}"))


def entry_of(result: Result) -> Entry:
    """Bound and worst case at the first point of the claim's grid, and the range of their ratio over the grid."""
    claim = result.claim
    grid = result.checks[: len(claim.grid)]
    has_runs = any(check.kind == "runs" and check.state is State.OK for check in result.checks)
    entry: Entry = {
        "verdict": result.verdict.value,
        "source": READ[claim.provenance],
        "at": dict(claim.grid[0]),
        "points": len(grid),
        "noisy runs": claim.setting.noise and has_runs,
    }
    if result.scope:
        entry["scope"] = result.scope
    pairs = [(check.bound, check.upper) for check in grid if check.bound and _has_upper_end(check)]
    if len(pairs) < len(grid):
        return entry
    first = grid[0]
    entry |= {
        "bound": first.bound,
        "worst case": first.upper,
        "attained": math.isclose(first.lower, first.upper, rel_tol=RTOL_STORED),
        "proved on the grid": not claim.check and all(worst <= bound * (1 + first.rtol) for bound, worst in pairs),
    }
    quantity = ROWS[claim.id].bounds
    if quantity == LEMMA:
        return entry
    ratios = [math.log(worst) / math.log(bound) if quantity == RATE else bound / worst for bound, worst in pairs]
    return entry | {"ratio": ratios[0], "least ratio": min(ratios), "largest ratio": max(ratios)}


def _has_upper_end(check: Check) -> bool:
    return check.state is State.OK and math.isfinite(check.upper)


def floor_of(result: Result) -> Entry:
    """The theorem's floor over ours at the first point, where the theorem is proved for every N."""
    proved = result.checks and result.checks[0].every_n
    ratio = floor_ratio(result.claim, result.claim.grid[0]) if proved else None
    return {} if ratio is None else {"floor ratio": ratio}


def differences(new: Entry, old: Entry, rtol: float = RTOL_STORED) -> list[str]:
    """What differs between two versions of a row.

    >>> differences({"ratio": 2.0, "points": 3}, {"ratio": 2.1, "points": 3})
    ['ratio is 2.0, the table has 2.1']
    """
    sentences = []
    for key in new | old:
        now, before = new.get(key), old.get(key)
        if isinstance(now, dict) and isinstance(before, dict):
            sentences += differences(now, before, RTOL_SEARCHED if key == "steps" else rtol)
        elif not _agree(now, before, rtol):
            sentences.append(f"{key} is {now}, the table has {before}")
    return sentences


def _agree(a: object, b: object, rtol: float) -> bool:
    return math.isclose(a, b, rel_tol=rtol) if isinstance(a, float) and isinstance(b, float) else a == b


def short(value: float | None) -> str:
    """Three digits, or "-" for no number."""
    return "-" if value is None else f"{float(f'{value:.3g}'):g}"


def factor(value: float) -> str:
    """A factor below 1, with three digits of its distance from 1.

    >>> factor(0.99956789)
    '0.999568'
    """
    return f"{1 - float(short(1 - value)):.10g}"


def _recollection_fails(entry: Entry) -> bool:
    return Verdict(entry["verdict"]) is Verdict.REFUTED and entry["source"] == READ["recalled"]


def judges_a_paper(entry: Entry) -> bool:
    """Whether a row has a ratio that speaks of its paper.  A failed recollection and a form of our own do not."""
    return "ratio" in entry and not _recollection_fails(entry) and entry["source"] != READ["derived"]


def bound_cells(name: str, entry: Entry) -> dict[str, str]:
    """A row of the table of bounds, as text."""
    row = ROWS[name]

    def cell(value: float | None) -> str:
        return factor(value) if value and row.bounds == RATE else short(value)

    return {
        "theorem": name,
        "method": row.method,
        "quantity": row.bounds,
        "bound": cell(entry.get("bound")),
        "worst case": _relation_of_worst_case(entry) + cell(entry.get("worst case")),
        "ratio": short(entry.get("ratio")),
        "floor": short(entry.get("floor ratio")),
        "verdict": _verdict_words(entry),
        "source": entry["source"],
        "case": row.case or "-",
    }


def _relation_of_worst_case(entry: Entry) -> str:
    if Verdict(entry["verdict"]) is Verdict.REFUTED and not entry.get("proved on the grid"):
        return ">= "
    return "" if entry.get("attained", True) else "<= "


def _verdict_words(entry: Entry) -> str:
    if _recollection_fails(entry):
        return RECOLLECTION_FAILS
    verdict = Verdict(entry["verdict"])
    if "scope" in entry:
        return f"{verdict.value} {entry['scope'].removesuffix(WHOLE_ROUNDS)}"
    return "case holds" if verdict is Verdict.CONSISTENT and entry.get("proved on the grid") else verdict.value


def step_cells(name: str, entry: Entry) -> dict[str, str]:
    """A row of the table of step sizes, as text."""
    steps = entry["steps"]
    return {
        "theorem": name,
        "method": ROWS[name].method,
        "allowed step": short(steps["allowed"]),
        "largest step": short(steps["largest"]),
        "ratio": short(round(steps["largest"] / steps["allowed"], 1)),
        "best step": short(steps["best"]),
        "its factor": factor(steps["factor"]),
        "setting": letters(steps["at"]) + (", common minimiser" if STEP_SIZES[name] else ""),
    }


def letters(point: Entry) -> str:
    """A parameter point as text."""
    return ", ".join(f"{name}={value if isinstance(value, str) else short(value)}" for name, value in point.items())
