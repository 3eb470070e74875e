"""Generated text is current.  A snapshot may be older, but it names its origin and shows the expected verdicts."""

import datetime
import json
import subprocess
import sys

import limits
import pytest
import renew
import snapshots
from snapshots import ROOT

import verify_rates as vr
from verify_rates._pages.experiment import stored_results
from verify_rates.theory.claims import claims


@pytest.mark.slow
def test_the_reference_is_current(tmp_path):
    """In a process of its own, since other tests add methods to the catalogue."""
    subprocess.run([sys.executable, ROOT / "website" / "reference.py", tmp_path], check=True)
    pages = {page.name: page.read_bytes() for page in tmp_path.iterdir()}
    stale = [name for name in pages if pages[name] != (ROOT / "docs" / "reference" / name).read_bytes()]
    assert pages and not stale, "run make reference"


def test_the_table_of_limits_is_current():
    assert limits.limits_in_markdown() in limits.PAGE.read_text(encoding="utf-8"), "run make limits"


def test_every_snapshot_names_its_origin():
    assert snapshots.read_origins().keys() == snapshots.list_snapshots(), "run website/snapshots.py"


def test_a_page_names_the_version_of_its_oldest_runs(monkeypatch, tmp_path):
    assert all(stored_results.Stored(file.stem).oldest_version for file in stored_results.FOLDER.glob("*.json"))
    curve = stored_results.Stored("co2").curve
    monkeypatch.setattr(stored_results, "FOLDER", tmp_path)
    (tmp_path / "co2.json").write_text('{"one call": {"version": "0.10.0"}, "another": {"version": "0.9.0"}}')
    stored = stored_results.Stored("co2")
    stored.add_curve(curve)
    assert "oldest runs are from verify-rates 0.9.0" in snapshots.describe_origin("docs/papers/co2.md")
    stored.keep_only([stored_results.CURVE])
    assert stored.oldest_version == vr.__version__ and stored.curve == curve


def test_the_stored_verdicts_are_the_expected_ones():
    pages = [json.loads(file.read_text(encoding="utf-8")) for file in (ROOT / "docs" / "papers").glob("*.json")]
    verdicts = {name: stored["verdict"] for page in pages for name, stored in page["claims"].items()}
    refuted = {name for name in verdicts if verdicts[name] == "refuted"}
    of_others = [claim for claim in claims().values() if claim.provenance not in ("derived", "recalled")]
    assert refuted == {claim.id for claim in of_others if claim.expect == "fails"}


def test_only_a_changed_snapshot_gets_a_new_origin(tmp_path):
    (tmp_path / "docs" / "papers").mkdir(parents=True)
    (tmp_path / "docs" / "papers" / "old.md").touch()
    (tmp_path / snapshots.RECORD).write_text('{"docs/papers/old.md": "earlier", "docs/papers/gone.md": "earlier"}')
    for command in ("init", "add .", "-c user.name=A -c user.email=a@example.org commit -m Add"):
        subprocess.run(["git", *command.split()], cwd=tmp_path, check=True)
    for name in ("papers/new.md", "guide.md"):
        (tmp_path / "docs" / name).touch()

    snapshots.record_origin(snapshots.list_changed_files(tmp_path), tmp_path)
    origins = snapshots.read_origins(tmp_path)
    assert origins.pop("docs/papers/new.md").startswith(f"verify-rates {vr.__version__}, {datetime.date.today().year}")
    assert origins == {"docs/papers/old.md": "earlier"}


def test_a_name_narrows_the_steps():
    race, page = renew.choose_commands(["docs", "comparisons"], "deco")
    assert race.endswith("--again deco") and page.endswith("--only deco")
    assert renew.choose_commands(["notebooks"], "no_such_notebook") == []
