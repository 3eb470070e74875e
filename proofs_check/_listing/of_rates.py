"""The start, the steps and the measure of a certificate of a rate.  ``_checker/subject.py`` describes its fields."""

import itertools
import json
from collections.abc import Iterator, Sequence

from verify_rates.proofs_check._checker.formats import LEMMAS, migrated
from verify_rates.proofs_check._listing.sums import Term, Vector, indented, written_sum

MINIMISER = "x_star"
MEANINGS = {
    "mean": "mean(v) averages over the workers.",
    "dev": "dev(v) is a worker's v, less the average over the workers.",
    "grad": "grad is the gradient of the worker's function, with fresh noise.",
    "same_grad": "same_grad uses the sample of the call before it.",
    "full_grad": "full_grad is the gradient of the worker's function, without noise.",
    "gap": "gap averages the workers' function values, less those at x_star, or less inf f if there is no minimiser.",
    "sqnorm": "sqnorm averages the squared norm over the workers.",
    "compress_shared": "compress_shared compresses once for all workers.",
    "gossip": "gossip multiplies by the mixing matrix.",
    "new_gossip": "new_gossip multiplies by a new mixing matrix.",
    "pull": "pull(v, last) multiplies v by the matrix of gossip. Only the proof reads last, its earlier result.",
    "push": "push(v, last) multiplies v by the matrix of push. Only the proof reads last, its earlier result.",
    "push_sum": "push_sum(v) adds v to totals from 0, and pushes them and weights from 1. It returns the ratios, "
    "less the former mean total.",
    "masked": "masked applies the shared mask. The masked mean is left out, since it cancels.",
    "sample": "sample(v, p) draws workers, each with the chance p. It is (1 - p) v for those, and -p v for the others.",
    "same_sample": "same_sample does the same with the workers that were drawn last.",
    "delay": "delay returns its argument of tau rounds before, and 0 until there is one.",
    "stale": "stale gives each worker its argument of this round or of an earlier one, and x_0 before the start.",
    "free": "free() is any vector that meets the requirements.",
}
VARYING_DELAY = "delay returns the sum of its earlier arguments that arrive now. Each is at most tau rounds late."


def rate_lines(certificate: dict) -> list[str]:
    """What an accepted certificate is about."""
    fields = migrated(certificate)
    lines = _Listing(fields).lines()
    if wider := fields.get(LEMMAS, {}).get("wider"):
        lines += ["", "The lemmas are about the same method with their own letters:", *_Listing(fields | wider).lines()]
    return lines


