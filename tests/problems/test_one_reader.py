"""A table gives the same samples and the same refusal as a file, as a DataFrame and as a pair (X, y)."""

import numpy as np
import pandas as pd
import pytest

import verify_rates as vr
from verify_rates.problems._data.datasets import get_data

TABLE = pd.DataFrame(
    {
        "age": [0.5, None, 1.5, 2.5, 3.5, 4.5, 5.5, 6.5],
        "port": ["S", "C", None, "S", "C", "S", "C", "S"],
        "alone": ["true", "false"] * 4,
        "y": [0, 1, 0, 1, 1, 0, 1, None],
    }
)


@pytest.fixture(params=["file", "frame", "nullable frame", "pair", "pairs"])
def given(request, tmp_path):
    def as_given(table):
        table.to_csv(tmp_path / "table.csv", index=False)
        X, y = table.drop(columns="y"), table["y"]
        return {
            "file": tmp_path / "table.csv",
            "frame": table,
            "nullable frame": table.convert_dtypes(),
            "pair": (X, y),
            "pairs": [(X[:4], y[:4]), (X.iloc[4:, ::-1], y[4:])],
        }[request.param]

    return as_given


def test_words_become_features_and_incomplete_rows_are_named(given):
    read = get_data(given(TABLE))
    assert read.columns == ("age", "alone", "port = C", "port = S") and read.y.tolist() == [0, 1, 1, 0, 1]
    assert read.A.T.tolist() == [[0.5, 2.5, 3.5, 4.5, 5.5], [1, 0, 1, 0, 1], [0, 0, 1, 0, 1], [1, 1, 0, 1, 0]]
    assert "missing value are left out" in read.warnings()[0]


def test_one_refusal_names_all_unusable_columns_and_its_advice_works(given):
    data = given(TABLE.assign(note=1, day="2024-01-05", cabin=["A", *[None] * 7], name=list("abcdefgh")))
    with pytest.raises(vr.UsageError, match=r"3 columns .* drop=note\|day\|cabin\|name\.$"):
        get_data(data, drop="note")
    assert get_data(data, drop="note|day|cabin|name").A.shape == (5, 4)


def test_a_pair_is_warned_of_a_label_among_its_features_and_of_shuffled_rows():
    table = TABLE.dropna()[["age", "y"]]
    assert "drop=y" in get_data((table, table["y"])).warnings()[0]
    assert "y.loc[X.index]" in get_data((table[["age"]], table["y"][::-1])).warnings()[0]


def test_pairs_whose_columns_have_other_names_are_matched_by_position():
    X, y = pd.DataFrame(np.eye(4)[:, :3], columns=["a", "b", "c"]), [0, 1, 0, 1]
    data = get_data([(X, y), (X.rename(columns={"b": "B"}), y)])
    assert np.array_equal(data.A.toarray(), np.vstack([X, X]))
    assert "'B' counts as 'b' of client 0" in data.warnings()[0]
    with pytest.raises(vr.UsageError, match="has the column"):  # c has moved, so positions tell nothing
        get_data([(X, y), (X.set_axis(["a", "c", "d"], axis=1), y)])


@pytest.mark.slow
def test_a_sweep_on_raw_columns_warns_once_and_is_answered(caplog):
    X = np.random.default_rng(0).normal(size=(40, 3)) * [1, 1, 1000]
    e = vr.Experiment("local_sgd", data=(X, X[:, 2] > 0), workers=2, target="50%")
    rows = vr.guarantee(e, over={"H": [1, 4]}, prove=False).to_frame()
    assert np.isfinite(rows.tuned_steps).all()
    assert "standardise=true, intercept=true" in caplog.text and caplog.text.count("tuning may take minutes") == 1
