"""Results and what is kept of them: reports, witnesses and the store."""
