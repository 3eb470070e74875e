"""Python imports this at the start of every process that a test starts, since its folder is on PYTHONPATH."""

import counted_time

counted_time.install()
