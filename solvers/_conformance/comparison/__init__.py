"""The parts of ``conforms``: its runs, their tolerances, what they would have seen, and repairs."""
