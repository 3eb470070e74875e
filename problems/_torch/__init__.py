"""A PyTorch model with its clients' data as a problem."""
