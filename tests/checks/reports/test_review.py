"""A report can go into a review: one paragraph first, the paper's letters throughout, and the log folded away."""

import html
import math
import re
from dataclasses import replace
from typing import NamedTuple

import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.checks import _pipeline as pipeline
from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.verdicts import Check, Verdict
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.checks.reports.report import Report
from verify_rates.checks.reports.result import Result
from verify_rates.cli import main
from verify_rates.solvers.method import REGISTRY
from verify_rates.theory._quadratic.parabolas import Parabolas

LETTERS = {"T": "N/H", "tau": "H", "N": "n", "M": "sampled", "eta_c": "gamma", "eta_s": "alpha"}
ROOTS = {"sigma": "sqrt(sigma2)", "sigma_g": "sqrt(zeta2_sup)"}
OURS = re.compile(r"\b(H|n|gamma|alpha|sigma2|zeta2_sup)\b|\bsampled [=f]")
FEDAVG = vr.Claim(
    "theirs.1",
    "FedAvg with M of N clients.",
    method="fedavg",
    measure="grad_norm",
    take="best",
    letters=LETTERS | ROOTS,
    bound="O(F0/(eta_s*eta_c*tau*T)) + O(eta_s*eta_c*L*sigma**2/M) + O(eta_c**2*L**2*tau*(N - M)*sigma_g**2)",
    when=("eta_c <= 1/(8*L*tau)",),
    setting=vr.Setting(functions="smooth", noise=True, per_worker=True),
    source="their paper",
)


def term(text, closest, **narrow):
    return {"term": text, "closest": closest, "is_tested": closest > 0, "untested_letters": narrow}


TESTED = {
    "terms": [
        term("C*(F0/(alpha*gamma*H*(N/H)))", 0.4),
        term("C*(alpha*gamma*L*sqrt(sigma2)**2/sampled)", 0.5, sampled=[1, 4]),
        term("C*(gamma**2*L**2*H*(n - sampled)*sqrt(zeta2_sup)**2)", 0),
    ],
    "ranges": {"H": [1, 4096], "n": [2, 100]},
    "instances": ["quadratics of equal curvature, where the error comes from noise alone"],
    "not_tried": ["functions other than quadratics", "delays above 8"],
    "runs": 1200,
}
WHERE = {"H": 4, "N": 1820, "sampled": 2, "problem": {"name": "parabolas", **Parabolas(n=3, x0=1).to_dict()}}
LOG = "C must be at least 0.5, as at H = 4, N = 1820; searched: n <= 100"
SEARCH = Check("constant", WHERE, None, 0.5, math.inf, message=LOG, tested=TESTED)
CONSISTENT = Result(FEDAVG, Verdict.CONSISTENT, [SEARCH], LOG)


def page_of(result, folder):
    return vr.write_html(Report([result]), folder / "report.html").read_text(encoding="utf-8")


def test_the_paragraph_says_what_was_and_was_not_tried(tmp_path):
    paragraph = Report([CONSISTENT]).details().splitlines()[1]
    assert paragraph == (
        "theirs.1: consistent; C must be at least 0.5. "
        "The closest run has 3 workers with f(x) = 0.5 x^2, and x0 = 1; "
        "there tau = 4, tau*T = 1820, M = 2, sigma_g**2 = 0. "
        "Tried: 1,200 runs on quadratics of equal curvature, "
        "with tau from 1 to 4,096 and N from 2 to 100. "
        "Runs came close to the terms F0/(eta_s*eta_c*tau*T) and eta_s*eta_c*L*sigma**2/M. "
        "No run near the bound needed the term eta_c**2*L**2*tau*(N - M)*sigma_g**2, "
        "so a mistake there could go unnoticed. "
        "The term eta_s*eta_c*L*sigma**2/M was tested only for M from 1 to 4. "
        "No run tested the symbols N and sigma_g**2. "
        "Not tried: other functions, values outside these ranges and delays above 8. "
        "This is evidence, and no proof."
    )
    assert f"</h1>\n<p>{html.escape(paragraph)}</p>" in page_of(CONSISTENT, tmp_path)


