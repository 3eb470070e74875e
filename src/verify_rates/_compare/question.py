"""The arguments of a comparison, checked: the methods, the testbeds and the range of networks."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import cast, get_type_hints

import numpy as np

from verify_rates._compare.lattice import Link
from verify_rates._compare.testbeds import HARD_TARGETS, Testbed, described, is_strongly_convex
from verify_rates.arguments import userfile
from verify_rates.arguments.values import number
from verify_rates.errors import UsageError, found, real
from verify_rates.problems import get_problem, problems
from verify_rates.problems._tasks import TARGETS, default_tasks
from verify_rates.solvers.kinds import every_word
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.oracle import Compressor, Oracle
from verify_rates.solvers.specs import split_spec
from verify_rates.solvers.sums import is_sum
from verify_rates.theory.claims import Claim, claims
from verify_rates.theory.inputs.bends import BentBandwidth
from verify_rates.theory.letters import units

LATENCIES, BANDWIDTHS = "1ms:10s:5", "100Mbit/s:100Gbit/s:4"
LATENCY, BANDWIDTH = "10ms", "10Gbit/s"  # beside a range of the other
BETWEEN = 4  # a line has this many segments between two networks
WORKERS = 4
MOST_POINTS = 100
MOST_METHODS = 8  # of one figure
MOST_IN_NAME = 60  # characters of an option that tells two problems apart
EXAMPLES = {"latency": LATENCIES, "bandwidth": "10Mbit/s:10Gbit/s:4", "delta": "0.05:1:5"}

Amount = str | float
Range = Amount | Iterable[Amount]
MethodSpec = str | Method | tuple[str | Method, Mapping[str, float | str]]


@dataclass(frozen=True)
class Entry:
    """A method, the hyper-parameters that the user has fixed, and the claims that are held against it.

    Attributes
    ----------
    compressor : the one that the user has asked for.
    names_compressor : it was given for this method alone, and is part of its name.
    """

    method: Method
    hyper: Mapping[str, float]
    claims: tuple[Claim, ...] = ()
    compressor: str | Compressor | None = None
    names_compressor: bool = False

    @property
    def label(self) -> str:
        """As the user writes it."""
        return f"{self.method.name}({self._given})" if self._given else self.method.name

    @property
    def title(self) -> str:
        """With the method's usual name."""
        name = self.method.title or self.method.name
        return f"{name} ({self._given})" if self._given else name

    @property
    def _given(self) -> str:
        given = [f"{name}={value:g}" for name, value in self.hyper.items()]
        return ", ".join(given + [f"compressor={self.compressor}"] * self.names_compressor)

    @property
    def fixed(self) -> dict[str, float]:
        """The user's values, and the method's usual ones.  Under a claim, these only stand in for missing defaults."""
        defaults = self.method.hyper._field_defaults
        usual = {name: value for name, value in self.method.usual.items() if not (self.claims and name in defaults)}
        return usual | dict(self.hyper)

    @cached_property
    def words(self) -> frozenset[str]:
        return frozenset(every_word(self.method, self.method.hypers(gamma=0.1, **self.fixed)))

    @property
    def compresses(self) -> bool:
        return not self.words.isdisjoint({"compress", "masked"})

    @property
    def counts(self) -> tuple[str, ...]:
        """Those of H and tau that the method has."""
        return tuple(name for name in ("H", "tau") if name in self.method.hyper._fields)

    def claim_on(self, bed: Testbed) -> Claim | None:
        return next((claim for claim in self.claims if is_convex(claim) == bed.convex), None)


@dataclass(frozen=True)
class Axis:
    """What varies, and the values of the other two of latency, bandwidth and delta.  Delta may be left free."""

    name: str
    values: list[float]
    fixed: Mapping[str, float]

    def link_at(self, value: float) -> Link:
        return Link(**{**self.fixed, self.name: value})

    @property
    def links(self) -> list[Link]:
        return [self.link_at(value) for value in self.values]

    @property
    def between(self) -> list[float]:
        """The values at which a line is drawn.  A share has no others, since it is a whole number of entries."""
        if self.name == "delta":
            return self.values
        segments = math.ceil(BETWEEN * min(1, BETWEEN / max(1, len(self.values) - 1)))
        inner = [np.geomspace(low, high, segments + 1)[1:-1] for low, high in itertools.pairwise(self.values)]
        return sorted([*self.values, *(float(value) for values in inner for value in values)])


