"""A small causal transformer, and DiLoCo as a plain PyTorch loop.  Neither uses verify-rates."""

import copy

import numpy as np
import torch
from torch import nn

VOCABULARY, CONTEXT = 32, 8


class Transformer(nn.Module):
    """It has dropout, a head that is tied to the embedding, and frozen positions."""

    def __init__(self, width, dropout=0.1):
        super().__init__()
        self.tokens = nn.Embedding(VOCABULARY, width)
        self.positions = nn.Parameter(0.1 * torch.randn(CONTEXT, width), requires_grad=False)
        self.block = nn.TransformerEncoderLayer(width, 2, 4 * width, dropout=dropout, batch_first=True, bias=False)
        self.head = nn.Linear(width, VOCABULARY)
        self.tokens.weight = self.head.weight
        self.register_buffer("future", nn.Transformer.generate_square_subsequent_mask(CONTEXT))

    def forward(self, tokens):
        return self.head(self.block(self.tokens(tokens) + self.positions, self.future))


def next_token_loss(logits, targets):
    return nn.functional.cross_entropy(logits.flatten(0, 1), targets.flatten())


def random_texts(sizes):
    texts = [torch.randint(VOCABULARY, (size, CONTEXT + 1)) for size in sizes]
    return [(text[:, :-1], text[:, 1:]) for text in texts]


def trained(module):
    return [weight for weight in module.parameters() if weight.requires_grad]


def flat(module):
    return nn.utils.parameters_to_vector(trained(module)).detach().numpy()


def plain_diloco(module, loss, clients, *, batch, steps, gamma, H, wd=0.0):
    """The server's module after the steps.  Every worker has its own module, optimiser and generator."""
    server = copy.deepcopy(module)
    outer = torch.optim.SGD(trained(server), lr=0.7, momentum=0.9, nesterov=True)
    workers = [copy.deepcopy(module) for _ in clients]
    inner = [torch.optim.AdamW(trained(one), lr=gamma, betas=(0.9, 0.95), weight_decay=wd) for one in workers]
    gens = np.random.default_rng((0, 0)).spawn(len(clients))
    for step in range(1, steps + 1):
        for worker, optimiser, (inputs, targets), gen in zip(workers, inner, clients, gens, strict=True):
            rows = (gen.random(batch) * len(inputs)).astype(int)
            torch.default_generator.manual_seed(int(gen.random() * 2**32))
            optimiser.zero_grad()
            loss(worker(inputs[rows]), targets[rows]).backward()
            optimiser.step()
        if step % H == 0:
            synchronise(server, outer, workers)
    return server


@torch.no_grad()
def synchronise(server, outer, workers):
    weights = list(zip(trained(server), *map(trained, workers), strict=True))
    for shared, *own in weights:
        shared.grad = shared - sum(own) / len(own)
    outer.step()
    for shared, *own in weights:
        for weight in own:
            weight.copy_(shared)
