"""Functions and classes of the release 5e58846 that only old programs use.

:mod:`verify_rates.compat.moved` loads them on demand.
"""
