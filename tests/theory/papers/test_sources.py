"""A paper is called wrong only if its own text was read and the witness meets every premise."""

import pickle
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._pages.page_writer import page
from verify_rates.checks import _tightness_table as table
from verify_rates.checks.reports._attribution import RECOLLECTION_FAILS, Standing, premises_met, standing
from verify_rates.theory.claims import claims, papers, product
from verify_rates.theory.protocols._cluster import Cluster
from verify_rates.theory.protocols.evidence import Found
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

DOCS = Path(__file__).parents[3] / "docs"
FAILING = {name: claim for name, claim in claims().items() if claim.expect == "fails"}
ERRATA = [name for name, claim in FAILING.items() if claim.provenance == "paper"]
READ = Source("Somebody 2020", "Theorem 1", Reading.PAPER, "arXiv v2")


def too_large(n):
    return Found.exact(n, 2, proves=True)


def premises(n):
    return {"n is odd": n % 2 == 1}


def checked(n=3, **record):
    record = {"source": READ, "erratum": Erratum(Flaw.MISPRINT, "Write 3.", "a.2", premises), **record}
    return vr.check([vr.Claim("a.1", "n <= 2.", check=too_large, grid=product(n=n), expect="fails", **record)], jobs=1)


def test_a_source_is_a_record_and_a_text():
    again = pickle.loads(pickle.dumps(READ))
    assert again == "Somebody 2020, Theorem 1 (arXiv v2)"
    assert (again.place, again.version, again.read) == ("Theorem 1", "arXiv v2", Reading.PAPER)


@pytest.mark.parametrize("record", [{"read": "rumour"}, {"read": Reading.MEMORY, "version": "v1"}])
def test_an_impossible_source_is_refused(record):
    with pytest.raises(vr.UsageError):
        Source("Somebody 2020", **record)


@pytest.mark.parametrize(
    ("change", "kind"),
    [
        ({}, Standing.PUBLISHED),
        ({"source": Source("S", "Theorem 1", Reading.PAPER, "v1", submitted=True)}, Standing.SUBMITTED),
        ({"n": 4}, Standing.UNCONFIRMED),
        ({"erratum": None}, Standing.UNCONFIRMED),
        ({"erratum": Erratum(Flaw.MISPRINT, "Write 3.", "a.2")}, Standing.UNCONFIRMED),
        ({"source": Source("S", "Theorem 1", Reading.PAPER)}, Standing.UNCONFIRMED),
        ({"source": "S, Theorem 1", "provenance": "paper"}, Standing.UNCONFIRMED),
        ({"source": Source("S", "Theorem 1", Reading.SECOND_HAND, "slides")}, Standing.BESIDE),
        ({"source": Source("S", "Theorem 1", Reading.MEMORY)}, Standing.RECALLED),
        ({"source": "derived"}, Standing.OWN),
    ],
)
def test_the_rule(change, kind):
    report = checked(**change)
    assert standing(report["a.1"]) is kind
    assert bool(report.to_json()["errata"]) == (kind in (Standing.PUBLISHED, Standing.SUBMITTED))


def test_a_recollection_is_not_shown_as_refuted(tmp_path):
    report = checked(source=Source("S", "Theorem 1", Reading.MEMORY))
    for text in (report.details(), report._repr_html_(), vr.write_html(report, tmp_path / "r.html").read_text()):
        assert RECOLLECTION_FAILS in text
        assert "refuted (expected)" not in text


def test_the_papers_that_we_call_wrong():
    slowmo, het = ["slowmo.1", "slowmo.3"], ["het.6", "het.7"]
    scheduling = ["rar_scheduling.3.contention", "rar_scheduling.4", "rar_scheduling.5"]
    assert sorted(ERRATA) == [*het, "koloskova_2020.thm4.1", *scheduling, *slowmo]


@pytest.mark.slow
@pytest.mark.parametrize("name", ERRATA)
def test_the_witness_of_an_erratum_meets_every_premise(name):
    result = vr.check([name], jobs=1)[name]
    assert standing(result).blames_a_paper
    assert len(premises_met(result)) >= 3


@pytest.mark.parametrize(
    ("name", "change"),
    [("slowmo.1", {"N": 48}), ("het.7", {"c": 2})],
)
def test_a_broken_premise_is_seen(name, change):
    claim = claims()[name]
    point = {**(claim.runs or claim.grid)[-1], **change}
    assert not claim.erratum.stands(claim.cited, point)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, claim in FAILING.items() if claim.provenance not in ("derived", "recalled")]
)
def test_what_others_state_wrongly_has_a_repair_that_holds(name):
    assert claims()[FAILING[name].erratum.repaired].expect == "holds"


