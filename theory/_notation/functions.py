"""The functions that a formula may use; those without a closed form are sequences, evaluated to any precision."""

from functools import lru_cache
from typing import Any

import mpmath
import sympy as sp

from verify_rates.errors import UsageError

MAX_COUNT = 20_000  # terms of a sequence; this many take a few milliseconds


class NamedSequence(sp.Function):
    """A function that SymPy does not simplify, but can evaluate to any precision."""

    is_real = True
    is_commutative = True

    @staticmethod
    def compute(*values: Any) -> Any:
        raise NotImplementedError

    def _eval_evalf(self, prec: int) -> Any:
        with mpmath.workprec(prec + 10):
            return sp.Float(self.compute(*(a._to_mpmath(prec + 10) for a in self.args)), precision=prec)


def _count(value: Any, name: str) -> int:
    if value != int(value) or not 0 <= value <= MAX_COUNT:
        raise UsageError(f"{name} takes an integer from 0 to {MAX_COUNT}, not {mpmath.nstr(value, 6)}.")
    return int(value)


class theta_ogm(NamedSequence):
    """OGM: theta_0 = 1, then (1+sqrt(4*theta^2+1))/2, and (1+sqrt(8*theta^2+1))/2 in the last of N steps."""

    nargs = 1

    @staticmethod
    def compute(N):
        theta = mpmath.mpf(1)
        steps = _count(N, "theta_ogm")
        for i in range(steps):
            theta = (1 + mpmath.sqrt((8 if i == steps - 1 else 4) * theta**2 + 1)) / 2
        return theta


class lam_fista(NamedSequence):
    """FISTA: 1, then k times (1+sqrt(4*lam^2+1))/2."""

    nargs = 1

    @staticmethod
    def compute(k):
        lam = mpmath.mpf(1)
        for _ in range(_count(k, "lam_fista")):
            lam = (1 + mpmath.sqrt(4 * lam**2 + 1)) / 2
        return lam


class u_qg(NamedSequence):
    """Quadratic growth: 1, then N times u/2+sqrt(u^2/4+2)."""

    nargs = 1

    @staticmethod
    def compute(N):
        u = mpmath.mpf(1)
        for _ in range(_count(N, "u_qg")):
            u = u / 2 + mpmath.sqrt(u**2 / 4 + 2)
        return u


class A_item(NamedSequence):
    """ITEM: 0, then N times ((1+q)*A+2*(1+sqrt((1+A)*(1+q*A))))/(1-q)^2."""

    nargs = 2

    @staticmethod
    def compute(N, q):
        if not 0 <= q < 1:
            raise UsageError(f"A_item takes q in [0, 1), not {mpmath.nstr(q, 6)}.")
        A = mpmath.mpf(0)
        for _ in range(_count(N, "A_item")):
            A = ((1 + q) * A + 2 * (1 + mpmath.sqrt((1 + A) * (1 + q * A)))) / (1 - q) ** 2
        return A


class rho_lemniscate(NamedSequence):
    """Lemniscate acceleration: rho_k of N steps falls from 1 to rho_(N+1) = 0, with
    Omega*(rho_k-rho_(k+1))^2 = rho_k*(1-rho_(k+1)^2).
    """

    nargs = 2

    @staticmethod
    def compute(N, k):
        steps, place = _count(N, "rho_lemniscate"), _count(k, "rho_lemniscate")
        return _lemniscate(steps, mpmath.mp.prec // 256 + 2)[place] if place <= steps else mpmath.mpf(0)


@lru_cache(maxsize=32)
def _lemniscate(N: int, blocks: int) -> list[Any]:
    """rho_0 to rho_N with 256*blocks bits.  Omega is the root of rho_N = 1/Omega."""

    def sequence(omega: Any) -> list[Any]:
        rho = [mpmath.mpf(1)]
        for _ in range(N):
            a = rho[-1]
            rho.append((omega * a - mpmath.sqrt(max(0, a * (omega + a - omega * a * a)))) / (omega + a))
        return rho

    with mpmath.workprec(256 * blocks):
        low, high = mpmath.mpf(1), mpmath.mpf((N + 1) ** 2)
        for _ in range(60):
            middle = (low + high) / 2
            low, high = (middle, high) if middle * sequence(middle)[-1] < 1 else (low, middle)
        return sequence(mpmath.findroot(lambda omega: omega * sequence(omega)[-1] - 1, (low, high)) if N else 1)


class twos(NamedSequence):
    """How often 2 divides k: the exponent of silver steps (the ruler sequence)."""

    nargs = 1

    @staticmethod
    def compute(k):
        count = _count(k, "twos")
        if count == 0:
            raise UsageError("twos takes an integer from 1, not 0: 2 divides 0 for ever.")
        return mpmath.mpf((count & -count).bit_length() - 1)


class largest_real_root(NamedSequence):
    """The largest real root of a*x^3+b*x^2+c*x+d."""

    nargs = 4

    @staticmethod
    def compute(a, b, c, d):
        coefficients = [a, b, c, d]
        while coefficients and coefficients[0] == 0:
            coefficients = coefficients[1:]
        if len(coefficients) < 2:
            raise UsageError(
                "largest_real_root takes a polynomial of degree 1 to 3 with a leading coefficient other than 0."
            )
        roots = mpmath.polyroots(coefficients, maxsteps=200, extraprec=4 * mpmath.mp.prec)
        near = mpmath.ldexp(1, -mpmath.mp.prec // 3)  # a triple root is known to a third of the digits
        real = [r.real for r in map(mpmath.mpc, roots) if abs(r.imag) <= near * (1 + abs(r))]
        if not real:
            raise UsageError("largest_real_root was given a polynomial without a real root.")
        return max(real)


FUNCTIONS: dict[str, Any] = {
    "Max": sp.Max,
    "Min": sp.Min,
    "sqrt": sp.sqrt,
    "log": sp.log,
    "exp": sp.exp,
    "sin": sp.sin,
    "cos": sp.cos,
    "ceiling": sp.ceiling,
    "floor": sp.floor,
    "Abs": sp.Abs,
    "Rational": sp.Rational,
    **{f.__name__: f for f in (theta_ogm, lam_fista, u_qg, A_item, rho_lemniscate, twos, largest_real_root)},
}

_ARGUMENTS = {
    "Rational": 2,
    "A_item": 2,
    "rho_lemniscate": 2,
    "largest_real_root": 4,
    "Max": None,
    "Min": None,
}  # None: one or more; else 1


def _short(text: str) -> str:
    return repr(text if len(text) <= 60 else text[:57] + "...")
