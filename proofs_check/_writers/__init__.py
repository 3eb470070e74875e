"""From the proofs of the search to certificates of rates.  Nothing here is trusted: ``_checker/`` tests it all."""
