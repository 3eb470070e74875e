"""Prove a claim for all values of its parameters."""
