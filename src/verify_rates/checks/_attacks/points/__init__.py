"""The search over single points of a claim's domain: where they lie, how each is tried, and what was found."""