def is_convex(claim: Claim) -> bool:
    """Whether the claim is about convex functions."""
    return claim.setting.functions != "smooth"


def listed(given: object) -> list:
    """One thing or several, as a list."""
    return [] if given is None else list(given) if isinstance(given, list | tuple | np.ndarray) else [given]


# --- methods ----------------------------------------------------------------------------------------------------------


def claims_of(given: str | Claim | Iterable[str | Claim] | None) -> list[Claim]:
    """The claims with these ids."""
    chosen = listed(given)
    known = {} if all(isinstance(claim, Claim) for claim in chosen) else claims(*userfile.loaded_modules())
    return [claim if isinstance(claim, Claim) else known[found(claim, known, "claim")] for claim in chosen]


def entries_of(
    given: MethodSpec | Iterable[MethodSpec], claimed: list[Claim], compressor: str | Compressor | None = None
) -> list[Entry]:
    """The named methods, and those of the claims.  The compressor is for all that compress and name none."""
    is_pair = isinstance(given, tuple) and len(given) == 2 and isinstance(given[1], Mapping)
    methods = [_method(spec) for spec in listed([given] if is_pair else given)]
    for claim in claimed:
        if not (claim.method and claim.bound) or claim.check or claim.not_checkable:
            raise UsageError(f"the claim {claim.id} gives no bound on the runs of a method; choose one that does.")
        if all(entry.method.name != claim.method for entry in methods):
            methods.append(_method(getattr(claim.method, "given", claim.method)))
    if not 1 <= len(methods) <= MOST_METHODS:
        raise UsageError(f"compare takes 1 to {MOST_METHODS} methods, such as local_sgd and gd, not {len(methods)}.")
    entries = [replace(entry, claims=tuple(c for c in claimed if c.method == entry.method.name)) for entry in methods]
    takers = [entry for entry in entries if _takes(entry, compressor) and not entry.names_compressor]
    if compressor is not None and not takers:
        raise UsageError("the compressor has no effect, since no method is left to use it; add one, such as ef_sgd.")
    entries = [replace(entry, compressor=compressor) if entry in takers else entry for entry in entries]
    for entry in entries:
        if sum(other.label == entry.label for other in entries) > 1:
            raise UsageError(f"{entry.label} is given twice; give every method once.")
        if entry.names_compressor and not entry.compresses:
            raise UsageError(f"{entry.method.name} does not compress; leave its compressor out.")
        if len({is_convex(claim) for claim in entry.claims}) < len(entry.claims):
            raise UsageError(f"{entry.method.name} has two claims about the same functions; compare one at a time.")
    return entries


def _takes(entry: Entry, compressor: str | Compressor | None) -> bool:
    """A mask must be drawn at random, or it would never move."""
    is_random_mask = str(getattr(compressor, "name", compressor)).casefold().startswith("randk")
    return "compress" in entry.words or ("masked" in entry.words and is_random_mask)


