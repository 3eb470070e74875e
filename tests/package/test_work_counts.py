"""No small job does much more work than its record says."""

import json
import subprocess
import sys

import pytest
import work_counts

MOST_GROWTH = 1.25  # another processor may need some more iterations of a solver
LEAST_CALLS = 0.5  # of the recorded ones; a record far above the counts would hide the next slowdown
ADVICE = "If this is intended, run python tests/package/work_counts.py --write, and give the reason in the commit."


def changes(record, counts):
    return [
        f"{job}: {kind} went from {record[job].get(kind, 0)} to {count}"
        for job in counts
        for kind, count in ({"calls": 0} | counts[job]).items()
        if count > MOST_GROWTH * record[job].get(kind, 0)
        or (kind == "calls" and count < LEAST_CALLS * record[job][kind])
    ]


@pytest.mark.slow
def test_the_work_of_small_jobs_is_as_recorded():
    counts = json.loads(subprocess.check_output([sys.executable, work_counts.__file__]))
    record = json.loads(work_counts.RECORD.read_text(encoding="utf-8"))
    assert counts.keys() == record.keys(), ADVICE
    assert changes(record, counts) == [], ADVICE


@pytest.mark.parametrize(
    ("counts", "fails"),
    [({"calls": 120}, False), ({"calls": 130}, True), ({}, True), ({"calls": 100, "compilations": 1}, True)],
)
def test_more_work_a_new_kind_of_work_and_a_blind_count_fail(counts, fails):
    assert bool(changes({"job": {"calls": 100}}, {"job": counts})) == fails
