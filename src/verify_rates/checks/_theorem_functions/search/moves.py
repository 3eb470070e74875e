"""Draw cases, move them, and make them simpler."""

import math
from collections.abc import Iterator
from itertools import combinations_with_replacement
from random import Random

from verify_rates.checks._theorem_functions.execution.cases import (
    CAPPED_COUNT,
    COUNT,
    FAR,
    NONNEGATIVE,
    SIGNED,
    Case,
    Choices,
    Key,
    Range,
    list_patterns,
)
from verify_rates.checks._theorem_functions.execution.trial import Statement

DIMENSIONS = ("d", "dim")  # they mostly stay small, since more costs time and seldom helps
LARGEST_SIZE = 1023  # in a climb; an n-by-n array in the user's code is work that nothing counts

Move = dict[Key, float]  # the logarithm of a factor for each coordinate


def list_sizes(choices: Choices) -> list[str]:
    """Return the integers such as n and T, without the dimension."""
    counts = [name for name, choice in choices.items() if choice.range in (COUNT, CAPPED_COUNT) and () in choice.values]
    return [name for name in counts if name not in DIMENSIONS]


def list_parameters(choices: Choices) -> list[str]:
    """Return the choices whose powers a bound may have: all but vectors, the parts of functions, and single delays."""
    numbers = {name: one for name, one in choices.items() if "." not in name and one.range != SIGNED}
    return [name for name, one in numbers.items() if () in one.values or one.range.high <= 1]


def list_vectors(choices: Choices) -> list[str]:
    return [name for name, choice in choices.items() if choice.range == SIGNED and "." not in name]


def list_smallest_sizes(choices: Choices) -> Iterator[Case]:
    """Yield all sizes up to 2 above their lower limits, in the order of their sum."""
    names = [*list_sizes(choices), *(name for name in DIMENSIONS if name in choices and choices[name].range.is_whole)]
    for total in range(2 * len(names) + 1):
        for raised in combinations_with_replacement(names, total):
            if all(raised.count(name) <= 2 for name in raised):
                yield {(name, ()): raised.count(name) for name in names}


def draw_value(values: Range, rng: Random) -> float:
    if rng.random() < 0.5 or (values.is_whole and values.high < FAR):
        return rng.choice(values.round_values)
    if values.is_whole:
        return min(LARGEST_SIZE, values.clip(2 ** abs(rng.gauss(0, 2.5))))
    sign = rng.choice((-1, 1)) if values.low < 0 else 1
    return values.scale(sign * 0.5, 10 ** rng.gauss(0, rng.choice((0.5, 1, 1, 3, 6))))


def draw_case(choices: Choices, rng: Random) -> Case:
    """Leave many coordinates at their defaults, and let some workers or steps differ from the rest."""
    case: Case = {}
    density = rng.choice((0.2, 0.5, 0.9))
    for name, choice in choices.items():
        chance = 0.6 if choice.range.is_whole or choice.range == SIGNED else density
        if choice.range == COUNT and name not in DIMENSIONS and rng.random() < 0.4:
            case[name, ()] = 1
        elif rng.random() < (chance / 3 if name in DIMENSIONS else chance):
            case[name, ()] = draw_value(choice.range, rng)
        if () not in choice.values and rng.random() < (0.8 if name.endswith(".centre") else 0.45):
            pattern = rng.choice((("odd",), ("odd",), ("third",), (1,), ("any", 1)))
            case[name, pattern] = draw_value(choice.range, rng)
    return case


def draw_one_source(choices: Choices, rng: Random) -> Case:
    """Draw a case whose error comes from noise, a vector or unequal functions alone.  It tests one term of a bound."""
    case: Case = {(name, ()): 1 for name, one in choices.items() if one.range == NONNEGATIVE and "." not in name}
    sources = [name for name, choice in choices.items() if choice.range == SIGNED]
    if not sources or rng.random() < 0.4:
        return switch_noise(case, choices, on=True)
    source = rng.choice(sources)
    others = {key: value for key, value in draw_case(choices, rng).items() if "." in key[0] and key[0] not in sources}
    return switch_noise(others, choices, on=False) | {(source, ("odd",) if "." in source else ()): 1}


def switch_noise(case: Case, choices: Choices, on: bool | None) -> Case:
    """Switch all noise on or off.  None leaves it as it is."""
    if on is None:
        return case
    quiet = {key: value for key, value in case.items() if not key[0].endswith(".on")}
    return quiet | {(name, ()): 1 for name in choices if on and name.endswith(".on")}


def confine(value: float, values: Range, reach: float) -> float:
    """Keep a coordinate between 1/reach and reach, unless it is 0."""
    if values.is_whole:
        return min(value, LARGEST_SIZE)
    return value and math.copysign(min(max(abs(value), 1 / reach), reach), value)


def moderate(case: Case, choices: Choices, statement: Statement, reach: float) -> Case:
    """Confine a case.  What the hidden constant may depend on goes to a round value near 1."""

    def move(name: str, value: float) -> float:
        if statement.ranges_over(name):
            return confine(value, choices[name].range, reach)
        return min(choices[name].range.round_values, key=lambda other: abs(other - value))

    return {key: move(key[0], value) for key, value in case.items()}


