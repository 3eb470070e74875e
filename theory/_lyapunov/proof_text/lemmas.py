"""The lemmas that the proof of a rate cites, as its page states them in LaTeX.

One lets a proof cover every number H of local steps: a round is one step along the mean of its H gradients, whose noise
has the variance sigma2/H at most.  Another covers every delay tau, by bounding the sum of the messages in flight.
Others treat stale models, directed graphs, masks, entrywise factors, Adam, and decreasing steps.

``lemmas_of`` chooses those that a round uses, and fills the gaps in their texts, which are marked by @.
``of_decreasing_steps`` writes the last one.  Nothing is proved here: the checker tests their hypotheses, and
``proofs_check/_checker/README.md`` proves them.  A page cites them by their names there.
"""

import math

from verify_rates.solvers._operators.builtin_operators import Share
from verify_rates.theory._lyapunov.adam.long_run import LARGE_ROOT, LEAST_EPS, LOGARITHM
from verify_rates.theory._lyapunov.proof.rate_program import Shape, Take
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.scripts.script import Word
from verify_rates.theory._typeset.text import Block, NewParagraph

LEFT_OVER = "Z"  # the part of V that holds what the lemma on delays leaves over
POINTS = r"Let $x_j$, $j < H$, be a worker's points in a round, and $G_j$ its gradients there, with their noise. "
SIZE = r"T(v, b) = \mathbb E\|v + b\,\nabla f_i(x_J)\|^2 + b^2 \sigma^2/"
EQUAL_WEIGHTS = (
    rf"Lemma (local steps). {POINTS}Let $J$ be uniform below $H$. The mean of the $G_j$ is "
    r"$\mathbb E_J \nabla f_i(x_J)$ plus a noise with mean $0$ and variance at most $\sigma^2/H$. "
    r"If $v$ is known at the start of the round, and $d_j = \frac1H \sum_{l<j} a_{jl}\,(v + b\,G_l)$ with numbers "
    r"$|a_{jl}| \le 1$, then $\mathbb E\|d_J\|^2 \le (1 - \frac1H)\,T(v, b)$ and $\mathbb E\|d_H\|^2 \le 2\,T(v, b)$, "
    rf"where ${SIZE}H$. "
)
DRIFT = "The drift $x_J - x_0$ is such a $d_J$. "
MOMENTUM = (
    r"One field $m$ fades by a factor $r$ in each local step, so that $m_H = r^H m_0 + d_H$. "
    r"The drift $x_J - x_0$ is the sum of two such $d_J$ and of a multiple of $(1 - r^J)\,m_0$. "
)
PROXIMAL = (
    rf"Lemma (local steps). {POINTS}A local step keeps the share $r$ of the point, so step $j$ has the weight "
    r"$r^{H-1-j}$. Let $W$ be the sum of the weights, and let $J$ follow them. The weighted mean of the $G_j$ is "
    r"$\mathbb E_J \nabla f_i(x_J)$ plus a noise with mean $0$ and variance at most $\sigma^2/W$. "
    r"If $x_j - x_0 = \frac1W \sum_{l<j} r^{j-1-l}\,(v + b\,G_l)$, where $v$ is known at the start of the round, then "
    rf"$(1 - 8\,b^2 L^2)\,\mathbb E\|x_J - x_0\|^2 \le 2\,T(v, b)$, where ${SIZE}W$. "
)
GROWING = (
    r"The noise depends on the point. Let $\Gamma$ be the expectation of the second term of its bound at $x_J$. "
    r"Then $\sigma^2$ stands for $\sigma^2 + \Gamma$ in that variance, and for $\sigma^2 + 2 \Gamma$ in $T$. "
)
GROWING_FOR_EVERY_H = r"The proof bounds $\Gamma/H$ by $\Gamma$. "
ONE_STEP = "So a round is one step along that mean, and this bound on the drift is used like an assumption. "
SCALED = r"That step depends on $H$ only through $\gamma @count$ and $\sigma^2/@count$, so one proof covers every $H$. "
INSIDE = "The mean of the measure over a round is its expectation at a step that has the distribution of $J$. "
CHAPTER = "Why a certificate proves its sentence"
MASK = (
    r"Lemma (masks). A shared mask $M$ gives $M v_i = M \bar v + M e_i$, where $e_i = v_i - \bar v$. "
    r"The first part cancels before it reaches a model or a gradient, so all fields below are meant without it. "
    r"The second has $\mathbb E\|M e_i - e_i\|^2 \le (1 - p_M)\,\mathbb E\|e_i\|^2$."
)
SHARES = (
    r"Lemma (shares). If every entry of $u$ is that of $v$ times a number in $[0, 1]$, then "
    r"$\langle u, v - u\rangle \ge 0$, on whatever these numbers depend. "
    r"A mask on $v$ gives such a $u$. Factors between $a$ and $b$, as of uneven weights or of a bounded divisor, give "
    r"$a\,v + (b - a)\,u$. The proof knows nothing else of these operations."
)
LONG_RUN = (
    r"Lemma (Adam in the long run). Let the momentum $m$ have the memory $\beta$. "
    r"Let the squares have the memory $\theta$, and let $a$ be the running mean with their weights. "
    r"After $t$ squares, a bias correction keeps at least the share $\sqrt{1 - \theta^t}$ of the quotient $u$. "
    r"If $0 \le \beta < \theta$, and $u$ is $m/(\sqrt v + e)$ up to that correction, with $e \ge @least$ "
    r"in every step, then in each entry the sum of "
    r"$u^2 - C - \frac{1 - \beta}{1 - \theta}\,(a - m)^2/@root^2$ over any consecutive steps is at most "
    r"$@logarithm\,C/(1 - \theta)$, where $C = (1 - \beta)/(\theta - \beta)$. "
    r"$V$ may read $t$, and what is left of that limit."
)
IN_FLIGHT = (
    r"Lemma (delays). Write the message of round $k$ as $\phi_k + \xi_k + \pi_k - \pi_{k+1}$, where $\xi_k$ are "
    r"its fresh draws, and $\pi$ is @p. Then the sum $S_k$ of the messages in flight has "
    r"$S_k + \pi_k = \sum_j \phi_j + \sum_j \xi_j + \pi_{k-\tau}$, over @j. "
    r"Summed over all $k < K$@weights, the expected squares of these three parts are at most "
    r"$@kappa\tau^2\,\mathbb E\|\phi_k\|^2$, $@kappa\tau\,\mathbb E\|\xi_k\|^2$ and $@kappa\mathbb E\|\pi_k\|^2$, "
    r"and that of the arrival is at most @arrival that of the message. "
    r"The same sums bound $\mathbb E\|S_K + \pi_K\|^2$. "
    rf"Let ${LEFT_OVER}$ add up what these inequalities leave over, with the certificate's multipliers@discount. "
    rf"Then ${LEFT_OVER}_0 = 0$ and $\mathbb E\,{LEFT_OVER}_k \ge 0$."
)
STALE = (
    r"Lemma (stale models). Write the move of the shared model in round $k$ as $\phi_k + \xi_k$, where $\xi_k$ are its "
    r"fresh draws. A worker's stale model differs from the present one by the sum of at most $\tau$ latest $\phi_j$, "
    r"and by that of the same $\xi_j$. Summed over all $k < K$@weights, the expected squares of these two parts are at "
    r"most $@kappa\tau^2\,\mathbb E\|\phi_k\|^2$ and $@kappa\tau \min(\tau, 9)\,\mathbb E\|\xi_k\|^2$, in the mean "
    r"over the workers. The first bound is Young's inequality, and the $9$ comes from Doob's. "
    rf"Let ${LEFT_OVER}$ add up what these inequalities leave over, with the certificate's multipliers@discount. "
    rf"Then ${LEFT_OVER}_0 = 0$ and $\mathbb E\,{LEFT_OVER}_k \ge 0$."
)
DIRECTED = (
    r"Lemma (directed graphs). What a call of push or gossip returns is a known part plus a fading sum $e_j$, "
    r"as in the assumptions. @parts "
    r"The assumed gains bound the sum of the $\mathbb E\|e_k\|^2$ over all $k < K$@weights. "
    rf"Let ${LEFT_OVER}$ add up what these inequalities leave over, with the certificate's multipliers@discount. "
    rf"Then ${LEFT_OVER}_0 = 0$ and $\mathbb E\,{LEFT_OVER}_k \ge 0$. "
)
OF_PUSH_SUM = "For push-sum, the known part is the mean total, which moves by the mean of what the workers add."
OF_PERRON_VECTORS = (
    "The Perron vectors give the known parts of gossip and of a plain push, "
    "whose $d_j$ come from the change of the argument since the last result."
)
SECOND_STORAGE = (
    rf" Let ${LEFT_OVER}'$ be the same for the multipliers and the factor of $U$'s descent, "
    rf"and add ${LEFT_OVER}' - {LEFT_OVER}$ to the $U$ below."
)


