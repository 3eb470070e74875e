"""``compare`` reads a measured network as ``timeline`` does."""

import json

import pytest
from click.testing import CliRunner

from verify_rates.cli import main

COMPARE = ["compare", "gd", "--problem", "logistic(lam=0.02, batch=16)", "--engine", "numpy", "--accumulate", "1"]
HEADER = "from,to,latency_s,bandwidth_bit_per_s\n"
# Large messages get ten times the bandwidth of small ones.
BENT = {
    size: 1e-4 + 8 * min(size, 2e6) / 1e9 + 8 * max(size - 2e6, 0) / 1e10 for size in (1000 << k for k in range(21))
}
# The first 8 MB pass quickly, so the fitted line has the latency 0.
SHAPED = {size: 2e-3 + min(size, 8e6) / 5e8 + max(size - 8e6, 0) / 2.5e7 for size in (4096 << k for k in range(17))}


def answer(*words):
    done = CliRunner().invoke(main, [*words, "--json"])
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)


def seconds(*network):
    return answer(*COMPARE, "--size", "1MB", *network)["studies"][0]["points"][0]["tuned"]


@pytest.mark.parametrize("command", [COMPARE, ["timeline", "gd", "--compute", "1s", "--size", "1MB"]])
def test_two_files_of_the_same_quantity_are_refused(tmp_path, command):
    far, near = tmp_path / "far.csv", tmp_path / "near.csv"
    far.write_text(HEADER + "north,south,0.2,1e8\n")
    near.write_text(HEADER + "north,east,0.001,1e10\n")
    done = CliRunner().invoke(main, [*command, "--network", str(far), "--network", str(near)])
    assert done.exit_code == 2
    assert f"{far} and {near} both say the latency" in done.output


@pytest.mark.exhaustive(in_ci=["shaped"])
@pytest.mark.parametrize("rows", [BENT, SHAPED], ids=["bent", "shaped"])
def test_a_step_takes_the_time_of_the_measured_rows(tmp_path, rows):
    file = tmp_path / "link.csv"
    file.write_text("bytes,seconds\n" + "".join(f"{size},{time}\n" for size, time in rows.items()))
    steps = round(seconds("--compute", "1s", "--latency", "1us", "--bandwidth", "100Tbit/s"))
    for link in (["--network", str(file)], ["--latency", f"fit:{file}", "--bandwidth", f"fit:{file}"]):
        network = [*link, "--compute", "1us"]
        pace = answer("timeline", "gd", "--size", "1MB", *network)["seconds_per_step"]
        assert seconds(*network) == pytest.approx(steps * pace)
