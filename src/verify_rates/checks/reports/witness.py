"""Store an instance that beats a bound, and run it again."""

import json
import math
import os
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from types import FunctionType
from typing import Any

from verify_rates._support.calls import public_call
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates._support.private_data import for_others, is_name_of_samples
from verify_rates._support.textfiles import decoded
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import WORST_CASE, Check, Verdict, outcome
from verify_rates.checks._by_runs.formula import check_formula
from verify_rates.checks._theorem_functions.theorem import Theorem, collect_theorems
from verify_rates.errors import UsageError
from verify_rates.theory.claims import RELATIONS, Claim, Point, claims, collect

with later():
    from verify_rates._arguments.userfile import loaded_modules
    from verify_rates.checks._attacks.orders import at_its_strictest, require_large_constants
    from verify_rates.checks._attacks.points.arenas import Formula
    from verify_rates.checks._base import letters
    from verify_rates.checks._by_runs.moments import check_moments
    from verify_rates.checks._by_runs.parabolas import check_witness
    from verify_rates.checks._by_runs.plane.check import check_plane
    from verify_rates.checks._by_runs.runs import measured, recipe
    from verify_rates.checks._by_runs.small.check import check_small
    from verify_rates.checks._by_worst_case.exact_evidence import check_worst_case, replay_instance
    from verify_rates.checks._theorem_functions.witness import repeat_witness
    from verify_rates.checks.reports._counterexamples.claim_data import claim_of, stated
    from verify_rates.checks.reports._stall_witness import lowest_gap
    from verify_rates.problems._data import datasets
    from verify_rates.solvers._data_paths import paths_in

VERSION = 2  # of the content of a witness file
# The release refuted these by misreading their sources.  Its witnesses are about the old readings.
CORRECTED = (
    "decoupled_diloco.7.table",
    "decoupled_diloco.9.printed",
    "het.6",
    "het.7",
    "lamy_poirier.half",
    "lasgd.2.straggler",
    "mergecomp.3.stop",
    "rar_scheduling.9",
    "rar_scheduling.14",
    "tokenring.5.readme",
)
KEYS = {"schema_version", "claim", "kind", "value", "bound", "relation"}
# A run repeats bit for bit on one machine; another processor may round otherwise over the steps of a run.
RTOL_REPLAY = 1e-6

Repeated = tuple[Check, float]  # the check that a witness records, done again, and the value that it reaches


@dataclass(frozen=True)
class Replay:
    """The result of running a witness again."""

    claim: str
    kind: str
    value: float
    stored: float
    bound: float
    relation: str
    refutes: bool
    factor: float = 1.0
    stated: str = ""  # the claim, if it was taken from the witness itself

    @property
    def reproduced(self) -> bool:
        """The stored value is reached again, and it still refutes the claim."""
        return self.refutes and close(self.value, self.stored, self.bound)

    @property
    def sentence(self) -> str:
        """Whether the witness was reproduced, with its numbers."""
        kinds = {"parabolas": "run on parabolas", "plane": "run", "small": "run", "function": "left side"}
        evidence = kinds.get(self.kind, self.kind)
        verb = "reproduced" if self.reproduced else "NOT reproduced"
        if self.kind == "stall":
            numbers = f"{self.value:.10g} (stored {self.stored:.10g}), and the target is {self.bound:.10g}"
            return f"{self.claim}: {verb}; the run on parabolas has a gap of at least {numbers}."
        scaled = ""
        if self.factor != 1:
            scaled = f" ({self.factor:g} times its bound: the claim itself is not refuted by this)"
        return (
            f"{self.claim}: {verb}; the {evidence} reaches {self.value:.10g} (stored {self.stored:.10g}), "
            f"the claim says {self.relation} {self.bound:.10g}{scaled}."
        ) + (self.stated and f" The claim is the one that this file states: {self.stated}.")

    def to_json(self) -> Json:
        """Plain data."""
        data = {name: value for name, value in asdict(self).items() if name != "stated"}
        return {**data, "reproduced": self.reproduced, "sentence": self.sentence}

    to_dict = to_json