def _reference(*names: str) -> str:
    """The sentence that says where these lemmas are proved."""
    lemmas = "Lemmas" if len(names) > 1 else "Lemma"
    return f"This is proved in the documentation of verify-rates ({CHAPTER}, {lemmas} {listed(names)})."


def of_decreasing_steps(slowness: int, growth: int, degree: int, has_two_functions: bool) -> Block:
    """How the bound for steps like 1/k follows from the inequalities for a constant step."""
    functions = "$V$ and $V + U$ grow" if has_two_functions else "$V$ grows"
    second = (
        r", and then $\mathbb E\,V_k + \mathbb E\,U_k$ likewise with $A + A'$ and $6 \Phi(\gamma_k)$"
        * has_two_functions
    )
    return NewParagraph(
        r"For decreasing steps, let $\Phi(\gamma)$ be the terms of the first bound that do not fall with $k$, and let "
        r"$\rho_k$ be $\rho$ at $\gamma_k$. "
        rf"Then $R = \gamma_k/\gamma_{{k+1}} = 1 + (1 - \rho_k)/{slowness}$, "
        rf"and so $R^{{{slowness}}} \le e^{{1 - \rho_k}}$. "
        rf"It was checked that {functions} by at most the factor $R^{{{growth}}}$ "
        rf"as $\gamma_{{k+1}}$ replaces $\gamma_k$, and that $\Phi(\gamma_k) \le R^{{{degree}}} \Phi(\gamma_{{k+1}})$. "
        r"By induction, the inequalities above give "
        rf"$\mathbb E\,V_k \le (\gamma_k/\gamma)^{{{slowness - growth}}} A + 2 \Phi(\gamma_k)${second}. "
        + _reference("K")
    )