def test_the_first_line_says_if_most_powers_went_untested():
    far = TESTED | {"terms": [TESTED["terms"][0], *(term(one["term"], 0) for one in TESTED["terms"][1:])]}
    result = replace(CONSISTENT, checks=[replace(SEARCH, tested=far)])
    assert "most powers in an O(...) went untested" in str(Report([result])).splitlines()[0]
    assert "most powers" not in str(Report([CONSISTENT]))


def test_a_result_without_the_record_of_its_search_has_a_paragraph():
    earlier = replace(CONSISTENT, checks=[replace(SEARCH, tested=None)])
    assert "C must be at least 0.5. Tried: search for a constant. Not tried: " in Report([earlier]).details()


def test_the_paragraph_says_how_a_hidden_constant_of_a_condition_was_read():
    result = replace(CONSISTENT, message=f"{LOG}; the conditions were read as gamma <= 0.01 * (1 / L)")
    assert "0.5. The conditions were read as eta_c <= 0.01 * (1 / L). The closest" in Report([result]).details()


def test_a_proof_is_not_followed_by_the_conditions_of_the_search():
    log = f"{LOG}; the conditions were read as gamma <= 0.01 * (1 / L) in the search"
    scope = "for all parameters, where gamma <= 0.25 * (1 / L) will do"
    paragraph = Report([Result(FEDAVG, Verdict.CERTIFIED, [SEARCH], log, scope=scope)]).details()
    assert "eta_c <= 0.25" in paragraph and "0.01" not in paragraph


def paragraph_with(**tested):
    return Report([replace(CONSISTENT, checks=[replace(SEARCH, tested=TESTED | tested)])]).details()


def test_the_paragraph_says_which_step_limits_were_tested():
    limits = [{"limit": "gamma <= 1/L", "is_tested": True}, {"limit": "gamma <= 1/(8*L*H)", "is_tested": False}]
    assert (
        "Runs tested the step limit eta_c <= 1/L: with somewhat longer steps the bound fails. "
        "No run was sensitive to the step limit eta_c <= 1/(8*L*tau), so a mistake there could go unnoticed."
    ) in paragraph_with(limits=limits)


@pytest.mark.parametrize("end", ["0.999999", "0.999999999999", "0.99968", "1.0001", "1"])
def test_the_end_of_a_range_is_not_rounded_to_one(end):
    assert f"rho from 0.0001 to {end}. " in paragraph_with(ranges={"rho": [0.0001, float(end)]})


def test_slow_mixing_is_not_rounded_to_none():
    assert "keeps the share 0.9999995 of" in Parabolas(n=2, mixing=0.9999995).in_words()


def test_the_paragraph_says_why_a_growing_constant_refutes_nothing():
    log = "no C seems to work: the left side outgrows the bound as H grows; found on x; but no run was confirmed"
    result = Result(FEDAVG, Verdict.INCONCLUSIVE, [replace(SEARCH, status=log)], log)
    assert "outgrows the bound as tau grows. But no run was confirmed. The closest" in Report([result]).details()


def test_the_log_is_folded_away(tmp_path, monkeypatch):
    monkeypatch.setattr(pipeline, "check", lambda *_, **__: Report([CONSISTENT]))
    printed = CliRunner().invoke(main, ["check", "--details"]).output
    assert "searched:" not in printed
    assert "--html and --json show the log" in printed
    assert LOG in CliRunner().invoke(main, ["check", "--json"]).stdout
    log = "C must be at least 0.5, as at tau = 4, tau*T = 1820; searched: N &lt;= 100"
    assert f"<details><summary>The log of the search</summary><p>{log}</p>" in page_of(CONSISTENT, tmp_path)
    assert f"<details><summary>The search</summary>The search of theirs.1: {log}" in Report([CONSISTENT])._repr_html_()


def test_a_long_report_keeps_the_constant_of_each_claim():
    results = [replace(CONSISTENT, claim=replace(FEDAVG, id=f"theirs.{k}")) for k in range(6)]
    assert "theirs.5: C must be at least 0.5." in Report(results).scope()


