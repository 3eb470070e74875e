"""A theorem as papers print it, and the same as a bound after N steps.

    steps="T = O(L*F0/eps)"          the bound O(L*F0/T); see ``iteration_counts.py``
    exists={"gamma": "gamma <= 1/L"}   the condition, and a note that gamma is ours to choose
    "gamma": "Θ(1/sqrt(N))"          gamma = c_gamma/sqrt(N), for some c_gamma
    Õ(x)                             O(x*logs), where logs is a power of the logarithm of N and the letters of x
    "N large enough"                 no condition, but a note that a counterexample must survive a larger N

The bound, the definitions and the conditions are ordinary ones, and every counterexample meets them.  The notes are
the claim's :class:`Quantifiers`.  They say which further runs must fail before the claim is refuted.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from graphlib import CycleError, TopologicalSorter

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._notation.meanings import LETTERS
from verify_rates.theory._notation.paper_notation import NAME, OwnLetters, Quantifiers, Texts, with_our_keys

with later():
    from verify_rates.theory._notation.iteration_counts import (
        as_bound,
        is_a_multiple_of_steps,
        require_one_order,
        require_whole_logarithms,
    )

ACCURACY, LOGS = "accuracy", "logs"
NAMES_OF_THE_ACCURACY = ("epsilon", "eps")
LARGE, SMALL = "large", "small"
ORDER = re.compile(r"(?<!\w)(?:O|Õ|Otilde|Θ|Theta|Ω|Omega)\s*\(")
WITH_LOGS = re.compile(r"(?<!\w)(?:Õ|Otilde)\s*\(")
EXACT_ORDER = re.compile(r"(?<!\w)(?:Θ|Theta|Ω|Omega)\s*\(")
LIMIT = re.compile(r"\s*(?:for )?(\w+) (?:is )?(?:(large|small) enough|sufficiently (large|small))\s*")
COUNT = re.compile(r"(?:([^<>=]+?)(>=|==|=))?([^<>=]+)")
NEVER_ZERO = ("L", "L_max", "mu", "mu_min", "delta", "p", "gamma", "eta", ACCURACY)  # where a bound divides by them
LARGEST_COUNT_CONSTANT = 10_000


class Printed:
    """The formulas of a claim as they were typed, with the phrases set apart.

    ``further`` has all that the paper's letters may stand in, beyond the ``texts``.
    """

    def __init__(self, typed: Texts, steps: str, exists: object) -> None:
        self.typed = typed
        self.steps = steps
        self.count = parts_of_count(steps) if steps else None
        self.exists = conditions_by_name(exists)
        self.limits = dict(filter(None, map(limit_in, typed.when)))
        self.texts = typed._replace(when=tuple(text for text in typed.when if not limit_in(text)))
        conditions = (text for texts in self.exists.values() for text in texts)
        self.further = (*(self.count or ()), *self.exists, *conditions, *self.limits)

    def completed(self, own: OwnLetters, of_method: Collection[str]) -> dict[str, tuple[str, ...]]:
        """Make the translation of the ``texts`` that of the whole claim.  Returns ``exists`` in our letters."""
        exists = {name: tuple(map(own.in_ours, texts)) for name, texts in with_our_keys(self.exists, own).items()}
        limits = {_limited(name, own): direction for name, direction in self.limits.items()}
        count = self.count and (own.in_ours(self.count[0]), self.count[1], own.in_ours(self.count[2]))
        ordinary = Ordinary(own.ours, exists, limits, of_method, count)
        own.ours = ordinary.texts
        own.quantifiers = ordinary.quantifiers
        own.steps = self.steps
        own.typed = own.typed._replace(when=(*self._in_words(), *own.typed.when))
        return ordinary.exists

    def _in_words(self) -> list[str]:
        """What stands beside the conditions in a report."""
        count = [f"{self.count[0] or 'steps'} {self.count[1]} {self.count[2]}"] if self.count else []
        chosen = [f"for some {name}{' with ' * bool(texts)}{', '.join(texts)}" for name, texts in self.exists.items()]
        return [*count, *chosen, *(f"{name} is {direction} enough" for name, direction in self.limits.items())]


def _limited(name: str, own: OwnLetters) -> str:
    """Our letter that grows with the paper's."""
    ours = own.in_ours(name)
    if ours.isidentifier():
        return ours
    if "N" in NAME.findall(ours):
        return "N"
    raise UsageError(f"{name} stands for {ours}; say which parameter in it is large or small enough.")


def limit_in(condition: object) -> tuple[str, str] | None:
    """The letter and its direction, if the condition is a phrase.

    >>> limit_in("T large enough"), limit_in("gamma sufficiently small"), limit_in("N >= 1")
    (('T', 'large'), ('gamma', 'small'), None)
    """
    found = LIMIT.fullmatch(str(condition))
    return (found[1], found[2] or found[3]) if found else None


