"""The check of a claim such as "there is a step size for which the bound holds", or "it holds for N large enough".

A choice gives a formula for each value that is said to exist (``claim.exists``), such as gamma = 1/(L*sqrt(N)).  A
limit, such as "N large enough", is replaced by a concrete condition, such as N >= 100*n.  Together they make an
ordinary claim.  If a search finds no run above its bound, then this claim passes too.

A counterexample refutes only that choice.  So its constants go to a sweep, which tries a grid of all allowed values
against an adversary that picks the worst problem for each.  The claim is refuted if every value fails, also far into
the limits.  Otherwise the next choice or a stricter condition is tried, and after ``MOST_SEARCHES`` the claim stays
undecided.  ``check_quantified`` plays this game, and ``answer_of`` puts its result into words.

The constants of a run are the values that the theorem cannot choose, such as L, sigma2 and N.  A doubt is a search that
neither passes nor refutes.  The result is a list of ``Check`` records: those of the searches, and one of the kind
``KIND`` that only carries our sentence.
"""

import itertools
import math
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace

from verify_rates._support.lists import join_with_and
from verify_rates._support.significant_digits import rounded
from verify_rates.checks._attacks.default_points import on_faces
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.growth.needed_constant import SUSPECT, TOO_LARGE
from verify_rates.checks._attacks.order_semantics import OrderReading
from verify_rates.checks._attacks.orders import ONLY_LARGE, at_its_strictest
from verify_rates.checks._attacks.quantifiers.admissibility import is_allowed
from verify_rates.checks._attacks.quantifiers.adversary import MOST_WORK, Adversary
from verify_rates.checks._attacks.quantifiers.choices import Choice, choices, hardness, with_choice
from verify_rates.checks._attacks.quantifiers.rays import refute_every_value, stays_bad_in_the_limit
from verify_rates.checks._attacks.quantifiers.sweep import Sweep
from verify_rates.checks._attacks.tested_symbols import unsettled_symbols
from verify_rates.checks._base.arithmetic import NO_VALUE, NoLetter, formula, names_in, truth_of
from verify_rates.checks._base.ignored_symbols import letters_of
from verify_rates.checks._base.records import NotApplicable, Numbers
from verify_rates.checks._base.verdicts import PASSES, Check, State, Verdict, failure, judge, outcome, shown
from verify_rates.checks._base.work_budget import OutOfWork
from verify_rates.theory._notation.paper_notation import asks_for_whole_rounds, quantifiers_in
from verify_rates.theory._notation.printed_theorem import ACCURACY, LARGE, SMALL
from verify_rates.theory.claims import Claim

KIND = "choices"
COUNT = "the count was read"
MOST_SEARCHES = 5  # of the whole claim with one choice
MOST_DOUBTS = 2  # searches that end without a verdict; they take longest
MOST_TRIALS = 60  # calls of the adversary, to find the next choice after a failure

Evidence = Callable[[Claim], list[Check]]


def is_quantified(claim: Claim) -> bool:
    return bool(claim.exists or quantifiers_in(claim.letters).limits)


def check_quantified(claim: Claim, seed: int, evidence: Evidence) -> list[Check]:
    """Return the checks of one choice that passes, or a refutation, or a doubt.  The last one has the answer.

    ``evidence`` checks an ordinary claim with unknown constants.
    """
    return _Game(claim, seed, evidence).checks()


def answer_of(claim: Claim, checks: list[Check], in_words: Callable[[list[Check]], str]) -> str:
    """Return the message of a result.  ``in_words`` gives that of an ordinary claim's checks."""
    searches = [check for check in checks if check.kind != KIND]
    own = [check for check in checks if check.kind == KIND]
    # A check that only carries a remark has lower = 0.  Any other of ours replaces the searches' answer.
    is_own_answer = any(not check.lower <= 0 for check in own)
    sentences = [*([] if is_own_answer else [in_words(searches)]), *(check.message for check in own)]
    # A theorem that counts the steps to an accuracy was rewritten as a bound on the error, so say which.
    if claim.steps and ACCURACY not in names_in(claim.bound):
        sentences.append(f"{COUNT} as the bound {claim.bound}")
    return "; ".join(filter(None, sentences))


