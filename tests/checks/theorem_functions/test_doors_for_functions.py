"""A theorem that is a plain function goes through check, replay, new, pytest, JSON and the HTML report."""

import json
import subprocess
import sys

import jsonschema
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._arguments.userfile import forget
from verify_rates.checks.reports.report import schema
from verify_rates.cli import main

pytestmark = pytest.mark.slow
PAPER = """
import verify_rates as vr

POWER = 2


def mean_noise(let, n):
    return sum(let.noise("xi", 1, 1) for _ in range(n)) / n


@vr.theorem(source="<i>a draft</i>", seconds=0.6)
def variance(let):
    n = let.integer("n", 1, 3)
    second_moment = let.E(vr.sq(mean_noise(let, n)))
    let.claim("Lemma 1", second_moment, 1 / n)
    let.claim("Lemma <2>", second_moment, 1 / n**POWER)
    let.claim("Theorem 3", second_moment, 1 / n**3)
"""


@pytest.fixture
def paper(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    file = tmp_path / "paper.py"
    file.write_text(PAPER)
    yield file
    forget(file)


def run(*arguments):
    return CliRunner().invoke(main, [*arguments, "--from", "paper.py"])


def test_a_refutation_goes_from_the_file_to_the_authors(paper, monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROGRESS", "1")
    done = run("check", "--json", "r.json", "--html", "r.html", "--junit", "r.xml", "--witness-dir", "out")
    assert done.exit_code == 1
    assert done.stdout.startswith("REFUTED  Lemma <2> is the first") and len(done.stdout.splitlines()) <= 25
    assert "n >= 1 and n <= 3" in done.stdout and "The search goes on" in done.stderr

    report = json.loads(paper.with_name("r.json").read_text("utf-8"))
    jsonschema.validate(report, schema())
    assert [claim["verdict"] for claim in report["claims"]] == ["consistent", "refuted", "refuted"]
    page = paper.with_name("r.html").read_text("utf-8")
    assert "refuted</b></td><td>16</td>" in page and "<i>a draft" not in page and "Lemma <2>" not in page

    script, witness = sorted(paper.with_name("out").glob("*Lemma*"))
    alone = f"import sys, runpy; sys.modules['verify_rates'] = None; runpy.run_path({str(script)!r}, None, '__main__')"
    printed = subprocess.run([sys.executable, "-c", alone], capture_output=True, text=True, check=True).stdout
    assert printed == "Lemma <2> fails: the left side is 0.5, the bound 0.25.\n"
    assert run("replay", str(witness)).exit_code == run("replay", "variance.Lemma <2>").exit_code == 0
    paper.write_text(PAPER.replace("POWER = 2", "POWER = 1"))
    assert "NOT reproduced" in run("replay", str(witness)).stdout


def test_a_stored_witness_replays_only_with_its_function(paper):
    witness = {"schema_version": 2, "claim": "variance.Theorem 3", "kind": "function", "relation": "<=", "seed": 0}
    witness |= {"theorem": "variance", "name": "Theorem 3", "value": 0.5, "bound": 0.125, "fixed": {}}
    witness["case"] = [["n", [], 1], ["xi.on", [], 1]]
    with pytest.raises(vr.UsageError, match="give its file"):
        vr.replay(witness)
    for change, code in (({}, 0), ({"case": 3}, 2), ({"name": "Lemma 9"}, 2), ({"fixed": {"n": 4}}, 2)):
        paper.with_name("w.json").write_text(json.dumps(witness | change))
        assert run("replay", "w.json").exit_code == code


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        (["variance.Lemma 1"], 0, "Not tested: Lemma <2>, Theorem 3"),
        (["variance.Th*", "--fix", "n=3", "--details"], 1, "As we read it, Theorem 3 is false"),
        (["variance.Theorem 3"], 1, "Theorem 3 of variance fails, and an earlier statement may fail too"),
        (["variance.Lemma 7"], 2, "unknown statement 'Lemma 7'"),
        (["--fix", "m=3"], 2, "unknown integer or real to fix 'm'"),
        (["--fix", "n=7"], 2, "no n lies within its limits"),
        (["--fix", "n"], 2, "a name and a number"),
        (["--attack", "9 points"], 2, "takes a time"),
        (["variance.Th*", "matcha.1", "--jobs", "1"], 1, "matcha.1"),
    ],
)
def test_statements_and_choices_can_be_named(paper, arguments, code, text):
    done = run("check", *arguments)
    assert done.exit_code == code and text in " ".join(done.output.split()), done.output


def test_a_file_whose_function_is_no_theorem_does_not_start_the_catalogue(paper):
    paper.write_text("def bound(let, T):\n    let.claim('it', T, 1)\n")
    done = run("check")
    assert done.exit_code == 2 and "bound is no theorem yet" in done.output


def test_an_interrupt_keeps_the_refutations(paper):
    def interrupt(event):
        raise KeyboardInterrupt

    report = vr.check(files=[paper], progress=interrupt)
    assert report.interrupted and [result.verdict.value for result in report] == ["refuted"]


def test_the_template_passes_and_fails_with_a_wrong_variance(paper):
    paper.unlink()
    assert CliRunner().invoke(main, ["new", "--function", "paper.py"]).exit_code == 0
    assert run("check", "--attack", "1s").exit_code == 0
    paper.write_text(paper.read_text().replace("sigma2 / n", "sigma2 / n**2"))
    assert run("check", "--attack", "1s").stdout.startswith("REFUTED  Lemma 1")


def test_pytest_has_one_test_for_each_theorem(paper):
    command = [sys.executable, "-m", "pytest", "-q", "--verify-rates", "paper.py"]
    printed = subprocess.run(command, capture_output=True, text=True).stdout
    assert "REFUTED  Lemma <2>" in printed and "1 failed" in printed


@pytest.mark.exhaustive
def test_the_answer_does_not_depend_on_the_processes(paper, caplog):
    one, two = (vr.check(files=[paper], attack="6s", jobs=jobs).details() for jobs in (1, 2))
    assert one == two and not caplog.records
