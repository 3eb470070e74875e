"""A step as a script, and scripts on unknown random vectors.  Rates and formulas read a round through them.

A *script* lists the oracle calls of a step, such as gradients and compressions, with linear combinations between them.
Run on unknown vectors, it gives the *conditions*: inequalities that hold on every problem of the class.  The proof of a
rate adds up multiples of these.

    script                            writes a script; stating_writer and nonlinear_writer add further operations
    places                            the state as a list of vectors, and the subspace that runs stay in
    products                          expected inner products, and conditions on them
    classes, points                   the conditions of the functions
    matrix_facts, mixing              those of gossip
    directed                          those of a directed graph
    random_round                      runs a script, and adds those of noise, compressors and samples
"""
