"""Released classes that have a new name.  ``moved.py`` hands them out under their old ones."""

from verify_rates._browse.applicability import Applicability
from verify_rates.proofs_check.lean.expectation import RandomRunInLean
from verify_rates.proofs_check.lean.reading import RunInLean
from verify_rates.theory._measurements.logs import MeasuredLink

__all__ = ["Applicability", "MeasuredLink", "RandomRunInLean", "RunInLean"]
