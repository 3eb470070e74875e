"""The experiments of ``dense_job.py`` as a thrifty script: in float32, and without proofs.

    python dense_plain.py FOLDER TASK

Six learning rates race on one seed, each only while it can still be the first.  Three other seeds measure the winner.
The accuracy is read after every second round, and for minibatch SGD after every H steps.
"""

import sys

import numpy as np
from dense_tasks import TASKS, make_data, report
from softmax_plain import earliest

MOST_RECORDS = 1000


def sampled_models(task, X, y, method, rate, seed):
    """Yield the steps and the model of softmax regression.  "gd" takes one exact gradient of each drawn client."""
    X, Y = X.reshape(task.clients, -1, X.shape[1]), np.eye(10, dtype=np.float32)[y].reshape(task.clients, -1, 10)

    def gradient(W, A, marks):
        scores = A @ W
        shares = np.exp(scores - scores.max(axis=1, keepdims=True))
        return A.T @ ((shares / shares.sum(axis=1, keepdims=True) - marks) / len(A)) + task.lam * W

    gen, W = np.random.default_rng(seed), np.zeros((X.shape[2], 10), np.float32)
    own, control = np.zeros((task.clients, *W.shape), np.float32), np.zeros_like(W)
    for rounds in range(1, sys.maxsize):
        progress, change = np.zeros_like(W), np.zeros_like(W)
        for i in gen.choice(task.clients, task.drawn, replace=False):
            if method == "gd":
                progress -= rate * gradient(W, X[i], Y[i])
                continue
            V, shift = W.copy(), rate * (control - own[i]) if method == "scaffold" else None
            for rows in gen.integers(X.shape[1], size=(task.H, task.batch)):
                V -= rate * gradient(V, X[i, rows], Y[i, rows])
                if shift is not None:
                    V -= shift
            progress += V - W
            if shift is not None:
                renewed = (W - V) / (rate * task.H) - control
                own[i] += renewed
                change += renewed
        W, control = W + progress / task.drawn, control + change / task.clients
        if rounds % 2 == 0:
            yield rounds * (1 if method == "gd" else task.H), W


def binary_models(task, X, y, method, rate, seed):
    """The same for logistic regression, with all clients in each product."""
    gen, w, size = np.random.default_rng(seed), np.zeros(X.shape[1], np.float32), len(y) // task.clients
    firsts, y = size * np.arange(task.clients)[:, None], y.astype(np.float32)
    for rounds in range(1, sys.maxsize):
        W = np.tile(w, (1 if method == "sgd" else task.clients, 1))
        for _ in range(task.H):
            rows = (firsts + gen.integers(size, size=(task.clients, task.batch))).reshape(len(W), -1)
            A = X[rows]
            slopes = (1 + np.tanh((A @ W[:, :, None])[:, :, 0] / 2)) / 2 - y[rows]
            W -= rate * ((slopes[:, None] @ A)[:, 0] / rows.shape[1] + task.lam * W)
        w = W.mean(axis=0)
        if method == "sgd" or rounds % 2 == 0:
            yield rounds * task.H, w[:, None]


def main(folder, name):
    task, ((X, y), (X_test, y_test)) = TASKS[name], make_data(name, folder, np.float32)
    is_binary = y.max() == 1
    order = np.argsort(y, kind="stable") if task.drawn < task.clients else np.random.default_rng(0).permutation(len(y))
    X, y, models = X[order], y[order], binary_models if is_binary else sampled_models

    def race(method, rates, seeds):
        runs = {rate: [models(task, X, y, method, rate, seed) for seed in seeds] for rate in rates}
        curves, steps_at = {rate: [0] for rate in rates}, {0: 0}
        while True:
            (k, has_arrived), rate = min((earliest(curves[rate], task.target), rate) for rate in rates)
            if has_arrived or k > MOST_RECORDS:
                return {"steps": steps_at[k] if has_arrived else None, "learning_rate": rate}
            steps, points = zip(*map(next, runs[rate]), strict=True)
            scores = (X_test @ np.hstack(points)).reshape(len(y_test), len(seeds), -1)
            guesses = scores[:, :, 0] > 0 if is_binary else scores.argmax(axis=2)
            steps_at[len(curves[rate])] = steps[0]
            curves[rate].append(np.mean(guesses == y_test[:, None]))

    best = {method: race(method, task.rates, [0])["learning_rate"] for method in task.methods}
    report({method: race(method, [rate], [1, 2, 3]) for method, rate in best.items()})


if __name__ == "__main__":
    main(*sys.argv[1:])
