"""Certificates of theorems for all parameters, and their independent checker."""
