"""The manual in docs/: its commands exist, its programs run, and the gallery is what the tool computes."""

from __future__ import annotations

import re
import runpy
import shlex
import shutil
from pathlib import Path

import click
import pytest
import yaml

import verify_rates as vr
from verify_rates.checks.base.verdicts import Verdict
from verify_rates.cli import main

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PAGES = {page.stem: page.read_text(encoding="utf-8") for page in sorted(DOCS.glob("*.md"))}
COMMAND = re.compile(r"^    verify-rates (.*)$|\| `verify-rates ([^`]*)` \|$", re.MULTILINE)


def programs(text):
    return re.findall(r"```python\n(.*?)```", text, re.DOTALL)


def run(program):
    names = {}
    exec(program, names)
    return names


@pytest.fixture(scope="module")
def gallery():
    return runpy.run_path(str(ROOT / "website" / "gallery.py"))["main"]


@pytest.mark.parametrize("page", [name for name, text in PAGES.items() if COMMAND.search(text)])
def test_the_commands_and_options_of_a_page_exist(page):
    for indented, in_table in COMMAND.findall(PAGES[page]):
        name, *arguments = shlex.split(indented or in_table, comments=True)
        command = main.commands[name]
        command.make_parser(click.Context(command)).parse_args(arguments)


def test_the_step_function_is_that_of_the_example():
    assert programs(PAGES["methods"])[0] in (ROOT / "examples" / "ef_momentum.py").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("program", [*programs(PAGES["methods"])[1:], *programs(PAGES["runs"])], ids=lambda _: "")
def test_a_program_of_a_guide_runs(program, capsys):
    run(program)
    assert capsys.readouterr().out


@pytest.mark.slow
def test_the_claims_have_the_verdicts_that_the_guide_tells():
    printed, local_steps, gossip = map(run, programs(PAGES["claims"])[:3])
    assert "sampled" in printed["as_printed"].bound
    assert [result.verdict for result in local_steps["report"].results] == [Verdict.CERTIFIED, Verdict.REFUTED]
    assert vr.check([gossip["mixes"]]).results[0].verdict in (Verdict.CERTIFIED, Verdict.HOLDS)


def test_the_concepts_explain_every_verdict():
    table = PAGES["concepts"].partition("| verdict | meaning |")[2].partition("\n\n")[0]
    assert re.findall(r"^\| ([a-z ]+) \|", table, re.MULTILINE) == [verdict.value for verdict in Verdict]


def test_the_citation_names_this_version():
    assert yaml.safe_load((ROOT / "CITATION.cff").read_text())["version"] == vr.__version__


def test_the_reference_names_this_version():
    assert f"This is version {vr.__version__}." in PAGES["reference"]


@pytest.mark.slow
@pytest.mark.parametrize("choice", [["--only", "gd"], pytest.param([], marks=pytest.mark.exhaustive)])
def test_the_gallery_is_up_to_date(gallery, choice, capsys):
    assert gallery(["--check", *choice]) == 0, f"{capsys.readouterr().out}Run make gallery."


@pytest.mark.slow
def test_a_changed_rate_in_the_gallery_is_found(gallery, tmp_path):
    shutil.copy(DOCS / "gallery" / "gd.png", tmp_path)
    (tmp_path / "gd.md").write_text((DOCS / "gallery" / "gd.md").read_text().replace("0.9025", "0.8025"))
    assert gallery(["--check", "--only", "gd", "--out", str(tmp_path)]) == 1


@pytest.mark.slow
def test_the_program_of_a_gallery_page_proves_its_theorem(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    page = (DOCS / "gallery" / "gd.md").read_text(encoding="utf-8")
    floor = float(re.search(r"D \+ ([\d.]+)\.", page)[1])
    assert run(programs(page)[0])["proved"].rate.floor == pytest.approx(floor, rel=1e-3)
