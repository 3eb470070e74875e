"""`make renew` resumes, and `make renew-check` sees a stale file without writing one."""

import re
import runpy
import shutil
import subprocess
from pathlib import Path

import nbformat
import pytest
from comparisons import experiments

ROOT = Path(__file__).parents[2]
SCRIPT = runpy.run_path(str(ROOT / "website" / "renew.py"))
renew, stale, check = SCRIPT["renew"], SCRIPT["stale"], SCRIPT["check"]
pytestmark = pytest.mark.slow


@pytest.fixture
def checkout(tmp_path):
    subprocess.run(["git", "init", "--quiet"], cwd=tmp_path, check=True)
    shutil.copy(ROOT / ".gitignore", tmp_path)
    return tmp_path


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no git checkout")
def test_the_cheap_files_are_up_to_date():
    checks = SCRIPT["checks"]()
    assert stale(ROOT, [*checks["theorems"], *checks["limits"]]) == []


def test_a_run_goes_on_where_it_stopped_and_the_next_begins_anew(checkout):
    (checkout / "log.py").write_text("import sys\nopen(sys.argv[1])\nopen('log', 'a').write(sys.argv[1])")
    commands = ["log.py a", "log.py b"]
    (checkout / "a").touch()
    with pytest.raises(subprocess.CalledProcessError):
        renew(checkout, commands)
    (checkout / "b").touch()
    renew(checkout, commands)
    assert (checkout / "log").read_text() == "ab"
    renew(checkout, commands)
    assert (checkout / "log").read_text() == "abab"


def test_an_edited_constant_of_a_notebook_is_seen_and_a_timing_is_not(checkout):
    notebook = checkout / "notebooks" / "small.ipynb"
    notebook.parent.mkdir()
    shutil.copy(ROOT / "notebooks" / "execute.py", notebook.parent)
    cell = nbformat.v4.new_code_cell("print(f'{13 / 5} gamma')\nprint(f'2 passed in {7 / 2}s')")
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), notebook)
    commands = ["notebooks/execute.py notebooks/small.ipynb"]
    renew(checkout, commands)
    edit(notebook, "3.5s", "9.1s")
    assert stale(checkout, commands) == []
    edit(notebook, "2.6 gamma", "3.1 gamma")
    assert stale(checkout, commands) == ["notebooks/small.ipynb: line 1 is now '2.6 gamma'"]
    assert "3.1 gamma" in notebook.read_text()


@pytest.mark.parametrize(
    ("name", "old", "new", "is_seen"),
    [
        ("check_a_theorem", r"\d+\.\d s\b", "123.4 s", False),
        ("check_a_theorem", "certified", "refuted", True),
        ("design_a_method", " at 0x", " at 0x1", False),
        ("design_a_method", r"\d gamma L sigma2", "99 gamma L sigma2", True),
        ("plan_training", r"[\d.]+ s\b", "123.4 s", True),
    ],
)
def test_only_the_results_of_a_stored_notebook_are_compared(checkout, name, old, new, is_seen):
    source = ROOT / "notebooks" / f"{name}.ipynb"
    (checkout / "write.py").write_text(f"import shutil\nshutil.copy({str(source)!r}, '.')")
    edited, count = re.subn(old, new, source.read_text(encoding="utf-8"))
    (checkout / source.name).write_text(edited, encoding="utf-8")
    assert count
    assert bool(stale(checkout, ["write.py"])) == is_seen


def test_stored_data_may_differ_in_their_last_bit_but_not_by_an_edit(checkout):
    (checkout / "write.py").write_text("open('data.json', 'w').write('[0.30000000000000004]')")
    assert stale(checkout, ["write.py"]) == ["data.json: it is missing"]
    (checkout / "data.json").write_text("[0.3]")
    assert stale(checkout, ["write.py"]) == []
    (checkout / "data.json").write_text("[0.31]")
    (found,) = stale(checkout, ["write.py"])
    assert found.startswith("data.json")


def test_a_check_repeats_only_what_has_failed_until_a_file_changes(checkout):
    (checkout / "website").mkdir()
    (checkout / "website" / "replay.py").write_text(
        "import sys\nopen('build/log', 'a').write(sys.argv[1])\nopen(f'build/{sys.argv[1]}')"
    )
    (checkout / "build").mkdir()
    (checkout / "build" / "a").touch()
    commands = ["website/replay.py a", "website/replay.py b"]
    assert check(checkout, commands) == ["This command failed: python website/replay.py b"]
    (checkout / "build" / "b").touch()
    assert check(checkout, commands) == check(checkout, commands) == []
    assert (checkout / "build" / "log").read_text() == "abb"
    (checkout / "stored.json").touch()
    assert check(checkout, commands) == []
    assert (checkout / "build" / "log").read_text() == "abbab"


def test_the_check_replays_every_paper_and_tunes_a_tenth():
    writes, checks = SCRIPT["steps"](), SCRIPT["checks"]()
    assert checks.keys() == writes.keys() and all(checks.values())
    papers = {command.split()[-1] for command in writes["comparisons"] if "--again" in command}
    assert papers == experiments().keys()
    asked = [command.split()[1:] for command in checks["comparisons"]]
    assert {paper for what, paper in asked if what == "runs"} == papers
    assert sum(what == "tuning" for what, _ in asked) == pytest.approx(len(papers) / 10, abs=0.9)
    assert checks["theorems"] == ["website/complexities.py"]
