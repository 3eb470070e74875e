"""The Lean library compiles without further axioms,
and its statements have the formulas and conditions of the catalogue.
"""

# ruff: noqa: RUF001  # Lean writes Greek letters

import random
import re
from dataclasses import replace
from pathlib import Path

import pytest
import sympy as sp
from with_lean import Lean

import verify_rates as vr
from verify_rates.checks._by_runs.runs import NotApplicable, define
from verify_rates.proofs_check.lean import source
from verify_rates.proofs_check.lean.library import NOTE, PROVED
from verify_rates.theory._notation.numbers import number
from verify_rates.theory.claims import claims

ROOT = Path(__file__).parents[2]
MODULES = sorted(
    ".".join(file.relative_to(source.FOLDER).with_suffix("").parts) for file in source.FOLDER.rglob("*.lean")
)
ROUNDING = 1e-9  # relative: both formulas are evaluated in doubles
DRAWN = 40  # points beside a claim's grid
AUDIT = """open Lean in run_cmd do
  for (name, _) in (← getEnv).constants do
    if (`VerifyRates).isPrefixOf (privateToUserName name) then
      for used in ← collectAxioms name do
        unless [``propext, ``Classical.choice, ``Quot.sound].contains used do IO.println s!"{name} uses {used}"
"""


@pytest.mark.exhaustive
def test_the_library_compiles_with_leans_own_axioms(tmp_path_factory):
    lean, modules = Lean(tmp_path_factory), ["Lean.Elab.Command", *MODULES]
    proofs = ""
    for p in PROVED.values():
        statement = f"{p.module}.{p.statement}" + " K V" * (p.statement != "Claim")
        proofs += (
            "open VerifyRates in example (K V : Type) [OrderedField K] [InnerSpace K V] : "
            f"{statement} := {p.module}.{p.proof}\n"
        )
    ran = lean.run(modules, proofs + AUDIT)
    assert (ran.returncode, ran.stdout) == (0, "")
    cheats = "theorem VerifyRates.gap : False := sorry\naxiom VerifyRates.ours : False\n"
    said = lean.run(modules, cheats + AUDIT).stdout
    assert "gap uses sorryAx" in said and "uses VerifyRates.ours" in said


@pytest.mark.parametrize("name", MODULES)
def test_no_file_goes_around_the_kernel(name):
    assert not re.search(
        r"\b(sorry|admit|axiom|native_decide|unsafe|implemented_by|skipKernelTC)\b", source.module_text(name)
    )


@pytest.mark.slow
def test_every_theorem_is_a_claim_with_a_link():
    page = (ROOT / "docs" / "findings" / "lean.md").read_text(encoding="utf-8")
    assert {p.module for p in PROVED.values()} == {file.stem for file in (source.FOLDER / "Theorems").glob("*.lean")}
    for id, entry in PROVED.items():
        assert f"`{id}`" in page and f"(../../{entry.file})" in page and entry.file in vr.show(id)[0].facts[NOTE]


def test_the_page_explains_every_line_of_one_theorem():
    page = (ROOT / "docs" / "reference" / "lean.md").read_text(encoding="utf-8")
    assert all(f"`{line.strip()}`" in page for line in source.of_library(PROVED["rates.1"]).statement.splitlines()[1:])


@pytest.mark.exhaustive
def test_every_theorem_is_certified():
    results = vr.check([replace(claims()[id], runs=(), families=()) for id in PROVED]).results
    assert {r.verdict.name for r in results if not r.claim.setting.noise} == {"CERTIFIED"}
    assert {r.verdict.name for r in results} <= {"CERTIFIED", "HOLDS"}


# --- the formulas -----------------------------------------------------------------------------------------------------

COMMON = {"‖x 0 - xs‖²": "V0", "average fun i => ‖g i xs‖²": "zeta2_star", "‖grads g (spread xs)‖²": "zeta2_star"}
COMMON |= {"γ": "gamma", "μ": "mu", "τ": "tau"} | {letter: letter for letter in "LNHRs"}
NETWORK = {"distance xs x": "V0", "ρ": "u"}
NOISE = {"‖x0 - xs‖²": "V0", "σ2": "sigma2", "n": "n", "δ": "delta"}
LATE_START = "‖x 0 - xs‖² + 2 * γ * ((2 - w) / w) * (value f (spread (x 0)) - value f (spread xs))"
MEANS = {  # what the terms and letters of a statement in Lean are in the letters of its claim
    "rates.1": {"h": "gamma*L"},
    "rates.16": {
        "Θ": "theta_ogm(N)",
        "θ N": "lam_fista(N-1)",
        "θ (k + 1)": "lam_fista(N)",
        "θ k": "lam_fista(N-1)",
        "θ 0": "lam_fista(0)",
    },
    "proved.ef": {"r": "u"},
    "proved.ef21": {
        "r": "u",
        "s * ‖mean (grads g (spread (x 0)))‖² + ‖v 0 - grads g (spread (x 0))‖²": "V0/s",
    },  # both sides over s
    "proved.scaffold": {"r": "u", "‖x - xs‖²": "V0"},
    "sharp.scaffold": {"h": "gamma*H", "distance xs s + h ^ 2 * errors g xs s": "V0"},
    "proved.delay": {"θ": "theta", "‖x 0 - xs‖² + 2 * γ * τ * (f (x 0) - f xs)": "V0"},
    "proved.nids": NETWORK,
    "proved.nids.gd": NETWORK,
    "sharp.diging": {"r": "u", "ρ": "Max(1-gamma*mu, u)", "P 0": "V0"},
    "proved.local.drift": {"reach L γ H": "(1-(1-gamma*L)**H)/L"},
    "proved.local.rounds": {"reach μ γ H": "b", "D": "sqrt(V0)", "ζ": "sqrt(zeta2_star)"},
    "proved.sgd": NOISE,
    "proved.local.noise": NOISE,
    "proved.ef.noise": NOISE | {"f x0 - least": "F0", "ζ2": "zeta2_sup", "b": "b", "d": "a - theta", "θ": "theta"},
    "proved.ef.delay": {"δ": "delta", "w": "u", LATE_START: "V0"},
}


