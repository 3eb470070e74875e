"""The columns of a LIBSVM file beside other data.

Such a file says neither how many columns it has, nor whether it counts them from 0 or from 1.
"""

from dataclasses import replace

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._data.datasets import Dataset, dataset

with later():
    from scipy import sparse

CLEARLY_CLOSER = 2  # the factor between two squared distances at which the evidence overrules the custom


def with_common_columns(training: Dataset, test: Dataset) -> tuple[Dataset, Dataset]:
    """Return both with the same columns, if one is a LIBSVM file."""
    if test._numbering and training._numbering:
        return _widen_both(training, test)
    if test._numbering:
        return training, _fit_to(test, training)
    if training._numbering and training.A.shape[1] == test.A.shape[1]:
        return _fit_to(training, test), test
    return training, test


def _widen_both(training: Dataset, test: Dataset) -> tuple[Dataset, Dataset]:
    """As in scikit-learn, both count from 0 if one has that index, and the wider one sets the width."""
    own, other = training._numbering, test._numbering
    assert own and other
    first = own.first if own.is_first_given else min(own.first, other.first)
    first_of_test = other.first if other.is_first_given else first
    if first_of_test > other.first:
        raise UsageError(f"held_out has the index 0, but the columns of {training.name} count from 1.")
    widths = [
        training.A.shape[1] + (0 if own.is_width_given else own.first - first),
        test.A.shape[1] + (0 if other.is_width_given else other.first - first_of_test),
    ]
    width = widths[0] if own.is_width_given else max(widths)
    if _width_needed(test, first_of_test) > width or _width_needed(training, first) > width:
        raise UsageError(f"held_out must fit the {width} features that were given for {training.name}; give more.")
    return _renumber(training, first, width), _renumber(test, first_of_test, width)


def _fit_to(file: Dataset, table: Dataset) -> Dataset:
    """Return the LIBSVM file in the columns of other data."""
    numbering, width = file._numbering, table.A.shape[1]
    assert numbering
    is_settled = numbering.is_first_given or numbering.first == 0
    firsts = [first for first in ([numbering.first] if is_settled else [1, 0]) if _width_needed(file, first) <= width]
    if not firsts:
        needed = _width_needed(file, numbering.first)
        raise UsageError(f"held_out must fit the {width} features of {table.name}, but it has {needed}.")
    if len(firsts) == 1 or table.name == "a9a":  # the test file of the built-in data counts from 1
        return _renumber(file, firsts[0], width)

    from_one, from_zero = (_renumber(file, first, width) for first in firsts)
    wanted = table.in_floats().A.mean(axis=0)
    of_one, of_zero = (np.sum((one.A.mean(axis=0) - wanted) ** 2) for one in (from_one, from_zero))
    if CLEARLY_CLOSER * of_zero < of_one:
        chosen, how = from_zero, f"from 0, which fits the means of {table.name} better"
    else:
        chosen, how = from_one, "from 1, as is usual"
    doubt = f"its columns may count from 0 or 1, and are counted {how}; 'FILE(zero_based=true)' or false settles it"
    return replace(chosen, account=chosen.account.warning(doubt))


def _width_needed(file: Dataset, first: int) -> int:
    """The columns up to its last entry, if the first one has this index."""
    assert file._numbering
    used = np.flatnonzero(file.A.any(axis=0)) if isinstance(file.A, np.ndarray) else file.A.indices
    return int(used.max(initial=-1)) + 1 + file._numbering.first - first


def _renumber(file: Dataset, first: int, width: int) -> Dataset:
    assert file._numbering
    shift = file._numbering.first - first
    if (shift, width) == (0, file.A.shape[1]):
        return file
    A = sparse.csr_array(file.A)
    moved = dataset(file.name, sparse.csr_array((A.data, A.indices + shift, A.indptr), (A.shape[0], width)), file.y)
    return replace(file, A=moved.A, binary=moved.binary, _numbering=file._numbering._replace(first=first))
