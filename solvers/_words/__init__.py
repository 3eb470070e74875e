"""The operations of a step, by topic.  ``solvers/words.py`` lists them all."""
