"""The figures of several guarantees.  That of a single one is in ``../history.py``."""
