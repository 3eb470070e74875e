"""Small problems: a few unequal workers in a few dimensions, whose functions are made of quadratic pieces.

The last axis of every array counts problems, so that many of them run side by side.

    functions  two functions that are quadratic between four knots, and their exact constants
    problem    workers with these functions, and their noise, compressor, graph and weights
    world      the operations of a step on such problems
    assumed    the constant of a paper's own assumption
    kinds      the constants of each worker
"""
