"""How `make test-seconds` chooses the cases of `make test` and of CI."""

import case_seconds
import choosing
import numpy as np
from choosing import Case, Tier, chosen


def case(seconds, lines, slow=False, **fixtures):
    return Case(seconds, np.array(lines), fixtures, slow)


def test_the_budget_goes_to_new_lines():
    cases = {"f::a": case(1, range(100)), "f::again": case(1, range(90)), "f::new": case(1, range(100, 150))}
    cases |= {"f::cheap": case(0.01, [0]), "f::needed": case(5, [0])}
    assert cases.keys() - chosen(cases, Tier(7.5, 0.1, "needed")) == {"f::again"}


def test_a_fixture_is_paid_for_once():
    cases = {"f::a": case(0.01, [0], shared=3), "f::b": case(0.01, [0], shared=3)}
    assert chosen(cases, Tier(2, 0.1, "none")) == set()
    assert chosen(cases, Tier(4, 0.1, "none")) == cases.keys()


def test_the_stored_marks_never_make_a_slow_case_quick(tmp_path):
    cases = {"f::t[quick]": case(1, [0]), "f::t[a[0]]": case(1, [1], slow=True), "f::dear": case(10**5, [2])}
    file = tmp_path / "seconds.json"
    case_seconds.store(choosing.marks(cases), file)
    assert case_seconds.stored(file) == {"f::t[a[0]]": ("slow", 1), "f::dear": ("exhaustive", 10**5)}
