"""Real code, such as a PyTorch optimiser: compare it with a method, or read it as one.

No library is loaded before it is needed.
"""
