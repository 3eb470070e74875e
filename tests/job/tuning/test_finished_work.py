"""No finished tuning is lost: not to a second call, and not to Ctrl-C."""

import csv
import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._job.guarantees import job
from verify_rates._job.tuning import one_experiment, pending
from verify_rates._job.tuning.tuned_runs import TunedRuns
from verify_rates.cli import main

pytestmark = pytest.mark.slow

NETWORK = {"latency": "1s", "bandwidth": "1Tbit/s", "compute": "1s", "size": "1kB"}
PLAIN = vr.Experiment("gd", "quadratic(n=2)", measure="distance", target=0.001, network=NETWORK, engine="numpy")
METHODS = {"method": ["gd", "fedavg(H=2)", "local_sgd(H=2)"]}
COMMAND = "guarantee --over 'method=gd|fedavg(H=2)|local_sgd(H=2)' --measure distance --no-prove"
TUNED = TunedRuns(12, (12, 12), {"gamma": 0.5}, {"steps": 20, "every": 2, "seeds": 1, "seed": 0})


def fake_tuner(monkeypatch, interrupted_call=0):
    """Return the names of the methods whose tuning has begun."""
    calls = []

    def tune(question):
        calls.append(question[0].question.method.name)
        if len(calls) == interrupted_call:
            raise KeyboardInterrupt
        return TUNED

    monkeypatch.setattr(pending, "_tune", tune)
    return calls


def simulate(options):
    return CliRunner().invoke(main, shlex.split(f"{COMMAND} {options}"), catch_exceptions=False)


def test_a_call_without_proofs_repeats_no_tuning(monkeypatch, tmp_path):
    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "1")
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path))
    calls, tune = [], one_experiment._tune
    monkeypatch.setattr(one_experiment, "_tune", lambda *question: calls.append(question) or tune(*question))

    e = PLAIN.replace(problem="quadratic(n=2, L=3)")
    proved, unproved = (vr.guarantee(e, tune=True, prove=prove) for prove in (True, False))
    assert proved.experiment.hyper["gamma"] != unproved.experiment.hyper["gamma"]
    assert proved.time_to()["tuned_steps"] == unproved.time_to()["tuned_steps"]
    assert len(calls) == 1

    vr.guarantee(e.replace(target=0.01), tune=True, prove=False).time_to()
    assert len(calls) == 2


def test_the_next_reader_goes_on_after_an_interrupt(monkeypatch, tmp_path):
    calls = fake_tuner(monkeypatch, interrupted_call=2)
    sweep, table = vr.guarantee(PLAIN, over=METHODS, prove=False), tmp_path / "times.csv"
    table.write_text("earlier")
    with pytest.raises(KeyboardInterrupt):
        sweep.to_csv(table)
    assert table.read_text() == "earlier"
    assert sweep["gd"].time_to()["tuned_steps"] == 12 and calls == ["gd", "fedavg"]

    assert list(sweep.to_frame()["tuned_steps"]) == [12, 12, 12]
    assert calls == ["gd", "fedavg", "fedavg", "local_sgd"]


def test_an_interrupted_figure_shows_what_is_tuned(monkeypatch, caplog):
    fake_tuner(monkeypatch, interrupted_call=3)
    figure = vr.guarantee(PLAIN, over=METHODS, prove=False).plot_errors(x="steps")
    labels = [line.get_label() for line in figure.axes[0].lines if not line.get_label().startswith("_")]
    assert ["untuned" in label for label in labels] == [False, False, True]
    assert "Interrupted" in caplog.text


def test_an_interrupted_figure_replaces_no_file(monkeypatch, tmp_path):
    fake_tuner(monkeypatch, interrupted_call=3)
    path = tmp_path / "errors.png"
    path.write_text("earlier")
    with pytest.raises(KeyboardInterrupt):
        vr.guarantee(PLAIN, over=METHODS, prove=False).plot_errors(path)
    assert path.read_text() == "earlier"


def test_the_interrupted_command_keeps_its_tunings_and_the_users_files(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    fake_tuner(monkeypatch, interrupted_call=3)
    earlier = [Path(name) for name in ("table.tex", "bounds.png")]
    for path in earlier:
        path.write_text("earlier")

    done = simulate("--csv new.csv --errors new.png --latex table.tex --plot bounds.png")
    assert done.exit_code == 130 and "the tuning was interrupted" in " ".join(done.stdout.split())
    assert [path.read_text() for path in earlier] == ["earlier", "earlier"]
    assert "table.tex stays as it was" in done.stderr and Path("new.png").exists()
    written = Path("new.csv").read_text()
    assert [row["tuned_steps"] for row in csv.DictReader(written.splitlines())] == ["12", "12", "nan"]

    fake_tuner(monkeypatch, interrupted_call=1)
    assert simulate("--csv new.csv").exit_code == 130 and Path("new.csv").read_text() == written


@pytest.mark.parametrize("interrupted_call", [1, 3])
def test_an_interrupt_begins_no_untuned_runs(interrupted_call, monkeypatch):
    fake_tuner(monkeypatch, interrupted_call)
    monkeypatch.setattr(job.Job, "_check", None)
    done = simulate("")
    assert done.exit_code == 130 and "interrupted" in done.output
    assert done.stdout.count("gamma=") == interrupted_call - 1  # only the tuned ones have a learning rate


@pytest.mark.parametrize(("wait", "told"), [(0, 2), (1e9, 0)])
def test_a_long_sweep_tells_each_time_before_the_last(wait, told, monkeypatch, caplog):
    monkeypatch.setenv("VERIFY_RATES_PROGRESS", "1")
    monkeypatch.setattr(pending, "LONG_WAIT", wait)
    fake_tuner(monkeypatch)
    seconds = vr.guarantee(PLAIN, over=METHODS, prove=False).to_frame()["tuned_seconds"]
    sentences = [
        f"verify-rates: {name} reaches the target in {time:.0f} s (12 steps)."
        for name, time in zip(METHODS["method"], seconds, strict=True)
    ]
    assert caplog.messages == sentences[:told]


def test_the_early_times_stay_out_of_the_json(monkeypatch, caplog):
    monkeypatch.setenv("VERIFY_RATES_PROGRESS", "1")
    monkeypatch.setattr(pending, "LONG_WAIT", 0)
    fake_tuner(monkeypatch)
    done = simulate("--json")
    assert "gd reaches the target in 12 steps" in caplog.text + done.stderr
    assert "reaches the target in" not in str(json.loads(done.stdout)["warnings"])


@pytest.mark.parametrize("options", ["--steps 8", "--details", "--json"])
def test_every_output_of_an_interrupt_does_without_untuned_runs(options, monkeypatch):
    fake_tuner(monkeypatch, interrupted_call=3)
    monkeypatch.setattr(job.Job, "_check", None)
    done = simulate(options)
    assert done.exit_code == 130 and "interrupted" in done.stdout and "1e-09" not in done.stdout
