"""ADA-LUPA: the checks of its periods notice a broken formula."""

from verify_rates.theory.papers import lupa as lupa_schedule


def test_checks_notice_a_broken_formula(monkeypatch):
    assert lupa_schedule.conditions(12).lower == 0 and lupa_schedule.slope(5469, 10, 91, 1.0927).lower == 0
    for name, wrong in (("EXACT", "2*(T-R*H)/(H*R*(R+1))"), ("SQUARES", "T**2/R"), ("LARGEST", "T/R")):
        with monkeypatch.context() as patch:
            patch.setattr(lupa_schedule, name, wrong)
            assert lupa_schedule.conditions(12).lower > 0
    monkeypatch.setattr(lupa_schedule, "ALPHA", lupa_schedule.EXACT)
    repaired = lupa_schedule.released(5469, 10, 91, 0)
    assert repaired.lower == repaired.bound and lupa_schedule.slope(5469, 10, 91, 1.0927).lower > 0
