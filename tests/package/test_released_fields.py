"""The fields that are new in the releases from 3.0.0 on are still written, and those that are read still open."""

import gzip
import json
import runpy
from pathlib import Path

import pytest

import verify_rates as vr

FOLDER = Path(__file__).parents[1] / "data" / "released"
NEW = {
    "3.0.0": {"fragments", "outlook", "torchft", "splits", "last_loss_std", "loss_at_target", "uploads", "lost"},
    "3.1.0": {"batch", "client_momentum", "nesterov", "weight_decay", "clip", "penalty", "keeps_ddp", "rows"},
}


def stored(release):
    return json.loads(gzip.decompress((FOLDER / release / "fields.json.gz").read_bytes()))


def fields_in(data, path=()):
    """Yield the path of every field, without the places in lists."""
    if isinstance(data, dict):
        for name, value in data.items():
            yield (*path, name)
            yield from fields_in(value, (*path, name))
    elif isinstance(data, list | tuple):
        for value in data:
            yield from fields_in(value, path)


@pytest.mark.slow
@pytest.mark.parametrize("release", NEW)
def test_the_same_questions_still_get_every_stored_field(release):
    before = set(fields_in(stored(release)))
    assert {path[-1] for path in before} >= NEW[release]
    assert before <= set(fields_in(runpy.run_path(str(FOLDER / release / "write.py.txt"))["answers"]()))


@pytest.mark.slow
def test_a_problem_with_several_splits_is_made_again():
    assert vr.get_problem(**stored("3.0.0")["problem"]).describe()["splits"] == 3
