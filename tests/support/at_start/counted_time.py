"""In the tests, a search counts its work and not its CPU time, so it gets equally far on every machine.

A search looks at the clock before each piece of work.  Here each look moves the clock by a fixed amount, which is
about what that work takes on a server of 2026.  Code outside the package still reads the real clock.
"""

import os
import sys
import time

QUOTIENT = 2e-4  # seconds, to bring a quotient of polynomials to lowest terms
OTHER_WORK = 2e-3  # seconds; nearly always a Newton step or a small SDP
ARITHMETIC = "verify_rates.theory.formulas.field"
HERE = os.path.dirname(__file__)

real_time = time.process_time


class CountedTime:
    def __init__(self):
        self.now = 0.0

    def __call__(self):
        reader = sys._getframe(1)
        if not module_of(reader).startswith("verify_rates."):
            return real_time()
        self.now += QUOTIENT if module_of(reader.f_back) == ARITHMETIC else OTHER_WORK
        return self.now


def module_of(frame):
    return frame.f_globals.get("__name__", "")


def install():
    """Count in this process, and in every Python that inherits its environment."""
    if time.process_time is real_time:
        time.process_time = CountedTime()
    path = [folder for folder in os.environ.get("PYTHONPATH", "").split(os.pathsep) if folder]
    if HERE not in path:
        os.environ["PYTHONPATH"] = os.pathsep.join([*path, HERE])