def draw_dimensions(choices: Choices, rng: Random) -> Case:
    """Return the dimensions that one climb keeps.  A few climbs leave them free."""
    extra = rng.choice((0, 0, 0, 0, 1, 1, None))
    names = [name for name in DIMENSIONS if name in choices and choices[name].range.is_whole]
    return {} if extra is None else {(name, ()): extra for name in names}


def apply_move(case: Case, move: Move, choices: Choices) -> Case:
    factors = {key: math.exp(max(-50, min(50, step))) for key, step in move.items() if key in case}
    return case | {key: choices[key[0]].range.scale(case[key], factor) for key, factor in factors.items()}


def mutate(case: Case, choices: Choices, rng: Random) -> tuple[Case, Move]:
    """Change a few coordinates.  The move is returned too, so that a good one can be repeated."""
    case, move = dict(case), Move()
    length = rng.gauss(0, rng.choice((0.15, 0.7, 1.5, 3)))
    weights = [0.3 if name in DIMENSIONS else 0.7 if "." in name else 1 for name in choices]
    count = rng.choice((1, 1, 2, 2, 3, 1 + len(choices) // 8, 1 + len(choices) // 4))
    for name in rng.choices(list(choices), weights, k=count):
        values, dice = choices[name].range, rng.random()
        index, value = rng.choice(list(choices[name].values.items()))
        step = length * rng.choice((1, -1, 1, -1, 0.5, -0.5, 2, -2))  # simple ratios keep products such as eta*T
        if dice < 0.2 and index and value:  # scale all entries together
            case.setdefault((name, ()), values.round_values[0])
            move |= {key: step for key in case if key[0] == name}
            continue

        patterns = list_patterns(index)
        depth = rng.randrange(len(patterns))
        for special in patterns[:depth]:  # these would hide the change
            case.pop((name, special), None)
            move.pop((name, special), None)
        key = (name, patterns[depth])
        if dice > 0.7 or (value == 0 and not values.is_whole):
            case[key] = draw_value(values, rng)
        elif values.is_whole and abs(step) * (value + 1) < 1:
            case[key] = values.clip(value + rng.choice((-1, 1)))
        elif dice > 0.63:
            case[key] = -value if values.low < 0 else value
        else:
            case[key], move[key] = value, step
    return apply_move(case, move, choices), move


def exaggerate(case: Case, choices: Choices, rng: Random) -> Case:
    """Make a case longer and more extreme, and let what is special to one step recur."""
    power = rng.choice((1, 2, 3))
    changed: Case = {}
    for (name, index), value in case.items():
        if len(index) == 1 and isinstance(index[0], int) and rng.random() < 0.5:
            index = ("odd",) if index[0] % 2 else ("third",)
        values = choices[name].range
        is_moved = value and not values.is_whole and rng.random() < 0.7
        changed[name, index] = values.scale(value, abs(value) ** power) if is_moved else value
    for name in list_sizes(choices):
        changed[name, ()] = changed.get((name, ()), 0) + rng.choice((0, 0, 2, 6))
    return changed


def list_leaps(choices: Choices) -> Iterator[tuple[Key, float]]:
    """Yield a large factor each way for every number, and for every second entry of a sequence."""
    for name, choice in choices.items():
        if "." not in name and not choice.range.is_whole:
            for factor in (1e-5, 100):
                if any("odd" in pattern for index in choice.values for pattern in list_patterns(index)):
                    yield (name, ("odd",)), factor
                yield (name, ()), factor


def draw_medium_case(choices: Choices, rng: Random) -> Case:
    """Draw a case with up to a dozen workers and steps, a regular structure, and numbers of different scales."""
    case: Case = {}
    for name, choice in choices.items():
        values = choice.range
        if values == CAPPED_COUNT:  # its two ends are the usual worst cases
            case[name, ()] = rng.choice((0, FAR))
        elif values == SIGNED:
            patterns = [()] if () in choice.values else [(), ("early",), ("early",), ("odd",), ("third",)]
            case[name, rng.choice(patterns)] = rng.choice((0, 1, 1, -1))
        elif values.is_whole or "." in name:
            case[name, ()] = draw_value(values, rng) if rng.random() < 0.4 else values.round_values[0]
        elif rng.random() < 0.6:
            case[name, ()] = values.scale(0.5, 10 ** rng.uniform(-2.5, 2.5))
    return case | {(name, ()): rng.choice((1, 2, 6, 10)) for name in list_sizes(choices)}


def list_simpler(value: float, values: Range) -> list[float]:
    """Return values that are easier to check by hand, the easiest first."""
    if values.is_whole:
        smaller = {0, 1, 2, 3, 5, 9, value // 4, value // 2, value * 3 // 4, value - 1}
        return sorted(other for other in smaller if 0 <= other < value)
    power = round(math.log10(abs(value) or 1))
    powers = (int(power / 2), power - (power > 0) + (power < 0), power)
    tens = [math.copysign(10.0**exponent, value) for exponent in powers]
    rounded = [float(f"{value:.{digits}g}") for digits in (1, 2, 3, 5)]
    ladder = list(dict.fromkeys([*values.round_values, *tens, *rounded, value]))
    return [other for other in ladder[: ladder.index(value)] if values.low <= other <= values.high]
