"""``compare``: runs beside their bounds, in seconds, over a range of networks.  ``call.py`` is the way in."""

_TIMES = {"Guarantee": "bound_report.times_to_target"}  # _support/views.py reads it