def stored(claim_id: str, witness: Point, source: str = "", *, with_data: bool = False) -> Json:
    """Return the content of a witness file.  ``source`` names the user's file that has the claim.

    Unless it is ``with_data``, it names given samples by their checksum, and files without their folders.
    """
    content = {"schema_version": VERSION, "claim": claim_id, "source": source, **plain(dict(witness))}
    return content if with_data else for_others(content)


def stored_with_claim(claim: Claim, witness: Point, source: str = "") -> Json:
    """The content of a witness file that also states a user's claim, if that can be written as data."""
    content = stored(claim.id, witness, source, with_data=True)
    if (
        witness.get("kind") != "function"
        and claim.id not in claims()
        and (data := stated(claim, witness.get("point", {})))
    ):
        content["stated"] = data
    return content


def read(path: str | Path) -> Any:
    """Read the file of a witness or an instance.  Raises UsageError if it is not JSON."""
    text = decoded(path, "witness", most=None)
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        raise UsageError(f"{path} is not a witness: it is not valid JSON.") from None


def close(a: float, b: float, scale: float) -> bool:
    """Whether a run on another processor may reach a in place of b."""
    return a == b or abs(a - b) <= RTOL_REPLAY * max(abs(b), abs(scale)) < math.inf


@public_call()
def replay(witness: Point | str | Path, claim: Claim | Theorem | None = None) -> Replay:
    """Run a witness again.

    A witness is data and names nothing that is run: method, measure, bound and assumptions are the claim's, taken at
    the witness's parameter point, and what it records has to agree with them.

    Parameters
    ----------
    witness : the content of a witness file, or its path.
    claim : the claim or theorem that it refutes, as in a notebook.
        By default it is the one of that id in the package and in the files read so far.
        If none has it, it is the claim that the witness states; the answer then quotes its bound.

    Returns
    -------
    A ``Replay``.  It has the measured ``value`` and the ``bound``.  ``reproduced`` says whether the stored value came
    out again, and ``refutes`` whether it violates the claim.

    Raises
    ------
    UsageError : the file is no witness, its claim is not known here, or it is about something else than the claim.

    Examples
    --------
    >>> from verify_rates.checks.reports.witness import stored
    >>> import verify_rates as vr
    >>> claim = vr.Claim("too.fast", "Gradient descent is twice as fast as is known.", source="derived", method="gd",
    ...                  measure="function_gap", bound="L*V0/(8*N + 4)", grid=vr.product(L=1, gamma=1, N=1, n=1))
    >>> (result,) = vr.check([claim]).results
    >>> witness = stored(claim.id, result.witness)  # what a witness file holds
    >>> again = vr.replay(witness, claim)
    >>> round(again.value, 4), round(again.bound, 4), again.refutes
    (0.1667, 0.0833, True)
    """
    if isinstance(witness, (str, Path)):
        content = _validated(read(witness), str(witness))
    else:
        content = _validated(witness, "this")
    if content["kind"] == "stall":
        return _replay_stall(content)
    if content["kind"] == "function" or isinstance(claim, Theorem):
        return _replay_statement(content, claim)
    is_stated = claim is None and content["claim"] not in _known_claims()
    claim = claim or _claim_of(content)
    content = _with_local_data(content, claim, Path(witness).parent if isinstance(witness, (str, Path)) else Path())
    try:
        return replace(_replayed(content, claim), stated=_quoted(claim) if is_stated else "")
    except UsageError:
        if claim.id not in CORRECTED:
            raise
        raise UsageError(
            f"{claim.id} was corrected after this witness was written; 'verify-rates show {claim.id}' says what holds."
        ) from None


