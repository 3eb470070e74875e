"""Python imports this at the start of every process that a test starts while its lines are recorded."""

import covered_lines

covered_lines.report_to_parent()
