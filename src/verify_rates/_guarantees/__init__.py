"""The main job: runs under a bound that is proved at their own constants.  ``job.py`` is the way in."""

# _support/views.py reads these.
_ASSUMPTIONS = {"History": "measured_constants.measured_assumptions"}
_QUESTIONS = {"Experiment": "questions.ask"}
_COVERED = {"Guarantee": "curves.run_covered"}
_TIMES = {"Guarantee": "timing.times_to_target"}
_ROWS = {"Guarantees": "timing.rows_of"}
_DATA = {"Guarantees": "report.data_of_settings"}
_TEXTS = {"Guarantee": "report.describe_in_full", "Guarantees": "report.describe_settings"}
_CELLS = {"Guarantee": "report.cell_of_run", "Guarantees": "report.cell_of_settings"}
