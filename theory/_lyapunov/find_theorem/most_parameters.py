"""Find the theorem with the most parameters that can be proved in time.

A number such as delta is a *parameter* if the theorem holds for all its values, and not only for the user's.  A
``Template`` is the method with one choice of parameters, and a ``Scope`` says which kinds of numbers may be chosen.  A
``Finding`` is a conjecture that was fitted to numerical solutions, or a theorem once it has a certificate.

First comes the *basic* theorem, in which only gamma, L, mu, the noise and n are parameters.  It is cheap, and no later
failure takes it away.  If it fails, a crude one stands in (``crude_theorem.py``).

Then come choices of two further parameters and of one, until one has a theorem.  ``widen`` then tries for more
parameters once again.  It retries a conjecture that had failed, with another limit on the step size: a shorter one, or
one for each stored vector, such as a momentum and an error memory (``two_memories.py``).  Or it adds one parameter.

For example, the conjecture ``gamma <= delta/tau`` may have no proof.  A theorem in delta at tau = 2 follows, and then
perhaps one in both parameters for ``gamma <= delta^2/tau``.
"""

import itertools
import logging
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.crude_theorem import prove_crude_theorem, require_stable_short_steps
from verify_rates.theory._lyapunov.find_theorem.parameters import (
    MAX_PARAMETERS,
    TOO_MANY,
    Scope,
    Viability,
    add_parameters,
    candidate_names,
    scopes,
)
from verify_rates.theory._lyapunov.find_theorem.search import Finding, conjecture, conjecture_for_limit, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepLimit
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import GAVE_UP, Clock
from verify_rates.theory._lyapunov.find_theorem.two_memories import prove_with_limit_per_memory, stores_noise
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.script import Word

PARAMETERS_AT_FIRST = 2  # besides the step size, mu and n; each further one costs about ten times the time
# Fractions of the time that is left.
TIME_PER_TEMPLATE = 0.8
TIME_FOR_BASIC_THEOREM = 0.3  # for its first try, if there are further parameters to try afterwards
TIME_PER_SHORTER_LIMIT = 0.6
LOW_ON_TIME = 0.6  # once less than this fraction is left, a theorem with one parameter is sought before all others
ONLY_GIVEN_WORKERS = "no theorem was found for every number of workers"
_log = logging.getLogger(__name__)