def _of_local_steps(scripted: ScriptedRound, is_inside: bool, is_for_every_H: bool) -> str:
    calls = [call for step in scripted.all_steps for call in step.calls if call.drift]
    is_weighted = any(call.drift and call.drift.loop for call in calls)
    if is_weighted:
        text, names = PROXIMAL, ["H3"]
    elif Word.LOCAL_REST in scripted.words:
        text, names = EQUAL_WEIGHTS + MOMENTUM, ["H1", "H2"]
    else:
        text, names = EQUAL_WEIGHTS + DRIFT, ["H1"]
    if scripted.setting.noise_grows:
        text += GROWING + GROWING_FOR_EVERY_H if is_for_every_H else GROWING
        names.append("H6")
    text += ONE_STEP
    if is_inside:
        text += INSIDE
        names.append("H4")
    if is_for_every_H:
        text += SCALED.replace("@count", "W" if is_weighted else "H")
        names.append("H5")
    return text + _reference(*sorted(names))


def _of_delays(is_mean: bool, may_vary: bool, text: str = IN_FLIGHT) -> str:
    kappa = "" if is_mean else r"\frac43"
    pieces = {
        "@p": "$0$" if may_vary else "a combination of the fields that starts at $0$, such as an error memory",
        "@j": r"the rounds $k - \tau \le j < k$" + " whose message is late" * may_vary,
        "@weights": "" if is_mean else r" with the weights $\rho^{-k}$, where $\tau (1 - \rho) \le \frac14$",
        "@kappa": kappa and rf"{kappa}\,",
        "@arrival": rf"${kappa}(\tau + 1)$ times" if may_vary else kappa and f"${kappa}$ times",
        "@discount": "" if is_mean else r", and let it fade by $\rho$ in each round",
    }
    for place, piece in pieces.items():
        text = text.replace(place, piece)
    return text.replace("  ", " ")


def _of_directed_graph(scripted: ScriptedRound, is_mean: bool) -> str:
    setting = scripted.setting
    lemmas = {"G1": OF_PERRON_VECTORS} if setting.directed else {}
    lemmas |= {"G2": OF_PUSH_SUM} if setting.gain else {}
    text = DIRECTED.replace("@parts", " ".join(lemmas.values()))
    text = text.replace("@weights", "" if is_mean else r" with the weights $\rho^{-k}$")
    return _of_delays(is_mean, False, text) + _reference(*lemmas, "D2")


def _of_the_long_run() -> str:
    text = LONG_RUN.replace("@least", f"10^{{{math.log10(LEAST_EPS):.0f}}}")
    return text.replace("@root", str(LARGE_ROOT)).replace("@logarithm", str(LOGARITHM))


def lemmas_of(scripted: ScriptedRound, shape: Shape, storages: int = 1, is_for_every_H: bool = False) -> list[Block]:
    """Those that the proof about this round uses."""
    texts = []
    is_plain_mean = shape.take is not Take.LAST and not shape.is_weighted
    if scripted.setting.summed is not None:
        texts.append(_of_local_steps(scripted, shape.take is Take.MEAN_OF_STEPS, is_for_every_H))
    if scripted.keeps_sums:
        delays = _of_delays(is_plain_mean, scripted.setting.any_delays) + SECOND_STORAGE * (storages > 1)
        texts.append(f"{delays} {_reference('D1', 'D2')}")
    if scripted.reads_stale:
        reads = _of_delays(is_plain_mean, False, STALE) + SECOND_STORAGE * (storages > 1)
        texts.append(f"{reads} {_reference('W1', 'W2', 'D2')}")
    if scripted.setting.is_directed:
        texts.append(_of_directed_graph(scripted, is_plain_mean))
    if scripted.setting.mask:
        texts.append(f"{MASK} {_reference('M')}")
    if any(isinstance(operator, Share) for operator, _ in scripted.operators):
        texts.append(f"{SHARES} {_reference('F')}")
    texts += [_of_the_long_run()] if scripted.long_run else []
    return list(map(NewParagraph, texts))
