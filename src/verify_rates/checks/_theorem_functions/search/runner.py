"""Run the cases of one theorem, count their work, and tell a mistake in the user's code from an overflow."""

import ast
import inspect
import os
import re
import signal
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from functools import cached_property, partial
from types import FrameType

from verify_rates.checks._theorem_functions.execution.cases import Case, Choices
from verify_rates.checks._theorem_functions.execution.digits import many_digits, replacing, to_precise
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation, evaluate
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.lanes import list_stand_ins
from verify_rates.checks._theorem_functions.execution.let import Let
from verify_rates.checks._theorem_functions.execution.trial import TOO_LONG, Statement, Trial
from verify_rates.checks._theorem_functions.source import list_functions, read_listings
from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import UsageError

MOST_OUTCOMES = 512
MOST_WORK = 200_000  # of one case
OVERFLOW = "a number overflows"
TOO_SLOW = "a run took far longer than its counted work"
TOO_DEEP = "the recursion is too deep"
UNFINISHED_LOOP = "did not finish the loop in line"
UNFINISHED = (TOO_LONG, TOO_SLOW, TOO_DEEP, OVERFLOW)  # such a case may well meet all assumptions
# CPU seconds, fitted to the programs in benchmarks/ on a 2 GHz Xeon.
SECONDS_PER_WORK = 8e-6
SECONDS_PER_INSTRUCTION = 2.5e-7  # of the user's code, with the NumPy that it calls
SECONDS_PER_CASE = 4e-4
INSTRUCTIONS_PER_SOLVE = 600  # a call of SciPy or of numpy.linalg
COST_OF_DIGITS = 6
COST_OF_LANES = 1.5
# Beyond these, the clock takes over from the count.
GRACE_SECONDS, MOST_SLOWDOWN = 2, 5


class NeedsDoubles(Skip):
    """The user's code does not run with 80 digits."""


