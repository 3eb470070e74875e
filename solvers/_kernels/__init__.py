"""Compiled functions: their signatures, where they are kept, and those of users."""
