"""Read the settings that every function and command spells alike: a method with its values, delta, and a target."""

import logging
import math
import re
from collections.abc import Mapping
from numbers import Real

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, quoted
from verify_rates.solvers._hyper.learning_rate import with_gamma
from verify_rates.solvers._specs import option, split_spec
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.method import REGISTRY, Method, get_method

with later():
    from verify_rates.solvers.compressors import get_compressor

SPARSIFIERS = ("topk", "randk", "block_topk", "dct_topk", "sampled_topk")
SAME_DELTA = 1.1  # a delta that was rounded by less than this factor is not worth a word
OF_THE_MESSAGES = ("compressor", "delta")  # they may stand in a method's brackets too


def has_values(method: object) -> bool:
    return (
        isinstance(method, str)
        and "(" in method
        and method.partition("(")[0].strip().isidentifier()
        and method not in REGISTRY
    )


def split_method(text: str) -> tuple[str, dict[str, str]]:
    """Separate a method's name from the texts of its values.

    >>> split_method("dd_ef_sgd(tau=2, compressor=topk:10%)")
    ('dd_ef_sgd', {'tau': '2', 'compressor': 'topk:10%'})
    """
    name, unnamed, values = split_spec(text, "method")
    if unnamed:
        raise UsageError(f"{unnamed[0]!r} of {name} is not of the form key=value, as in 'local_sgd(H=8)'.")
    return name, values


def joined(first: Mapping[str, object], second: Mapping[str, object]) -> dict[str, object]:
    """Return the values of both, which may not give the same one."""
    for name in first:
        if second.get(name) is not None:
            raise UsageError(f"{name} is given twice; give every key once.")
    return {**first, **{name: value for name, value in second.items() if name not in first}}


def unpack_method(given: dict[str, object]) -> None:
    """Among the arguments of a function, move the values in the method's brackets to their places."""
    name, texts = split_method(str(given["method"]))
    method, hyper = get_method(name), given.get("hyper") or {}
    if not isinstance(hyper, Mapping):
        raise UsageError(f"beside the values in {given['method']!r}, give further ones as a dict.")
    values = {key: option(text) for key, text in texts.items()}
    messages = {key: values.pop(key) for key in OF_THE_MESSAGES if key in values and key not in method.hyper._fields}
    given |= joined(messages, given)
    given |= {"method": name, "hyper": joined(with_gamma(method, values), with_gamma(method, hyper))}


def with_quotient(text: str) -> object:
    """Read an option's text, which may also be a quotient of whole numbers.

    >>> with_quotient("1/8"), with_quotient("1/L")
    (0.125, '1/L')
    """
    quotient = re.fullmatch(r"(\d{1,18}) ?/ ?([1-9]\d{0,17})", text.strip())
    return int(quotient[1]) / int(quotient[2]) if quotient else option(text)


def read_share(value: object, name: str) -> float:
    """Read a number, which may be a text such as "1%".

    >>> read_share("1%", "target"), read_share("0.25", "delta")
    (0.01, 0.25)
    """
    text = value.strip() if isinstance(value, str) else ""
    number = with_quotient(text.removesuffix("%").strip()) if text else value
    if isinstance(number, bool) or not isinstance(number, Real):
        raise UsageError(f"{name} is a fraction, as 0.01 or 1%, not {quoted(value)}.")
    return float(number) / 100 if text.endswith("%") else float(number)


def read_target(value: object) -> float:
    share = read_share(value, "the target")
    if not 0 < share < 1:
        raise UsageError(f"the target is a fraction of the first error or an accuracy, between 0 and 1, not {value}.")
    return share


def is_visibly_rounded(asked: float, used: float) -> bool:
    return not 1 / SAME_DELTA < used / asked < SAME_DELTA


def sparsifier_at(delta: object, like: object, method: Method, d: int | None = None) -> str:
    """Name the compressor that keeps the share delta: of the given kind, or else of the method's own, or top-k.

    In the dimension d it keeps the nearest whole number of entries, so that a printed delta can be typed back.

    >>> sparsifier_at(0.2, "randk(scaled=true)", get_method("cgd"))
    'randk(k=20%, scaled=true)'
    """
    share = read_share(delta, "delta")
    if not 0 < share <= 1:
        raise UsageError(f"delta is the compression ratio k/d, above 0 and at most 1, not {delta!r}.")
    if not isinstance(like, str) and is_own(like):  # whatever its name, it is not our sparsifier
        raise UsageError(
            "delta is the share that a built-in sparsifier keeps; leave it out beside your own compressor."
        )
    kind = (method.compressor or "topk") if str(like) in ("None", "identity") else str(like)
    name, unnamed, options = split_spec(kind, "compressor")
    if name not in SPARSIFIERS or len(unnamed) > 1:
        raise UsageError(f"delta is the share that a sparsifier keeps; leave it out, or give topk in place of {kind}.")
    others = "".join(f", {key}={value}" for key, value in options.items() if key != "k")
    percent = float(f"{100 * share:.12g}")
    if d is not None:
        entries = get_compressor(f"{name}(k=100%{others})", d).k  # of a block, if it works in blocks
        k = max(1, round(share * entries))
        # A percentage follows a change of the problem, and is rounded up to whole entries.
        percent = min(percent, math.floor(1e10 * k / entries) / 1e8)
        if is_visibly_rounded(share, k / entries):
            told = (
                f"warning: for delta = {share:g}, the runs keep {k} of {entries} entries, which is {k / entries:.3g}."
            )
            logging.getLogger("verify_rates").warning(told)
    return f"{name}(k={percent:.12g}%{others})"


def without_share(compressor: object) -> str | None:
    """Name the kind of a sparsifier, so that a delta can give it another share.  None for any other compressor.

    >>> without_share("randk(k=3, scaled=true)"), without_share("sign")
    ('randk(scaled=true)', None)
    """
    if re.split("[(:]", str(compressor))[0].strip() not in SPARSIFIERS:
        return None
    name, unnamed, options = split_spec(str(compressor), "compressor")
    if len(unnamed) > 1:  # its other values have no names, so read_delta refuses it
        return str(compressor)
    return f"{name}({', '.join(f'{key}={value}' for key, value in options.items() if key != 'k')})"


def read_delta(given: dict, d: int | None) -> None:
    """Among the arguments of a function, replace a delta by its compressor.  Only a bound is about all of them."""
    if (delta := given.pop("delta", None)) is None:
        return
    like = given.get("compressor")
    name, unnamed, options = split_spec(str(like), "compressor")
    if unnamed or "k" in options or name == "identity":
        raise UsageError(f"the compressor {like} and delta say the same thing; give one of them.")
    given["compressor"] = sparsifier_at(delta, like, get_method(given["method"]), d)
