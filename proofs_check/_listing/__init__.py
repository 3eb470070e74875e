"""The method of an accepted certificate, written out for a reader who does not have its code.

The text comes from the very fields that the checker has read, and from no name or comment of the author.
"""