def _method(spec: MethodSpec) -> Entry:
    hyper: Mapping[str, object] = {}
    if isinstance(spec, tuple) and len(spec) == 2 and isinstance(spec[1], Mapping):
        spec, hyper = spec
    elif isinstance(spec, str) and "=" in spec and not {"(", ":"} & set(spec):
        raise UsageError(f"write {spec} inside its method, as in 'local_sgd(H=8)'.")
    elif isinstance(spec, str):
        spec, unnamed, hyper = split_spec(spec, "method")
        if unnamed:
            raise UsageError(f"{unnamed[0]!r} of {spec} is not of the form key=value, as in 'local_sgd(H=8)'.")
    method = get_method(spec)
    if "gamma" not in method.hyper._fields:
        raise UsageError(f"compare tunes the step size gamma, and {method.name} has none.")
    if "delta" in method.hyper._fields:
        raise UsageError(
            f"delta is both the compressor's share and a parameter of {method.name}; rename the parameter."
        )
    for name in ("H", "tau"):
        if get_type_hints(method.hyper).get(name, int) is not int:
            raise UsageError(
                f"compare takes {name} for a count of steps; make it an int of {method.name}, or rename it."
            )
    if "gamma" in hyper:
        raise UsageError(f"compare chooses gamma itself; leave it out of {method.name}.")
    hyper = dict(hyper)
    compressor = None if "compressor" in method.hyper._fields else hyper.pop("compressor", None)
    numbers = {name: _number(value, name) for name, value in hyper.items()}
    checked = method.hypers(gamma=0.1, **{**method.usual, **numbers})
    fixed = {name: getattr(checked, name) for name in numbers}
    return Entry(method, fixed, (), cast("str | Compressor | None", compressor), compressor is not None)


def _number(value: object, name: str) -> float:
    try:
        return number(value, what=name) if isinstance(value, str) else real(value)
    except TypeError:
        raise UsageError(f"{name} must be a number, not {value!r}.") from None


# --- problems ---------------------------------------------------------------------------------------------------------


def beds_of(
    given: str | Oracle | Iterable[str | Oracle] | None,
    data: str | Path | None,
    workers: int | None,
    target: float | None,
    claimed: list[Claim],
) -> list[Testbed]:
    """The named problems.  By default the convex and the nonconvex task, or those that the claims are about."""
    if target is not None and not 0 < _number(target, "target") < 1:
        raise UsageError(f"target is a share of the first error, above 0 and below 1, not {target!r}.")
    kinds = {is_convex(claim) for claim in claimed} or {True, False}
    chosen = [_problem(spec, data, workers) for spec in listed(given)]
    chosen = chosen or [task for task in default_tasks(data, workers) if is_strongly_convex(task) in kinds]
    beds = []
    for problem in chosen:
        convex = True in kinds and is_strongly_convex(problem)
        usual = TARGETS if problem.name == "sigmoid" else HARD_TARGETS
        beds.append(Testbed(problem, convex, usual[convex] if target is None else _number(target, "target")))
        if not beds[-1].values.get("G0"):
            raise UsageError(f"{problem.name} has no gradient at its start, so there is no accuracy to reach.")
    for claim in claimed:
        if all(bed.convex != is_convex(claim) for bed in beds):
            kind, example = ("strongly convex", "logistic") if is_convex(claim) else ("nonconvex", "sigmoid")
            raise UsageError(f"the claim {claim.id} needs a {kind} problem, such as '{example}(lam=0.02, batch=16)'.")
    return [replace(bed, remark=_difference(bed, beds)) for bed in beds]


def _difference(bed: Testbed, beds: list[Testbed]) -> str:
    """The options in which it differs from other problems of its name; or else its number among them."""
    namesakes = [other for other in beds if other.name == bed.name]
    if len(namesakes) == 1:
        return ""
    options = [described(other.problem) or {} for other in namesakes]
    names = dict.fromkeys(name for each in options for name in each)
    differing = [name for name in names if len({str(each.get(name)) for each in options}) > 1]
    remarks = [
        ", ".join(f"{name}={each.get(name, getattr(other.problem, name, None))}" for name in differing)
        for other, each in zip(namesakes, options, strict=True)
    ]
    place = next(place for place, other in enumerate(namesakes) if other is bed)
    is_telling = len(set(remarks)) == len(remarks) and max(map(len, remarks)) <= MOST_IN_NAME
    return remarks[place] if is_telling else f"number {place + 1}"


def _problem(spec: str | Oracle, data: object, workers: int | None) -> Oracle:
    options = {name: value for name, value in {"data": data, "n": workers}.items() if value is not None}
    if isinstance(spec, str) and not is_sum(spec) and workers is None:
        name, _, named = split_spec(spec, "problem")
        if "n" not in named and isinstance(problems().get(name), type):
            options["n"] = WORKERS
    problem = get_problem(spec, **options)
    if hasattr(problem, "terms"):
        raise UsageError("compare takes one smooth function for each worker, and no sum of terms.")
    return problem


