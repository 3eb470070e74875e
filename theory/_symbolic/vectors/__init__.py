"""Exact vectors, scalars and linear algebra."""
