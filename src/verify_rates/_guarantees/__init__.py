"""A run under its guarantee: the class that the run lies in, the rate of that class, and a claim at its constants."""

_ASSUMPTIONS = {"History": "measured_constants.measured_assumptions"}  # _support/views.py reads it
_TIMES = {"Guarantee": "report.times_to_target"}
_QUESTIONS = {"Experiment": "questions.ask"}
