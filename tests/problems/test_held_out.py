"""The option ``held_out`` of the problems on samples: a share of them, or test data."""

from __future__ import annotations

import math
import pickle

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems import get_problem
from verify_rates.problems._digest import fingerprint_of
from verify_rates.solvers._sums import names_in_problem

ACCURACY = "held_out_accuracy"
_rng = np.random.default_rng(0)
X = _rng.normal([0, 1, -1], [1, 2, 0.5], (60, 3))
Y = (X @ [1, -0.5, 1] + _rng.normal(1.5, 1, 60) > 0).astype(int)
TRAINING = "age,home,y\n1,own,no\n2,rent,yes\n3,own,no\n4,rent,yes\n5,boat,maybe\n6,boat,no\n"


def dense(A):
    return A if isinstance(A, np.ndarray) else A.toarray()


def rows_of(*parts):
    return sorted(tuple(row) for part in parts for row in dense(part).tolist())


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write(training, test, name="network", of_data="", **options):
        (tmp_path / "train.txt").write_text(training)
        (tmp_path / "test.txt").write_text(test)
        return get_problem(name, data=f"train.txt{of_data}", held_out="test.txt", n=1, shards="ordered", **options)

    return write


# --- a share ---


def test_a_share_is_the_same_rows_for_all_workers_and_splits():
    first = vr.Experiment("gd", get_problem("logistic", data=(X, Y), held_out="20%", n=2))
    changes = [{}, {"workers": 5}, {"shards": "label"}, {"shards": "dirichlet"}, {"problem": "svm"}]
    for problem in (first.replace(**change).problem for change in changes):
        assert np.array_equal(problem._test.A, first.problem._test.A)
        assert (len(problem._test.y), rows_of(problem.A, problem._test.A)) == (12, rows_of(X))


@pytest.mark.parametrize(
    ("sizes", "kept"), [((10, 20, 30), [8, 16, 24]), ((1, 59), [1, 47]), ((2,) * 5, [2, 1, 2, 1, 2])]
)
def test_each_client_gives_its_share(sizes, kept):
    ends = np.cumsum(sizes)
    clients = [(X[last - size : last], Y[last - size : last]) for size, last in zip(sizes, ends, strict=True)]
    problem = get_problem("ridge", data=clients, held_out=0.2)
    assert np.diff(problem.offsets).tolist() == kept
    for i, (own, _) in enumerate(clients):
        assert set(rows_of(problem.A[problem._own(i)])) <= set(rows_of(own))


@pytest.mark.parametrize("is_written", [False, True])
def test_only_the_training_rows_decide_the_standardisation(tmp_path, is_written):
    np.savetxt(path := tmp_path / "all.csv", np.c_[X, Y], delimiter=",", header="a,b,c,y", comments="")
    options = {"data": f"{path}(standardise=true)"} if is_written else {"data": path, "standardise": True}
    problem = get_problem("logistic", held_out=0.25, intercept=True, **options)
    raw = get_problem("logistic", data=path, held_out=0.25)
    for own, given in ((problem.A, raw.A), (problem._test.A, raw._test.A)):
        np.testing.assert_allclose(own, np.c_[(given - raw.A.mean(0)) / raw.A.std(0), np.ones(len(given))], atol=1e-12)


@pytest.mark.parametrize("share", [0, 1, -0.1, 20, True, "120%", math.nan, 0.001])
def test_a_share_must_take_some_rows_and_leave_some(share):
    with pytest.raises(UsageError, match=r"^held_out .*share"):
        get_problem("logistic", data=(X, Y), held_out=share)


# --- test data ---


def test_columns_and_words_are_matched_by_their_names(files):
    problem = files(TRAINING, "Y,Home,AGE\nyes,rent,7\nno,tent,8\nyes,rent,9\nno,tent,10\n")
    assert problem._test.A.tolist() == [[7, 0, 0, 1], [8, 0, 0, 0], [9, 0, 0, 1], [10, 0, 0, 0]]
    assert problem._test.y.tolist() == [problem.y[1], problem.y[0]] * 2


def test_a_test_row_that_is_left_out_is_named(files):
    problem = files("a,y\n1,0\n3,1\n", "a,y\n1,0\n,1\n2,1\n3,1\n")
    assert len(problem._test.y) == 3
    assert "in the held-out data, line 3 of test.txt" in problem.data_read


def test_test_data_are_read_like_the_training_data(files):
    training, test = "id,a,kind\n7,1,cat\n8,3,dog\n9,2,eel\n", "a,kind\n2,dog\n5,dog\n"
    problem = files(training, test, "logistic", "(label=kind, drop=id, positive=dog, standardise=true)")
    np.testing.assert_allclose(dense(problem._test.A).ravel(), np.array([0, 3]) / np.std([1, 3, 2]))
    assert (problem.y.tolist(), problem._test.y.tolist()) == ([-1, 1, -1], [1, 1])


@pytest.mark.parametrize(("first", "row"), [(0, [0, 5, 0]), (1, [5, 0, 0])])
def test_a_libsvm_file_gets_the_columns_of_the_training_file(files, first, row):
    problem = files(f"1 {first}:1\n-1 {first + 2}:1\n", "-1 1:5\n", "logistic")
    assert (dense(problem._test.A).tolist(), problem._test.y.tolist()) == ([row], [-1])


