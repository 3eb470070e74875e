"""One small problem of each family."""

from verify_rates.problems import problems


def families():
    return {
        name
        for name, made in problems().items()
        if isinstance(made, type) and made.__module__.startswith("verify_rates.")
    }