def _with_local_data(witness: Json, claim: Claim, folder: Path) -> Json:
    """A witness may name its data by a checksum, or without their folder.

    They are then those of the claim's run, or lie beside the witness.
    """
    point: Json = witness.get("point", {})
    named = point.get("problem") if isinstance(point, dict) else None
    if not isinstance(named, dict):
        return witness
    problems = [plain(dict(run.get("problem", {}))) for run in claim.runs]
    local = [problem for problem in problems if for_others(problem) == named]
    data = named.get("data")
    is_file = isinstance(data, str) and data not in datasets.EMBEDDED
    if is_file and any(map(os.path.exists, paths_in(str(folder / str(data))))):
        local.insert(0, (local[0] if local else named) | {"data": str(folder / str(data))})
    if local:
        return witness | {"point": {**point, "problem": local[0]}}
    for samples in filter(is_name_of_samples, named.values()):
        raise UsageError(f"the witness needs {samples}; give the claim whose run has them, by --from or to vr.replay.")
    return witness


def _replay_statement(witness: Json, given: Claim | Theorem | None) -> Replay:
    name = str(witness.get("theorem"))
    latest_first = (collect_theorems([module], every=True).get(name) for module in reversed(loaded_modules()))
    theorem = Theorem(given) if isinstance(given, FunctionType) else given or next(filter(None, latest_first), None)
    if not isinstance(theorem, Theorem):
        raise UsageError(f"the witness is of the function {name}; give its file by --from, or pass it to vr.replay.")
    sides, refutes = repeat_witness(witness, theorem)
    return Replay(witness["claim"], "function", sides.left, float(witness["value"]), sides.right, "<=", refutes)


def _replay_stall(witness: Json) -> Replay:
    try:
        gap, target = lowest_gap(witness["point"]), float(witness["bound"])
    except UsageError:
        raise
    except (LookupError, TypeError, ValueError, ArithmeticError) as error:
        raise UsageError(f"the witness of {witness['claim']} is damaged: {type(error).__name__} {error}.") from None
    return Replay(witness["claim"], "stall", gap, float(witness["value"]), target, "<=", gap > target)


def _validated(content: object, name: str) -> Json:
    if not isinstance(content, dict) or not content.keys() >= KEYS:
        raise UsageError(f"{name} is not a witness: it needs the keys {', '.join(sorted(KEYS))}.")
    if content["schema_version"] != VERSION:
        raise UsageError(f"{name} has schema_version {content['schema_version']!r}; this version reads {VERSION}.")
    if content["kind"] not in KINDS:
        raise UsageError(f"{name} is a witness of unknown kind {content['kind']!r}; known are {', '.join(KINDS)}.")
    if any(not isinstance(content[key], (int, float)) and content[key] != "inf" for key in ("value", "bound")):
        raise UsageError(f"{name} is not a witness: value and bound must be numbers.")
    if content["relation"] not in RELATIONS:
        raise UsageError(f"{name} is not a witness: relation must be <=, >= or ==.")
    factor = content.get("factor", 1.0)
    if not isinstance(factor, (int, float)) or not 0 < factor < math.inf:
        raise UsageError(f"{name} is not a witness: factor must be a positive number.")
    return content


def _known_claims() -> dict[str, Claim]:
    return claims() | {claim.id: claim for module in loaded_modules() for claim in collect(module)}


def _quoted(claim: Claim) -> str:
    conditions = [*(f"{name} = {text}" for name, text in claim.lets.items()), *claim.when]
    where = f", where {' and '.join(conditions)}" if conditions else ""
    return f"{claim.measure} ({claim.take}) of {claim.method} {claim.relation} {claim.bound}{where}"


def _claim_of(witness: Json) -> Claim:
    known = _known_claims()
    if witness["claim"] not in known and witness.get("stated"):
        try:
            return claim_of(str(witness["claim"]), witness["stated"])
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise UsageError(f"the claim in the witness of {witness['claim']} is damaged: {error}") from None
    if witness["claim"] not in known:
        source = f" ({witness['source']})" if witness.get("source") else ""
        raise UsageError(
            f"the witness is of claim {witness['claim']!r}, which no file read here has; "
            f"give its file{source} by --from."
        )
    return known[witness["claim"]]


