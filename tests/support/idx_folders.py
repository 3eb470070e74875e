"""Write images in the layout of MNIST, since no test may need the real files."""

import numpy as np


def write_idx_part(folder, part, images, labels):
    """Write the two files of the part "train" or "t10k"."""
    folder.mkdir(exist_ok=True)
    for kind, numbers in (("images", images), ("labels", labels)):
        header = bytes([0, 0, 8, numbers.ndim]) + np.array(numbers.shape, ">u4").tobytes()
        (folder / f"{part}-{kind}-idx{numbers.ndim}-ubyte").write_bytes(header + numbers.astype(np.uint8).tobytes())
