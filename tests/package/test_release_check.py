"""What `make release-check` reads from the README and the changelog."""

import check_release
import pytest

CHANGELOG = "## 1.1.0 (not yet released)\n\n## 1.0.0 (2027-01-02)\n"


@pytest.mark.parametrize(("version", "reason"), [("1.0.0", "released already"), ("1.2.0", "needs the heading")])
def test_a_version_needs_its_own_entry_in_the_changelog(version, reason):
    assert reason in check_release.objection(version, CHANGELOG)
    assert check_release.objection("1.1.0", CHANGELOG) == ""


def test_it_finds_the_examples_of_the_readme():
    commands = {command.split()[1] for command in check_release.COMMAND.findall(check_release.README)}
    assert {"compare", "new", "rate", "check"} <= commands
    assert "formula()" in "".join(check_release.PROGRAM.findall(check_release.README))
