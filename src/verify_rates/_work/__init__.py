"""Long work is kept on disk, and shared out among processes.  Comparisons and sweeps both do it this way."""