def has_marks(texts: Texts) -> bool:
    """Whether the formulas have something that only this file reads."""
    others = " ".join(map(str, (texts.bound, *texts.when)))
    has_order = WITH_LOGS.search(others) or EXACT_ORDER.search(others) or ORDER.search(str(list(texts.lets.values())))
    return bool(has_order) or any(map(limit_in, texts.when))


def conditions_by_name(exists: object) -> dict[str, tuple[str, ...]]:
    """The field ``exists`` with a tuple of conditions for each name."""
    advice = "exists gives the conditions on each value that the theorem chooses, as in {'gamma': 'gamma <= 1/L'}"
    if not isinstance(exists, Mapping):
        raise UsageError(f"{advice}.")
    by_name = {}
    for name, conditions in exists.items():
        texts = conditions if isinstance(conditions, (tuple, list)) else (conditions,)
        if not (isinstance(name, str) and NAME.fullmatch(name) and all(isinstance(text, str) for text in texts)):
            raise UsageError(f"{advice}, or '' for any value; {str(name)[:40]!r}: {str(conditions)[:40]!r} is neither.")
        by_name[name] = tuple(text for text in texts if text.strip())
    return by_name


def parts_of_count(steps: object) -> tuple[str, str, str]:
    """What is counted, the relation, and the count.

    >>> parts_of_count("T >= 4/eps"), parts_of_count("O(1/eps)")
    (('T', '>=', '4/eps'), ('', '=', 'O(1/eps)'))
    """
    found = COUNT.fullmatch(steps) if isinstance(steps, str) else None
    if not found:
        raise UsageError(f"steps is a text such as 'O(L*F0/eps)' or 'T >= 4*L*F0/eps', not {str(steps)[:60]!r}.")
    return (found[1] or "").strip(), ">=" if found[2] == ">=" else "=", found[3].strip()


def with_the_accuracy(count: str, letters: Mapping[str, str], taken: Collection[str]) -> dict[str, str]:
    """The paper's letters, with the one that stands for the accuracy of a count.  ``taken`` have other meanings."""
    names = NAME.findall(count)
    free = [name for name in NAMES_OF_THE_ACCURACY if name not in (*taken, *letters)]
    letters = {name: ACCURACY if meaning.strip() in free else meaning for name, meaning in letters.items()}
    if ACCURACY in (*names, *letters.values()):
        return letters
    used = [name for name in free if name in names]
    if not (used or free) or (not used and set(names) & set(NAMES_OF_THE_ACCURACY)):
        raise UsageError(f"eps has another meaning here; call the accuracy in steps {(free or [ACCURACY])[0]}.")
    return letters | {(used or free[::-1])[0]: ACCURACY}


def name_of_the_accuracy(letters: Mapping[str, str]) -> str:
    return next((name for name, meaning in letters.items() if meaning == ACCURACY), ACCURACY)


def size_of(names: Iterable[str]) -> str:
    """A number that is large if any of the letters is far from 1.  Logarithms hide its powers.

    >>> size_of(["mu", "n", "N", "rho"])
    '2 + mu + 1/mu + n + 1/(1 - rho)'
    """
    parts = ["2"]
    for name in sorted(set(names) - {"N", "t", "C", "pi", LOGS}):
        parts += ["1/(1 - rho)"] if name == "rho" else [name, f"1/{name}"] if name in NEVER_ZERO else [name]
    return " + ".join(parts)


def logs_of(size: str) -> str:
    """What Õ hides.  It is 1 for moderate sizes, so that it does not hide a wrong power there from a search."""
    return f"Max(1, log({size})/10)**4"


def behind(lets: Mapping[str, str], texts: Iterable[str]) -> set[str]:
    """The letters of the texts, and those of their definitions."""
    names = {name for text in texts for name in NAME.findall(text)}
    for name, text in reversed(list(lets.items())):
        if name in names:
            names.update(NAME.findall(text))
    return names


def in_order(lets: Mapping[str, str]) -> dict[str, str] | None:
    """The definitions with each after those that it reads; None if two read each other."""
    reads = {name: sorted((lets.keys() - {name}) & set(NAME.findall(text))) for name, text in lets.items()}
    try:
        return {name: lets[name] for name in TopologicalSorter(reads).static_order()}
    except CycleError:
        return None


