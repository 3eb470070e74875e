"""Advice in answers.  It names Python's arguments; the commands turn them into their options."""

import enum


class Hint(enum.Enum):
    """A piece of advice, for Python and for the shell."""

    ANY_MINIMISERS = ("zeta2_star=None drops this", "--zeta2-star any drops this")
    LONG_RUNS = ("long_runs=True", "--long-runs")
    BOUND_AT_MINIMISER = ("Give a number for zeta2_star.", "Give a number for --zeta2-star.")
    BOUND_EVERYWHERE = (
        "Give a number for zeta2_sup; 0 means one function for all.",
        "Give a number for --zeta2-sup; 0 means one function for all.",
    )
    BOUND_THE_START = (
        "Give a measure for initial, or fewer steps; with an accuracy, more digits are tried for some minutes.",
        "Give a measure for --initial, or fewer steps.",
    )
    STRONG_CONVEXITY = (
        "A bound on the last state mostly needs mu > 0.",
        "A bound on the last state mostly needs a positive --mu.",
    )
    RESIDUAL = (
        "Splitting methods mostly have a rate for measure='residual'.",
        "Splitting methods mostly have a rate for the residual (rate --measure residual).",
    )
    LOJASIEWICZ = (
        "A linear rate under the inequality of Polyak and Lojasiewicz takes functions='smooth' and a number for pl.",
        "A linear rate under the inequality of Polyak and Lojasiewicz takes --functions smooth and a number for --pl.",
    )
    LOOK_AHEAD = ("A larger value of ahead may find one.", "A larger --ahead may find one.")
    NEIGHBOURHOOD = (
        "With a number for zeta2_star, vr.rate or vr.neighbourhood bounds that neighbourhood.",
        "With a number for --zeta2-star, rate or contraction bounds that neighbourhood.",
    )
    WHOLE_COMPARISON = (
        "Intervals, notes and advice: .details(). A report with figures: vr.write_html",
        "Intervals, notes and advice: --details. A report with figures: --html FILE",
    )
    ALL_CLAIMS = ("vr.write_html and to_json show", "--html and --json show")
    ATTACK = ("whole domain: attack='30s'", "whole domain: --attack 30s")
    TEST_ANY_MINIMISERS = ("vr.contraction with zeta2_star=None tests", "'contraction --zeta2-star any' tests")
    REAL_ALL_REDUCE = ("collective='ring' with workers=N charges", "--collective ring --workers N charges")
    DIRECT = ("collective='direct'", "--collective direct")
    GLOO = ("collective='gloo'", "--collective gloo")
    UPLOADS = ("collective='uploads'", "--collective uploads")
    USUAL_RING = ("collective='ring' times a real all-reduce", "--collective ring times a real all-reduce")
    FIRST_TO_FINISH = ("sampled=K takes the first K", "--sampled K takes the first K")
    ALL_MESSAGES = (
        "collective='ring_all_gather' with workers=N charges them",
        "--collective ring_all_gather --workers N charges them",
    )
    GROWING_SUM = (
        "workers=N charges it, and collective='ring_all_gather' each hop",
        "--workers N charges it, and --collective ring_all_gather each hop",
    )
    ONE_MESSAGE = ("With bytes_share, it costs one message.", "With --bytes-share, it costs one message.")
    FULL_VALUES = ("value_bits=32 sends 32 bits", "--value-bits 32 sends 32 bits")
    MORE_TIME = ("formula(seconds=...) gives it more", "--formula-seconds gives it more")
    LONGER_SEARCH = ("more time (formula(seconds=300))", "more time (--formula-seconds 300)")
    ONE_WORKER = ("one worker (n=1)", "one worker (--workers 1)")
    NONCONVEX = ("nonconvex functions (functions='smooth')", "nonconvex functions (--functions smooth)")
    DETAILS = ("More: .details()", "More: --details")
    EXPLAIN = (".explain() estimates why", "--explain estimates why")
    REPORT = ("A page for a review: vr.write_html", "A page for a review: --html FILE")

    def __str__(self) -> str:
        return self.value[0]


def in_shell(text: str) -> str:
    """The text with all advice as the commands give it.

    >>> in_shell(f"no V. {Hint.LOOK_AHEAD}")
    'no V. A larger --ahead may find one.'
    """
    for hint in Hint:
        text = text.replace(*hint.value)
    return text
