"""Folders of IDX files in their usual places, with their usual faults."""

import gzip

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._support import limits
from verify_rates.problems._data import datasets
from verify_rates.problems._data.datasets import get_data

PIXELS, LABELS = np.random.default_rng(0).integers(256, size=(40, 5, 5)), np.arange(40) % 4


def write(folder, pixels=PIXELS, labels=LABELS, pack=bytes):
    folder.mkdir(parents=True, exist_ok=True)
    for kind, array in (("images", pixels), ("labels", labels)):
        content = bytes([0, 0, 8, array.ndim]) + np.array(array.shape, ">u4").tobytes() + array.astype("u1").tobytes()
        (folder / f"train-{kind}-idx{array.ndim}-ubyte").write_bytes(pack(content))
    return folder


@pytest.mark.parametrize("given", ["~/root", "~/root/MNIST", "~/root/MNIST/raw", "~/root/*/raw", "~/root/MNIST/raw/*"])
def test_each_folder_of_torchvision_gives_the_images(given, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    write(tmp_path / "root/MNIST/raw")
    (tmp_path / "root/cifar-10-batches-py").mkdir()
    for folder in ("root", "root/MNIST"):
        (tmp_path / folder / "notes.txt").write_text("downloaded in May 2024\n")
        (tmp_path / folder / "cifar-10-python.tar.gz").write_bytes(gzip.compress(b"other data"))
    data = get_data(given)
    assert np.array_equal(data.A, PIXELS.reshape(40, -1) / 255) and np.array_equal(data.y, LABELS)
    assert ("the subfolder cifar-10-batches-py" in data.account.left_out) == (given == "~/root")


def test_a_table_under_the_home_folder_keeps_its_options(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "visits.csv").write_text("outcome,age\n1,30\n0,41\n1,25\n")
    assert get_data("~/visits.csv(label=outcome)").y.tolist() == [1, 0, 1]


@pytest.mark.parametrize(("name", "text"), [("train.csv", "a,y\n1.5,0\n2.5,1\n"), ("a1a.txt", "0 1:1.5\n1 1:2.5\n")])
def test_a_table_beside_the_images_is_still_the_data(name, text, tmp_path):
    write(tmp_path / "MNIST/raw")
    (tmp_path / name).write_text(text)
    assert get_data(tmp_path).y.tolist() == [0, 1]


def test_two_sets_under_one_root_are_named(tmp_path):
    write(tmp_path / "MNIST/raw"), write(tmp_path / "KMNIST/raw")
    with pytest.raises(vr.UsageError, match=r"KMNIST/raw and .*/MNIST/raw; give one"):
        get_data(tmp_path)


def test_each_file_may_lie_in_a_folder_of_its_own(tmp_path):
    for file in list(write(tmp_path / "packed").iterdir()):
        (tmp_path / file.name).mkdir()
        file.rename(tmp_path / file.name / file.name)
    assert np.array_equal(get_data(tmp_path).y, LABELS)


def test_one_hot_labels_are_classes(tmp_path):
    assert np.array_equal(get_data(write(tmp_path, labels=np.eye(4)[LABELS])).y, LABELS)


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_images_beyond_the_memory_get_one_sentence(pack, tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "_ALWAYS_FITS", 0)
    monkeypatch.setattr(limits, "memory", lambda: 10_000)
    with pytest.raises(vr.UsageError, match=r"images-idx3-ubyte needs about .* fewer samples"):
        get_data(write(tmp_path, pixels=np.zeros((40, 30, 30)), pack=pack))


def test_a_failed_allocation_gets_one_sentence(tmp_path, monkeypatch):
    monkeypatch.setattr(datasets.Dataset, "in_floats", lambda *_: np.empty(2**55))
    with pytest.raises(vr.UsageError, match="data do not fit into the memory"):
        vr.get_problem("softmax", data=str(write(tmp_path)), n=2)


@pytest.mark.slow
def test_a_label_beyond_the_outputs_of_a_flat_module_is_named(tmp_path):
    nn = pytest.importorskip("torch.nn")
    folder = write(tmp_path, labels=LABELS + 1)
    with pytest.raises(vr.UsageError, match="the label 4, but the module has only 4 outputs"):
        vr.torch_problem(nn.Linear(25, 4), nn.CrossEntropyLoss(), folder, n=1, batch=40)
    with pytest.raises(vr.UsageError, match=r"the loss, .* ZeroDivisionError"):
        vr.torch_problem(nn.Linear(25, 5), lambda scores, labels: 1 / 0, folder, n=1)
