"""Folders of IDX files, as MNIST and its relatives come, and the splits of FedAvg's and SCAFFOLD's papers."""

import gzip
import re
import tracemalloc
import warnings

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import UsageError
from verify_rates.problems import get_problem
from verify_rates.problems._data.datasets import get_data
from verify_rates.problems._data.shards import shard
from verify_rates.solvers._data_paths import paths_in

_rng = np.random.default_rng(0)
IMAGES, LABELS = _rng.integers(256, size=(80, 4, 3), dtype=np.uint8), _rng.permutation(80).astype(np.uint8) % 4
ROWS, TRAINING, TEST = IMAGES.reshape(80, -1) / 255, slice(60), slice(60, None)
MNIST = "{part}-{kind}-idx{axes}-ubyte"


def as_idx(array):
    return bytes([0, 0, 8, array.ndim]) + np.array(array.shape, ">u4").tobytes() + array.tobytes()


def write(folder, name=MNIST, test="t10k", images=IMAGES, labels=LABELS):
    folder.mkdir(parents=True, exist_ok=True)
    for part, rows in (("train", slice(-20)), (test, slice(-20, None))):
        for kind, array in (("images", images[rows]), ("labels", labels[rows])):
            content = gzip.compress(as_idx(array)) if name.endswith(".gz") else as_idx(array)
            (folder / name.format(part=part, kind=kind, axes=array.ndim)).write_bytes(content)
    return folder


def torchvision(folder):
    write(folder / "raw")
    return write(folder / "raw", f"{MNIST}.gz").parent


def emnist(folder):
    write(folder, f"emnist-digits-{MNIST}.gz", "test", labels=LABELS[::-1])
    write(folder, f"emnist-letters-{MNIST}.gz", "test")
    (folder / "emnist-letters-mapping.txt").write_text("1 65 97\n")
    return folder / "emnist-letters-*"


LAYOUTS = {
    "unpacked": write,
    "packed": lambda folder: write(folder, f"{MNIST}.gz"),
    "with dots": lambda folder: write(folder, "{part}-{kind}.idx{axes}-ubyte"),
    "one file": lambda folder: write(folder) / "train-images-idx3-ubyte",
    "torchvision": torchvision,
    "emnist": emnist,
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_folder_gives_its_training_files_and_as_held_out_its_test_files(tmp_path, caplog, layout):
    data = LAYOUTS[layout](tmp_path)
    test = tmp_path / "t10k-images-idx3-ubyte" if layout == "one file" else data
    problem = get_problem(f"softmax(data={data}, held_out={test}, shards=ordered)")
    assert np.array_equal(problem.A, ROWS[TRAINING]) and np.array_equal(problem.y, LABELS[TRAINING])
    assert np.array_equal(problem._test.A, ROWS[TEST]) and np.array_equal(problem._test.y, LABELS[TEST])
    assert "pixels divided by 255" in problem.data_read and "test data" not in problem.data_read and not caplog.text
    assert any("train-labels" in path for path in paths_in(data))  # the keys of kept results read these


@pytest.mark.parametrize("options", [{}, {"standardise": True}, {"intercept": True}, {"samples": 30}], ids=str)
@pytest.mark.parametrize("name", ["softmax", "network"])
def test_a_problem_on_the_files_is_that_on_their_arrays(tmp_path, name, options):
    for test, as_arrays in ((write(tmp_path), (ROWS[TEST], LABELS[TEST])), (0.2, 0.2)):
        ours = get_problem(name, data=tmp_path, held_out=test, **options)
        plain = get_problem(name, data=(ROWS[TRAINING], LABELS[TRAINING]), held_out=as_arrays, **options)
        assert np.array_equal(ours.A, plain.A) and np.array_equal(ours._test.A, plain._test.A)


def test_files_that_are_not_read_are_named(tmp_path, caplog):
    (write(tmp_path) / "more.csv").write_text("a,y\n1,0\n")
    data = get_data(tmp_path)
    assert np.array_equal(data.A, ROWS[TRAINING])
    assert "t10k-images-idx3-ubyte (test data" in data.account.in_words and "more.csv" in data.account.in_words
    get_problem("softmax", data=tmp_path, held_out=tmp_path / "train-*")
    assert "has no test files" in caplog.text and "all 60 held-out samples are also training samples" in caplog.text


def test_a_problem_makes_one_copy_in_floats(tmp_path):
    images = _rng.integers(256, size=(3000, 20, 20), dtype=np.uint8)
    write(tmp_path, images=images, labels=images[:, 0, 0] % 4)
    get_problem("softmax", data=write(tmp_path / "small"))  # it imports what is needed
    tracemalloc.start()
    problem = get_problem("softmax", data=tmp_path, held_out=tmp_path, shards="pathological")
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1.5 * problem.A.nbytes


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (None, "no file with its labels"),
        (as_idx(LABELS[:60])[:-1], "has 67 bytes, but its header promises 68"),
        (as_idx(LABELS[:59]), "for each of the 60 images"),
        (b"<html>404</html>", "does not begin as an IDX file"),
        (b"\0\0\x08\x03\0", "does not begin as an IDX file"),
    ],
)
def test_a_damaged_file_is_named(tmp_path, content, said):
    file = write(tmp_path) / "train-labels-idx1-ubyte"
    file.unlink() if content is None else file.write_bytes(content)
    with pytest.raises(UsageError, match=said):
        get_data(tmp_path)