@dataclass
class ParameterSearch:
    """The search for one question.  It records what has been tried, and why that failed.

    Attributes
    ----------
    template : the question, without any further parameters.
    conjectures : the fitted statements that got no proof.
    failures : why the other templates did not even get a conjecture.  A lack of time stands first.
    failure_by_name : for each parameter, the latest failure of a template that had it.
    """

    template: Template
    tried: list[Template] = field(default_factory=list)
    theorems: list[tuple[Template, Finding]] = field(default_factory=list)
    conjectures: list[Finding] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    failure_by_name: dict[str, str] = field(default_factory=dict)
    last_failure: str = "no time was left"
    _viability: Viability = field(default_factory=Viability)
    _last_success: tuple[Template, Scope] | None = None  # the variant and the scope of the latest theorem

    def find_first(self, until_first_theorem: Clock, total: Clock) -> Finding:
        """Return the theorem with the most parameters, or else the widest conjecture.  Raise NoProof for neither.

        The caller may hold time back for a fallback.  Once there is a basic theorem, the ``total`` time can be used.
        """
        basic = self._try_basic_theorem(until_first_theorem)
        clock = total if basic else until_first_theorem
        crude = None if basic else self._try_crude_theorem(clock.fraction_of_rest(TIME_PER_TEMPLATE))

        with_fewer = None
        for variant, scope in itertools.product(_variants(self.template), scopes(self.template)):
            theorem = self._try(variant, scope, PARAMETERS_AT_FIRST, clock.fraction_of_rest(TIME_PER_TEMPLATE))
            if theorem and theorem.parameter_count:
                return theorem
            if theorem:  # no number of this scope could become a parameter
                basic = theorem
                break
            if not with_fewer and clock.left < LOW_ON_TIME * clock.seconds:
                with_fewer = self._try_variants(PARAMETERS_AT_FIRST - 1, clock)
        with_fewer = with_fewer or self._try_variants(PARAMETERS_AT_FIRST - 1, clock)
        if theorem := with_fewer or basic or self._try_variants(0, clock) or crude:
            return theorem

        require_stable_short_steps(self.template)  # if they diverge, that is the best reason to give
        if self.conjectures:
            return max(self.conjectures, key=lambda finding: finding.parameter_count)
        raise NoProof(self.failures[0])

    def widen(self, finding: Finding, clock: Clock) -> Finding | None:
        """Return a theorem with more parameters than the given one, or one in place of the given conjecture."""
        unproved = self.wider_conjecture(finding) if finding.certificate else finding
        if unproved and (theorem := _retry_with_other_limit(unproved, clock)):
            return theorem
        if not (finding.certificate and self._last_success and TOO_MANY in finding.template.fixed.values()):
            return None

        # Allow one more parameter, but none of the choices that have already failed.
        count = finding.parameter_count
        for failed in self.tried:
            if len(failed.extra_parameters) > count:
                why = self.failure_by_name.get(failed.extra_parameters[-1].name, self.last_failure)
                self._viability.reject(failed, why)
        theorem = self._try(*self._last_success, min(count + 1, MAX_PARAMETERS), clock)
        return theorem if theorem and theorem.parameter_count > count else None

    def wider_conjecture(self, theorem: Finding) -> Finding | None:
        """Return the first conjecture that has more parameters than the theorem."""
        return next((one for one in self.conjectures if one.parameter_count > theorem.parameter_count), None)

    def fixed_numbers(self, finding: Finding) -> dict[str, str]:
        """Return the numbers that could be parameters of this finding but are not, each with the reason."""
        template = finding.template
        varying = {*template.values, *(parameter.name for parameter in template.extra_parameters)}
        reasons = dict.fromkeys(candidate_names(self.template), TOO_MANY) | {**template.fixed, **self.failure_by_name}
        return {name: why for name, why in reasons.items() if name not in varying}

    def _try_basic_theorem(self, clock: Clock) -> Finding | None:
        has_more_to_try = bool(candidate_names(self.template))
        time = clock.fraction_of_rest(TIME_FOR_BASIC_THEOREM if has_more_to_try else TIME_PER_TEMPLATE)
        basic = self._try_variants(0, time)
        reasons = (*self.failures, *(finding.why for finding in self.conjectures))
        if not basic and has_more_to_try and any(GAVE_UP in why for why in reasons):
            self.tried, self.conjectures, self.failures = [], [], []  # so that it can be tried again with more time
        return basic

    def _try_crude_theorem(self, clock: Clock) -> Finding | None:
        """Return a crude theorem for all n, or else for the given n."""
        setting = self.template.question.setting
        is_for_every_h = setting.summed is not None  # then the given H may still have a better theorem
        if is_for_every_h or self.template.scale:  # a step with a second scale clips or normalises
            return None
        templates = list(_variants(self.template))
        if self.template.n_is_parameter and not setting.sampled:
            templates += [replace(one.with_fixed("n", ONLY_GIVEN_WORKERS), fixes_n=True) for one in templates]
        with suppress(OutOfTime, Unsupported):
            for template in templates:
                if theorem := prove_crude_theorem(template, clock):
                    return theorem
        return None

    def _try_variants(self, max_count: int, clock: Clock) -> Finding | None:
        """Return the theorem of the first variant that has one, with up to so many further parameters."""
        scope = Scope.HYPER_PARAMETERS if max_count else Scope.NOTHING
        for variant in _variants(self.template):
            if theorem := self._try(variant, scope, max_count, clock.fraction_of_rest(TIME_PER_TEMPLATE)):
                return theorem
        return None

    def _try(self, variant: Template, scope: Scope, max_count: int, clock: Clock) -> Finding | None:
        """Choose parameters, conjecture a theorem and prove it.  If that fails, record why and return None."""
        if self.failures and clock.has_run_out():  # the answer needs at least one reason
            return None
        template = variant
        try:
            clock.report("choosing the parameters")
            with clock.limit():
                template = add_parameters(variant, scope, max_count, self._viability)
            if template in self.tried:  # another scope has led to the same parameters
                self._record_fixed(template)
                return next((theorem for known, theorem in self.theorems if known == template), None)
            self.tried.append(template)
            guess = conjecture(template, clock)
            per_memory = _try_limit_per_memory(guess, clock) if stores_noise(guess) else None
            finding = per_memory or try_to_prove(guess, clock)
        except OutOfTime:
            self.failures.insert(0, clock.gave_up)
            self._record_failure(template, clock.gave_up)
            return None
        except (NoProof, Unsupported) as why:
            self.failures.append(str(why) if isinstance(why, NoProof) else f"not supported: {why}")
            self._record_failure(template, str(why))
            return None

        if not finding.certificate:
            self.conjectures.append(finding)
            self._record_failure(template, finding.obstacle)
            return None
        self._last_success = variant, scope
        self.theorems.append((template, finding))
        return finding

    def _record_failure(self, template: Template, why: str) -> None:
        """Blame all parameters of the template, and the hyper-parameters that are tied to them."""
        _log.debug("%s", why)
        self.last_failure = why
        names = [parameter.name for parameter in template.extra_parameters]
        names += [name for name in template.question.hyper._fields if name in template.values]
        self.failure_by_name |= dict.fromkeys(names, why)
        self._record_fixed(template)

    def _record_fixed(self, template: Template) -> None:
        """Keep the template's reasons for its fixed numbers, unless one is known already."""
        self.failure_by_name = {**template.fixed, **self.failure_by_name}


