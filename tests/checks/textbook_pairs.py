"""Textbook theorems without grids, each with a false copy.  They are recalled, and the search was developed on them."""

import verify_rates as vr

PAIRS = {}


def pair(name, method, measure, functions, true, false, *, take="last", when=(), setting=None, **lets):
    assumed = vr.Setting(functions, per_worker=True, **(setting or {}))
    fields = {"measure": measure, "take": take, "lets": lets, "when": when, "setting": assumed, "source": "derived"}
    PAIRS[name] = [vr.Claim(f"textbook.{name}", "A theorem.", method, bound=one, **fields) for one in (true, false)]


CONVEX, GAP, GRADIENT = "smooth_strongly_convex", "function_gap", "grad_norm"
COMPOSITE, GAME = "f: smooth_convex + h: convex", "f: lipschitz_monotone + h: convex"
ALONE, NOISY = {"n": 1}, {"noise": True}
AVERAGE = "average_iterate"

pair("huber", "gd", GAP, CONVEX, "L*R2/(4*N + 2)", "L*R2/(5*N) + L*R2/N**2", gamma="1/L")
pair("hidden", "gd", GAP, CONVEX, "O(1/N)", "O(1/N**2)", when=("gamma <= 1/L",))
pair("hidden_gap", "gd", GRADIENT, "smooth", "O(1/N)", "O(1/N**2)", take="best", gamma="1/L")
pair("nesterov", "nesterov", GAP, CONVEX, "O(L*R2/N**2)", "O(L*R2/N**3)", gamma="1/L", beta="t/(t + 3)")
pair("fista", "fista", GAP, COMPOSITE, "2*L*R2/(N + 1)**2", "50*L*R2/(N + 1)**2.5", gamma="1/L", beta="t/(t + 3)")
pair("ista", "proximal_gradient", GAP, COMPOSITE, "O(L*R2/N)", "O(L*R2/N**1.5)", gamma="1/L")
pair(
    "subgradient",
    "gd",
    GAP,
    "convex_lipschitz",
    "L*sqrt(R2/N)",
    "8*L*sqrt(R2)/N",
    take=AVERAGE,
    setting=ALONE,
    gamma="sqrt(R2/N)/L",
)
pair(
    "subgradient_order",
    "gd",
    GAP,
    "convex_lipschitz",
    "O(1/sqrt(N))",
    "O(1/N)",
    take="best",
    setting=ALONE,
    gamma="c/sqrt(N)",
)
pair(
    "subgradient_floor",
    "gd",
    GAP,
    "convex_lipschitz",
    "O(R2/(gamma*N) + gamma*L**2)",
    "O(R2/(gamma*N) + gamma*L)",
    take="best",
)
pair(
    "subgradient_schedule",
    "gd",
    GAP,
    "convex_lipschitz",
    "O(log(N)/sqrt(N))",
    "O(1/N)",
    take="best",
    gamma="1/sqrt(t + 1)",
)
pair(
    "noisy_subgradient",
    "gd",
    GAP,
    "convex_lipschitz",
    "O(R2/(gamma*N) + gamma*(L**2 + sigma2))",
    "O(R2/(gamma*N**2) + gamma*(L**2 + sigma2))",
    take=AVERAGE,
    setting=NOISY,
)
pair(
    "rotation",
    "gd",
    "distance",
    "lipschitz_monotone",
    "O((1 - mu**2/L**2)**N*R2)",
    "O((1 - 1.5*mu**2/L**2)**N*R2)",
    when=("mu > 0", "mu <= L/2"),
    gamma="mu/L**2",
)
pair(
    "extragradient",
    "extragradient",
    "distance",
    GAME,
    "(1 - mu/(4*L))**N*R2",
    "4*(1 - sqrt(mu/L)/4)**N*R2",
    when=("mu > 0",),
    gamma="1/(4*L)",
)
pair("cocoercive", "gd", GRADIENT, "cocoercive", "O(L**2*R2/N)", "O(L**2*R2/N**2)", gamma="1/L")
pair(
    "averaged", "gd", GRADIENT, "nonexpansive_residual", "4*R2/(N + 1)", "40*R2/(N + 1)**2", setting=ALONE, gamma="1/2"
)
pair("proximal_point", "fedprox", GAP, "convex", "O(R2/(gamma*N))", "O(R2/(gamma*N**2))", setting=ALONE)
pair(
    "frank_wolfe",
    "frank_wolfe",
    GAP,
    "f: smooth_convex + h: bounded_indicator(L=D)",
    "2*L*D**2/(N + 2)",
    "8*L*D**2/(N + 2)**2",
    setting=ALONE,
    gamma="2/(t + 2)",
)
pair(
    "frank_wolfe_order",
    "frank_wolfe",
    GAP,
    "f: smooth_convex + h: bounded_indicator(L=D)",
    "O(L*D**2/N)",
    "O(L*D**2/N**2)",
    setting=ALONE,
    gamma="2/(t + 2)",
)
pair(
    "lojasiewicz",
    "gd",
    GAP,
    "smooth_lojasiewicz",
    "O((1 - mu/L)**N)",
    "O((1 - sqrt(mu/L))**N)",
    when=("mu > 0", "mu < L"),
    setting=ALONE,
    gamma="1/L",
)
pair(
    "decreasing",
    "gd",
    "distance",
    CONVEX,
    "O(1/N)",
    "O(1/N**2)",
    when=("mu > 0",),
    setting=NOISY,
    gamma="2/(mu*t + 4*L)",
)
pair(
    "leading_term",
    "gd",
    "distance",
    CONVEX,
    "O(sigma2/(mu**2*n*N))",
    "O(sigma2/(mu**2*n*N**1.5))",
    when=("mu > 0",),
    setting=NOISY,
    gamma="2/(mu*t + 4*L)",
)
pair(
    "bounded_gradients",
    "gd",
    "distance",
    CONVEX,
    "4*G2/(mu**2*N)",
    "40*G2/(mu**2*N**2)",
    when=("mu > 0",),
    setting=NOISY | ALONE,
    gamma="1/(mu*(t + 1))",
)
pair(
    "speed_up",
    "gd",
    GRADIENT,
    "smooth",
    "O(1/sqrt(n*N))",
    "O(1/(n*sqrt(N)))",
    take="mean",
    setting=NOISY,
    gamma="sqrt(n/N)",
)
pair(
    "local",
    "local_sgd",
    GRADIENT,
    "smooth",
    "O(1/sqrt(n*N))",
    "O(1/sqrt(n*H*N))",
    take="mean",
    setting=NOISY,
    when=("zeta2_sup <= 1",),
    gamma="sqrt(n/N)/L",
)
pair(
    "feedback",
    "ef_sgd",
    GRADIENT,
    "smooth",
    "O(1/sqrt(N))",
    "O(1/N)",
    take="mean",
    setting=NOISY | ALONE | {"compressor": "contractive"},
    gamma="1/sqrt(N)",
)
pair(
    "proximal_noise",
    "proximal_gradient",
    "distance",
    "f: smooth_strongly_convex + h: convex",
    "O((1 - gamma*mu)**N*R2 + gamma*sigma2/(mu*n))",
    "O((1 - gamma*mu)**N*R2 + gamma*sigma2/(L*n))",
    when=("mu > 0", "gamma <= 1/L"),
    setting=NOISY,
)
