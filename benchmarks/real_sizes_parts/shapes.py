"""Write a synthetic LIBSVM file with the shape of a known data set: python shapes.py NAME

Its words follow Zipf's law, and its labels a logistic model.
"""

import sys

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import norm
from sklearn.datasets import dump_svmlight_file

# rows, columns, draws of words in a row, and whether the entries are weighted as those of a text
SHAPES = {
    "w8a": (49_749, 300, 14, False),
    "real-sim": (72_309, 20_958, 60, True),
    "rcv1": (20_242, 47_236, 88, True),
}

rows, columns, words, is_text = SHAPES[sys.argv[1]]
generator = np.random.default_rng(0)
drawn = ((columns + 1) ** generator.random(rows * words)).astype(np.int32) - 1
A = sparse.csr_matrix((np.ones(len(drawn), int), drawn, words * np.arange(rows + 1)), shape=(rows, columns))
A.sum_duplicates()
A.data[:] = 1
if is_text:
    A = A @ sparse.diags(np.log(2 + np.arange(columns)))
    A = (sparse.diags(1 / norm(A, axis=1)) @ A).sorted_indices()
    A.data = A.data.round(4)
margins = A @ (generator.normal(size=columns) * (np.arange(columns) < 1000))
labels = np.where(4 * (margins - margins.mean()) / margins.std() > generator.logistic(size=rows), 1, -1)
dump_svmlight_file(A, labels, f"{sys.argv[1]}.libsvm", zero_based=False)
