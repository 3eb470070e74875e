"""A user's names and labels reach tables, captions and CSV files whole, and never act as commands."""

import csv
import pickle

import pytest
from with_tex import compiled

import verify_rates as vr
from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.guarantees.grid import read_settings
from verify_rates._job.guarantees.sweep import setting_caveats
from verify_rates._job.race.task import TaskFacts, describe_data
from verify_rates._support.csv_text import as_csv
from verify_rates.theory._typeset import label_formulas
from verify_rates.theory._typeset.label_formulas import is_safe
from verify_rates.theory._typeset.text import _SIGNS, text_in_latex

PLAIN = vr.Experiment("gd", "quadratic(d=4, n=2)", steps=20, engine="numpy")
FORMULAS = ["^+", r"\gamma_t = 1/\sqrt{t}", r"\frac12", r"\mathcal{C}_\mathrm{top}", r"\hat x'", r"\|x\|^2_{a,b}"]
LETTERS = {
    "Tromsø\N{EN DASH}Gießen": r"Troms{\o}--Gie{\ss}en",
    "Łódź, Århus": r"{\L}\'{o}d\'{z}, \r{A}rhus",
    "Erdős\N{RIGHT SINGLE QUOTATION MARK}s": r"Erd\H{o}s's",
    "Việt": r"Vi\d{\^{e}}t",
    "cafe\N{COMBINING ACUTE ACCENT}": r"caf\'{e}",
    "東": "{[}U+6771{]}",
}


@pytest.fixture(scope="module")
def sweep():
    methods = {"+ momentum": "heavy_ball(lr=0.5, beta=0.5)", "$^2$ a day": "gd(lr=0.4)"}
    return vr.guarantee(PLAIN, over={"method": methods}, prove=False)


def test_only_a_text_that_would_run_gets_an_apostrophe(tmp_path):
    (tmp_path / "=1.csv").touch()
    row = {"=a": "@b", "c": " -d", "e": -1.5, "f": "-2", "g": tmp_path / "=1.csv", "h": None}
    header, cells = csv.reader(as_csv([row]).splitlines())
    assert header[0] == "'=a" and cells == ["'@b", "' -d", "-1.5", "-2", "'=1.csv", ""]


@pytest.mark.slow
def test_a_sweep_guards_its_names_in_the_file_alone(sweep, tmp_path):
    first, _ = csv.DictReader(sweep.to_csv(tmp_path / "rows.csv").read_text().splitlines())
    assert first["method"] == "'+ momentum" and sweep.to_dict()["rows"][0]["method"] == "+ momentum"


@pytest.mark.parametrize("name", LETTERS)
def test_latin_letters_are_written_as_latex_has_them(name):
    assert text_in_latex(name) == LETTERS[name]


@pytest.mark.parametrize(
    "formula",
    ["", r"\input{x}", "^^5cinput", "a^b^c", "a^b_c^d", "a^2'", "x^", "{a", "a}{", r"\frac1", "a%", "a&b", r"a\\b"],
)
def test_a_formula_that_could_run_or_break_is_not_passed_on(formula):
    assert not is_safe(formula)


@pytest.mark.slow
def test_a_labels_formula_stands_in_the_table_and_the_captions(sweep, monkeypatch):
    labels = [r"EF21$^+$ with a long name and $\gamma_t = 1/\sqrt{t}$"]
    table, caption = sweep.latex(labels=labels), sweep.caption(labels=labels, of="plot_errors")
    for text in (table, table.markdown, caption, caption.latex(), pickle.loads(pickle.dumps(caption)).latex()):
        assert "EF21$^+$" in text and r"$\gamma_t = 1/\sqrt{t}$" in text
    assert "$^2$" not in table + caption.latex()  # a name in `over` is no label

    def warn(setting):  # a picture names only the settings that have warnings
        return [Caveat(Kind.DATA, f"beware of number {list(sweep).index(setting.name)}", is_warning=True)]

    monkeypatch.setattr(setting_caveats, "_find_idle_options", warn)
    drawn = sweep.plot_errors(x="steps", labels=labels).get_supxlabel()
    assert "EF21$^+$" in drawn and r"\$^2\$" in drawn


@pytest.mark.slow
def test_an_unknown_formula_stays_in_its_label_as_text(sweep):
    assert r"ours {\char36}$\backslash$foo{\char36}" in sweep.latex(labels=[r"ours $\foo$"])


@pytest.mark.slow
def test_all_that_is_passed_on_compiles_without_a_package(tmp_path):
    arguments = {"s": "x^\\{}", "t": "\\{}", "Q": "\\{}{{a}}b"}
    commands = [arguments.get(role, "\\{}{{a}}").format(name) for name, role in label_formulas.ROLES.items()]
    assert all(map(is_safe, [*FORMULAS, *commands]))
    latin = "".join(map(chr, [*range(0xA1, 0x250), *range(0x1E00, 0x1F00)]))
    body = [text_in_latex(" ".join([*LETTERS, *_SIGNS, *latin])), *(f"${one}$" for one in [*FORMULAS, *commands])]
    compiled("\n".join([r"\documentclass{article}\begin{document}", *body, r"\end{document}"]), tmp_path)


def decay(t):
    return 0.1 / (1 + t)


@pytest.mark.parametrize("schedule", [decay, [0.1] * 20])
def test_an_inherited_schedule_is_called_one(schedule):
    (setting,) = read_settings(PLAIN.replace(lr=schedule), {"method": ["local_sgd"]})
    assert setting.inherited == ("the schedule of gamma",)


def test_a_varied_function_is_not_named_by_its_address():
    assert [one.name for one in read_settings(PLAIN, {"lr": [decay, lambda t: 0.1]})] == ["lr=decay", "lr=function 2"]


@pytest.mark.slow
def test_several_splits_share_their_workers():
    splits = ["iid", "dirichlet", "label", "copies"]
    tasks = [TaskFacts.of(vr.Experiment("gd", f"logistic(samples=60, n=2, shards={split})")) for split in splits]
    assert describe_data(tasks).endswith(
        "split at random (IID), by Dirichlet proportions (non-IID) or by label (non-IID) among "
        "or copied to each of 2 workers"
    )
