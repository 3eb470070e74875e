"""The standard letters, with their assumptions, meanings and units.  This file loads no SymPy."""

from typing import NamedTuple


class Letter(NamedTuple):
    """One letter of the field: the assumptions that are true of it, and its meaning with its unit."""

    assume: str
    meaning: str


LETTERS: dict[str, Letter] = {
    # counts
    "n": Letter("positive integer", "workers"),
    "sampled": Letter("positive integer", "workers that a step draws to take part"),
    "m": Letter("positive integer", "samples per worker"),
    "d": Letter("positive integer", "dimension"),
    "t": Letter("nonnegative integer", "iteration"),
    "T": Letter("positive integer", "steps"),
    "R": Letter("positive integer", "communication rounds"),
    "N": Letter("nonnegative integer", "steps of a worst-case statement"),
    "H": Letter("positive integer", "local steps between two averagings"),
    "k": Letter("positive integer", "kept coordinates"),
    "tau": Letter("nonnegative integer", "staleness in steps"),
    "B": Letter("positive integer", "batch size per worker"),
    # the method
    "gamma": Letter("positive", "step size"),
    "eta": Letter("positive", "a second step size"),
    "beta": Letter("nonnegative", "momentum"),
    "alpha": Letter("real", "a parameter of a method"),
    "theta": Letter("real", "a parameter of a method"),
    "p": Letter("nonnegative", "a probability"),
    "a": Letter("real", "a free constant of a statement"),
    "b": Letter("real", "a free constant of a statement"),
    "c": Letter("real", "a free constant of a statement"),
    "q": Letter("real", "a ratio of constants, such as mu/L"),
    "s": Letter("nonnegative", "a root, such as sqrt(eps)"),
    "u": Letter("real", "a free constant of a statement"),
    **dict.fromkeys(("C", "C1", "C2", "C3", "C4"), Letter("positive", "an unknown constant of a bound")),
    # the problem
    "L": Letter("positive", "smoothness of f"),
    "L_max": Letter("positive", "largest smoothness of a worker's function"),
    "mu": Letter("real", "strong convexity of f (0: convex; negative: weakly convex)"),
    "mu_min": Letter("real", "smallest strong convexity of a worker's function"),
    "kappa": Letter("positive", "condition number L/mu"),
    "M": Letter("nonnegative", "Lipschitz constant of f"),
    "D": Letter("nonnegative", "diameter of a set"),
    "G2": Letter("nonnegative", "bound on the squared gradient norm"),
    "sigma": Letter("nonnegative", "standard deviation of the gradient noise, or a relative accuracy"),
    "sigma2": Letter("nonnegative", "variance of a worker's gradient noise"),
    "sigma2_star": Letter("nonnegative", "variance of the gradient noise at x*, mean over the workers"),
    "sigma2_sup": Letter("nonnegative", "variance of the gradient noise, supremum over x and workers"),
    "noise_growth": Letter("nonnegative", "the variance is at most sigma2 + noise_growth ||grad f_i||^2"),
    "dissimilarity": Letter("nonnegative", "the heterogeneity is at most zeta2_sup + dissimilarity ||grad f||^2"),
    "zeta2": Letter("nonnegative", "heterogeneity"),
    "zeta2_star": Letter("nonnegative", "heterogeneity at x*: mean_i ||grad f_i(x*)||^2"),
    "zeta2_sup": Letter("nonnegative", "heterogeneity: sup_x mean_i ||grad f_i(x) - grad f(x)||^2"),
    "zeta2_affine": Letter(
        "nonnegative", "heterogeneity beside ||grad f||^2: mean_i ||grad f_i||^2 <= zeta2_affine + ||grad f||^2"
    ),
    "lam": Letter("real", "a curvature, an eigenvalue, or the weight of a Lyapunov function"),
    "lam_2": Letter("real", "second eigenvalue of a Laplacian, from below"),
    "lam_m": Letter("real", "largest eigenvalue of a Laplacian"),
    # compressors
    "delta": Letter("positive", "contraction of a compressor"),
    "eps": Letter("nonnegative", "1 - delta, or a target accuracy"),
    "omega": Letter("nonnegative", "variance of an unbiased compressor"),
    "Delta2": Letter("nonnegative", "squared error of an absolute compressor"),
    "bytes_share": Letter("positive", "share of the bytes that is sent"),
    # initial conditions and rates
    "R2": Letter("nonnegative", "initial ||x0 - x*||^2"),
    "F0": Letter("nonnegative", "initial f(x0) - f*"),
    "G0": Letter("nonnegative", "initial ||grad f(x0)||^2"),
    "E0": Letter("nonnegative", "initial mean_i ||e_i||^2"),
    "V0": Letter("nonnegative", "initial value of a Lyapunov function"),
    "accuracy": Letter("positive", "the accuracy that a count of steps reaches"),
    "rho": Letter("nonnegative", "a rate, or the square of a mixing matrix's second largest singular value"),
    # time
    "T_comp": Letter("nonnegative", "compute time of one step, s"),
    "T_tx": Letter("nonnegative", "transmission time of one message, s"),
    "lat": Letter("nonnegative", "latency, s"),
    "bw": Letter("positive", "bandwidth, bytes per s"),
    "size": Letter("nonnegative", "bytes of one message"),
}
