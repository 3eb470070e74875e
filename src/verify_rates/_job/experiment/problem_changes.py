"""Make an experiment's problem, and make it again with other options.  What a change does not name stays."""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial

from verify_rates._support.calls import while_set
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, found
from verify_rates.problems import get_problem, problems
from verify_rates.problems._default_tasks import BATCH_ON_DATA, ON_DATA
from verify_rates.problems._idle_options import family_of, find_idle, refuse_idle_options
from verify_rates.problems._sums.problem import OPTIONS as OF_A_SUM
from verify_rates.problems._sums.problem import Sum
from verify_rates.problems.base import Family
from verify_rates.solvers._inputs.wrapped_problem import wrap_problem
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._sums import Written, is_sum, terms_of
from verify_rates.solvers.oracle import Oracle

with later():
    from verify_rates.problems._data.datasets import _is_embedded
    from verify_rates.problems._data.sharded_problem import Sharded
    from verify_rates.problems.families._sharing import share

PREFIX = "problem."  # as in problem.alpha, where the method has an alpha too
Options = Mapping[str, object]

# The problems by their origin and its changes.
_made: ContextVar[dict[Hashable, tuple[Oracle, object]] | None] = ContextVar("made", default=None)


def read_problem(problem: str | Oracle | None, workers: int | None, data: object) -> Oracle:
    """Make the problem.  One of ours that exists already is made again for another number of workers."""
    options = {name: value for name, value in (("n", workers), ("data", data)) if value is not None}
    problem = wrap_problem(problem)
    if problem is None:
        if data is None:
            raise UsageError("an experiment needs a problem, such as 'quadratic', or data for logistic regression.")
        problem, options = ON_DATA, options | {"batch": BATCH_ON_DATA}
    if isinstance(problem, str) and not isinstance(own := problems().get(problem), type | None):
        problem = own
    if isinstance(problem, str) or not hasattr(problem, "grads") or data is not None:
        made = get_problem(problem, **options)
        refuse_idle_options(made)
        return made
    # To check an object would compute its constants, which a plain run may not need.
    return problem if workers in (None, problem.n) else with_options(problem, {"n": workers})


def option_names(problem: Oracle, changes: Options) -> set[str]:
    """Return the options that need no prefix beside these changes."""
    family = family_of(problem)
    values = {} if family is None else family._options()
    names = {"data", "batch", *values, *(OF_A_SUM if isinstance(problem, Sum) else ())} - {"n", "seed", "sha256"}
    return names - idle_options(problem, changes).keys()


def idle_options(problem: Oracle, changes: Options | None = None) -> dict[str, str]:
    """Return the options that have no effect after these changes, each with what it needs, as "shards=dirichlet"."""
    family = family_of(problem)
    values = {} if family is None else family._options()
    changed = {name.removeprefix(PREFIX): value for name, value in (changes or {}).items()}
    return find_idle({name: changed.get(name, value) for name, value in values.items()})


@contextmanager
def sharing_problems() -> Iterator[None]:
    """Within this block, equal changes of a problem give one object, and those on data share what they can."""
    with while_set(_made, {} if (outer := _made.get()) is None else outer):
        yield


def as_key(value: object) -> Hashable:
    """Return what tells a value from others, as long as it lives.  Arrays and objects count by their identity."""
    if isinstance(value, Mapping):
        return frozenset((name, as_key(inner)) for name, inner in value.items())
    return repr(value) if type(value) in (str, int, float, bool, type(None)) else id(value)


def made_once(make: Callable[[], Oracle], earlier: Oracle, *changes: object) -> Oracle:
    """Return what ``make`` gives.  Within ``sharing_problems``, it is called once for these changes of a problem."""
    if (made := _made.get()) is None:
        return make()
    if (key := (id(earlier), *map(as_key, changes))) not in made:
        made[key] = make(), (earlier, changes)  # they must live as long as their key
    return made[key][0]


def _sharing(make: Callable[[], Oracle], earlier: Oracle, *changes: object) -> Oracle:
    def make_and_share() -> Oracle:
        other = make()
        if (made := _made.get()) is not None and isinstance(other, Sharded) and isinstance(earlier, Sharded):
            share(other, earlier, [one for one, _ in made.values() if isinstance(one, Sharded)])
        return other

    return made_once(make_and_share, earlier, *changes)


def with_options(problem: Oracle, changes: Options) -> Oracle:
    """Make the problem again with these options.  Those that were left to their defaults follow."""
    return _sharing(partial(_made_again, problem, changes), problem, changes)


def _made_again(problem: Oracle, changes: Options) -> Oracle:
    if isinstance(problem, Family):
        options = problem._given_options()
        if "data" in changes and "data" not in options:
            raise UsageError(f"{problem.name} reads no data; name a problem that does, such as logistic.")
        if "data" in changes:  # the checksum is that of the earlier file
            options |= _data_options(problem) | {"sha256": ""}
        return get_problem(problem.name, **{**options, **changes})
    if isinstance(problem, Sum):
        other = _sum_with(problem._written, problem.options, changes)
        vars(other)["_letters_of_class"] = letters_of(problem)
        return other
    name, value = next(iter(changes.items()))
    what = {"n": f"has {problem.n} workers", "batch": "draws its own batches"}.get(name, "has no options")
    wanted = "other data" if name == "data" else f"{name} = {value}"
    raise UsageError(f"your problem {problem.name} {what}; for {wanted}, make it again.")


