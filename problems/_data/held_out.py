"""Test data for a problem on samples: a share of its own rows, or other data with the same columns.

Both parts are raw here.  So the features can then be standardised by the training rows alone.
"""

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from numbers import Real

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import counted
from verify_rates.errors import UsageError
from verify_rates.problems._data.categories import plain_spelling
from verify_rates.problems._data.datasets import Dataset, Preparation, dataset, raw_data
from verify_rates.problems._data.libsvm_columns import with_common_columns
from verify_rates.problems._data.purpose import Purpose
from verify_rates.problems._data.repeated_rows import of_repeated_rows
from verify_rates.problems._data.scales import measure_size, of_other_scale
from verify_rates.problems._data.usage_report import listed
from verify_rates.solvers._data_paths import paths_in

with later():
    from scipy import sparse

OF_TABLES = ("label", "drop", "client")  # test data may lack the later ones of these columns


def read_share(option: object) -> float | None:
    """Return the share that the option ``held_out`` names; None if it names data.

    >>> read_share("20%"), read_share(0.25), read_share("test.csv")
    (0.2, 0.25, None)
    """
    share = float(option) if isinstance(option, Real) else None
    if isinstance(option, str) and option.endswith("%"):
        with suppress(ValueError):
            share = float(option[:-1]) / 100
    if share is not None and not 0 < share < 1:
        raise UsageError(f"held_out is a share of the samples between 0 and 1, as 0.2, or test data, not {option!r}.")
    return share


def split(whole: Dataset, share: float, seed: int) -> tuple[Dataset, Dataset]:
    """Return the training rows and the held-out rows.  Each client gives its share, but keeps a row."""
    rows = len(whole.y)
    clients = np.zeros(rows, int) if whole.clients is None else whole.clients
    sizes = np.bincount(clients)
    # Rounded one by one, small clients would all give nothing.
    given = np.minimum(np.diff(np.round(share * np.cumsum(sizes)), prepend=0), sizes - 1)
    shuffled = np.random.default_rng([seed, 4]).permutation(rows)
    by_client = shuffled[np.argsort(clients[shuffled], kind="stable")]
    is_held = np.empty(rows, bool)
    is_held[by_client] = np.arange(rows) < np.repeat(np.cumsum(sizes) - sizes + given, sizes)
    if not is_held.any():
        raise UsageError(f"held_out = {share:g} takes none of the {rows} samples of {whole.name}; give a larger share.")
    return _rows(whole, np.flatnonzero(~is_held)), _rows(whole, np.flatnonzero(is_held))


def _rows(whole: Dataset, rows: np.ndarray) -> Dataset:
    clients = None if whole.clients is None else whole.clients[rows]
    return replace(whole, A=whole.A[rows], y=whole.y[rows], clients=clients)


def purpose_of_training(data: object, held_out: object) -> Purpose:
    """If both name the same files, these hold both sets."""
    own, other = (sorted(set(map(os.path.abspath, paths_in(given)))) for given in (data, held_out))
    return Purpose(shares_source=bool(own) and own == other, test_files=tuple(other))


def read_test_data(
    given: object, training: Dataset, reading: Mapping[str, object], steps: Preparation, *, shares_source: bool
) -> tuple[Dataset, Dataset]:
    """Read them as the training data were read.  They will get the same ``steps``, and may ask for no others.

    The training data are returned first, since a LIBSVM file gets the columns that only its test file uses.
    """
    test, own_steps = _read_like(given, reading, _purpose_beside(training, shares_source=shares_source))
    for name, own, wanted in zip(Preparation._fields, own_steps, steps, strict=True):
        if own not in (None, wanted):
            raise UsageError(f"held_out gets the option {name} of the training data; give it only there.")
    if shares_source and _are_equal(test, training):
        raise UsageError(f"{training.name} holds no test set; give held_out other data, or a share such as 0.2.")
    if any(one.scaling or one.has_intercept for one in (training, test)):
        raise UsageError(
            "with test data, give both sets as they are; the problem's options standardise and intercept treat both."
        )
    return with_common_columns(training, test)


def _are_equal(one: Dataset, other: Dataset) -> bool:
    return one.A.shape == other.A.shape and np.array_equal(one.y, other.y) and not (one.A != other.A).sum()


def _purpose_beside(training: Dataset, *, shares_source: bool) -> Purpose:
    of_words = tuple(f"{name} = " for name in training.categories)
    numbers = [name for name in training.columns if not name.startswith(of_words)]
    return Purpose(
        is_test=True,
        shares_source=shares_source,
        words=tuple(name.casefold() for name in training.categories),
        numbers=tuple(name.casefold() for name in numbers),
        has_header=not any(re.fullmatch(r"column \d+", name) for name in (training.label, *numbers[:1])),
    )


def _read_like(given: object, reading: Mapping[str, object], purpose: Purpose) -> tuple[Dataset, Preparation]:
    """The test data need not be a table, or have the columns that training leaves out."""
    names = [name for name in OF_TABLES if reading.get(name) is not None]
    try:
        return raw_data(given, {name: reading[name] for name in names}, purpose)
    except UsageError as error:
        for count in reversed(range(len(names))):
            with suppress(UsageError):
                return raw_data(given, {name: reading[name] for name in names[:count]}, purpose)
        raise UsageError(f"held_out: {error}") from None


