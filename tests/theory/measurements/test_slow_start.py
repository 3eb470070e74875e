"""An iperf3 run that ends in TCP's slow start does not show the bandwidth."""

import pytest

import verify_rates as vr


@pytest.mark.parametrize(
    ("rates", "is_doubted"),
    [
        ([2.5, 0, 1.43, 0, 1.86, 0, 2.58, 0, 7.45, 0], True),  # on 100 Mbit/s with a latency of 1 s
        ([41.9, 90.1, 101, 101, 99.2, 104, 100, 100, 102, 91.3], False),  # with 75 ms
        ([30, 0] * 5, False),
        ([0, 30] * 5, False),
        ([5, 50], False),
    ],
)
def test_a_rate_that_still_rises_gets_a_doubt(tmp_path, rates, is_doubted):
    rows = [f"[  5]  {t}.00-{t + 1}.00  sec  1 MBytes  {rate} Mbits/sec" for t, rate in enumerate(rates)]
    (tmp_path / "iperf3.txt").write_text("\n".join(rows))
    assert ("slow start" in " ".join(vr.fit(tmp_path / "iperf3.txt").doubts)) == is_doubted
