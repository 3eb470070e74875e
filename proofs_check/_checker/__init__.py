"""The trusted code of rates.  It imports the standard library and ``checker.py``, and writes no certificate.

Read it in this order:

    check.py          the door: accepted(certificate)
    formats.py        the fields, and the migration of older formats
    subject.py        what a certificate is about; sentence.py says it
    rates.py          the three inequalities of every proof
    theorems.py       the same for all parameters; schedules.py for steps that change, long_rounds.py for many steps
    steps/            the problem, the scripts, and the conditions that they give
    algebra/          exact arithmetic on vectors, formulas and matrices
"""
