"""Theorems that are written as plain functions.  README.md describes how they are tested."""
