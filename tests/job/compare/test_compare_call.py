"""``compare`` as a user calls it: its answer, its files, its refusals, and its kept runs."""

import json
import math
import shlex
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._arguments import userfile
from verify_rates._job.compare.answer.comparison import long_text
from verify_rates._job.compare.answer.result import Basis
from verify_rates._job.tuning.runs import runner
from verify_rates.cli import main

SMALL = {"problem": "hard(d=10, mu=0.5, sigma2=0.01, zeta2_star=0.01, zeta2_sup=0.02)", "latency": "10ms,1s"}
SMALL |= {"measure": "distance", "target": 0.01}  # the error of the theorems
SMALL_OPTIONS = f"--problem '{SMALL['problem']}' --latency {SMALL['latency']} --measure distance --target 0.01"
ACCELERATED = """
import verify_rates as vr

fast = vr.Claim(
    "draft.accelerated",
    "Gradient descent is accelerated.",
    method="gd",
    measure="distance",
    bound="O(exp(-gamma*sqrt(mu*L)*N)*R2 + gamma*sigma2/(mu*n))",
    when=("gamma <= 1/L",),
    setting=vr.Setting(noise=True, per_worker=True),
    source="a draft",
)
"""


def run(line):
    return CliRunner().invoke(main, ["compare", *shlex.split(line)])


@pytest.fixture
def in_a_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
def test_the_seconds_are_the_steps_of_the_theorem_at_the_pace_of_the_time_line(in_a_folder):
    result = vr.compare("gd", **SMALL, collective="ring", accumulate=1)
    (study,) = result.studies
    assert result.ok and study.basis is Basis.THEOREM
    paces = [
        vr.timeline("gd", compute="10ms", latency=latency, bandwidth="10Gbit/s", size="50MB", n=4, collective="ring")
        for latency in result.values
    ]
    steps = [point.bound / line.seconds_per_step for point, line in zip(study.points, paces, strict=True)]
    assert steps == pytest.approx([round(steps[0])] * 2)
    point = study.points[1]
    assert point.forced <= point.bound
    assert study.gap.total == pytest.approx(point.bound / point.tuned)
    run = {"steps": round(steps[0]), "measures": ["distance"], "seeds": 200}
    assert vr.simulate("gd", SMALL["problem"], {"gamma": point.gamma}, **run).values["distance"][:, -1].mean() <= 0.01
    result.assert_agrees()


@pytest.mark.exhaustive
def test_a_wrong_claim_exits_with_1_and_is_named(in_a_folder):
    Path("accelerated_draft.py").write_text(ACCELERATED)
    try:
        result = run(f"--from accelerated_draft.py --claim draft.accelerated {SMALL_OPTIONS}")
        details = run(f"--from accelerated_draft.py --claim draft.accelerated {SMALL_OPTIONS} --details")
    finally:
        userfile.forget("accelerated_draft.py")
    assert result.exit_code == 1, result.output
    assert result.stdout.startswith("disagrees")
    assert "gd against draft.accelerated: no C works" in result.stdout
    assert "has unknown constants" in details.stdout


@pytest.mark.exhaustive
def test_a_method_without_a_bound_runs_alone_and_passes_no_test(in_a_folder):
    result = vr.compare("adam", **SMALL)
    assert result.verdict == "inconclusive" and "adam has runs alone" in " ".join(str(result).split())
    assert all(math.isfinite(point.tuned) for point in result.studies[0].points)
    with pytest.raises(AssertionError, match="runs alone"):
        result.assert_agrees()
    assert run(f"adam {SMALL_OPTIONS}").exit_code == 4


@pytest.mark.exhaustive
def test_an_interrupt_loses_no_finished_run(in_a_folder, monkeypatch):
    calls = []
    simulate = runner.simulate

    def counted(*arguments, **options):
        calls.append(1)
        if len(calls) == stop_at:
            raise KeyboardInterrupt
        return simulate(*arguments, **options)

    monkeypatch.setattr(runner, "simulate", counted)
    stop_at = 0
    whole = run(f"local_sgd {SMALL_OPTIONS} --json").stdout
    all_calls = len(calls)
    shutil.rmtree("kept")
    stop_at = 2 * all_calls  # the last run
    assert run(f"local_sgd {SMALL_OPTIONS} --json").exit_code == 130
    assert run(f"local_sgd {SMALL_OPTIONS} --json").stdout == whole
    assert len(calls) - stop_at < all_calls / 3


