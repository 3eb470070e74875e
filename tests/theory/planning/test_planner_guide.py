"""The guide to the planner shows what its commands print."""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from verify_rates.cli import main

DOCS = Path(__file__).parents[3] / "docs"
GUIDE = "".join((DOCS / folder / "planner.md").read_text(encoding="utf-8") for folder in ("guides", "reference"))
EXAMPLES = re.findall(r"^    verify-rates (.*)\n\n```text\n((?s:.*?))```", GUIDE, re.MULTILINE)
NUMBER = re.compile(r"\d+(?:\.\d+)?(?:e[+-]\d+)?")
SEARCHED = 0.1  # the search for a step size stops within 3 % of the rounds, and rounding decides where


def words_and_numbers(text):
    return NUMBER.sub("#", text).split(), [float(number) for number in NUMBER.findall(text)]


def test_every_command_has_its_output():
    assert len(EXAMPLES) == GUIDE.count("\n    verify-rates ") > 0


@pytest.mark.exhaustive
@pytest.mark.parametrize(("command", "shown"), EXAMPLES, ids=["all methods", "one method"])
def test_a_command_prints_what_the_guide_shows(command, shown, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("sites.csv").write_text(re.search(r"```text\n(from,.*?)```", GUIDE, re.DOTALL)[1])
    printed = CliRunner().invoke(main, shlex.split(command)).stdout
    assert printed.splitlines()[0] == shown.splitlines()[0]
    shown, left_out, _ = shown.partition("...\n")
    if left_out:
        printed = "\n".join(printed.splitlines()[: len(shown.splitlines())])
    words, numbers = words_and_numbers(shown)
    assert words_and_numbers(printed) == (words, pytest.approx(numbers, rel=SEARCHED))