def test_one_of_several_data_sets_must_be_chosen(tmp_path):
    emnist(tmp_path)
    with pytest.raises(UsageError, match=r"emnist-digits and emnist-letters; .*emnist-letters-\*"):
        get_data(tmp_path)


# --- the splits ---

SORTED = np.repeat(np.arange(10), 600)


@pytest.mark.parametrize("pieces", [None, 3])
def test_each_client_gets_whole_pieces_of_one_label(pieces):
    parts = shard(SORTED, 100, "pathological", pieces=pieces)
    counts = np.array([np.bincount(SORTED[part], minlength=10) for part in parts])
    assert sorted(np.concatenate(parts)) == list(range(6000)) and set(counts.sum(axis=1)) == {60}
    assert not (counts % (60 // (pieces or 2))).any()
    assert np.median(np.count_nonzero(counts, axis=1)) == (pieces or 2)


def test_the_similarity_leads_from_sorted_to_iid_data():
    for similarity, same in ((0, "label"), (1, "homogeneous")):
        assert np.array_equal(shard(SORTED, 100, "similarity", similarity=similarity), shard(SORTED, 100, same))
    parts = shard(SORTED, 100, "similarity", similarity=0.1)
    assert sorted(np.concatenate(parts)) == list(range(6000)) and set(map(len, parts)) == {60}
    assert np.all(np.diff(SORTED[np.concatenate([part[6:] for part in parts])]) >= 0)
    assert np.mean([len(set(SORTED[part[:6]])) for part in parts]) > 4


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("similarity=10", "a share from 0 to 1"),
        ("similarity=much%", "a share from 0 to 1"),
        ("shards=similarity", "as similarity=10%"),
        ("pieces=0", "at least 1"),
        ("pieces=2, similarity=0", "different splits"),
        ("pieces=200", "need 2000 samples"),
    ],
)
def test_a_bad_split_is_refused(options, said):
    with pytest.raises(UsageError, match=said):
        get_problem(f"softmax({options})")


def test_an_experiment_varies_the_options_of_a_split():
    e = vr.Experiment("gd", "softmax(similarity=10%)")
    assert (e.problem.shards, e.replace(similarity=0.5).problem.similarity) == ("similarity", 0.5)
    assert np.array_equal(get_problem(**e.problem.describe()).y, e.problem.y)
    assert "2 for each" in e.replace(shards="pathological").problem.data_read
    with pytest.raises(vr.UsageError, match="pieces of softmax needs shards=pathological"):
        vr.Experiment("gd", "softmax(shards=label, pieces=3)")


