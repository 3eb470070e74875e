"""Searches in doubles.  They propose factors, give lower bounds, and answer where the prover of rates does not."""