class Runner:
    """``price`` is the seconds that a unit of work counts for, and ``spent`` their sum so far."""

    def __init__(self, theorem: Theorem, price: float = SECONDS_PER_WORK) -> None:
        self.theorem, self.price = theorem, price
        self.spent = 0.0
        self.end: tuple[str, int] | None = None  # see Trial.end
        self.last_trial = Trial({}, 0)  # has the choices of a run that did not finish, too
        self.last_drop = ""
        self.last_loop = 0  # the line of the open loop in which the last dropped run was stopped, if any
        self._began = time.thread_time()
        self.choices: Choices = {}
        self.statements: list[Statement] = []
        self.dropped: Counter[str] = Counter()
        functions = list_functions(theorem)
        self.namespaces = list({id(f.__globals__): f.__globals__ for f in functions}.values())
        self._files = {f.__code__.co_filename for f in functions}

    @contextmanager
    def stopping_at(self, lemma: str, call: int) -> Iterator[None]:
        """Let the runs inside end once they have stated this lemma so many times."""
        self.end = lemma, call
        try:
            yield
        finally:
            self.end = None

    def attempt(
        self, case: Case, limit: float, seeds: Sequence[int] = (), *, outcomes: int | None = None, shows: bool = False
    ) -> Evaluation | None:
        """Evaluate a case in haste.  Return None if it is dropped."""
        if outcomes is None:
            outcomes = len(seeds) or min(MOST_OUTCOMES, int(limit) // 30)
        try:
            run = self.run(case, limit, outcomes, seeds, hasty=True, shows=shows)
        except Skip as skip:
            self._count_drop(skip)
            return None
        if run.trial.omitted:
            self.dropped[run.trial.omitted] += 1
        return run

    def _count_drop(self, skip: Skip) -> None:
        self.last_drop, self.last_loop = str(skip), 0
        if self.last_drop in UNFINISHED and self.open_loops:
            frames = traceback.walk_tb((skip.__context__ or skip).__traceback__)
            loops = [self.open_loops.get((frame.f_code.co_filename, line), 0) for frame, line in frames]
            self.last_loop = max(loops, default=0)
        is_in_loop = self.last_loop and self.last_drop != TOO_SLOW  # the clock has a caveat of its own
        self.dropped[f"the run {UNFINISHED_LOOP} {self.last_loop}" if is_in_loop else self.last_drop] += 1

    @cached_property
    def open_loops(self) -> dict[tuple[str, int], int]:
        """The first line of each loop without a fixed length, by the file and line of the code in it."""
        loops = {}
        for listing in read_listings(self.theorem):
            offset = listing.first_line - 1
            for node in ast.walk(ast.parse(listing.text)):
                exits = (isinstance(inner, (ast.Break, ast.Return)) for inner in ast.walk(node))
                if isinstance(node, ast.While) or (isinstance(node, ast.For) and any(exits)):
                    for line in range(node.lineno, (node.end_lineno or node.lineno) + 1):
                        loops[listing.file, offset + line] = offset + node.lineno
        return loops

    def run(
        self,
        case: Case,
        limit: float,
        outcomes: int,
        seeds: Sequence[int] = (),
        *,
        hasty: bool = False,
        shows: bool = False,
    ) -> Evaluation:
        """Evaluate a case.  Raise Skip if it says nothing, and UsageError if the user's code fails."""
        trial = Trial(case, limit, self.theorem.fixed, shows=shows)
        self.last_trial = trial
        try:
            return self._evaluate(trial, outcomes, seeds, hasty)
        except (Exception, SystemExit) as error:
            self._excuse(error, trial, outcomes, seeds)
            if not shows:  # the message needs the values
                self.run(case, limit, outcomes, seeds, hasty=hasty, shows=True)
            raise UsageError(self._describe(error, trial)) from None
        finally:
            self.choices |= trial.choices
            merge_in_order(self.statements, list(trial.statements.values()))

    def estimate(self, case: Case, limit: float, lanes: int, paths: int) -> Evaluation | None:
        """Evaluate a case with many samples at once, or else one by one.  Return None if it is dropped."""
        self.last_drop = ""
        for width, count in ((lanes, paths), (0, 2 * paths)):
            trial = Trial(case, limit, self.theorem.fixed, lanes=width)
            try:
                with replacing(self.namespaces, partial(list_stand_ins, trial)):
                    return self._evaluate(trial, 1, range(lanes, lanes + count), hasty=True)
            except (Skip, OverflowError, FloatingPointError) as error:
                self._count_drop(error if isinstance(error, Skip) else Skip(OVERFLOW))
                break
            except Exception, SystemExit:  # the other searches report a mistake in the user's code
                continue
            finally:
                self.choices |= trial.choices
                if trial.has_used_lanes:
                    self.spent += (COST_OF_LANES - 1) * trial.work * self.price
        return None

    def repeat_precisely(self, plain: Evaluation, *, hasty: bool = False) -> Evaluation:
        """Evaluate the same outcomes with 80 digits.  Raises Skip."""
        trial = Trial(plain.trial.case, 5 * MOST_WORK, self.theorem.fixed, to_precise)
        seeds = [path.seed for path in plain.paths if path.seed is not None]
        try:
            return self._evaluate(trial, MOST_OUTCOMES if plain.is_exact else 0, seeds, hasty)
        except ArithmeticError:
            raise Skip("a value is undefined") from None
        except Exception as error:
            raise NeedsDoubles(f"{self._locate(error)} does not run with 80 digits, so it may be rounding") from None

    def _evaluate(self, trial: Trial, outcomes: int, seeds: Sequence[int], hasty: bool) -> Evaluation:
        trial.end = self.end
        is_precise = trial.number is not float
        price = self.price * COST_OF_DIGITS if is_precise else self.price
        loops = replacing(self.namespaces, lambda space: {"range": space.get("range", trial.count_range)})
        try:
            with many_digits(self.namespaces) if is_precise else nullcontext(), loops, self._watch(trial, price):
                return evaluate(self.theorem.function, trial, outcomes, seeds, hasty=hasty)
        finally:
            self.spent += SECONDS_PER_CASE + trial.work * price
            seconds = time.thread_time() - self._began
            if seconds > GRACE_SECONDS + MOST_SLOWDOWN * self.spent:
                self.spent = seconds
                self.dropped[TOO_SLOW] += 1

    @contextmanager
    def _watch(self, trial: Trial, price: float) -> Iterator[None]:
        """End a run whose time the count misses, such as an endless loop.  This needs the timers of Unix."""
        began = time.thread_time()

        def look(number: int, frame: FrameType | None) -> None:
            seconds = time.thread_time() - began
            if seconds > GRACE_SECONDS + MOST_SLOWDOWN * trial.work * price:
                self.spent += seconds
                raise Skip(TOO_SLOW)

        if sys.platform == "win32":  # noqa: SIM114 (type checkers understand only a plain test of the platform)
            yield
        elif threading.current_thread() is not threading.main_thread():  # only that thread receives signals
            yield
        else:
            handler = signal.signal(signal.SIGVTALRM, look)
            signal.setitimer(signal.ITIMER_VIRTUAL, 0.5, 0.5)
            try:
                yield
            finally:
                signal.setitimer(signal.ITIMER_VIRTUAL, 0)
                signal.signal(signal.SIGVTALRM, handler)

    def measure_price(self, cases: Sequence[Case]) -> None:
        """Set the price from the instructions that the user's code executes for each unit of work."""
        instructions = 0

        def count(frame: FrameType, event: str, argument: object):
            nonlocal instructions
            if event == "call" and frame.f_code.co_filename not in self._files:
                is_direct = frame.f_back is not None and frame.f_back.f_code.co_filename in self._files
                is_solver = frame.f_globals.get("__name__", "").startswith(("scipy", "numpy.linalg"))
                if is_direct and is_solver and "norm" not in frame.f_code.co_name:
                    instructions += INSTRUCTIONS_PER_SOLVE
                return None
            frame.f_trace_opcodes = True
            instructions += 1
            return count

        before, tracer = self.spent, sys.gettrace()
        sys.settrace(count)
        try:
            for case in cases:
                self.attempt(case, limit=1500, seeds=(1, 2))
        finally:
            sys.settrace(tracer)
        work = (self.spent - before - SECONDS_PER_CASE * len(cases)) / self.price
        self.price = SECONDS_PER_WORK + SECONDS_PER_INSTRUCTION * instructions / max(work, 1)

    def _excuse(self, error: BaseException, trial: Trial, outcomes: int, seeds: Sequence[int]) -> None:
        """Raise Skip if the error comes from the range or the rounding of doubles."""
        text = str(error)
        if isinstance(error, (OverflowError, MemoryError)) or text.startswith("overflow"):
            raise Skip(OVERFLOW)
        if isinstance(error, RecursionError):
            raise Skip(TOO_DEEP)
        undefined = Skip(f"{self._locate(error)} gives an undefined number")
        if isinstance(error, FloatingPointError):  # plain NumPy would only warn
            raise undefined
        marks = ("math domain", "expected a", "complex", "NaN", "Singular", "converge", "definite", "at least 0")
        if not (isinstance(error, ZeroDivisionError) or any(mark in text for mark in marks)):
            return
        if "NaN" in text or any(value and not 0.01 <= abs(value) <= 100 for value in trial.case.values()):
            raise undefined
        try:
            self._evaluate(Trial(trial.case, trial.limit, trial.fixed, to_precise), outcomes, seeds, hasty=True)
        except Exception:
            return
        raise undefined

    def _locate(self, error: BaseException) -> str:
        places = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
        for file, line in reversed(places):
            if file in self._files:
                return f"line {line} of {os.path.basename(file)}" if os.path.isfile(file) else f"line {line}"
        return "the function"

    def _describe(self, error: BaseException, trial: Trial) -> str:
        what = _explain(error)
        values = [f"{name} = {value:.6g}" for name, value in trial.shown.items() if isinstance(value, (int, float))]
        arrays = {name: value for name, value in trial.shown.items() if 0 < getattr(value, "ndim", 0) < 2}
        values += [f"{name} = {value}" for name, value in arrays.items()]
        case = f" at {', '.join(values[:12])}" if values else ""
        return " ".join(f"{self._locate(error)} fails{case}: {what}".split()).rstrip(".") + "."


def _explain(error: BaseException) -> str:
    if isinstance(error, UsageError):
        return str(error)
    words = [word for word in dir(Let) if not word.startswith("_")]
    if isinstance(error, AttributeError) and isinstance(error.obj, Let):
        return f"let has no {error.name!r}; it has {', '.join(words)}"
    call = re.match(r"(?:Let|Chance|Adversary)\.(\w+)\(", str(error))
    if call and call[1] in words:  # Python's own text counts `self` as an argument
        _, *parameters = inspect.signature(getattr(Let, call[1])).parameters.values()
        names = [f"{one.name}=" if one.kind is one.KEYWORD_ONLY else one.name for one in parameters]
        return f"the arguments do not fit let.{call[1]}({', '.join(names)})"
    return f"{type(error).__name__}: {error}".removesuffix(": ")


def merge_in_order(known: list[Statement], seen: Sequence[Statement]) -> None:
    """Insert new statements into the proof's order: each before the next known one of its run."""
    names = [statement.name for statement in known]
    place = len(known)
    for statement in reversed(seen):
        if statement.name in names:
            place = names.index(statement.name)
        else:
            known.insert(place, statement)
            names.insert(place, statement.name)
