"""Every rule of the catalogue is typeset, with the oldest admitted converter too."""

import re

import pytest
from shipped import shipped, splitting

from verify_rates._pages import mathml
from verify_rates._pages.methods import rule_of


@pytest.mark.slow
@pytest.mark.parametrize("method", [*shipped().values(), *splitting().values()], ids=lambda method: method.name)
def test_no_command_is_left_as_text(method):
    rule = rule_of(method)
    rows = rule.rows if rule else []
    typeset = mathml.aligned(rows) + "".join(map(mathml.sentence, rule.meanings if rule else []))
    assert re.findall(r"\\[a-zA-Z]+", typeset) == []
    assert not any("'''" in row for row in rows)


def test_a_floor_has_its_brackets():
    assert "\N{LEFT FLOOR}" in mathml.inline(r"\bigl\lfloor \tfrac{t}{H} \bigr\rfloor")
    assert "\\" not in mathml.inline(r"\min\bigl\{a, b\bigr\}")
