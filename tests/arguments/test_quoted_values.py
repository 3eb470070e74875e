"""A value inside a text such as ``logistic(data='digits')`` may have Python's quotes."""

import pytest

import verify_rates as vr
from verify_rates.solvers._specs import split_spec


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("header", ["age,note,zip,my result", "'age','note','zip','my result'"])
@pytest.mark.parametrize(
    "options",
    [
        "data='visits.csv(label=my result, drop=note|zip)'",
        "data=visits.csv(label='my result', drop='note'|'zip')",
        """data="visits.csv(label='my result', drop='note|zip')" """,
        "data='visits.csv', label='my result', drop='note|zip', shards='iid'",
    ],
)
def test_quoted_options_read_the_same_data(header, options, tmp_path):
    (tmp_path / "visits.csv").write_text(f"{header}\n0.5,1,2,7\n0.25,3,4,9\n")
    problem = vr.get_problem(f"ridge({options}, n=1)")
    assert problem.d == 1 and sorted(problem.y) == [7, 9]


@pytest.mark.parametrize("name", ["'2'", "'last'", "'true'"])
def test_a_quoted_word_is_the_name_of_a_column_and_not_its_place(name, tmp_path):
    (tmp_path / "visits.csv").write_text(f"{name},age\n7,0.5\n9,0.25\n")
    assert sorted(vr.get_problem(f"ridge(data=visits.csv(label={name}), n=1)").y) == [7, 9]


@pytest.mark.parametrize("header", ["down", "'down'"])
def test_a_trace_takes_a_quoted_column(header, tmp_path):
    (tmp_path / "drive.csv").write_text(f"time_s,{header}\n0,5\n1,5\n2,5\n")
    assert vr.read_trace("drive.csv(bandwidth='down', unit='Mbit/s')").mean_bandwidth == 5e6


def test_a_method_takes_quoted_values():
    experiment = vr.Experiment("ef_sgd(compressor='topk:2', lr='1/L')", "quadratic")
    assert (experiment.compressor, experiment.hyper["gamma"]) == ("topk:2", "1/L")


def test_an_apostrophe_stays():
    assert split_spec("ridge(data=nurses' notes.csv)", "problem")[2] == {"data": "nurses' notes.csv"}
