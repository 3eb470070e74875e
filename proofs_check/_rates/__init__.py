"""Parts of the checker of rates.  They use the standard library and the checker of single certificates alone."""
