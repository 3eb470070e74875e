"""A second theorem beside the search's own, with a proof that a referee can follow line by line.

statements    the method as the lemmas take it: without roots, and with letters for the numbers that stayed
formulas      a certificate's formulas as monomials, and in LaTeX
orders        compares the two bounds
theorem       chooses a proof, has the checker accept it, and words its theorem
alternative   what an answer says about the theorem that it does not state
notation      the vectors and terms of the accepted lines in LaTeX; moves explains each move
page          the better theorem, the other one, and the proof
"""