def _replayed(witness: Json, claim: Claim) -> Replay:
    if witness["relation"] != claim.relation and not claim.check:
        raise UsageError(f"the witness has another relation than {claim.id}, which says {claim.relation}.")
    check, value = _repeated(witness, claim)
    assert check.bound is not None
    factor = float(witness.get("factor", 1.0))
    bound = factor * check.bound
    stored_bound = float(witness["bound"])
    if not close(bound, stored_bound, bound):
        raise UsageError(
            f"the witness of {claim.id} has another bound, {stored_bound:.10g}, than the claim has there, {bound:.10g}."
        )
    refutes = outcome(check, factor) is Verdict.REFUTED
    return Replay(claim.id, witness["kind"], value, float(witness["value"]), bound, check.relation, refutes, factor)


def _repeated(witness: Json, claim: Claim) -> Repeated:
    if claim.only_searched and witness["kind"] in ("run", "moments", WORST_CASE):
        raise UsageError(f"the witness of {claim.id} lies outside of the claim: {claim.only_searched}.")
    try:
        if claim.unknown_constants:
            require_large_constants(claim, witness["point"])
            claim = at_its_strictest(claim)
        return _REPEATERS[witness["kind"]](claim, witness)
    except UsageError:
        raise
    except (letters.NotApplicable, Broken) as reason:
        raise UsageError(f"the witness of {claim.id} lies outside of the claim: {reason}.") from None
    except (KeyError, TypeError, ValueError, AttributeError, ImportError) as error:
        raise UsageError(f"the witness of {witness['claim']} is damaged: {type(error).__name__} {error}.") from None


def _run(claim: Claim, witness: Json) -> Repeated:
    point, seed, trials = witness["point"], witness["seed"], witness["trials"]
    if not (isinstance(seed, int) and isinstance(trials, int) and seed >= 0 and trials >= 1):
        raise UsageError(f"the witness of {claim.id} is damaged: seed and trials must be integers.")
    plan, values = recipe(claim, point, seed, trials)
    check = measured(claim, "run", point, plan | {"trials": trials if plan["stochastic"] else 1}, values)
    assert check.witness is not None
    return check, float(check.witness["value"])


def _moments(claim: Claim, witness: Json) -> Repeated:
    check = check_moments(claim, witness["point"], seed=0)
    if check is None:
        raise UsageError(f"the witness of {claim.id} lies outside of the claim: no exact expectation is known there.")
    return check, check.lower


def _parabolas(claim: Claim, witness: Json) -> Repeated:
    check = check_witness(claim, witness)
    return check, check.lower


def _plane(claim: Claim, witness: Json) -> Repeated:
    check = check_plane(claim, witness["point"])
    return check, check.lower


def _small(claim: Claim, witness: Json) -> Repeated:
    check = check_small(claim, witness["point"], seed=witness.get("seed", 0), trials=witness.get("trials", 1))
    return check, check.lower


def _worst_case(claim: Claim, witness: Json) -> Repeated:
    """Replay the instance.  If the witness says that the worst case is below a bound, solve it again."""
    is_below = float(witness["value"]) < float(witness["bound"])
    if claim.relation == ">=" or (claim.relation == "==" and is_below):
        check = check_worst_case(claim, witness["point"])
        return check, check.upper
    reached, bound = replay_instance(claim, witness["point"], witness["instance"])
    return Check(WORST_CASE, dict(witness["point"]), bound, reached, math.inf, claim.relation), reached


def _formula(claim: Claim, witness: Json) -> Repeated:
    if witness["check"].partition(":")[2] != claim.check.partition(":")[2]:  # the module may have moved since
        raise UsageError(
            f"the witness of {claim.id} names the check {witness['check']!r}, which is not that of the claim."
        )
    point = next((listed for listed in claim.grid if plain(dict(listed)) == witness["parameters"]), None)
    if point is None:
        point = Formula(claim).arguments(witness["parameters"])
    if point is None:
        raise UsageError(f"the witness of {claim.id} is at parameters at which the claim is not checked.")
    check = check_formula(claim, point)
    return check, check.upper if check.relation == ">=" else check.lower


_REPEATERS: dict[str, Callable[[Claim, Json], Repeated]] = {
    "run": _run,
    "moments": _moments,
    WORST_CASE: _worst_case,
    "formula": _formula,
    "parabolas": _parabolas,
    "plane": _plane,
    "small": _small,
}
KINDS = (*_REPEATERS, "function", "stall")
