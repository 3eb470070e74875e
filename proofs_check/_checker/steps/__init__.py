"""The problem and the steps of a certificate, and the inequalities that they give."""