@pytest.mark.parametrize(
    ("training", "test", "said"),
    [
        (TRAINING, "age,y\n1,no\n2,yes\n", "lacks the column 'home'"),
        ("a,b,y\n1,2,0\n3,4,1\n", "a,c,y\n1,2,0\n3,4,1\n", "lacks the column 'b'"),
        ("a,y\n1,0\n3,1\n", "a,c,y\n1,2,0\n3,4,1\n", "has the column 'c'"),
        ("a,y\n1,0\n3,1\n", "a,y\n1,-1\n3,1\n", "has the label '-1', but those of train.txt are '0' and '1'"),
        ("1 1:1\n-1 2:1\n", "1 3:1\n", "must fit the 2 features"),
        ("1 1:1\n-1 2:1\n", "1 0:1\n", "must fit the 2 features"),
        ("1 1:1\n-1 2:1\n", "a,y\n1,-1\n3,1\n", "has 1 feature, but train.txt has 2"),
    ],
)
def test_other_columns_or_labels_are_refused(files, training, test, said):
    with pytest.raises(UsageError, match=f"^held_out {said}"):
        files(training, test)


def test_the_test_data_belong_to_the_problem(files):
    first = files("1 1:1\n-1 2:1\n", "1 1:1\n", "logistic")
    assert fingerprint_of(get_problem(**first.describe())) == fingerprint_of(first)
    assert fingerprint_of(files("1 1:1\n-1 2:1\n", "1 1:2\n", "logistic")) != fingerprint_of(first)
    assert dense(pickle.loads(pickle.dumps(first))._test.A).tolist() == [[1, 0]]
    assert "test.txt" in names_in_problem({"name": "logistic(data=train.txt, held_out=test.txt)"})


# --- the measures ---


@pytest.mark.slow
def test_the_accuracy_and_the_loss_are_those_of_scikit_learn():
    from sklearn.linear_model import LogisticRegression
    from sklearn.metrics import log_loss

    problem = get_problem("logistic", data=(X[:40], Y[:40]), held_out=(X[40:], Y[40:]), n=2, batch=4)
    runs = vr.simulate("sgd", problem, {"lr": 0.1}, steps=9, measures=[ACCURACY, "held_out_loss"], keep_states=True)
    model = LogisticRegression(fit_intercept=False).fit(X, Y)
    for k, x in enumerate(runs.states["x"][0]):
        model.coef_ = x[None]
        assert runs.values[ACCURACY][0, k] == model.score(X[40:], Y[40:])
        assert runs.values["held_out_loss"][0, k] == pytest.approx(log_loss(Y[40:], model.predict_proba(X[40:])))


@pytest.mark.slow
def test_the_network_is_right_where_its_largest_logit_is():
    problem = get_problem("network", data=(X[:40], Y[:40]), held_out=(X[40:], Y[40:]), n=2, hidden=2)
    runs = vr.simulate("gd", problem, {"lr": 0.5}, steps=9, measures=ACCURACY)
    first, second = problem._layers(problem._origin + runs.final["x"][0], np)
    logits = np.c_[np.tanh(np.c_[X[40:], np.ones(20)] @ first.T), np.ones(20)] @ second.T
    assert runs.values[ACCURACY][0, -1] == np.mean(logits.argmax(axis=1) == Y[40:])


@pytest.mark.slow
@pytest.mark.parametrize(("name", "measure"), [("logistic", "function_gap"), ("network", "held_out_loss")])
def test_a_linear_model_keeps_the_gap_as_its_default_measure(name, measure):
    problem = get_problem(name, data=(X, Y), held_out=0.2, n=2)
    assert list(vr.simulate("gd", problem, {"lr": 0.1}, steps=1).values) == [measure]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("problem", "said"), [("ridge(held_out=0.2)", "ridge predicts no classes"), ("svm", "svm has no held-out data")]
)
def test_an_accuracy_needs_classes_and_held_out_data(problem, said):
    with pytest.raises(Unsupported, match=said):
        vr.simulate("gd", problem, {"lr": 0.1}, steps=1, measures=ACCURACY)


@pytest.mark.slow
def test_a_sum_has_the_accuracy_of_its_first_term():
    alone, with_l1 = "logistic(held_out=0.2)", "f: logistic(held_out=0.2) + h: l1(lam=0.01)"
    first, second = (vr.simulate("gd", one, {"lr": 1}, steps=2, measures=ACCURACY) for one in (alone, with_l1))
    assert first.values[ACCURACY].tolist() == second.values[ACCURACY].tolist()


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["logistic", "network"])
def test_all_engines_agree_on_the_held_out_measures(name):
    problem = get_problem(name, data=(X, Y), held_out=0.3, n=3, batch=4)
    asked = {"steps": 400, "seeds": 12, "measures": [ACCURACY, "held_out_loss", "loss"]}
    plain = vr.simulate("sgd", problem, {"lr": 0.1}, engine="numpy", keep_states=True, **asked)
    for engine in ("numpy", "numba"):
        other = vr.simulate("sgd", problem, {"lr": 0.1}, engine=engine, **asked)
        for measure, values in plain.values.items():
            np.testing.assert_allclose(other.values[measure], values, rtol=1e-9)
            np.testing.assert_allclose(other.best[measure], plain.best[measure], rtol=1e-9)


@pytest.mark.exhaustive
def test_one_call_gives_the_accuracy_beside_a_proved_bound():
    e = vr.Experiment("gd", "logistic(held_out=0.2, lam=0.01, n=2)", measure=ACCURACY, target="90%")
    answer = vr.guarantee(e)
    steps = vr.simulate(answer.experiment).time_to()["simulated_steps"]
    assert (answer.verdict, answer.time_to()["simulated_steps"]) == ("passed", steps)
    assert f"To a held-out accuracy of 90 %: {steps} step" in str(answer)
    assert "To 10 % of the initial" in str(answer)
