"""pytest: ``pytest --verify-rates my_theory.py`` turns every claim and theorem of the file into a test."""

# Every run of pytest loads this file, and looks for fixtures in its globals.  That would wake the placeholders of
# ``later()``, so here the slow imports stand inside the functions.
# ruff: noqa: PLC0415

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from verify_rates.errors import UsageError

if TYPE_CHECKING:
    from verify_rates.checks.reports.report import Report


class ClaimFailed(Exception):
    """A claim's verdict is not what it expects, or nothing was settled; the message is the sentence shown."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("verify-rates")
    group.addoption(
        "--verify-rates", action="store_true", help="check the claims of the Python files named on the command line"
    )
    group.addoption("--verify-rates-suite", choices=["quick", "full"], default="quick", help="how much is checked")
    group.addoption(
        "--verify-rates-attack", metavar="TIME", help="search each claim's whole domain: 10s, or '200 points'"
    )
    group.addoption("--verify-rates-seed", type=int, default=0, help="seed of every random draw")


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    wanted = (
        parent.config.getoption("--verify-rates") and file_path.suffix == ".py" and parent.session.isinitpath(file_path)
    )
    return ClaimFile.from_parent(parent, path=file_path) if wanted else None


class ClaimFile(pytest.File):
    """A user's file; its items are its claims."""

    def collect(self) -> Iterator[pytest.Item]:
        from verify_rates._arguments.userfile import load
        from verify_rates.checks._theorem_functions.theorem import collect_theorems
        from verify_rates.theory.claims import collect

        try:
            found = {c.id: c for c in collect(load(self.path))}
            theorems = collect_theorems([load(self.path)])
        except UsageError as e:
            raise self.CollectError(str(e)) from None
        for claim in found.values():
            yield ClaimItem.from_parent(self, name=claim.id, claim=claim)
        for name in theorems:
            yield _TheoremItem.from_parent(self, name=name, claim=None)


class ClaimItem(pytest.Item):
    """One claim: it passes when its verdict is what it expects, and is skipped when it cannot be checked."""

    def __init__(self, *, claim: Any, **more: Any) -> None:
        super().__init__(**more)
        self.claim = claim

    def _check(self, name: str) -> "Report":  # noqa: UP037  (the name exists only for the type checker)
        from verify_rates.checks import _pipeline as pipeline

        options = self.config.option
        how = {
            "suite": options.verify_rates_suite,
            "seed": options.verify_rates_seed,
            "attack": options.verify_rates_attack,
        }
        try:
            report = pipeline.check([name], files=[self.path], jobs=1, **how)
        except UsageError as mistake:
            raise ClaimFailed(f"not checked: {mistake}") from None
        if report.interrupted:
            raise KeyboardInterrupt
        if report.errors:
            raise ClaimFailed(f"not checked: {report.errors[0]['traceback']}")
        return report

    def runtest(self) -> None:
        from verify_rates.checks._base.verdicts import Verdict
        from verify_rates.checks.reports.report import tightness

        if self.claim.not_checkable:
            pytest.skip(self.claim.not_checkable)
        result = self._check(self.claim.id)[self.claim.id]
        told = [self.claim.statement, f"verdict: {result.verdict.value}", f"measured/bound: {tightness(result)}"]
        told += [result.attack.sentence] if result.attack else []
        self.add_report_section("call", "claim", "\n".join(told))
        if result.verdict is Verdict.INCONCLUSIVE or not result.as_expected:
            raise ClaimFailed(f"{result.verdict.value} (expected: {self.claim.expect}): {result.message}")

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        if isinstance(excinfo.value, ClaimFailed):
            return f"claim {self.name} is {excinfo.value}"
        return super().repr_failure(excinfo, style)

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, None, f"claim {self.name}"


class _TheoremItem(ClaimItem):
    """A theorem that is written as a function: it passes when all its statements are consistent."""

    def runtest(self) -> None:
        report = self._check(self.name)
        if report.exit_code:
            pytest.fail(report._with_troubles(), pytrace=False)
        self.add_report_section("call", "theorem", report._short())