def in_lean(id):
    """The bound of a statement, and its hypotheses about numbers, with those of the structures that it names."""
    module = source.module_text(f"Theorems.{PROVED[id].module}")
    statement = re.sub("/--.*?-/", "", source.of_library(PROVED[id]).statement, flags=re.S)
    *given, last = re.sub(r"\n +(?=[+/] )", " ", statement).splitlines()
    given += [body for name, body in re.findall(r"structure (\w+) .*\n((?:  .*\n)+)", module) if name in str(given)]
    start = re.search(r"def start .*:=\n(.*)", module)
    bound = re.sub("start g xs s .*", lambda _: f"({start[1]})", last.rpartition("≤")[2])
    pieces = (piece.strip() for piece in re.split(r"→|∧|,|\n|\([\w ]+ : |\w+ : ", "\n".join(given)))
    return bound, [piece[: len(piece) + piece.count("(") - piece.count(")")] for piece in pieces]


def value(id, text, values):
    """A formula of Lean at a point; None if it speaks of vectors or functions."""
    means = COMMON | MEANS.get(id, {})
    pattern = rf"(?<!\w)({'|'.join(map(re.escape, sorted(means, key=len, reverse=True)))})(?!\w)"
    if not re.fullmatch(r"[-+*/^() 0-9]+", re.sub(pattern, "1", text)):
        return None
    return float(sp.sympify(re.sub(pattern, lambda found: f"({number(means[found[0]], values)})", text)))


def points(claim):
    """The claim's grid, and other points that its conditions allow."""
    rng = random.Random(0)
    for k in range(len(claim.grid) + DRAWN):
        point = dict(claim.grid[k % len(claim.grid)]) | {"V0": 1.7, "F0": 1.3}
        for name in point if k >= len(claim.grid) else ():
            point[name] = (
                rng.randint(1, 9) if name in ("N", "H", "R", "tau", "n") else point[name] * rng.uniform(0.4, 1.6)
            )
        for name, ends in claim.domain.items():
            if isinstance(ends, tuple):
                point[name] = min(max(point[name], ends[0]), ends[1])
        if point.get("delta", 0) < 1 and point.get("mu", 0) < point["L"]:
            try:
                yield {name: v for name, v in define(claim, point).items() if not isinstance(v, list)}
            except NotApplicable:
                continue


def compare(claim):
    (bound, hypotheses), checked = in_lean(claim.id), set()
    for values in points(claim):
        assert value(claim.id, bound, values) == pytest.approx(number(claim.bound, values), rel=ROUNDING), (
            "the bounds differ"
        )
        for found in filter(None, (re.fullmatch("(.+) ([≤<=]) (.+)", text) for text in hypotheses)):
            if (a := value(claim.id, found[1], values)) is not None and (
                b := value(claim.id, found[3], values)
            ) is not None:
                equal = a == pytest.approx(b, rel=ROUNDING)
                assert {"<": a < b, "=": equal, "≤": a < b or equal}[found[2]], f"Lean needs {found[0]}"
                checked.add(found[0])
    assert len(checked) >= 3


@pytest.mark.exhaustive
@pytest.mark.parametrize("id", PROVED)
def test_lean_states_what_the_claim_states(id):
    claim = claims()[id]
    compare(claim)
    with pytest.raises(AssertionError, match="the bounds differ"):
        compare(replace(claim, bound=f"0.999*({claim.bound})"))


@pytest.mark.exhaustive
@pytest.mark.parametrize("id", ["rates.1", "proved.scaffold", "proved.delay.best", "proved.nids.gd", "proved.ef.noise"])
def test_a_claim_without_its_conditions_is_noticed(id):
    with pytest.raises(AssertionError, match="Lean needs"):
        compare(replace(claims()[id], when=()))