@pytest.mark.exhaustive
def test_the_command_writes_figures_data_and_theorems(in_a_folder):
    result = run(f"gd {SMALL_OPTIONS} --plot figure.svg --bounds --latex theorems.tex --html report.html --details")
    assert result.exit_code == 0, result.output
    assert result.stdout.splitlines()[-1].startswith("Wrote figure.svg, figure.gap.svg")
    assert "The gap to the bounds" in Path("report.html").read_text(encoding="utf-8")
    assert json.loads(Path("figure.data.json").read_text())["verdict"] == "consistent"
    assert r"\text{gd:}" in Path("theorems.tex").read_text()


@pytest.mark.exhaustive
def test_a_theorem_for_unbiased_compressors_says_so(in_a_folder):
    result = vr.compare("diana", **SMALL, delta=0.5)
    assert "unbiased compressors" in result.latex() and "(1 - \\delta)" not in result.latex()
    assert "scaled rand-k" in long_text(result)


@pytest.mark.exhaustive
def test_a_claim_that_does_not_apply_to_the_problem_says_why(in_a_folder):
    result = vr.compare(claim="proved.gd", **SMALL)
    assert "needs sigma2 = 0" in long_text(result) and "never" not in long_text(result)


@pytest.mark.exhaustive
def test_two_processes_give_the_same_answer(tmp_path, monkeypatch):
    monkeypatch.setattr("verify_rates.solvers._caching.result_cache.folder", lambda: tmp_path)
    alone = vr.compare(["gd", "local_sgd"], **SMALL, seed=7)
    shutil.rmtree(tmp_path / "comparisons")
    assert vr.compare(["gd", "local_sgd"], **SMALL, seed=7, jobs=2).to_json() == alone.to_json()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("gd --latency 1ms:10s", "write LOW:HIGH:COUNT"),
        ("gd --latency 0:1s:5", "above 0"),
        ("gd --latency 1ms:1s:1", "count from 2 to 100"),
        ("gd --latency 1ms:1s:1000000", "count from 2 to 100"),
        ("gd --latency 1ms:1GB:5", "write a time in"),
        ("gd --bandwidth 1ms:1s:5", "1Gbit/s"),
        ("ef_sgd --latency 1ms:1s:3 --delta 0.1,0.5", "both ranges"),
        ("gd --compressor sign", "has no effect"),
        ("'gd(compressor=sign)'", "does not compress"),
        ("ef_sgd --compressor tpk --problem hard", "did you mean 'topk'"),
        ("ef_sgd --compressor topk:31 --problem hard", "30"),
        ("ef_sgd --compressor sign --delta 0.5 --problem hard", "no effect on the compressor sign"),
        ("gd --no-prove --rates", "part of the worst case"),
        ("gd --latency 0s,1s", "must be above 0"),
        ("gd --latency 1,5ms", "decimals with a point"),
        ("ef_sgd --delta 0.1:2:3", "at most 1"),
        ("gd gama=0.1", "did you mean 'gamma'"),
        ("'gd(gamma=0)'", "learning rate above 0"),
        ("gd --accumulate 0 --problem hard", "from 1 to 65536"),
        ("gd --accumulate 1.5 --problem hard", "integers from 1"),
        ("gd --schedule cosine --problem hard", "linear"),
        ("'slowmo(beta=[])'", "a list of numbers"),
        ("'local_sgd(H=[2, 2.5])'", "integer"),
        ("'slowmo(H=[1,2,3,4,5], beta=[1,2,3,4], alpha=[1,2,3,4])'", "at most 64"),
        ("gd --budget 10 --target 0.1", "give one of them"),
        ("gd --loss 100 --problem hard", "below that at the start"),
        ("gd gd", "given twice"),
        ("", "needs a method"),
        ("gd --target 2", "fraction of the first error"),
        ("gd --delta 0.5 --problem hard", "none of the methods compresses"),
        ("ef_sgd --delta 0.001:1:4 --problem hard", "at least 1/30"),
        ("gd --compute 0s --problem hard", "compute must be above 0"),
        ("gd --seeds 1 --problem hard", "at least 3"),
    ],
)
def test_bad_input_gets_one_sentence(line, says):
    result = run(line)
    assert result.exit_code == 2 and says in result.stderr.splitlines()[-1], result.output
