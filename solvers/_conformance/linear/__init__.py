"""The parts of ``read``: from the weights of linear code to a method."""
