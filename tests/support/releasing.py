"""The cases that a release runs: all but the dearest, of which it takes a share that its version chooses.

A test of a search's power is marked `search`.  It also runs if its search or its claim has changed since the last
release.  A change of comments and docstrings is none.
"""

import ast
import inspect
import re
import subprocess
import sys
from collections import defaultdict
from functools import cache
from pathlib import Path
from typing import NamedTuple

import case_seconds
import resuming
from turns import VERSION, in_turn

ROOT = Path(__file__).resolve().parents[2]
RELEASED = re.compile(r"^## (\S+) \(\d{4}-\d\d-\d\d\)$", re.MULTILINE)  # a heading of the changelog with its date
DEAR = 5.0  # CPU seconds from which a case takes turns
ONE_IN = {  # of the dear cases; the first pattern that is found in the name counts
    r"tests/(proofs|soundness|package)/": 1,  # the checkers, Lean, and the answers of earlier releases
    r"tests/fuzz/": 2,
    r"": 3,
}
ONE_SEARCH_IN = 10


class Search(NamedTuple):
    tests: str  # a pattern in the names of its cases
    least: float  # a case below these seconds tests something else
    code: tuple[str, ...]  # its folders


SEARCHES = {
    "counterexamples": Search(
        r"::test_(a_true_claim_survives|55_of_60_planted_faults|the_share_of_mutants)",
        0,
        ("src/verify_rates/checks/_attacks",),
    ),
    "theorems": Search(
        r"tests/all_parameters/", DEAR, ("theory/_lyapunov/find_theorem", "theory/_lyapunov/prove_theorem")
    ),
}


def search_of(name, seconds):
    """The search whose power a case tests; None if there is none."""
    fitting = (key for key, one in SEARCHES.items() if (seconds or 0) >= one.least and re.search(one.tests, name))
    return next(fitting, None)


class Case(NamedTuple):
    """One that CI leaves out.  ``files`` define its claims."""

    name: str
    seconds: float | None
    files: frozenset[str] = frozenset()


def chosen(cases, changes, version=VERSION):
    """The names of those that run.  A case without a stored time is new, so it runs, unless it tests a search."""
    groups = defaultdict(list)
    for case in cases:
        groups[_group(case, changes)].append(case.name)
    return {name for (_, one_in), names in groups.items() for name in in_turn(names, one_in, version)}


def _group(case, changes):
    """Its name, and of how many of its cases one runs."""
    if search := search_of(case.name, case.seconds):
        has_changed = any(map(changes.has_changed, (*SEARCHES[search].code, *case.files)))
        return search, 1 if has_changed else ONE_SEARCH_IN
    if (case.seconds or 0) < DEAR:
        return "cheap", 1
    return next((pattern, one_in) for pattern, one_in in ONE_IN.items() if re.search(pattern, case.name))


class Changes:
    """Of the Python code, since the commit that put the last release's date into the changelog."""

    def __init__(self, root=ROOT):
        self.root = root
        last = RELEASED.search((root / "docs" / "changelog.md").read_text(encoding="utf-8"))
        commits = self._git("log", "--format=%H", "-S", last[0], "--", "docs/changelog.md").split() if last else []
        is_shallow = self._git("rev-parse", "--is-shallow-repository").strip() == "true"
        self.commit = commits[-1] if commits and not is_shallow else None
        self.has_changed = cache(self._has_changed)

    def _git(self, *arguments):
        """Empty if it fails."""
        return subprocess.run(["git", *arguments], cwd=self.root, capture_output=True, encoding="utf-8").stdout

    def _has_changed(self, path):
        """Of a file or a folder.  Without the history, everything has."""
        if self.commit is None:
            return True
        files = self._git("diff", "--name-only", "--no-renames", self.commit, "--", path).splitlines()
        return any(self._now(file) != self._then(file) for file in files if file.endswith(".py"))

    def _now(self, file):
        return _code((self.root / file).read_text(encoding="utf-8") if (self.root / file).exists() else "")

    def _then(self, file):
        return _code(self._git("show", f"{self.commit}:{file}"))


def _code(source):
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef) and ast.get_docstring(node) is not None:
            del node.body[0]
    return ast.dump(tree)


def files_of(claim):
    """Those of its paper, its method and its check."""
    from verify_rates.solvers.method import get_method

    modules = [_papers_by_claim().get(claim.id)]
    if claim.method:
        modules.append(inspect.getmodule(get_method(claim.method).step))
    if claim.check:
        modules.append(sys.modules.get(claim.check.partition(":")[0]))
    return frozenset(Path(module.__file__).resolve().relative_to(ROOT).as_posix() for module in modules if module)


@cache
def _papers_by_claim():
    from verify_rates.theory.claims import collect, papers

    return {claim.id: module for module in papers().values() for claim in collect(module)}


class Release:
    def pytest_collection_modifyitems(self, config, items):
        beyond_ci = [self._case(item) for item in items if item.get_closest_marker("exhaustive")]
        left_out = {case.name for case in beyond_ci} - chosen(beyond_ci, Changes())
        resuming.keep_only(items, config, {item.nodeid for item in items} - left_out)

    def _case(self, item):
        case = Case(item.nodeid, case_seconds.stored().get(item.nodeid))
        claim = item.callspec.params.get("claim") if hasattr(item, "callspec") else None
        return case._replace(files=files_of(claim)) if claim and item.get_closest_marker("search") else case
