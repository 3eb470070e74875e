"""``vr.Experiment``: the record (``record.py``), its runs (``runs.py``), and their time to a target (``times.py``)."""

# _support/views.py reads these.
_EXPERIMENT = {"History": "runs.experiment_of"}
_TIMES = {"History": "times.times_of_runs"}
