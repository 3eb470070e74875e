"""The results of the experiments, so that a page needs no run.  ``make comparisons`` writes them."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from verify_rates import __version__
from verify_rates._job.compare.answer.comparison import Comparison, without_traces
from verify_rates._pages.experiment.calls import command
from verify_rates._support.outputs import write_file
from verify_rates._support.plain_data import plain
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Asked

FOLDER = Path(__file__).parent.with_name("comparisons")
DIGITS = 5
CURVE = "our bound over the steps"  # the question of that curve


@dataclass(frozen=True)
class BoundCurve:
    """Runs and their bound, as plain data.

    Attributes
    ----------
    steps : ends of the rounds that the bound counts, evenly spaced on a logarithmic axis from the first round on.
    error : what the bound is about, averaged over the seeds.
    low, high : the 95% interval of that average.  Without random draws, both are the error.
    bound : on the expectation of the error.
    measure : the label of the error's axis.
    title : the name of what ran.
    sentences : what ran on which task, and how far the bound lies above it.
    """

    steps: list[float]
    error: list[float]
    low: list[float]
    high: list[float]
    bound: list[float]
    measure: str
    title: str
    sentences: str


class Stored:
    """The results of one paper, each under its question and with the version that has made it."""

    def __init__(self, slug: str) -> None:
        self._slug = slug
        self._file = FOLDER / f"{slug}.json"
        self._results = json.loads(self._file.read_text(encoding="utf-8")) if self._file.exists() else {}

    def __contains__(self, question: str) -> bool:
        return question in self._results

    def comparison(self, asked: Asked) -> Comparison:
        if command(asked) not in self:
            raise UsageError(f"the experiment of {self._slug} is new or has changed; run 'make comparisons'.")
        return Comparison.from_dict(self._results[command(asked)])

    def add_comparison(self, asked: Asked, result: Comparison) -> None:
        """The account of a test that has found nothing is long, and no page shows it."""
        data = json.loads(result.to_json())
        for study in data["studies"]:
            if not study["objections"]:
                study.update(finding="", evidence={})
        self._add(command(asked), without_traces(data))

    @property
    def curve(self) -> BoundCurve | None:
        if CURVE not in self:
            return None
        return BoundCurve(**{name: value for name, value in self._results[CURVE].items() if name != "version"})

    @property
    def oldest_version(self) -> str:
        """That of the oldest result; empty if the paper has none."""
        versions = (result["version"] for result in self._results.values())
        return min(versions, key=lambda version: [int(part) for part in version.split(".")[:3]], default="")

    def add_curve(self, curve: BoundCurve) -> None:
        self._add(CURVE, asdict(curve))

    def keep_only(self, questions: Iterable[str]) -> None:
        self._results = {question: self._results[question] for question in questions}
        self._write()

    def _add(self, question: str, data: Mapping[str, object]) -> None:
        stamped = {**data, "version": __version__}
        self._results[question] = json.loads(json.dumps(plain(stamped)), parse_float=_rounded)
        self._write()

    def _write(self) -> None:
        lines = [f"{json.dumps(question)}: {json.dumps(data)}" for question, data in self._results.items()]
        write_file(self._file, "{\n" + ",\n".join(lines) + "\n}\n")


def _rounded(digits: str) -> float:
    return round_to_digits(float(digits), DIGITS)
