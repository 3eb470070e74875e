"""A referee checks a certificate without its author's Python, and sees the step that it is about."""

import gzip
import json
import re
import textwrap
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.problems import get_problem
from verify_rates.proofs_check._listing.of_rates import rate_lines
from verify_rates.proofs_check._listing.standalone_check import checked_alone, needs_code
from verify_rates.proofs_check._writers.certificates import gd_certificate
from verify_rates.proofs_check.checker import seal
from verify_rates.theory._lyapunov.stored import FOLDER, stored_names

RELEASED = Path(__file__).parents[1] / "data" / "released"
NOT_COMPARED = "was not compared with any code"


def theorem(name):
    return json.loads((FOLDER / f"{name}.json").read_text())


def labelled(certificate, **labels):
    changed = certificate | {"about": certificate["about"] | labels}
    return changed | {"sha256": seal(changed)}


@pytest.fixture
def answer(tmp_path):
    def of(certificate, *options):
        (tmp_path / "proof.json").write_text(json.dumps(certificate))
        return CliRunner().invoke(main, ["check-certificate", str(tmp_path / "proof.json"), *options])

    return of


@pytest.mark.parametrize("labels", [{"method": "theirs"}, {"measure": "their_measure"}])
def test_the_proof_is_accepted_with_its_step(answer, labels):
    certificate = labelled(theorem("gd.nonconvex"), **labels)
    done = answer(certificate)
    assert done.exit_code == 0
    assert NOT_COMPARED in done.stdout
    assert "next x1 = x1 - gamma*mean(v1)" in done.stdout
    assert json.loads(answer(certificate, "--json").stdout)["compared"] is False


def test_a_false_bound_is_refused(answer):
    certificate = theorem("gd.nonconvex")
    certificate["bound"]["floor"] = {}
    assert answer(labelled(certificate, method="theirs")).exit_code == 1
    assert answer(labelled(gd_certificate(2) | {"rate": "1/11"}, method="theirs")).exit_code == 1


def test_code_that_is_there_is_still_compared(answer, tmp_path):
    assert NOT_COMPARED not in answer(gd_certificate(2)).stdout
    assert answer(labelled(gd_certificate(2), method="heavy_ball")).exit_code == 1
    (tmp_path / "other.py").write_text("")
    assert answer(labelled(gd_certificate(2), method="theirs"), "--from", str(tmp_path / "other.py")).exit_code == 1


def test_a_name_adds_no_line(answer):
    done = answer(labelled(gd_certificate(1), method="theirs\nThe run is:\x1b[8m"))
    assert "theirs\\nThe" in done.stdout
    assert "at u0 + u1 - u2, the function has the gradient u3" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("name", stored_names())
def test_every_stored_theorem_has_a_listing(name):
    assert not needs_code(theorem(name))
    assert "next x1 = " in " ".join(rate_lines(theorem(name)))


@pytest.mark.slow
@pytest.mark.parametrize("file", ["d4890b8/certificates", "99c607a/rates", "5d3a062/rates", "1.0.0/rates"])
def test_every_released_format_is_checked_alone(file):
    for sample in json.loads(gzip.decompress((RELEASED / f"{file}.json.gz").read_bytes())).values():
        assert not needs_code(sample["certificate"])
        sentence, lines = checked_alone(labelled(sample["certificate"], method="theirs"))
        assert "called theirs" in sentence
        assert "grad" in " ".join(lines)


@pytest.mark.slow
@pytest.mark.parametrize(("method", "more"), [("scaffold", {}), ("slowmo", {"beta": 0.3}), ("diloco", {"beta": 0.3})])
def test_the_printed_step_runs_as_the_method_does(method, more):
    hyper = {"gamma": 0.05, "H": 3, "alpha": 1.5} | more
    problem, x0 = get_problem("logistic", n=3, samples=24, shards="label"), 0.3

    def mean(v):
        return v.mean(axis=0) + 0 * v

    def grad(x):
        return np.array([problem.grads(point)[worker] for worker, point in enumerate(x)])

    text = "\n".join(rate_lines(theorem(f"{method}.nonconvex"))).replace("^", "**")
    starts = re.findall(r"(x\d+) = (x_0|0)", text.partition("\n")[0])
    state = {name: np.full((3, problem.d), x0 * (value == "x_0")) for name, value in starts}
    local, last = re.search(r"H - 1 steps:\n(.*)\n +one step:\n(.*)\nThe measure", text, re.DOTALL).groups()
    for step in [local, local, last] * 2:
        names = {"mean": mean, "dev": lambda v: v - mean(v), "grad": grad} | hyper | state
        exec(textwrap.dedent(step).replace("next ", "next_"), names)
        state = {name: names[f"next_{name}"] for name in state}
    fixed = {
        name: value for name, value in theorem(f"{method}.nonconvex")["about"]["hyper"].items() if name not in hyper
    }
    run = vr.simulate(
        method, problem, fixed | hyper, steps=6, x0=np.full(problem.d, x0), measures="grad_norm", engine="numpy"
    )
    assert np.sum(grad(state["x1"]).mean(axis=0) ** 2) == pytest.approx(run.values["grad_norm"][0][-1], rel=1e-10)


def test_an_operator_and_a_requirement_are_listed():
    fields = theorem("gd.nonconvex")
    gradient = [[[2, "1"]], [[2, "1"]]]
    fields["steps"][0]["calls"] += [
        ["operate", gradient, ["clip", "1/2"], [], False],
        ["free", [[], []]],
        ["has_gradient", gradient, 1, gradient],
        ["require", [[], []], [["-1/4", gradient]], [["2", 0, gradient]], "<=", "3"],
    ]
    assert [line.strip() for line in rate_lines(fields)[3:7]] == [
        "v2 = operator clip(v1, 1/2)",
        "v3 = free()",
        "require v1 == full_grad(v1, function=2), or another subgradient there",
        "require -1/4*sqnorm(v1) + 2*gap(v1) <= 3",
    ]
