"""The trusted code of rates.  It imports the standard library and ``checker.py``, and writes no certificate."""
