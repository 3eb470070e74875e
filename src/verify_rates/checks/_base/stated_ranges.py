"""The range that a claim states for one parameter, whatever the others are."""

from verify_rates.checks._base.arithmetic import comparisons, formula, is_number, names_in, truth_of
from verify_rates.theory.claims import Claim, Point

FAR = 1e30  # a range that includes this value, or its inverse, has no end there


def excludes(claim: Claim, name: str, value: float) -> bool:
    """Whether the domain, a definition or a condition rules out this value at L = 1.

    >>> claim = Claim("a.1", "A bound.", "gd", measure="distance", bound="R2", lets={"kappa": "10"}, source="derived")
    >>> excludes(claim, "mu", 0.01), excludes(claim, "mu", 0.1)
    (True, False)
    """
    listed = list(filter(is_number, claim.domain.get(name, ())))
    if listed and not min(listed) <= value <= max(listed):
        return True
    own = {name: value}
    if name == "mu":
        own["kappa"] = 1 / value
    definitions = [f"{letter} == ({claim.lets[letter]})" for letter in own if letter in claim.lets]
    on_it = [text for text in comparisons([*claim.when, *definitions]) if names_in(text) & own.keys()]
    return any(truth_of(text, {"L": 1.0} | own) is False for text in on_it)


def unit_of_curvature(claim: Claim, point: Point) -> float:
    """The L to which the searched ranges are relative: the claim's own number, or else that of the point."""
    definition = claim.lets.get("L", "L")
    return point.get("L", 1) if names_in(definition) else formula(definition)({})
