"""Write a synthetic dense table with the shape of a known data set: python dense_shapes.py NAME

The variance of its k-th column falls like 1/k, and its rows have about unit length.  Its labels follow a softmax model.
"""

import sys

import numpy as np

# rows, columns and classes
SHAPES = {
    "covtype": (581_012, 54, 2),
    "epsilon": (40_000, 2000, 2),  # a tenth of its rows
    "mnist": (60_000, 784, 10),
    "ijcnn1": (49_990, 22, 2),
    "gisette": (6000, 5000, 2),
}

rows, columns, classes = SHAPES[sys.argv[1]]
generator = np.random.default_rng(0)
variances = 1 / np.arange(1, columns + 1)
A = generator.standard_normal((rows, columns), dtype=float if classes == 2 else np.float32)
A *= np.sqrt(variances / variances.sum())
scores = A @ generator.normal(size=(columns, classes))
y = np.argmax(3 * scores / scores.std() + generator.gumbel(size=scores.shape), axis=1)
np.savez(f"{sys.argv[1]}.npz", A=A, y=2 * y - 1 if classes == 2 else y)