class _Game:
    """Our choices take turns with the counterexamples to them.  ``limits`` maps a symbol to "large" or "small"."""

    def __init__(self, claim: Claim, seed: int, evidence: Evidence) -> None:
        self.claim = claim
        self.seed = seed
        self.evidence = evidence
        self.limits = quantifiers_in(claim.letters).limits
        self.stricter_conditions = _conditions_of_limits(claim)
        # A limit that only the form of the claim implies gets no condition until a search has failed without one.
        stated_limits = self.limits.keys() - set(quantifiers_in(claim.letters).implied)
        self.limit_conditions = next(self.stricter_conditions) if stated_limits else ()
        # A counterexample must survive the kindest reading of O(...): with tiny constants in the conditions, moderate
        # values for what C may depend on, and a large N.
        self.adversary = Adversary(OrderReading(at_its_strictest(claim)).for_large_n, seed)
        self.hard_constants: list[Numbers] = []  # the constants at which choices have failed
        self.failed_choices: list[tuple[Choice, Numbers]] = []  # each with the constants of its worst run
        self.doubts: list[list[Check]] = []
        self.failure_reports: list[str] = []  # how each attempt has failed

    def checks(self) -> list[Check]:
        """Try choices until one passes, one fails in a way that refutes them all, or the work is spent."""
        claim = self.claim
        untried = list(choices(claim))
        is_second_choice = False
        for _ in range(MOST_SEARCHES):
            untried = list(itertools.dropwhile(lambda choice: not is_allowed(claim, choice), untried))
            if not untried:
                break
            choice = untried[0]
            chosen = with_choice(replace(claim, when=(*claim.when, *self.limit_conditions)), choice)
            # Either call looks for a run above the bound, on families of test problems.
            checks = self.evidence(chosen) if chosen.unknown_constants else on_faces(chosen, self.seed)

            if judge(chosen, checks) in PASSES:
                # A bound that needs a constant of SUSPECT or more is too doubtful to pass here.
                if is_second_choice and _largest_constant(checks) >= SUSPECT:
                    break  # the large constant was not the fault of the first choice
                return self._doubt_about_pass(choice, checks) or _with_remarks(checks, self._describe_pass(choice))

            refutation = next((check for check in checks if outcome(check) is Verdict.REFUTED), None)
            constants = self._constants_of_run(chosen, refutation or (checks[-1] if checks else None))
            self.failed_choices.append((choice, constants))
            if refutation:
                self.failure_reports.append(self._describe_failure(choice, checks, refutation))
                if answer := self._refute_every_choice(checks, constants):
                    return answer
            else:
                self.doubts.append(_with_doubtful_choice(checks, choice))
                if len(self.doubts) < MOST_DOUBTS and len(untried) > 1 and _is_only_large(checks):
                    untried, is_second_choice = untried[1:], True  # our step size may lie on the edge of stability
                    continue
                untried = untried[:1]  # the search might miss the same growth with another choice
                if not claim.exists and self._grows_with_n_alone(checks[-1]):  # a later start would change nothing
                    break

            untried = self._advance(untried, constants)
            if not untried or len(self.doubts) >= MOST_DOUBTS or self.adversary.work > MOST_WORK / 2:
                break
        return self._report_undecided()

    def _constants_of_run(self, chosen: Claim, check: Check | None) -> Numbers:
        """Return the constants of a check's run; empty if it has none."""
        with suppress(NotApplicable):
            constants = self.adversary.constants_at(at_its_strictest(chosen), check) if check else {}
            if "L" in constants and not constants.keys().isdisjoint({"N", ACCURACY}):
                return constants
        return {}

    # --- the next search ---

    def _advance(self, untried: list[Choice], constants: Numbers) -> list[Choice]:
        """Move on to a choice that does better where this one failed; or else go further into the limits."""
        # If the run failed before the limits were reached, the choice may be right, and a condition comes next.
        may_be_too_early = self.limits and not self.limit_conditions and not self._is_in_the_limits(constants)
        others = [] if may_be_too_early else untried[1:]
        if constants and others:
            with suppress(OutOfWork):
                others = self._drop_failing_choices(others, constants)
        if (constants and others) or not (conditions := next(self.stricter_conditions, None)):
            return others
        self.limit_conditions = conditions
        return untried

    def _is_in_the_limits(self, constants: Numbers) -> bool:
        """Return whether a failed run meets the first conditions for the limits, so that they would not help."""
        return all(truth_of(text, constants) for text in next(_conditions_of_limits(self.claim)))

    def _drop_failing_choices(self, untried: list[Choice], constants: Numbers) -> list[Choice]:
        """Drop choices until one has no bad problem at the constants of the failures so far."""
        self.hard_constants.append(constants)
        limit = SUSPECT if self.claim.unknown_constants else 1.0
        ratios: dict[tuple[float, ...], float] = {}

        def survives(choice: Choice, at: Numbers) -> bool:
            values = self._values_of(choice, at)
            if values is None:
                return False
            key = (*at.values(), *(float(f"{value:.2g}") for value in values.values()))
            if key not in ratios and len(ratios) < MOST_TRIALS:
                ratios[key] = self.adversary.worst(at | values, limit).ratio
            return ratios.get(key, math.inf) < limit

        for index, choice in enumerate(untried):
            if all(survives(choice, at) for at in reversed(self.hard_constants)):
                return untried[index:]
        self.hard_constants.pop()
        return []

    def _values_of(self, choice: Choice, constants: Numbers) -> Numbers | None:
        """Evaluate a choice at these constants; None if it has no value there, or breaks a condition."""
        values = {"mu": 0.0, **constants, "t": 0}
        try:
            for name, text in with_choice(self.claim, choice).lets.items():
                values[name] = values[name] if name in constants else formula(text)(values)
        except (NoLetter, *NO_VALUE):
            return None
        own = {name: values[name] for name in choice}
        return own if self.adversary.allows(constants | own) else None

    # --- the answers ---

    def _doubt_about_pass(self, choice: Choice, checks: list[Check]) -> list[Check]:
        """Return an inconclusive answer if this choice may only hide what made another one fail; else nothing."""
        tested = next((check.tested for check in checks if check.tested), None)
        for other, constants in self.failed_choices:
            # If a step size diverged at tau = 9, a shorter one may only diverge at delays beyond those that were run.
            if tested and other != choice and (names := unsettled_symbols(constants, tested)):
                where = shown({name: constants[name] for name in names})
                reason = (
                    f"one choice of {join_with_and(choice)} failed at {where}, and the runs with another one "
                    f"could not test the dependence on {join_with_and(names)}"
                )
                return [*checks, _answer(f"{reason}; {_choice_in_words(choice)}", status=failure(reason))]
        return []

    def _refute_every_choice(self, checks: list[Check], constants: Numbers) -> list[Check]:
        """Return a refutation of the claim itself, if the failure of this choice leads to one; else nothing."""
        if not self.claim.exists and self._grows_with_n_alone(checks[-1]):
            return checks
        if _changes_the_count(self.claim):
            return []
        with suppress(OutOfWork):
            # First every allowed value must fail at these constants, and then the failure must last in the limits.
            if constants and self.claim.exists:
                sweeps = refute_every_value(self.adversary, constants)
                checks = self._refute_by_sweeps(sweeps) if sweeps else []
                constants = sweeps[-1].constants if sweeps else {}
            if constants and (not self.limits or stays_bad_in_the_limit(self.adversary, constants, self.limits)):
                if not self.limits:
                    return checks
                remark = f"{self._limits_in_words} does not help: runs stay as bad over many more powers of ten"
                return _with_remarks(checks, [f"the condition {remark}"])
        return []

    def _grows_with_n_alone(self, answer: Check) -> bool:
        """Return whether the needed constant grows with N and nothing else, so that "N large enough" cannot help.

        Runs that go step by step cannot be made much longer, but their search has followed N already.
        """
        direction = set((answer.tested or {}).get("direction", ()))
        moved = direction & letters_of(self.claim) - self.claim.lets.keys()
        return self.limits == {"N": LARGE} and bool(self.claim.unknown_constants) and moved == {"N"}

    def _refute_by_sweeps(self, sweeps: list[Sweep]) -> list[Check]:
        """Return the counterexample to the best value of the last sweep, and the answer that no value works."""
        first, final = sweeps[0], sweeps[-1]
        run = final.best.check
        assert run is not None and run.witness is not None
        ranges = {name: sorted({values[name] for values in final.tried}) for name in self.claim.exists}
        run = replace(run, witness=run.witness | {"tried": ranges})
        ends = [f"{name} from {rounded(own[0], 3)} to {rounded(own[-1], 3)}" for name, own in ranges.items()]
        tried = (
            f"each of the {len(final.tried)} allowed values that were tried has a problem that beats the bound, "
            f"with {join_with_and(ends)}, and the counterexample is that of the best one"
        )
        answer = f"no choice of {join_with_and(ranges)} works"
        if not self.claim.unknown_constants:
            return [run, _answer(f"{answer}; {tried}")]
        moves = [
            f"{name} goes from {rounded(value, 3)} to {rounded(final.constants[name], 3)}"
            for name, value in first.constants.items()
            if value != final.constants[name]
        ]
        growth = f"the constant that the best one needs grows from {first.ratio:.3g} to {final.ratio:.3g}"
        return [
            run,
            _answer(f"{answer} with any C: {growth} as {join_with_and(moves)}; {tried}, for C = {TOO_LARGE:g}"),
        ]

    def _describe_pass(self, choice: Choice) -> Iterator[str]:
        if choice:
            yield _choice_in_words(choice)
        if choice and self.claim.unknown_constants:
            yield "but another choice may need a smaller constant"
        if self.limit_conditions:
            yield f"the search read {self._limits_in_words} as {join_with_and(self.limit_conditions)}"
        # A run that fails with values of our choice says nothing against the theorem.
        if self.limit_conditions and self.failure_reports and not choice and quantifiers_in(self.claim.letters).implied:
            yield "but without such a condition a run beats the bound, so the theorem should state one"

    def _describe_failure(self, choice: Choice, checks: list[Check], run: Check) -> str:
        """One clause with the choice, the run above the bound, and the cause if it is known."""
        parts = [*(f"{name} = {text}" for name, text in choice.items()), *self.limit_conditions]
        tried = f", with {join_with_and(parts)}," if parts else ""
        cause = (
            f", and for this attempt {checks[-1].message.partition('; ')[0]}" if self.claim.unknown_constants else ""
        )
        sides = f"the left side is {run.lower:.4g} and the bound is {run.bound:.4g}"
        where = shown((run.witness or {}).get("point", {}))
        return f"the last failed attempt{tried} has a run where {sides} ({where}){cause}"

    @property
    def _limits_in_words(self) -> str:
        implied = quantifiers_in(self.claim.letters).implied
        texts = []
        for name, way in self.limits.items():
            remark = " (which the form of the claim implies)" if name in implied else ""
            texts.append(f"'{name} {way} enough'{remark}")
        return join_with_and(texts)

    def _report_undecided(self) -> list[Check]:
        if self.doubts and not self.failure_reports:
            return self.doubts[0]
        if not self.failure_reports:
            reason = (
                f"no formula was found for {join_with_and(self.claim.exists)} that meets the conditions at all "
                "parameters; if they can only be met at some, say at which in when"
            )
            return [_answer(reason, status=failure(reason))]
        unshown = [f"for every choice of {join_with_and(self.claim.exists)}"] if self.claim.exists else []
        unshown += [f"with {self._limits_in_words}"] if self.limits else []
        reason = f"no search passed, but the bound was not shown to fail {' and '.join(unshown)}"
        reason += f"; {self.failure_reports[-1]}"
        return [_answer(reason, status=failure(reason))]


