"""How vectors travel between the ranks.  Nothing here knows the method's step.

Each file uses the ones after it:

    collectives        sums and gathers, by direct sends or by PyTorch's collectives
    rounding           entries in 16 or 8 bits
    mailbox, channel   numbered exchanges with the detection of faults; the bytes between two ranks
    connection         a gloo group that survives restarts
"""
