"""Other systems, unusable folders, closed pipes and compressed files."""

import bz2
import gzip
import lzma
import os
import pwd
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from waiting import HUNG

import verify_rates as vr
from verify_rates.problems._data.datasets import get_data
from verify_rates.solvers._kernels import cache_keys

ROOT = Path(__file__).parents[2]
LIBSVM = b"1 1:2 2:1\n-1 2:-1\n"


def output(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=HUNG, **options)


@pytest.mark.slow
def test_the_package_imports_in_the_checkout_without_an_editable_install():
    done = output(
        sys.executable, "-S", "-c", "import verify_rates.theory.claims", cwd=ROOT / "src"
    )  # -S: no site-packages
    assert done.returncode == 0, done.stderr


def test_versions_that_break_are_excluded():
    listed = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    allowed = {r.name: r.specifier for r in map(Requirement, listed)}
    assert "1.13.3" not in allowed["sympy"] and "2.0.2" not in allowed["numpy"]


@pytest.mark.slow
def test_a_system_without_processor_affinity(monkeypatch):
    monkeypatch.delattr(os, "sched_getaffinity", raising=False)
    assert vr.simulate("gd", "quadratic", {"gamma": 0.1}, steps=2, engine="numba").steps[-1] == 2


@pytest.mark.slow
def test_an_unusable_cache_is_replaced_by_a_private_folder_until_the_end(tmp_path):
    (tmp_path / "file").touch()
    code = "from verify_rates.solvers._kernels.cache_keys import root; print(root(), oct(root().stat().st_mode))"
    done = output(sys.executable, "-c", code, env={"VERIFY_RATES_CACHE": str(tmp_path / "file" / "cache")})
    folder, mode = done.stdout.split()
    assert done.stderr.count("without a cache") == 1 and mode.endswith("700") and not Path(folder).exists()


def test_no_home_folder(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(os, "environ", {"VERIFY_RATES_CACHE": str(tmp_path)})
    monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)
    assert cache_keys.root() == tmp_path
    monkeypatch.setattr(os, "environ", {})
    assert cache_keys.root().is_dir() and "no home folder" in caplog.text


def test_a_relative_xdg_folder_is_ignored(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "environ", {"HOME": str(tmp_path), "XDG_CACHE_HOME": "relative"})
    assert cache_keys.root() == tmp_path / ".cache" / "verify-rates"


@pytest.mark.slow
@pytest.mark.parametrize("more", [[], ["--json"]])
def test_a_closed_pipe_ends_quietly(more):
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-m", "verify_rates.cli", "list", "operations", *more]
    done = subprocess.run(command, stdout=writer, stderr=subprocess.PIPE, timeout=HUNG)
    os.close(writer)
    assert (done.returncode, done.stderr) == (141, b"")


SMALL_PLAN = "plan --latency 1s --bandwidth 1Gbit/s --size 1MB --compute 1s --mu 0.5 --over H=1 --over tau=0"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "command",
    [
        "rate gd gamma=0.5 --mu 0.1 --sigma2 1 --workers 2 --certificate proof.json --latex theorem.tex",
        pytest.param(
            "worst-case gd gamma=1 --steps 2 --certificate proof.json --instance at.json", marks=pytest.mark.slow
        ),
        pytest.param(f"{SMALL_PLAN} --plot plan.png", marks=pytest.mark.slow),
        pytest.param("check rates.1 --jobs 1 --json report.json --junit report.xml", marks=pytest.mark.slow),
    ],
)
def test_files_are_written_although_nobody_reads_the_answer(command, tmp_path):
    reader, writer = os.pipe()
    os.close(reader)
    words = command.split()
    program = [sys.executable, "-m", "verify_rates.cli"]
    done = subprocess.run([*program, *words], stdout=writer, stderr=writer, cwd=tmp_path, timeout=HUNG)
    os.close(writer)
    assert done.returncode == 141
    assert all((tmp_path / word).stat().st_size for word in words if word.endswith((".json", ".tex", ".xml", ".png")))


@pytest.mark.slow
@pytest.mark.parametrize("pack", [gzip.compress, bz2.compress, lzma.compress])
def test_compressed_data_are_read_and_damage_is_named(tmp_path, pack):
    file = tmp_path / "data"
    file.write_bytes(pack(LIBSVM))
    assert get_data(file).A.tolist() == [[2, 1], [0, -1]]
    for size in range(6, len(pack(LIBSVM))):
        file.write_bytes(pack(LIBSVM)[:size])
        with pytest.raises(vr.UsageError, match="cannot read the file"):
            get_data(file)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\r\n", "\r"])
def test_data_as_editors_save_them(tmp_path, encoding, newline):
    (tmp_path / "data").write_text(LIBSVM.decode(), encoding=encoding, newline=newline)
    assert get_data(tmp_path / "data").A.tolist() == [[2, 1], [0, -1]]


@pytest.mark.parametrize(
    ("code", "says", "fails"), [(0, "as expected", 0), (4, "inconclusive", 0), (1, "not as", 1), (3, "not finish", 1)]
)
def test_make_verify_ends_with_a_sentence(tmp_path, code, says, fails):
    (tmp_path / "verify-rates").write_text(f"#!/bin/sh\nexit {code}\n")
    (tmp_path / "verify-rates").chmod(0o755)
    done = output("make", "-s", "-o", ".venv/.installed", "verify", f"BIN={tmp_path}", cwd=ROOT)
    assert says in done.stdout and bool(done.returncode) == fails


@pytest.mark.slow
def test_make_install_brings_pytest(tmp_path):
    assert "--editable . pytest" in output("make", "-n", "install", f"VENV={tmp_path}", cwd=ROOT).stdout