class Ordinary:
    """Turns formulas in our letters into ordinary ``texts`` and their ``quantifiers``.

    >>> read = Ordinary(Texts("Õ(1/N)", {"gamma": "Θ(1/N)"}, ()), {}, {}, ["gamma"])
    >>> read.texts.bound, read.texts.lets
    ('O(logs*(1/N))', {'gamma': 'c_gamma*(1/N)', 'logs': 'Max(1, log(N + 2)/10)**4'})
    """

    def __init__(
        self,
        ours: Texts,
        exists: Mapping[str, tuple[str, ...]],
        limits: Mapping[str, str],
        of_method: Collection[str],
        count: tuple[str, str, str] | None = None,
    ) -> None:
        self.bound = ours.bound
        self.lets = dict(ours.lets)
        self.of_method = of_method
        self.exists = dict(exists)
        self.limits = dict(limits)
        self.implied: list[str] = []
        self.orders: list[str] = []
        self.when = [_as_plain_order(text) for text in ours.when]
        self._choose_what_is_small_enough(count[2] if count else "")
        self._require_choices()
        self._move_conditions()
        self._name_the_constants_of_definitions()
        if count:
            self._count(*count)
        self._write_out_logarithms()
        self._require_limits()

    @property
    def texts(self) -> Texts:
        """A limit such as ``gamma <= O(1/L)`` excludes no value that is chosen."""
        explicit = [text for texts in self.exists.values() for text in texts if not ORDER.search(text)]
        return Texts(self.bound, self.lets, tuple(dict.fromkeys([*self.when, *explicit])))

    @property
    def quantifiers(self) -> Quantifiers:
        return Quantifiers(self.limits, tuple(self.orders), tuple(self.implied), tuple(self.exists))

    def _choose_what_is_small_enough(self, count: str) -> None:
        """If the bound ignores such a parameter, it hides its value: a step size near 0 would make no progress."""
        for name in (name for name in self.limits if name in self.of_method):
            if name not in (*self.lets, *self.exists, *behind(self.lets, [self.bound, count])):
                self.exists[name] = ()

    def _require_choices(self) -> None:
        used = behind(self.lets, [self.bound, *self.lets.values()])
        for name in self.exists:
            if name in self.lets:
                raise UsageError(f"{name} is defined in lets, so it cannot be chosen in exists; keep one of them.")
            is_of_the_problem = name in LETTERS and name not in ("a", "b", "c", "u", "q", "alpha", "theta", "eta", "B")
            if name not in (*self.of_method, "sampled") and (is_of_the_problem or name not in used):
                raise UsageError(
                    f"exists chooses a parameter of the method, or a constant in its definition, and {name} is neither."
                )

    def _move_conditions(self) -> None:
        """A condition on a chosen value belongs to the last such value that it names."""
        conditions = [*(text for texts in self.exists.values() for text in texts), *self.when]
        self.exists = dict.fromkeys(self.exists, ())
        self.when = []
        for text in map(_as_plain_order, conditions):
            named = [name for name in self.exists if name in behind(self.lets, [text])]
            if named:
                self.exists[named[-1]] += (text,)
            else:
                self.when.append(text)

    def _name_the_constants_of_definitions(self) -> None:
        for name, text in self.lets.items():
            if WITH_LOGS.search(text):
                raise UsageError(f"the definition of {name} hides a logarithm; write exists={{'{name}': ''}} instead.")
            while found := ORDER.search(text):
                constant = self._new_constant(name, "{} > 0")
                self.orders.append(constant)
                has_operator = text[: found.start()].rstrip().endswith(("/", "**"))
                argument, rest = argument_and_rest(text, found.end())
                product = f"{constant}*({argument})"
                is_whole = not (has_operator or rest.lstrip().startswith("**"))
                text = text[: found.start()] + (product if is_whole else f"({product})") + rest
                if "N" in behind(self.lets, [argument]):
                    self._imply("N", LARGE)
            self.lets[name] = text

    def _new_constant(self, of: str, condition: str) -> str:
        name = f"c_{of}"
        while name in (*self.exists, *self.lets, *self.of_method):
            name += "_"
        self.exists[name] = (condition.format(name),)
        return name

    def _imply(self, name: str, direction: str) -> None:
        if name not in self.limits:
            self.limits[name] = direction
            self.implied.append(name)

    # --- a count of steps ---

    def _count(self, counted: str, relation: str, count: str) -> None:
        counted = _as_one_factor(counted or "N")
        if "N" not in NAME.findall(counted) or "N" in (*self.lets, *NAME.findall(count)):
            raise UsageError(
                "steps gives the number of steps N, or a letter such as T = N/H, in terms of the accuracy."
            )
        elsewhere = [*self.lets.values(), *self.when, *(text for texts in self.exists.values() for text in texts)]
        shapes_the_run = ACCURACY in behind(self.lets, elsewhere)
        has_constant = bool(ORDER.search(count) or re.search(r"\bC[1-4]?\b", count))
        if has_constant:
            require_one_order(ORDER.sub("O(", count))
        if not has_constant and (relation == ">=" or not shapes_the_run):
            self.when.append(f"{counted} >= {count}")
        elif not has_constant:
            self._fix_steps(counted, count)
        elif shapes_the_run or not self._invert(counted, count):
            self._count_with_a_constant(counted, count)

    def _invert(self, counted: str, count: str) -> bool:
        """Whether the count could be written as a bound."""
        plain = ORDER.sub("(", count)
        size = size_of(behind(self.lets, [plain]) - {ACCURACY})
        inverse = as_bound(plain, ORDER.sub("(", self.bound), counted, size, bool(WITH_LOGS.search(count)))
        if inverse is None:
            return False
        self.bound = inverse.bound
        self.when += inverse.when
        if LOGS in NAME.findall(inverse.bound):
            self.lets[LOGS] = logs_of(f"N + {size}")
        if self.limits.pop(ACCURACY, None):
            self.limits["N"] = LARGE
        if not inverse.is_complete:
            self._imply("N", LARGE)
        return True

    def _count_with_a_constant(self, counted: str, count: str) -> None:
        """The constant may stand in the count or before the accuracy, since the step size depends on that."""
        plain = re.sub(r"\bC[1-4]?\b", "1", ORDER.sub("(", count))
        require_whole_logarithms(plain)
        if WITH_LOGS.search(count):
            plain = f"({plain})*log({size_of(behind(self.lets, [plain]))})**2"
        constant = self._new_constant("steps", f"1 <= {{}} <= {LARGEST_COUNT_CONSTANT}")
        self._fix_steps(counted, f"{constant}*({plain})")
        self.bound = self.bound if ORDER.search(self.bound) else f"O({self.bound})"
        self._imply(ACCURACY, SMALL)

    def _fix_steps(self, counted: str, count: str) -> None:
        if not is_a_multiple_of_steps(counted):
            raise UsageError(f"this count must be about N or a multiple such as N/H, and not about {counted[:40]}.")
        per_step = NAME.sub(lambda name: "1" if name[0] == "N" else name[0], counted)
        whole = f"ceiling({count})"
        steps = {"1": whole, "(1/H)": f"H*{whole}"}.get(per_step.replace(" ", ""), f"ceiling(({count})/({per_step}))")
        lets = in_order({"N": steps, **self.lets})
        if lets is None:
            raise UsageError("the count in steps reads a definition that depends on N; write both in terms of eps.")
        self.lets = lets

    # --- logarithms and limits ---

    def _write_out_logarithms(self) -> None:
        hidden = []
        while found := WITH_LOGS.search(self.bound):
            argument, rest = argument_and_rest(self.bound, found.end())
            hidden.append(argument)
            self.bound = f"{self.bound[: found.start()]}O({LOGS}*({argument})){rest}"
        if hidden:
            self.lets[LOGS] = logs_of(f"N + {size_of(behind(self.lets, hidden))}")
        self.bound = _as_plain_order(self.bound)

    def _require_limits(self) -> None:
        for name in list(self.limits):
            if name in self.exists:  # it is chosen anyway
                del self.limits[name]
            elif name in self.lets and name != "N":
                raise UsageError(f"{name} is defined in lets, so it cannot be {self.limits[name]} enough.")
        if "N" in self.lets and "N" in self.limits:
            del self.limits["N"]
            self.limits[ACCURACY] = SMALL
            self.implied = [ACCURACY if name == "N" else name for name in self.implied]


def _as_plain_order(text: str) -> str:
    """Only the constant matters in a condition, and an upper bound cannot tell Θ from O."""
    if not ORDER.search(text):
        return text
    if WITH_LOGS.search(text):
        raise UsageError(f"the condition {text[:40]!r} hides a logarithm; write it out, as in O(1/(L*log(N + 1))).")
    return ORDER.sub("O(", text)


def _as_one_factor(text: str) -> str:
    """In brackets, unless it is one letter or has them.

    >>> _as_one_factor("N"), _as_one_factor("(N/H)"), _as_one_factor("(N/H)*(n)")
    ('N', '(N/H)', '((N/H)*(n))')
    """
    has_brackets = text.startswith("(") and not argument_and_rest(text, 1)[1]
    return text if text.isidentifier() or has_brackets else f"({text})"


def argument_and_rest(text: str, start: int) -> tuple[str, str]:
    """The text up to the bracket that closes the one before ``start``, and the text after that bracket."""
    depth = 1
    for place in range(start, len(text)):
        depth += {"(": 1, ")": -1}.get(text[place], 0)
        if not depth:
            return text[start:place], text[place + 1 :]
    raise UsageError(f"{text[:60]!r} has a bracket that is never closed.")
