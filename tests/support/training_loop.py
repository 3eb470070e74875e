"""The guide to methods leaves train.py to its reader.  This loop is the template's method."""


def optimiser(x, w):
    while True:
        models = [x] * w.n
        for _ in range(2):
            models = [model - 0.1 * w.grad(model, i) for i, model in enumerate(models)]
        x = sum(models) / w.n
        yield x
