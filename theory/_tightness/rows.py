"""The rows of the table of theorems. All numbers come from the claims; a row only adds plain words."""

from typing import NamedTuple

GAP, DISTANCE, GRADIENT = "gap", "distance", "gradient"
RATE = "factor"  # compared by the number of steps that it needs
LEMMA = "one step"  # both sides hold the same large terms, so their ratio says little
RECALLED_NOISE = "identical data; noise terms from memory"
ALL_WORKERS = "all workers"
STRONGLY = "each f_i strongly convex"


class Row(NamedTuple):
    """A theorem: its claim, method and functions, what it bounds,
    and the special case that is computed ("" for the whole theorem).
    """

    claim: str
    method: str
    functions: str
    bounds: str
    case: str = ""


SC, C, NC = "strongly convex", "convex", "non-convex"
FAMILIES = {
    "Local steps": (
        Row("khaled_2019.thm1", "local GD", C, GAP),
        Row("khaled_2019.cor1", "local GD", C, GAP),
        Row("khaled_2019.lemma1", "local GD", C, LEMMA),
        Row("khaled_2019.lemma2", "local GD", C, "drift"),
        Row("koloskova_2020b.lemma8", "local SGD", C, LEMMA),
        Row("khaled_2020.thm1", "local SGD", SC, DISTANCE),
        Row("khaled_2020.thm2", "local SGD", C, GAP),
        Row("khaled_2020.thm5", "local SGD", C, GAP, "noise of bounded variance"),
        Row("stich_2019.thm2.2", "local SGD", SC, GAP),
        Row("yu_2019a.thm1", "local SGD", NC, GRADIENT),
        Row("wang_2018.pasgd", "local SGD", NC, GRADIENT),
        Row("yu_2019b.thm1", "local momentum", NC, GRADIENT),
        Row("li_2020.thm1", "FedAvg", SC, GAP),
        Row("li_2020.thm2.rounds", "FedAvg, sampled", SC, GAP, "one worker is drawn"),
        Row("li_2020.thm3.rounds", "FedAvg, sampled", SC, GAP),
        Row("wang_2021.thm1", "FedAvg", C, GAP),
        Row("yang_2021.thm1", "FedAvg", NC, GRADIENT),
        Row("karimireddy_2020.convex.sampled", "SCAFFOLD, sampled", C, GAP),
        Row("karimireddy_2020.nonconvex.sampled", "SCAFFOLD, sampled", NC, GRADIENT),
        Row("scaffnew.1", "ProxSkip", SC, RATE, "Scaffnew; exact for the theorem's potential"),
        Row("pathak_2020.fedsplit", "FedSplit", SC, RATE, "exact local solutions"),
        Row("li_2020b.fedprox.sampled", "FedProx, sampled", C, "lost descent", "convex, exact local solutions"),
    ),
    "Outer steps (the DiLoCo family)": (
        Row("khaled_2025.thm1", "outer step size", C, GAP, RECALLED_NOISE),
        Row("khaled_2025.thm2", "outer momentum", C, GAP, "identical data; a run with beta near 1 exceeds our bound"),
        Row("khaled_2025.thm3", "outer acceleration", C, GAP, RECALLED_NOISE),
        Row("sharma_2026.thm1", "outer Nesterov", "quadratic", "stability", "one dimension, two curvatures"),
    ),
    "Compression": (
        Row("richtarik_2021.thm1", "EF21", NC, GRADIENT),
        Row("richtarik_2021.thm2.convex", "EF21", SC, RATE, STRONGLY),
        Row("condat_2022.efbv", "EF-BV", SC, RATE, f"{STRONGLY}, deterministic compressor"),
        Row("karimireddy_2019.thm2", "EF-SGD", NC, GRADIENT, "a counterexample"),
        Row("karimireddy_2019.convex", "EF-SGD", C, GAP, "noise of bounded variance"),
        Row("stich_2018.thm2.4", "EF-SGD", SC, GAP),
        Row("beznosikov_2020.cgd", "biased compression", SC, RATE),
        Row("gorbunov_2020.dcgd", "unbiased compression", SC, LEMMA, STRONGLY),
        Row("gorbunov_2020.diana", "DIANA", SC, RATE, STRONGLY),
        Row("gorbunov_2021.marina", "MARINA", NC, LEMMA),
    ),
    "Networks and delays": (
        Row("nedic_2018.dgd", "subgradient method", C, GAP),
        Row("yuan_2016.dgd", "decentralised GD", C, "drift", "gradient bound given"),
        Row("lian_2017.thm1", "D-PSGD", NC, GRADIENT, "main term"),
        Row("lian_2017.cor2", "D-PSGD", NC, GRADIENT, "one symmetric network, F0 = 1"),
        Row("shi_2015.thm3.3", "EXTRA", C, "residual", "common start"),
        Row("shi_2015.thm3.7", "EXTRA", SC, RATE, STRONGLY),
        Row("nedic_2017.thm10", "DIGing", SC, RATE, "one symmetric network"),
        Row("qu_2018.lemma", "gradient tracking", SC, RATE, "symmetric network"),
        Row("alghunaim_2021.ed", "exact diffusion", SC, RATE),
        Row("koloskova_2019.thm2", "CHOCO-Gossip", "", RATE, "a counterexample"),
        Row("koloskova_2020.thm4.1", "CHOCO-SGD", NC, GRADIENT, "a counterexample to the submitted version"),
        Row("arjevani_2020.thm1", "delayed GD", "quadratic", GAP),
    ),
}
SPECIAL_CASES = (  # of rows above; the page leaves them out of its bounds
    Row("li_2020.thm2", "FedAvg, sampled", SC, DISTANCE, "first round"),
    Row("li_2020.thm3", "FedAvg, sampled", SC, DISTANCE, "first round"),
    Row("karimireddy_2020.convex", "SCAFFOLD", C, GAP, ALL_WORKERS),
    Row("karimireddy_2020.nonconvex", "SCAFFOLD", NC, GRADIENT, ALL_WORKERS),
    Row("li_2020b.fedprox", "FedProx", C, "lost descent", ALL_WORKERS),
)
ROWS = {row.claim: row for rows in (*FAMILIES.values(), SPECIAL_CASES) for row in rows}

# Theorems whose step sizes are compared. In their claims c = 1 is the largest step that the theorem allows.
# The value says whether the method needs a common minimiser to contract.
STEP_SIZES = {
    "khaled_2019.thm1": True,
    "khaled_2020.thm5": True,
    "wang_2021.thm1": True,
    "yu_2019b.thm1": True,
    "karimireddy_2020.convex": False,
    "scaffnew.1": False,
    "khaled_2025.thm1": True,
    "khaled_2025.thm2": True,
    "richtarik_2021.thm2.convex": False,
    "condat_2022.efbv": False,
    "beznosikov_2020.cgd": True,
    "yuan_2016.dgd": True,
    "shi_2015.thm3.3": False,
    "shi_2015.thm3.7": False,
    "nedic_2017.thm10": False,
    "qu_2018.lemma": False,
    "alghunaim_2021.ed": False,
    "arjevani_2020.thm1": True,
}
