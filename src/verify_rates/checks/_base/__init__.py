"""What all checks share: points, parameters and verdicts."""
