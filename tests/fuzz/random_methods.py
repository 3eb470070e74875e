"""Write a random method as a source file, in the ways in which people write them, and choose a question about it."""

import random
from pathlib import Path

from verify_rates._arguments.userfile import load

WIDER_CLASSES = (
    "smooth_quasi_strongly_convex",
    "secant_error_bound",
    "smooth_lojasiewicz",
    "cocoercive_monotone",
    "lipschitz_monotone",
)
SOURCE = """from typing import NamedTuple
import verify_rates as vr
DAMPING, PERIOD = 0.5, 2
def mix(a, b, share=0.5): return a + share * (b - a)
shrink = (lambda factor: lambda v: factor * v)(0.75)
Hyper = NamedTuple("Hyper", [("gamma", float), ("beta", float), ("p", float), ("H", int), ("tau", int)])
State = NamedTuple("State", [{state}])
def step(s, w, h, t, weight=0.25):
    {body}
method = vr.method(state=State, hyper=Hyper, start={start}, name="fuzz_{seed}")(step)
"""
BLOCKS_WITH_A_FIELD = ("momentum", "feedback", "ef21", "diana", "delay")
BLOCKS = (*BLOCKS_WITH_A_FIELD, "loop", "test", "coin", "alias", "closure")


class Writer:
    """The lines of a step.  The weights of points add up to 1, so that the method does not know the origin."""

    def __init__(self, rng, without, H):
        self.rng = rng
        self.pick = rng.choice
        self.without = without
        self.H = H
        self.styles = set()
        self.round = 1  # steps
        self.fields = {}  # their kinds by name
        self.start = []
        self.lines = []
        self.earlier_moves = {"Shared": [], "PerWorker": []}
        kind = self.pick(["Shared", "PerWorker"])
        self.field(kind, "x", start=True)
        if kind == "PerWorker":
            self.local_method()
        else:
            self.central_method()

    def source(self, seed):
        state = ", ".join(f'("{name}", vr.{kind})' for name, kind in self.fields.items())
        reads = [f"{name} = s.{name}" for name in self.fields]
        body = "\n    ".join([*reads, *self.lines, f"return State({', '.join(self.fields)})"])
        return SOURCE.format(state=state, start=self.pick([None, tuple(self.start)]), seed=seed, body=body)

    def maybe(self, style, probability):
        taken = self.rng.random() < probability and style not in self.without
        if taken:
            self.styles.add(style)
        return taken

    def field(self, kind, name="", start=False):
        name = name or f"f{len(self.fields)}"
        self.fields[name] = kind
        if start:
            self.start.append(name)
        return name

    def number(self):
        return self.pick(["h.beta", "h.beta", "DAMPING", "weight", "0.5", "(1 - h.beta)"])

    def blend(self, a, b):
        c = self.number()
        if self.maybe("decimals", 0.1):
            return f"0.9 * {a} + 0.1 * {b}"
        ways = [f"mix({a}, {b})", f"mix({a}, {b}, share={c})", f"{c} * {a} + (1 - {c}) * {b}", f"sum([{a}, {b}]) / 2"]
        return self.pick(ways)

    def add(self, name, text):
        return f"{name} += {text}" if self.maybe("in_place", 0.1) else f"{name} = {name} + {text}"

    def condition(self):
        if self.maybe("threshold", 0.3):
            return self.pick(["h.beta >= 0.9", "h.beta > 0.3", "h.beta == 0.5"])
        return self.pick(["t % 2", "t % h.H == 0", "t < 2", "t == 40", "h.tau > 0", "h.beta > 0.4"])

    def block(self, name, kind, f):
        """Lines that change the move u.  The block may keep the field f."""
        match name:
            case "momentum":
                return [f"{f} = {self.blend(f, 'u')}", f"u = {self.pick([f, self.blend(f, 'u')])}"]
            case "feedback":
                return [self.add(f, "u"), f"u = vr.compress(w, {f})", f"{f} = {f} - u"]
            case "ef21":
                return [self.add(f, f"vr.compress(w, u - {f})"), f"u = {f}"]
            case "diana":
                return [f"m = vr.compress(w, u - {f})", f"u = {f} + m", self.add(f, f"{self.number()} * m")]
            case "delay":
                return [f"{f}, u = vr.delay(w, {f}, u)", "if h.tau:", f"    u = {self.blend('u', f'{f}[-1]')}"]
            case "loop":
                return ["m = 0 * u", "for _ in range(2):", "    " + self.add("m", "vr.compress(w, u - m)"), "u = m"]
            case "test":
                return [f"if {self.condition()}:", f"    u = {self.pick(['2', '0.5', '3'])} * u"]
            case "coin":
                return ["if vr.chance(w, h.p):", f"    u = {self.number()} * u"]
            case "alias":
                return [self.add("u", f"{self.number()} * (u - {self.pick(self.earlier_moves[kind])})")]
        return ["u = shrink(u)"]

    def filters(self, kind, most):
        """Pass the move u through a few blocks."""
        for name in self.rng.choices(BLOCKS, k=self.rng.randint(0, most)):
            earlier = f"u{len(self.lines)}"
            self.earlier_moves[kind].append(earlier)
            kept = self.field(kind + "Queue" * (name == "delay")) if name in BLOCKS_WITH_A_FIELD else ""
            self.lines += [f"{earlier} = u", *self.block(name, kind, kept)]
            self.styles.add(name)

    def gradient(self, kind):
        if self.maybe("extrapolation", 0.2):
            before = self.field(kind, start=True)
            self.lines += [f"z = x + {self.number()} * (x - {before})", f"{before} = x"]
        else:
            self.lines.append("z = x")
        word = "full_grad" if self.maybe("full_grad", 0.1) else "grad"
        self.lines.append(f"u = h.gamma * vr.{word}(w, z)")
        self.filters("PerWorker", 2)

    def prox(self, v):
        error = ", error=0.2" if self.maybe("inexact", 0.3) else ""
        return f"vr.prox(w, {v}, h.gamma{error})"

    def central_method(self):
        if self.maybe("prox", 0.2):
            dual = self.field("PerWorker")
            self.lines.append(f"y = {self.prox(f'vr.spread(w, x) + {dual}')}")
            self.lines += [self.add(dual, "vr.spread(w, vr.mean(w, y)) - y"), "u = x - vr.mean(w, y)"]
        else:
            self.gradient("Shared")
            self.lines.append("u = vr.mean(w, u)")
        self.filters("Shared", 1)
        self.lines.append(self.add("x", "-u"))

    def local_method(self):
        correction = self.field("PerWorker") if self.maybe("correction", 0.35) else ""
        if self.maybe("prox", 0.15):
            self.lines.append(f"x = {self.prox(f'x + {correction}' if correction else 'x')}")
        else:
            self.gradient("PerWorker")
            if self.maybe("tracking", 0.2):
                y, g = self.field("PerWorker"), self.field("PerWorker")
                self.lines += [f"{y}, {g} = vr.gossip(w, {y}) + u - {g}, u", f"u = {y}"]
            self.lines.append(self.add("x", f"{correction} - u" if correction else "-u"))
        when = self.end_of_round()
        lines = self.communication()
        if correction:
            lines.append(self.add(correction, f"{self.number()} * (y - x)"))
        lines.append(f"x = {self.pick(['y', 'y', self.blend('x', 'y')])}")
        self.lines += [f"if {when}:", *(f"    {line}" for line in lines)]

    def end_of_round(self):
        rounds = {"True": 1, "(t + 1) % h.H == 0": self.H, "t % PERIOD == 1": 2, "vr.chance(w, h.p)": 1}
        when = "(t + 1) % round(1 / h.p) == 0" if self.maybe("computed_period", 0.1) else self.pick(["True", *rounds])
        self.round = rounds.get(when, 2)
        return when

    def communication(self):
        """Lines that give every worker a point y."""
        average = "vr.spread(w, vr.mean(w, x))"
        plain = self.pick(["vr.gossip(w, x)", "vr.gossip(w, vr.gossip(w, x))", average, average])
        if not self.maybe("outer", 0.3):
            return [f"y = {plain}"]
        model, copy = self.field("Shared", start=True), self.field("PerWorker", start=True)
        move = self.pick([f"vr.compress(w, x - {copy})", f"x - {copy}", f"x - {copy}"])
        spread = f"vr.spread(w, {model})"
        return [self.add(model, f"vr.mean(w, {move})"), f"y = {self.blend(spread, copy)}", f"{copy} = {spread}"]


