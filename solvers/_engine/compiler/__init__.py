"""From the graphs of a step to compiled code."""