def in_place_of(earlier: Oracle, given: object, changes: Options) -> Oracle:
    """Make another problem.  A text keeps the workers and the data, unless it or the ``changes`` name others."""
    if isinstance(given, str) and not isinstance(own := problems().get(given), type | None):
        given, changes = own, {"n": earlier.n, **changes}
    if not isinstance(given, str | Mapping):
        problem = read_problem(given, None, None)  # type: ignore[arg-type]  # it refuses anything else
        changes = {name: value for name, value in changes.items() if name != "n" or value not in (None, problem.n)}
        return with_options(problem, changes) if changes else problem
    return _sharing(partial(_from_text, earlier, given, changes), earlier, given, changes)


def _from_text(earlier: Oracle, given: str | Mapping, changes: Options) -> Oracle:
    terms = terms_of(given) if is_sum(given) and str(given).partition(":")[0] not in problems() else []
    if terms:
        kind, written = terms[0].kind, set(terms[0].options)
    else:
        name, _, named = split_spec(str(given), "problem")
        kind, written = found(name, problems(), "problem"), set(named)
    kept = _kept_data(earlier, kind) if isinstance(kind, str) and "data" not in {*written, *changes} else {}
    old, new = family_of(earlier), problems().get(kind) if isinstance(kind, str) else None
    if "data" in changes and isinstance(old, Sharded):
        kept = old._reading
    if isinstance(old, Sharded) and isinstance(new, type) and issubclass(new, Sharded):
        has_same_data = "data" in kept or ("data" not in {*written, *changes} and old.data == new.data)
        if has_same_data or isinstance(old.held_out, float):  # test data belong to their training data
            kept["held_out"] = old.held_out
    if isinstance(given, str) and not ("data" in changes and _has_default_workers(earlier)):
        kept["n"] = earlier.n
    options = {name: value for name, value in kept.items() if name not in written} | dict(changes)
    options = {name: value for name, value in options.items() if value is not None}
    if terms:
        options.pop("sha256", None)  # it would become a part of the sum's name
        return _sum_with(terms, {}, options)
    return get_problem(given, **options)


def letters_of(problem: Oracle) -> Mapping[str, float]:
    return getattr(problem, "_letters_of_class", {})


def _has_default_workers(problem: Oracle) -> bool:
    family = family_of(problem)
    return family is not None and family._given_options()["n"] is None


def _data_options(problem: Family) -> dict[str, object]:
    """Return the data, and how they were read."""
    options = problem._options()
    reading = problem._reading if isinstance(problem, Sharded) else {}
    return {"data": options["data"], "sha256": options["sha256"], **reading}


def _kept_data(earlier: Oracle, kind: str) -> dict[str, object]:
    """Return the options that give a problem of this kind the earlier data."""
    old, new = family_of(earlier), problems().get(kind)
    data = getattr(old, "data", None)
    if old is None or data is None:
        return {}
    if new is type(old) or (isinstance(old, Sharded) and isinstance(new, type) and issubclass(new, Sharded)):
        return _data_options(old)
    if hasattr(new, "data") and not _is_embedded(data):
        raise UsageError(f"{kind} cannot read the experiment's data; give it its own, as in '{kind}(data=...)'.")
    return {}


def _sum_with(terms: Sequence[Written], options: Options, changes: Options) -> Oracle:
    """Make a sum.  A change that is no option of the whole sum goes to its first term."""
    first, *others = terms
    of_sum = {name: value for name, value in changes.items() if name in OF_A_SUM}
    of_first = {name: value for name, value in changes.items() if name not in of_sum}
    for name, term in ((name, term) for name in of_first for term in others if name in term.options):
        raise UsageError(f"{name} may be that of {first.name} or of {term.name}; give the whole sum as the problem.")

    if hasattr(first.kind, "grads"):
        first = first._replace(kind=with_options(first.kind, changes) if changes else first.kind)
        of_sum = {name: value for name, value in of_sum.items() if name == "n"}
    elif of_first and not (isinstance(first.kind, str) and first.kind in problems()):
        lack = "samples for a batch" if "batch" in of_first else f"option {next(iter(of_first))}"
        raise UsageError(f"the term {first.name} has no {lack}; name a problem there, such as logistic.")
    else:
        written = {name: of_sum.get(name, value) for name, value in first.options.items()}
        if "data" in of_sum:  # arrays fit in no text
            written.pop("data", None)
        for name, value in of_first.items():
            written[name] = "|".join(map(str, value)) if isinstance(value, list | tuple) else value
        first = first._replace(options=written)
    texts = {
        one.name: str(one).partition(": ")[2] if isinstance(one.kind, str) else one.kind for one in (first, *others)
    }
    return get_problem(texts, **{**options, **of_sum})