def test_slowmo_fails_at_the_settings_of_its_experiments():
    result = vr.check(["slowmo.1"], jobs=1)["slowmo.1"]
    assert result.tightness == pytest.approx(2.088, abs=1e-3)
    assert [result.witness["point"][k] for k in ("alpha", "beta", "H")] == [1.0, 0.7, 48]


def test_the_index_lists_no_other_erratum():
    blaming = "|".join(kind.value for kind in Standing if kind.blames_a_paper)
    sections = re.findall(rf"^## (?:{blaming})\n(.*?)(?=^## )", (DOCS / "papers.md").read_text(), re.M | re.S)
    assert sorted(re.findall(r"^- \[`([^`]+)`", "".join(sections), re.M)) == sorted(ERRATA)


@pytest.mark.slow
def test_a_failed_guess_can_be_checked_but_is_on_no_page():
    name = "resource_allocation.2"
    result = vr.check([name], jobs=1)[name]
    module = SimpleNamespace(PAPER=papers()["resource_allocation"].PAPER, CLAIMS=[result.claim])
    made = page("resource_allocation", module, {name: result})
    assert standing(result) is Standing.RECALLED
    assert name not in made.text and made.data is None


@pytest.mark.slow
def test_sampled_batches_confirm_the_witness_against_het():
    """Each batch holds the row with the probability p.  Only the auxiliary sequence beats the bound."""
    witness = vr.check(["het.7"], jobs=1)["het.7"].witness
    p, steps = witness["parameters"]["p_hundredths"] / 100, witness["parameters"]["steps"]
    rng, worker, sequence, totals = np.random.default_rng(0), np.full(50, 12.0), np.full(50, 12.0), np.zeros(2)
    for _ in range(steps):
        totals += np.mean(np.clip([worker, sequence], -1, 1) ** 2, axis=1)
        move = (rng.random(50) < p) * np.clip(worker, -1, 1) / p / steps**0.5
        worker, sequence = worker - move, sequence - p * move
    of_worker, of_sequence = totals / steps
    assert witness["value"] == pytest.approx(of_sequence)
    assert witness["bound"] == pytest.approx((2 * 11.5 + 1 / p) / steps**0.5)
    assert of_worker < witness["bound"] < of_sequence


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "part", "broken"),
    [
        ("het.7", "_row_gradient", lambda x, p: [(max(-1, min(1, x)), p), (max(-1, min(1, x)), 1 - p)]),
        ("het.7", "_row_gradient", lambda x, p: [(max(-1, min(1, x)), p), (0, 1 - p)]),
        ("rar_scheduling.5", "_real_cluster", lambda servers: Cluster(servers, b_i=100, xi2=0)),
        ("koloskova_2020.thm4.1", "_slopes", lambda L: [lambda x: L * x - 1, lambda x: 1.0]),
        ("slowmo.3", "STEP", {"gamma": "1/sqrt(N)"}),
    ],
    ids=["every batch has the row", "a biased gradient", "no overhead", "unbounded gradients", "another step size"],
)
def test_the_premises_notice_another_run(name, part, broken, monkeypatch):
    claim = claims()[name]
    monkeypatch.setattr(papers()[name.partition(".")[0]], part, broken)
    assert not claim.erratum.stands(claim.cited, (claim.runs or claim.grid)[-1])


def test_the_figure_of_theorems_marks_only_errata():
    marked = {name for name, row in table.stored().items() if table.judges_a_paper(row) and row["verdict"] == "refuted"}
    assert marked <= set(ERRATA)


@pytest.mark.slow
def test_a_report_shows_sources_first_and_folds_our_own_failures(tmp_path):
    ours = ["acco.6", "acco.7", "acco.9", "zen.4", "zen.12", "poplar.3"]
    report = vr.check([*ours, "acco.8", "rar_scheduling.5"], jobs=1)
    assert re.findall(r"\b[a-z_]+\.\d+", report.details().partition("\nRefuted")[0]) == ["rar_scheduling.5", "acco.8"]
    assert "leaves out 6 readings and guesses of ours" in report.details()
    shown, _, folded = vr.write_html(report, tmp_path / "r.html").read_text().partition("<details id=ours>")
    assert re.findall(r"</b> <code>(.*?)</code>", shown) == ["rar_scheduling.5", "acco.8"]
    assert sorted(re.findall(r"</b> <code>(.*?)</code>", folded)) == sorted(ours)


def test_a_surprise_is_never_folded_away():
    ours = [claims()[name] for name in ("acco.6", "acco.7", "acco.9", "zen.4", "zen.12", "poplar.3")]
    surprise = replace(claims()["poplar.3.proportional"], expect="holds")
    assert "1 needs attention" in vr.check([*ours, surprise], jobs=1).details()
