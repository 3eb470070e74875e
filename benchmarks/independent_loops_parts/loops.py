"""The methods in plain NumPy.  Each yields the workers' models after every round, and has the toolkit's name."""

from itertools import count

import numpy as np


def mean(x):
    return np.broadcast_to(x.mean(axis=-2, keepdims=True), x.shape)


def ring(x):
    return (np.roll(x, 1, axis=-2) + x + np.roll(x, -1, axis=-2)) / 3


def top_k(x, k):
    sizes = np.abs(x)
    return x * (sizes >= np.sort(sizes)[..., -k, None])


def rand_k(x, k, rng):
    """k random entries, scaled so that the result is unbiased."""
    is_kept = rng.random(x.shape[1:]).argsort() < k
    return x * is_kept * (x.shape[-1] / k)


def local_progress(x, grad, gamma, H, correction=0):
    """The start minus the end of H local steps."""
    local = x
    for _ in range(H):
        local = local - gamma * (grad(local) + correction)
    return x - local


def local_sgd(x, grad, *, H, gamma):
    while True:
        x = x - mean(local_progress(x, grad, gamma, H))
        yield x


def gd(x, grad, *, gamma):
    return local_sgd(x, grad, H=1, gamma=gamma)


def delayed_sgd(x, grad, *, tau, gamma):
    return co2(x, grad, H=1, tau=tau, gamma=gamma, alpha=1, beta=0)


def sgd_momentum(x, grad, *, gamma, beta):
    return co2(x, grad, H=1, tau=0, gamma=gamma, alpha=1, beta=beta)


def local_momentum(x, grad, *, H, gamma, beta):
    momentum = 0
    while True:
        for _ in range(H):
            momentum = beta * momentum + grad(x)
            x = x - gamma * momentum
        x, momentum = mean(x), mean(momentum)
        yield x


def co2(x, grad, *, H, tau, gamma, alpha, beta):
    momentum = 0
    under_way = [0] * tau
    while True:
        under_way.append(mean(local_progress(x, grad, gamma, H)))
        momentum = beta * momentum + under_way.pop(0)
        x = x - alpha * momentum
        yield x


def slowmo(x, grad, **values):
    return co2(x, grad, tau=0, **values)


def diloco(x, grad, *, H, gamma, alpha, beta, beta_1, beta_2=0.95):
    momentum = m = v = 0
    for first in count(1, H):
        local = x
        for t in range(first, first + H):
            g = grad(local)
            m = beta_1 * m + (1 - beta_1) * g
            v = beta_2 * v + (1 - beta_2) * g**2
            local = local - gamma / (1 - beta_1**t) * m / (np.sqrt(v / (1 - beta_2**t)) + 1e-8)
        progress = mean(x - local)
        momentum = beta * momentum + progress
        x = x - alpha * (progress + beta * momentum)
        yield x


def fedadam(x, grad, *, H, gamma, eta, beta, theta=0.99, eps=1e-3):
    m, v = 0, eps**2
    while True:
        progress = mean(local_progress(x, grad, gamma, H))
        m = beta * m + (1 - beta) * progress
        v = theta * v + (1 - theta) * progress**2
        x = x - eta * m / (np.sqrt(v) + eps)
        yield x


def scaffold(x, grad, *, H, gamma, alpha):
    control = np.zeros_like(x)
    while True:
        correction = mean(control) - control
        progress = local_progress(x, grad, gamma, H, correction)
        control = progress / (gamma * H) - correction
        x = x - alpha * mean(progress)
        yield x


def ef_sgd(x, grad, *, compress, gamma):
    error = 0
    while True:
        owed = error + gamma * grad(x)
        sent = compress(owed)
        error = owed - sent
        x = x - mean(sent)
        yield x


def saef_one_way(x, grad, *, compress, gamma, beta):
    error = momentum = 0
    while True:
        momentum = beta * momentum + grad(x - error)
        owed = error + gamma * momentum
        sent = compress(owed)
        error = owed - sent
        x = x - mean(sent)
        yield x


def ef21_momentum(x, grad, *, compress, gamma, eta):
    known = momentum = np.zeros_like(x)
    while True:
        x = x - gamma * mean(known)
        momentum = (1 - eta) * momentum + eta * grad(x)
        known = known + compress(momentum - known)
        yield x


def dgc(x, grad, *, compress, gamma, beta):
    owed = momentum = 0
    while True:
        momentum = beta * momentum + grad(x)
        owed = owed + momentum
        sent = compress(owed)
        owed = owed - sent
        momentum = momentum * (sent == 0)
        x = x - gamma * mean(sent)
        yield x


def ef_bv(x, grad, *, compress, gamma, alpha, beta):
    known = 0
    while True:
        sent = compress(grad(x) - known)
        x = x - gamma * mean(known + alpha * sent)
        known = known + beta * sent
        yield x


def diana(x, grad, **values):
    return ef_bv(x, grad, alpha=1, **values)


def choco_sgd(x, grad, *, compress, gamma, eta):
    public = x
    while True:
        x = x + eta * (ring(public) - public)
        public = public + compress(x - public)
        x = x - gamma * grad(x)
        yield x


def cold(x, grad, *, compress, gamma, eta):
    public = dual = 0
    while True:
        stepped = x - gamma * grad(x)
        public = public + compress(stepped - dual - public)
        dual = dual + eta * (public - ring(public))
        x = stepped - dual
        yield x


def nids(x, grad, *, gamma):
    previous = x
    while True:
        stepped = x - gamma * grad(x)
        corrected = stepped + x - previous
        x = (corrected + ring(corrected)) / 2
        previous = stepped
        yield x