def _variants(template: Template) -> Iterator[Template]:
    """Yield versions of the question that may be easier to prove, the quickest first."""
    question, setting = template.question, template.question.setting
    # Graphs that change may have both a constant p of consensus, E|W v|^2 <= (1 - p) |v|^2, and a range ``mixing`` for
    # their eigenvalues.
    radius = max(map(abs, setting.mixing)) if setting.consensus and setting.mixing else None
    without_spectrum = replace(template, question=question.assuming(mixing=None))
    if radius == 1:  # such a spectrum says little, and the theorem without it covers more graphs
        yield without_spectrum

    # If all rounds have the same mixing matrix, the Lyapunov function may use the mixed state too.
    may_assume_one_matrix = Word.GOSSIP in ScriptedRound(question).words and not setting.consensus
    for one_matrix in sorted({template.one_matrix, may_assume_one_matrix}):
        variant = replace(template, one_matrix=one_matrix)
        yield variant
        # In a linear rate, a method such as EF21 makes its progress in f - inf f, and not in the distance to x*.
        if template.take is Take.LAST:
            measure = "function_gap" if question.measure == "distance" else question.measure
            yield replace(variant, question=replace(question, measure=measure), scales_mu=True)

    if radius is not None and radius < 1:  # with rounds of several symmetric matrices, the solves may lose the interior
        yield without_spectrum


def _retry_with_other_limit(guess: Finding, clock: Clock) -> Finding | None:
    """Return a theorem with the parameters of a conjecture that has failed, for another limit on the step size."""
    was_tried_per_memory = stores_noise(guess)
    if guess.parameter_count > 1 and not was_tried_per_memory and (theorem := _try_limit_per_memory(guess, clock)):
        return theorem
    for step_limit in _shorter_limits(guess.step_limit):
        # This is the last way to these parameters, and the easiest proof.  So it gets time even if none is left.
        time = clock.fraction_of_rest(TIME_PER_SHORTER_LIMIT).with_reserve()
        with suppress(NoProof, OutOfTime, Unsupported):
            finding = try_to_prove(conjecture_for_limit(guess.template, step_limit, time), time, time_fraction=1)
            if finding.certificate:
                return finding
    return None


def _shorter_limits(step_limit: StepLimit) -> Iterator[StepLimit]:
    """Yield the limit with the next whole power of one parameter.  Roots come first, as they are often too small."""
    exponents = step_limit.exponents
    for name in sorted(exponents, key=lambda name: exponents[name].q == 1):
        yield replace(step_limit, exponents={**exponents, name: sp.floor(exponents[name]) + 1})


def _try_limit_per_memory(guess: Finding, clock: Clock) -> Finding | None:
    try:
        finding = prove_with_limit_per_memory(guess, clock)
    except (NoProof, OutOfTime, Unsupported) as why:
        _log.debug("no limit for each memory: %r", why)
        return None
    return finding if finding.certificate else None