class _Listing:
    def __init__(self, fields: dict) -> None:
        self.fields = fields
        self.places = [f"x{place}" for place in range(1, len(fields["start"]) + 1)]
        self.shared = self._shared_registers()
        self.words: set[str] = set()  # that were written

    def _shared_registers(self) -> set[int]:
        """The minimiser, and the places that start equal on all workers and that no step gives a deviation."""
        steps = [*self.fields["steps"], *self.fields.get("first", ())]
        places = () if "initial" in self.fields else range(len(self.places))
        return {0, *(place + 1 for place in places if not any(step["vectors"][place][1] for step in steps))}

    def lines(self) -> list[str]:
        fields = self.fields
        lines = [self._start(), *self._first_rounds(), *self._rounds()]
        of_what = "the change of the state in a round" if "of the move" in fields else "a state"
        lines += [f"The measure of {of_what} is:", *indented(self._script(fields["measure"]))]
        if "initial" in fields:
            lines += ["D is this form of the first state:", *indented(self._script(fields["initial"]))]
        return [*lines, *self._legend()]

    def _start(self) -> str:
        if "initial" in self.fields and "directed" not in self.fields["problem"]:
            return f"Every worker holds {', '.join(self.places)}. The field 'spans' says how they may start."
        starts = zip(self.places, self.fields["start"], strict=True)
        values = (f"{name} = {'x_0' if is_model else 0}" for name, is_model in starts)
        return f"Every worker starts with {', '.join(values)}."

    # --- rounds ---

    def _first_rounds(self) -> Iterator[str]:
        chances = self.fields.get("first coins", ["1"])
        if steps := self.fields.get("first"):
            titles = [f"With the chance {chance}, the run begins with:" for chance in chances]
            yield from self._ways(titles if chances[1:] else ["The run begins with:"], steps)

    def _rounds(self) -> Iterator[str]:
        fields = self.fields
        steps = fields["steps"]
        counts: list[int | str] = [1] * len(steps)
        if "run" in fields:
            counts[fields["run"]["step"]] = fields["run"]["count"]
        if "summed" in fields:
            counts[0] = f"{fields['summed'][0]} - 1"
        if "run" in fields or "summed" in fields:
            yield "A round is:"
            for step, count in zip(steps, counts, strict=True):
                yield from indented(self._repeated(step, count))
        elif "coins" in fields:
            yield from self._ways([f"With the chance {chance}, a round is:" for chance in fields["coins"]], steps)
        elif "choices" in fields:
            yield from self._ways(["An adversary may choose this round:"] * fields["choices"], steps)
        else:
            yield from self._ways(["A round is:"], steps)

    def _ways(self, titles: Sequence[str], steps: Sequence[dict]) -> Iterator[str]:
        """Each title has an equal part of the steps."""
        length = len(steps) // len(titles)
        for number, title in enumerate(titles):
            yield title
            for step, equal in itertools.groupby(steps[number * length : (number + 1) * length]):
                yield from indented(self._script(step) if length == 1 else self._repeated(step, len(list(equal))))

    def _repeated(self, step: dict, count: int | str) -> list[str]:
        return ["one step:" if count == 1 else f"{count} steps:", *indented(self._script(step))]

    # --- scripts ---

    def _script(self, script: dict) -> Iterator[str]:
        """A measure has a form, and a step has the new places."""
        calls = script["calls"]
        for number, (word, argument, *details) in enumerate(calls, 1):
            if word == "require":
                yield self._requirement(*details)
            elif word == "has_gradient":
                function, gradient = details
                call = self._applied("full_grad", self._at(argument, function))
                yield f"require {self._vector(gradient)} == {call}, or another subgradient there"
            elif word != "value":  # it has no vector, and is written where a form reads it
                yield f"v{number} = {self._call(word, argument, details)}"
        for form in script["forms"]:
            values = [(c, self._gap(calls[register - len(self.places) - 1])) for register, c in form["values"]]
            yield written_sum([*values, *self._squares(form["squares"])])
        for name, vector in () if script["forms"] else zip(self.places, script["vectors"], strict=True):
            yield f"next {name} = {self._vector(vector)}"

    def _call(self, word: str, argument: Vector, details: list) -> str:
        if word == "free":
            return self._applied(word)
        if word == "operate":
            (name, *numbers), further, is_shared = details
            arguments = [*map(self._vector, (argument, *further)), *map(str, numbers)]
            return f"operator {name}({', '.join(arguments)})" + ", once for all workers" * is_shared
        if word in ("sample", "same_sample"):
            return self._applied(word, self._vector(argument), *details)
        if word in ("pull", "push"):
            return self._applied(word, *map(self._vector, (argument, *details)))
        function, *step_size = details or [0]
        return self._applied(word, self._at(argument, function, *step_size))

    def _gap(self, call: list) -> str:
        _, argument, *details = call
        return self._applied("gap", self._at(argument, *details[:1]))

    def _requirement(self, squares: list, values: list, relation: str, bound: str) -> str:
        gaps = [(c, self._applied("gap", self._at(point, function))) for c, function, point in values]
        return f"require {written_sum([*self._squares(squares), *gaps])} {relation} {bound}"

    def _squares(self, squares: list) -> list[Term]:
        return [(c, self._applied("sqnorm", self._vector(vector))) for c, vector in squares]

    def _at(self, point: Vector, function: int = 0, *numbers: str) -> str:
        """The arguments of a call that asks a function."""
        return ", ".join([self._vector(point), *map(str, numbers), *[f"function={function + 1}"] * bool(function)])

    def _applied(self, word: str, *arguments: str) -> str:
        self.words.add(word)
        return f"{word}({', '.join(map(str, arguments))})"

    def _vector(self, vector: Vector) -> str:
        means, deviations = map(dict, vector)
        terms = []
        for register in sorted({*means, *deviations}, key=lambda register: (register == 0, register)):
            name = self._name(register)
            is_whole = register in self.shared or means.get(register) == deviations.get(register)
            if register in means:
                terms.append((means[register], name if is_whole else self._applied("mean", name)))
            if register in deviations and not is_whole:
                terms.append((deviations[register], self._applied("dev", name)))
        return written_sum(terms)

    def _name(self, register: int) -> str:
        names = [MINIMISER, *self.places]
        return names[register] if register < len(names) else f"v{register - len(self.places)}"

    def _legend(self) -> Iterator[str]:
        problem = self.fields["problem"]
        meanings = MEANINGS | ({"delay": VARYING_DELAY} if "delays" in problem.get("picked", ()) else {})
        yield from (meaning for word, meaning in meanings.items() if word in self.words)
        if problem.get("others"):
            yield "A call is about the first function of the sum, unless it gives the number of another."
        if "shift" in self.fields:
            yield f"In round k, u0 = a/(k + a) with a = {self.fields['shift']}."
        if problem.get("operators"):
            yield f"The inequalities that it assumes of its own operators: {json.dumps(problem['operators'])}"
