"""The search for a missing term.  It switches on one source of error at a time, and climbs from there."""
