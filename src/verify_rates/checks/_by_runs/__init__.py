"""Evidence from runs, exact moments and the checks that claims bring."""
