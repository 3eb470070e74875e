"""The search that knows no operation.  It runs the step itself on the problems of ``_base/pieces``.

genes      the numbers that the search moves, for many candidates at once
problems   the genes that make a problem
space      all genes of a claim, inside its conditions
scout      estimates of measured/bound, and the full check of a candidate
climb      the best candidates for one length of run
rays       whether an unknown constant grows without end
search     the whole search
joined     when it follows the other searches, and the finding of all
"""