def _largest_constant(checks: list[Check]) -> float:
    return max((float(check.tested["largest"]) for check in checks if check.tested), default=0.0)


def _is_only_large(checks: list[Check]) -> bool:
    """Return whether a search has failed for the size of its constant alone, and has seen no growth."""
    return bool(checks) and checks[-1].message.startswith(ONLY_LARGE)


def _with_doubtful_choice(checks: list[Check], choice: Choice) -> list[Check]:
    """Say that a doubt is about the values that we chose."""
    if not choice or all(check.state is State.NOT_APPLICABLE for check in checks):
        return checks
    return _with_remarks(checks, [f"{_choice_in_words(choice)}, so this says nothing against the theorem itself"])


def _choice_in_words(choice: Choice) -> str:
    return f"the search chose {join_with_and([f'{name} = {text}' for name, text in choice.items()])}"


def _changes_the_count(claim: Claim) -> bool:
    """Whether a chosen value decides N, as H does if rounds are counted.  Runs of one length then refute nothing."""
    counts = [text for text in claim.when if asks_for_whole_rounds(text) or ACCURACY in names_in(text)]
    counts = [text for text in counts if "N" in names_in(text)]
    if claim.steps:
        counts.append(claim.bound)
    return "N" not in claim.lets and not symbols_used_by(claim, counts).isdisjoint(claim.exists)


