"""The marks `audit` and `exhaustive` take a test out of CI, except for the cases that they name with ``in_ci=``.

The mark `thinned(N)` keeps N of a costly sweep's exhaustive cases.  `-k` or a case's full name reaches the others, so
that the author of a method can run all that concerns it.

`--release` keeps the exhaustive cases of the guides and notebooks, and a tenth of all others, thinned ones included.
The version chooses that tenth, so ten minor releases in a row run every case.
"""

import re
import zlib
from collections import defaultdict

import pytest

BEYOND_CI = ("audit", "exhaustive")
IN_EVERY_RELEASE = ("test_guides.py", "test_manual.py", "test_planner_guide.py", "test_notebooks.py")
SHARES = 10


@pytest.hookimpl(tryfirst=True)  # before `-m` reads the marks
def pytest_collection_modifyitems(config, items):
    named, collected = {}, defaultdict(set)
    for item in items:
        test, case = _test_and_case(item)
        collected[test].add(case)
        for mark in [mark for mark in item.iter_markers() if mark.name in BEYOND_CI]:
            item.add_marker("slow")
            named.setdefault(test, set()).update(mark.kwargs.get("in_ci", ()))
            if case in mark.kwargs.get("in_ci", ()):
                item.own_markers.remove(mark)

    # A renamed case would leave CI unnoticed.
    has_all_cases = not config.getoption("lf", default=False) and not any("[" in name for name in config.args)
    unknown = [f"{test}[{case}]" for test in named for case in sorted(named[test] - collected[test])]
    if unknown and has_all_cases:
        raise pytest.UsageError(f"in_ci names cases that do not exist: {', '.join(unknown)}")
    if version := config.getoption("release"):
        items[:] = [item for item in items if is_in_release(item, version)]
    elif has_all_cases and not config.getoption("keyword"):
        left_out = _thinned_out(items)
        items[:] = [item for item in items if item not in left_out]


def is_in_release(item, version):
    if item.path.name in IN_EVERY_RELEASE or not item.get_closest_marker("exhaustive"):
        return True
    turn = sum(map(int, re.findall(r"\d+", version)[:3]))
    return zlib.crc32(item.nodeid.encode()) % SHARES == turn % SHARES


def _test_and_case(item):
    test, _, case = item.nodeid.removesuffix("]").partition("[")
    return test, case


def _thinned_out(items):
    sweeps = defaultdict(list)
    for item in items:
        if (mark := item.get_closest_marker("thinned")) and item.get_closest_marker("exhaustive"):
            sweeps[_test_and_case(item)[0], mark.args[0]].append(item)
    left_out = set()
    for (_, count), cases in sweeps.items():
        # By a checksum, so that the choice is spread over the sweep, and a new case replaces at most one.
        cases.sort(key=lambda item: zlib.crc32(_test_and_case(item)[1].encode()))
        left_out.update(cases[count:])
    return left_out