class Job:
    """One random method, and a question about it.  Here L = 1."""

    def __init__(self, seed, folder, without=(), engine="numpy"):
        rng = random.Random(seed)
        pick = rng.choice
        self.seed = seed
        self.engine = engine
        self.hyper = {"gamma": pick([0.1, 0.25, 0.5, 1]), "beta": pick([0.3, 0.5, 0.9]), "p": 0.5}
        self.hyper |= {"H": pick([2, 3]), "tau": pick([0, 1, 2])}
        self.written = Writer(rng, without, self.hyper["H"])
        self.source = self.written.source(seed)
        file = Path(folder, f"fuzz_{seed}.py")
        file.write_text(self.source)
        self.module = load(file)  # its step is the plain function, which the product never sees us call
        self.method = self.module.method
        self.h = self.module.Hyper(**self.hyper)
        self.coins = "chance" in self.source
        self.mu = pick([0, 0.1, 0.5, 0.5])
        self.delta = pick([0.5, 0.9])
        self.zeta2 = pick([0, 0, 1, None])
        self.n = pick(["any"] * 4 + [1, 2, 3, 5])
        self.mixing = pick([(-0.5, 0.5), (0, 0.75), (0.5, 0.5)])
        self.steps = 1 if self.coins else pick([2, 3, 4])
        self.measure = pick(["distance", "function_gap"])
        self.problem = {
            "mu": self.mu,
            "delta": self.delta,
            "zeta2_star": self.zeta2,
            "n": self.n,
            "mixing": self.mixing,
        }
        if self.mu and self.written.maybe("wider_class", 0.2):
            self.problem["functions"] = pick(WIDER_CLASSES)
            self.measure = "distance"
        self.worst_case = None  # the product's answer, once it is known
