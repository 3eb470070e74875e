"""What `make release-check` reads from the README and the changelog, and how it joins its parts."""

import json
import re
import subprocess

import check_release
import pytest
from index_page import index_page

CHANGELOG = "## 1.1.0 (not yet released)\n\n## 1.0.0 (2027-01-02)\n"


@pytest.mark.parametrize(("version", "reason"), [("1.0.0", "released already"), ("1.2.0", "needs the heading")])
def test_a_version_needs_its_own_entry_in_the_changelog(version, reason):
    assert reason in check_release.objection(version, CHANGELOG)
    assert check_release.objection("1.1.0", CHANGELOG) == ""


def test_it_finds_the_examples_of_the_readme():
    commands = {
        command.split()[1] for command in check_release.COMMAND.findall(check_release.README + check_release.GUIDE)
    }
    assert {"compare", "new", "rate", "check"} <= commands
    assert "formula()" in "".join(check_release.PROGRAM.findall(check_release.README))


def targets(page):
    return re.findall(r'(?:\]\(|src=")([^)"]+)', page)


def test_on_an_index_the_links_and_the_picture_lead_to_the_tagged_files():
    page = index_page(check_release.README, "https://example.org/verify-rates.git", "1.0.0")
    views = {target: "raw" if target.endswith(".png") else "blob" for target in targets(check_release.README)}
    assert "raw" in views.values()
    assert set(targets(page)) == {f"https://example.org/verify-rates/{views[file]}/1.0.0/{file}" for file in views}


def test_without_an_address_an_index_names_the_files():
    page = index_page(check_release.README + "[elsewhere](https://example.org)", None, "1.0.0")
    assert targets(page) == ["https://example.org"]
    assert "`docs/guides/compare.md`" in page and "`docs/figures/compare.png`" in page
    assert check_release.PROGRAM.findall(page) == check_release.PROGRAM.findall(check_release.README)


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    """Its archives are built, and its other parts are scripts that fail if build/ has a file of their name."""

    def commit():
        subprocess.run(["git", "add", "."], cwd=tmp_path, check=True)
        author = ["-c", "user.name=A", "-c", "user.email=a@example.org"]
        subprocess.run(["git", *author, "commit", "--quiet", "--allow-empty", "-m", "Edit"], cwd=tmp_path, check=True)

    def built(folder):
        (folder / "dist").mkdir()
        (folder / "dist" / "package.whl").touch()
        return [folder / "dist" / "package.whl"]

    def try_out(archive, folder):
        with (tmp_path / "build" / "tried").open("a") as log:
            log.write("x")
        if (tmp_path / "build" / "archives").exists():
            raise subprocess.CalledProcessError(1, ["verify-rates", "rate"])

    subprocess.run(["git", "init", "--quiet"], cwd=tmp_path, check=True)
    for folder in ("website", "build"):
        (tmp_path / folder).mkdir()
    (tmp_path / ".gitignore").write_text("build/\ndist/\n__pycache__/\n")
    for script, part in (("website/renew.py", "stored results"), ("pytest.py", "tests")):
        (tmp_path / script).write_text(f"import os, sys\nsys.exit(os.path.exists('build/{part}'))")
    commit()
    for name, stand_in in {"ROOT": tmp_path, "built": built, "try_out": try_out, "SEARCHES": {}}.items():
        monkeypatch.setattr(check_release, name, stand_in)
    return commit


@pytest.mark.slow
@pytest.mark.parametrize("part", ["stored results", "archives", "tests"])
def test_a_release_fails_with_any_part_and_then_goes_on(checkout, tmp_path, capsys, part):
    (tmp_path / "build" / part).touch()
    assert check_release.check("1.2.0", jobs=1) == 1
    assert f"1.2.0 fails the check of the {part};" in capsys.readouterr().err
    assert not (tmp_path / "dist").exists()
    (tmp_path / "build" / part).unlink()
    assert check_release.check("1.2.0", jobs=1) == 0
    assert (tmp_path / "dist" / "package.whl").exists()
    assert (tmp_path / "build" / "tried").read_text() == ("xx" if part == "archives" else "x")


@pytest.mark.slow
def test_a_change_needs_a_commit_and_then_new_archives(checkout, tmp_path, capsys):
    assert check_release.check("1.2.0", jobs=1) == 0
    (tmp_path / "mend.py").touch()
    assert check_release.check("1.2.0", jobs=1) == 1
    checkout()
    earlier = {"case": "test", "outcome": "passed", "commit": "0123456"}
    (tmp_path / "build" / "release-1.2.0" / "outcomes.jsonl").write_text(json.dumps(earlier))
    assert check_release.check("1.2.0", jobs=1) == 0
    assert (tmp_path / "build" / "tried").read_text() == "xx"
    assert "1 of the 1 test cases ran at earlier commits" in capsys.readouterr().out


def test_only_what_ci_has_passed_at_this_commit_counts(tmp_path, monkeypatch):
    monkeypatch.setattr(check_release, "ROOT", tmp_path)
    cases = [("counts", "passed", "new"), ("is old", "passed", "old"), ("was skipped", "skipped", "new")]
    lines = [json.dumps({"case": case, "outcome": outcome, "commit": commit}) for case, outcome, commit in cases]
    (tmp_path / "build" / "ci").mkdir(parents=True)
    (tmp_path / "build" / "ci" / "outcomes.jsonl").write_text("\n".join(lines))
    check_release.take_from_ci(tmp_path / "release", "new")
    assert (tmp_path / "release" / "outcomes.jsonl").read_text().strip() == lines[0]