# --- networks ---------------------------------------------------------------------------------------------------------


def axes_of(latency: Range | None, bandwidth: Range | None, delta: Range | None) -> tuple[Axis, ...]:
    """The one of the three that has several values; or the latency and the bandwidth, each at the other's middle.

    >>> axes_of("1ms:1s:4", None, None)[0].values
    [0.001, 0.01, 0.1, 1.0]
    >>> [(axis.name, axis.fixed) for axis in axes_of(None, None, None)]
    [('latency', {'bandwidth': 10000000000.0}), ('bandwidth', {'latency': 0.01})]
    """
    given = {"latency": latency, "bandwidth": bandwidth, "delta": delta}
    values = {name: _values(name, text) for name, text in given.items() if text is not None}
    fixed = {"latency": _values("latency", LATENCY)[0], "bandwidth": _values("bandwidth", BANDWIDTH)[0]}
    fixed |= {name: each[len(each) // 2] for name, each in values.items()}
    ranges = {name: each for name, each in values.items() if len(each) > 1}
    if "delta" in ranges and len(ranges) > 1:
        raise UsageError(f"{next(iter(ranges))} and delta are both ranges; give one of them a single value.")
    if not ranges and "latency" not in values:
        ranges["latency"] = _values("latency", LATENCIES)
        ranges |= {} if "bandwidth" in values else {"bandwidth": _values("bandwidth", BANDWIDTHS)}
    if not ranges:
        name = "bandwidth" if fixed["latency"] == 0 else "latency"  # as in the line that is fitted to a shaped link
        ranges[name] = [fixed[name]]
    for name, each in ranges.items():
        if each[0] == 0:
            raise UsageError(f"{name} lies on a logarithmic axis here, so it must be above 0.")
    return tuple(Axis(name, each, {k: v for k, v in fixed.items() if k != name}) for name, each in ranges.items())


def _share(value: Amount, name: str) -> float:
    percent = isinstance(value, str) and value.strip().endswith("%")
    share = _number(str(value).strip().removesuffix("%"), name) / 100 if percent else _number(value, name)
    if not 0 < share <= 1:
        raise UsageError(f"delta is the share of the entries that is kept, above 0 and at most 1, not {value!r}.")
    return share


_READERS: dict[str, Callable[[Amount, str], float]] = {
    "latency": units.seconds,
    "bandwidth": units.bits_per_second,
    "delta": _share,
}


def _values(name: str, given: Range) -> list[float]:
    if name == "bandwidth" and isinstance(given, BentBandwidth):  # it carries the measured rows to the time line
        return [given]
    read = _READERS[name]
    if isinstance(given, str) and ":" in given:
        return _spaced(name, given)
    parts = given.split(",") if isinstance(given, str) else listed(given)
    if isinstance(given, str) and any(part.strip().isdigit() for part in parts[:-1]):
        raise UsageError(f"cannot read {name} {given!r}; write decimals with a point, and each value with its unit.")
    values = sorted({float(read(part, name)) for part in parts})
    if not 1 <= len(values) <= MOST_POINTS:
        raise UsageError(f"{name} takes 1 to {MOST_POINTS} values, not {len(values)}.")
    return values


def _spaced(name: str, text: str) -> list[float]:
    parts = text.removesuffix(":log").split(":")
    if len(parts) != 3:
        raise UsageError(f"cannot read the range {text!r} of {name}; write LOW:HIGH:COUNT, as {EXAMPLES[name]}.")
    low, high = (float(_READERS[name](end, name)) for end in parts[:2])
    count = parts[2].strip()
    if not (count.isascii() and count.isdigit() and len(count) < 9 and 2 <= int(count) <= MOST_POINTS):
        raise UsageError(f"the range of {name} needs a whole count from 2 to {MOST_POINTS}, not {count!r}.")
    if not 0 < low < high < math.inf:
        raise UsageError(f"the range {text!r} of {name} must rise from a value above 0, as {EXAMPLES[name]}.")
    return [float(f"{value:.12g}") for value in np.geomspace(low, high, int(count))]