def test_our_letters_stand_only_in_the_code_and_in_the_list_of_letters(tmp_path):
    page = page_of(CONSISTENT, tmp_path).partition("</style>")[2].partition("<script>")[0]
    without = re.sub(r"(?s)<pre.*?</pre>|<dt>Notation</dt>.*?</dd>", "", page)
    assert not OURS.findall(re.sub("<.*?>", " ", without))


def test_the_algorithm_and_the_assumptions_show_the_sampled_workers(tmp_path):
    before, _, algorithm = page_of(CONSISTENT, tmp_path).partition("The algorithm")
    assert "each step draws M of the N workers, uniformly, without replacement" in before
    assert "≤ \N{GREEK SMALL LETTER SIGMA}_g² for every x" in before
    rule = algorithm.partition("Its code")[0]
    assert "<mi>M</mi>" in rule and "are the workers that step" in rule
    assert "<mi>N</mi>" not in rule and "each" not in rule
    assert "the code with p = M/N takes the same steps" in rule


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    p: float = 1.0


@pytest.fixture
def unweighted():
    @vr.method(state=State, hyper=Hyper)
    def unweighted(s, w, h, t):
        g = vr.grad(w, s.x)
        return State(x=s.x - h.gamma * vr.mean(w, g if h.p == 1 else vr.sample(w, g, h.p)))

    yield unweighted
    REGISTRY.pop("unweighted")


def test_a_step_that_weighs_its_sample_otherwise_keeps_its_mean_over_all_workers(unweighted, tmp_path):
    claim = replace(FEDAVG, method=unweighted, letters={"N": "n", "M": "sampled"}, bound="O(1/M)", when=())
    rule = page_of(Result(claim, Verdict.CONSISTENT, [], LOG), tmp_path).partition("The algorithm")[2]
    assert "each step draws M of the N workers" in rule and "; p = M/N" in rule and "<mi>N</mi>" in rule
    assert "which has each with probability" not in rule


def test_a_claim_without_a_sample_shows_none(tmp_path):
    claim = replace(FEDAVG, letters=LETTERS | ROOTS, bound="O(1/T)", when=())
    assert not re.search(
        "step draws M|are the workers that", page_of(Result(claim, Verdict.CONSISTENT, [], LOG), tmp_path)
    )


@pytest.mark.parametrize(
    "ours",
    ["1/N", "N**2/n", "2**N", "N/H*n", "ceiling(N/H)", "n/(N/H)", "1/sigma2", "sqrt(sigma2)**3", "sigma2**2 - sampled"],
)
def test_a_translated_formula_has_the_same_value(ours):
    in_ours = {"N": 6, "H": 2, "n": 5, "sampled": 4, "sigma2": 49}
    in_theirs = {"T": 3, "tau": 2, "N": 5, "M": 4, "sigma": 7}
    assert formula(in_paper_letters(FEDAVG, ours))(in_theirs) == pytest.approx(formula(ours)(in_ours))


def test_english_words_stay():
    claim = replace(FEDAVG, letters={"M": "sampled", "a": "gamma", "s": "H", "N": "n"}, bound="a/M", when=())
    sentence = "a run with sampled workers meets the bound's term at gamma = 1, sampled = 2, N = 3 as sampled grows"
    expected = "a run with sampled workers meets the bound's term at a = 1, M = 2, N_steps = 3 as M grows"
    assert in_paper_letters(claim, sentence) == expected
    assert in_paper_letters(claim, "gamma/sampled (0.5)") == "a/M (0.5)"


@pytest.mark.slow
def test_a_claim_at_listed_points_names_them(tmp_path):
    fields = {"measure": "distance", "bound": "V0", "lets": {"eta": "1/L"}, "source": "their paper"}
    claim = vr.Claim(
        "theirs.2", "A.", "gd", letters={"T": "N", "eta": "gamma"}, grid=vr.product(L=1, T=(1, 2)), **fields
    )
    (result,) = vr.check([claim], jobs=1)
    opening = page_of(result, tmp_path).partition("</h1>")[2].partition("</p>")[0]
    assert "Tried: worst case at 2 points, with L = 1 and T from 1 to 2." in opening