def _answer(message: str, status: str = State.OK) -> Check:
    """Wrap a sentence as a check.  A status other than OK makes it inconclusive."""
    size = math.inf if status == State.OK else math.nan
    return Check(KIND, {}, None, size, size, status=status, message=message)


def _with_remarks(checks: list[Check], remarks: Iterator[str] | list[str]) -> list[Check]:
    """Add remarks to the answer among the checks, or else append a check that only carries them."""
    remark = "; ".join(filter(None, remarks))
    if checks[-1].kind == KIND:
        return [*checks[:-1], checks[-1].with_remark(remark)]
    return [*checks, Check(KIND, {}, None, 0.0, math.inf, message=remark)] if remark else checks


def _conditions_of_limits(claim: Claim) -> Iterator[tuple[str, ...]]:
    """Yield ever stricter readings of 'large enough'.  The last is as long as the transients of published bounds.

    A transient is the number of steps before the leading term takes over, such as n^3 H^4.
    """
    limits = quantifiers_in(claim.letters).limits
    # The first condition is like N >= 100*n*H**2*(1 + tau)**2, with the parameters that the claim has.
    early = ["n"] if claim.setting.n == "any" else []
    early += [f"{formula}**2" for formula in hardness(claim)]
    for factors in (early, [OrderReading(claim).transient]) if limits else ():
        transient = "*".join(["100", *filter(None, factors)])
        conditions = {
            ("N", LARGE): f"N >= {transient}",
            (ACCURACY, SMALL): f"{ACCURACY} <= 1/({transient})",
            ("gamma", SMALL): f"gamma <= 1/(L*{transient})",
        }
        yield tuple(
            conditions.get((name, way), f"{name} >= 100" if way == LARGE else f"{name} <= 1/({transient})")
            for name, way in limits.items()
        )
