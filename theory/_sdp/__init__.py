"""Semidefinite programs: arrays in, verified ends out.  Nothing here knows a method."""