def test_a_plain_run_and_a_comparison_refuse_an_idle_option():
    with pytest.raises(vr.UsageError, match="alpha of logistic needs shards=dirichlet"):
        vr.simulate("gd(lr=0.1)", "logistic(shards=iid, alpha=0.1)", steps=1, measures="loss")
    with pytest.raises(vr.UsageError, match="similarity of logistic needs shards=similarity"):
        vr.compare("gd", problem="logistic(shards=pathological, similarity=10%)")


def test_pixels_that_are_divided_in_only_one_set_get_a_warning(tmp_path, caplog):
    get_problem("softmax", data=write(tmp_path), held_out=(ROWS[TEST], LABELS[TEST]))
    assert not caplog.text
    get_problem("softmax", data=tmp_path, held_out=(IMAGES[TEST], LABELS[TEST]))
    assert re.search(r"inputs are about 2\d\d times larger", caplog.text)
    get_problem("softmax", data=(IMAGES[TRAINING], LABELS[TRAINING]), held_out=tmp_path)
    assert re.search(r"inputs are about 2\d\d times smaller", caplog.text)


# --- PyTorch ---


@pytest.mark.slow
def test_a_pytorch_problem_names_an_idle_option_and_undivided_pixels(tmp_path, caplog):
    torch = pytest.importorskip("torch")
    task = torch.nn.Linear(12, 4), torch.nn.CrossEntropyLoss(), write(tmp_path)
    X, y = torch.tensor(ROWS[TEST]).float(), torch.tensor(LABELS[TEST]).long()
    with pytest.raises(vr.UsageError, match="alpha of torch_problem needs shards=dirichlet"):
        vr.torch_problem(*task, held_out=(X, y), shards="iid", alpha=0.1)
    assert not caplog.text
    with warnings.catch_warnings(action="error", category=UserWarning):
        vr.torch_problem(*task, held_out=(255 * X, y), similarity="10%")
    assert re.search(r"inputs are about 2\d\d times larger", caplog.text)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["flat", "convolution", "float64"])
def test_a_pytorch_model_trains_on_the_files_as_on_their_tensors(tmp_path, kind):
    torch = pytest.importorskip("torch")
    nn, shape = torch.nn, (1, 4, 3) if kind == "convolution" else (12,)
    module = nn.Sequential(nn.Conv2d(1, 4, (4, 3)), nn.Flatten()) if kind == "convolution" else nn.Linear(12, 4)
    module = module.double() if kind == "float64" else module
    X, y = torch.tensor(IMAGES).view(-1, *shape) / 255, torch.tensor(LABELS).long()
    clients = [(X[rows], y[rows]) for rows in shard(LABELS[TRAINING], 6, "pathological")]
    loss, split = nn.CrossEntropyLoss(), {"n": 6, "shards": "pathological"}
    problems = [
        vr.torch_problem(module, loss, clients, batch=4, held_out=(X[TEST], y[TEST])),
        vr.torch_problem(module, loss, write(tmp_path), batch=4, held_out=tmp_path, **split),
        vr.torch_problem(module, loss, (X[TRAINING], y[TRAINING]), batch=4, held_out=str(tmp_path), **split),
    ]
    measures = ["loss", "held_out_loss", "held_out_accuracy"]
    plain, *others = (vr.simulate("local_sgd(H=2, lr=0.5)", one, steps=4, measures=measures) for one in problems)
    for runs in others:
        assert all(np.array_equal(runs.values[name], plain.values[name]) for name in measures)
    assert problems[1].clients[0].columns[0].dtype is torch.uint8 and problems[1].model.passes.stacks
    with pytest.raises(UsageError, match="leave them out beside a list of clients"):
        vr.torch_problem(module, loss, clients, **split)
    with pytest.raises(UsageError, match="no folder of IDX files"):
        vr.torch_problem(module, loss, tmp_path / "missing")