def like_training(test: Dataset, training: Dataset, positive: str | float | None, *, has_classes: bool) -> Dataset:
    """Return the test data with the columns of the training data, and with their numbers for the labels."""
    test = _spelt_like(test, training)
    if test.label and training.label and test.columns and training.columns and test.label != training.label:
        raise UsageError(f"held_out has the label {test.label!r}, but {training.name} has {training.label!r}.")
    test = _with_columns(test, training)
    if has_classes or test.classes or training.classes:
        test = _with_labels(test, training, positive)

    sets = (training, test) if training._has_bytes == test._has_bytes else (training.in_floats(), test.in_floats())
    known, own = ([one.A, one.y[:, None]] for one in sets)
    doubts = of_repeated_rows([known], own) + of_other_scale(*(measure_size([one.A]) for one in sets))
    return replace(test, account=test.account.warning(*doubts))


def _spelt_like(test: Dataset, training: Dataset) -> Dataset:
    """The two headers may differ in their capitals."""
    names = {*training.categories, *(name for name in training.columns if " = " not in name), training.label}
    known = {name.casefold(): name for name in sorted(names)}

    def spelt(name: str) -> str:
        column, sign, word = name.partition(" = ")
        return name if column in names else known.get(column.casefold(), column) + sign + word

    columns, categories = tuple(map(spelt, test.columns)), tuple(map(spelt, test.categories))
    return replace(test, label=spelt(test.label), columns=columns, categories=categories)


def _with_columns(test: Dataset, training: Dataset) -> Dataset:
    """Named columns may come in any order.  A column of words may lack some of them, or have others."""
    if not (test.columns and training.columns):
        if test.categories or training.categories:
            raise UsageError("columns of words need a header, in both held_out and the training data.")
        if (own := test.A.shape[1]) != (wanted := training.A.shape[1]):
            is_short_file = training._numbering is not None and own > wanted
            advice = f"give the LIBSVM file the option features={own}" if is_short_file else "give it the same"
            raise UsageError(f"held_out has {counted(own, 'feature')}, but {training.name} has {wanted}; {advice}.")
        return test
    if test.columns == training.columns:
        return test
    of_words = tuple(f"{name} = " for name in training.categories if name in test.categories)
    for verb, first, second in (("lacks", training, test), ("has", test, training)):
        if other := _other_columns(first, second, of_words):
            raise UsageError(
                f"held_out {verb} the column{'s' * (len(other) > 1)} {listed(other)}, unlike {training.name}; "
                "give both the same columns."
            )
    places = {name: k for k, name in enumerate(training.columns)}
    if len(places) < len(training.columns) or len(set(test.columns)) < len(test.columns):
        raise UsageError("two columns have the same name, so held_out needs those of the training data in their order.")
    width, of_test = len(places), [name for name in test.columns if name.startswith(of_words)]
    spellings = _other_spellings(of_test, [name for name in training.columns if name.startswith(of_words)])
    places |= {name: places[usual] for name, usual in spellings.items()}
    old = [k for k, name in enumerate(test.columns) if name in places]
    new = [places[test.columns[k]] for k in old]
    moved = test.A @ sparse.csr_array((np.ones(len(old)), (old, new)), shape=(len(test.columns), width))
    unseen = [repr(name) for name in test.columns if name not in places]
    account = test.account.warning(*[f"the training data lack {listed(unseen)}, so it has no feature"] * bool(unseen))
    account = account.warning(*(f"{name!r} is read as {usual!r}" for name, usual in spellings.items()))
    return replace(test, A=dataset(test.name, moved, test.y).A, columns=training.columns, account=account)


def _other_columns(first: Dataset, second: Dataset, of_words: tuple[str, ...]) -> list[str]:
    """Return the columns that only the first data have, as their table names them."""
    known = set(second.columns)
    features = [name for name in first.columns if name not in known and not name.startswith(of_words)]
    columns = (next((one for one in first.categories if name.startswith(f"{one} = ")), name) for name in features)
    return list(map(repr, dict.fromkeys(columns)))


def _with_labels(test: Dataset, training: Dataset, positive: str | float | None) -> Dataset:
    """Beside ``positive``, a label that training lacks is one of the others."""
    values, places = np.unique(test.y, return_inverse=True)
    known = np.unique(training.y)
    numbers = dict(zip(_names(training, known), known.tolist(), strict=True))
    names, doubts = _names(test, values), []
    of_training = listed(list(map(repr, numbers)))
    for name, usual in _other_spellings(names, training.classes).items():
        numbers[name] = numbers[usual]
        doubts.append(f"the label {name!r} is read as {usual!r} of {training.name}")
    if unknown := [name for name in names if name not in numbers]:
        if positive is None or bool(test.classes) != bool(training.classes):
            raise UsageError(f"held_out has the label {unknown[0]!r}, but those of {training.name} are {of_training}.")
        numbers |= dict.fromkeys(unknown, training.y[training.one_against_rest(positive).y.argmin()])
        doubts.append(f"labels that {training.name} lacks count as not positive: {listed(list(map(repr, unknown)))}")
    y = np.array([numbers[name] for name in names])[places]
    return replace(test, y=y, account=test.account.warning(*doubts))


def _other_spellings(names: Sequence[str], words: Sequence[str]) -> dict[str, str]:
    """Return the word for each name that differs from just one in capitals or dots, as '>50K.' in UCI's adult.test."""
    by_spelling: dict[str, list[str]] = {}
    for one in words:
        by_spelling.setdefault(plain_spelling(one), []).append(one)
    alike = {name: by_spelling.get(plain_spelling(name), []) for name in names if name not in words}
    return {name: usual[0] for name, usual in alike.items() if len(usual) == 1}


def _names(data: Dataset, labels: np.ndarray) -> list[str]:
    return [data.classes[int(label)] if data.classes else f"{label + 0.0:.15g}" for label in labels]
