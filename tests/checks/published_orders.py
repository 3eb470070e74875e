"""Ten published O(...) theorems that the catalogue lacks, each with a false variant.

All are recalled, not read. They are typed for a constant step size, before it is tuned, and a step limit may be
stricter than the paper's. A variant differs from its theorem in one factor or one step limit.
"""

from typing import NamedTuple

import verify_rates as vr


class Case(NamedTuple):
    true: vr.Claim
    damaged: vr.Claim


def case(name, source, *, bound, when, damage, **fields):
    """The theorem, and the same with the text ``damage[0]`` replaced by ``damage[1]``."""
    right, wrong = damage
    assert sum(text.count(right) for text in (bound, *when)) == 1

    def claim(kind, put):
        return vr.Claim(
            f"published_orders.{name}.{kind}",
            f"After {source}.",
            bound=bound.replace(right, put),
            when=tuple(text.replace(right, put) for text in when),
            source="derived",
            **fields,
        )

    return Case(claim("true", right), claim("damaged", wrong))


def nonconvex(**more):
    return vr.Setting(functions="smooth", per_worker=True, **more)


CASES = {
    # Recalled. False: nothing moves for tau steps, so at N = tau the ratio grows like sqrt(tau).
    "delay": case(
        "delay",
        "Stich and Karimireddy 2020, delayed SGD",
        method="delayed_sgd",
        measure="grad_norm",
        take="best",
        bound="O(F0/(gamma*N)) + O(gamma*L*sigma2)",
        when=("tau >= 1", "gamma <= 1/(10*L*tau)"),
        damage=("10*L*tau", "10*L*sqrt(tau)"),
        setting=nonconvex(noise=True, n=1),
    ),
    # Recalled. False: if each of two workers sends with probability delta, E x^2 settles near (gamma*zeta/delta)^2.
    "feedback": case(
        "feedback",
        "Stich 2020, error feedback on heterogeneous data",
        method="ef_sgd",
        measure="grad_norm",
        take="best",
        bound="O(F0/(gamma*N)) + O(gamma*L*sigma2/n) + O(gamma**2*L**2*(sigma2/delta + zeta2_sup/delta**2))",
        when=("gamma <= delta/(14*L)",),
        damage=("zeta2_sup/delta**2", "zeta2_sup/delta"),
        setting=nonconvex(noise=True, compressor="contractive"),
    ),
    # Recalled. False: on a parabola the squared gradient settles near a*L*sigma2/2, whatever beta is.
    "momentum": case(
        "momentum",
        "Liu, Gao and Yin 2020, SGD with momentum",
        method="sgd_momentum",
        measure="grad_norm",
        take="best",
        lets={"gamma": "a*(1-beta)", "nesterov": "0"},
        bound="O(F0/(a*N)) + O(a*L*sigma2)",
        when=("beta >= 0", "beta < 1", "a <= (1-beta)/(4*L)"),
        damage=("a*L*sigma2", "a*(1-beta)*L*sigma2"),
        setting=nonconvex(noise=True, n=1),
    ),
    # Recalled. False: only S workers average their noise, so with a long server step the ratio grows like M/S.
    "fedavg": case(
        "fedavg",
        "Karimireddy et al. 2020, FedAvg with S of M workers",
        method="fedavg",
        measure="grad_norm",
        take="best",
        letters={"R": "N/H", "K": "H", "M": "n", "S": "sampled", "eta_l": "gamma", "eta_g": "alpha"},
        lets={"p": "1"},
        bound=(
            "O(F0/(eta_l*eta_g*K*R)) + O(eta_l*eta_g*L*sigma2/S) + O(eta_l*eta_g*K*L*(1-S/M)*zeta2_sup/S)"
            " + O(eta_l**2*L**2*(K*sigma2 + K**2*zeta2_sup))"
        ),
        when=("eta_g >= 1", "eta_l <= 1/(16*L*K*eta_g)"),
        damage=("sigma2/S", "sigma2/M"),
        setting=nonconvex(noise=True),
    ),
    # Recalled. False: on a parabola E x^2 grows in every step once gamma*L*(1 + omega/n) > 2.
    "quantised": case(
        "quantised",
        "Horvath et al. 2019, SGD with unbiased compression",
        method="cgd",
        measure="grad_norm",
        take="best",
        bound="O(F0/(gamma*N)) + O(gamma*L*((1+omega)*sigma2 + omega*zeta2_sup)/n)",
        when=("gamma <= 1/(L*(1+omega/n))",),
        damage=("1+omega/n", "1+sqrt(omega/n)"),
        setting=nonconvex(noise=True, compressor="unbiased"),
    ),
    # Recalled. False: one worker is most likely silent for 0.1/p steps, so the ratio grows like 1/p.
    "ef21_pp": case(
        "ef21_pp",
        "Fatkhullin et al. 2021, EF21 with partial participation",
        method="ef21_pp",
        measure="grad_norm",
        take="best",
        bound="O(F0/(gamma*N)) + O(zeta2_sup/(p*delta*N))",
        when=("p > 0", "p <= 1", "gamma <= O(p*delta/L)"),
        damage=("O(p*delta/L)", "O(delta/L)"),
        setting=nonconvex(compressor="contractive"),
    ),
    # Recalled. False: with two curvatures the mean model settles at a distance of order gamma*zeta/(1 - rho).
    "gossip": case(
        "gossip",
        "Koloskova et al. 2020, decentralised SGD on non-convex functions",
        method="gossip_sgd",
        measure="grad_norm",
        take="mean",
        bound="O(F0/(gamma*N)) + O(gamma*L*sigma2/n) + O(gamma**2*L**2*(sigma2/(1-rho) + zeta2_sup/(1-rho)**2))",
        when=("rho < 1", "gamma <= O((1-rho)/L)"),
        damage=("zeta2_sup/(1-rho)**2", "zeta2_sup/(1-rho)"),
        setting=nonconvex(noise=True, one_matrix=True),
    ),
    # Recalled. False: if one worker's function is concave at the minimiser, slow mixing makes that point unstable.
    "tracking": case(
        "tracking",
        "Xin, Khan and Kar 2021, gradient tracking",
        method="gradient_tracking",
        measure="grad_norm",
        take="mean",
        bound=(
            "O(F0/(gamma*N)) + O(gamma*L*sigma2/n) + O(gamma**2*L**2*sigma2/(1-rho)**3)"
            " + O(gamma**2*L**2*(zeta2_sup + L*F0)/((1-rho)**3*N))"
        ),
        when=("rho < 1", "gamma <= (1-rho)**2/(50*L)"),
        damage=("(1-rho)**2/(50*L)", "1/(50*L)"),
        setting=nonconvex(noise=True, one_matrix=True),
    ),
    # Recalled. False: with two curvatures the fixed point is off by order gamma*H*zeta, so the ratio grows like H.
    "local": case(
        "local",
        "Koloskova et al. 2020, local SGD on convex functions",
        method="local_sgd",
        measure="function_gap",
        take="average_iterate",
        lets={"mu": "0"},
        bound="O(R2/(gamma*N)) + O(gamma*sigma2/n) + O(gamma**2*L*(H*sigma2 + H**2*zeta2_star))",
        when=("gamma <= O(1/(L*H))",),
        damage=("H**2*zeta2_star", "H*zeta2_star"),
        setting=vr.Setting(noise=True, per_worker=True),
    ),
    # Recalled. False: the noise is compressed too, so on a parabola E x^2 settles above gamma*omega*sigma2/(2*mu*n).
    "diana": case(
        "diana",
        "Horvath et al. 2019, DIANA with noise",
        method="diana",
        measure="distance",
        take="last",
        lets={"beta": "1/(1+omega)"},
        bound="O((1-gamma*mu)**N*(R2 + gamma**2*omega*(1+omega)*zeta2_star/n)) + O(gamma*(1+omega)*sigma2/(mu*n))",
        when=("mu > 0", "gamma <= 1/(L*(1+6*omega/n))", "gamma <= 1/(2*mu*(1+omega))"),
        damage=("(1+omega)*sigma2", "sigma2"),
        setting=vr.Setting(noise=True, per_worker=True, compressor="unbiased"),
    ),
}
