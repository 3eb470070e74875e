"""The experiment on a paper's page, as data.  The paper's file defines it as ``EXPERIMENT``.

It is written down before it runs.  All times come from ``vr.compare``, so every method is tuned alike.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from verify_rates.errors import UsageError

Value = str | float
Argument = Value | Sequence[str] | Mapping[str, str]
Asked = Mapping[str, Argument]  # arguments of ``vr.compare``

# The default problems of compare, but with shuffled samples, as in a data centre.
LOGISTIC = "logistic(data=digits_squares, lam=0.0002, batch=8)"
SIGMOID = "sigmoid(data=digits_squares, lam=0.00005, batch=8)"
# Their targets are finer than the default one.  A larger share of the sigmoid's gradient is reached on any plateau.
DISTANCE: Asked = {"measure": "distance", "target": 0.01}
GRADIENT: Asked = {"measure": "grad_norm", "target": 0.001}


@dataclass(frozen=True)
class Contender:
    """A method as ``compare`` reads it, with its name on the page.

    ``asked`` has the arguments that it does not share with the others, such as its graph.
    """

    title: str
    method: str
    asked: Asked = field(default_factory=dict)


@dataclass(frozen=True)
class Varied:
    """The condition that a figure varies.

    Attributes
    ----------
    name : "latency" or "bandwidth"; or any word that stands in braces in the texts of the race, as in
        ``"signsgd_fd(attackers={attackers})"`` or ``{"workers": "{n}"}``.
    values : from the mildest condition to the harshest.
    at : the value at which the page gives its answers.
    label : the condition as a noun, such as "number of attackers".  By default it is the name.
    along : further words in braces, each with one value for each of ``values``.
    """

    name: str
    values: tuple[Value, ...]
    at: Value
    label: str = ""
    along: Mapping[str, Sequence[Value]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        if self.at not in self.values:
            raise UsageError(f"the answers are given at {self.at}, so that must be one of the values of {self.name}.")

    def blanks(self, value: Value) -> dict[str, Value]:
        """What each word in braces stands for."""
        place = self.values.index(value)
        return {self.name: value} | {name: values[place] for name, values in self.along.items()}


LATENCY = Varied("latency", ("1ms", "10ms", "100ms", "1s"), at="1s")
BANDWIDTH = Varied("bandwidth", ("100Gbit/s", "10Gbit/s", "1Gbit/s", "100Mbit/s"), at="100Mbit/s")


@dataclass(frozen=True)
class Race:
    """The paper's method against its baseline on one task.  It is one panel of the figure.

    Attributes
    ----------
    task : a short noun phrase, such as "the small language model".
    asked : the arguments that all contenders share, with one problem.  Unless they are varied or given, the latency is
        1 ms, the bandwidth is 10 Gbit/s, and there are 4 workers.  A budget is that of the baseline.
    baseline : the one that the paper names.
    switched_off : the method itself without its idea.  This may be the baseline.
    others : further methods for the figure.
    batches : the numbers of batches among which the best is chosen; by default those of ``compare``.
    why_one_batch : a sentence, if no other batch is tried.
    rivals : further methods over which the page states a gain.
    """

    task: str
    asked: Asked
    varied: Varied
    method: Contender
    baseline: Contender
    switched_off: Contender | None = None
    others: tuple[Contender, ...] = ()
    batches: tuple[int, ...] = ()
    why_one_batch: str = ""
    rivals: tuple[Contender, ...] = ()

    @property
    def contenders(self) -> list[Contender]:
        """Each one once, and the paper's method first."""
        named = [one for one in (self.method, self.baseline, self.switched_off, *self.rivals, *self.others) if one]
        return [one for place, one in enumerate(named) if one not in named[:place]]


@dataclass(frozen=True)
class Map:
    """The paper's method over two quantities.

    Attributes
    ----------
    heading, setting : the question that it answers, and sentences on what runs.
    asked : the arguments of ``vr.compare``, with ``over`` and one problem.
    verdict : the sentences with which the page opens.  They sum up the map and the races, and repeat no numbers.
    rule : the cell that the paper would choose, if it has a rule.
    """

    heading: str
    setting: str
    asked: Asked
    verdict: str
    rule: Mapping[str, float] = field(default_factory=dict)


@dataclass(frozen=True)
class PaperExperiment:
    """What a paper is about, and how its page tests that.

    Attributes
    ----------
    headline : the paper's main claim, in one sentence.
    needs : the conditions that this claim needs, as a short noun phrase, such as "heavy-tailed noise".
    races : one rule decides which model comes first on the page; those on one model keep their order.
    setting : sentences on how the races meet these conditions, and where they depart from the paper.
    hindsight : sentences on each setting that was chosen after a look at results.  It is empty if there is none.
    finding : sentences on why the effect appears or does not.  Only this is written after the runs.  It repeats none
        of their numbers.
    our_bound, papers_bound : a method on one problem and a range of networks, to draw a bound in seconds.  The paper's
        has a ``claim`` among its arguments.  Without ``our_bound``, our bound is drawn over the steps.
    not_drawn : why the paper's own bound is not drawn, if we know something of it.
    own_task : what the claim needs and the small language model lacks, such as "a convex problem".
    map : the page opens with it, and folds all else.  With it, our bound is drawn over the steps too.
    without_idea : how the page describes the contenders that are ``switched_off``.
    """

    headline: str
    needs: str
    races: tuple[Race, ...]
    setting: str
    hindsight: str = ""
    finding: str = ""
    our_bound: Contender | None = None
    papers_bound: Contender | None = None
    not_drawn: str = "we have no formula from its text, or from a description of it"
    own_task: str = ""
    map: Map | None = None
    without_idea: str = "with its idea switched off"
