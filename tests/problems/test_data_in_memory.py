"""Arrays, tables and lists of clients are dealt to the workers as files are."""

import numpy as np
import pandas as pd
import pytest

import verify_rates as vr
from verify_rates.problems._data import sharded_problem

X = np.random.default_rng(0).normal(size=(14, 3))
Y = (X[:, 0] > 0).astype(float)
OPTIONS = {
    "arrays": {"data": (X, Y), "standardise": True, "intercept": True},
    "words": {"data": (X, np.where(Y, "yes", "no")), "positive": "no"},
    "table": {"data": pd.DataFrame(X, columns=list("abc")).assign(paid=Y), "label": "paid", "drop": "b"},
    "clients": {"data": [(X[k::4], Y[k::4]) for k in range(4)], "weights": "size"},
}


@pytest.fixture(autouse=True)
def arrays_count_as_large(monkeypatch):
    monkeypatch.setattr(sharded_problem, "EMBEDDABLE", 1)


@pytest.mark.parametrize("options", OPTIONS.values(), ids=OPTIONS)
def test_other_workers_get_the_rows_of_a_new_problem(options):
    dealt = vr.Experiment("gd", vr.get_problem("logistic", **options), workers=3).problem
    new = vr.get_problem("logistic", n=3, **options)
    point = np.ones(new.d)
    assert np.array_equal(dealt.grads(point), new.grads(point))
    assert dealt.data_read == new.data_read


def test_a_later_change_of_the_arrays_does_not_reach_the_problem():
    samples = X.copy()
    problem = vr.get_problem("ridge", data=(samples, Y), shards="ordered")
    samples *= 2
    assert np.array_equal(vr.Experiment("gd", problem, workers=2).problem.A, X)


def test_an_ordered_split_keeps_all_rows_in_their_order():
    problem = vr.get_problem("ridge", data=(X, Y), n=4, shards="ordered", seed=5)
    assert np.array_equal(problem.A, X) and np.array_equal(problem.y, Y)
    assert problem.offsets.tolist() == [0, 4, 8, 11, 14]
    assert "without shuffling" in problem.data_read
