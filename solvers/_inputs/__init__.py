"""Where a user's problem or compressor enters: its wrapper, its kind, and whether it holds private data."""
