"""Run a theorem on one case: the words of ``let``, chance, and arithmetic with many digits."""
